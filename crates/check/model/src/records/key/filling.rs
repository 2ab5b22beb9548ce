//! Builds the tables of one key.

use super::{
    KeyIndex, NONE, ODD, POLLED, SENT_AGAIN, SENT_FAIL, SENT_INFO, SENT_OK, SENT_OPEN,
    SENT_UNPLACED, Sign, some,
};
use crate::records::slot::Slot;
use perjury_history::{Kind, ValueId};
use rustc_hash::FxHashSet;

impl KeyIndex {
    /// Empty tables in which each of these values has a slot of its own at this offset.
    pub(in crate::records) fn telling_apart(records: &[(ValueId, i64)]) -> Self {
        let by_record = records.iter().map(|(value, offset)| ((value.0, *offset), NONE)).collect();
        KeyIndex { by_record, ..KeyIndex::default() }
    }

    fn intern(&mut self, offset: Option<i64>, value: ValueId) -> u32 {
        let own = offset.and_then(|offset| self.by_record.get_mut(&(value.0, offset)));
        let known = own.as_deref().copied().unwrap_or_else(|| self.by_value.get(value.0));
        if known != NONE {
            return known;
        }
        let slot = u32::try_from(self.values.len()).unwrap_or(NONE - 1);
        match own {
            Some(own) => *own = slot,
            None => self.by_value.set(value.0, slot),
        }
        self.values.push(value.0);
        self.writers.push(NONE);
        self.invocations.push(NONE);
        self.first_reads.push(NONE);
        self.indices.push(NONE);
        self.flags.push(0);
        slot
    }

    /// Adds a send of an invocation that never completes.
    pub(in crate::records) fn send_open(&mut self, row: u32, value: ValueId) {
        let slot = self.intern(None, value);
        if self.writers[slot as usize] == NONE {
            self.writers[slot as usize] = row;
            self.invocations[slot as usize] = row;
            self.flags[slot as usize] |= SENT_OPEN;
        } else {
            self.flags[slot as usize] |= SENT_AGAIN;
            self.has_repeats = true;
        }
    }

    /// Notes that the value was also sent to the topic without a partition.
    pub(in crate::records) fn send_unplaced(&mut self, slot: Slot) {
        self.flags[slot.at()] |= SENT_AGAIN | SENT_UNPLACED;
        self.has_repeats = true;
    }

    /// Notes that records with this value are tombstones.
    pub(in crate::records) fn mark_tombstone(&mut self, value: ValueId) {
        self.tombstone = self.slot_of(value);
        if let Some(slot) = self.tombstone {
            self.flags[slot.at()] |= SENT_AGAIN;
            self.has_repeats = true;
        }
    }

    /// Adds a send of a completion.
    pub(in crate::records) fn send(
        &mut self,
        (invoked, row): (Option<u32>, u32),
        kind: Kind,
        value: ValueId,
        offset: Option<i64>,
    ) {
        let slot = self.intern(offset, value);
        let flags = &mut self.flags[slot as usize];
        if self.writers[slot as usize] != NONE {
            *flags |= SENT_AGAIN;
            self.has_repeats = true;
        }
        *flags &= !SENT_OPEN;
        *flags |= match kind {
            Kind::Ok => SENT_OK,
            Kind::Fail => SENT_FAIL,
            Kind::Info | Kind::Invoke => SENT_INFO,
        };
        self.writers[slot as usize] = row;
        self.invocations[slot as usize] = invoked.unwrap_or(NONE);
        if offset >= Some(0) && self.lowest_told.is_none_or(|lowest| offset < Some(lowest)) {
            self.lowest_told = offset;
        }
        match (kind, offset) {
            (Kind::Ok, Some(offset)) => self.put(offset, slot),
            (Kind::Info, Some(offset)) => self.pending.push((row, offset, slot)),
            _ => {}
        }
    }

    /// Adds a polled record of a completion.
    pub(in crate::records) fn record(
        &mut self,
        row: u32,
        ok: bool,
        offset: Option<i64>,
        value: ValueId,
    ) {
        let slot = match offset {
            None => self.intern(None, value),
            Some(offset) => {
                let known = self.by_offset.get(offset);
                if known != NONE && self.values[known as usize] == value.0 {
                    known
                } else {
                    let slot = self.intern(Some(offset), value);
                    self.put(offset, slot);
                    slot
                }
            }
        } as usize;
        self.flags[slot] |= POLLED;
        if ok && self.first_reads[slot] == NONE {
            self.first_reads[slot] = row;
        }
    }

    fn put(&mut self, offset: i64, slot: u32) {
        let there = self.by_offset.get(offset);
        if there == slot || (there != NONE && !self.extra.insert((offset, slot))) {
            return;
        }
        if there == NONE {
            self.by_offset.set(offset, slot);
        }
        // Until the log is ordered, an index says only that the value has a place.
        if std::mem::replace(&mut self.indices[slot as usize], 0) != NONE {
            self.twice.insert(slot);
        }
    }

