//! Which sends may have written a record, where its value does not say so.
//!
//! A record is a place in a log. Several sends may have the same value, and one send without idempotence may leave several records.

use super::key::KeyIndex;
use super::slot::Slot;
use super::writers::Sender;
use crate::rows::{Op, Recording, is_partly_answered};
use crate::settings::promises::Promises;
use perjury_history::{Kind, MopRef};

/// Finds them. Most histories have only unique values and idempotent producers, and their rows are not visited.
pub(super) fn find(history: &Recording<'_>, promises: &Promises, keys: &mut [KeyIndex]) {
    let may_copy = promises.may_copy();
    if !may_copy && !keys.iter().any(KeyIndex::has_repeats) {
        return;
    }
    for row in history.last_rows(Op::writes) {
        let is_ok = history.kind(row) == Kind::Ok;
        let is_partly = is_partly_answered(history, row);
        for mop in history.mops(row) {
            let MopRef::Send { key, value, offset, done } = mop else { continue };
            let key = &mut keys[key.index()];
            let is_unplaced = may_copy && is_ok && offset.is_none();
            let Some(slot) = (is_unplaced || key.has_repeats())
                .then(|| key.slot_of_record(offset, value))
                .flatten()
            else {
                continue;
            };
            if key.was_sent_again(slot) {
                let invoked = history.pair(row).map_or(row, |other| other.min(row));
                let is_committed = is_ok && (done || !is_partly);
                let (all, first) = key.senders.repeated.entry(slot).or_insert((vec![], invoked));
                all.push(Sender { offset, invoked, row, is_committed });
                *first = invoked.min(*first);
            } else if is_unplaced && !promises.writes_once(history, row) {
                key.senders.loose.insert(slot);
            }
        }
    }
    let all = keys.iter_mut().flat_map(|key| key.senders.repeated.values_mut());
    all.for_each(|(all, _)| all.sort_unstable());
}

impl KeyIndex {
    /// All sends of a value that was [sent again](Self::was_sent_again), by offset; those without one come first.
    pub fn senders(&self, slot: Slot) -> &[Sender] {
        self.senders.repeated.get(&slot).map_or(&[], |(all, _)| all)
    }

    /// Those of them that were told this offset. There are several only if the log was truncated.
    pub fn senders_at(&self, slot: Slot, offset: i64) -> &[Sender] {
        let all = self.senders(slot);
        let all = &all[all.partition_point(|one| one.offset < Some(offset))..];
        &all[..all.partition_point(|one| one.offset == Some(offset))]
    }

    /// The last row of the operation that is known to have written the value at this offset.
    pub fn writer_at(&self, slot: Slot, offset: i64) -> Option<usize> {
        if !self.was_sent_again(slot) {
            return self.writer(slot);
        }
        self.senders_at(slot, offset).iter().rfind(|one| one.is_committed).map(|one| one.row)
    }

    /// The row in which the first send of the value began.
    pub fn first_sent_at(&self, slot: Slot) -> Option<usize> {
        if !self.was_sent_again(slot) {
            return self.sent_at(slot);
        }
        let first = self.senders.repeated.get(&slot).map(|(_, first)| *first);
        first.filter(|_| !self.was_sent_unplaced(slot) && !self.is_tombstone(slot))
    }

    /// The row by which all copies of a value had been written: that of a read of the next record.
    pub fn read_beyond(&self, slot: Slot) -> Option<usize> {
        let place = Some(self.first_and_last(slot)?.1 + 1)
            .filter(|place| (*place as usize) < self.len())?;
        let next = self.picked_at(place);
        self.first_read(next).filter(|_| {
            self.first_and_last(next) == Some((place, place))
                && self.rivals_at(place - 1).is_empty()
        })
    }

    /// The first place at which a send may have left its record, given the offset that it was told.
    pub fn first_copy(&self, (slot, told): (Slot, Option<i64>)) -> Option<u32> {
        let own = told.filter(|_| {
            (self.was_sent_again(slot) || self.has_older(slot)) && !self.producers.may_copy
        });
        own.map(|offset| self.index_from(offset)).or_else(|| Some(self.first_and_last(slot)?.0))
    }

    /// Whether the record at this place is known not to belong to an aborted transaction.
    pub fn is_committed_at(&self, place: u32) -> bool {
        let slot = self.picked_at(place);
        self.was_always_acknowledged(slot)
            || self.senders.proved.contains(&slot)
            || self.senders_at(slot, self.offset_at(place)).iter().any(|one| one.is_committed)
    }

    /// Whether the value was acknowledged without an offset to a producer that may write it several times. Then the records that
    /// were read may be late copies, and the acknowledged one at an offset that nobody saw.
    pub fn is_loose(&self, slot: Slot) -> bool {
        !self.senders.loose.is_empty() && self.senders.loose.contains(&slot)
    }

    /// Whether the record that a send or a poll without an offset means is not below this place, if no known one with its value is.
    pub(crate) fn hides_no_copy(&self, slot: Slot, below: u32) -> bool {
        let may_hide = self.is_loose(slot) || self.was_sent_again(slot);
        !may_hide || self.offset_at(below) == i64::from(below)
    }
}
