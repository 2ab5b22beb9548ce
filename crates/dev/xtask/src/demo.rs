//! `cargo xtask demo`: builds everything, then `perjury demo`.

use crate::process::{HUGE_PAGES, cargo, command, run as step, sh, target};
use anyhow::Result;

/// The options of the demo.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Exit after both runs instead of serving the reports.
    #[arg(long)]
    no_serve: bool,
    /// Seed of both runs.
    #[arg(long, default_value_t = 42)]
    seed: u64,
    /// Address that the server listens on.
    #[arg(long, default_value = "127.0.0.1:8080")]
    bind: String,
}

/// Builds the pages and the program, and runs its demo.
pub(crate) fn run(args: &Args) -> Result<()> {
    println!(
        "building the pages (npm, Vite) and the program (cargo); the first time takes some minutes"
    );
    crate::process::openssl()?;
    let build = ["build", "--profile", "demo", "--package", "perjury", "--no-default-features"];
    // librdkafka ignores the profile, and would be optimised.
    step(command(&cargo(), &build).envs(HUGE_PAGES).env("CFLAGS", "-g0 -O0"))?;
    let binary = target("demo").join("perjury");
    let seed = args.seed.to_string();
    let mut words = vec!["demo", "--store", "store", "--seed", &seed, "--bind", &args.bind];
    if args.no_serve {
        words.push("--no-serve");
    }
    sh(&binary.to_string_lossy(), &words)
}
