//! Copies rows between histories, to split a history into parts and join them again.

use super::builder::{ExtraId, HistoryBuilder};
use super::{History, MopRef, RecordsRef};
use crate::header::Header;
use crate::intern::{KeyId, ValueId, ValueTable};
use crate::parts::Part;
use rustc_hash::FxHashMap;

/// Appends rows, or pieces of them, to a history that has different ids for keys, values and extras.
pub(super) struct Copier<'a> {
    from: &'a History,
    pub(super) into: HistoryBuilder,
    keys: Vec<Option<KeyId>>,
    extras: FxHashMap<u32, ExtraId>,
}

impl<'a> Copier<'a> {
    pub(super) fn new(from: &'a History, into: HistoryBuilder) -> Self {
        Copier { from, into, keys: vec![None; from.keys_len()], extras: FxHashMap::default() }
    }

    pub(super) fn key(&mut self, key: KeyId) -> KeyId {
        *self.keys[key.index()].get_or_insert_with(|| self.into.key(self.from.key(key)))
    }

    fn value(&mut self, value: ValueId) -> ValueId {
        if ValueTable::is_plain(value.0) { value } else { self.into.value(&self.from.value(value)) }
    }

    pub(super) fn mop(&mut self, mop: MopRef<'_>) {
        match mop {
            MopRef::Send { key, value, done, offset } => {
                let (key, value) = (self.key(key), self.value(value));
                if done {
                    self.into.mop_send_done(key, value, offset);
                } else {
                    self.into.mop_send_open(key, value);
                }
            }
            MopRef::Poll(None) => self.into.mop_poll_open(),
            MopRef::Poll(Some(poll)) => {
                self.into.begin_poll();
                poll.groups().for_each(|group| self.group(group));
                self.into.end_poll();
            }
        }
    }

    pub(super) fn group(&mut self, group: RecordsRef<'_>) {
        let key = self.key(group.key);
        if self.from.value_table.len() == 0 {
            return self.into.whole_group(key, group.group.records(group.stretches));
        }
        self.into.begin_group(key);
        for (offset, value, meta) in group.with_metas() {
            let value = self.value(value);
            self.into.record(offset, value, meta);
        }
    }

    pub(super) fn extra(&mut self, row: usize) -> Option<ExtraId> {
        let id = self.from.extra_id(row)?;
        let copy = || self.into.share(self.from.extras[id as usize].clone());
        Some(*self.extras.entry(id).or_insert_with(copy))
    }

    pub(super) fn finish_row(&mut self, row: usize, extra: Option<ExtraId>) {
        let from = self.from;
        let (time, process, f) = (from.time(row), from.process(row), from.f(row));
        self.into.finish_row_shared(time, process, from.kind(row), f, extra);
    }

    fn row(&mut self, row: usize) {
        self.from.mops(row).for_each(|mop| self.mop(mop));
        let extra = self.extra(row);
        self.finish_row(row, extra);
    }
}

impl HistoryBuilder {
    /// Appends the rows of a history that was read separately, as if they had been read after those that are here:
    /// completions are paired with their invocations, and records that were polled before are stored once.
    pub(crate) fn append(&mut self, mut part: History) {
        let moved = std::mem::take(&mut part.extras).into_iter().map(|extra| self.share(extra));
        let extras = (0..).zip(moved).collect();
        let mut copier = Copier { extras, ..Copier::new(&part, std::mem::take(self)) };
        (0..part.len()).for_each(|row| copier.row(row));
        *self = copier.into;
    }
}

impl History {
    /// Splits the history into parts of at most `events` events, always at least one. [`Parts`](crate::Parts) joins them
    /// again.
    pub fn parts(&self, events: usize) -> impl ExactSizeIterator<Item = History> {
        let events = events.max(1);
        let count = self.len().div_ceil(events).max(1);
        (0..count).map(move |number| {
            let (first, goes_on) = (number * events, number + 1 < count);
            let part = Part { number: number as u64, first: first as u64, bytes: 0, goes_on };
            let header =
                if goes_on { self.header.clone() } else { self.marked_header().into_owned() };
            let header = Header { part: (count > 1).then_some(part), ..header };
            let mut copier = Copier::new(self, HistoryBuilder::new(header));
            (first..self.len()).take(events).for_each(|row| copier.row(row));
            copier.into.finish()
        })
    }
}
