//! Building a history row by row.

use super::heads::{FunctionId, Heads, ProcessCode};
use super::pairs::Pairing;
use super::records::{Group, Logs, Offsets, Place, Records, Stretch};
use super::rows::OTHERS;
use super::{
    Extra, History, KEY_MASK, MopRow, NONE, POLL_DONE, POLL_OPEN, PROCESS_MAX, SEND_DONE, SEND_OPEN,
};
use crate::errors::ErrorMeaning;
use crate::event::{Event, F, Kind, Mop, OpError, Payload, Process, RecordMeta, Scalar};
use crate::header::{Header, PROCESSES, TORN};
use crate::intern::{Interner, KeyId, ValueId};
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::borrow::Borrow;

/// Builds a [`History`] row by row, either from whole [`Event`]s or from single micro-operations, which needs no allocation per
/// row: `mop_*` calls first, then [`HistoryBuilder::finish_row`]. Readers of columns end each row with [`HistoryBuilder::end_mops`]
/// instead, and finish many at once with [`HistoryBuilder::finish_rows`].
#[derive(Debug, Default)]
pub struct HistoryBuilder {
    pub(super) history: History,
    pub(super) pairing: Pairing,
    /// Clients that have names instead of numbers.
    names: FxHashMap<Box<str>, u32>,
    pub(super) functions: FxHashMap<F, FunctionId>,
    /// The ids of the most common functions, by class.
    pub(super) common_functions: [Option<FunctionId>; OTHERS + 1],
    /// For each extra, whether its error says that no broker can ever accept a record.
    pub(super) refusals: Vec<bool>,
    logs: Logs,
    polled: Polled,
    mark: Mark,
    pub(super) full: bool,
}

/// What the polls of the current row have returned so far.
#[derive(Debug, Default)]
struct Polled {
    /// The key of each group and the position of its first record.
    groups: Vec<(KeyId, usize)>,
    offsets: Vec<i64>,
    values: Vec<i64>,
    /// The metadata of records, by position.
    metas: Vec<(u32, RecordMeta)>,
    /// Records of the log that come before those of the first group.
    again: Option<Group>,
    /// The memory of earlier records' keys. Most records were polled before, so their keys are only compared.
    spare_keys: Vec<String>,
}

impl Polled {
    fn clear(&mut self) {
        self.groups.clear();
        self.offsets.clear();
        self.values.clear();
        self.spare_keys.extend(self.metas.drain(..).filter_map(|(_, meta)| meta.key));
        self.again = None;
    }
}

/// The lengths of the columns when the current row began.
#[derive(Debug, Default)]
struct Mark {
    mops: usize,
    sends: usize,
    groups: usize,
    keys: usize,
    values: usize,
}

/// An [`Extra`] that several rows of one history share: see [`HistoryBuilder::share`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ExtraId(pub(super) u32);

/// A row without its micro-operations.
#[derive(Debug, Clone)]
pub struct Row {
    /// Monotonic nanoseconds since the start of the run.
    pub time: Option<i64>,
    /// The process: a client, the nemesis or the cluster.
    pub process: Option<Process>,
    /// The event type: invoke, ok, fail or info.
    pub kind: Kind,
    /// The function (Jepsen's `:f`).
    pub f: F,
    /// The fields that only few rows have.
    pub extra: Option<Box<Extra>>,
}

impl HistoryBuilder {
    /// An empty history with this header, and with the flags that the header carries ([`History::marked_header`]).
    pub fn new(mut header: Header) -> Self {
        let torn = header.other.remove(TORN).and_then(|bytes| bytes.as_u64());
        let history = History { header, ..History::default() };
        let mut builder = HistoryBuilder { history, ..HistoryBuilder::default() };
        if let Some(bytes) = torn {
            builder.mark_torn(bytes);
        }
        builder
    }

    /// The same with texts that are numbered already.
    pub(crate) fn with_values(header: Header, texts: Interner) -> Self {
        let mut builder = HistoryBuilder::new(header);
        builder.history.value_table.others = texts;
        builder
    }

    /// Appends a whole row; its own `index` is ignored, since position is the index.
    pub fn push(&mut self, event: &Event) {
        let mut payload = Payload::None;
        match &event.value {
            Payload::Mops(mops) => mops.iter().for_each(|m| self.push_mop(m)),
            other => payload = other.clone(),
        }
        let has_extra =
            !matches!(payload, Payload::None) || event.error.is_some() || !event.ext.is_empty();
        let extra = has_extra.then(|| {
            Box::new(Extra { payload, error: event.error.clone(), ext: event.ext.clone() })
        });
        self.finish_row(Row {
            time: event.time,
            process: event.process,
            kind: event.kind,
            f: event.f.clone(),
            extra,
        });
    }

