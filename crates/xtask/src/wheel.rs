//! `cargo xtask wheel`: the program and its Python package in one file for pip. Hatchling packs the program as it is already built;
//! maturin would compile it again, with different features from the tests.

use crate::process::{cargo, command, debian, root, run as step, sh, target};
use crate::web;
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

/// Where the Python package is.
const PACKAGE: &str = "crates/cli/python";

/// Builds the wheel that people install.
pub(crate) fn build() -> Result<()> {
    web::build()?;
    // With TLS, because users of the wheel cannot compile missing features.
    sh(&cargo(), &["build", "--release", "--package=perjury", "--features=tls-vendored"])?;
    let wheel = pack(&target("release").join("perjury"), &target("wheel"))?;
    println!("to install it: pip install {}", wheel.display());
    Ok(())
}

/// Installs this program as users do, runs the installed demo, and tests the Python package.
pub(crate) fn test(program: &Path) -> Result<()> {
    let place = tempfile::tempdir()?;
    let wheel = pack(program, &place.path().join("wheel"))?;
    let with_spark = format!("{}[spark]", wheel.display());
    let bin =
        environment(&place.path().join("python"), &[with_spark.as_str(), "pytest"].map(Path::new))?;
    let mut demo = Command::new(bin.join("perjury"));
    // Without PATH it finds no other program, and in this folder it finds nothing of the repository.
    demo.args(["demo", "--no-serve"]).current_dir(place.path()).env_clear();
    let began = Instant::now();
    step(&mut demo)?;
    println!("perjury demo: {} s from the command to both verdicts", began.elapsed().as_secs());
    let mut tests = Command::new(bin.join("pytest"));
    // Also lists the skipped tests, with reasons.
    tests
        .args(["-rs", "-p", "no:cacheprovider", "--doctest-glob=*.md"])
        .current_dir(root().join(PACKAGE));
    step(tests.env("PYTHONDONTWRITEBYTECODE", "1"))
}

/// Packs a program into a wheel, the only file in the folder `out`. The wheel's name says which Linux systems it runs on.
fn pack(program: &Path, out: &Path) -> Result<PathBuf> {
    let place = tempfile::tempdir()?;
    let tools = ["hatchling", "auditwheel"].map(Path::new);
    let bin = environment(&place.path().join("python"), &tools)?;
    let any = place.path().join("wheel");
    let mut build = Command::new(bin.join("hatchling"));
    build.args(["build", "--target", "wheel", "--directory"]).arg(&any);
    step(build.current_dir(root().join(PACKAGE)).env("PERJURY_PROGRAM", program))?;
    if out.exists() {
        std::fs::remove_dir_all(out)?;
    }
    let mut name = Command::new(bin.join("auditwheel"));
    name.args(["repair", "--patcher", "none", "--wheel-dir"]).args([out, &only_file(&any)?]);
    step(&mut name)?;
    only_file(out)
}

/// Creates a virtual environment with these packages and returns the folder of its programs.
fn environment(at: &Path, packages: &[&Path]) -> Result<PathBuf> {
    // Debian's Python comes without the modules that make environments.
    let is_there = command("python3", &["-c", "import ensurepip, venv"]).output();
    if !is_there.is_ok_and(|output| output.status.success()) {
        debian("python3-venv").context("install Python 3.10 or newer with its module venv")?;
    }
    step(Command::new("python3").args(["-m", "venv"]).arg(at))?;
    let bin = at.join("bin");
    step(Command::new(bin.join("pip")).args(["install", "--quiet"]).args(packages))?;
    Ok(bin)
}

fn only_file(folder: &Path) -> Result<PathBuf> {
    let first = std::fs::read_dir(folder)?.next();
    Ok(first.with_context(|| format!("{} is empty", folder.display()))??.path())
}
