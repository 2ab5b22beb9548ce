//! The model of one partition: its log, its consumers' positions and its groups' offsets.
//!
//! [`Model::complete`] takes the operations in the order of their completions, and makes the moves that each answer needs. Every move is
//! made as late as possible. That loses no execution: a move that no answer needs yet can wait until one does. So the log is only as long
//! as somebody has shown it to be, and the model has to choose only where two moves exclude each other.
//!
//! The log is the committed one, which every in-sync replica has. What only a leader had reaches it later, or never.

pub(crate) mod consumer;
pub(crate) mod group;
pub(crate) mod log;
pub(crate) mod removal;

use self::consumer::Reader;
use self::group::Offsets;
use self::log::Log;
use crate::known::{Fates, Known};
use crate::moves::{Ground, Move};
use crate::search::{Choices, Recall};
use crate::trace::{Group, Leader, Offset, Operation, Outcome, Record, Request, Row};
use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};
use std::collections::BTreeMap;

/// Why an answer cannot be given.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Impossible {
    pub(crate) why: &'static str,
    pub(crate) offset: Option<Offset>,
}

impl Impossible {
    pub(crate) fn at(offset: impl Into<Option<Offset>>, why: &'static str) -> Self {
        Impossible { why, offset: offset.into() }
    }
}

pub(crate) type Step = Result<(), Impossible>;

/// All that an execution has decided so far, besides its log.
#[derive(Debug, Clone, Default, Hash)]
pub(crate) struct State {
    /// The consumers, by process.
    readers: BTreeMap<u32, Reader>,
    groups: BTreeMap<Group, Offsets>,
    /// The outcomes that answers have forced on transactions.
    pub(crate) fates: Fates,
}

impl State {
    /// How many consumers, offsets, positions and outcomes it has.
    pub(crate) fn parts(&self) -> usize {
        self.readers.len()
            + self.fates.len()
            + self.groups.values().map(Offsets::parts).sum::<usize>()
    }

    /// The rows from which consumers may take new positions.
    pub(crate) fn restarts(&self) -> impl Iterator<Item = Row> {
        self.readers.values().filter_map(|reader| Some(reader.restart?.since))
    }
}

/// An execution at one completion.
#[derive(Debug)]
pub(crate) struct Model<'a> {
    pub(crate) known: &'a Known<'a>,
    pub(crate) log: &'a mut Log,
    pub(crate) state: &'a mut State,
    /// The moves made so far, each once.
    pub(crate) made: &'a mut Vec<&'static Move>,
    pub(crate) choices: &'a mut Choices,
    pub(crate) recall: &'a mut Recall,
    /// Which of the completions this is, and its row.
    pub(crate) at: usize,
    pub(crate) now: Row,
}

/// From [`Topic::lossy_from`](crate::trace::Topic::lossy_from) on. Replicas may take turns, so nothing that was seen of a log has to hold
/// afterwards, nor of the logs that keep offsets and sequence numbers. What they hold was still sent by somebody.
pub static UNCLEAN_ELECTION: Move = Move {
    name: "unclean-election",
    what: "A replica that lacks committed records became leader, so records are gone and their offsets are used again",
    ground: Ground::Source("Kafka design, unclean leader election"),
};

/// Where a query may have reached a deposed leader: it names any earlier end.
pub static FORMER_LEADER: Move = Move {
    name: "former-leader",
    what: "A leader that is cut off answers from its own copy of the log until it learns that it was replaced",
    ground: Ground::Source("Kafka design, replication"),
};

/// For records that a leader alone has acknowledged.
pub static HIGH_WATERMARK: Move = Move {
    name: "high-watermark",
    what: "The end of a log is what every in-sync replica has, and an acknowledgement that is not durable does not promise that",
    ground: Ground::Source("Kafka consumer, endOffsets; producer configuration, acks"),
};

/// Markers follow a transaction's end at any later time.
pub static LAST_STABLE_OFFSET: Move = Move {
    name: "last-stable-offset",
    what: "For read_committed clients a log ends at the first record of a transaction whose markers are not written yet",
    ground: Ground::Source("Kafka consumer, endOffsets; TransactionCoordinator.endTransaction"),
};

