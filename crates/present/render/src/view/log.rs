//! One key's log as the clients saw it: for each offset, who wrote what there and who read what.

use crate::view::WINDOW_BYTES_MAX;
use crate::view::filter::looks;
use perjury_history::{History, KeyId, Kind, MopRef, Process, Scalar};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A value is read over and over by pollers that seek back; a process's first reads are enough.
const READS_OF_OFFSET_MAX: usize = 64;

/// A client wrote a value at an offset, or received an acknowledgement for it.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "LogSeen")]
pub struct Seen {
    /// The index of the operation's completion.
    i: usize,
    process: Option<Process>,
    #[serde(rename = "type")]
    kind: Kind,
    value: Scalar,
    /// When the operation ended, ns.
    t: Option<i64>,
    /// Whether it belongs to the final reads.
    #[serde(rename = "final", skip_serializing_if = "std::ops::Not::not")]
    is_final: bool,
}

/// One offset.
#[derive(Debug, Clone, Default, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "LogRow")]
pub struct Row {
    offset: i64,
    writes: Vec<Seen>,
    reads: Vec<Seen>,
    /// How many reads were omitted.
    hidden_reads: usize,
}

/// A window of the log of one key.
#[derive(Debug, PartialEq, Serialize, JsonSchema)]
pub struct LogView {
    key: Scalar,
    from: i64,
    to: i64,
    /// The highest offset that any client saw.
    highest: Option<i64>,
    /// The clients that read from this key, in order.
    observers: Vec<Process>,
    rows: Vec<Row>,
    /// Whether the rows were omitted because they would take more than [`WINDOW_BYTES_MAX`].
    #[serde(skip)]
    pub is_too_large: bool,
}

/// The offsets `from` to `to` (closed) of this key; `None` when the key is not in the history.
pub fn log(history: &History, key: &str, from: i64, to: i64) -> Option<LogView> {
    let key = looks(key).into_iter().find(|s| history.key_id(s).is_some())?;
    let mut window = Window::new(key, from, to);
    window.add(history, 0);
    Some(window.finish())
}

/// Builds a window of a key's log from consecutive ranges of the history.
#[derive(Debug)]
pub struct Window {
    key: Scalar,
    from: i64,
    to: i64,
    /// The highest offset that any client saw.
    pub highest: Option<i64>,
    /// The processes that read this key.
    pub observers: BTreeSet<Process>,
    rows: BTreeMap<i64, Row>,
    /// What the rows take in memory.
    bytes: usize,
}

impl Window {
    /// An empty window over the offsets `from` to `to` (closed) of this key.
    pub fn new(key: Scalar, from: i64, to: i64) -> Window {
        Window {
            key,
            from,
            to,
            highest: None,
            observers: BTreeSet::new(),
            rows: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// Adds the next range, whose first row is row `first` of the whole history. Only completion rows hold offsets.
    pub fn add(&mut self, history: &History, first: usize) {
        let Some(id) = history.key_id(&self.key) else { return };
        for i in 0..history.len() {
            let is_client = history.process(i).is_none_or(Process::is_client);
            if is_client && history.kind(i).is_completion() {
                self.add_row(history, i, first, id);
            }
        }
    }

    fn add_row(&mut self, history: &History, i: usize, first: usize, id: KeyId) {
        for mop in history.mops(i) {
            match mop {
                MopRef::Send { key, value, offset: Some(offset), .. } if key == id => {
                    if let Some(row) = self.row(offset) {
                        self.bytes +=
                            keep(&mut row.writes, seen(history, i, first, history.value(value)));
                    }
                }
                MopRef::Poll(Some(poll)) => {
                    for group in poll.groups().filter(|g| g.key == id) {
                        self.observers.extend(history.process(i));
                        for (offset, value) in group.iter() {
                            let Some(row) = offset.and_then(|o| self.row(o)) else { continue };
                            if row.reads.len() < READS_OF_OFFSET_MAX {
                                self.bytes += keep(
                                    &mut row.reads,
                                    seen(history, i, first, history.value(value)),
                                );
                            } else {
                                row.hidden_reads += 1;
                            }
                        }
                    }
                }
                _ => {}
            }
        }
    }

    fn row(&mut self, offset: i64) -> Option<&mut Row> {
        self.highest = self.highest.max(Some(offset));
        if offset < self.from || offset > self.to || self.bytes > WINDOW_BYTES_MAX {
            return None;
        }
        Some(self.rows.entry(offset).or_insert_with(|| Row { offset, ..Row::default() }))
    }

    /// Returns the finished view.
    pub fn finish(self) -> LogView {
        let is_too_large = self.bytes > WINDOW_BYTES_MAX;
        LogView {
            is_too_large,
            key: self.key,
            from: self.from,
            to: self.to,
            highest: self.highest,
            observers: self.observers.into_iter().collect(),
            rows: if is_too_large { Vec::new() } else { self.rows.into_values().collect() },
        }
    }
}

/// Says how many bytes it takes there.
fn keep(all: &mut Vec<Seen>, one: Seen) -> usize {
    let bytes = size_of::<Seen>() + one.value.weight();
    all.push(one);
    bytes
}

fn seen(history: &History, i: usize, first: usize, value: Scalar) -> Seen {
    let is_final = history.extra(i).is_some_and(|e| e.ext.get("final").is_some_and(|f| f == true));
    Seen {
        i: first + i,
        process: history.process(i),
        kind: history.kind(i),
        value,
        t: history.time(i),
        is_final,
    }
}
