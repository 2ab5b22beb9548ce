//! Child processes of the developer commands.

use anyhow::{Context, Result, bail};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

/// The root of the workspace.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap_or(Path::new(".")).to_path_buf()
}

/// The directory that holds this profile's binaries.
pub(crate) fn target(profile: &str) -> PathBuf {
    let target =
        std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from);
    target.join(profile)
}

/// A command that is printed and then run in the root of the workspace.
pub(crate) fn command(program: &str, args: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(args).current_dir(root());
    // `cargo run` describes this crate in the environment. Build scripts watch these names, so a cargo that inherited them would
    // compile again what a cargo in a shell has compiled.
    let describes =
        |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(describes)) {
        command.env_remove(name);
    }
    command
}

/// Runs a command to completion and returns its exit code.
pub(crate) fn code(command: &mut Command) -> Result<i32> {
    println!("→ {}", shown(command));
    let status = command.status().with_context(|| format!("cannot start {}", shown(command)))?;
    Ok(status.code().unwrap_or(-1))
}

/// Runs a command to completion. If it fails, the error names the command.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    match code(command)? {
        0 => Ok(()),
        code => bail!("{} ended with exit code {code}", shown(command)),
    }
}

/// Runs `program` with `args` in the root of the workspace.
pub(crate) fn sh(program: &str, args: &[&str]) -> Result<()> {
    run(&mut command(program, args))
}

/// Installs a Debian package.
pub(crate) fn debian(package: &str) -> Result<()> {
    println!("installing the Debian package {package} with apt-get");
    sh("apt-get", &["update", "--quiet=2"])?;
    sh("apt-get", &["install", "--yes", "--quiet=2", "--no-install-recommends", package])
}

/// Installs what the build needs to link OpenSSL, where it is missing.
pub(crate) fn openssl() -> Result<()> {
    let found = || {
        command("pkg-config", &["--exists", "openssl"])
            .status()
            .is_ok_and(|status| status.success())
    };
    for package in ["pkg-config", "libssl-dev"] {
        if !found() && std::env::var_os("OPENSSL_DIR").is_none() {
            debian(package).context("the build needs OpenSSL's headers and pkg-config")?;
        }
    }
    Ok(())
}

/// The cargo that runs this.
pub(crate) fn cargo() -> String {
    std::env::var("CARGO").unwrap_or_else(|_| "cargo".into())
}

/// Whether a program responds to `--version`.
pub(crate) fn exists(program: &str) -> bool {
    exists_as(program, "--version")
}

/// Whether a program responds to this argument.
pub(crate) fn exists_as(program: &str, argument: &str) -> bool {
    let quiet = std::process::Stdio::null;
    Command::new(program)
        .arg(argument)
        .stdout(quiet())
        .stderr(quiet())
        .status()
        .is_ok_and(|s| s.success())
}

/// A child process that is ended on drop, so that nothing is left running after a failure.
pub(crate) struct Ended(pub(crate) Child);

impl Drop for Ended {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn shown(command: &Command) -> String {
    let mut words = vec![command.get_program().to_string_lossy().into_owned()];
    words.extend(command.get_args().map(|a| a.to_string_lossy().into_owned()));
    words.join(" ")
}
