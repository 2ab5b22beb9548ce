//! The result of checking a general history.

use crate::graph::Step;
use serde::Serialize;
use std::collections::BTreeMap;

/// A three-valued answer. Invalid beats unknown beats valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum GeneralVerdict {
    /// Nothing that the requested models prohibit was found.
    Valid,
    /// The history is inconclusive; `reasons` say why.
    Unknown,
    /// At least one prohibited anomaly was found.
    Invalid,
}

/// One case of an anomaly.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct GeneralExample {
    /// The proof in a sentence.
    pub sentence: String,
    /// The key, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The value, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The events of the operations that prove it: completions, or invocations where no completion exists.
    pub ops: Vec<u64>,
    /// The edges of a cycle.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<Step>,
}

/// All cases of one anomaly.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct GeneralAnomaly {
    /// How many cases there are, exactly.
    pub count: u64,
    /// Whether the requested models prohibit it.
    pub prohibited: bool,
    /// The first cases, up to the limit in the options.
    pub examples: Vec<GeneralExample>,
}

/// Why an answer is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GeneralReason {
    /// A stable code such as `cycle-search-timeout`, `values-not-unique`, `malformed-operation`.
    pub code: String,
    /// A readable explanation.
    pub message: String,
}

/// The result of checking a general history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GeneralReport {
    /// The workload that the history was checked as: `list-append`, `rw-register`, `bank`, ….
    pub model: String,
    /// The verdict.
    pub verdict: GeneralVerdict,
    /// Why the check is incomplete.
    pub reasons: Vec<GeneralReason>,
    /// Assumptions that the check made.
    pub notes: Vec<String>,
    /// How many transactions or operations were checked.
    pub operations: u64,
    /// The anomalies found, by name.
    pub anomalies: BTreeMap<String, GeneralAnomaly>,
    /// The weakest consistency models that cannot hold.
    pub not: Vec<&'static str>,
    /// All stronger ones, which cannot hold either.
    pub also_not: Vec<&'static str>,
    /// The strongest well-known models that the history does not refute; for registers, that it satisfies.
    pub strongest: Vec<&'static str>,
}

/// Collects cases by anomaly.
#[derive(Debug)]
pub(super) struct Cases {
    pub(super) examples_max: usize,
    pub(super) found: BTreeMap<String, GeneralAnomaly>,
    /// For each event, the lost updates that it is part of, by their numbers.
    lost_updates: BTreeMap<u64, Vec<u64>>,
    /// Notes that are not anomalies, as sentences.
    pub(super) notes: Vec<String>,
}

impl Cases {
    pub(super) fn new(examples_max: usize) -> Self {
        Cases {
            examples_max,
            found: BTreeMap::new(),
            lost_updates: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    /// Notes a lost update among these events.
    pub(super) fn add_lost_update(
        &mut self,
        ops: Vec<u64>,
        example: impl FnOnce(Vec<u64>) -> GeneralExample,
    ) {
        const NAME: &str = "lost-update";
        let number = self.found.get(NAME).map_or(0, |all| all.count);
        ops.iter().for_each(|op| self.lost_updates.entry(*op).or_default().push(number));
        self.add(NAME, || example(ops));
    }

    /// Whether one lost update has all these events.
    pub(super) fn is_lost_update(&self, ops: &[u64]) -> bool {
        let of = |op: &u64| self.lost_updates.get(op).map_or(&[][..], Vec::as_slice);
        let has_all = |number: &u64| ops.iter().all(|op| of(op).binary_search(number).is_ok());
        ops.first().is_some_and(|first| of(first).iter().any(has_all))
    }

    /// Notes a case; the example is made only when it is kept.
    pub(super) fn add(&mut self, name: &str, example: impl FnOnce() -> GeneralExample) {
        if !self.found.contains_key(name) {
            self.found.insert(name.to_owned(), GeneralAnomaly::default());
        }
        if let Some(anomaly) = self.found.get_mut(name) {
            anomaly.count += 1;
            if anomaly.examples.len() < self.examples_max {
                anomaly.examples.push(example());
            }
        }
    }
}

impl GeneralReport {
    /// A report that only says why the verdict is unknown.
    pub(super) fn unknown(model: &str, code: &str, message: String) -> Self {
        GeneralReport {
            model: model.to_owned(),
            verdict: GeneralVerdict::Unknown,
            reasons: vec![GeneralReason { code: code.to_owned(), message }],
            notes: Vec::new(),
            operations: 0,
            anomalies: BTreeMap::new(),
            not: Vec::new(),
            also_not: Vec::new(),
            strongest: Vec::new(),
        }
    }
}
