//! Polls, seeks, rebalances and commits in the terms of the specification.

use super::Traces;
use crate::facts::Context;
use crate::observations::{
    Field, Op, Recorder, asked_offsets, is_confirmed, moves, seeks, sought, unsettles,
};
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_history::{KeyId, Kind, MopRef, Process};
use perjury_spec::trace::{
    Change, Consumer, Destination, Group, Leader, Operation, Outcome, Record, Request, Reset,
};
use std::collections::{BTreeMap, BTreeSet};

/// What is known of the consumers so far.
#[derive(Debug, Default)]
pub(super) struct Consumers {
    /// The groups by numbers, and the group of each process.
    numbers: BTreeMap<String, Group>,
    groups: BTreeMap<Option<Process>, String>,
    /// Whether a process last subscribed, or assigned.
    subscribes: BTreeMap<Option<Process>, bool>,
    /// What each process last assigned.
    assigned: BTreeMap<Option<Process>, Vec<KeyId>>,
    /// The processes that have done something.
    met: BTreeSet<Option<Process>>,
    /// After which offset the final read has received nothing.
    read_to: BTreeMap<KeyId, i64>,
}

impl Consumers {
    /// A process may name its group only when it first commits.
    pub(super) fn new(ctx: &Context<'_>) -> Self {
        let mut consumers = Consumers::default();
        for row in ctx.history.rows_that_may_say(Field::Group) {
            if let Some(group) = ctx.history.group(row) {
                consumers.groups.entry(ctx.history.process(row)).or_insert(group);
            }
        }
        consumers
    }

    fn number(&mut self, group: &str) -> Group {
        let next = Group::try_from(self.numbers.len()).unwrap_or(Group::MAX);
        self.numbers
            .get(group)
            .copied()
            .unwrap_or_else(|| *self.numbers.entry(group.into()).or_insert(next))
    }

    fn consumer(&mut self, ctx: &Context<'_>, row: usize) -> Consumer {
        let (history, promises, process) = (ctx.history, ctx.promises, ctx.history.process(row));
        self.groups.extend(history.group(row).map(|group| (process, group)));
        let group = self.groups.get(&process).cloned().unwrap_or_default();
        let subscribes = self.subscribes.get(&process).copied().unwrap_or(promises.subscribes());
        // In Perjury's transactional workloads, consumers outside of transactions use read_committed whatever the header says.
        let is_observer = history.recorder == Recorder::Perjury
            && promises.has_transactions
            && history.op(row) != Op::Txn;
        let level = promises.isolation(history, row).filter(|_| !is_observer);
        Consumer {
            group: self.number(&group),
            isolation: level.unwrap_or(ReadCommitted),
            reset: match promises.config.from_beginning {
                _ if ctx.begins_by_age() => Reset::ByDuration,
                Some(false) => Reset::Latest,
                Some(true) | None => Reset::Earliest,
            },
            commits_itself: (subscribes || !group.is_empty()) && !ctx.has_all_commits(&group),
            is_silent: subscribes && !promises.records_rebalances,
        }
    }

