//! The tables of one key.

use super::NONE;
use super::producers::Producers;
use super::senders::Senders;
use super::tables::NumberMap;
use crate::observations::Message;
use perjury_history::{Kind, ValueId};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

/// A value of one key: the position in that key's per-value arrays, dense from 0 in order of first appearance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Slot(pub(crate) u32);

impl Message for Slot {}

impl Slot {
    /// The position in per-value arrays.
    pub(crate) fn at(self) -> usize {
        self.0 as usize
    }
}

const SENT_OK: u8 = 1;
const SENT_FAIL: u8 = 1 << 1;
const SENT_INFO: u8 = 1 << 2;
const SENT_OPEN: u8 = 1 << 3;
const SENT_AGAIN: u8 = 1 << 4;
const POLLED: u8 = 1 << 5;
/// The value is at several places, or at one where another value was picked: see `KeyIndex::odd`.
const ODD: u8 = 1 << 6;
const SENT_UNPLACED: u8 = 1 << 7;

/// What makes a value worth a closer look. In a healthy log no value has any of these.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Sign {
    /// See [`KeyIndex::was_sent_again`].
    Repeated,
    /// It was polled, and nobody sent it.
    Unsent,
    /// An ok operation read it, and one of its sends failed.
    Refused,
    /// An ok operation read it no later than its send began.
    Early,
    /// No ok operation read it, and an operation that sent it must have committed.
    Unread,
}

/// How many values of a key were acknowledged, were read by an ok operation, and were acknowledged and not read.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Totals {
    pub(crate) acknowledged: u64,
    pub(crate) read: u64,
    pub(crate) unseen: u64,
}

impl Totals {
    #[inline]
    fn add(&mut self, is_acknowledged: bool, is_read: bool) {
        self.acknowledged += u64::from(is_acknowledged);
        self.read += u64::from(is_read);
        self.unseen += u64::from(is_acknowledged & !is_read);
    }
}

/// What is known of one key.
#[derive(Debug, Default)]
pub(crate) struct KeyIndex {
    by_offset: NumberMap,
    by_value: NumberMap,
    values: Vec<i64>,
    writers: Vec<u32>,
    /// The invocations of the writers. They are stored here so that rules that scan a key need no random access to the rows.
    invocations: Vec<u32>,
    first_reads: Vec<u32>,
    indices: Vec<u32>,
    flags: Vec<u8>,
    /// The picked slot of each place, in offset order.
    picked: Vec<u32>,
    offsets: Vec<i64>,
    /// The last of them, which is here so that asking for it loads no page of the tables.
    highest: Option<i64>,
    /// Places of the slots that are not simply at the one place where they were picked, ascending.
    odd: FxHashMap<u32, Vec<u32>>,
    /// Places with several values, ascending by place; the values ascend by slot.
    conflicts: Vec<(u32, Vec<u32>)>,
    /// Additional values at offsets for which `by_offset` has another value. Emptied by `finish`.
    extra: FxHashSet<(i64, u32)>,
    /// The values that are known at several offsets. Emptied by `finish`.
    twice: FxHashSet<u32>,
    /// Sends of info operations: row, offset, slot. Emptied by `finish`.
    pending: Vec<(u32, i64, u32)>,
    /// The values whose acknowledgement named an offset that is not theirs.
    misnamed: FxHashSet<u32>,
    /// The offset below which records are older than the history, where that matters and is known.
    pub(super) older: Option<i64>,
    /// Whether any value [was sent again](Self::was_sent_again).
    has_repeats: bool,
    pub(super) senders: Senders,
    pub(crate) producers: Producers,
    /// Whether records with a repeated value are told apart by their offsets. The reference checker knows only values.
    pub(crate) is_by_place: bool,
    /// The lowest offset that any send was told, whatever became of its transaction. Nothing from there on is older than the history.
    pub(crate) lowest_told: Option<i64>,
    /// The slot that all tombstones share.
    tombstone: Option<Slot>,
    /// The values that have each [`Sign`], ascending.
    signs: [Vec<Slot>; 5],
    pub(crate) totals: Totals,
}

impl KeyIndex {
    /// All slots, ascending.
    pub(crate) fn slots(&self) -> impl ExactSizeIterator<Item = Slot> + use<> {
        let len = u32::try_from(self.values.len()).unwrap_or(NONE);
        (0..len).map(Slot)
    }

