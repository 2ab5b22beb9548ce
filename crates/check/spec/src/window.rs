//! What was observed of some offsets of a long partition. Every execution of the partition is one of its window, so whatever refutes a
//! window refutes the partition. The converse does not hold: a window knows nothing of groups, seeks, or the rest of the log.

use crate::decide::{Decision, Refutation, refute};
use crate::trace::{
    Ack, Change, Consumer, Datum, Destination, Leader, Offset, Operation, Outcome, Partition,
    Record, Request, Row, Topic, Trace, Write,
};
use perjury_history::IsolationLevel::ReadUncommitted;
use rustc_hash::FxHashSet;
use std::ops::{Range, RangeInclusive};

/// A window with this many operations is given up. Only values that repeat all over the partition make it so large.
const OPERATIONS_MAX: usize = 100_000;

/// The operations on some offsets. A [`Replay`](crate::Replay) says which offsets are worth it.
#[derive(Debug, Clone)]
pub struct Window {
    offsets: Range<Offset>,
    /// The rows in which their records were sent.
    rows: RangeInclusive<Row>,
    /// The values that they were shown to hold.
    values: FxHashSet<Datum>,
    /// The consumers that the window has followed since their last records.
    followed: FxHashSet<u32>,
    /// The operations so far. The caller adds what the topic allows and what the recorder does not guarantee.
    pub partition: Partition,
}

impl Window {
    pub(crate) fn new(
        offsets: Range<Offset>,
        rows: RangeInclusive<Row>,
        values: FxHashSet<Datum>,
    ) -> Self {
        let (followed, partition) = Default::default();
        Window { offsets, rows, values, followed, partition }
    }

    /// Adds the share that an operation of the partition has in it. Those of one consumer must come in the order of their completions.
    pub fn add(&mut self, operation: &Operation) {
        match &operation.request {
            Request::Send(producer, writes) => {
                let is_meanwhile = operation.invoked <= *self.rows.end()
                    && operation.completed.is_none_or(|row| *self.rows.start() <= row);
                let may_be_here = |write: &&Write| {
                    self.values.contains(&write.value)
                        || (is_meanwhile && !matches!(write.ack, Ack::At(_)))
                };
                // Any record beyond the window may supersede them.
                let own =
                    writes.iter().filter(may_be_here).map(|write| Write { key: None, ..*write });
                let own = Vec::from_iter(own);
                if !own.is_empty() {
                    self.push(operation, operation.outcome, Request::Send(*producer, own));
                }
            }
            Request::Poll(by, changes, records) if operation.completed.is_some() => {
                self.poll(operation, *by, changes, records);
            }
            Request::Place(..) => drop(self.followed.remove(&operation.process)),
            // A transaction before the window may hold back the last stable offset.
            &Request::End(level, leader, end) if self.offsets.contains(&end) => {
                let leader = if level == ReadUncommitted { leader } else { Leader::Any };
                self.push(operation, operation.outcome, Request::End(level, leader, end));
            }
            &Request::Delete(below) if below.is_none_or(|below| self.offsets.start < below) => {
                self.push(operation, Outcome::Unknown, Request::Delete(below));
            }
            _ => {}
        }
    }

    /// A consumer that the window has not followed may come from anywhere.
    fn poll(&mut self, poll: &Operation, by: Consumer, changes: &[Change], records: &[Record]) {
        let (offsets, may_jump) = (self.offsets.clone(), by.is_silent || !changes.is_empty());
        let by = Consumer { commits_itself: false, is_silent: false, ..by };
        let is_inside = |record: &Record| offsets.contains(&record.offset);
        for run in records.chunk_by(|a, b| changes.is_empty() && is_inside(a) == is_inside(b)) {
            let was_followed = self.followed.remove(&poll.process);
            if !is_inside(&run[0]) {
                continue;
            }
            if may_jump || !was_followed {
                self.push(poll, Outcome::Ok, Request::Place(by, Destination::Anywhere));
            }
            self.push(poll, poll.outcome, Request::Poll(by, Vec::new(), run.to_vec()));
            self.followed.insert(poll.process);
        }
        if may_jump {
            self.followed.remove(&poll.process);
        }
    }

    fn push(&mut self, of: &Operation, outcome: Outcome, request: Request) {
        if self.partition.operations.len() < OPERATIONS_MAX {
            self.partition.operations.push(Operation { outcome, request, ..*of });
        }
    }

    /// Searches it within the steps that `budget` gives its trace, and returns where every execution ends if there is none.
    pub fn refute(self, budget: impl FnOnce(&Trace) -> u64) -> Option<Refutation> {
        let mut partition = self.partition;
        if partition.operations.len() >= OPERATIONS_MAX {
            return None;
        }
        // Any number of records may follow.
        let keeps = partition.topic.keeps.map(|_| 0);
        partition.topic = Topic { keeps, steady_from: None, ..partition.topic };
        let trace = Trace { partitions: vec![partition] };
        match refute(&trace, budget(&trace)) {
            Decision::Illegal(refutation) => Some(refutation),
            _ => None,
        }
    }
}
