//! How reports are printed.

use crate::progress::AboveBar;
use crate::{style, summary};
use anstream::adapter::strip_str;
use anstream::{AutoStream, ColorChoice};
use anyhow::{Context, Result};
use perjury_checker::Report;
use perjury_evidence::{export_checked_again, public_id};
use perjury_history::jsonl::{self, ReadOptions};
use perjury_history::{Header, History};
use perjury_privacy::{Audience, Filter, Redaction};
use perjury_render::{self as render, Export};
use serde_json::{Value, json};
use std::fs::{File, OpenOptions};
use std::io::{BufReader, Write};
use std::path::Path;

/// The output formats of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Output {
    /// A summary that fits a terminal.
    Text,
    /// A JSON object with the schema `perjury.report/1`, `path` and `timings`.
    Json,
    /// Markdown for a GitHub or Gitea issue, at most 60 lines and a diagram.
    Markdown,
    /// Jira's wiki markup.
    Jira,
    /// JUnit XML, one test case per analysis.
    Junit,
    /// SARIF.
    Sarif,
    /// For GitHub Actions: annotations, and a Markdown step summary.
    Github,
}

impl Output {
    /// Whether it is made to be passed on, and so passes the filter.
    pub(crate) fn is_export(self) -> bool {
        !matches!(self, Output::Text | Output::Json)
    }
}

/// Repeats a check on another history.
pub(crate) type Check<'a> = &'a dyn Fn(&History) -> Report;

/// What is known of the history of a report, for the forms that are passed on.
#[derive(Clone, Copy)]
pub(crate) struct About<'a> {
    pub(crate) path: &'a Path,
    /// It is read from the path unless it is given.
    pub(crate) header: Option<&'a Header>,
    /// The rows if they are at hand, and the check that made the report.
    pub(crate) rows: Option<(&'a History, Check<'a>)>,
    pub(crate) audience: Audience,
}

impl<'a> About<'a> {
    /// The history at this path, for the public.
    pub(crate) fn at(path: &'a Path) -> About<'a> {
        About { path, header: None, rows: None, audience: Audience::Public }
    }
}

/// Prints a report to stdout. The summary ends on the commands in `next`.
pub(crate) fn print(
    output: Output,
    report: &Report,
    about: About<'_>,
    next: &[summary::Next],
    timings: Value,
) -> Result<()> {
    let (export, path) = (|| export(report, about), about.path);
    let text = match output {
        Output::Text => {
            let dir = path.parent().filter(|_| path.ends_with("history.jsonl"));
            let run =
                dir.and_then(crate::stores::run_at).filter(|(_, run)| run.plan_path().is_file());
            return write_styled(&summary::of(
                report,
                next,
                run.as_ref().map(|(_, run)| run.path()),
            ));
        }
        Output::Markdown => export().markdown(),
        Output::Jira => export().jira(),
        Output::Junit => export().junit(),
        Output::Sarif => export().sarif(),
        Output::Github => {
            let export = export();
            summarise(&export.markdown())?;
            // These are the only commands that a workflow is meant to obey.
            return write_to(std::io::stdout().lock(), &export.annotations());
        }
        Output::Json => {
            let mut value = serde_json::to_value(report)?;
            value["path"] = path.display().to_string().into();
            value["timings"] = timings;
            serde_json::to_string_pretty(&value)?
        }
    };
    write(&text)
}

/// Prints the long form of a report, which goes before its summary.
pub(crate) fn explain(report: &Report, history: &History) -> Result<()> {
    let rule = "─".repeat(style::COLUMNS);
    write(&format!("{}{}{rule}", perjury_render::explain(report, history), render::figures(report)))
}

/// Writes a text to stdout, so that no terminal or workflow takes any of it for a command.
pub(crate) fn write(text: &str) -> Result<()> {
    write_to(std::io::stdout().lock(), &render::inert(text))
}

/// Writes a text with colours to stdout. They are left out unless it is a terminal that wants them. Its rows must be inert
/// already.
pub(crate) fn write_styled(text: &str) -> Result<()> {
    write_to(anstream::stdout().lock(), text)
}

/// A closed pipe and a lost terminal are no errors: nobody is there to read.
fn write_to(mut stdout: impl Write, text: &str) -> Result<()> {
    const EIO: i32 = 5;
    let is_gone = |error: &std::io::Error| {
        error.kind() == std::io::ErrorKind::BrokenPipe || error.raw_os_error() == Some(EIO)
    };
    match writeln!(stdout, "{}", text.trim_end()) {
        Err(error) if is_gone(&error) => Ok(()),
        other => Ok(other?),
    }
}

/// The filtered report, with what the history says of its run.
fn export(report: &Report, About { path, header, rows, audience }: About<'_>) -> Export<'static> {
    let read = || {
        let (file, name) = (File::open(path).ok()?, path.display().to_string());
        jsonl::read_header(BufReader::new(file), &name, &ReadOptions::default()).ok()
    };
    let header = header.cloned().or_else(read).unwrap_or_default();
    let filter = Filter::new(&json!(header), &Value::Null, audience, Redaction::default());
    let mut export = match rows.filter(|_| filter.needs_rows()) {
        Some((history, check)) => export_checked_again(&filter, history, report, check),
        None => filter.export(report, &header),
    };
    let folder = path.canonicalize().ok().and_then(|p| Some(p.parent()?.to_owned()));
    let part = |p: Option<&Path>| p?.file_name()?.to_str().map(str::to_owned);
    let run = part(folder.as_deref().and_then(Path::parent)).zip(part(folder.as_deref()));
    // Only a history inside a store belongs to a run.
    let is_stored = path.ends_with("history.jsonl") && path.with_file_name("status.json").exists();
    let run = run.filter(|_| is_stored);
    export.origin.run = run.map(|(name, time)| public_id(&filter, &name, &time));
    export
}

/// Appends to the step summary of GitHub Actions, which names its file in the environment; elsewhere there is none.
fn summarise(markdown: &str) -> Result<()> {
    let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").filter(|p| !p.is_empty()) else {
        return Ok(());
    };
    let path = Path::new(&path);
    let cannot = || format!("cannot append to the step summary {}", path.display());
    let mut file = OpenOptions::new().append(true).create(true).open(path).with_context(cannot)?;
    file.write_all(markdown.as_bytes()).with_context(cannot)
}

/// Prints progress to stderr. Its reader may be gone, such as a service that was killed. The run still has to stop its
/// cluster and check what it recorded, so a failure here is ignored.
pub(crate) fn to_stderr(text: &str) {
    to_stderr_as_it_is(&render::inert(text));
}

fn to_stderr_as_it_is(text: &str) {
    let _ = AboveBar.write_all(format!("{text}\n").as_bytes());
}

/// The same for a text with colours.
pub(crate) fn to_stderr_styled(text: &str) {
    if stderr_has_colour() {
        to_stderr_as_it_is(text)
    } else {
        to_stderr(&strip_str(text).to_string())
    }
}

/// Whether stderr is a terminal that wants colours.
pub(crate) fn stderr_has_colour() -> bool {
    AutoStream::choice(&std::io::stderr()) != ColorChoice::Never
}
