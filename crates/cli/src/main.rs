//! `perjury`: one binary, all subcommands. Data goes to stdout, logs and progress to stderr.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line speaks through its two streams"
)]

mod audits;
#[cfg(feature = "buckets")]
mod bucket;
mod build_label;
mod commands;
mod consent;
mod exit;
mod fail_on;
mod gate;
mod help;
mod kept_sequences;
mod known;
mod memory;
mod out_file;
mod output;
mod progress;
mod reading;
#[cfg(test)]
mod reference;
mod scorecard;
mod signals;
mod spark;
mod stores;
mod style;
mod summary;
mod text_or_json;

use clap::{FromArgMatches, Parser, Subcommand};
use nix::sys::signal::{Signal, raise};
use std::process::ExitCode;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Tests Kafka-compatible clusters: injects faults while clients write and read, and reports every broken promise.
///
/// Exit codes: 0 valid, 1 invalid, 2 unknown, 130 an interrupted campaign or audit, 254 bad arguments or input, 255 Perjury itself failed.
#[derive(Parser)]
#[command(name = "perjury", version = env!("PERJURY_VERSION"))]
struct Args {
    /// Log more to stderr; -vv also shows librdkafka's logs.
    #[arg(short, long, action = clap::ArgAction::Count, global = true, display_order = 1000)]
    verbose: u8,
    /// Show no progress on stderr.
    #[arg(short, long, global = true, display_order = 1000)]
    quiet: bool,
    /// Exit when standard input is closed. The parent process holds its other end.
    #[arg(long, hide = true)]
    until_eof: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Test a correct cluster and one with a bug, then serve both reports.
    Demo(commands::demo::Args),
    /// Test a cluster: inject faults while clients write and read, then check the history.
    Run(Box<commands::run::Args>),
    /// Test every promise of a cluster with faults that are triggered by events, and print a scorecard.
    Audit(Box<commands::audit::Args>),
    /// Check that no record is lost while you restart or upgrade brokers, or run for weeks as a canary.
    Watch(Box<commands::watch::Args>),
    /// Test an application: crash it at each critical point, and check how it processed its input.
    App(Box<commands::app::Args>),
    /// Check a history: a file, a run directory, or - for standard input.
    Check(Box<commands::check::Args>),
    /// List the runs of a store, newest first, with what each run lost.
    Runs(commands::runs::Args),
    /// Open the report of a run or an audit in a browser.
    Open(commands::open::Args),
    /// Explain an anomaly, a cause, a promise, a fault, a workload or a bug; or list the faults.
    Explain(commands::explain::Args),
    /// Diagnose why a cluster does not start and which faults can be injected, or compare two configurations.
    Doctor(Box<commands::doctor::Args>),
    /// List the workloads: what the clients do, what they need, what they can find.
    Workloads(commands::workloads::Args),
    /// Serve the web pages and the API, and execute campaigns.
    Serve(commands::serve::Args),
    /// Execute many runs from one plan file.
    Campaign(commands::campaign::Args),
    /// Repeat a run with exactly the same plan.
    Replay(commands::replay::Replay),
    /// List the findings of all runs (violations grouped by cause), with how often each was seen.
    Findings(commands::findings::Args),
    /// Reduce an invalid history to the few operations that show the violation, or reduce a run to a few faults.
    Shrink(commands::shrink::Args),
    /// Convert a history to JSONL, Jepsen's EDN or Parquet.
    Convert(commands::convert::Args),
    /// Print the JSON Schema of the history format.
    Schema(commands::schema::Args),
    /// Pack a run into one file that anybody can open and check again.
    Evidence(commands::evidence::Args),
    /// Check an evidence file: its hashes, its signature and its verdict.
    Verify(commands::verify::Args),
    /// Post a run's report to GitHub, Gitea or Jira, and attach the evidence.
    Ticket(commands::ticket::Args),
    /// Create a key for signing evidence.
    Keygen(commands::keygen::Args),
    /// Delete old runs. Runs with violations are deleted only with --max-size.
    Prune(commands::store::Prune),
    /// Rebuild the index of a store from its run directories.
    ///
    /// It also migrates campaigns and decisions that were copied in from the store of an earlier release.
    Reindex(commands::store::Reindex),
    /// Create, list and revoke access tokens for the server.
    Token(commands::token::Args),
    /// Measure how many known bugs the tests find, and how often they report a violation on a correct cluster.
    Calibrate(commands::calibrate::Args),
    /// Generate a simulated history, with defects of your choice.
    Generate(commands::generate::Args),
    /// Start the embedded cluster for your own tests, or list its bugs.
    Testbed(commands::testbed::Args),
    /// Write the files that the manual's examples use.
    Examples(commands::examples::Args),
    /// Print the script that completes commands and options in a shell.
    Completions(commands::manuals::Completions),
    /// Print a manual page, or write all of them to a directory.
    Man(commands::manuals::Man),
    /// Kill the processes of a cluster when the perjury process that started them dies.
    #[command(hide = true)]
    Guard,
}

