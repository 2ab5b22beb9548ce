//! Renders a report: terminal text, Markdown and Jira markup for tickets, JUnit XML, SARIF, GitHub annotations, and kcat
//! commands.
//!
//! All renderers need only the report, except [`explain()`], which quotes the history. A report read back from a store
//! renders to the same bytes. Text from a cluster or a history is escaped as the format requires.

mod explain;
mod github;
mod jira;
mod junit;
mod kcat;
mod markdown;
mod origin;
mod sarif;
mod sequence;
mod text;
mod ticket;

pub use explain::explain;
pub use github::annotations;
pub use jira::jira;
pub use junit::{junit, junit_from};
pub use kcat::kcat;
pub use markdown::{markdown, markdown_from};
pub use origin::Origin;
pub use sarif::{sarif, sarif_from};
pub use text::text;
pub use ticket::title;

use crate::report::Judgement;

/// The wording of a judgement for readers.
fn judged(judgement: Judgement) -> &'static str {
    match judgement {
        Judgement::Violation => "violation",
        Judgement::Allowed => "allowed here",
        Judgement::Unspecified => "unspecified",
    }
}

/// Control characters taken out, so that no text from outside can move a cursor or break a line.
fn plain(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}