    /// The slots that have this sign, ascending.
    pub(crate) fn slots_with(&self, sign: Sign) -> impl ExactSizeIterator<Item = Slot> {
        self.signs[sign as usize].iter().copied()
    }

    /// The slot of a value, if the value appears for this key.
    pub(crate) fn slot_of(&self, value: ValueId) -> Option<Slot> {
        some(self.by_value.get(value.0)).map(Slot)
    }

    /// The slot of a polled record. The offset speeds up the lookup.
    pub(crate) fn slot_of_record(&self, offset: Option<i64>, value: ValueId) -> Option<Slot> {
        if let Some(offset) = offset {
            let slot = self.by_offset.get(offset);
            if slot != NONE && self.values[slot as usize] == value.0 {
                return Some(Slot(slot));
            }
        }
        self.slot_of(value)
    }

    /// The value of a slot.
    pub(crate) fn value(&self, slot: Slot) -> ValueId {
        ValueId(self.values[slot.at()])
    }

    /// The row of the last completion that sent the value, whatever its type.
    pub(crate) fn writer(&self, slot: Slot) -> Option<usize> {
        if self.flags[slot.at()] & SENT_OPEN != 0 {
            return None;
        }
        some(self.writers[slot.at()]).map(|row| row as usize)
    }

    /// The row of the invocation that sent the value and never completed, if there is no completion.
    pub(crate) fn open_writer(&self, slot: Slot) -> Option<usize> {
        if self.flags[slot.at()] & SENT_OPEN == 0 {
            return None;
        }
        some(self.writers[slot.at()]).map(|row| row as usize)
    }

    /// The row of the invocation that sent the value, completed or not.
    pub(crate) fn sent_at(&self, slot: Slot) -> Option<usize> {
        some(self.invocations[slot.at()]).map(|row| row as usize)
    }

    /// The row of the first ok operation that polled the value.
    pub(crate) fn first_read(&self, slot: Slot) -> Option<usize> {
        some(self.first_reads[slot.at()]).map(|row| row as usize)
    }

    /// Whether any completion, of whatever type, polled the value.
    pub(crate) fn was_polled(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & POLLED != 0
    }

    /// Whether a completion of this kind sent the value.
    pub(crate) fn was_sent(&self, slot: Slot, kind: Kind) -> bool {
        let bit = match kind {
            Kind::Ok => SENT_OK,
            Kind::Fail => SENT_FAIL,
            Kind::Info => SENT_INFO,
            Kind::Invoke => SENT_OPEN,
        };
        self.flags[slot.at()] & bit != 0
    }

    /// Whether every operation that sent the value is ok.
    pub(crate) fn was_always_acknowledged(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & (SENT_OK | SENT_FAIL | SENT_INFO) == SENT_OK
    }

    /// Whether the slot is that of tombstones.
    pub(crate) fn is_tombstone(&self, slot: Slot) -> bool {
        self.tombstone == Some(slot)
    }

    /// The index of a record in the version order: that of its value, or that of its offset if the value does not identify it.
    #[inline]
    pub(crate) fn index_of(&self, (slot, offset): (Slot, Option<i64>)) -> Option<u32> {
        if self.is_tombstone(slot) {
            offset.map(|at| self.index_from(at))
        } else if self.has_repeats && self.is_by_place && self.was_sent_again(slot) {
            offset.filter(|at| self.slot_at_offset(*at) == Some(slot)).map(|at| self.index_from(at))
        } else {
            self.index(slot)
        }
    }

    /// Whether the value does not identify its record: several operations sent it, or it is a tombstone.
    pub(crate) fn was_sent_again(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & SENT_AGAIN != 0
    }

    pub(super) fn has_repeats(&self) -> bool {
        self.has_repeats
    }

    /// Whether the value was also sent to the topic without a partition.
    pub(crate) fn was_sent_unplaced(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & SENT_UNPLACED != 0
    }

    /// Whether every offset holds one value and every value is at no more than one offset. Then what was polled at
    /// consecutive offsets has consecutive indices.
    pub(crate) fn is_plain(&self) -> bool {
        self.conflicts.is_empty() && self.odd.is_empty()
    }

