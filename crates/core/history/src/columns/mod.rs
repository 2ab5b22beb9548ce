//! A whole history stored in columns, the form that checkers read.
//!
//! A row takes 28 bytes, a micro-operation 12, an acknowledged send 16 more, and each key in a poll 16. Each polled record
//! is stored once, however often it was polled: in 8 bytes while offsets are consecutive, otherwise in 16. Keys and values
//! are interned. Rare data (errors, faults, extensions, record details) is stored in side tables.

mod builder;
mod copy;
mod heads;
mod pairs;
mod records;
mod rows;

pub use builder::{ExtraId, HistoryBuilder, Row};
pub use heads::{FunctionId, Heads, NO_TIME, ProcessCode};
pub(crate) use pairs::is_answer;
pub use records::Place;

use crate::event::{Event, F, Kind, Mop, OpError, Payload, Process, Record, RecordMeta, Scalar};
use crate::header::{Header, TORN};
use crate::intern::{Interner, KeyId, ValueId, ValueTable};
use pairs::Client;
use records::{Group, Stretch};
use rows::Block;
use rustc_hash::FxHashSet;
use serde::Deserialize;
use std::borrow::Cow;

/// "No offset", "no time": a value that neither a log nor a clock yields.
const NONE: i64 = i64::MIN;
const NO_PAIR: u32 = u32::MAX;
// Process codes count down from here; client numbers stay below.
const PROCESS_CLUSTER: u32 = u32::MAX - 2;
const PROCESS_NEMESIS: u32 = u32::MAX - 1;
const PROCESS_NONE: u32 = u32::MAX;

/// The greatest number that a client process can have in a [`History`].
pub const PROCESS_MAX: u32 = PROCESS_CLUSTER - 1;

/// The fields that only few rows have.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Extra {
    /// A value that is not made of micro-operations: keys, faults, cluster events, general operations.
    pub payload: Payload,
    /// Why the operation failed or is unknown.
    pub error: Option<OpError>,
    /// Everything else that the row carried.
    pub ext: serde_json::Map<String, serde_json::Value>,
}

/// A micro-operation in 12 bytes: its kind is in the two upper bits of `head`, the key of a send in the others.
#[derive(Debug, Clone, Copy)]
#[repr(C, packed(4))]
struct MopRow {
    head: u32,
    word: u64,
}

/// The word is the value.
const SEND_OPEN: u32 = 0;
/// The word is the position among the answered sends.
const SEND_DONE: u32 = 1 << KEY_BITS;
const POLL_OPEN: u32 = 2 << KEY_BITS;
/// The word is the position of the first group, and the head says how many there are.
const POLL_DONE: u32 = 3 << KEY_BITS;
const KEY_BITS: u32 = 30;
const KEY_MASK: u32 = (1 << KEY_BITS) - 1;

/// A history stored in columns. Row `i` is the event with index `i`, plus [`History::first`] in a later part of a history.
#[derive(Debug, Clone, Default)]
pub struct History {
    /// The header: the first line of the native format, or a default for imported histories.
    pub header: Header,
    /// Whether the last line was incomplete and was dropped, as after a crash of the recorder.
    pub torn: bool,
    /// How many bytes of an incomplete last line were dropped; 0 if there was none.
    pub torn_bytes: u64,
    times: Vec<i64>,
    processes: Vec<u32>,
    kinds: Vec<Kind>,
    fs: Vec<u8>,
    f_table: Vec<F>,
    mop_ends: Vec<usize>,
    pairs: Vec<u32>,
    mops: Vec<MopRow>,
    sends: Vec<(i64, i64)>,
    groups: Vec<Group>,
    stretches: Vec<Stretch>,
    blocks: Vec<Block>,
    clients: Vec<Client>,
    /// Whether some client did anything but invoke, complete the same function, and stop after an unknown outcome.
    pub(crate) is_irregular: bool,
    is_untimed: bool,
    latest: Option<i64>,
    /// The names of the fields of all extras.
    fields: FxHashSet<String>,
    /// The extras of the rows that have one.
    extra_ids: Vec<u32>,
    extras: Vec<Extra>,
    keys: Interner,
    value_table: ValueTable,
    invocations: u64,
}