    /// Adds what the operation whose last row this is did with its consumer.
    pub(super) fn add(&mut self, traces: &mut Traces<'_>, row: usize) {
        let (ctx, history) = (traces.ctx, traces.ctx.history);
        let (op, process) = (history.op(row), history.process(row));
        if op == Op::Send && !history.says_at(row, Field::Offsets) {
            return;
        }
        if matches!(op, Op::Assign | Op::Subscribe) && history.kind(row) != Kind::Fail {
            self.subscribes.insert(process, op == Op::Subscribe);
        }
        let consumer = self.consumer(ctx, row);
        let place = |traces: &mut Traces<'_>, to: &dyn Fn(KeyId, &str) -> Option<Destination>| {
            let all: Vec<_> = traces
                .all
                .iter()
                .filter_map(|(id, (name, _))| Some((*id, to(*id, name)?)))
                .collect();
            for (id, to) in all {
                let mut operation = traces.operation(row, Request::Place(consumer, to));
                operation.outcome = if matches!(to, Destination::Anywhere | Destination::Earlier) {
                    Outcome::Ok
                } else {
                    operation.outcome
                };
                traces.push(id, operation);
            }
        };
        // Earlier parts of the history have moved it, and nothing tells rows without a process apart.
        if (self.met.insert(process) && history.first() > 0) || process.is_none() {
            place(traces, &|_, _| Some(Destination::Anywhere));
        }
        let asked = history.start(row).map(Destination::Offset);
        match op {
            Op::Assign => {
                let named = ctx.index.named(row);
                let before = self.assigned.insert(process, named.to_vec()).unwrap_or_default();
                place(traces, &|id, _| assigned(ctx, row, id, &before));
            }
            Op::Subscribe => place(traces, &|_, _| Some(Destination::Partition)),
            Op::Seek | Op::SeekElsewhere if history.kind(row) != Kind::Fail => {
                place(traces, &|_, name| {
                    Some(
                        sought(history, row, name)?
                            .map_or(Destination::Anywhere, Destination::Offset),
                    )
                });
            }
            Op::Poll | Op::Txn | Op::Assigned | Op::Revoked => {
                if asked.is_some() {
                    place(traces, &|_, _| asked);
                }
                self.poll(traces, row, consumer);
            }
            _ => {}
        }
        // An application may go back after a transaction that did not commit.
        if history.kind(row) != Kind::Ok {
            let read: Vec<KeyId> = history.polled(row).map(|all| all.key).collect();
            place(traces, &|id, _| read.contains(&id).then_some(Destination::Earlier));
        }
        if matches!(op, Op::Crash | Op::Restart) || unsettles(op, history.error(row)) {
            place(traces, &|_, _| Some(Destination::Anywhere));
        }
        commit(traces, row, consumer.group);
    }

    fn poll(&mut self, traces: &mut Traces<'_>, row: usize, consumer: Consumer) {
        let (ctx, history) = (traces.ctx, traces.ctx.history);
        let mut changes: BTreeMap<KeyId, Vec<Change>> = BTreeMap::new();
        for one in moves(history, row) {
            let change = if one.assigned { Change::Assigned } else { Change::Revoked };
            let about = traces.all.iter().filter(|(_, (name, _))| one.is_about(name));
            about.for_each(|(id, _)| changes.entry(*id).or_default().push(change));
        }
        let is_final = ctx.around.final_read.as_ref().is_some_and(|read| read.begin < row);
        // Nothing says between which responses of an operation its rebalances were.
        let mut shaken: BTreeMap<KeyId, Vec<Record>> = BTreeMap::new();
        let responses = history
            .mops(row)
            .filter_map(|mop| if let MopRef::Poll(poll) = mop { poll } else { None });
        for group in responses.flat_map(|poll| poll.groups()) {
            let id = group.key;
            if group.is_empty() || !traces.all.contains_key(&id) {
                continue;
            }
            let record = |(offset, value): (Option<i64>, perjury_history::ValueId)| {
                Some(Record { offset: offset.filter(|offset| *offset >= 0)?, value: value.0 })
            };
            let Some(records) = group.iter().map(record).collect::<Option<Vec<Record>>>() else {
                traces.all.remove(&id);
                continue;
            };
            self.read_to.extend(records.last().filter(|_| is_final).map(|last| (id, last.offset)));
            if changes.contains_key(&id) {
                shaken.entry(id).or_default().extend(records);
            } else {
                traces
                    .push(id, traces.operation(row, Request::Poll(consumer, Vec::new(), records)));
            }
        }
        for (id, changes) in changes {
            let records = shaken.remove(&id).unwrap_or_default();
            traces.push(id, traces.operation(row, Request::Poll(consumer, changes, records)));
        }
    }

    /// Adds the answers about committed offsets, and how far the final read came.
    pub(super) fn add_answers(&mut self, traces: &mut Traces<'_>) {
        let ctx = traces.ctx;
        for answer in &ctx.observed().committed {
            let level = ctx.promises.isolation(ctx.history, answer.row).unwrap_or(ReadUncommitted);
            let request = Request::Committed(self.number(&answer.at.0), level, answer.offset);
            traces.tell(&answer.at.1, (answer.invoked, answer.row), request);
        }
        let Some(read) = ctx.around.final_read.as_ref().filter(|read| read.completed) else {
            return;
        };
        let (group, reset) = (Group::MAX, Reset::Earliest);
        let reader = Consumer {
            group,
            isolation: ReadCommitted,
            reset,
            commits_itself: false,
            is_silent: false,
        };
        for (name, reached) in &read.reached {
            let Some(id) = ctx.key_named(name) else { continue };
            traces.tell(
                name,
                (read.begin, read.end),
                Request::End(ReadUncommitted, Leader::Current, *reached),
            );
            // An open transaction may have held a read_committed consumer back.
            if ctx.promises.hides_uncommitted {
                continue;
            }
            let from = self
                .read_to
                .get(&id)
                .map_or(Destination::Beginning, |last| Destination::Offset(last.saturating_add(1)));
            for request in [Request::Place(reader, from), Request::Position(reader, *reached)] {
                let (process, invoked, completed) = (u32::MAX - 1, read.end, Some(read.end));
                traces.push(
                    id,
                    Operation {
                        process,
                        invoked,
                        completed,
                        outcome: Outcome::Ok,
                        transaction: None,
                        request,
                    },
                );
            }
        }
    }
}

/// Where the assign of this row moves a consumer that had these topic-partitions before, if anywhere.
fn assigned(ctx: &Context<'_>, row: usize, id: KeyId, before: &[KeyId]) -> Option<Destination> {
    let history = ctx.history;
    let is_own = history.recorder == Recorder::Perjury;
    match history.start(row) {
        _ if !ctx.index.named(row).contains(&id) => Some(Destination::Elsewhere),
        Some(offset) => Some(Destination::Offset(offset)),
        None if seeks(history, row) => Some(Destination::Beginning),
        // Java's consumer keeps its position, and so do Perjury's. These choose where they start, and do not record it.
        None if before.contains(&id) && (is_own || history.uses_java()) => None,
        None if is_own => Some(Destination::Anywhere),
        None => Some(Destination::Partition),
    }
}

/// Adds the offsets that the operation of this row commits.
fn commit(traces: &mut Traces<'_>, row: usize, group: Group) {
    let (ctx, history) = (traces.ctx, traces.ctx.history);
    for (name, offset) in asked_offsets(history, row).into_iter().flat_map(|all| all.iter()) {
        let mut commit = traces.effect(row, Request::Commit(group, offset));
        if history.kind(row) == Kind::Ok && !is_confirmed(history, row) {
            commit.outcome = Outcome::Unknown;
        }
        ctx.key_named(name).into_iter().for_each(|id| traces.push(id, commit.clone()));
    }
}