    /// The picked value at an offset.
    pub(crate) fn slot_at_offset(&self, offset: i64) -> Option<Slot> {
        some(self.by_offset.get(offset)).map(Slot)
    }

    /// The offset that the acknowledgement of this value named, unless it was wrong.
    pub(crate) fn own_offset(&self, slot: Slot, named: Option<i64>) -> Option<i64> {
        named.filter(|_| !self.misnamed.contains(&slot.0))
    }

    /// How many places there are: the length of the version order.
    pub(crate) fn len(&self) -> usize {
        self.picked.len()
    }

    /// The picked value of each place: the version order.
    pub(crate) fn picked(&self) -> impl ExactSizeIterator<Item = Slot> + '_ {
        self.picked.iter().map(|s| Slot(*s))
    }

    /// The picked value of one place.
    pub(crate) fn picked_at(&self, index: u32) -> Slot {
        Slot(self.picked[index as usize])
    }

    /// The offset of a place.
    pub(crate) fn offset_at(&self, index: u32) -> i64 {
        self.offsets[index as usize]
    }

    /// The offset of the last place.
    pub(crate) fn highest(&self) -> Option<i64> {
        self.highest
    }

    /// The index of a value in the version order: the highest at which it was picked.
    pub(crate) fn index(&self, slot: Slot) -> Option<u32> {
        some(self.indices[slot.at()])
    }

    /// The lowest offset at which a value is known.
    pub(crate) fn first_offset(&self, slot: Slot) -> Option<i64> {
        self.first_and_last(slot).map(|(first, _)| self.offset_at(first))
    }

    /// The first and the last place of a value in the log, picked or not.
    pub(crate) fn first_and_last(&self, slot: Slot) -> Option<(u32, u32)> {
        if self.flags[slot.at()] & ODD != 0 {
            let places = self.odd.get(&slot.0)?;
            return Some((*places.first()?, *places.last()?));
        }
        self.index(slot).map(|i| (i, i))
    }

    /// All places of a value in the log, ascending.
    pub(crate) fn places(&self, slot: Slot) -> Vec<u32> {
        match self.odd.get(&slot.0) {
            Some(places) => places.clone(),
            None => self.index(slot).into_iter().collect(),
        }
    }

    /// Whether the record at this offset is known to be older than the history.
    pub(crate) fn is_older(&self, offset: i64) -> bool {
        Some(offset) < self.older
    }

    /// The places of the records with this value that the history may have written. A tombstone before its first other record may be older.
    pub(crate) fn own_places(&self, slot: Slot) -> Vec<u32> {
        let is_sent = |other: Slot| other != slot && self.writer(other).is_some();
        let from = if self.is_tombstone(slot) { self.picked().position(is_sent) } else { Some(0) };
        let mut places = self.places(slot);
        places.retain(|place| {
            from.is_some_and(|from| from <= *place as usize)
                && !self.is_older(self.offset_at(*place))
        });
        places
    }

    /// Whether a record that is older than the history has this value.
    pub(crate) fn has_older(&self, slot: Slot) -> bool {
        self.older.is_some()
            && self.first_and_last(slot).is_some_and(|(at, _)| self.is_older(self.offset_at(at)))
    }

    /// The values that are at more than one place, ascending.
    pub(crate) fn duplicated(&self) -> Vec<Slot> {
        let several = self.odd.iter().filter(|(_, places)| places.len() > 1);
        let mut slots: Vec<Slot> = several.map(|(slot, _)| Slot(*slot)).collect();
        slots.sort_unstable();
        slots
    }

    /// The places with several values, ascending; the values ascend by slot.
    pub(crate) fn conflicts(&self) -> impl ExactSizeIterator<Item = (u32, &[u32])> + '_ {
        self.conflicts.iter().map(|(index, slots)| (*index, slots.as_slice()))
    }

    /// The values at a place that has several, ascending by slot; else nothing.
    pub(crate) fn rivals_at(&self, index: u32) -> &[u32] {
        let at = self.conflicts.binary_search_by_key(&index, |(i, _)| *i);
        at.map_or(&[], |at| &self.conflicts[at].1)
    }

    /// All values at a place, ascending by slot.
    pub(crate) fn values_at(&self, index: u32) -> Vec<Slot> {
        match self.rivals_at(index) {
            [] => vec![self.picked_at(index)],
            rivals => rivals.iter().map(|s| Slot(*s)).collect(),
        }
    }

    /// The first index whose offset is at least `offset`.
    pub(crate) fn index_from(&self, offset: i64) -> u32 {
        u32::try_from(self.offsets.partition_point(|o| *o < offset)).unwrap_or(NONE)
    }
}

