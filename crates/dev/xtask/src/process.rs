//! Child processes of the developer commands.

use anyhow::{Context, Result, bail, ensure};
use std::cell::Cell;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::thread::{Scope, ScopedJoinHandle};
use std::time::Duration;
use wait4::Wait4;

/// Options for a JVM that ends before optimising its code would pay off.
pub(crate) const BRIEF_JVM: &str = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC";

/// Huge pages for the allocators of rustc and of the C compiler, which save them most of their page faults.
pub(crate) const HUGE_PAGES: [(&str, &str); 2] = [
    ("MALLOC_CONF", "thp:always,metadata_thp:always,dirty_decay_ms:-1,narenas:1"),
    ("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1"),
];

/// The root of the workspace.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap_or(Path::new(".")).to_path_buf()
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
    wait(start(command)?)
}

/// The same for a command whose standard output is read line by line.
pub(crate) fn lines(
    mut command: Command,
    errors: Errors,
    mut each: impl FnMut(&str),
) -> Result<i32> {
    let (output, input) = std::io::pipe()?;
    if errors == Errors::Read {
        command.stderr(input.try_clone()?);
    }
    let child = start(command.stdout(input))?;
    // It holds the pipe open.
    drop(command);
    for line in BufReader::new(output).split(b'\n').map_while(Result::ok) {
        each(&String::from_utf8_lossy(&line));
    }
    wait(child)
}

/// What becomes of a command's standard error.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Errors {
    Read,
    Shown,
}

fn start(command: &mut Command) -> Result<Child> {
    println!("→ {}", shown(command));
    command.spawn().with_context(|| format!("cannot start {}", shown(command)))
}

fn wait(child: Child) -> Result<i32> {
    let ended = child.wait4()?;
    CPU.set(CPU.get() + ended.rusage.utime + ended.rusage.stime);
    Ok(ended.status.code().unwrap_or(-1))
}

thread_local! {
    /// The CPU time of the commands that this thread has run, with their children.
    pub(crate) static CPU: Cell<Duration> = Cell::default();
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

/// Starts a thread whose commands get little more than the CPU time that others leave. On Linux each thread has its own priority.
pub(crate) fn at_low_priority<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    work: impl FnOnce() -> T + Send + 'scope,
) -> ScopedJoinHandle<'scope, T> {
    scope.spawn(|| {
        if let Err(error) = rustix::process::nice(10) {
            eprintln!("cannot lower the priority, so clusters may be short of CPU time: {error}");
        }
        work()
    })
}

/// Installs a Debian package.
pub(crate) fn debian(package: &str) -> Result<()> {
    // apt-get fails if another one is running.
    static APT: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let _alone = APT.lock();
    ensure!(exists("apt-get"), "there is no apt-get: install what Debian calls {package}");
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
    let is_missing = || !found() && std::env::var_os("OPENSSL_DIR").is_none();
    if cfg!(target_os = "macos") && is_missing() {
        return sh("brew", &["install", "pkgconf", "openssl@3"]);
    }
    for package in ["pkg-config", "libssl-dev"] {
        if is_missing() {
            debian(package).context("the build needs OpenSSL's headers and pkg-config")?;
        }
    }
    Ok(())
}

/// Installs what starts Apache Kafka and fetches its jars, where it is missing.
pub(crate) fn java() -> Result<()> {
    for (program, package) in [("java", "default-jre-headless"), ("mvn", "maven")] {
        if !exists(program) {
            debian(package).context("the run on Apache Kafka needs Java 25 and Maven 3.10")?;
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
    // Lists of files and of tests would fill the screen.
    if words.len() > 24 {
        words.splice(8.., ["…".to_owned()]);
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn niceness_of_a_command() -> i32 {
        let printed = command("nice", &[]).output().unwrap().stdout;
        String::from_utf8(printed).unwrap().trim().parse().unwrap()
    }

    #[test]
    fn a_low_priority_reaches_the_commands_of_its_thread_and_no_others() {
        let before = niceness_of_a_command();
        let low = std::thread::scope(|scope| at_low_priority(scope, niceness_of_a_command).join());
        assert_eq!((low.unwrap(), niceness_of_a_command()), ((before + 10).min(19), before));
    }
}
