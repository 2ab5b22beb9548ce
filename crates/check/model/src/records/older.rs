//! Records that were in a log before the history began and have values that the history sends, as after an earlier run of the same test.
//!
//! They look like duplicates. Everything below the lowest acknowledged offset is older if one such copy cannot have come from its send:
//! it was read before that send, or the send began after the lowest offset had been acknowledged. So is everything below an end offset
//! that was reported before the first send. A copy that may come from a retry of the first sends stays a duplicate.

use super::index::Index;
use super::key::KeyIndex;
use crate::options::Contract;
use crate::rows::{Ends, HIGH_WATERMARK, Op, Recording};
use perjury_history::{Claim, KeyId, MopRef, Scalar};
use std::collections::BTreeMap;

/// The history's first writes to one topic-partition.
#[derive(Debug, Default)]
struct First {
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

/// Notes the older records that an end offset shows.
pub(crate) fn mark_older_than_ends(
    history: &Recording<'_>,
    ends: &[Ends],
    tables: &mut [KeyIndex],
) {
    if history.claims.states(Claim::StartedEmpty) || ends.is_empty() {
        return;
    }
    let mut first_sends = vec![None; tables.len()];
    for row in history.client_ops(Op::writes, |_| true) {
        for mop in history.mops(row) {
            if let MopRef::Send { key, .. } = mop {
                first_sends[key.index()].get_or_insert(row);
            }
        }
    }
    for ends in ends {
        let Some(id) = history.key_id(&ends.key.as_str().into()) else { continue };
        let (table, end) =
            (&mut tables[id.index()], ends.figures[HIGH_WATERMARK].or(ends.figures[0]));
        // An end beyond what a send is told later is wrong.
        let is_before = |end: &i64| {
            Some(ends.row) < first_sends[id.index()]
                && (1..=table.lowest_told.unwrap_or(i64::MAX)).contains(end)
        };
        table.older = table.older.max(end.filter(is_before));
        let is_early = first_sends[id.index()].is_none_or(|first| ends.row < first);
        let highest = table.early_ends.last().map_or(0, |(_, end)| *end);
        let is_new =
            |end: &i64| is_early && highest < *end && *end <= table.lowest_told.unwrap_or(i64::MAX);
        let early = end.filter(is_new).map(|end| (ends.row, end));
        table.early_ends.extend(early);
    }
}

impl Index<'_> {
    /// Notes the older records that copies show.
    pub(crate) fn mark_older(&mut self, contract: Contract) {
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
        for row in history.client_ops(Op::writes, |_| true) {
            for mop in history.mops(row) {
                let MopRef::Send { key, offset, .. } = mop else { continue };
                let Some(first) = all.get_mut(&key) else { continue };
                let own = offset.filter(|at| *at >= 0 && history.kind(row).is_completion());
                let own = own.map(|offset| (offset, row));
                first.acknowledged = first.acknowledged.into_iter().chain(own).min();
            }
        }
        for (id, first) in all {
            let key = &mut self.keys[id.index()];
            key.older = key.older.max(first.by_copies(key));
        }
    }
}
