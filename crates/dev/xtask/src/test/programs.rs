//! Rust's test programs: one build of all, and a way to run each.

use super::steps::Tests;
use crate::process::{Errors, HUGE_PAGES, cargo, command, lines, openssl, run as step};
use crate::purity::PURE;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The name of the tests that run `perjury` itself.
pub(super) const OF_THE_PROGRAM: &str = "cli/it";

/// A compiled test program.
pub(super) struct Program {
    /// Its crate's name, such as `checker`.
    pub(super) of: String,
    folder: PathBuf,
    /// Such as `checker/it`, or `checker` for unit tests.
    pub(super) name: String,
    path: String,
}

fn compiler(args: &[&str]) -> Command {
    let mut cargo = command(&cargo(), args);
    cargo.envs(HUGE_PAGES);
    cargo
}

/// Lints all code, tests and benchmarks too.
pub(super) fn clippy() -> Result<()> {
    let args = ["clippy", "--workspace", "--all-targets", "--keep-going", "--", "-Dwarnings"];
    step(&mut compiler(&args))
}

/// Builds the documentation of the code. A broken link is an error.
pub(super) fn rustdoc() -> Result<()> {
    let mut doc = compiler(&["doc", "--workspace", "--no-deps", "--keep-going"]);
    step(doc.env("RUSTDOCFLAGS", "-Dwarnings"))
}

/// Compiles the programs and their tests.
pub(super) fn build() -> Result<Vec<Program>> {
    openssl()?;
    let mut build = compiler(&["build", "--workspace", "--bins", "--tests", "--examples"]);
    build.args(["--keep-going", "--message-format=json-render-diagnostics"]);
    let mut programs = Vec::new();
    let code = lines(build, Errors::Shown, |line| programs.extend(Program::of(line)))?;
    ensure!(code == 0, "the build failed: see above");
    programs.sort_by(|a, b| a.name.cmp(&b.name));
    named(&programs, OF_THE_PROGRAM)?;
    Ok(programs)
}

pub(super) fn named<'p>(programs: &'p [Program], name: &str) -> Result<&'p Program> {
    programs.iter().find(|one| one.name == name).with_context(|| format!("cargo built no {name}"))
}

/// Runs the examples in the documentation.
pub(super) fn documentation(tests: &mut Tests) -> Result<()> {
    run(compiler(&["test", "--workspace", "--doc", "--no-fail-fast"]), tests)
}

/// Runs a command that prints as Rust's test harness does.
pub(super) fn run(command: Command, tests: &mut Tests) -> Result<()> {
    let code = lines(command, Errors::Read, |line| {
        println!("{line}");
        tests.read(line);
    })?;
    ensure!(code == 0, "it ended with exit code {code}");
    Ok(())
}

impl Program {
    /// The test program that a message of cargo announces, if any.
    fn of(message: &str) -> Option<Program> {
        let message: Value = serde_json::from_str(message).ok()?;
        let path = message["executable"].as_str().filter(|_| message["profile"]["test"] == true)?;
        let manifest = Path::new(message["manifest_path"].as_str()?);
        let folder = manifest.parent()?.to_owned();
        let of = folder.file_name()?.to_str()?.to_owned();
        let name = match message["target"]["kind"][0].as_str()? {
            "bench" | "example" => return None,
            "test" => format!("{of}/{}", message["target"]["name"].as_str()?),
            _ => of.clone(),
        };
        Some(Program { of, folder, name, path: path.to_owned() })
    }

    /// Whether it only computes. The others mostly wait.
    pub(super) fn computes(&self) -> bool {
        PURE.contains(&self.of.as_str()) || self.of == "evidence"
    }

    /// Its command line, behind the words of a program that starts it, such as `unshare`.
    pub(super) fn command(&self, behind: &[&str]) -> Command {
        let words = [behind, &[&self.path, "-Zunstable-options", "--report-time"]].concat();
        let mut test = command(words[0], &words[1..]);
        // The harness prints the time of each test only if it may use unstable options.
        test.env("RUSTC_BOOTSTRAP", "1")
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .current_dir(&self.folder);
        test
    }

    /// The names of its tests.
    pub(super) fn list(&self) -> Result<Vec<String>> {
        let listed = self.command(&[]).args(["--list", "--format=terse"]).output()?;
        ensure!(listed.status.success(), "{} does not list its tests", self.name);
        let listed = String::from_utf8(listed.stdout)?;
        Ok(listed
            .lines()
            .filter_map(|line| line.strip_suffix(": test"))
            .map(str::to_owned)
            .collect())
    }
}
