//! Which rules a history could have broken.

use crate::report::Report;
use crate::rules::{Contents, RULES};
use perjury_history::History;
use perjury_model::consumers::observed::Observed;
use perjury_model::rows;

/// The analyses of a report that its history could have failed.
pub fn exercised<'r>(report: &'r Report, history: &History) -> Vec<&'r str> {
    let options = crate::Options::default().of_model();
    let (recording, around) = rows::read(history, &options);
    let observed = Observed::read(&recording, &around.cluster, |_| None);
    let contents = Contents {
        history: &recording,
        observed: &observed,
        ends: &rows::ends(&recording),
        deletions: &rows::deletions(&recording),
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