    /// Whether the hole right before this offset is too large for the unplaced values to fill. Call it before the log is ordered.
    pub(in crate::records) fn is_apart(&self, offset: i64) -> bool {
        let unplaced = self.indices.iter().filter(|index| **index == NONE).count();
        let hole = i64::try_from(unplaced).unwrap_or(i64::MAX).saturating_add(1);
        offset > hole && (1..=hole).all(|back| self.by_offset.get(offset - back) == NONE)
    }

    /// The values that are known at several offsets, ascending, before the log is ordered.
    pub(in crate::records) fn repeated(&self) -> Vec<Slot> {
        let mut slots: Vec<Slot> = self.twice.iter().map(|slot| Slot(*slot)).collect();
        slots.sort_unstable();
        slots
    }

    /// The offsets at which several values are known, ascending.
    pub(in crate::records) fn doubtful(&self) -> Vec<i64> {
        let mut offsets: Vec<i64> = self.extra.iter().map(|(offset, _)| *offset).collect();
        offsets.sort_unstable();
        offsets.dedup();
        offsets
    }

    /// Removes the value from this offset, which an acknowledgement named wrongly, and puts `instead` there, if any.
    pub(in crate::records) fn take_back(&mut self, offset: i64, slot: Slot, instead: Option<Slot>) {
        self.misnamed.insert(slot.0);
        if self.extra.remove(&(offset, slot.0)) {
            return;
        }
        match instead {
            Some(instead) => {
                self.extra.remove(&(offset, instead.0));
                self.by_offset.set(offset, instead.0);
            }
            None => self.by_offset.remove(offset),
        }
    }

    /// Orders the log, once it is known which info operations (by row) must have committed.
    pub(in crate::records) fn finish(&mut self, committed: impl Fn(u32) -> bool) {
        for (row, offset, slot) in std::mem::take(&mut self.pending) {
            if committed(row) {
                self.put(offset, slot);
            }
        }
        self.senders.commit(|row| u32::try_from(row).is_ok_and(&committed));
        self.twice = FxHashSet::default();
        self.indices.fill(NONE);
        let first = self.by_offset.sorted();
        let mut extra: Vec<(i64, u32)> = std::mem::take(&mut self.extra).into_iter().collect();
        extra.sort_unstable();
        self.picked.reserve_exact(first.len());
        self.offsets.reserve_exact(first.len());
        let mut extra = extra.as_slice();
        for (index, (offset, slot)) in (0u32..).zip(first) {
            self.offsets.push(offset);
            let here = extra.partition_point(|(o, _)| *o == offset);
            if here == 0 {
                self.picked.push(slot);
                self.stand(slot, index, true);
                continue;
            }
            let mut slots: Vec<u32> = extra[..here].iter().map(|(_, s)| *s).collect();
            extra = &extra[here..];
            slots.push(slot);
            slots.sort_unstable();
            self.picked.push(slots[0]);
            self.by_offset.set(offset, slots[0]);
            for slot in &slots {
                self.stand(*slot, index, *slot == slots[0]);
            }
            self.conflicts.push((index, slots));
        }
        self.values.shrink_to_fit();
        self.highest = self.offsets.last().copied();
        self.survey(committed);
    }

    /// Counts the values and finds their signs, while the tables are in the cache.
    fn survey(&mut self, committed: impl Fn(u32) -> bool) {
        let rows = self.writers.iter().zip(&self.invocations).zip(&self.first_reads);
        for (slot, (((&writer, &invoked), &read), &flags)) in (0..).zip(rows.zip(&self.flags)) {
            let (is_acknowledged, is_read) = (flags & SENT_OK != 0, read != NONE);
            self.totals.add(is_acknowledged, is_read);
            let is_proved = flags & SENT_INFO != 0 && committed(writer);
            if is_proved && flags & SENT_AGAIN == 0 {
                self.senders.proved.insert(Slot(slot));
            }
            for (sign, has) in [
                (Sign::Repeated, flags & SENT_AGAIN != 0),
                (Sign::Unsent, (writer == NONE) & (flags & POLLED != 0)),
                (Sign::Refused, is_read & (flags & SENT_FAIL != 0)),
                (Sign::Early, (writer != NONE) & (read <= invoked.min(writer))),
                (Sign::Unread, !is_read & (is_acknowledged | is_proved)),
            ] {
                if has {
                    self.signs[sign as usize].push(Slot(slot));
                }
            }
        }
    }

    /// Records that a value is at a place. Places come in ascending order.
    fn stand(&mut self, slot: u32, index: u32, picked: bool) {
        let at = slot as usize;
        let before = self.indices[at];
        if self.flags[at] & ODD != 0 {
            self.odd.entry(slot).or_default().push(index);
        } else if before != NONE || !picked {
            self.flags[at] |= ODD;
            self.odd.insert(slot, some(before).into_iter().chain([index]).collect());
        }
        if picked {
            self.indices[at] = index;
        }
    }
}