fn main() -> ExitCode {
    let args = match parse() {
        Ok(args) => args,
        Err(error) => {
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() { exit::USAGE } else { exit::VALID });
        }
    };
    start_logs(&args);
    perjury_worker::librdkafka::keep_openssl_at_exit();
    if args.until_eof {
        std::thread::spawn(end_with_input);
    }
    let result = match args.command {
        Command::Calibrate(calibrate) => commands::calibrate::run(&calibrate, args.quiet),
        Command::Run(run) => commands::run::run(&run, args.quiet),
        Command::Audit(audit) => commands::audit::run(&audit, args.quiet),
        Command::Watch(watch) => commands::watch::run(&watch, args.quiet),
        Command::App(app) => commands::app::run(&app, args.quiet),
        Command::Workloads(workloads) => commands::workloads::run(&workloads),
        Command::Check(check) => commands::check::run(&check.located(), args.quiet),
        Command::Examples(examples) => commands::examples::run(&examples),
        Command::Explain(explain) => commands::explain::run(&explain),
        Command::Runs(runs) => commands::runs::run(&runs, args.quiet),
        Command::Open(open) => commands::open::run(&open, args.quiet),
        Command::Completions(completions) => commands::manuals::completions(&completions),
        Command::Man(man) => commands::manuals::man(&man),
        Command::Shrink(shrink) => commands::shrink::run(&shrink, args.quiet),
        Command::Convert(convert) => commands::convert::run(&convert, args.quiet),
        Command::Schema(schema) => commands::schema::run(&schema),
        Command::Demo(demo) => commands::demo::run(&demo, args.quiet),
        Command::Doctor(doctor) => commands::doctor::run(&doctor, args.quiet),
        Command::Evidence(evidence) => commands::evidence::run(&evidence, args.quiet),
        Command::Keygen(keygen) => commands::keygen::run(&keygen),
        Command::Ticket(ticket) => commands::ticket::run(&ticket, args.quiet),
        Command::Verify(verify) => commands::verify::run(&verify),
        Command::Findings(findings) => commands::findings::run(&findings),
        Command::Generate(generate) => commands::generate::run(&generate, args.quiet),
        Command::Serve(serve) => commands::serve::run(&serve),
        Command::Campaign(campaign) => commands::campaign::run(campaign, args.quiet),
        Command::Replay(replay) => commands::replay::replay(&replay, args.quiet),
        Command::Reindex(reindex) => commands::store::reindex(&reindex),
        Command::Prune(prune) => commands::store::prune(&prune),
        Command::Token(token) => commands::token::run(&token),
        Command::Testbed(testbed) => commands::testbed::run(testbed, args.quiet),
        Command::Guard => commands::guard(),
    };
    match result {
        Ok(code) => code,
        Err(error) if error.is::<exit::Usage>() => {
            output::to_stderr(&format!("perjury: {error:#}"));
            ExitCode::from(exit::USAGE)
        }
        Err(error) => {
            output::to_stderr(&format!("perjury: {error:#}"));
            ExitCode::from(exit::CRASH)
        }
    }
}

/// Reads the command line.
fn parse() -> Result<Args, clap::Error> {
    let (mut command, mut words) = (help::command(), std::env::args_os().collect::<Vec<_>>());
    // The options before a command take no values. An alias of clap's cannot carry an argument.
    let first = words.iter().skip(1).position(|word| !word.as_encoded_bytes().starts_with(b"-"));
    if let Some(at) = first.map(|at| at + 1).filter(|at| words[*at] == commands::explain::FAULTS) {
        words.insert(at, "explain".into());
    }
    Args::from_arg_matches(&command.try_get_matches_from_mut(&words)?)
}

/// Ends this process when its standard input does.
fn end_with_input() {
    let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
    let _ = raise(Signal::SIGKILL);
}

fn start_logs(args: &Args) {
    let default = match (args.verbose, &args.command) {
        // A node's log is data: the driver keeps it, and the report shows it.
        (_, Command::Testbed(testbed)) if testbed.is_node() => perjury_testbed::DEFAULT_LOG_FILTER,
        (0, _) => "warn",
        (1, _) => "info,librdkafka=off",
        _ => "debug",
    };
    let given = std::env::var("PERJURY_LOG").ok().and_then(|text| text.parse().ok());
    let filter: Targets = given.or_else(|| default.parse().ok()).unwrap_or_default();
    let lines = tracing_subscriber::fmt::layer()
        .with_ansi(output::stderr_has_colour())
        .with_writer(|| progress::AboveBar);
    tracing_subscriber::registry().with(filter).with(lines).init();
}
