//! Facts across all topic-partitions that the per-partition rules depend on.

use super::Context;
use crate::facts::index::{Index, KeyIndex, Sign, Slot};
use crate::facts::questions::Question;
use crate::observations::{FaultTimeline, Field, Message, reads_count};
use perjury_history::Kind;
use perjury_history::{Claim, KeyId, Scalar};
use serde::{Deserialize, Serialize};

/// The same in every shard of a history.
#[derive(Debug)]
pub(crate) struct Overall {
    /// Whether an ok operation read any record.
    pub(crate) has_reads: bool,
    /// Whether a record that nobody sent may be older than the history.
    pub(crate) has_unsent: bool,
    /// Whether any record has a key.
    pub(crate) names_keys: bool,
    /// The greatest timestamp of a record, in milliseconds.
    pub(crate) newest: Option<i64>,
}

impl Overall {
    pub(super) fn find(index: &Index<'_>, around: &FaultTimeline) -> Self {
        let (history, details) = (index.history, index.history.details());
        let has_reads = if around.recreated.is_empty() {
            let mut polls = history.client_rows(reads_count, |kind| kind == Kind::Ok);
            polls.any(|row| history.polled(row).any(|records| !records.is_empty()))
        } else {
            history.holds_anywhere("has reads", index.keys().any(|(_, key)| key.totals.read > 0))
        };
        let has_unsent = !history.claims.states(Claim::StartedEmpty)
            && index.keys().any(|(_, key)| key.slots_with(Sign::Unsent).len() > 0);
        Overall {
            has_reads,
            has_unsent: history.holds_anywhere("has unsent records", has_unsent),
            names_keys: details.have_keys || history.says(Field::RecordKey),
            newest: details.newest,
        }
    }
}

/// Values that do not identify their records.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct OddValues {
    /// The first value that several operations sent.
    pub(crate) repeated: Option<(KeyId, Scalar)>,
    /// The first value that is at one offset both as a number and as text.
    pub(crate) retyped: Option<(KeyId, i64)>,
}

impl Message for OddValues {}

pub(crate) const ODD_VALUES: Question<(), OddValues> = Question::new("odd values", |ctx, ()| {
    let Context { history, index, .. } = ctx;
    let repeated = |(id, key): (KeyId, &KeyIndex)| Some((id, history.value(key.first_repeated()?)));
    let retyped = |(id, key): (KeyId, &KeyIndex)| {
        key.conflicts().find_map(|(_, slots)| {
            let values = || slots.iter().map(|slot| history.value(key.value(Slot(*slot))));
            let number = values().find_map(|value| value.as_int())?;
            let text = Scalar::from(number.to_string());
            values().any(|value| value == text).then_some((id, number))
        })
    };
    OddValues { repeated: index.keys().find_map(repeated), retyped: index.keys().find_map(retyped) }
});
