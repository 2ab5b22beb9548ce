//! Builds an index in one pass over a history, holding at most one block in memory.

use super::index::{Block, Head, Key, Names, OP_BYTES, bit, checksum, place, put};
use super::paged::PagedError;
use perjury_history::jsonl::{self, Place, read_stretch};
use perjury_history::{History, Kind, LINE_BYTES_MAX, MopRef, Process, ReadOptions, Scalar};
use perjury_render::view::cluster_timeline::TimelineBuilder;
use perjury_render::view::operation::Op;
use perjury_render::view::source::OpSummary;
use rustc_hash::FxHashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

/// How many functions and codes of errors keep their names; all beyond share the name `other`.
const FUNCTIONS_MAX: usize = 256;
const ERRORS_MAX: usize = 1 << 15;

/// Makes the index of the first `bytes` bytes of a run's history, with its segments: those are blocks, and so are lines of about
/// `block_bytes`. `read` says how many bytes were read; `name` is only for messages.
pub(super) fn make(
    (folder, history): (&Path, &File),
    bytes: u64,
    name: &str,
    index: &File,
    block_bytes: usize,
    read: &AtomicU64,
) -> Result<Head, PagedError> {
    let options = ReadOptions::default();
    let length = history.metadata()?.len();
    let first = lines(history, 0, length, block_bytes)?;
    let begins = first.iter().position(|b| !b.is_ascii_whitespace()).unwrap_or(0);
    let header = memchr::memchr(b'\n', &first[begins..]).map_or(first.len(), |n| begins + n + 1);
    let header = &first[..header];
    let part = jsonl::read_header(header, name, &options).map_err(PagedError::History)?.part;
    let part = part.unwrap_or_default();
    let end = length.min(bytes.saturating_sub(part.bytes));
    let mut maker = Maker {
        index,
        head: Head::default(),
        cluster: TimelineBuilder::default(),
        latest: i64::MIN,
        written: 0,
        fresh: Vec::new(),
        open: FxHashMap::default(),
    };
    let mut block = Block { at: 0, line: 1, row: 0, op: 0, time: i64::MIN };
    for number in 0..part.number {
        let segment = perjury_formats::read_segment(folder, number)?;
        read.store(part.bytes / part.number * (number + 1), Ordering::Relaxed);
        block = maker.block(&segment, block)?;
        maker.head.segments += 1;
    }
    block = block.after(header);
    while block.at < end {
        let text = lines(history, block.at, end, block_bytes)?;
        read.store(part.bytes + block.at + text.len() as u64, Ordering::Relaxed);
        let place = Place { index: block.row as u64, line: block.line, time: block.time };
        let stretch = match read_stretch(&text, name, place, &options) {
            Ok(stretch) => stretch,
            // A recorder that was killed leaves half a line.
            Err(_) if !text.ends_with(b"\n") && text.len() <= LINE_BYTES_MAX => break,
            Err(error) => return Err(PagedError::History(error)),
        };
        block = maker.block(&stretch, block)?.after(&text);
    }
    maker.head.blocks.push(block);
    maker.head.history = (end, checksum(history, end)?);
    maker.head.cluster = maker.cluster.finish(maker.head.duration);
    maker.head.write(index)?;
    Ok(maker.head)
}

/// Whole lines from this place on, about `wanted` bytes of them; at the end also a line that is not whole.
fn lines(history: &File, at: u64, end: u64, mut wanted: usize) -> io::Result<Vec<u8>> {
    loop {
        let mut text = vec![0; wanted.min(usize::try_from(end - at).unwrap_or(wanted))];
        history.read_exact_at(&mut text, at)?;
        match memchr::memrchr(b'\n', &text) {
            Some(last) => text.truncate(last + 1),
            None if text.len() == wanted && wanted <= LINE_BYTES_MAX => {
                wanted *= 2;
                continue;
            }
            None => {}
        }
        return Ok(text);
    }
}

impl Block {
    /// What comes after this text.
    fn after(self, text: &[u8]) -> Block {
        let lines = memchr::memchr_iter(b'\n', text).count() as u64;
        Block { at: self.at + text.len() as u64, line: self.line + lines, ..self }
    }
}

struct Maker<'i> {
    index: &'i File,
    head: Head,
    cluster: TimelineBuilder,
    latest: i64,
    /// How many operations are written.
    written: usize,
    /// Those that began in the block in progress.
    fresh: Vec<OpSummary>,
    /// Those of clients that have not ended, with their numbers.
    open: FxHashMap<u32, (usize, OpSummary)>,
}

