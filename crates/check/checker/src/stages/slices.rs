//! Rows as bytes: what one piece of a history holds for one shard.
//!
//! A slice lives only as long as its check, so its form may change at any time. Numbers are variable-length, mostly as differences, and
//! keys have the ids of the whole history. Of the records of other shards only the *shape* of an operation is kept: that it sent several,
//! which kinds of answers it got, that it received something, and its lowest and highest topic-partition.

use super::runs::Runs;
use crate::observations::{Field, RecordKey, Recording};
use perjury_history::{
    Extra, ExtraCache, ExtraId, F, FunctionId, Heads, History, HistoryBuilder, KeyId, Kind, MopRef,
    NO_TIME, OpError, Payload, PollRef, Process, ProcessCode, RecordMeta, RecordsRef, Scalar,
    SetAside, ValueId,
};
use serde_json::{Map, Value};

const KINDS: [Kind; 4] = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];
const FUNCTIONS: [F; 4] = [F::Send, F::Poll, F::Txn, F::Assign];
const OTHER_FUNCTION: u8 = 4;
/// Clients count from 0, and these downwards from -1.
const NO_CLIENTS: [Option<Process>; 3] = [None, Some(Process::Nemesis), Some(Process::Cluster)];

/// What follows the head of a row.
const END: u8 = 0;
const SEND_OPEN: u8 = 1;
const SEND_DONE: u8 = 2;
const POLL_OPEN: u8 = 3;
const POLL_DONE: u8 = 4;
/// Records with consecutive offsets, numbers as values, and no details.
const PLAIN_RECORDS: u8 = 5;
const RECORDS: u8 = 6;
const FOREIGN_RECORDS: u8 = 7;
/// A part of one of the [runs](Runs) with which the slice begins.
const OF_RUN: u8 = 8;

/// How many rows are finished at a time.
const BATCH: usize = 4096;

/// The text of an extra in a slice.
pub(super) fn text_of(Extra { payload, error, ext }: &Extra) -> Vec<u8> {
    let keys = if let Payload::Keys(keys) = payload { Some(keys) } else { None };
    // In a list, since null is a value too.
    let json = if let Payload::Json(json) = payload { Some([json]) } else { None };
    serde_json::to_vec(&(keys, json, error, ext)).expect("JSON values have a text")
}

fn extra_of(text: &[u8]) -> serde_json::Result<Extra> {
    type Written = (Option<Vec<Scalar>>, Option<[Value; 1]>, Option<OpError>, Map<String, Value>);
    let (keys, json, error, ext): Written = serde_json::from_slice(text)?;
    let payload =
        keys.map(Payload::Keys).or(json.map(|[json]| Payload::Json(json))).unwrap_or_default();
    Ok(Extra { payload, error, ext })
}

/// The rows that are written, and whose topic-partitions they name.
pub(super) struct Source<'a> {
    pub(super) history: &'a Recording<'a>,
    /// By the id that each key has there, its id in the whole history and its shard.
    pub(super) keys: &'a [(u32, u32)],
    /// Those of the slice.
    pub(super) runs: &'a Runs<'a>,
}

/// A slice while it is written.
#[derive(Default)]
pub(super) struct Writer {
    pub(super) bytes: Vec<u8>,
    /// The number, the time and the process of the last row.
    last: [i64; 3],
}

impl Writer {
    #[inline(always)]
    pub(super) fn int(&mut self, int: i64) {
        let mut rest = ((int << 1) ^ (int >> 63)).cast_unsigned();
        while rest >= 0x80 {
            self.bytes.push(rest.to_le_bytes()[0] | 0x80);
            rest >>= 7;
        }
        self.bytes.push(rest.to_le_bytes()[0]);
    }

    #[inline]
    pub(super) fn count(&mut self, count: usize) {
        self.int((count as u64).cast_signed());
    }

    fn maybe(&mut self, int: Option<i64>) {
        self.bytes.push(int.is_some().into());
        int.into_iter().for_each(|int| self.int(int));
    }

    #[inline]
    pub(super) fn text(&mut self, text: &[u8]) {
        self.count(text.len());
        self.bytes.extend_from_slice(text);
    }

    fn value(&mut self, history: &History, value: ValueId) {
        let value = history.value(value);
        self.maybe(value.as_int());
        if let Scalar::Str(text) = value {
            self.text(text.as_bytes());
        }
    }

    pub(super) fn runs(&mut self, from: &Source<'_>) {
        from.runs
            .iter()
            .for_each(|run| self.records(from.history, from.keys[run.key.index()].0, run));
        self.bytes.push(END);
    }

