//! The catalogue of anomalies.

use super::prose;
use perjury_checker::{GlossaryEntry, glossary};

const LEAD: &str = "Everything that a report can name, the worst first. Your configuration decides whether an anomaly is a violation, \
allowed or unspecified. The page *Anomalies* of `perjury serve` also shows a small history for each.";

pub(super) fn page() -> String {
    format!("{LEAD}\n\n{}", glossary().iter().map(section).collect::<String>())
}

fn section(entry: &GlossaryEntry) -> String {
    let facts = [
        ("How it is found", entry.how),
        ("Contract", &entry.contract),
        ("Usual causes", &format!("{}.", entry.causes.join("; "))),
        ("What to do", &entry.actions.join(" ")),
        ("Source", entry.source),
    ];
    let facts = facts.map(|(name, text)| format!("- **{name}:** {}\n", prose(text))).concat();
    let (title, what, why) = (prose(entry.title), prose(entry.what), prose(entry.why));
    format!("## {}\n\n**{title}.** {what} {why}\n\n{facts}\n", entry.name)
}