impl Maker<'_> {
    /// Adds the next block, which starts at `begin`, and returns its end position without its text.
    fn block(&mut self, history: &History, begin: Block) -> io::Result<Block> {
        self.head.blocks.push(begin);
        for i in 0..history.len() {
            self.row(history, i, begin.row + i)?;
        }
        let mut bytes = Vec::with_capacity(self.fresh.len() * OP_BYTES);
        self.fresh.iter().for_each(|op| put(op, &mut bytes));
        self.index.write_all_at(&bytes, place(self.written))?;
        self.written += self.fresh.len();
        self.fresh.clear();
        let row = begin.row + history.len();
        Ok(Block { row, op: self.written, time: self.latest, ..begin })
    }

    /// Event `i` of the block is number `row` of the whole history.
    fn row(&mut self, history: &History, i: usize, row: usize) -> io::Result<()> {
        let (process, kind, time) = (history.process(i), history.kind(i), history.time(i));
        self.latest = self.latest.max(time.unwrap_or(i64::MIN));
        self.head.duration = self.head.duration.max(self.latest);
        self.cluster.add(history, i);
        let (key, keys) = self.keys(history, i);
        let error = history.error(i).filter(|_| kind.is_completion());
        let error = error.map_or(0, |e| number_of(&mut self.head.errors, &e.code, ERRORS_MAX) + 1);
        let error = u16::try_from(error).unwrap_or(0);
        let ended = kind.is_completion().then_some(row);
        if let (Some(Process::Client(p)), Some(_)) = (process, ended)
            && let Some((number, begun)) = self.open.remove(&p)
        {
            let took = begun.start.zip(time).map_or(0, |(start, end)| end.saturating_sub(start));
            self.head.longest = self.head.longest.max(took);
            let op = Op { complete: ended, ..begun.op };
            return self.end(number, OpSummary { op, end: time, kind, key, keys, error, ..begun });
        }
        if time.is_none() {
            self.head.longest = i64::MAX;
        }
        let f = number_of(&mut self.head.functions, history.f(i).as_str(), FUNCTIONS_MAX);
        let op = OpSummary {
            op: Op { invoke: ended.is_none().then_some(row), complete: ended },
            process,
            f: u8::try_from(f).unwrap_or(u8::MAX),
            start: time,
            end: time.filter(|_| ended.is_some()),
            kind: if ended.is_some() { kind } else { Kind::Info },
            key,
            error,
            keys,
        };
        if let (Some(Process::Client(p)), Kind::Invoke) = (process, kind) {
            self.open.insert(p, (self.written + self.fresh.len(), op));
        }
        self.fresh.push(op);
        Ok(())
    }

    /// The operation of this number ended.
    fn end(&mut self, number: usize, op: OpSummary) -> io::Result<()> {
        match number.checked_sub(self.written) {
            Some(fresh) => self.fresh[fresh] = op,
            None => {
                let mut bytes = Vec::with_capacity(OP_BYTES);
                put(&op, &mut bytes);
                self.index.write_all_at(&bytes, place(number))?;
            }
        }
        Ok(())
    }

    /// The number of the first key that a row names plus one, and a bit for each of them. What clients saw is kept with the
    /// keys.
    fn keys(&mut self, history: &History, i: usize) -> (u32, u64) {
        let process = history.process(i);
        let tells = history.kind(i).is_completion() && process.is_none_or(Process::is_client);
        let (mut first, mut bits) = (None, 0);
        let mut add = |number: usize| {
            first.get_or_insert(number);
            bits |= bit(number);
        };
        for mop in history.mops(i) {
            match mop {
                MopRef::Send { key, offset, .. } => {
                    let offset = offset.into_iter().filter(|_| tells);
                    add(self.saw(history.key(key), None, offset));
                }
                MopRef::Poll(poll) => {
                    for group in poll.into_iter().flat_map(|poll| poll.groups()) {
                        let offsets = group.iter().filter_map(|(offset, _)| offset);
                        let reader = process.filter(|_| tells);
                        add(self.saw(history.key(group.key), reader, offsets.filter(|_| tells)));
                    }
                }
            }
        }
        history.keys_of(i).into_iter().flatten().for_each(|key| bits |= bit(self.key(key)));
        (first.and_then(|first| u32::try_from(first + 1).ok()).unwrap_or(0), bits)
    }

    /// The number of a key.
    fn key(&mut self, key: &Scalar) -> usize {
        let keys = &mut self.head.keys;
        let known = keys.get_index_of(key);
        known.unwrap_or_else(|| keys.insert_full(key.clone(), Key::default()).0)
    }

    /// Records that a send or a poll used a key and saw these offsets. Returns the key's number.
    fn saw(
        &mut self,
        key: &Scalar,
        reader: Option<Process>,
        offsets: impl Iterator<Item = i64>,
    ) -> usize {
        let (number, block) = (self.key(key), self.head.blocks.len() - 1);
        let key = &mut self.head.keys[number];
        key.logged = true;
        key.observers.extend(reader);
        offsets.for_each(|offset| key.saw(offset, block));
        number
    }
}

/// The number of a name among at most this many; all beyond are `other`.
fn number_of(names: &mut Names, name: &str, most: usize) -> usize {
    let name = if names.len() + 1 < most || names.contains(name) { name } else { "other" };
    names.get_index_of(name).unwrap_or_else(|| names.insert_full(name.to_owned()).0)
}
