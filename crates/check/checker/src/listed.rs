//! The cases that a report lists, as shrinking and the choice between guesses compare them.

use crate::report::{Example, Report};
use perjury_history::Scalar;
use perjury_rules::case::{Description, Particulars};
use serde_json::Value;
use std::collections::BTreeMap;

/// A report, with the cases from which its examples were written.
pub(crate) struct Checked {
    pub(crate) report: Report,
    cases: BTreeMap<&'static str, Vec<ListedCase>>,
}

/// What tells a case from the others of its anomaly.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ListedCase {
    pub(crate) key: Option<String>,
    pub(crate) value: Option<Scalar>,
    pub(crate) offset: Option<i64>,
    /// The rows of its operations.
    pub(crate) rows: Vec<usize>,
    pub(crate) observed: Observed,
}

/// What a case has observed, as far as that stays the same when other operations are removed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Observed {
    Kafka(Particulars),
    Other(Vec<Option<Value>>),
}

impl Checked {
    pub(crate) fn new(report: Report, cases: BTreeMap<&'static str, Vec<ListedCase>>) -> Self {
        Checked { report, cases }
    }

    /// The listed cases of an anomaly, in the order of its examples.
    pub(crate) fn cases(&self, anomaly: &str) -> Vec<ListedCase> {
        self.cases.get(anomaly).cloned().unwrap_or_else(|| of_other_checker(&self.report, anomaly))
    }
}

impl From<Report> for Checked {
    fn from(report: Report) -> Self {
        Checked::new(report, BTreeMap::new())
    }
}

impl From<Description> for ListedCase {
    fn from(case: Description) -> Self {
        let lasting = match case.particulars {
            Particulars::Jump { values, .. } => {
                Particulars::Jump { values, delta: 0, skipped: Vec::new() }
            }
            Particulars::Unseen { values, .. } => Particulars::Unseen { values, count: 0 },
            own @ (Particulars::Copies(_)
            | Particulars::Rivals(_)
            | Particulars::Replaced(_)
            | Particulars::Changed(_)
            | Particulars::MeantFor(_)
            | Particulars::WentBack(_)) => own,
            _ => Particulars::None,
        };
        ListedCase {
            key: case.partition,
            value: case.value,
            offset: case.offset,
            rows: case.operations,
            observed: Observed::Kafka(lasting),
        }
    }
}

/// The cases of a checker of other systems than Kafka. Its only result is its report.
pub(crate) fn of_other_checker(report: &Report, anomaly: &str) -> Vec<ListedCase> {
    const FACTS: [&str; 4] = ["values", "offsets", "rule", "attempts"];
    let case = |example: &Example| ListedCase {
        key: example.key.clone(),
        value: example.value.clone(),
        offset: example.offset,
        rows: example.ops.iter().filter_map(|op| usize::try_from(*op).ok()).collect(),
        observed: Observed::Other(FACTS.map(|name| example.more.get(name).map(bare)).into()),
    };
    report.anomalies.get(anomaly).iter().flat_map(|found| &found.examples).map(case).collect()
}

/// Keeps only the final states of a search's attempts: the rest refers to rows.
fn bare(value: &Value) -> Value {
    let states = value.as_array().map(|items| items.iter().filter_map(|i| i.get("state")));
    match states.map(|s| s.cloned().collect::<Vec<Value>>()) {
        Some(states) if !states.is_empty() => Value::Array(states),
        _ => value.clone(),
    }
}
