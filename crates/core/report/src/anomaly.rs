//! The cases of one anomaly in a report.

use crate::ledger::Place;
use crate::report::Judgement;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// One case of an anomaly, with the sentence that proves it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Example {
    /// The proof in one sentence. A linearizability violation has a second one about the longest linearizable prefix.
    pub sentence: String,
    /// The topic-partition, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The offset, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,
    /// The value, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<perjury_history::Scalar>,
    /// Indices of the events that prove it: completions, or invocations where no completion exists.
    pub ops: Vec<u64>,
    /// The number of the fault near which it happened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<u64>,
    /// Fields specific to this anomaly, such as `delta`, `offsets` or `steps`.
    #[serde(flatten)]
    #[schemars(with = "crate::json::FurtherFields")]
    pub more: Map<String, Value>,
    /// The error that brokers logged at the time of a crash or a stall, as `CLASS in PLACE`.
    #[serde(skip)]
    pub logged: Option<String>,
    /// The finding that it is in; none if one finding has all cases of the anomaly.
    #[serde(skip)]
    pub finding: Option<Owner>,
}

/// What an example is written from, in the checks that have no typed cases of their own: those of other systems than Kafka, and of two
/// sides.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Case {
    /// The key or the topic-partition.
    pub key: Option<String>,
    /// The offset.
    pub offset: Option<i64>,
    /// The value.
    pub value: Option<perjury_history::Scalar>,
    /// The events that prove it.
    pub ops: Vec<u64>,
    /// What else tells it from the other cases of its anomaly, and stays the same when other operations are removed.
    pub observed: Vec<String>,
}

/// The cases that a report lists, by their anomalies.
pub type Cases = std::collections::BTreeMap<String, Vec<Case>>;

impl Case {
    /// Its example, with this sentence and these further fields.
    pub fn example(&self, sentence: String, more: Map<String, Value>) -> Example {
        let Case { key, offset, value, ops, .. } = self.clone();
        Example { sentence, key, offset, value, ops, more, ..Example::default() }
    }
}

/// The finding of an example whose anomaly is not all in one finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "ExampleOwner")]
pub enum Owner {
    /// The signature of the finding.
    Finding(String),
    /// It is in no finding.
    Nobody,
}

/// All cases of one anomaly.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Anomaly {
    /// The exact number of cases.
    pub count: u64,
    /// How many of them the contract prohibits.
    #[serde(default)]
    pub violations: u64,
    /// How the contract classifies it.
    pub judgement: Judgement,
    /// The rule, with its source.
    #[serde(default)]
    pub rule: String,
    /// A name in plain words.
    #[serde(default)]
    pub title: String,
    /// The analysis that found it.
    #[serde(default)]
    pub analysis: String,
    /// The clearest cases first, up to the limit in the options.
    #[serde(default)]
    pub examples: Vec<Example>,
    /// The topic-partitions of all cases, those with the most first. If there are violations, legal cases are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<Place>,
    /// Whether it is only an observation that correct clusters show too, and that harms nobody.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub harmless: bool,
}

impl Example {
    /// Shortens what its sentence quotes at length. Its fields stay whole.
    pub fn abridge(&mut self) {
        self.sentence = crate::words::abridged(&self.sentence);
    }
}

impl Anomaly {
    /// How many cases are listed. If there are violations, legal cases are not.
    pub fn listed(&self) -> u64 {
        if self.violations > 0 { self.violations } else { self.count }
    }

    /// The examples of these cases.
    pub fn listed_examples(&self) -> &[Example] {
        // Violations come first.
        let shown = usize::try_from(self.listed()).unwrap_or(usize::MAX);
        &self.examples[..shown.min(self.examples.len())]
    }
}
