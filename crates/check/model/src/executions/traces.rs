//! The history in the terms of the specification.
//!
//! A trace is definite, and a history leaves things unsaid. So it has several [`Reading`]s, and none decides anything by a guess.

use crate::logs::Logs;
use crate::records::Records;
use crate::rows::{Field, HIGH_WATERMARK, LAST_STABLE, Op};
use crate::settings::promises::Promises;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_history::{Acks, Claim, KeyId, Kind, Process};
use perjury_spec::trace::{Ack, Leader, Operation, Outcome, Partition, Request, Topic};
use perjury_spec::{Replay, Window};
use std::collections::BTreeSet;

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

/// What becomes of the operations on a topic-partition.
pub(super) enum Sink {
    Whole(Partition),
    Replay(Box<Replay>),
    Windows(Vec<Window>),
}

impl Sink {
    /// The traces that it keeps.
    pub(super) fn partitions(&mut self) -> Vec<&mut Partition> {
        match self {
            Sink::Whole(partition) => vec![partition],
            Sink::Replay(_) => Vec::new(),
            Sink::Windows(all) => all.iter_mut().map(|window| &mut window.partition).collect(),
        }
    }
}

/// The trace of one topic-partition, while it is written.
pub(super) struct Draft {
    pub(super) name: String,
    pub(super) sink: Sink,
    /// The claims that may not hold for it.
    pub(super) doubted: BTreeSet<Claim>,
}

/// The traces of some topic-partitions, while they are written.
pub(super) struct Traces<'c> {
    pub(super) ctx: &'c Logs<'c>,
    pub(super) reading: Reading,
    pub(super) begins_by_age: bool,
    /// By their ids. One that turns out to be beyond the specification is taken out.
    all: Vec<Option<Box<Draft>>>,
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
pub(super) fn first_cut(ctx: &Logs<'_>, id: KeyId, promises: &Promises) -> usize {
    let is_by_fault =
        promises.config.unclean_leader_election != Some(true) && !ctx.clocks.are_several;
    is_by_fault.then(|| ctx.first_harm(id)).flatten().unwrap_or(0)
}

/// Says from when a log may be cut, and from when one replica serves it. What comes after its last operation explains nothing.
pub(super) fn note_faults(ctx: &Logs<'_>, (id, name): (KeyId, &str), partition: &mut Partition) {
    let (around, ends) =
        (ctx.around, partition.operations.iter().map(|one| one.completed.unwrap_or(one.invoked)));
    let last = ends.chain(around.final_read.as_ref().map(|read| read.end)).max().unwrap_or(0);
    partition.topic.lossy_from =
        ctx.may_be_cut(Some(id), last).then(|| first_cut(ctx, id, ctx.promises));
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
    let leaves_open = || match promises.atomic(history.op(row)) {
        true => may_commit() && promises.leaves_commit_open(history, row),
        false => promises.leaves_open(history, row),
    };
    match history.kind(row) {
        Kind::Ok => Outcome::Ok,
        Kind::Fail if !leaves_open() => Outcome::Fail,
        _ => Outcome::Unknown,
    }
}

impl<'c> Traces<'c> {
    pub(super) fn new(
        ctx: &'c Logs<'c>,
        reading: Reading,
        sinks: impl Iterator<Item = (KeyId, Sink)>,
    ) -> Self {
        let mut all = Vec::from_iter((0..ctx.index.keys_len()).map(|_| None));
        for (id, sink) in sinks {
            all[id.index()] =
                Some(Box::new(Draft { name: ctx.key(id), sink, doubted: BTreeSet::new() }));
        }
        Traces { ctx, reading, begins_by_age: ctx.begins_by_age(), all }
    }

    pub(super) fn keys(&self) -> Vec<KeyId> {
        (0..).zip(&self.all).filter(|(_, draft)| draft.is_some()).map(|(id, _)| KeyId(id)).collect()
    }

    pub(super) fn into_drafts(self) -> impl Iterator<Item = (KeyId, Draft)> {
        (0..).zip(self.all).filter_map(|(id, draft)| Some((KeyId(id), *draft?)))
    }

    /// The name of a topic-partition, if its trace is among these.
    #[inline]
    pub(super) fn name(&self, id: KeyId) -> Option<&str> {
        self.all[id.index()].as_ref().map(|draft| draft.name.as_str())
    }

    /// The operations on a topic-partition so far, if all are kept.
    pub(super) fn operations(&self, id: KeyId) -> &[Operation] {
        match self.all[id.index()].as_deref() {
            Some(Draft { sink: Sink::Whole(partition), .. }) => &partition.operations,
            _ => &[],
        }
    }

    /// The specification has no words for what happened on this topic-partition.
    pub(super) fn give_up(&mut self, id: KeyId) {
        self.all[id.index()] = None;
    }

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

    /// Notes that a claim may not hold for a topic-partition.
    pub(super) fn doubt(&mut self, id: KeyId, claim: Claim) {
        if let Some(draft) = &mut self.all[id.index()] {
            draft.doubted.insert(claim);
        }
    }

    pub(super) fn push(&mut self, id: KeyId, operation: &Operation) {
        let history = self.ctx.history;
        let lacks_invocation = |row: usize| {
            history.pair(row).is_none() && matches!(history.op(row), Op::Send | Op::Poll | Op::Txn)
        };
        if self.reading == Reading::Lenient && operation.completed.is_some_and(lacks_invocation) {
            return self.give_up(id);
        }
        match self.all[id.index()].as_mut().map(|draft| &mut draft.sink) {
            Some(Sink::Whole(partition)) => partition.operations.push(operation.clone()),
            Some(Sink::Replay(replay)) => replay.add(operation),
            Some(Sink::Windows(all)) => all.iter_mut().for_each(|window| window.add(operation)),
            None => {}
        }
    }

    /// Adds an answer that was given at some time from one row to another.
    pub(super) fn tell(&mut self, name: &str, (invoked, row): (usize, usize), request: Request) {
        let Some(id) = self.ctx.key_named(name) else { return };
        let (process, completed, outcome) = (u32::MAX, Some(row), Outcome::Ok);
        self.push(
            id,
            &Operation { process, invoked, completed, outcome, transaction: None, request },
        );
    }

    /// Adds what is known of where logs begin and end.
    pub(super) fn add_bounds(&mut self) {
        let ctx = self.ctx;
        for ends in &ctx.ends {
            let rows = (ends.invoked, ends.row);
            let leader = |figure: usize| {
                let end = ctx.key_named(&ends.key).zip(ends.figures[figure]);
                let sent = end.and_then(|(id, end)| ctx.first_sent_from(id, end));
                let request = ends.request_of(figure).lacking(sent);
                let former = ctx.around.shown_former_leader(ctx.history, &ends.key, request);
                former.map_or(Leader::Current, |_| Leader::Any)
            };
            let own = match ctx.promises.isolation(ctx.history, ends.row) {
                Some(level) => (level, leader(0)),
                None if self.reading == Reading::Strict || !ctx.promises.has_transactions => {
                    (ReadCommitted, leader(0))
                }
                // An end of either level says only that the log is at least so long.
                None => (ReadUncommitted, Leader::Any),
            };
            let figures = [
                (0, own),
                (HIGH_WATERMARK, (ReadUncommitted, leader(HIGH_WATERMARK))),
                (LAST_STABLE, (ReadCommitted, leader(LAST_STABLE))),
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
                &Operation {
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