    fn push_mop(&mut self, mop: &Mop) {
        match mop {
            Mop::Send { key, value, offset } => {
                let (key, value) = (self.key(key), self.value(value));
                match offset {
                    None => self.mop_send_open(key, value),
                    Some(offset) => self.mop_send_done(key, value, *offset),
                }
            }
            Mop::Poll(None) => self.mop_poll_open(),
            Mop::Poll(Some(groups)) => {
                self.begin_poll();
                for (key, records) in groups {
                    let key = self.key(key);
                    self.begin_group(key);
                    for r in records {
                        let value = self.value(&r.value);
                        self.record(r.offset, value, r.meta.as_deref());
                    }
                }
                self.end_poll();
            }
        }
    }

    /// The id of this key.
    pub fn key(&mut self, key: &Scalar) -> KeyId {
        KeyId(self.history.keys.intern(key))
    }

    /// The id of this integer key.
    pub fn int_key(&mut self, key: i64) -> KeyId {
        KeyId(self.history.keys.intern_int(key))
    }

    /// The id of this text key; allocates only when it is new.
    pub fn str_key(&mut self, key: &str) -> KeyId {
        KeyId(self.history.keys.intern_str(key))
    }

    /// The id of this value.
    pub fn value(&mut self, value: &Scalar) -> ValueId {
        self.history.value_table.intern(value)
    }

    /// The id of this integer value.
    #[inline]
    pub fn int_value(&mut self, value: i64) -> ValueId {
        self.history.value_table.intern_int(value)
    }

    /// The id of this text value; allocates only when it is new.
    pub fn str_value(&mut self, value: &str) -> ValueId {
        self.history.value_table.intern_str(value)
    }

    /// Stores an extra once, for any number of rows finished by [`finish_row_shared`](Self::finish_row_shared). One
    /// that no row uses costs memory and nothing else.
    pub fn share(&mut self, extra: Extra) -> ExtraId {
        let id = self.small(self.history.extras.len());
        for name in extra.ext.keys() {
            if !self.history.fields.contains(name) {
                self.history.fields.insert(name.clone());
            }
        }
        let meaning = extra.error.as_ref().map(OpError::meaning);
        self.refusals.push(meaning == Some(ErrorMeaning::Unacceptable));
        self.history.extras.push(extra);
        ExtraId(id)
    }

    /// Appends an unanswered send to the current row.
    #[inline]
    pub fn mop_send_open(&mut self, key: KeyId, value: ValueId) {
        self.mop_row(SEND_OPEN, key, value.0.cast_unsigned());
    }

    /// Appends an answered send to the current row. Clients report a negative offset when they received none
    /// (`RecordMetadata.offset()` is -1, librdkafka's `OFFSET_INVALID` -1001).
    #[inline]
    pub fn mop_send_done(&mut self, key: KeyId, value: ValueId, offset: Option<i64>) {
        let offset = offset.filter(|offset| *offset >= 0);
        let at = self.history.sends.len() as u64;
        self.history.sends.push((value.0, offset.unwrap_or(NONE)));
        self.mop_row(SEND_DONE, key, at);
    }

    /// Appends an unanswered poll to the current row.
    #[inline]
    pub fn mop_poll_open(&mut self) {
        self.mop_row(POLL_OPEN, KeyId(0), 0);
    }

    #[inline]
    fn mop_row(&mut self, what: u32, key: KeyId, word: u64) {
        self.full |= key.0 > KEY_MASK;
        self.history.mops.push(MopRow { head: what | key.0 & KEY_MASK, word });
    }

    /// Begins an answered poll; [`begin_group`](Self::begin_group) and [`record`](Self::record) fill it.
    #[inline]
    pub fn begin_poll(&mut self) {
        let at = self.groups_len();
        self.mop_row(POLL_DONE, KeyId(0), at);
    }

    /// Begins the records of one key within a poll.
    #[inline]
    pub fn begin_group(&mut self, key: KeyId) {
        self.full |= key.0 > KEY_MASK;
        self.polled.groups.push((key, self.polled.values.len()));
    }

    /// Appends a record to the current group; does nothing if there is no group.
    pub fn record(&mut self, offset: Option<i64>, value: ValueId, meta: Option<&RecordMeta>) {
        if self.polled.groups.is_empty() {
            if self.history.groups.len() == self.mark.groups {
                return;
            }
            self.polled.again = self.history.groups.pop();
            self.polled.groups.extend(self.polled.again.map(|known| (known.key(), 0)));
        }
        if let Some(meta) = meta.filter(|m| !m.is_empty()) {
            let at = self.small(self.polled.values.len());
            let key = meta.key.as_deref().map(|key| {
                let mut copy = self.polled.spare_keys.pop().unwrap_or_default();
                key.clone_into(&mut copy);
                copy
            });
            self.polled
                .metas
                .push((at, RecordMeta { key, corrupt: meta.corrupt.clone(), ..*meta }));
        }
        self.polled.offsets.push(offset.unwrap_or(NONE));
        self.polled.values.push(value.0);
    }

