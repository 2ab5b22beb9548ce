//! Developer commands: `cargo xtask --help` lists them.
//!
//! Every command installs or builds what it needs through package managers and says so before it does.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a developer's tool talks to its terminal"
)]

mod bench;
mod browser;
mod demo;
mod dist;
mod features;
mod folders;
mod growth;
mod image;
mod install;
mod layers;
mod lint;
mod macos;
mod mutants;
mod porcupine;
mod process;
mod purity;
mod python;
mod record;
mod release;
mod sides;
mod soak;
mod test;
mod tidy;
mod typed;
mod web;
mod wheel;

use anyhow::Result;
use clap::{Parser, Subcommand};
use std::process::ExitCode;

/// Developer commands of Perjury.
#[derive(Parser)]
#[command(name = "cargo xtask")]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Build everything, test a correct cluster and one with a bug, and serve both reports.
    Demo(demo::Args),
    /// Check the format, lint, and run the tests: Rust, web, Python, and the pages in a real browser.
    Test(test::Args),
    /// Build the pages into web/dist.
    Web,
    /// Renew the manual's pictures.
    Pictures,
    /// Build the wheel that pip installs: the program, and its checker for Python.
    Wheel,
    /// Build the archive and the wheel of a release, with checksums, and run the demo of each.
    Dist(dist::Args),
    /// Build the OCI image, with Podman or Docker.
    Image(image::Args),
    /// Install from a git URL with cargo and with pip, and open the demo of each.
    Install,
    /// Run oxlint, ruff and mypy on the files that are not exempt.
    Lint,
    /// Check the project's own rules, such as the direction between folders and the length of files.
    Tidy,
    /// Measure the speed and memory of the checker, the recorder and the index.
    Bench(bench::Args),
    /// Compare the linearizability checker with Porcupine and others.
    ComparePorcupine,
    /// Judge damaged copies of the corpus; with --deep, mutate the rules' source and expect tests to fail.
    Mutants(mutants::Args),
    #[command(flatten)]
    Long(test::Check),
    /// Record the stored histories of the known bugs and of correct clusters anew.
    Record(record::Args),
    /// Keep a store, a bundle and the corpus of this version, which every later release must open.
    Release(release::Args),
}

fn main() -> ExitCode {
    match run(Args::parse().command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("cargo xtask: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<()> {
    match command {
        Command::Demo(args) => demo::run(&args),
        Command::Test(args) => test::run(&args),
        Command::Web => web::build(),
        Command::Pictures => test::pictures(),
        Command::Wheel => wheel::build(),
        Command::Image(args) => image::build(&args),
        Command::Dist(args) => dist::run(&args),
        Command::Long(check) => test::long(check),
        Command::Install => install::run(),
        Command::Lint => lint::run(),
        Command::Tidy => tidy::run(),
        Command::Bench(args) => bench::run(&args),
        Command::ComparePorcupine => porcupine::run(),
        Command::Mutants(args) => mutants::run(&args),
        Command::Record(args) => record::run(&args),
        Command::Release(args) => release::run(&args),
    }
}
