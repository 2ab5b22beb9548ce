//! The on-disk index of a long history: [`OP_BYTES`] bytes for each operation, in order of invocation, then the [`Head`] as
//! JSON, and finally the head's position and checksum.

use bytes::{Buf, BufMut};
use indexmap::{IndexMap, IndexSet};
use perjury_history::{Kind, LINE_BYTES_MAX, Process, Scalar};
use perjury_render::view::cluster_timeline::ClusterTimeline;
use perjury_render::view::operation::Op;
use perjury_render::view::source::OpSummary;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

/// How many bytes the index has of each operation.
pub(super) const OP_BYTES: usize = 52;
const FOOT_BYTES: usize = 12;
/// How many bytes at the end of a history are compared to tell whether an index is of it.
const END_BYTES: u64 = 64 << 10;
/// The granularity of offsets in the index: aligned ranges of this many.
const OFFSETS_TOGETHER: i64 = 1024;
/// "No time": what no clock yields.
const NEVER: i64 = i64::MIN;
const NOBODY: u32 = u32::MAX;
const NEMESIS: u32 = u32::MAX - 1;
const CLUSTER: u32 = u32::MAX - 2;

/// What the index says of the whole history.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Head {
    /// How many bytes the history has, and a checksum of the last ones.
    pub(super) history: (u64, u32),
    /// How many of the blocks, from the first on, are segments of the history. The others are lines of `history.jsonl`.
    pub(super) segments: usize,
    /// Where each block begins, and at last where they all end.
    pub(super) blocks: Vec<Block>,
    /// The time of the last event, ns.
    pub(super) duration: i64,
    /// The longest that any operation took, ns; without bound where that of one is not known.
    pub(super) longest: i64,
    pub(super) functions: Names,
    pub(super) errors: Names,
    #[serde(with = "indexmap::map::serde_seq")]
    pub(super) keys: IndexMap<Scalar, Key, FxBuildHasher>,
    pub(super) cluster: ClusterTimeline,
}

/// Names by their numbers.
pub(super) type Names = IndexSet<String, FxBuildHasher>;

/// The start of a block of whole lines that are parsed together, as counts of what precedes it.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Block {
    /// The bytes before it.
    pub(super) at: u64,
    /// The lines before it.
    pub(super) line: u64,
    /// The events before it.
    pub(super) row: usize,
    /// The operations before it.
    pub(super) op: usize,
    /// The latest time, ns; `i64::MIN` when there is none.
    pub(super) time: i64,
}

/// What clients saw of a key.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Key {
    /// Whether any send or poll named it; subscriptions alone do not make a log.
    pub(super) logged: bool,
    pub(super) highest: Option<i64>,
    /// The processes that read from it.
    pub(super) observers: BTreeSet<Process>,
    /// The blocks that hold offsets of it, for each [`OFFSETS_TOGETHER`].
    blocks: BTreeMap<i64, Vec<usize>>,
}

impl Key {
    /// A client saw this offset in this block, which is the last one so far.
    pub(super) fn saw(&mut self, offset: i64, block: usize) {
        self.highest = self.highest.max(Some(offset));
        let blocks = self.blocks.entry(offset.div_euclid(OFFSETS_TOGETHER)).or_default();
        if blocks.last() != Some(&block) {
            blocks.push(block);
        }
    }

    /// The blocks that may hold any of the offsets `from` to `to` (closed).
    pub(super) fn holding(&self, from: i64, to: i64) -> BTreeSet<usize> {
        let wanted = from.div_euclid(OFFSETS_TOGETHER)..=to.div_euclid(OFFSETS_TOGETHER);
        let held = self.blocks.iter().filter(|(offsets, _)| wanted.contains(offsets));
        held.flat_map(|(_, blocks)| blocks).copied().collect()
    }
}

