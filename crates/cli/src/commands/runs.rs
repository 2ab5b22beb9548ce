//! `perjury runs`: the runs of a store.

use crate::style::{self, AMBER, CYAN, GREEN, PLAIN, RED, counted};
use crate::text_or_json::TextOrJson;
use crate::{output, stores};
use anstyle::Style;
use anyhow::Result;
use indicatif::HumanCount;
use perjury_store::{Index, RunQuery, RunSummary};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

/// With its heading and the note below, this many runs fit a small terminal.
const LISTED: usize = 20;

/// Arguments of `perjury runs`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// List only runs with all of these words in their name, cluster, verdict or findings.
    words: Vec<String>,
    /// List at most this many runs [default: 20; all with --output json].
    #[arg(short = 'n', long)]
    limit: Option<usize>,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    #[command(flatten)]
    form: TextOrJson,
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let index = Index::open(Arc::new(stores::there(&args.store)?))?;
    index.refresh_all()?;
    let limit = args.limit.unwrap_or(if args.form.is_json() { usize::MAX } else { LISTED });
    let page = index.list(&RunQuery { q: args.words.clone(), limit, ..RunQuery::default() })?;
    if args.form.is_json() {
        output::write(&serde_json::to_string_pretty(&page.runs)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let row = |run: &RunSummary| {
        let [verdict, records, finding] = outcome(run);
        [(run.id.clone(), PLAIN), verdict, records, finding]
    };
    if !page.runs.is_empty() {
        let rows = page.runs.iter().map(row).collect();
        output::write_styled(&style::table(["RUN", "VERDICT", "RECORDS", "FINDING"], rows))?;
    }
    let note = match (page.stored, page.total, page.total - page.runs.len()) {
        (0, ..) => "there are no runs yet; `perjury run` makes one".to_owned(),
        (_, 0, _) => "no run has all of these words".to_owned(),
        (_, _, 0) => return Ok(ExitCode::SUCCESS),
        (_, all, more) => format!("and {}; -n {all} lists all", counted(more as u64, "older run")),
    };
    if !quiet {
        output::to_stderr(&note);
    }
    Ok(ExitCode::SUCCESS)
}

/// The verdict of a run, what became of its records, and its worst finding or why its verdict is unknown.
pub(super) fn outcome(run: &RunSummary) -> [(String, Style); 3] {
    let (records, is_damaged) = records(run);
    let colour = match run.verdict.as_deref() {
        Some("invalid") => RED,
        _ if is_damaged => AMBER,
        Some("valid") => GREEN,
        _ => CYAN,
    };
    let finding = run.findings.first().map(|finding| &finding.signature);
    let finding = match run.verdict.as_deref() {
        Some("unknown") => run.reasons.first(),
        _ => finding,
    };
    [
        (run.verdict_in_words.clone().unwrap_or_else(|| run.status.as_str().to_owned()), colour),
        (records, if is_damaged { colour } else { PLAIN }),
        (finding.cloned().unwrap_or_default(), PLAIN),
    ]
}

/// What was lost and duplicated, and whether anything was.
fn records(run: &RunSummary) -> (String, bool) {
    let Some(ledger) = run.ledger else { return (String::new(), false) };
    let counts = [(ledger.lost, "lost"), (ledger.duplicated, "duplicated")];
    let damage = counts.iter().filter(|(n, _)| *n > 0);
    let damage: Vec<String> = damage.map(|(n, how)| format!("{} {how}", HumanCount(*n))).collect();
    match ledger.undetermined {
        _ if !damage.is_empty() => (damage.join(", "), true),
        0 => ("none lost".to_owned(), false),
        n => (format!("{} undetermined", HumanCount(n)), false),
    }
}
