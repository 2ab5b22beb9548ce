//! `perjury shrink`: reduces an invalid history to the few operations that show the violation, or the run that recorded it.

pub(super) mod rerun;

use crate::commands::check::{self, CheckConfigArgs};
use crate::exit::usage;
use crate::out_file::OutFile;
use crate::output;
use anyhow::Result;
use perjury_checker::{Options, Progress, Shrunk, check as judge, shrink};
use perjury_history::formats::{FileFormat, Reading};
use perjury_history::{History, jsonl};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Arguments of `perjury shrink`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// The history: a file, a run (latest, a name, NAME/TIME or a directory), a Jepsen store directory, or - for stdin.
    #[arg(default_value = "latest")]
    path: PathBuf,
    /// Directory that holds the runs, for a run given by name.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Shrink the run instead of its history: repeat the run with fewer faults, settings, clients and brokers, and for a shorter time.
    #[arg(long, conflicts_with_all = ["out", "format", "CheckConfigArgs"])]
    rerun: bool,
    /// Total time limit for the runs of --rerun [default: 10m].
    #[arg(long, value_name = "DURATION", requires = "rerun")]
    time_limit: Option<perjury_run::Span>,
    /// Do not ask before using the programs, files, variables and addresses that the run's plan names.
    #[arg(short, long, requires = "rerun")]
    yes: bool,
    /// Finding or anomaly that the smaller history or run must still show [default: the worst violation].
    #[arg(long)]
    anomaly: Option<String>,
    /// File to write the small history to [default: print it with the output].
    #[arg(short = 'o', long = "out", value_name = "FILE")]
    out: Option<PathBuf>,
    /// Format of the output.
    #[arg(long, default_value = "text")]
    output: Form,
    /// Format of the input [default: recognised by its content].
    #[arg(long)]
    format: Option<FileFormat>,
    #[command(flatten)]
    check_config: CheckConfigArgs,
}

/// The output formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Form {
    /// A description of the small history and, without --out, the history itself.
    Text,
    /// A JSON object.
    Json,
}

const QUIET_FOR: Duration = Duration::from_secs(2);

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let located = crate::stores::located_with(&args.path, &args.store, args.anomaly.as_deref());
    if args.rerun {
        return rerun::run(args, &located, quiet);
    }
    let inputs = [located];
    let out = args.out.as_deref().map(|path| OutFile::new(path, &inputs)).transpose()?;
    let check_config = args.check_config.check_config([])?;
    let (mut history, path) = check::read(&inputs, Reading::from(args.format))?;
    check::note_options(&history.header);
    let options = check_config.options_for(&history.header);
    // The small history shows its anomaly under these options.
    history.header.check_options.extend(check_config.arguments);
    let began = Instant::now();
    let deadline = began + args.check_config.search_time.0;
    let mut said = began;
    let mut go_on = |progress: Progress| {
        let now = Instant::now();
        if !quiet && now - said >= QUIET_FOR {
            said = now;
            eprintln!("{} left after {} checks", progress.left, progress.checks);
        }
        now < deadline
    };
    let report = judge(&history, &options);
    let finding = report.findings.iter().find(|one| Some(&one.signature) == args.anomaly.as_ref());
    let anomaly = finding.map(|one| one.anomaly.as_str()).or(args.anomaly.as_deref());
    let small = shrink(&history, &report, &options, anomaly, &mut go_on);
    let mut small = small.map_err(|e| usage(format!("{}: {e}", path.display())))?;
    if let Some(Value::Object(note)) =
        small.history.header.other.get_mut(perjury_history::SHRUNK_FROM)
    {
        note.insert("path".into(), path.display().to_string().into());
    }
    if let Some(out) = out {
        out.write_with(|to| jsonl::write(&small.history, to))?;
    }
    let text = match args.output {
        Form::Text => text(&small, &history, &options, args.out.as_deref())?,
        Form::Json => json(&small, &history, args.out.as_deref())?,
    };
    output::write(&text)?;
    Ok(ExitCode::SUCCESS)
}

fn summary(small: &Shrunk, whole: &History) -> String {
    let how = match small.minimal {
        true => "none of them can be left out",
        false if small.is_stopped => {
            "the time limit was reached before proving that none of them can be left out"
        }
        false if small.anomaly == "impossible-answer" => {
            "only the operations after it can be left out"
        }
        false => "they are one trial or one sequence, which proves it only as a whole",
    };
    format!(
        "{} of {} operations show {}; {how} ({} checks).",
        small.operations,
        whole.operations(),
        small.anomaly,
        small.checks
    )
}

fn text(small: &Shrunk, whole: &History, options: &Options, out: Option<&Path>) -> Result<String> {
    let report = judge(&small.history, options);
    let mut text = format!("{}\n\n", summary(small, whole));
    text.push_str(&perjury_render::explain(&report, &small.history));
    match out {
        Some(out) => text.push_str(&format!("\nThe small history is in {}.\n", out.display())),
        None => text.push_str(&format!("\n{}", rows(&small.history)?)),
    }
    Ok(text)
}

fn rows(history: &History) -> Result<String> {
    let mut bytes = Vec::new();
    jsonl::write(history, &mut bytes)?;
    Ok(String::from_utf8(bytes)?)
}

fn json(small: &Shrunk, whole: &History, out: Option<&Path>) -> Result<String> {
    let lines = rows(&small.history)?;
    let lines: Result<Vec<Value>, _> = lines.lines().map(serde_json::from_str).collect();
    let value = json!({
        "schema": "perjury.shrunk/1",
        "anomaly": small.anomaly,
        "minimal": small.minimal,
        "operations": small.operations,
        "operations_before": whole.operations(),
        "rows": small.rows,
        "checks": small.checks,
        "out": out.map(|p| p.display().to_string()),
        "history": if out.is_none() { Value::Array(lines?) } else { Value::Null },
    });
    Ok(serde_json::to_string_pretty(&value)?)
}
