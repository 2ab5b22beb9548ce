//! `cargo xtask dist`: the files of a release, in `target/dist`: an archive, a wheel and their checksums.

use crate::process::{cargo, command, root, run as step, sh, target};
use crate::{python, wheel};
use anyhow::{Context, Result};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What is packed.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Take this program instead of a new release build with its own OpenSSL.
    #[arg(long)]
    program: Option<PathBuf>,
}

/// Makes the files, and runs the demo of each.
pub(crate) fn run(args: &Args) -> Result<()> {
    let program = match &args.program {
        Some(path) => {
            path.canonicalize().with_context(|| format!("there is no {}", path.display()))?
        }
        None => {
            sh(
                &cargo(),
                &["build", "--release", "--locked", "--package=perjury", "--features=tls-vendored"],
            )?;
            target("release").join("perjury")
        }
    };
    let (out, place) = (target("dist"), tempfile::tempdir()?);
    let wheel = wheel::pack(Some(&program), &out)?;
    let name = format!("perjury-{}-{}-linux", env!("CARGO_PKG_VERSION"), std::env::consts::ARCH);
    let archive = out.join(format!("{name}.tar.gz"));
    pack(&program, &name, &archive)?;

    step(Command::new("tar").arg("-xzf").arg(&archive).current_dir(&place))?;
    demo(&place.path().join(&name).join("perjury"))?;
    demo(
        &python::environment(&place.path().join("python"), &[&wheel.to_string_lossy()])?
            .join("perjury"),
    )?;

    let mut sums = Command::new("sha256sum");
    sums.args([&archive, &wheel].iter().filter_map(|file| file.file_name())).current_dir(&out);
    step(sums.stdout(fs::File::create(out.join("SHA256SUMS"))?))?;
    println!("the archive and the wheel in {} run the demo", out.display());
    Ok(())
}

/// Packs the program into a folder of this name.
fn pack(program: &Path, name: &str, archive: &Path) -> Result<()> {
    let place = tempfile::tempdir()?;
    let folder = place.path().join(name);
    fs::create_dir(&folder)?;
    fs::copy(program, folder.join("perjury"))?;
    for file in ["LICENSE", "README.md"] {
        fs::copy(root().join(file), folder.join(file))?;
    }
    let mut tar =
        command("tar", &["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "-czf"]);
    step(tar.arg(archive).arg(name).current_dir(&place))
}

/// Without PATH the program finds no other, and in an empty folder it finds nothing of the repository.
pub(crate) fn demo(program: &Path) -> Result<()> {
    let empty = tempfile::tempdir()?;
    step(Command::new(program).args(["demo", "--no-serve"]).current_dir(&empty).env_clear())
}