    /// Appends a record with an offset, a value that is no negative number, and nothing else to the group that was begun.
    #[inline]
    pub fn plain_record(&mut self, offset: i64, value: i64) {
        self.polled.offsets.push(offset);
        self.polled.values.push(value);
    }

    /// Appends all records of one key to the current poll, and returns their position in its log.
    pub(super) fn whole_group(&mut self, key: KeyId, records: Records<'_>) -> Option<Place> {
        self.full |= key.0 > KEY_MASK;
        self.keep_polled();
        let group = self.logs.keep(&mut self.history.stretches, KeyId(key.0 & KEY_MASK), records);
        self.history.groups.push(group);
        group.place(&self.history.stretches)
    }

    /// Appends records that are stored already to the current poll.
    #[inline]
    pub(super) fn stored_group(&mut self, group: Group) {
        self.keep_polled();
        self.history.groups.push(group);
    }

    /// Begins the records of one key within a poll with `len` records that were polled before, from offset `first` on. Returns
    /// their cost in records; `None` if they are not known or cost more than `most`.
    #[inline]
    pub fn begin_group_again(
        &mut self,
        key: KeyId,
        first: i64,
        len: usize,
        most: u64,
    ) -> Option<u64> {
        self.keep_polled();
        let known = self.logs.known(&self.history.stretches, key, first, len)?;
        let cost = known.cost(&self.history.stretches);
        (cost <= most).then(|| {
            self.history.groups.push(known);
            cost
        })
    }

    /// Ends the current poll.
    #[inline]
    pub fn end_poll(&mut self) {
        let at = self.groups_len();
        if let Some(poll) = self.history.mops.last_mut() {
            let groups = u32::try_from(at.saturating_sub(poll.word)).unwrap_or(u32::MAX);
            self.full |= groups > KEY_MASK;
            poll.head = POLL_DONE | groups & KEY_MASK;
        }
    }

    /// How many groups there are, including those of the current row.
    #[inline]
    fn groups_len(&self) -> u64 {
        (self.history.groups.len() + self.polled.groups.len()) as u64
    }

    /// Stores what the polls of the current row returned.
    #[inline(always)]
    fn keep_polled(&mut self) {
        if !self.polled.groups.is_empty() {
            self.keep_records();
        }
    }

    #[inline(never)]
    fn keep_records(&mut self) {
        let Polled { groups, offsets, values, metas, again, .. } = &mut self.polled;
        let ends = groups.iter().skip(1).map(|(_, first)| *first).chain([values.len()]);
        let mut metas = metas.as_slice();
        for ((key, first), end) in groups.iter().zip(ends) {
            let of_group = metas.partition_point(|(at, _)| (*at as usize) < end);
            let records = Records {
                offsets: Offsets::Listed(&offsets[*first..end]),
                values: &values[*first..end],
                metas: &metas[..of_group],
                base: u32::try_from(*first).unwrap_or(u32::MAX),
            };
            metas = &metas[of_group..];
            let key = KeyId(key.0 & KEY_MASK);
            let stretches = &mut self.history.stretches;
            self.history.groups.push(match again.take() {
                Some(known) => self.logs.keep_after(stretches, known, records),
                None => self.logs.keep(stretches, key, records),
            });
        }
        self.polled.clear();
    }

    /// Drops the micro-operations of the current row and the keys and values that only it used, for example when the rest of its
    /// line is malformed.
    pub fn abandon_row(&mut self) {
        let (h, mark) = (&mut self.history, &self.mark);
        h.mops.truncate(mark.mops);
        h.sends.truncate(mark.sends);
        h.groups.truncate(mark.groups);
        h.keys.truncate(mark.keys);
        h.value_table.truncate(mark.values);
        self.polled.clear();
    }

    /// The client with this name. When the history is finished, it is numbered after all clients that have numbers, and the
    /// header's [`PROCESSES`] records its name.
    pub fn named_client(&mut self, name: &str) -> Process {
        if let Some(number) = self.names.get(name) {
            return Process::Client(*number);
        }
        let number = PROCESS_MAX - u32::try_from(self.names.len()).unwrap_or(PROCESS_MAX);
        self.names.insert(name.into(), number);
        Process::Client(number)
    }

    /// Ends the current row and returns its index. Pairs a completion with the open invocation of its process.
    pub fn finish_row(&mut self, row: Row) -> usize {
        let extra = row.extra.map(|e| self.share(*e));
        self.finish_row_shared(row.time, row.process, row.kind, &row.f, extra)
    }

