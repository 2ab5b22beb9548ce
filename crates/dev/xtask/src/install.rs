//! `cargo xtask install`: installs the last commit from a git URL, with cargo and with pip as the README says, and tries each
//! program far from any checkout.

use crate::process::{command, root, run as step, sh, target};
use crate::{browser, python, web};
use anyhow::{Result, ensure};
use std::path::Path;
use std::process::Command;

/// Installs twice. Both builds are optimised, and share `target/install`.
pub(crate) fn run() -> Result<()> {
    let chromium = browser::chromium()?;
    web::install()?;
    let place = tempfile::tempdir()?;
    let place = place.path();
    let repository = place.join("perjury.git").to_string_lossy().into_owned();
    sh("git", &["clone", "--quiet", "--bare", &root().to_string_lossy(), &repository])?;
    let commit = command("git", &["rev-parse", "--short=10", "HEAD"]).output()?.stdout;
    let commit = String::from_utf8(commit)?.trim().to_owned();
    let url = format!("file://{repository}");
    let outside = |program: &str, args: &[&str]| {
        let mut installer = command(program, args);
        // `cargo xtask` passes on the variables of .cargo/config.toml; this one names a file of the checkout.
        installer.current_dir(place).env_remove("MAKEFILES");
        installer.env("CARGO_TARGET_DIR", target("install"));
        installer
    };

    let cargo =
        || outside("cargo", &["install", "--locked", "--git", &url, "perjury", "--root", "."]);
    refuses_without("npm", "Node.js", &mut cargo())?;
    step(&mut cargo())?;
    try_out(&place.join("bin/perjury"), &commit, &chromium)?;

    let bin = python::environment(&place.join("python"), &[])?;
    let package = format!("git+{url}#subdirectory={}", python::PACKAGE);
    let pip = || outside(&bin.join("pip").to_string_lossy(), &["install", &package]);
    refuses_without("cargo", "Rust", &mut pip())?;
    step(&mut pip())?;
    try_out(&bin.join("perjury"), &commit, &chromium)?;
    println!("commit {commit} installs with cargo and with pip, and both serve the demo's pages");
    Ok(())
}

/// Runs an installer with every program on `PATH` but one, and expects the sentence that names what to install.
fn refuses_without(program: &str, named: &str, installer: &mut Command) -> Result<()> {
    println!("→ the next command without {program}, which must fail");
    let others = tempfile::tempdir()?;
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).filter_map(|folder| std::fs::read_dir(folder).ok());
    for entry in folders.flatten().flatten().filter(|entry| entry.file_name() != program) {
        let link = others.path().join(entry.file_name());
        if !link.is_symlink() {
            std::os::unix::fs::symlink(entry.path(), link)?;
        }
    }
    let output = installer.env("PATH", others.path()).output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    let is_clear = !output.status.success() && said.contains(&format!("Perjury, install {named}"));
    ensure!(is_clear, "without {program}, the installer did not ask for {named}:\n{said}");
    Ok(())
}

/// Asks for the version, runs the demo in an empty folder and without an environment, and opens its pages.
fn try_out(program: &Path, commit: &str, chromium: &Path) -> Result<()> {
    let version = String::from_utf8(Command::new(program).arg("--version").output()?.stdout)?;
    ensure!(version.contains(commit), "{version:?} does not name commit {commit}");
    print!("{version}");
    let empty = tempfile::tempdir()?;
    let mut demo = Command::new(program);
    demo.args(["demo", "--bind", "127.0.0.1:0"]).current_dir(empty.path()).env_clear();
    browser::walk(&mut demo, chromium, &["installed.spec.ts"])
}
