//! The history in the terms of the specification.
//!
//! A trace is definite, and a history leaves things unsaid. So it has several [`Reading`]s, and none decides anything by a guess.

use crate::logs::Logs;
use crate::records::Records;
use crate::rows::{Field, HIGH_WATERMARK, LAST_STABLE, Op};
use crate::settings::promises::Promises;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_history::{Acks, Claim, KeyId, Kind, Process};
use perjury_spec::trace::{
    Ack, Destination, Leader, Operation, Outcome, Partition, Request, Topic, Trace,
};
use std::collections::{BTreeMap, BTreeSet};

/// How to fill in what a history does not say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// With what permits least, so that an execution of the trace is one of the history. A consumer without a stated
    /// `auto.offset.reset` starts at the beginning.
    Strict,
    /// The same, but with either value for `auto.offset.reset` and `isolation.level` where they are not stated. An execution shows that
    /// one of them has to be.
    Unstated,
    /// With what permits most, so that the history has no execution if the trace has none. That consumer starts anywhere.
    Lenient,
}

/// The traces of some topic-partitions, while they are written.
pub(super) struct Traces<'c> {
    pub(super) ctx: &'c Logs<'c>,
    pub(super) reading: Reading,
    /// Each with its name. One that turns out to be beyond the specification is taken out.
    pub(super) all: BTreeMap<KeyId, (String, Trace)>,
}

pub(super) fn topic(ctx: &Logs<'_>, id: KeyId, name: &str) -> Topic {
    let (promises, config) = (ctx.promises, &ctx.promises.config);
    let retention = promises.retention_of(|| (name.to_owned(), (0, usize::MAX)));
    let has_lasted = |ms: u64| ctx.around.end.is_some_and(|ns| ns / 1_000_000 >= ms.cast_signed());
    Topic {
        compacted: config.compacted == Some(true) && promises.is_compacted(name),
        ages: promises.expires && retention.age().is_some(),
        keeps: retention.records_kept(),
        // `note_faults` sets these once the operations are known.
        lossy_from: None,
        steady_from: None,
        // Members keep their group's offsets.
        offsets_expire: config.offsets_retention_ms.is_some_and(has_lasted)
            && !promises.subscribes()
            && ctx.observed().accepted.len() < 2,
        // A consumer may seek beyond it.
        ends_by: (ctx.unrecorded_sends().is_none() && !ctx.seeks().any(name, 0..usize::MAX))
            .then(|| ctx.end_of(id))
            .flatten(),
    }
}

/// The row before which a log that may be cut under these promises was whole.
pub(super) fn first_cut(ctx: &Logs<'_>, promises: &Promises) -> usize {
    let is_by_fault =
        promises.config.unclean_leader_election != Some(true) && !ctx.clocks.are_several;
    promises.risks.first.filter(|_| is_by_fault).unwrap_or(0)
}

/// Says from when a log may be cut, and from when one replica serves it. What comes after its last operation explains nothing.
pub(super) fn note_faults(ctx: &Logs<'_>, (id, name): (KeyId, &str), partition: &mut Partition) {
    let (around, ends) =
        (ctx.around, partition.operations.iter().map(|one| one.completed.unwrap_or(one.invoked)));
    let last = ends.chain(around.final_read.as_ref().map(|read| read.end)).max().unwrap_or(0);
    partition.topic.lossy_from =
        ctx.may_be_cut(Some(id), last).then(|| first_cut(ctx, ctx.promises));
    // Leaders stay while there is no fault, and during the final read. A follower deletes on its own.
    let is_steady = around.is_steady(ctx.history, name, ctx.first_use(id).min(last), last);
    let from = is_steady.then_some(0).or(around.final_read.as_ref().map(|read| read.begin));
    partition.topic.steady_from = from.filter(|_| !ctx.promises.reads_from_followers());
}

pub(super) fn lacks(ctx: &Logs<'_>) -> BTreeSet<Claim> {
    let history = ctx.history;
    let is_lacking = |claim: &Claim| match claim {
        Claim::UniqueValues => !history.claims.has(*claim),
        Claim::AllSeeks | Claim::AllPolls => history.lacks_amid(*claim),
        _ => history.lacks(*claim),
    };
    Claim::ALL.iter().copied().filter(is_lacking).collect()
}

