//! Facts across all topic-partitions that the per-partition rules depend on.

use super::Context;
use crate::facts::index::{Index, Sign, Slot};
use crate::observations::{FaultTimeline, Field, reads_count};
use perjury_history::Kind;
use perjury_history::{Claim, KeyId, Scalar};

/// What holds for a history as a whole.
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
        let history = index.history;
        let (mut have_keys, mut newest) = (false, None::<i64>);
        for meta in history.record_metas() {
            have_keys |= meta.key.is_some();
            newest = newest.max(meta.ts);
        }
        let has_reads = if around.recreated.is_empty() {
            let mut polls = history.client_rows(reads_count, |kind| kind == Kind::Ok);
            polls.any(|row| history.polled(row).any(|records| !records.is_empty()))
        } else {
            index.keys().any(|(_, key)| key.totals.read > 0)
        };
        let has_unsent = !history.claims.states(Claim::StartedEmpty)
            && index.keys().any(|(_, key)| key.slots_with(Sign::Unsent).len() > 0);
        Overall {
            has_reads,
            has_unsent,
            names_keys: have_keys || history.says(Field::RecordKey),
            newest,
        }
    }
}

/// The first value that several operations sent.
pub(crate) fn first_repeated(ctx: &Context<'_>) -> Option<(KeyId, Scalar)> {
    ctx.index.keys().find_map(|(id, key)| Some((id, ctx.history.value(key.first_repeated()?))))
}

/// The first value that is at one offset both as a number and as text.
pub(crate) fn first_retyped(ctx: &Context<'_>) -> Option<(KeyId, i64)> {
    ctx.index.keys().find_map(|(id, key)| {
        key.conflicts().find_map(|(_, slots)| {
            let values = || slots.iter().map(|slot| ctx.value(key, Slot(*slot)));
            let number = values().find_map(|value| value.as_int())?;
            let text = Scalar::from(number.to_string());
            values().any(|value| value == text).then_some((id, number))
        })
    })
}
