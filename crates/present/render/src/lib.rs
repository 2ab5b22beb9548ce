//! Renders a report: terminal text, Markdown and Jira markup for tickets, JUnit XML, SARIF, GitHub annotations, and kcat
//! commands.
//!
//! All renderers need only the report, except [`explain()`], which quotes the history. A report read back from a store
//! renders to the same bytes. Text from a cluster or a history is escaped as the format requires.
#![warn(clippy::disallowed_methods)]

mod application;
mod claims;
mod explain;
mod export;
mod github;
mod inert;
mod jira;
mod junit;
mod kcat;
mod library;
mod markdown;
mod origin;
mod requests;
mod sarif;
mod sequence;
mod setup;
mod subject;
mod text;
mod ticket;
pub mod view;

pub use explain::explain;
pub use export::Export;
pub use inert::inert;
pub use junit::{RunResult, junit_of_all};
pub use kcat::kcat;
pub use origin::Origin;
pub use subject::signature;
pub use text::{figures, text};
pub use ticket::ABOUT;

use perjury_report::phrases::follows;
use perjury_report::report::{Anomaly, Judgement, Report};

/// An anomaly with its name.
type Named<'r> = (&'r str, &'r Anomaly);

/// The anomalies that are not harmless, the worst first, each with those that only follow from it.
fn folded(report: &Report) -> Vec<(Named<'_>, Vec<Named<'_>>)> {
    let mut all: Vec<(Named<'_>, Vec<Named<'_>>)> = Vec::new();
    for one in report.by_severity().into_iter().filter(|(_, anomaly)| !anomaly.harmless) {
        match all.iter_mut().find(|((lead, _), _)| follows(report, lead, one.0)) {
            Some((_, consequences)) => consequences.push(one),
            None => all.push((one, Vec::new())),
        }
    }
    all
}

/// The parts of the operator's answer, in the order in which they are told.
fn answer(report: &Report) -> impl Iterator<Item = &String> {
    let parts = report
        .answer
        .iter()
        .flat_map(|a| [Some(&a.records), a.remedy.as_ref(), a.availability.as_ref()]);
    parts.flatten()
}

/// The wording of a judgement for readers.
fn judged(judgement: Judgement) -> &'static str {
    match judgement {
        Judgement::Violation => "violation",
        Judgement::Allowed => "allowed here",
        Judgement::Unspecified => "unspecified",
    }
}

/// Whether it is only an observation. What a contract prohibits is an anomaly, however harmless it is.
fn is_harmless(anomaly: &Anomaly) -> bool {
    anomaly.harmless && anomaly.judgement != Judgement::Violation
}

/// The operator's answer as one paragraph.
fn paragraph(report: &Report) -> Option<String> {
    report.answer.as_ref().map(|_| answer(report).map(String::as_str).collect::<Vec<_>>().join(" "))
}

/// Control characters taken out, so that no text from outside can move a cursor or break a line.
fn plain(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// What each file was taken for, as sentences.
fn files(report: &Report) -> impl Iterator<Item = String> {
    report
        .files
        .iter()
        .map(|file| plain(&format!("File {}.", perjury_report::phrases::file_with_claims(file))))
}
