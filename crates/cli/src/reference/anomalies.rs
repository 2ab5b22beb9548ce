//! The catalogue of anomalies.

use super::prose;
use crate::commands::explain::facts;
use perjury_checker::{GlossaryEntry, glossary};

const LEAD: &str = "Every anomaly, the worst first; [causes](causes.md) have their own page. Your configuration decides whether an anomaly is a violation, \
allowed or unspecified. `perjury explain NAME` prints one, and the page *Anomalies* of `perjury serve` shows a small history for most.";

pub(super) fn page() -> String {
    format!("{LEAD}\n\n{}", glossary().iter().map(section).collect::<String>())
}

fn section(entry: &GlossaryEntry) -> String {
    let facts =
        facts(entry).map(|(name, text)| format!("- **{name}:** {}\n", prose(&text))).concat();
    let (title, what) = (prose(entry.title), prose(entry.what));
    format!("## {}\n\n**{title}.** {what}\n\n{facts}\n", entry.name)
}