impl Head {
    /// Reads the head of an index; `None` when it is not whole.
    pub(super) fn read(index: &File) -> io::Result<Option<Head>> {
        let Some(end) = index.metadata()?.len().checked_sub(FOOT_BYTES as u64) else {
            return Ok(None);
        };
        let mut foot = [0; FOOT_BYTES];
        index.read_exact_at(&mut foot, end)?;
        let mut foot = foot.as_slice();
        let (at, checksum) = (foot.get_u64_le(), foot.get_u32_le());
        let Some(length) = end.checked_sub(at) else { return Ok(None) };
        let mut text = vec![0; usize::try_from(length).unwrap_or(0)];
        index.read_exact_at(&mut text, at)?;
        if crc32fast::hash(&text) != checksum {
            return Ok(None);
        }
        let head: Option<Head> = serde_json::from_slice(&text).ok();
        Ok(head.filter(|head| head.is_sound(at)))
    }

    /// Writes it after the operations.
    pub(super) fn write(&self, index: &File) -> io::Result<()> {
        let at = place(self.blocks.last().map_or(0, |end| end.op));
        let mut text = serde_json::to_vec(self)?;
        let checksum = crc32fast::hash(&text);
        text.put_u64_le(at);
        text.put_u32_le(checksum);
        index.write_all_at(&text, at)
    }

    /// Whether the blocks are consecutive, none is larger than lines can be, and they match this many bytes of operations: an
    /// index may be untrusted.
    fn is_sound(&self, op_bytes: u64) -> bool {
        let lie = |a: &Block, b: &Block| {
            let bytes = b.at.checked_sub(a.at);
            bytes.is_some_and(|n| n <= 2 * LINE_BYTES_MAX as u64) && a.row <= b.row && a.op <= b.op
        };
        self.blocks.is_sorted_by(lie)
            && self.segments < self.blocks.len()
            && self.blocks.first().is_some_and(|first| (first.row, first.op) == (0, 0))
            && self.blocks.last().is_some_and(|end| end.op as u64 == op_bytes / OP_BYTES as u64)
    }
}

/// The bit of a key in [`OpSummary::keys`]; keys beyond the 64th share.
pub(super) fn bit(key: usize) -> u64 {
    1 << (key % 64)
}

/// Where the operation of this number is in an index.
pub(super) fn place(op: usize) -> u64 {
    (op * OP_BYTES) as u64
}

/// What tells a history of this many bytes from others of this length.
pub(super) fn checksum(history: &File, bytes: u64) -> io::Result<u32> {
    let length = bytes.min(END_BYTES);
    let mut end = vec![0; usize::try_from(length).unwrap_or(0)];
    history.read_exact_at(&mut end, bytes - length)?;
    Ok(crc32fast::hash(&end))
}

/// Appends an operation's summary.
pub(super) fn put(op: &OpSummary, to: &mut Vec<u8>) {
    let row = |row: Option<usize>| row.and_then(|row| i64::try_from(row).ok()).unwrap_or(-1);
    to.put_i64_le(row(op.op.invoke));
    to.put_i64_le(row(op.op.complete));
    to.put_i64_le(op.start.unwrap_or(NEVER));
    to.put_i64_le(op.end.unwrap_or(NEVER));
    to.put_u64_le(op.keys);
    to.put_u32_le(op.key);
    to.put_u32_le(match op.process {
        Some(Process::Client(n)) => n,
        Some(Process::Nemesis) => NEMESIS,
        Some(Process::Cluster) => CLUSTER,
        None => NOBODY,
    });
    to.put_u16_le(op.error);
    to.put_slice(&[op.f, op.kind as u8]);
}

/// What [`put`] put there: [`OP_BYTES`] bytes.
pub(super) fn take(mut from: &[u8]) -> OpSummary {
    let row = |row: i64| usize::try_from(row).ok();
    let time = |time: i64| (time != NEVER).then_some(time);
    OpSummary {
        op: Op { invoke: row(from.get_i64_le()), complete: row(from.get_i64_le()) },
        start: time(from.get_i64_le()),
        end: time(from.get_i64_le()),
        keys: from.get_u64_le(),
        key: from.get_u32_le(),
        process: match from.get_u32_le() {
            NOBODY => None,
            NEMESIS => Some(Process::Nemesis),
            CLUSTER => Some(Process::Cluster),
            n => Some(Process::Client(n)),
        },
        error: from.get_u16_le(),
        f: from.get_u8(),
        kind: [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info][usize::from(from.get_u8() % 4)],
    }
}
