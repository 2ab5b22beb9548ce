//! Which rules a history could have broken.

use crate::observations::Observed;
use crate::report::Report;
use crate::rules::{Contents, RULES};
use perjury_history::History;

/// The analyses of a report that its history could have failed.
pub fn exercised<'r>(report: &'r Report, history: &History) -> Vec<&'r str> {
    let (recording, around) = crate::observations::read(history, &crate::Options::default());
    let observed = Observed::read(&recording, &around.model, |_| None);
    let contents = Contents {
        history: &recording,
        observed: &observed,
        config: &report.contract.config,
        around: &around,
    };
    let rule = |name: &str| RULES.iter().find(|rule| rule.entry.name == name);
    report
        .analyses
        .keys()
        .map(String::as_str)
        .filter(|name| rule(name).is_none_or(|rule| (rule.is_exercised)(&contents)))
        .collect()
}
