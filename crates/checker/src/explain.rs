//! The explanation of a report, which claims no promise to be kept that the history could not have broken.

use crate::observations::Observed;
use crate::report::{Report, Verdict};
use crate::rules::{Contents, RULES};
use perjury_history::History;

/// The whole explanation, as plain text that ends with a newline. `history` must be the one that the report is about.
pub fn explain(report: &Report, history: &History) -> String {
    let mut tried = Vec::new();
    if report.verdict == Verdict::Valid && report.contract.models.is_empty() {
        let (recording, _) = crate::observations::read(history, &crate::Options::default());
        let observed = Observed::read(&recording, |_| None);
        let names = report.analyses.keys().map(String::as_str);
        let contents =
            Contents { history: &recording, observed: &observed, config: &report.contract.config };
        let rule = |name: &str| RULES.iter().find(|rule| rule.entry.name == name);
        tried.extend(
            names.filter(|name| rule(name).is_none_or(|rule| (rule.is_exercised)(&contents))),
        );
    }
    perjury_render::explain(report, history, &tried)
}