/// Methods that build the tables.
impl KeyIndex {
    fn intern(&mut self, value: ValueId) -> u32 {
        let known = self.by_value.get(value.0);
        if known != NONE {
            return known;
        }
        let slot = u32::try_from(self.values.len()).unwrap_or(NONE - 1);
        self.by_value.set(value.0, slot);
        self.values.push(value.0);
        self.writers.push(NONE);
        self.invocations.push(NONE);
        self.first_reads.push(NONE);
        self.indices.push(NONE);
        self.flags.push(0);
        slot
    }

    /// Adds a send of an invocation that never completes.
    pub(super) fn send_open(&mut self, row: u32, value: ValueId) {
        let slot = self.intern(value);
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
    pub(super) fn send_unplaced(&mut self, slot: Slot) {
        self.flags[slot.at()] |= SENT_AGAIN | SENT_UNPLACED;
        self.has_repeats = true;
    }

    /// Notes that records with this value are tombstones.
    pub(super) fn mark_tombstone(&mut self, value: ValueId) {
        self.tombstone = self.slot_of(value);
        if let Some(slot) = self.tombstone {
            self.flags[slot.at()] |= SENT_AGAIN;
            self.has_repeats = true;
        }
    }

    /// Adds a send of a completion.
    pub(super) fn send(
        &mut self,
        (invoked, row): (Option<u32>, u32),
        kind: Kind,
        value: ValueId,
        offset: Option<i64>,
    ) {
        let slot = self.intern(value);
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
    pub(super) fn record(&mut self, row: u32, ok: bool, offset: Option<i64>, value: ValueId) {
        let slot = match offset {
            None => self.intern(value),
            Some(offset) => {
                let known = self.by_offset.get(offset);
                if known != NONE && self.values[known as usize] == value.0 {
                    known
                } else {
                    let slot = self.intern(value);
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
    pub(super) fn is_apart(&self, offset: i64) -> bool {
        let unplaced = self.indices.iter().filter(|index| **index == NONE).count();
        let hole = i64::try_from(unplaced).unwrap_or(i64::MAX).saturating_add(1);
        offset > hole && (1..=hole).all(|back| self.by_offset.get(offset - back) == NONE)
    }

    /// The values that are known at several offsets, ascending, before the log is ordered.
    pub(super) fn repeated(&self) -> Vec<Slot> {
        let mut slots: Vec<Slot> = self.twice.iter().map(|slot| Slot(*slot)).collect();
        slots.sort_unstable();
        slots
    }

    /// The offsets at which several values are known, ascending.
    pub(super) fn doubtful(&self) -> Vec<i64> {
        let mut offsets: Vec<i64> = self.extra.iter().map(|(offset, _)| *offset).collect();
        offsets.sort_unstable();
        offsets.dedup();
        offsets
    }

    /// Removes the value from this offset, which an acknowledgement named wrongly, and puts `instead` there, if any.
    pub(super) fn take_back(&mut self, offset: i64, slot: Slot, instead: Option<Slot>) {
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
    pub(super) fn finish(&mut self, committed: impl Fn(u32) -> bool) {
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

    /// In a window only the values of these sends count. At its edges are records whose sends it lacks.
    pub(super) fn keep_to(&mut self, is_home: impl Fn(usize) -> bool) {
        let mut totals = Totals::default();
        for slot in self
            .slots()
            .filter(|slot| some(self.writers[slot.at()]).is_some_and(|row| is_home(row as usize)))
        {
            totals.add(self.was_sent(slot, Kind::Ok), self.first_read(slot).is_some());
        }
        self.totals = totals;
        self.signs[Sign::Unsent as usize].clear();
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

fn some(n: u32) -> Option<u32> {
    (n != NONE).then_some(n)
}
