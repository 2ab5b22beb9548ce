//! What clients were told of the ends of logs, and which records they asked to delete.

use super::errors::has_failed;
use super::operation::Op;
use super::recording::Recording;
use super::values::{Asked, asked_end, object, offset_in};
use perjury_history::{Kind, Process};

/// One response about the end of a topic-partition.
#[derive(Debug, Clone)]
pub struct Ends {
    /// The topic-partition.
    pub key: String,
    /// The row of the invocation.
    pub invoked: usize,
    /// The row of the answer.
    pub row: usize,
    /// The client that invoked it.
    pub process: Option<u32>,
    /// End offset, high watermark, last stable offset and leader epoch, as far as they were reported.
    pub figures: [Option<i64>; 4],
    /// The offset of the first record that may be there, if it was reported.
    pub beginning: Option<i64>,
}

/// A request to the leader of a topic-partition.
#[derive(Debug, Clone, Copy)]
pub struct Request {
    /// The row in which it began.
    pub(crate) asked: usize,
    /// The row of its answer.
    pub(crate) answered: usize,
    /// The leader epoch in its answer.
    pub(crate) epoch: Option<i64>,
    /// The row by which all that its answer lacks had been sent.
    pub(crate) sent: usize,
}

impl Request {
    /// One whose answer has no leader epoch.
    pub fn between(asked: usize, answered: usize) -> Request {
        Request { asked, answered, epoch: None, sent: asked }
    }

    /// The request, whose answer lacks a record that was sent in this row, or at an unknown time.
    #[must_use]
    pub fn lacking(self, sent: Option<usize>) -> Request {
        Request { sent: sent.unwrap_or(0), ..self }
    }
}

impl Ends {
    /// The request, with the leader epoch of its answer.
    #[must_use]
    pub fn request(&self) -> Request {
        Request { epoch: self.figures[LEADER_EPOCH], ..Request::between(self.invoked, self.row) }
    }

    /// That for one of its figures. The last stable offset takes a request of its own, whose leader epoch is not recorded.
    #[must_use]
    pub fn request_of(&self, figure: usize) -> Request {
        let request = self.request();
        Request { epoch: request.epoch.filter(|_| figure != LAST_STABLE), ..request }
    }
}

/// The names of [`Ends::figures`] in words.
pub const FIGURES: [&str; 4] =
    ["end offset", "high watermark", "last stable offset", "leader epoch"];

/// The place of the high watermark in [`Ends::figures`].
pub const HIGH_WATERMARK: usize = 1;

/// The place of the last stable offset in [`Ends::figures`].
pub const LAST_STABLE: usize = 2;

/// The place of the leader epoch in [`Ends::figures`].
pub const LEADER_EPOCH: usize = 3;

/// Records of a topic-partition were deleted, or may have been.
#[derive(Debug, Clone)]
pub struct Deletion {
    /// The topic-partition.
    pub key: String,
    /// All records below this offset; `None` if deletion of all records was requested and no response says how far that was.
    pub below: Option<i64>,
    /// The row of the invocation.
    pub invoked: usize,
    /// The row of the ok completion; nothing where the outcome is unknown.
    pub ended: Option<usize>,
}

/// All answers about the ends of logs, in order.
pub fn ends(history: &Recording<'_>) -> Vec<Ends> {
    let mut all = Vec::new();
    for row in history.client_ops(|op| op == Op::ListOffsets, |kind| kind == Kind::Ok) {
        add_ends(&mut all, history, row);
    }
    all
}

/// All deletions of records that did not fail, in order.
pub fn deletions(history: &Recording<'_>) -> Vec<Deletion> {
    let mut all = Vec::new();
    for row in history.last_rows(|op| op == Op::DeleteRecords) {
        add_deletion(&mut all, history, row);
    }
    all
}

fn add_ends(all: &mut Vec<Ends>, history: &Recording<'_>, row: usize) {
    let Some(invoked) = history.pair(row) else { return };
    let process = match history.process(row) {
        Some(Process::Client(process)) => Some(process),
        _ => None,
    };
    for (key, reply) in object(history, row).into_iter().flatten() {
        let one = |name: &str| reply.get(name).and_then(offset_in);
        let (end, beginning) = match asked_end(history, row, key) {
            Asked::End => (offset_in(reply), None),
            Asked::Beginning => (None, offset_in(reply)),
            Asked::Other => continue,
        };
        let end = end.or_else(|| one("end"));
        let figures = [end, one("high_watermark"), one("last_stable"), one("leader_epoch")];
        let beginning = beginning.or_else(|| one("beginning"));
        all.push(Ends { key: key.clone(), invoked, row, process, figures, beginning });
    }
}

fn add_deletion(all: &mut Vec<Deletion>, history: &Recording<'_>, row: usize) {
    let kind = history.kind(row);
    let pair = history.pair(row);
    // Of several things that it asked for, some may have been done.
    if has_failed(history, row) && object(history, row).is_none_or(|asked| asked.len() < 2) {
        return;
    }
    let invoked = pair.unwrap_or(row);
    let ended = (kind == Kind::Ok).then_some(row);
    for (key, offset) in object(history, row).into_iter().flatten() {
        // -1 asks for all records that are there.
        let below = offset_in(offset);
        all.push(Deletion { key: key.clone(), below, invoked, ended });
    }
}
