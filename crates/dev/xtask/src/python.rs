//! Virtual environments for the tools and packages that come from PyPI.

use crate::process::{command, debian, run as step};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Where the Python package is.
pub(crate) const PACKAGE: &str = "crates/cli/python";

/// Creates a virtual environment if there is none, installs these packages, and returns the folder of its programs.
pub(crate) fn environment(at: &Path, packages: &[&str]) -> Result<PathBuf> {
    // Debian's Python comes without the modules that make environments.
    let is_there = command("python3", &["-c", "import ensurepip, venv"]).output();
    if !is_there.is_ok_and(|output| output.status.success()) {
        debian("python3-venv").context("install Python 3.15 or newer with its module venv")?;
    }
    let bin = at.join("bin");
    if !bin.join("pip").exists() {
        step(Command::new("python3").args(["-m", "venv"]).arg(at))?;
    }
    if !packages.is_empty() {
        // PySpark has no wheel, so pip makes one, and would compress 450 MB of jars only to unpack them.
        let settings = at.join("setuptools.cfg");
        std::fs::write(&settings, "[bdist_wheel]\ncompression = stored\n")?;
        let mut pip = Command::new(bin.join("pip"));
        // Most of their modules are never imported.
        pip.args(["install", "--quiet", "--no-compile"]).args(packages);
        step(pip.env("DIST_EXTRA_CONFIG", settings))?;
    }
    Ok(bin)
}