    /// Appends a row, which has this number in the whole history and this [extra](text_of), as the shard `owner` sees it.
    pub(super) fn row(
        &mut self,
        from: &Source<'_>,
        (row, number): (usize, usize),
        extra: &[u8],
        owner: u32,
    ) {
        let history = from.history;
        let process = match history.process(row) {
            Some(Process::Client(number)) => i64::from(number),
            other => {
                -(1..).zip(NO_CLIENTS).find(|(_, one)| *one == other).map_or(1, |(code, _)| code)
            }
        };
        let head = [(number as u64).cast_signed(), history.time(row).unwrap_or(NO_TIME), process];
        for (own, last) in head.into_iter().zip(std::mem::replace(&mut self.last, head)) {
            self.int(own.wrapping_sub(last));
        }
        let f = (0..).zip(&FUNCTIONS).find(|(_, f)| *f == history.f(row)).map(|(code, _)| code);
        self.bytes.push(f.unwrap_or(OTHER_FUNCTION) << 2 | history.kind(row) as u8);
        if f.is_none() {
            self.text(history.spelling(row).as_bytes());
        }
        let dropped =
            if history.mops(row).len() > 2 { dropped(from, row, owner) } else { Vec::new() };
        for (_, mop) in
            history.mops(row).enumerate().filter(|(at, _)| dropped.get(*at) != Some(&true))
        {
            self.mop(from, mop, owner);
        }
        self.bytes.push(END);
        let answered = history
            .mops(row)
            .zip(&dropped)
            .filter(|(mop, _)| matches!(mop, MopRef::Send { done: true, .. }));
        let fewer = dropped
            .contains(&true)
            .then(|| history.extra_of_sends(row, answered.map(|(_, is)| !is)));
        self.text(fewer.flatten().as_ref().map(text_of).as_deref().unwrap_or(extra));
    }

    fn mop(&mut self, from: &Source<'_>, mop: MopRef<'_>, owner: u32) {
        match mop {
            MopRef::Send { key, value, done, offset } => {
                self.bytes.push(if done { SEND_DONE } else { SEND_OPEN });
                self.int(from.keys[key.index()].0.into());
                self.value(from.history, value);
                if done {
                    self.maybe(offset);
                }
            }
            MopRef::Poll(None) => self.bytes.push(POLL_OPEN),
            MopRef::Poll(Some(poll)) => self.poll(from, poll, owner),
        }
    }

    fn poll(&mut self, from: &Source<'_>, poll: PollRef<'_>, owner: u32) {
        self.bytes.push(POLL_DONE);
        let mut foreign: Option<[u32; 2]> = None;
        for (at, group) in poll.groups().enumerate() {
            let (id, of) = from.keys[group.key.index()];
            let run = (of == owner).then(|| from.runs.find(group)).flatten();
            if let Some((run, skipped)) = run {
                self.bytes.push(OF_RUN);
                [run, skipped, group.len()].into_iter().for_each(|n| self.count(n));
            } else if of == owner || (at == 0 && group.is_empty()) {
                self.records(from.history, id, group);
            } else if !group.is_empty() {
                foreign = Some(foreign.map_or([id, id], |[low, high]| [low.min(id), high.max(id)]));
            }
        }
        if let Some(ends @ [low, high]) = foreign {
            for id in ends.into_iter().skip(usize::from(low == high)) {
                self.bytes.push(FOREIGN_RECORDS);
                self.int(id.into());
            }
        }
        self.bytes.push(END);
    }

    fn records(&mut self, history: &History, id: u32, group: RecordsRef<'_>) {
        // The id of a number that is not negative is that number.
        let is_plain =
            |_: &i64| group.with_metas().all(|(_, value, meta)| value.0 >= 0 && meta.is_none());
        let first = group.consecutive_from().filter(is_plain);
        self.bytes.push(if first.is_some() { PLAIN_RECORDS } else { RECORDS });
        self.int(id.into());
        self.count(group.len());
        let mut last = 0;
        if let Some(first) = first {
            self.int(first);
            return group
                .iter()
                .for_each(|(_, value)| self.int(value.0 - std::mem::replace(&mut last, value.0)));
        }
        for (offset, value, meta) in group.with_metas() {
            self.maybe(offset);
            self.value(history, value);
            self.bytes.push(meta.is_some().into());
            let Some(RecordMeta { ts, key, epoch, corrupt }) = meta else { continue };
            self.maybe(ts.map(|ts| ts.wrapping_sub(std::mem::replace(&mut last, ts))));
            self.maybe(epoch.map(i64::from));
            for text in [key, corrupt] {
                self.bytes.push(text.is_some().into());
                text.iter().for_each(|text| self.text(text.as_bytes()));
            }
        }
    }
}

