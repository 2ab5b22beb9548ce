//! `cargo xtask mutants`: damaged histories must get sensible verdicts, and tests must fail when the source of a rule is changed.

use crate::process::{cargo, command, exists_as, run as step};
use anyhow::Result;

/// How thorough the command is.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// How many damaged copies of each history to judge.
    #[arg(long, default_value_t = 1000)]
    copies: u32,
    /// Also mutate the source of every rule with cargo-mutants, which is installed if it is missing. This takes an hour or two.
    #[arg(long)]
    deep: bool,
    /// With --deep: only files below crates/check/rules/src that match this glob.
    #[arg(long, default_value = "detectors/**/*.rs")]
    file: String,
}

/// Judges changed and damaged copies of each history; with `--deep`, mutates the rules' source.
pub(crate) fn run(args: &Args) -> Result<()> {
    let test = ["test", "--quiet", "--package", "perjury-checker", "--test", "it", "--"];
    let copies = args.copies.to_string();
    step(
        command(&cargo(), &test)
            .args(["rules::", "mutants::", "fuzz::"])
            .env("PERJURY_CHECK_FUZZ_COPIES", copies),
    )?;
    if !args.deep {
        return Ok(());
    }
    if !exists_as("cargo-mutants", "--version") {
        println!("cargo-mutants is missing: installing it with cargo install");
        step(&mut command(&cargo(), &["install", "--locked", "cargo-mutants"]))?;
    }
    let file = format!("crates/check/rules/src/{}", args.file);
    // The corpus and the table of mutants detect a changed rule at once; the simulator would take a minute for each.
    step(&mut command(
        &cargo(),
        &[
            "mutants",
            "--package",
            "perjury-rules",
            "--test-package",
            "perjury-checker",
            "--file",
            &file,
            "--no-shuffle",
            "--",
            "--lib",
            "--test",
            "it",
            "--",
            "corpus::",
            "mutants::",
            "quirks::",
            "contract::",
        ],
    ))
}
