//! `perjury findings`: the findings of all runs of a store, with their status.

use crate::known::{cluster_word, word};
use crate::output;
use crate::stores;
use crate::text_or_json::TextOrJson;
use anyhow::Result;
use perjury_store::{FindingStatus, Index, KnownFinding};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

/// Arguments of `perjury findings`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    #[command(flatten)]
    form: TextOrJson,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    let index = Index::open(Arc::new(stores::there(&args.store)?))?;
    index.refresh()?;
    let findings = index.findings()?;
    let text = if args.form.is_json() {
        serde_json::to_string_pretty(&findings)?
    } else {
        let lines: Vec<String> = findings.iter().map(line).collect();
        lines.join("\n")
    };
    if !text.is_empty() {
        output::write(&text)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// A readable line that `--known` parses. A fixed finding is a comment, so it counts as new if it comes back.
fn line(known: &KnownFinding) -> String {
    let (mark, status) = match known.status {
        FindingStatus::Open => ("", "open"),
        FindingStatus::Reported => ("", "reported"),
        FindingStatus::Fixed => ("# ", "fixed"),
        FindingStatus::Reopened => ("# ", "reopened: seen again after it was fixed"),
    };
    let (cluster, signature) = (cluster_word(&known.cluster), word(&known.finding.signature));
    let ticket = known.ticket.as_ref().map_or_else(String::new, |ticket| format!(", {ticket}"));
    format!(
        "{mark}{cluster:<8} {signature:<28} # {status}, in {} of {} runs, last {}{ticket}",
        known.runs, known.of, known.last.run
    )
}