/// For each micro-operation of a row, whether it is a send that neither belongs to the shard nor to the shape.
fn dropped(from: &Source<'_>, row: usize, owner: u32) -> Vec<bool> {
    let history = from.history;
    let mut all = vec![false; history.mops(row).len()];
    // A list of record keys goes by position.
    if history.says_at(row, Field::RecordKey)
        && matches!(history.record_key(row), Some(RecordKey::Each(_)))
    {
        return all;
    }
    let (mut lowest, mut highest, mut last_by_answer) = ((u32::MAX, 0), (0, 0), [0; 3]);
    for (at, mop) in history.mops(row).enumerate() {
        let MopRef::Send { key, done, offset, .. } = mop else { continue };
        let (id, of) = from.keys[key.index()];
        all[at] = of != owner;
        (lowest, highest) = (lowest.min((id, at)), highest.max((id, at)));
        last_by_answer[usize::from(done) + usize::from(offset.is_some())] = at;
    }
    [0, 1, lowest.1, highest.1].into_iter().chain(last_by_answer).for_each(|at| all[at] = false);
    all
}

/// The rest of a slice. Its methods return nothing if it is damaged.
#[derive(Clone, Copy)]
pub(super) struct Reader<'a> {
    bytes: &'a [u8],
    last: [i64; 3],
}

impl<'a> Reader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Reader { bytes, last: [0; 3] }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    #[inline]
    fn byte(&mut self) -> Option<u8> {
        self.bytes.split_off_first().copied()
    }

    #[inline(always)]
    pub(super) fn int(&mut self) -> Option<i64> {
        let signed = |all: u64| (all >> 1).cast_signed() ^ -(all & 1).cast_signed();
        let first = self.byte()?;
        if first < 0x80 {
            return Some(signed(first.into()));
        }
        let (mut all, mut shift) = (u64::from(first & 0x7f), 7);
        loop {
            let byte = self.byte()?;
            all |= u64::from(byte & 0x7f).checked_shl(shift)?;
            if byte < 0x80 {
                return Some(signed(all));
            }
            shift += 7;
        }
    }

    #[inline]
    pub(super) fn count(&mut self) -> Option<usize> {
        usize::try_from(self.int()?).ok()
    }

    #[inline]
    fn maybe<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.byte()? == 0 { Some(None) } else { read(self).map(Some) }
    }

    #[inline]
    pub(super) fn text(&mut self) -> Option<&'a [u8]> {
        let len = self.count()?;
        self.bytes.split_off(..len)
    }

    fn str(&mut self) -> Option<&'a str> {
        str::from_utf8(self.text()?).ok()
    }

    /// The number of the next row in the whole history.
    #[inline]
    pub(super) fn next_number(mut self) -> Option<usize> {
        usize::try_from(self.last[0].checked_add(self.int()?)?).ok()
    }
}

/// The history of a shard while it is read.
#[derive(Default)]
pub(super) struct Rows {
    builder: HistoryBuilder,
    cache: ExtraCache,
    numbers: Vec<u32>,
    /// Those of the current slice.
    runs: Vec<SetAside>,
    /// The heads of the rows that are not finished.
    times: Vec<i64>,
    processes: Vec<ProcessCode>,
    kinds: Vec<Kind>,
    functions: Vec<FunctionId>,
    extras: Vec<(usize, ExtraId)>,
}

impl Rows {
    /// The builder must know all keys.
    pub(super) fn new(builder: HistoryBuilder) -> Self {
        Rows { builder, ..Rows::default() }
    }

    /// Stores the runs with which a slice begins.
    pub(super) fn read_runs(&mut self, slice: &mut Reader<'_>) -> Option<()> {
        self.runs.clear();
        while let what @ 1.. = slice.byte()? {
            self.group(slice, what)?;
            self.runs.push(self.builder.set_aside()?);
        }
        Some(())
    }