impl Model<'_> {
    /// Makes the moves after which the operation of this completion gets its answer.
    pub(crate) fn complete(&mut self) -> Step {
        let (known, now) = (self.known, self.now);
        let (_, operation, batch) = &known.completions[self.at];
        match &operation.request {
            _ if known.is_lossy(now) => self.complete_after_loss(operation)?,
            Request::Send(..) => self.acknowledge(batch.clone())?,
            Request::Poll(consumer, changes, records) => {
                let consumer = self.settled(operation, consumer);
                self.poll(operation, &consumer, changes, records)?;
            }
            Request::Place(consumer, to) => self.place(operation, consumer, *to),
            Request::Position(consumer, offset) => self.stand(operation, consumer, *offset)?,
            Request::Commit(group, offset) => self.commit(operation, *group, *offset),
            Request::Committed(group, isolation, offset) => {
                self.committed(operation, *group, *isolation, *offset)?;
            }
            Request::Beginning(offset) => self.begin_at(*offset)?,
            Request::End(isolation, leader, offset) => {
                self.end_at(operation, (*isolation, *leader), *offset)?;
            }
            Request::Delete(_) => {}
        }
        // A consumer that does nothing more cannot tell two executions apart.
        let (done, next) = known.completions.split_at(self.at + 1);
        if next.first().is_none_or(|(row, ..)| *row > now) {
            for (_, last, _) in done.iter().rev().take_while(|(row, ..)| *row == now) {
                if known.last_use[&last.process] == now {
                    self.state.readers.remove(&last.process);
                }
            }
        }
        Ok(())
    }

    fn complete_after_loss(&mut self, operation: &Operation) -> Step {
        self.make(&UNCLEAN_ELECTION);
        match &operation.request {
            Request::Poll(consumer, _, records) => {
                self.admit(operation, records)?;
                records.iter().try_for_each(|record| self.was_sent(consumer.isolation, record))
            }
            Request::Place(consumer, to) => {
                self.place(operation, consumer, *to);
                Ok(())
            }
            Request::Committed(group, _, Some(offset)) => self.was_committed(*group, *offset),
            _ => Ok(()),
        }
    }

    fn was_sent(&mut self, isolation: IsolationLevel, record: &Record) -> Step {
        let known = self.known;
        let sends = known.invoked(known.by_value.get(&record.value), self.now);
        let is_visible = |id: &usize| {
            let operation = known.writes[*id].operation;
            let is_aborted =
                operation.transaction.is_some() && known.outcome(operation) == Outcome::Fail;
            isolation == ReadUncommitted || !is_aborted
        };
        if sends.iter().rev().any(is_visible) {
            return Ok(());
        }
        self.make_any(&[&log::OLDER_RECORD, &log::UNRECORDED_SEND])
            .ok_or(Impossible::at(record.offset, "no send can have written the record"))
    }

    fn end_at(&mut self, query: &Operation, by: (IsolationLevel, Leader), end: Offset) -> Step {
        let (isolation, leader) = by;
        self.reach(end)?;
        if end < self.least_end(query.invoked, isolation) {
            if leader == Leader::Current {
                return Err(Impossible::at(
                    end,
                    "the log cannot end, since it already had more records",
                ));
            }
            self.make(&FORMER_LEADER);
        } else if end < self.least_end(query.invoked, ReadUncommitted) {
            self.make(&LAST_STABLE_OFFSET);
        } else if end < self.known.told.before(query.invoked) {
            self.make(&HIGH_WATERMARK);
        }
        // The last stable offset is never below the log's start, even if an open transaction began there.
        if isolation == ReadCommitted && self.cut_beyond(end.saturating_sub(1)).is_none() {
            self.log.settle(self.now, end);
        }
        Ok(())
    }

    /// How the transaction of this operation, or else the operation, ends in this execution.
    fn outcome(&self, operation: &Operation) -> Outcome {
        let forced = operation.transaction.and_then(|id| self.state.fates.get(&id));
        forced.copied().unwrap_or_else(|| self.known.outcome(operation))
    }

    /// Gives an outcome to a transaction that has none yet.
    fn force(&mut self, operation: &Operation, outcome: Outcome) {
        if let (Some(id), Outcome::Unknown) = (operation.transaction, self.outcome(operation)) {
            self.state.fates.insert(id, outcome);
        }
    }

    /// Whether no claim of the recorder rules the move out.
    fn may(&self, one: &Move) -> bool {
        one.unless().is_none_or(|claim| self.known.lacks.contains(&claim))
    }

    fn make(&mut self, one: &'static Move) {
        if !self.made.iter().any(|made| std::ptr::eq(*made, one)) {
            self.made.push(one);
        }
    }

    /// Makes the first of these moves that no claim rules out.
    fn make_any(&mut self, all: &[&'static Move]) -> Option<()> {
        let one = all.iter().copied().find(|one| self.may(one))?;
        self.make(one);
        Some(())
    }
}
