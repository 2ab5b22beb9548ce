//! Shrinks an invalid history to the few operations that matter.
//!
//! # What is kept
//! Shrinking preserves the most informative case of the wanted anomaly. Removing operations can also *create* an anomaly: without
//! the poll that read a record, the record looks lost. So the search first preserves exactly this case (its topic-partition,
//! value, operations and observations), then the same value of the same topic-partition, and only then any case of the anomaly in
//! what is left. For linearizability violations it stops after the first stage, because every read of an unwritten value would be
//! a case; the result is minimal for exactly this case. For `impossible-answer` it only cuts off what came later: nearly every answer is
//! impossible without the operations before it.
//!
//! # How it is done
//! 1. The neighbourhood of the case's operations is tried, from the narrowest to the widest: the operations themselves, all that
//!    touched the value, their processes on its topic-partition, the topic-partition, their processes. The search continues with
//!    the first that shows the case, or else with the whole history.
//! 2. Topic-partitions and processes are removed, many at once and then fewer (delta debugging: Zeller and Hildebrandt,
//!    "Simplifying and Isolating Failure-Inducing Input", 2002), then operations, faults and cluster events in the same
//!    way, until no single one can be removed.
//! 3. Within the operations that are left, sends and polls of transactions and the ends of polled runs of records are
//!    removed while the case stays, and step 2 is repeated until nothing changes.
//!
//! The header lists the anomalies of the whole history and their proven cause. No others are checked in the small history, because
//! a poll keeps records whose sends were removed.
//!
//! An operation is removed with both of its events, so the history stays well-formed. The result depends only on the history and
//! the options, unless the search is stopped.

mod case;
mod minimise;
mod parts;

use crate::check::rows_showing;
use crate::options::Options;
use crate::report::{Report, Verdict};
use case::Case;
use minimise::Search;
use perjury_history::{Event, Header, History, HistoryBuilder, SHRUNK_FROM};
use serde_json::json;

/// The progress of shrinking.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Histories checked so far.
    pub checks: u64,
    /// Operations, faults and cluster events in the smallest one that still shows the anomaly.
    pub left: usize,
}

/// The result of shrinking.
#[derive(Debug, Clone)]
pub struct Shrunk {
    /// The small history. Its header is that of the whole with a field `shrunk_from`.
    pub history: History,
    /// The anomaly that it shows.
    pub anomaly: String,
    /// The rows of the whole history that were kept, in order.
    pub rows: Vec<u64>,
    /// Client operations that are left.
    pub operations: u64,
    /// Histories that were checked on the way.
    pub checks: u64,
    /// Whether no single operation, fault or cluster event can be removed. False when the search was stopped, or only cut the history.
    pub minimal: bool,
    /// Whether `go_on` stopped the search.
    pub is_stopped: bool,
}

/// Why a history cannot be shrunk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ShrinkError {
    /// No violation.
    #[error(
        "the history is {0}, so there is no violation to keep; to keep another anomaly that it shows, name it"
    )]
    NotInvalid(Verdict),
    /// The anomaly does not occur.
    #[error("the history does not show {wanted}; it shows {}", shown(.found))]
    NotFound {
        /// The requested anomaly.
        wanted: String,
        /// The anomalies that were found.
        found: Vec<String>,
    },
    /// The anomaly has no case to preserve.
    #[error("no case of {0} is listed; raise the number of examples")]
    NoCase(String),
}

fn shown(found: &[String]) -> String {
    if found.is_empty() { "no anomaly".into() } else { found.join(", ") }
}

/// Shrinks a history to a 1-minimal one that shows the same anomaly: the given one, or else the worst violation. The given anomaly
/// need not violate the contract; it keeps its judgement.
///
/// `report` is the result of [`check`](crate::check) for this history and these options.
///
/// `go_on` is called before each check and can stop the search; the smallest history so far is then returned.
///
/// ```
/// use perjury_checker::{Options, check, shrink};
/// use perjury_sim::{Defect, generate};
///
/// let defects = vec![Defect::LoseAcked];
/// let (history, _) = generate(&perjury_sim::Options { defects, ..perjury_sim::Options::seeded(3) });
/// let options = Options::default();
/// let report = check(&history, &options);
/// let small = shrink(&history, &report, &options, Some("lost-write"), &mut |_| true)?;
/// assert!(small.minimal && small.operations <= 12);
/// # Ok::<(), perjury_checker::ShrinkError>(())
/// ```
///
/// # Errors
/// If the history does not show the given anomaly or, if none is given, has no violation.
pub fn shrink(
    history: &History,
    report: &Report,
    options: &Options,
    anomaly: Option<&str>,
    go_on: &mut dyn FnMut(Progress) -> bool,
) -> Result<Shrunk, ShrinkError> {
    let anomaly = case::name(report, anomaly)?;
    let (rows, events, checks, (minimal, is_stopped)) =
        match rows_showing(history, options, &anomaly) {
            Some(rows) => {
                let events = rows.iter().map(|row| history.event(*row)).collect();
                (rows, events, 0, (false, false))
            }
            None => {
                let case = Case::of(history, report, options, &anomaly)?;
                let mut search = Search::new(history, options, &case, go_on);
                let rows = search.run();
                let (checks, is_stopped) = (search.checks, search.is_stopped);
                let events = search.into_events(&rows);
                (rows, events, checks, (!is_stopped && !case.needs_earlier, is_stopped))
            }
        };
    let mut small = build(header(history, report, &anomaly, &rows, minimal), &events);
    small.torn = false;
    Ok(Shrunk {
        operations: small.operations(),
        history: small,
        anomaly,
        rows: rows.iter().map(|row| *row as u64).collect(),
        checks,
        minimal,
        is_stopped,
    })
}

fn header(
    history: &History,
    report: &Report,
    anomaly: &str,
    rows: &[usize],
    minimal: bool,
) -> Header {
    let proved = report.findings.iter().find(|f| f.is_about(anomaly) && f.cause.is_some());
    let mut header = history.header.clone();
    let note = json!({
        "name": history.header.name,
        "operations": history.operations(),
        "events": history.len(),
        "anomaly": anomaly,
        "anomalies": report.anomalies.keys().collect::<Vec<_>>(),
        "cause": proved.map(|finding| &finding.why),
        "rows": rows,
        "minimal": minimal,
    });
    header.other.insert(SHRUNK_FROM.into(), note);
    header
}

fn build(header: Header, events: &[Event]) -> History {
    let mut builder = HistoryBuilder::new(header);
    events.iter().for_each(|event| builder.push(event));
    builder.finish()
}
