//! `cargo xtask specification`: the checker against the specification, on more histories than CI has time for.

use crate::process::{cargo, command, run as step};
use anyhow::Result;

/// How thorough the command is.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// How many histories to generate. Each is judged whole, with observations removed, and with a wrong answer.
    #[arg(long, default_value_t = 100_000)]
    histories: u64,
}

/// Prints the share of violations that are convicted, and fails on a false accusation.
pub(crate) fn run(args: &Args) -> Result<()> {
    let test = ["test", "--quiet", "--package", "perjury-checker", "--test", "it", "--"];
    step(
        command(&cargo(), &test)
            .args(["generated::", "--nocapture"])
            .env("PERJURY_HISTORIES", args.histories.to_string()),
    )
}
