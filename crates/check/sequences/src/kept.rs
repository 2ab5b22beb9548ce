//! The sequence of a finding, as users keep it in their repositories to have it replayed.

use crate::departure::Rule;
use crate::operations::{PADDING_MAX, PARTITIONS_MAX, Produce};
use crate::step::{Op, Step};
use serde::{Deserialize, Serialize};

/// No sequence of the generator is longer.
const STEPS_MAX: usize = 500;
/// No step of the generator writes more records.
const RECORDS_MAX: usize = 20;

/// The only version of the format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Format {
    #[default]
    #[serde(rename = "perjury.sequence/1")]
    First,
}

/// The steps of a finding.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct KeptSequence {
    pub(crate) schema: Format,
    /// The signature of the finding.
    pub finding: String,
    /// What its last step breaks.
    pub rule: Rule,
    /// Whether every step is known to be needed.
    pub is_shrunk: bool,
    /// The steps.
    pub steps: Vec<Step>,
}

impl KeptSequence {
    /// Checks that it asks no more of a cluster than a random sequence would.
    ///
    /// # Errors
    /// A sentence without its full stop.
    pub fn validate(&self) -> Result<(), String> {
        if !(1..=STEPS_MAX).contains(&self.steps.len()) {
            return Err(format!("a sequence has 1 to {STEPS_MAX} steps"));
        }
        let is_small = |op: &Produce| {
            let texts = op.records().flat_map(|one| {
                let headers = one.content.headers.iter().map(|(_, value)| value);
                [&one.content.key, &one.content.value].into_iter().chain(headers).flatten()
            });
            let padding = texts.filter_map(|text| text.split_once('+')?.1.parse::<u64>().ok());
            let has_records = op.batches.iter().all(|batch| !batch.records.is_empty());
            let is_near = op.records().all(|one| i32::try_from(one.timestamp).is_ok());
            has_records
                && is_near
                && op.records().count() <= RECORDS_MAX
                && padding.max() <= Some(PADDING_MAX.unsigned_abs())
        };
        let is_usual = |step: &Step| match &step.op {
            Op::CreateTopic(op) => (1..=PARTITIONS_MAX).contains(&op.partitions),
            Op::Produce(op) => is_small(op),
            Op::LongPoll(op) => is_small(&op.write),
            _ => true,
        };
        match self.steps.iter().position(|step| !is_usual(step)) {
            Some(at) => Err(format!(
                "step {} has more or fewer partitions, records or bytes than a sequence may have",
                at + 1
            )),
            None => Ok(()),
        }
    }
}