    /// Appends the next row of a slice.
    pub(super) fn read(&mut self, slice: &mut Reader<'_>) -> Option<()> {
        for at in 0..slice.last.len() {
            slice.last[at] = slice.last[at].wrapping_add(slice.int()?);
        }
        let ([number, time, process], what) = (slice.last, slice.byte()?);
        let process = match u32::try_from(process) {
            Ok(number) => Some(Process::Client(number)),
            Err(_) => *NO_CLIENTS.get(usize::try_from(!process).ok()?)?,
        };
        self.functions.push(match FUNCTIONS.get(usize::from(what >> 2)) {
            Some(f) => self.builder.function(f),
            None => self.builder.function(&F::parse(slice.str()?)),
        });
        self.mops(slice)?;
        let text = slice.text()?;
        if !text.is_empty() {
            let extra =
                self.cache.get([text].into_iter(), &mut self.builder, || extra_of(text)).ok()?;
            self.extras.extend(extra.map(|extra| (self.times.len(), extra)));
        }
        self.numbers.push(u32::try_from(number).ok()?);
        self.times.push(time);
        self.processes.push(process.map_or(Some(ProcessCode::NONE), ProcessCode::new)?);
        self.kinds.push(KINDS[usize::from(what & 3)]);
        if self.times.len() == BATCH {
            self.flush();
        }
        Some(())
    }

    fn key(&self, slice: &mut Reader<'_>) -> Option<KeyId> {
        let id = u32::try_from(slice.int()?).ok().map(KeyId);
        id.filter(|id| id.index() < self.builder.so_far().keys_len())
    }

    fn value(&mut self, slice: &mut Reader<'_>) -> Option<ValueId> {
        Some(match slice.maybe(Reader::int)? {
            Some(int) => self.builder.int_value(int),
            None => self.builder.str_value(slice.str()?),
        })
    }

    fn mops(&mut self, slice: &mut Reader<'_>) -> Option<()> {
        loop {
            match slice.byte()? {
                END => break,
                POLL_OPEN => self.builder.mop_poll_open(),
                POLL_DONE => self.poll(slice)?,
                what => {
                    let (key, value) = (self.key(slice)?, self.value(slice)?);
                    let offset = if what == SEND_OPEN { None } else { slice.maybe(Reader::int)? };
                    match what {
                        SEND_OPEN => self.builder.mop_send_open(key, value),
                        _ => self.builder.mop_send_done(key, value, offset),
                    }
                }
            }
        }
        self.builder.end_mops();
        Some(())
    }

    fn poll(&mut self, slice: &mut Reader<'_>) -> Option<()> {
        self.builder.begin_poll();
        while let what @ 1.. = slice.byte()? {
            if what == OF_RUN {
                let run = *self.runs.get(slice.count()?)?;
                self.builder.repeat(run, slice.count()?, slice.count()?)?;
            } else {
                self.group(slice, what)?;
            }
        }
        self.builder.end_poll();
        Some(())
    }

    fn group(&mut self, slice: &mut Reader<'_>, what: u8) -> Option<()> {
        let key = self.key(slice)?;
        self.builder.begin_group(key);
        match what {
            FOREIGN_RECORDS => self.builder.record(None, ValueId(0), None),
            PLAIN_RECORDS => {
                let (len, mut offset, mut value) = (slice.count()?, slice.int()?, 0i64);
                for _ in 0..len {
                    value = value.checked_add(slice.int()?).filter(|value| *value >= 0)?;
                    self.builder.plain_record(offset, value);
                    offset = offset.wrapping_add(1);
                }
            }
            _ => self.records(slice)?,
        }
        Some(())
    }

    fn records(&mut self, slice: &mut Reader<'_>) -> Option<()> {
        let mut last = 0i64;
        for _ in 0..slice.count()? {
            let (offset, value) = (slice.maybe(Reader::int)?, self.value(slice)?);
            let meta = slice.maybe(|slice| {
                let ts = slice.maybe(Reader::int)?.map(|later| last.wrapping_add(later));
                last = ts.unwrap_or(last);
                let epoch = slice.maybe(|slice| i32::try_from(slice.int()?).ok())?;
                let (key, corrupt) = (slice.maybe(Reader::str)?, slice.maybe(Reader::str)?);
                Some(RecordMeta {
                    ts,
                    epoch,
                    key: key.map(Into::into),
                    corrupt: corrupt.map(Into::into),
                })
            })?;
            self.builder.record(offset, value, meta.as_ref());
        }
        Some(())
    }

    fn flush(&mut self) {
        let Rows { builder, times, processes, kinds, functions, extras, .. } = self;
        builder.finish_rows(Heads { times, processes, kinds, functions, extras });
        times.clear();
        processes.clear();
        kinds.clear();
        functions.clear();
        extras.clear();
    }

    /// The history, and the number that each of its rows has in the whole.
    pub(super) fn finish(mut self) -> (History, Vec<u32>) {
        self.flush();
        (self.builder.finish(), self.numbers)
    }
}
