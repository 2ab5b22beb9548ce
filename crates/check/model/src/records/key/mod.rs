//! The tables of one key.

mod filling;

use super::numbers::{NONE, NumberMap};
use super::slot::Slot;
use super::writers::{Producers, Senders};
use perjury_history::{Kind, ValueId};
use rustc_hash::{FxHashMap, FxHashSet};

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
pub enum Sign {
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
pub struct Totals {
    /// The values that were acknowledged.
    pub acknowledged: u64,
    /// The records that an ok operation read.
    pub read: u64,
    /// The acknowledged records that no operation read.
    pub unseen: u64,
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
pub struct KeyIndex {
    by_offset: NumberMap,
    by_value: NumberMap,
    /// The slots of the records that only their offsets tell from others, by value and offset.
    by_record: FxHashMap<(i64, i64), u32>,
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
    /// The end offsets that were reported before anything was sent to it, with their rows. Both ascend.
    pub early_ends: Vec<(usize, i64)>,
    /// Whether any value [was sent again](Self::was_sent_again).
    has_repeats: bool,
    pub(super) senders: Senders,
    /// What its producers may have left in the log.
    pub producers: Producers,
    /// Whether records with a repeated value are told apart by their offsets. The reference checker knows only values.
    pub is_by_place: bool,
    /// The lowest offset that any send was told, whatever became of its transaction. Nothing from there on is older than the history.
    pub lowest_told: Option<i64>,
    /// The slot that all tombstones share.
    tombstone: Option<Slot>,
    /// The values that have each [`Sign`], ascending.
    signs: [Vec<Slot>; 5],
    /// How many values were acknowledged and read.
    pub totals: Totals,
}

impl KeyIndex {
    /// All slots, ascending.
    pub fn slots(&self) -> impl ExactSizeIterator<Item = Slot> + use<> {
        let len = u32::try_from(self.values.len()).unwrap_or(NONE);
        (0..len).map(Slot)
    }

    /// The slots that have this sign, ascending.
    pub fn slots_with(&self, sign: Sign) -> impl ExactSizeIterator<Item = Slot> {
        self.signs[sign as usize].iter().copied()
    }

    /// The slot of a value, if the value appears for this key.
    pub fn slot_of(&self, value: ValueId) -> Option<Slot> {
        some(self.by_value.get(value.0)).map(Slot)
    }

    /// The slot of a record that was sent or polled.
    pub fn slot_of_record(&self, offset: Option<i64>, value: ValueId) -> Option<Slot> {
        if let Some(offset) = offset {
            let slot = self.by_offset.get(offset);
            if slot != NONE && self.values[slot as usize] == value.0 {
                return Some(Slot(slot));
            }
            if let Some(slot) = self.by_record.get(&(value.0, offset)) {
                return some(*slot).map(Slot);
            }
        }
        self.slot_of(value)
    }

    /// The value of a slot.
    pub fn value(&self, slot: Slot) -> ValueId {
        ValueId(self.values[slot.at()])
    }

    /// The row of the last completion that sent the value, whatever its type.
    pub fn writer(&self, slot: Slot) -> Option<usize> {
        if self.flags[slot.at()] & SENT_OPEN != 0 {
            return None;
        }
        some(self.writers[slot.at()]).map(|row| row as usize)
    }

    /// The row of the invocation that sent the value and never completed, if there is no completion.
    pub fn open_writer(&self, slot: Slot) -> Option<usize> {
        if self.flags[slot.at()] & SENT_OPEN == 0 {
            return None;
        }
        some(self.writers[slot.at()]).map(|row| row as usize)
    }

    /// The row of the invocation that sent the value, completed or not.
    pub fn sent_at(&self, slot: Slot) -> Option<usize> {
        some(self.invocations[slot.at()]).map(|row| row as usize)
    }

    /// The row of the first ok operation that polled the value.
    pub fn first_read(&self, slot: Slot) -> Option<usize> {
        some(self.first_reads[slot.at()]).map(|row| row as usize)
    }

    /// Whether any completion, of whatever type, polled the value.
    pub fn was_polled(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & POLLED != 0
    }