    /// Ends the current row as [`finish_row`](Self::finish_row) does, with an extra that other rows may share.
    #[inline]
    pub fn finish_row_shared(
        &mut self,
        time: Option<i64>,
        process: Option<Process>,
        kind: Kind,
        f: impl Borrow<F>,
        extra: Option<ExtraId>,
    ) -> usize {
        self.end_mops();
        let process = process.map_or(Some(ProcessCode::NONE), ProcessCode::new);
        self.full |= process.is_none();
        let f = self.function(f.borrow());
        self.finish_rows(Heads {
            times: &[time.unwrap_or(NONE)],
            processes: &[process.unwrap_or(ProcessCode::NONE)],
            kinds: &[kind],
            functions: &[f],
            extras: extra.map(|extra| (0, extra)).as_slice(),
        });
        self.len() - 1
    }

    /// Ends the micro-operations of one row. The row joins the history only with [`finish_rows`](Self::finish_rows).
    #[inline]
    pub fn end_mops(&mut self) {
        self.keep_polled();
        self.history.mop_ends.push(self.history.mops.len());
    }

    /// Saves the state that [`abandon_row`](Self::abandon_row) restores.
    pub(crate) fn begin_row(&mut self) {
        let h = &self.history;
        self.mark = Mark {
            mops: h.mops.len(),
            sends: h.sends.len(),
            groups: h.groups.len(),
            keys: h.keys.len(),
            values: h.value_table.len(),
        };
    }

    /// Reserves memory for this many more rows.
    pub fn reserve(&mut self, rows: usize) {
        let h = &mut self.history;
        h.times.reserve(rows);
        h.processes.reserve(rows);
        h.kinds.reserve(rows);
        h.fs.reserve(rows);
        h.mop_ends.reserve(rows);
        h.pairs.reserve(rows);
        h.mops.reserve(rows);
        h.groups.reserve(rows);
        h.sends.reserve(rows / 2);
        h.blocks.reserve(rows / 64 + 1);
    }

    /// How many rows there are so far.
    pub fn len(&self) -> usize {
        self.history.kinds.len()
    }

    /// Whether there are no rows yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the history has outgrown 2³² − 1 rows or records of one key, 2³⁰ keys, or [`PROCESS_MAX`]; rows
    /// pushed after that are wrong.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.full || self.logs.full
    }

    /// Sets the index of the first event of this part of a history.
    pub(crate) fn begins_at(&mut self, first: u64) {
        if let Some(part) = &mut self.history.header.part {
            part.first = first;
        }
    }

    /// Records that the last line was torn, and that this many of its bytes were dropped.
    pub fn mark_torn(&mut self, bytes: u64) {
        self.history.torn = true;
        self.history.torn_bytes = bytes;
    }

    /// Returns the history, with its columns shrunk to fit.
    pub fn finish(mut self) -> History {
        self.number_names();
        let mut h = self.history;
        h.times.shrink_to_fit();
        h.processes.shrink_to_fit();
        h.kinds.shrink_to_fit();
        h.fs.shrink_to_fit();
        h.mop_ends.shrink_to_fit();
        h.pairs.shrink_to_fit();
        h.mops.shrink_to_fit();
        h.sends.shrink_to_fit();
        h.groups.shrink_to_fit();
        h.stretches.iter_mut().for_each(Stretch::shrink_to_fit);
        h.stretches.shrink_to_fit();
        h.blocks.shrink_to_fit();
        h.extra_ids.shrink_to_fit();
        h.extras.shrink_to_fit();
        h
    }

    /// Numbers the named clients after all others, in order of their first rows.
    fn number_names(&mut self) {
        if self.names.is_empty() {
            return;
        }
        let named = PROCESS_MAX - u32::try_from(self.names.len()).unwrap_or(PROCESS_MAX);
        let codes = self.history.processes.iter().filter(|code| **code <= named);
        let first = codes.max().map_or(0, |highest| highest + 1);
        let number = |code: u32| {
            if (named + 1..=PROCESS_MAX).contains(&code) {
                first + (PROCESS_MAX - code)
            } else {
                code
            }
        };
        self.history.processes.iter_mut().for_each(|code| *code = number(*code));
        self.history.clients.iter_mut().for_each(|client| client.process = number(client.process));
        let mut names: Vec<(u32, Box<str>)> =
            self.names.drain().map(|(name, code)| (first + (PROCESS_MAX - code), name)).collect();
        names.sort_unstable();
        let names = names.into_iter().map(|(n, name)| (n.to_string(), Value::from(&*name)));
        self.history.header.other.insert(PROCESSES.into(), Value::Object(names.collect()));
    }

    /// The history so far, for analyses while it grows.
    pub fn so_far(&self) -> &History {
        &self.history
    }

    #[inline]
    fn small(&mut self, n: usize) -> u32 {
        u32::try_from(n).unwrap_or_else(|_| {
            self.full = true;
            u32::MAX
        })
    }
}
