//! Why a record may be missing from its log, by the moves of the specification that remove it.
//!
//! The ledger asks this of every record, so the preconditions are looked up in `removals` and `retention` and not searched for.
//! `tests/it/generated.rs` holds the answers against the specification.

use super::layer::Logs;
use crate::consumers::walk::Jump;
use crate::excuses::event::Event;
use crate::excuses::excuse::{Excuse, Need};
use crate::records::Slot;
use perjury_history::{Acks, KeyId};
use perjury_spec::moves::{ABORT, COMPACTION, DELETION, RESET};
use std::ops::Range;

const KEYED: &str = "Later records have the same keys as the skipped ones, and the history does not say whether the topics are compacted \
                     (Kafka topic configuration, cleanup.policy).";

impl Logs<'_> {
    /// Why the log may have begun after this record by the row `by`, or ever. Without an offset, it is the first with its value.
    pub fn cut(
        &self,
        id: KeyId,
        (slot, offset): (Slot, Option<i64>),
        by: Option<usize>,
    ) -> Option<Excuse> {
        let record = (slot, offset.or_else(|| self.index.key(id).first_offset(slot)));
        let deletion = self.removals().deletion(self, id, record, by);
        deletion
            .map(|row| Excuse::by(&[&DELETION], Event::Operation(row)))
            .or_else(|| self.beginnings().explain(self, id, record, by))
    }

    /// Whether the record may have been gone by the row `by`, or ever, without being lost: compaction, a deletion or retention
    /// may have removed it.
    pub fn may_be_gone(&self, id: KeyId, slot: Slot, by: Option<usize>) -> bool {
        self.removals().is_superseded(id, slot) || self.cut(id, (slot, None), by).is_some()
    }

    /// Why this offset may have been empty by the row `by`.
    pub fn emptied(&self, id: KeyId, place: u32, by: usize) -> Option<Excuse> {
        let key = self.index.key(id);
        let slot = key.picked_at(place);
        // A copy of a record supersedes it.
        let has_copy = || key.first_and_last(slot).is_some_and(|(_, last)| last > place);
        let is_compacted = self.promises.config.compacted == Some(true);
        let is_superseded =
            (is_compacted && has_copy() && self.promises.is_compacted(&self.key(id)))
                || self.removals().is_superseded(id, slot);
        let compaction = || {
            if self.may_be_compacted {
                Excuse::unless(Need::CleanupPolicy, KEYED)
            } else {
                Excuse::by(&[&COMPACTION], Event::Limit)
            }
        };
        Excuse::either(is_superseded.then(compaction), || {
            self.cut(id, (slot, Some(key.offset_at(place))), Some(by))
        })
    }

    /// Whether this offset may legally have been empty by the row `by`.
    pub fn may_be_empty(&self, id: KeyId, place: u32, by: usize) -> bool {
        self.emptied(id, place, by).is_some()
    }

    /// Why the log may have been cut by then past a consumer's position at this offset, so that it was reset to somewhere other
    /// than the next remaining record: to the end, by default (`auto.offset.reset`).
    fn reset(&self, id: KeyId, place: u32, by: usize) -> Option<Excuse> {
        if !self.may_be_moved() {
            return None;
        }
        let key = self.index.key(id);
        let cut =
            |place: u32| self.cut(id, (key.picked_at(place), Some(key.offset_at(place))), Some(by));
        // If there are unseen offsets before this one, the consumer's position may have been there.
        let before = place
            .checked_sub(1)
            .filter(|before| key.offset_at(place).saturating_sub(key.offset_at(*before)) > 1);
        Some(cut(place).or_else(|| cut(before?))?.and(Excuse::by(&[&RESET], Event::Clients)))
    }

    /// Whether a consumer at this offset may have been reset by then.
    pub fn may_reset(&self, id: KeyId, place: u32, by: usize) -> bool {
        self.reset(id, place, by).is_some()
    }

    /// Why some acknowledged record may be lost legally.
    pub fn loss(&self) -> Option<Excuse> {
        let loss = |acks: Acks| self.promises.loss(Some(acks));
        self.may_lose.then(|| loss(Acks::All).or_else(|| loss(Acks::Leader))).flatten()
    }

    /// Why a consumer need not have received any of the records that it skipped.
    pub fn skipped(&self, jump: &Jump) -> Option<Excuse> {
        let (key, places) = (self.index.key(jump.key), self.between(jump));
        if places.is_empty() {
            return None;
        }
        let lost =
            || self.loss().filter(|_| places.clone().all(|place| !self.was_there_at(key, place)));
        Excuse::either(self.is_removing.then(|| self.removed(jump, places.clone())).flatten(), lost)
    }

    /// The places between the two records of a jump.
    pub fn between(&self, jump: &Jump) -> Range<u32> {
        let key = self.index.key(jump.key);
        match (jump.from.1, jump.to.1) {
            (Some(a), Some(b)) => key.index_from(a.saturating_add(1))..key.index_from(b),
            _ => match (key.first_and_last(jump.from.0), key.first_and_last(jump.to.0)) {
                (Some((_, a)), Some((b, _))) => a + 1..b,
                _ => 0..0,
            },
        }
    }

    /// How the removal of records explains a skip: the record at the consumer's position may have been gone, so that it was reset, or
    /// each skipped record has a reason of its own to be absent, and for some that is their removal.
    fn removed(&self, jump: &Jump, places: Range<u32>) -> Option<Excuse> {
        let (key, by) = (self.index.key(jump.key), jump.row as usize);
        let absent = |place: u32| {
            let slot = key.picked_at(place);
            let may_be_aborted = self.index.shows_uncommitted && !key.was_always_acknowledged(slot);
            Excuse::either(self.emptied(jump.key, place, by), || {
                let aborted = may_be_aborted.then(|| Excuse::by(&[&ABORT], Event::Clients));
                aborted.or_else(|| self.loss().filter(|_| !self.was_there(key, slot)))
            })
        };
        self.reset(jump.key, places.start, by).or_else(|| {
            let all = places.clone().try_fold(Excuse::by(&[], Event::Clients), |all, place| {
                Some(all.and(absent(place)?))
            });
            all.filter(|_| places.clone().any(|place| self.may_be_empty(jump.key, place, by)))
        })
    }
}