/// Leaves out the assigns of other topic-partitions to a consumer that has no business here before or after.
pub(super) fn drop_absences(ctx: &Logs<'_>, partition: &mut Partition) {
    let mut kept = vec![true; partition.operations.len()];
    let ended = |row: Option<usize>, op: Op, kind: Kind| {
        row.is_some_and(|row| ctx.history.op(row) == op && ctx.history.kind(row) == kind)
    };
    // For each process, whether it was here since its last assign, and else the assigns that matter if it comes.
    let mut stints: BTreeMap<u32, (bool, Vec<usize>)> = BTreeMap::new();
    for (at, one) in partition.operations.iter().enumerate() {
        let (was_here, assigns) = stints.entry(one.process).or_default();
        let is_elsewhere = matches!(one.request, Request::Place(_, Destination::Elsewhere));
        kept[at] = *was_here || !is_elsewhere;
        if ended(one.completed, Op::Assign, Kind::Ok) {
            *was_here = false;
            assigns.clear();
        }
        if is_elsewhere {
            assigns.push(at);
        } else if !ended(one.completed, Op::Crash, Kind::Info) {
            *was_here = true;
            assigns.drain(..).for_each(|at| kept[at] = true);
        }
    }
    let mut kept = kept.into_iter();
    partition.operations.retain(|_| kept.next() == Some(true));
}

/// A log that had an end before the first send, or begins with a record that nobody sent, was not empty, unless the recorder insists.
pub(super) fn note_older_records(ctx: &Logs<'_>, partition: &mut Partition) {
    let sends = partition.operations.iter().filter(|one| matches!(one.request, Request::Send(..)));
    let first = sends.map(|send| send.invoked).min();
    let shows =
        |one: &Operation| matches!(one.request, Request::End(_, _, 1..)) && one.completed < first;
    let begins_older = || {
        let lowest = partition.records().min_by_key(|record| record.offset);
        lowest.filter(|_| first.is_some()).is_some_and(|lowest| {
            let is_before = |ack: Ack| matches!(ack, Ack::At(offset) if offset <= lowest.offset);
            !partition
                .writes()
                .any(|(_, write)| write.value == lowest.value || is_before(write.ack))
        })
    };
    if !ctx.history.claims.states(Claim::StartedEmpty)
        && (partition.operations.iter().any(shows) || begins_older())
    {
        partition.lacks.insert(Claim::StartedEmpty);
    }
}

/// How the operation whose last row this is ended. Some errors say nothing of whether it took effect, although a recorder calls them failures.
pub fn outcome(ctx: &Records<'_>, row: usize) -> Outcome {
    let (history, promises) = (ctx.history, ctx.promises);
    // A recorder whose failures are definite says when a commit was invoked.
    let may_commit =
        || !history.claims.has(Claim::DefiniteFailures) || history.says_at(row, Field::CommitAt);
    let leaves_open = |error| {
        if promises.atomic(history.op(row)) {
            may_commit() && (promises.leaves_open(error) || error.leaves_commit_open())
        } else {
            promises.leaves_open(error)
        }
    };
    match history.kind(row) {
        Kind::Ok => Outcome::Ok,
        Kind::Fail if !history.error(row).is_some_and(leaves_open) => Outcome::Fail,
        _ => Outcome::Unknown,
    }
}

