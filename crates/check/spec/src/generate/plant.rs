//! Changes answers of a legal history as a faulty cluster or client would.
//!
//! The result is not always illegal: a record that retention may have removed can vanish. [`decide`](crate::decide) says whether it is.

use super::Generated;
use crate::trace::{Ack, Destination, Offset, Operation, Outcome, Record, Request};
use perjury_history::IsolationLevel;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A wrong answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Plant {
    /// A record vanishes from every poll.
    Lost,
    /// One poll passes over a record.
    Skip,
    /// One poll returns a record twice.
    Repeat,
    /// One poll returns two records in the wrong order.
    Swap,
    /// The log has a second copy of a record.
    Duplicate,
    /// The log has a record that nobody sent.
    Phantom,
    /// One poll finds another record at an offset.
    Replaced,
    /// Two records change places in the log.
    Reordered,
    /// A send or a transaction fails, and its records stay.
    Aborted,
    /// A transaction ends without an answer, and one of its records vanishes.
    Torn,
    /// A consumer receives records of a partition that it did not assign.
    Unassigned,
    /// A client is told another committed offset.
    WrongCommit,
    /// A member starts one record later than it should.
    LateStart,
}

impl Plant {
    /// All of them.
    pub const ALL: [Plant; 13] = [
        Plant::Lost,
        Plant::Skip,
        Plant::Repeat,
        Plant::Swap,
        Plant::Duplicate,
        Plant::Phantom,
        Plant::Replaced,
        Plant::Reordered,
        Plant::Aborted,
        Plant::Torn,
        Plant::Unassigned,
        Plant::WrongCommit,
        Plant::LateStart,
    ];
}

/// A value that no producer of the generator reaches.
const UNSENT: i64 = 9_000;

fn pick<T>(random: &mut ChaCha8Rng, all: impl Iterator<Item = T>) -> Option<T> {
    let mut all: Vec<T> = all.collect();
    (!all.is_empty()).then(|| all.swap_remove(random.random_range(0..all.len())))
}

fn polls(operations: &mut [Operation]) -> impl Iterator<Item = &mut Vec<Record>> {
    operations.iter_mut().filter_map(|operation| match &mut operation.request {
        Request::Poll(_, _, records) => Some(records),
        _ => None,
    })
}

/// Whether this send has a record that a poll may have returned as this one.
fn wrote(operation: &Operation, record: Record) -> bool {
    let Request::Send(_, writes) = &operation.request else { return false };
    let is_there = |ack: Ack| ack == Ack::Somewhere || ack == Ack::At(record.offset);
    writes.iter().any(|write| write.value == record.value && is_there(write.ack))
}

impl Generated {
    /// This history with a wrong answer, if it has one of the kind. The seed says which.
    pub fn plant(&self, plant: Plant, seed: u64) -> Option<Generated> {
        let (mut out, random) = (self.clone(), &mut ChaCha8Rng::seed_from_u64(seed));
        let at = random.random_range(0..out.trace.partitions.len());
        let operations = &mut out.trace.partitions[at].operations;
        let record = pick(random, polls(operations).flatten().map(|record| *record))?;
        match plant {
            Plant::Aborted | Plant::Torn => out.end_otherwise(plant, at, record)?,
            Plant::Duplicate | Plant::Phantom => out.append(plant, at, record)?,
            Plant::Unassigned | Plant::WrongCommit | Plant::LateStart => {
                misplace(operations, plant, random)?
            }
            _ => misread(operations, plant, record, random)?,
        }
        (out != *self).then_some(out)
    }

