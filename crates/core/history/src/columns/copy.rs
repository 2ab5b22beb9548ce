//! Copies rows between histories, to split a history into parts and join them again.

use super::builder::{ExtraId, HistoryBuilder};
use super::heads::{FunctionId, Heads, ProcessCode};
use super::records::Matched;
use super::{History, MopRef, RecordsRef};
use crate::header::Header;
use crate::intern::{KeyId, ValueId, ValueTable};
use crate::parts::Part;
use rustc_hash::FxHashMap;
use std::ops::Range;

/// How many rows are finished at a time.
const BATCH: usize = 4096;

/// Appends rows to a history that has different ids for keys, values and extras.
struct Copier<'a> {
    from: &'a History,
    into: HistoryBuilder,
    keys: Vec<Option<KeyId>>,
    values: FxHashMap<ValueId, ValueId>,
    extras: FxHashMap<u32, ExtraId>,
    /// For each stretch, the records that were copied before. Most polls repeat them, and need no comparison.
    matched: Vec<Matched>,
}

impl<'a> Copier<'a> {
    fn new(from: &'a History, into: HistoryBuilder) -> Self {
        let (keys, matched) = (from.keys_len(), from.stretches_len());
        let (keys, matched) = (vec![None; keys], vec![Matched::default(); matched]);
        Copier {
            from,
            into,
            keys,
            values: FxHashMap::default(),
            extras: FxHashMap::default(),
            matched,
        }
    }

    #[inline]
    fn key(&mut self, key: KeyId) -> KeyId {
        *self.keys[key.index()].get_or_insert_with(|| self.into.key(self.from.key(key)))
    }

    fn value(&mut self, value: ValueId) -> ValueId {
        if ValueTable::is_plain(value.0) {
            return value;
        }
        *self.values.entry(value).or_insert_with(|| self.into.value(&self.from.value(value)))
    }

    #[inline]
    fn mop(&mut self, mop: MopRef<'_>) {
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

    fn group(&mut self, group: RecordsRef<'_>) {
        let key = self.key(group.key);
        if self.from.value_table.len() == 0 {
            return self.whole_group(key, group);
        }
        self.into.begin_group(key);
        for (offset, value, meta) in group.with_metas() {
            let value = self.value(value);
            self.into.record(offset, value, meta);
        }
    }

    /// Copies records whose values have the same ids in both histories.
    #[inline]
    fn whole_group(&mut self, key: KeyId, records: RecordsRef<'_>) {
        let RecordsRef { group, stretches, .. } = records;
        let matched = records.place().map(|place| &mut self.matched[place.stretch as usize]);
        if let Some(same) = matched.as_ref().and_then(|matched| matched.translate(group, key)) {
            return self.into.stored_group(same);
        }
        let place = self.into.whole_group(key, group.records(stretches));
        matched.zip(place).into_iter().for_each(|(matched, place)| matched.add(group, place));
    }

    fn extra(&mut self, row: usize) -> Option<ExtraId> {
        let id = self.from.extra_id(row)?;
        let copy = || self.into.share(self.from.extras[id as usize].clone());
        Some(*self.extras.entry(id).or_insert_with(copy))
    }

    /// Copies whole rows. `extra` gives the extra of a row in the other history.
    fn rows(&mut self, rows: Range<usize>, extra: impl Fn(&mut Self, usize) -> Option<ExtraId>) {
        let from = self.from;
        let mut ids: [Option<FunctionId>; 256] = [None; 256];
        for first in rows.clone().step_by(BATCH) {
            let batch = first..rows.end.min(first + BATCH);
            let mut extras = Vec::new();
            for row in batch.clone() {
                from.mops(row).for_each(|mop| self.mop(mop));
                self.into.end_mops();
                extras.extend(extra(self, row).map(|id| (row - first, id)));
            }
            let functions = batch.clone().map(|row| {
                let id = &mut ids[usize::from(from.f_id(row))];
                *id.get_or_insert_with(|| self.into.function(from.f(row)))
            });
            let functions: Vec<FunctionId> = functions.collect();
            let processes = from.processes[batch.clone()].iter().map(|code| ProcessCode(*code));
            self.into.finish_rows(Heads {
                times: &from.times[batch.clone()],
                processes: &processes.collect::<Vec<_>>(),
                kinds: &from.kinds[batch],
                functions: &functions,
                extras: &extras,
            });
        }
    }
}

impl HistoryBuilder {
    /// Appends the rows of a history that was read separately, as if they had been read after those that are here:
    /// completions are paired with their invocations, and records that were polled before are stored once.
    pub(crate) fn append(&mut self, mut part: History) {
        let moved = std::mem::take(&mut part.extras).into_iter().map(|extra| self.share(extra));
        let extras: Vec<ExtraId> = moved.collect();
        let mut copier = Copier::new(&part, std::mem::take(self));
        copier.rows(0..part.len(), |_, row| part.extra_id(row).map(|id| extras[id as usize]));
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
            copier.rows(first..self.len().min(first.saturating_add(events)), Copier::extra);
            copier.into.finish()
        })
    }
}
