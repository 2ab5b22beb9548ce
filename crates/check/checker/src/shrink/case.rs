//! The case that shrinking preserves, and how it is recognised in a smaller history.

use super::ShrinkError;
use crate::catalogue::log::IMPOSSIBLE_ANSWER;
use crate::listed::{Checked, ListedCase, Observed};
use crate::options::Options;
use crate::report::{Judgement, Report};
use perjury_history::{History, Scalar};
use perjury_linear::Limits;

/// How many cases of a smaller history are looked at.
const EXAMPLES_MAX: usize = 256;

/// How far one search of a smaller history may go: a smaller history that is hard to decide is not one that helps.
const SEARCH_STEPS_MAX: u64 = 2_000_000;

/// How closely a smaller history must show the case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Likeness {
    /// The same case: the same operations with the same observations.
    Same,
    /// A case about the same value of the same topic-partition.
    Value,
    /// Any case.
    Name,
}

/// One case of an anomaly.
#[derive(Debug, Clone)]
pub(super) struct Case {
    /// The anomaly.
    pub(super) name: String,
    /// Whether answers are wrong unless other operations explain them, so that removing these makes the anomaly.
    pub(super) needs_all: bool,
    /// Whether that goes for every earlier operation, so that only later ones can be removed.
    pub(super) needs_earlier: bool,
    judgement: Judgement,
    pub(super) key: Option<String>,
    pub(super) value: Option<Scalar>,
    offset: Option<i64>,
    /// The rows of the case, ascending.
    pub(super) rows: Vec<usize>,
    observed: Observed,
}

/// The name of the wanted anomaly, else of the worst violation. The report has it.
pub(super) fn name(report: &Report, wanted: Option<&str>) -> Result<String, ShrinkError> {
    let worst = || report.worst().filter(|(_, a)| a.judgement == Judgement::Violation);
    let name =
        wanted.or_else(|| Some(worst()?.0)).ok_or(ShrinkError::NotInvalid(report.verdict))?;
    match report.anomalies.contains_key(name) {
        true => Ok(name.to_owned()),
        false => {
            let found = report.anomalies.keys().cloned().collect();
            Err(ShrinkError::NotFound { wanted: name.to_owned(), found })
        }
    }
}

impl Case {
    /// The most informative case of one of the report's anomalies.
    pub(super) fn of(
        history: &History,
        report: &Report,
        options: &Options,
        name: &str,
    ) -> Result<Self, ShrinkError> {
        let (anomaly, name) = (&report.anomalies[name], name.to_owned());
        let first = checked(history, options).cases(&name).first().cloned();
        let Some(ListedCase { key, value, offset, mut rows, observed }) = first else {
            return Err(ShrinkError::NoCase(name));
        };
        rows.sort_unstable();
        rows.dedup();
        Ok(Case {
            needs_all: anomaly.analysis == "linearizability",
            needs_earlier: name == IMPOSSIBLE_ANSWER.name,
            judgement: anomaly.judgement,
            key,
            value,
            offset,
            rows,
            observed,
            name,
        })
    }

    /// The options for checks of smaller histories.
    pub(super) fn options(&self, options: &Options) -> Options {
        // Nearly every one of them has an impossible answer, and looking for it takes longer than all rules.
        let rules =
            options.rules.among(|name| self.needs_earlier || name != IMPOSSIBLE_ANSWER.name);
        let search_steps = options.search_steps.min(SEARCH_STEPS_MAX);
        Options { threads: 1, examples_max: EXAMPLES_MAX, search_steps, rules, ..options.clone() }
    }

    /// Whether the check of the rows `rows` of the whole history shows the case.
    pub(super) fn is_in(&self, checked: &Checked, likeness: Likeness, rows: &[usize]) -> bool {
        let found = checked.report.anomalies.get(&self.name);
        let mut alike = checked
            .cases(&self.name)
            .iter()
            .filter(|one| one.key == self.key && one.value == self.value);
        found.is_some_and(|anomaly| anomaly.judgement == self.judgement)
            && match likeness {
                Likeness::Name => true,
                Likeness::Value => alike.next().is_some(),
                Likeness::Same => alike.any(|one| self.is(one, rows)),
            }
    }

    fn is(&self, other: &ListedCase, rows: &[usize]) -> bool {
        let mut own = Vec::from_iter(other.rows.iter().filter_map(|at| rows.get(*at).copied()));
        own.sort_unstable();
        own.dedup();
        other.offset == self.offset && own == self.rows && other.observed == self.observed
    }
}

/// Checks a history within the budget of the options.
pub(super) fn checked(history: &History, options: &Options) -> Checked {
    crate::check::checked(
        history,
        options,
        &mut Limits::new(options.search_steps, options.search_bytes),
    )
}
