//! The cases that a report lists, as shrinking and the choice between guesses compare them.

use crate::report::{Case, Cases, Report};
use perjury_history::Scalar;
use perjury_rules::case::{Description, Particulars};
use std::collections::BTreeMap;

/// A report, with the cases from which its examples were written.
pub(crate) struct Checked {
    pub(crate) report: Report,
    cases: BTreeMap<String, Vec<ListedCase>>,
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
    Other(Vec<String>),
}

impl Checked {
    pub(crate) fn new(report: Report, cases: BTreeMap<String, Vec<ListedCase>>) -> Self {
        Checked { report, cases }
    }

    /// The listed cases of an anomaly, in the order of its examples.
    pub(crate) fn cases(&self, anomaly: &str) -> &[ListedCase] {
        self.cases.get(anomaly).map_or(&[], Vec::as_slice)
    }

    /// The result of a check that is not about one Kafka cluster.
    pub(crate) fn of_other(report: Report, cases: Cases) -> Self {
        let listed =
            |(name, all): (String, Vec<Case>)| (name, all.into_iter().map(Into::into).collect());
        Checked::new(report, cases.into_iter().map(listed).collect())
    }
}

impl From<Case> for ListedCase {
    fn from(Case { key, offset, value, ops, observed }: Case) -> Self {
        let rows = ops.into_iter().filter_map(|op| usize::try_from(op).ok()).collect();
        ListedCase { key, value, offset, rows, observed: Observed::Other(observed) }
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