impl Traces<'_> {
    /// The operation whose last row this is, with a request. One without an invocation may have begun at any time.
    pub(super) fn operation(&self, row: usize, request: Request) -> Operation {
        let (history, promises) = (self.ctx.history, self.ctx.promises);
        let is_open = history.kind(row) == Kind::Invoke;
        // Whatever the header says, a transaction waits for all in-sync replicas.
        let is_atomic = matches!(history.op(row), Op::Send | Op::Poll | Op::Txn)
            && promises.atomic(history.op(row))
            && history.acks(row).is_none_or(|acks| acks == Acks::All);
        Operation {
            process: if let Some(Process::Client(process)) = history.process(row) {
                process
            } else {
                u32::MAX
            },
            invoked: if is_open { row } else { history.pair(row).unwrap_or_default() },
            completed: (!is_open).then_some(row),
            outcome: outcome(self.ctx, row),
            transaction: is_atomic.then_some(row),
            request,
        }
    }

    /// The same, but a transaction without an answer has committed by the time at which a record of it was read, in whichever partition.
    pub(super) fn effect(&self, row: usize, request: Request) -> Operation {
        let operation = self.operation(row, request);
        let is_open = operation.transaction.is_some()
            && operation.outcome == Outcome::Unknown
            && operation.completed.is_some();
        match is_open.then(|| self.ctx.index.taken_by(row)).flatten() {
            Some(shown) => {
                Operation { outcome: Outcome::Ok, completed: Some(shown.max(row)), ..operation }
            }
            None => operation,
        }
    }

    /// Notes that a claim may not hold for any of the topic-partitions.
    pub(super) fn doubt(&mut self, claim: Claim) {
        for (_, trace) in self.all.values_mut() {
            trace.partitions[0].lacks.insert(claim);
        }
    }

    pub(super) fn push(&mut self, id: KeyId, operation: Operation) {
        if let Some((_, trace)) = self.all.get_mut(&id) {
            trace.partitions[0].operations.push(operation);
        }
    }

    /// Adds an answer that was given at some time from one row to another.
    pub(super) fn tell(&mut self, name: &str, (invoked, row): (usize, usize), request: Request) {
        let Some(id) = self.ctx.key_named(name) else { return };
        let (process, completed, outcome) = (u32::MAX, Some(row), Outcome::Ok);
        self.push(
            id,
            Operation { process, invoked, completed, outcome, transaction: None, request },
        );
    }

    /// Adds what is known of where logs begin and end.
    pub(super) fn add_bounds(&mut self) {
        let ctx = self.ctx;
        for ends in &ctx.ends {
            let rows = (ends.invoked, ends.row);
            let may_be_former =
                ctx.around.shows_failover(ctx.history, &ends.key, ends.invoked, ends.row);
            let leader = if may_be_former { Leader::Any } else { Leader::Current };
            let own = match ctx.promises.isolation(ctx.history, ends.row) {
                Some(level) => (level, leader),
                None if self.reading == Reading::Strict || !ctx.promises.has_transactions => {
                    (ReadCommitted, leader)
                }
                // An end of either level says only that the log is at least so long.
                None => (ReadUncommitted, Leader::Any),
            };
            let figures = [
                (0, own),
                (HIGH_WATERMARK, (ReadUncommitted, leader)),
                (LAST_STABLE, (ReadCommitted, leader)),
            ];
            let told = figures.into_iter().filter_map(|(figure, (level, leader))| {
                Some(Request::End(level, leader, ends.figures[figure]?))
            });
            told.chain(ends.beginning.map(Request::Beginning))
                .for_each(|one| self.tell(&ends.key, rows, one));
        }
        // Only those of the final read are known to be requested after its last poll.
        let last = ctx.around.final_read.iter().map(|read| (read.end, read.end, &read.beginnings));
        let told = ctx.around.beginnings.iter().map(|(row, all)| (0, *row, all));
        for (since, row, offsets) in told.chain(last) {
            for (name, at) in offsets {
                self.tell(name, (since, row), Request::Beginning(*at));
            }
        }
        for deletion in &ctx.deletions {
            let Some(id) = ctx.key_named(&deletion.key) else { continue };
            let (invoked, completed, request) =
                (deletion.invoked, deletion.ended, Request::Delete(deletion.below));
            // A follower may still serve what its leader has deleted.
            let is_done = completed.is_some() && !ctx.promises.reads_from_followers();
            let outcome = if is_done { Outcome::Ok } else { Outcome::Unknown };
            self.push(
                id,
                Operation {
                    process: u32::MAX,
                    invoked,
                    completed,
                    outcome,
                    transaction: None,
                    request,
                },
            );
        }
    }
}
