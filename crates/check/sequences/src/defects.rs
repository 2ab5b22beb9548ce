//! Sorts the wrong answers of a history into defects.

use crate::departure::Rule;
use crate::feature::Feature;
use crate::judging::Wrong;
use crate::problem::{BATCH_OFFSET, RETRY_WRITTEN};
use crate::rows::{Exchange, Purpose};
use crate::shrinking::needs;
use crate::step::Op;
use perjury_report::catalogue;
use perjury_report::catalogue::published::{Published, System};
use perjury_report::catalogue::sequences::{NOT_SHRUNK, WRONG_ANSWER};
use perjury_report::words;
use std::collections::BTreeSet;

/// A title names at most so many features.
const FEATURES_SHOWN: usize = 3;

/// A defect, with the simplest sequence that shows it.
pub(crate) struct Defect<'r> {
    pub(crate) wrong: &'r Wrong<'r>,
    /// The steps up to the wrong answer, each with its last answer.
    pub(crate) exchanges: Vec<&'r Exchange>,
    /// What these steps have. Settings count as one feature, because many of them lead to the same state.
    features: BTreeSet<Feature>,
    pub(crate) published: Option<Published>,
    /// Whether every step is known to be needed.
    pub(crate) is_shrunk: bool,
    /// The wrong answers that it accounts for.
    pub(crate) cases: Vec<&'r Wrong<'r>>,
}

impl<'r> Defect<'r> {
    fn of(wrong: &'r Wrong<'r>, system: System<'_>) -> Self {
        let earlier =
            wrong.sequence.exchanges[..wrong.at].iter().filter(|one| !one.answer.is_asked_again);
        let exchanges = Vec::from_iter(earlier.chain([wrong.exchange()]));
        let mut features =
            BTreeSet::from_iter(exchanges.iter().flat_map(|one| one.step.features()));
        if wrong.rule == Rule::of_crash() {
            // Whether a broker ends during its last request or in the wait after it is chance.
            features.remove(&Feature::Wait);
        }
        let needs = BTreeSet::from_iter(exchanges.iter().flat_map(|one| needs(&one.step)));
        Defect {
            published: Published::of_sequence(&wrong.rule.problem, &needs, system),
            is_shrunk: wrong.is_confirmed() && !wrong.sequence.is_unshrunk,
            cases: vec![wrong],
            wrong,
            exchanges,
            features,
        }
    }

    /// Whether another is the same defect: the same known bug, or the same failure after all that this one needs.
    fn covers(&self, other: &Defect<'_>) -> bool {
        let [own, others] = [self, other].map(|one| one.published.map(|bug| bug.cause));
        let is_same_rule = self.wrong.rule == other.wrong.rule;
        if own.is_some() && own == others {
            true
        } else if !other.is_shrunk
            && other.is_of_retry()
            && self.wrong.rule.problem == BATCH_OFFSET.code
        {
            // If writes get wrong offsets, so do some retries and their first attempts.
            true
        } else if other.is_shrunk {
            own == others && is_same_rule && self.features.is_subset(&other.features)
        } else if self.is_shrunk {
            let is_attempt = other.wrong.sequence.purpose == Purpose::Shrink;
            (is_same_rule && is_attempt)
                || ((is_same_rule || self.is_of_contents())
                    && self.features.is_subset(&other.features))
        } else {
            is_same_rule && own == others
        }
    }

    fn is_of_retry(&self) -> bool {
        self.wrong.rule.problem == RETRY_WRITTEN.code
    }

    /// Whether it shows that something unusual leaves a log or the settings wrong. Any later answer may then be wrong.
    fn is_of_contents(&self) -> bool {
        let step = &self.wrong.exchange().step;
        let is_plain_read = matches!(step.op, Op::Fetch(_)) && step.features().is_empty();
        (is_plain_read || matches!(step.op, Op::DescribeSetting(_)))
            && !self.wrong.mismatch.is_isolated()
            && !self.features.is_empty()
    }

    /// Its features, without those that its problem or the other features imply.
    pub(crate) fn own_features(&self) -> Vec<Feature> {
        let Wrong { rule, mismatch, .. } = self.wrong;
        let is_implied = |feature: Feature| {
            feature.code() == rule.api.to_lowercase()
                || (feature.is_lookup() && mismatch.problem.anomaly.name == WRONG_ANSWER.name)
                || (feature == Feature::ProducerId && self.features.contains(&Feature::Transaction))
        };
        self.features.iter().copied().filter(|one| !is_implied(*one)).collect()
    }

    /// The codes of all that it may need, if that is not known.
    pub(crate) fn possible_needs(&self) -> Vec<String> {
        self.features.iter().filter(|_| !self.is_shrunk).map(|one| one.code().to_owned()).collect()
    }

    /// Such as "an acknowledged record is missing in Fetch, in a sequence with lz4".
    pub(crate) fn title(&self) -> String {
        let Wrong { rule, mismatch, .. } = self.wrong;
        let mut title = mismatch.problem.words.to_owned();
        if !rule.api.is_empty() {
            title += &format!(" in {}", rule.api);
        }
        let features = Vec::from_iter(self.own_features().into_iter().map(Feature::words));
        if self.is_shrunk && !features.is_empty() {
            title +=
                &format!(", in a sequence with {}", words::list_some(&features, FEATURES_SHOWN));
        }
        title
    }

    /// The features of an unshrunk sequence are mostly chance, and would make it a new finding in every run.
    pub(crate) fn signature(&self) -> String {
        let Rule { api, problem } = &self.wrong.rule;
        let head = if api.is_empty() {
            problem.clone()
        } else {
            format!("{problem}-in-{}", api.to_lowercase())
        };
        let features = Vec::from_iter(self.own_features().into_iter().map(Feature::code));
        match (self.is_shrunk, self.published) {
            (true, _) if features.is_empty() => head,
            (true, _) => format!("{head}-with-{}", features.join("-")),
            (false, Some(bug)) => format!("{}{NOT_SHRUNK}", bug.cause),
            (false, None) => format!("{head}{NOT_SHRUNK}"),
        }
    }
}

/// The defects that these answers prove, or that have shown again after a long wait. The worst comes first.
pub(crate) fn defects<'r>(wrong: &'r [Wrong<'r>], system: System<'_>) -> Vec<Defect<'r>> {
    let is_certain = |one: &Wrong<'_>| one.mismatch.is_proved || one.is_confirmed();
    let mut all = Vec::from_iter(wrong.iter().map(|one| Defect::of(one, system)));
    all.sort_by_key(|one| {
        (
            !is_certain(one.wrong),
            !one.is_shrunk,
            one.is_of_retry(),
            one.features.len(),
            one.exchanges.len(),
        )
    });
    let mut distinct = Vec::<Defect<'_>>::new();
    for defect in all {
        match distinct.iter_mut().find(|simpler| simpler.covers(&defect)) {
            Some(simpler) => simpler.cases.push(defect.wrong),
            None if is_certain(defect.wrong) => distinct.push(defect),
            None => {}
        }
    }
    distinct.sort_by_key(|one| catalogue::severity(one.wrong.mismatch.problem.anomaly.name));
    distinct
}