/// A micro-operation, borrowed from a [`History`].
#[derive(Debug, Clone, Copy)]
pub enum MopRef<'a> {
    /// A send.
    Send {
        /// The topic-partition.
        key: KeyId,
        /// The value.
        value: ValueId,
        /// Whether it was acknowledged, that is, has the form `[offset, v]`.
        done: bool,
        /// The offset that the acknowledgement carried.
        offset: Option<i64>,
    },
    /// A poll; `None` if it has no result.
    Poll(Option<PollRef<'a>>),
}

/// What one poll returned, borrowed from a [`History`].
#[derive(Debug, Clone, Copy)]
pub struct PollRef<'a> {
    history: &'a History,
    first: usize,
    end: usize,
}

impl<'a> PollRef<'a> {
    /// The records by key, in the order received. A key may repeat.
    #[inline]
    pub fn groups(self) -> impl ExactSizeIterator<Item = RecordsRef<'a>> + 'a {
        let history = self.history;
        (self.first..self.end).map(move |at| history.group(at))
    }

    /// How many records it returned.
    #[inline]
    pub fn records_len(self) -> usize {
        let groups = &self.history.groups[self.first..self.end];
        groups.iter().map(|group| group.len()).sum()
    }
}

/// The records of one key in one poll.
#[derive(Debug, Clone, Copy)]
pub struct RecordsRef<'a> {
    /// The topic-partition.
    pub key: KeyId,
    group: Group,
    stretches: &'a [Stretch],
}

impl<'a> RecordsRef<'a> {
    /// How many records.
    #[inline]
    pub fn len(&self) -> usize {
        self.group.len()
    }

    /// Whether there are none.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Their position in the stored log; `None` if they do not match what is known of it.
    #[inline]
    pub fn place(&self) -> Option<Place> {
        self.group.place(self.stretches)
    }

    /// The cost of processing the first `len` of them again, in records.
    pub fn cost(&self, len: usize) -> u64 {
        self.group.records(self.stretches).split(len).0.cost()
    }

    /// The offset of record `i`, when known. Panics beyond the last record.
    #[inline]
    pub fn offset(&self, i: usize) -> Option<i64> {
        assert!(i < self.len(), "record {i} of {}", self.len());
        some(self.group.plain(self.stretches).0.get(i))
    }

    /// The first offset, if all offsets are known and consecutive: offset `i` is then this plus `i`.
    #[inline]
    pub fn consecutive_from(&self) -> Option<i64> {
        self.group.consecutive_from(self.stretches)
    }

    /// Skips the first `n` records, or all if there are fewer.
    #[must_use]
    #[inline]
    pub fn rest(self, n: usize) -> Self {
        RecordsRef { group: self.group.rest(n), ..self }
    }

    /// The highest offset, when any is known.
    #[inline]
    pub fn highest(&self) -> Option<i64> {
        match self.consecutive_from() {
            Some(first) => first.checked_add(i64::try_from(self.len()).ok()? - 1),
            None => self.iter().filter_map(|(offset, _)| offset).max(),
        }
    }

    /// Offset and value of each record, in the order received.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (Option<i64>, ValueId)> + 'a {
        let (offsets, values) = self.group.plain(self.stretches);
        values.iter().enumerate().map(move |(i, v)| (some(offsets.get(i)), ValueId(*v)))
    }

    /// Offset, value and metadata of each record.
    pub fn with_metas(
        &self,
    ) -> impl ExactSizeIterator<Item = (Option<i64>, ValueId, Option<&'a RecordMeta>)> + 'a {
        let records = self.group.records(self.stretches);
        self.iter().enumerate().map(move |(i, (offset, value))| (offset, value, records.meta(i)))
    }
}

#[inline]
fn some(raw: i64) -> Option<i64> {
    (raw != NONE).then_some(raw)
}

impl History {
    /// How many events there are.
    #[inline]
    pub fn len(&self) -> usize {
        self.kinds.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.kinds.is_empty()
    }

    /// How many client operations were invoked; in histories without invocations, how many completions there are.
    pub fn operations(&self) -> u64 {
        if self.invocations > 0 {
            return self.invocations;
        }
        (0..self.len()).filter(|i| self.process(*i).is_none_or(Process::is_client)).count() as u64
    }

    /// Whether any client operation has an invocation. Histories in Jepsen's unit-test style have none.
    pub fn has_invocations(&self) -> bool {
        self.invocations > 0
    }

