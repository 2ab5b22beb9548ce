//! Follows the obvious execution of a partition, in linear time and without keeping its operations.
//!
//! In that execution every record is where its acknowledgement or a poll shows it, nothing is removed, a transaction without an outcome
//! aborts, and a commit is stored when it completes. It needs nothing that a [`Topic`](crate::trace::Topic) permits. If it gives all
//! answers, the search would find an execution too. If it does not, that proves nothing, and the search has to decide.

mod consumers;
mod log;
#[cfg(test)]
mod tests;

use self::consumers::Consumers;
use self::log::Log;
use crate::trace::{Leader, Offset, Operation, Request, Row};
use crate::window::Window;
use perjury_history::{Claim, IsolationLevel};
use std::collections::BTreeSet;

/// An answer about where a log ends.
#[derive(Debug, Clone, Copy)]
struct End {
    invoked: Row,
    completed: Row,
    isolation: IsolationLevel,
    leader: Leader,
    offset: Offset,
}

/// The obvious execution of one partition so far. It keeps 32 bytes for each offset, and nothing for a poll that continues the last one.
#[derive(Debug)]
pub struct Replay {
    log: Log,
    consumers: Consumers,
    ends: Vec<End>,
    beginnings: Vec<Offset>,
}

impl Replay {
    /// For a log that is expected to have about this many records, from this offset on, and a recorder that lacks these claims.
    pub fn new(first: Offset, records: usize, lacks: BTreeSet<Claim>) -> Self {
        let (log, consumers) = (Log::new(first, records), Consumers::new(lacks));
        Replay { log, consumers, ends: Vec::new(), beginnings: Vec::new() }
    }

    /// Adds an operation. Those of one consumer must come in the order of their completions, and the shares of a transaction must be
    /// of one process that does nothing else between them. Otherwise any order will do.
    pub fn add(&mut self, operation: &Operation) {
        let (log, invoked) = (&mut self.log, operation.invoked);
        if operation.completed.unwrap_or(0).max(invoked) >= log::ROWS_MAX {
            return log.give_up();
        }
        match (&operation.request, operation.completed) {
            (Request::Send(producer, writes), _) => {
                log.send(operation, *producer, writes, self.consumers.read_in(operation));
            }
            (Request::Delete(_), _) => log.give_up(),
            (_, None) => {}
            (&Request::End(isolation, leader, offset), Some(completed)) => {
                self.ends.push(End { invoked, completed, isolation, leader, offset });
            }
            (&Request::Beginning(offset), Some(completed)) => {
                self.beginnings.push(offset);
                self.reach(completed, offset);
            }
            (request, Some(completed)) => {
                self.consumers.add(log, operation, completed);
                if let Request::Position(_, offset) = *request {
                    self.reach(completed, offset);
                }
            }
        }
    }

    /// The log has come to this offset by this row.
    fn reach(&mut self, completed: Row, offset: Offset) {
        let (isolation, leader) = (IsolationLevel::ReadUncommitted, Leader::Any);
        self.ends.push(End { invoked: completed, completed, isolation, leader, offset });
    }

    /// Whether the execution gives all the answers.
    ///
    /// # Errors
    /// If it does not: windows around the first offsets at which it fails.
    pub fn finish(self) -> Result<(), Vec<Window>> {
        let Replay { mut log, consumers, ends, beginnings } = self;
        log.place_the_rest();
        for end in &ends {
            log.reach(end.completed, end.offset, end.isolation);
        }
        log.verify();
        for end in ends.iter().filter(|end| end.leader == Leader::Current) {
            if !log.may_end_at(end.invoked, end.offset, end.isolation) {
                log.fail_to_read(end.offset);
            }
        }
        let is_first = |at: &Offset| log.lowest_start(*at, IsolationLevel::ReadUncommitted) == 0;
        if !beginnings.iter().all(is_first) {
            log.give_up();
        }
        consumers.verify(&mut log);
        log.finish()
    }
}
