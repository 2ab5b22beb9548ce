//! `cargo xtask dist`: the files of a release, in `target/dist`: an archive, a wheel and their checksums.

use crate::process::{cargo, command, root, run as step, sh, target};
use crate::{python, wheel};
use anyhow::{Context, Result};
use std::env::consts::{ARCH, OS};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What is packed.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Take this program instead of a new release build with its own OpenSSL.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Fail unless the program runs with this version of glibc, such as 2.28, and tag the wheel with it.
    #[arg(long, value_name = "VERSION")]
    glibc: Option<String>,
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
    let wheel = wheel::pack(Some(&program), args.glibc.as_deref(), &out)?;
    let name = archive_name(env!("CARGO_PKG_VERSION"));
    let archive = out.join(format!("{name}.tar.gz"));
    pack(&program, &name, &archive)?;

    step(Command::new("tar").arg("-xzf").arg(&archive).current_dir(&place))?;
    demo(&place.path().join(&name).join("perjury"))?;
    demo(
        &python::environment(&place.path().join("python"), &[&wheel.to_string_lossy()])?
            .join("perjury"),
    )?;

    write_sums(&out, &[&archive, &wheel])?;
    println!("the archive and the wheel in {} run the demo", out.display());
    Ok(())
}

/// `.github/download.sh` asks for this name.
fn archive_name(version: &str) -> String {
    format!("perjury-{version}-{ARCH}-{OS}")
}

fn write_sums(folder: &Path, files: &[&Path]) -> Result<()> {
    let mut sums = Command::new(if OS == "macos" { "shasum" } else { "sha256sum" });
    sums.args((OS == "macos").then_some("--algorithm=256"));
    sums.args(files.iter().filter_map(|file| file.file_name())).current_dir(folder);
    step(sums.stdout(fs::File::create(folder.join("SHA256SUMS"))?))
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
    let of_root: &[&str] = match OS {
        "macos" => &["--uid=0", "--gid=0", "--no-mac-metadata"],
        _ => &["--sort=name", "--owner=0", "--group=0"],
    };
    let mut tar = command("tar", of_root);
    step(tar.args(["--numeric-owner", "-czf"]).arg(archive).arg(name).current_dir(&place))
}

/// Without PATH the program finds no other, and in an empty folder it finds nothing of the repository.
pub(crate) fn demo(program: &Path) -> Result<()> {
    let empty = tempfile::tempdir()?;
    step(Command::new(program).args(["demo", "--no-serve"]).current_dir(&empty).env_clear())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_action_takes_the_archive_of_a_release_if_its_checksum_is_right() {
        let place = tempfile::tempdir().unwrap();
        let (release, installed) = (place.path().join("v1.2.3"), place.path().join("root"));
        fs::create_dir(&release).unwrap();
        let name = archive_name("1.2.3");
        let archive = release.join(format!("{name}.tar.gz"));
        pack(Path::new("/usr/bin/true"), &name, &archive).unwrap();
        write_sums(&release, &[&archive]).unwrap();
        let download = |version: &str| {
            let mut script = command("bash", &[".github/download.sh"]);
            script.arg(format!("file://{}", place.path().display())).arg(version).arg(&installed);
            let output = script.output().unwrap();
            let last = String::from_utf8(output.stdout).unwrap().lines().last().unwrap().to_owned();
            output.status.success().then_some(last)
        };
        for other in ["main", "", "v1.2.4"] {
            assert_eq!(download(other).unwrap(), "found=false");
        }
        assert!(!installed.exists());
        assert_eq!(download("v1.2.3").unwrap(), "found=true");
        assert!(installed.join("bin/perjury").is_file());
        pack(Path::new("/usr/bin/env"), &name, &archive).unwrap();
        assert_eq!(download("v1.2.3"), None);
    }
}