    /// The header with the history's own flags added, so that formats with no other place for them keep them.
    pub fn marked_header(&self) -> Cow<'_, Header> {
        if !self.torn {
            return Cow::Borrowed(&self.header);
        }
        let mut header = self.header.clone();
        header.other.insert(TORN.into(), self.torn_bytes.into());
        Cow::Owned(header)
    }

    /// Monotonic nanoseconds since the start of the run.
    #[inline]
    pub fn time(&self, i: usize) -> Option<i64> {
        some(self.times[i])
    }

    /// The process of row `i`: a client, the nemesis or the cluster.
    #[inline]
    pub fn process(&self, i: usize) -> Option<Process> {
        match self.processes[i] {
            PROCESS_NONE => None,
            PROCESS_NEMESIS => Some(Process::Nemesis),
            PROCESS_CLUSTER => Some(Process::Cluster),
            n => Some(Process::Client(n)),
        }
    }

    /// The event type of row `i`: invoke, ok, fail or info.
    #[inline]
    pub fn kind(&self, i: usize) -> Kind {
        self.kinds[i]
    }

    /// The function of row `i` (Jepsen's `:f`).
    #[inline]
    pub fn f(&self, i: usize) -> &F {
        &self.f_table[usize::from(self.fs[i])]
    }

    /// The id of the function of row `i`, for indexing tables. Ids count from 0 in order of first appearance. See
    /// [`History::f_of`].
    pub fn f_id(&self, i: usize) -> u8 {
        self.fs[i]
    }

    /// Whether any function in the history satisfies the predicate.
    pub fn has(&self, is_meant: impl Fn(&F) -> bool) -> bool {
        self.f_table.iter().any(is_meant)
    }

    /// The function with this id; `None` if the history has none.
    pub fn f_of(&self, id: u8) -> Option<&F> {
        self.f_table.get(usize::from(id))
    }

    /// The invocation of a completion, or the completion of an invocation.
    #[inline]
    pub fn pair(&self, i: usize) -> Option<usize> {
        (self.pairs[i] != NO_PAIR).then_some(self.pairs[i] as usize)
    }

    /// The micro-operations of row `i`, in order. Empty for rows of other kinds.
    #[inline]
    pub fn mops(&self, i: usize) -> impl ExactSizeIterator<Item = MopRef<'_>> + '_ {
        let first = if i == 0 { 0 } else { self.mop_ends[i - 1] };
        self.mops[first..self.mop_ends[i]].iter().map(move |m| self.mop_ref(*m))
    }

    /// What the polls of row `i` returned, by key, in the order received. A key may repeat.
    #[inline]
    pub fn polled(&self, i: usize) -> impl Iterator<Item = RecordsRef<'_>> {
        let answered = self.mops(i).filter_map(|mop| match mop {
            MopRef::Poll(poll) => poll,
            MopRef::Send { .. } => None,
        });
        answered.flat_map(PollRef::groups)
    }

    #[inline(always)]
    fn mop_ref(&self, mop: MopRow) -> MopRef<'_> {
        let key = KeyId(mop.head & KEY_MASK);
        let at = usize::try_from(mop.word).unwrap_or(usize::MAX);
        match mop.head & !KEY_MASK {
            SEND_OPEN => {
                let value = ValueId(mop.word.cast_signed());
                MopRef::Send { key, value, done: false, offset: None }
            }
            SEND_DONE => {
                let (value, offset) = self.sends[at];
                MopRef::Send { key, value: ValueId(value), done: true, offset: some(offset) }
            }
            POLL_OPEN => MopRef::Poll(None),
            _ => MopRef::Poll(Some(PollRef { history: self, first: at, end: at + key.index() })),
        }
    }

    #[inline]
    fn group(&self, at: usize) -> RecordsRef<'_> {
        let group = self.groups[at];
        RecordsRef { key: group.key(), group, stretches: &self.stretches }
    }

    /// The fields of row `i` other than its micro-operations, if it has any.
    #[inline]
    pub fn extra(&self, i: usize) -> Option<&Extra> {
        self.extra_id(i).map(|id| &self.extras[id as usize])
    }

    /// The approximate memory used by the extras of all rows, in bytes. Everything else is no larger than its text form.
    pub fn extras_weight(&self) -> usize {
        self.extras.iter().map(Extra::weight).sum()
    }

    /// The id of the extra fields of row `i`, counted from 0. Rows with equal extras may share an id.
    #[inline]
    pub fn extra_id(&self, i: usize) -> Option<u32> {
        let (block, bit) = (self.blocks.get(i / 64)?, 1 << (i % 64));
        let at = || block.extras_before + (block.extras & (bit - 1)).count_ones();
        (block.extras & bit != 0).then(|| self.extra_ids[at() as usize])
    }

    /// The index of the first event: 0, except in a later part of a history.
    pub fn first(&self) -> u64 {
        self.header.part.map_or(0, |part| part.first)
    }

    /// The keys of an assign or subscribe.
    pub fn keys_of(&self, i: usize) -> Option<&[Scalar]> {
        match self.extra(i).map(|e| &e.payload) {
            Some(Payload::Keys(keys)) => Some(keys),
            _ => None,
        }
    }

    /// The value of a row that holds neither micro-operations nor keys.
    pub fn json(&self, i: usize) -> Option<&serde_json::Value> {
        match self.extra(i).map(|e| &e.payload) {
            Some(Payload::Json(value)) => Some(value),
            _ => None,
        }
    }

    /// Why row `i` failed or is unknown.
    pub fn error(&self, i: usize) -> Option<&OpError> {
        self.extra(i)?.error.as_ref()
    }

    /// When the sends of row `i` were acknowledged, if recorded: pairs of a count and a time, in the order of the sends.
    pub fn answered_at(&self, i: usize) -> Option<Vec<(usize, i64)>> {
        Deserialize::deserialize(self.extra(i)?.ext.get("answered_at")?).ok()
    }

    /// The metadata of polled records, once for all polls that returned the same record. Records without metadata are
    /// omitted.
    pub fn record_metas(&self) -> impl Iterator<Item = &RecordMeta> {
        self.stretches.iter().flat_map(Stretch::metas)
    }

    /// How many keys appear.
    pub fn keys_len(&self) -> usize {
        self.keys.len()
    }

    /// How many polled records there are, repeats included.
    pub fn records_len(&self) -> usize {
        self.groups.iter().map(|group| group.len()).sum()
    }

    /// How many contiguous ranges of logs are stored: see [`Place`].
    pub fn stretches_len(&self) -> usize {
        self.stretches.len()
    }

    /// How many micro-operations there are.
    pub fn mops_len(&self) -> usize {
        self.mops.len()
    }

    /// The key with this id.
    pub fn key(&self, id: KeyId) -> &Scalar {
        self.keys.resolve(id.0)
    }

    /// The id of this key, if it appears in a send or a poll.
    pub fn key_id(&self, key: &Scalar) -> Option<KeyId> {
        self.keys.get(key).map(KeyId)
    }

    /// The value with this id.
    pub fn value(&self, id: ValueId) -> Scalar {
        self.value_table.resolve(id)
    }

    /// The id of this value. An integer has one even if it does not appear.
    pub fn value_id(&self, value: &Scalar) -> Option<ValueId> {
        self.value_table.get(value)
    }

    /// Row `i` in its readable form.
    pub fn event(&self, i: usize) -> Event {
        let mops: Vec<Mop> = self.mops(i).map(|m| self.mop(m)).collect();
        let extra = self.extra(i).cloned().unwrap_or_default();
        let value = if !matches!(extra.payload, Payload::None) {
            extra.payload
        } else if mops.is_empty() && !matches!(self.f(i), F::Send | F::Poll | F::Txn) {
            Payload::None
        } else {
            Payload::Mops(mops)
        };
        Event {
            index: self.first() + i as u64,
            time: self.time(i),
            process: self.process(i),
            kind: self.kind(i),
            f: self.f(i).clone(),
            value,
            error: extra.error,
            ext: extra.ext,
        }
    }

    /// All rows in their readable form, in order.
    pub fn events(&self) -> impl ExactSizeIterator<Item = Event> + '_ {
        (0..self.len()).map(|i| self.event(i))
    }

    fn mop(&self, mop: MopRef<'_>) -> Mop {
        match mop {
            MopRef::Send { key, value, done, offset } => Mop::Send {
                key: self.key(key).clone(),
                value: self.value(value),
                offset: done.then_some(offset),
            },
            MopRef::Poll(None) => Mop::Poll(None),
            MopRef::Poll(Some(poll)) => {
                let groups = poll.groups().map(|g| {
                    let records = g.with_metas().map(|(offset, value, meta)| Record {
                        offset,
                        value: self.value(value),
                        meta: meta.map(|m| Box::new(m.clone())),
                    });
                    (self.key(g.key).clone(), records.collect())
                });
                Mop::Poll(Some(groups.collect()))
            }
        }
    }
}