    /// Changes how the send of a record ended.
    fn end_otherwise(&mut self, plant: Plant, at: usize, record: Record) -> Option<()> {
        let mut sends = self.trace.partitions[at].operations.iter();
        let send = sends.find(|send| send.outcome == Outcome::Ok && wrote(send, record))?.clone();
        let all = self.trace.partitions.iter().flat_map(|partition| &partition.operations);
        let is_last =
            all.clone().all(|other| other.process != send.process || other.invoked <= send.invoked);
        if plant == Plant::Torn {
            send.transaction.filter(|_| is_last)?;
            polls(&mut self.trace.partitions[at].operations)
                .for_each(|all| all.retain(|one| one.offset != record.offset));
        }
        let all = self.trace.partitions.iter_mut().flat_map(|partition| &mut partition.operations);
        for share in all.filter(|share| share.invoked == send.invoked) {
            share.outcome = if plant == Plant::Torn { Outcome::Unknown } else { Outcome::Fail };
            if let (Request::Send(_, writes), None) = (&mut share.request, send.transaction) {
                writes.iter_mut().for_each(|write| write.ack = Ack::None);
            }
        }
        Some(())
    }

    /// Gives the log one more record, which the final read returns.
    fn append(&mut self, plant: Plant, at: usize, record: Record) -> Option<()> {
        let operations = &mut self.trace.partitions[at].operations;
        let mut end: Offset = 0;
        for operation in operations.iter_mut().rev().take(2) {
            let (Request::End(_, _, offset) | Request::Position(_, offset)) =
                &mut operation.request
            else {
                return None;
            };
            end = *offset;
            *offset += 1;
        }
        let value = if plant == Plant::Phantom { UNSENT } else { record.value };
        polls(operations).last()?.push(Record { offset: end, value });
        let (.., note) = self.notes.values_mut().next_back()?;
        for figure in ["targets", "reached"] {
            note[figure][format!("t-{at}")] = (end + 1).into();
        }
        Some(())
    }
}

fn misread(
    operations: &mut [Operation],
    plant: Plant,
    record: Record,
    random: &mut ChaCha8Rng,
) -> Option<()> {
    let other = pick(
        random,
        polls(operations).flatten().map(|other| *other).filter(|other| other.value != record.value),
    );
    if plant == Plant::Lost {
        polls(operations).for_each(|all| all.retain(|one| one.offset != record.offset));
        return Some(());
    }
    if let (Plant::Reordered, Some(other)) = (plant, other) {
        for one in polls(operations).flatten() {
            let pair = [(record.offset, other.value), (other.offset, record.value)];
            one.value =
                pair.iter().find(|(offset, _)| *offset == one.offset).map_or(one.value, |to| to.1);
        }
        return Some(());
    }
    let records = pick(random, polls(operations).filter(|all| all.contains(&record)))?;
    let place = records.iter().position(|one| *one == record)?;
    match plant {
        Plant::Skip => drop(records.remove(place)),
        Plant::Repeat => records.insert(place, record),
        Plant::Swap => records.swap(place, place.checked_sub(1)?),
        _ => records[place].value = other?.value,
    }
    Some(())
}

fn misplace(operations: &mut [Operation], plant: Plant, random: &mut ChaCha8Rng) -> Option<()> {
    let fits = |request: &&mut Request| match (plant, &**request) {
        (Plant::Unassigned, Request::Place(by, to)) => {
            by.group == 0 && matches!(to, Destination::Beginning | Destination::Partition)
        }
        (Plant::WrongCommit, Request::Committed(_, IsolationLevel::ReadCommitted, _)) => true,
        (Plant::LateStart, Request::Poll(_, changes, records)) => {
            !changes.is_empty() && records.len() > 1
        }
        _ => false,
    };
    match pick(random, operations.iter_mut().map(|operation| &mut operation.request).filter(fits))?
    {
        Request::Place(_, to) => *to = Destination::Elsewhere,
        Request::Committed(_, _, offset) => {
            let other = offset.unwrap_or(1) + random.random_range(-2..=2);
            *offset = Some(other).filter(|other| *other >= 0);
        }
        Request::Poll(_, _, records) => drop(records.remove(0)),
        _ => return None,
    }
    Some(())
}
