//! Records that were in a log before the history began and have values that the history sends, as after an earlier run of the same test.
//!
//! They look like duplicates. Everything below the lowest acknowledged offset is older if one such copy cannot have come from its send:
//! it was read before that send, or the send began after the lowest offset had been acknowledged. So is everything below an end offset
//! that was reported before the first send. A copy that may come from a retry of the first sends stays a duplicate.

use super::{Index, KeyIndex};
use crate::observations::{Ends, HIGH_WATERMARK, Observed, writes_count};
use crate::options::Contract;
use perjury_history::Claim;
use perjury_history::{KeyId, MopRef, Scalar};
use std::collections::BTreeMap;

/// The history's first writes to one topic-partition.
#[derive(Debug, Default)]
struct First {
    /// The row in which the first send began.
    sent: Option<usize>,
    /// The lowest acknowledged offset, and the row of that acknowledgement.
    acknowledged: Option<(i64, usize)>,
}

impl First {
    /// The lowest acknowledged offset, if a copy below it is older than the send of its value.
    fn by_copies(&self, key: &KeyIndex) -> Option<i64> {
        let (lowest, acknowledged) = self.acknowledged?;
        let is_older = |slot| {
            let known = key.first_read(slot).map_or(acknowledged, |read| read.min(acknowledged));
            !key.was_sent_again(slot)
                && key.sent_at(slot) > Some(known)
                && key.first_and_last(slot).is_some_and(|(first, _)| key.offset_at(first) < lowest)
        };
        key.duplicated().into_iter().any(is_older).then_some(lowest)
    }
}

impl Index<'_> {
    /// Notes for each log below which offset its records are older than the history.
    pub(crate) fn mark_older(&mut self, observed: &Observed, contract: Contract) {
        let history = self.history;
        if contract != Contract::Kafka || history.claims.states(Claim::StartedEmpty) {
            return;
        }
        // Jepsen's keys are numbers, each a partition that is new.
        let suspects = self.keys().filter(|(id, key)| {
            matches!(history.key(*id), Scalar::Str(_)) && !key.duplicated().is_empty()
        });
        let mut all: BTreeMap<KeyId, First> =
            suspects.map(|(id, _)| (id, First::default())).collect();
        if all.is_empty() {
            return;
        }
        for row in history.client_rows(writes_count, |_| true) {
            for mop in history.mops(row) {
                let MopRef::Send { key, offset, .. } = mop else { continue };
                let Some(first) = all.get_mut(&key) else { continue };
                first.sent.get_or_insert(row);
                let own = offset.filter(|at| *at >= 0 && history.kind(row).is_completion());
                let own = own.map(|offset| (offset, row));
                first.acknowledged = first.acknowledged.into_iter().chain(own).min();
            }
        }
        let mut ends_by_key: BTreeMap<&str, Vec<&Ends>> = BTreeMap::new();
        for ends in &observed.ends {
            ends_by_key.entry(&ends.key).or_default().push(ends);
        }
        for (id, first) in all {
            let name = history.key(id).to_string();
            let ends = ends_by_key.get(name.as_str()).into_iter().flatten();
            let ends = ends.take_while(|ends| Some(ends.row) < first.sent);
            let end = ends.filter_map(|e| e.figures[HIGH_WATERMARK].or(e.figures[0])).max();
            let key = &mut self.keys[id.index()];
            key.older = end.max(first.by_copies(key));
        }
    }
}