    /// Whether a completion of this kind sent the value.
    pub fn was_sent(&self, slot: Slot, kind: Kind) -> bool {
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
    pub fn is_tombstone(&self, slot: Slot) -> bool {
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
    pub fn was_sent_again(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & SENT_AGAIN != 0
    }

    /// The first value that several operations sent, other than as a tombstone.
    pub(crate) fn first_repeated(&self) -> Option<ValueId> {
        let shared = self.slots_with(Sign::Repeated).filter(|slot| !self.is_tombstone(*slot));
        let apart = self.by_record.values().filter_map(|slot| some(*slot)).map(Slot);
        shared.chain(apart).min().map(|slot| self.value(slot))
    }

    pub(super) fn has_repeats(&self) -> bool {
        self.has_repeats
    }

    /// Whether the value was also sent to the topic without a partition.
    pub fn was_sent_unplaced(&self, slot: Slot) -> bool {
        self.flags[slot.at()] & SENT_UNPLACED != 0
    }

    /// Whether every offset holds one value and every value is at no more than one offset. Then what was polled at
    /// consecutive offsets has consecutive indices.
    pub fn is_plain(&self) -> bool {
        self.conflicts.is_empty() && self.odd.is_empty()
    }

    /// The picked value at an offset.
    pub fn slot_at_offset(&self, offset: i64) -> Option<Slot> {
        some(self.by_offset.get(offset)).map(Slot)
    }

    /// The offset that the acknowledgement of this value named, unless it was wrong.
    pub(crate) fn own_offset(&self, slot: Slot, named: Option<i64>) -> Option<i64> {
        named.filter(|_| !self.misnamed.contains(&slot.0))
    }

    /// How many places there are: the length of the version order.
    #[expect(clippy::len_without_is_empty, reason = "a table without places can still have sends")]
    pub fn len(&self) -> usize {
        self.picked.len()
    }

    /// The picked value of each place: the version order.
    pub fn picked(&self) -> impl ExactSizeIterator<Item = Slot> + '_ {
        self.picked.iter().map(|s| Slot(*s))
    }

    /// The picked value of one place.
    pub fn picked_at(&self, index: u32) -> Slot {
        Slot(self.picked[index as usize])
    }

    /// The offset of a place.
    pub fn offset_at(&self, index: u32) -> i64 {
        self.offsets[index as usize]
    }

    /// The offset of the last place.
    pub fn highest(&self) -> Option<i64> {
        self.highest
    }

    /// The index of a value in the version order: the highest at which it was picked.
    pub fn index(&self, slot: Slot) -> Option<u32> {
        some(self.indices[slot.at()])
    }

    /// The lowest offset at which a value is known.
    pub fn first_offset(&self, slot: Slot) -> Option<i64> {
        self.first_and_last(slot).map(|(first, _)| self.offset_at(first))
    }

    /// The first and the last place of a value in the log, picked or not.
    pub fn first_and_last(&self, slot: Slot) -> Option<(u32, u32)> {
        if self.flags[slot.at()] & ODD != 0 {
            let places = self.odd.get(&slot.0)?;
            return Some((*places.first()?, *places.last()?));
        }
        self.index(slot).map(|i| (i, i))
    }

    /// All places of a value in the log, ascending.
    pub fn places(&self, slot: Slot) -> Vec<u32> {
        match self.odd.get(&slot.0) {
            Some(places) => places.clone(),
            None => self.index(slot).into_iter().collect(),
        }
    }

    /// Whether the record at this offset is known to be older than the history.
    pub fn is_older(&self, offset: i64) -> bool {
        Some(offset) < self.older
    }

    /// The places of the records with this value that the history may have written. A tombstone before its first other record may be older.
    pub fn own_places(&self, slot: Slot) -> Vec<u32> {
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
    pub fn has_older(&self, slot: Slot) -> bool {
        self.older.is_some()
            && self.first_and_last(slot).is_some_and(|(at, _)| self.is_older(self.offset_at(at)))
    }

    /// The values that are at more than one place, ascending.
    pub fn duplicated(&self) -> Vec<Slot> {
        let several = self.odd.iter().filter(|(_, places)| places.len() > 1);
        let mut slots: Vec<Slot> = several.map(|(slot, _)| Slot(*slot)).collect();
        slots.sort_unstable();
        slots
    }

    /// The places with several values, ascending; the values ascend by slot.
    pub fn conflicts(&self) -> impl ExactSizeIterator<Item = (u32, &[u32])> + '_ {
        self.conflicts.iter().map(|(index, slots)| (*index, slots.as_slice()))
    }

    /// The values at a place that has several, ascending by slot; else nothing.
    pub fn rivals_at(&self, index: u32) -> &[u32] {
        let at = self.conflicts.binary_search_by_key(&index, |(i, _)| *i);
        at.map_or(&[], |at| &self.conflicts[at].1)
    }

    /// All values at a place, ascending by slot.
    pub fn values_at(&self, index: u32) -> Vec<Slot> {
        match self.rivals_at(index) {
            [] => vec![self.picked_at(index)],
            rivals => rivals.iter().map(|s| Slot(*s)).collect(),
        }
    }

    /// The first index whose offset is at least `offset`.
    pub fn index_from(&self, offset: i64) -> u32 {
        // A search loads pages from all over the log, and up to its first hole none is needed.
        let distance = self.offsets.first().and_then(|first| offset.checked_sub(*first));
        let index = distance
            .and_then(|distance| usize::try_from(distance).ok())
            .filter(|at| self.offsets.get(*at) == Some(&offset))
            .unwrap_or_else(|| self.offsets.partition_point(|o| *o < offset));
        u32::try_from(index).unwrap_or(NONE)
    }
}

fn some(n: u32) -> Option<u32> {
    (n != NONE).then_some(n)
}
