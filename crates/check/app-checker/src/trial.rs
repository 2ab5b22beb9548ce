//! What is known of one trial. The recorder builds it as it goes, and a check from the rows.

use crate::entry::{End, Entry, Input, Part, Strike};
use crate::point::{Action, Failure, Point, When};
use perjury_history::wire::{Offsets, Request};

/// The index of a row, and its time in nanoseconds.
pub(crate) type At = (u64, i64);

/// A request of the application, with its fate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exchange {
    /// Its row and its time.
    pub at: At,
    /// The process that sent it.
    pub process: u32,
    /// What it says.
    pub request: Request,
    /// The row and the time of its answer, and whether that was a success; absent if it never arrived.
    pub answer: Option<(At, bool)>,
}

impl Exchange {
    /// Whether the broker accepted it.
    pub fn is_ok(&self) -> bool {
        self.answer.is_some_and(|(_, is_ok)| is_ok)
    }

    /// The offsets that it commits.
    pub fn commits(&self) -> Option<&Offsets> {
        match &self.request {
            Request::Commit { offsets, .. } => Some(offsets),
            _ => None,
        }
    }
}

/// One trial.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trial {
    /// Its number in the history, from 1.
    pub number: u32,
    /// Its crash point; absent in a rehearsal.
    pub point: Option<Point>,
    /// Whether the timeouts of dead processes were skipped.
    pub shortcuts: bool,
    /// When it began, in nanoseconds.
    pub began: i64,
    /// Whether it repeats one in which the application stopped working, while no other trial runs.
    pub is_alone: bool,
    /// How many of the inputs were fed when its crash point was first reached, and where that was.
    pub reached: Option<(usize, At)>,
    /// The records for which effects are due, in the order in which they were fed.
    pub inputs: Vec<Input>,
    /// The others: those that were aborted, and those that wait in a join.
    pub others: Vec<Input>,
    /// The state of a rehearsal before its last records.
    pub settled: Option<Vec<u32>>,
    /// Where the first of them were fed.
    pub first_fed: Option<At>,
    /// The position among the inputs of the first that was fed after all faults, and where.
    pub last_fed: Option<(usize, At)>,
    /// The requests. Of the fetches, only each process's first for a partition after each assignment.
    pub exchanges: Vec<Exchange>,
    /// The faults, each with its process.
    pub strikes: Vec<(At, u32, Strike)>,
    /// The processes that ended by themselves, and how.
    pub exits: Vec<(At, u32, String)>,
    /// How it ended, and where; absent if the history ends before.
    pub end: Option<(At, End)>,
}

impl Trial {
    /// Takes note of an entry.
    pub fn push(&mut self, at: At, entry: Entry) {
        match entry {
            Entry::Trial { point, shortcuts, alone } => {
                (self.point, self.began) = (point, at.1);
                (self.shortcuts, self.is_alone) = (shortcuts, alone);
            }
            Entry::Exited { process, how } => self.exits.push((at, process, how)),
            Entry::Fed { records, last } => {
                self.first_fed.get_or_insert(at);
                if last {
                    self.last_fed.get_or_insert((self.inputs.len(), at));
                }
                for record in records {
                    match record.part {
                        Part::Plain | Part::Retried => self.inputs.push(record),
                        Part::Waiting | Part::Aborted => self.others.push(record),
                    }
                }
            }
            Entry::Settled { state } => self.settled = Some(state),
            Entry::Reached {} => self.reached = self.reached.or(Some((self.inputs.len(), at))),
            Entry::Struck { process, strike } => self.strikes.push((at, process, strike)),
            Entry::Ended(end) => self.end = Some((at, end)),
            Entry::Started { .. } | Entry::Planned { .. } => {}
        }
    }

    /// How it ended.
    pub fn ended(&self) -> Option<&End> {
        self.end.as_ref().map(|(_, end)| end)
    }

    /// Whether it came to rest.
    pub fn is_over(&self) -> bool {
        self.ended().is_some_and(|end| end.trouble.is_none())
    }

    /// The action of its crash point.
    pub fn action(&self) -> Option<Action> {
        self.point.as_ref()?.action
    }

    /// The failure of its crash point.
    pub fn failure(&self) -> Option<Failure> {
        self.point.as_ref()?.failure
    }

    /// The moment of its crash point.
    pub fn when(&self) -> Option<&When> {
        self.point.as_ref().map(|point| &point.when)
    }

    /// Whether its crash point was reached.
    pub fn is_reached(&self) -> bool {
        self.reached.is_some()
    }

    /// Where this was first done to a process.
    pub(crate) fn struck(&self, wanted: Strike) -> Option<At> {
        self.strikes.iter().find(|(.., strike)| *strike == wanted).map(|(at, ..)| *at)
    }

    /// Without what explains nothing: the ends of processes before the crash point, and the restart that follows the wait for missing results.
    pub(crate) fn of_fault(&self) -> Trial {
        let mut trial = self.clone();
        if let Some((_, reached)) = self.reached {
            trial.strikes.retain(|(at, ..)| *at > reached);
            trial.exits.retain(|(at, ..)| *at > reached);
        }
        let has_waited = self.ended().is_some_and(|end| end.waited_ms.is_some());
        let restart =
            self.strikes.iter().rfind(|(.., strike)| has_waited && *strike == Strike::Restart);
        if let Some((restart, ..)) = restart {
            trial.exchanges.retain(|one| one.at < *restart);
            trial.strikes.retain(|(at, ..)| at < restart);
        }
        trial
    }

    /// Its requests.
    pub fn requests(&self) -> impl Iterator<Item = &Request> {
        self.exchanges.iter().map(|exchange| &exchange.request)
    }

    /// The fetches with which processes began to read a topic-partition, with their offsets.
    pub fn starts<'t>(&'t self, key: &str) -> impl Iterator<Item = (&'t Exchange, i64)> {
        self.exchanges.iter().filter_map(move |exchange| match &exchange.request {
            Request::Fetch { offsets } => Some((exchange, *offsets.get(key)?)),
            _ => None,
        })
    }

    /// The transactional ids that a process has used, or with `None` that any has.
    pub fn transactional_ids(&self, process: Option<u32>) -> impl Iterator<Item = &str> {
        let own = self
            .exchanges
            .iter()
            .filter(move |one| process.is_none_or(|process| one.process == process));
        own.filter_map(|exchange| match &exchange.request {
            Request::InitProducerId { transactional_id, .. } => Some(transactional_id.as_str()),
            _ => None,
        })
    }
}
