//! Polls, seeks, rebalances and commits in the terms of the specification.

use super::traces::{Reading, Traces};
use crate::consumers::expiry::unknown_members;
use crate::consumers::positions::is_unanswered;
use crate::logs::Logs;
use crate::logs::ends::reaches_target;
use crate::rows::{
    Field, Op, Recorder, asked_offsets, has_failed, is_confirmed, moves, seeks, sought, unsettles,
};
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_history::{Claim, KeyId, Kind, MopRef, Process};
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
    /// Of which of these it has received records.
    received: BTreeMap<Option<Process>, BTreeSet<KeyId>>,
    /// The last row of each process that has done something.
    met: BTreeMap<Option<Process>, usize>,
    /// The last row in which each process named its group, or its consumer.
    named: BTreeMap<Option<Process>, [Option<usize>; 2]>,
    /// The groups that have members, commits or look-ups.
    active: BTreeSet<String>,
    /// After which offset the final read has received nothing.
    read_to: BTreeMap<KeyId, i64>,
}

impl Consumers {
    /// A process may name its group only when it first commits.
    pub(super) fn new(ctx: &Logs<'_>) -> Self {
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

    fn consumer(&mut self, traces: &Traces<'_>, row: usize) -> Consumer {
        let (ctx, is_lenient) = (traces.ctx, traces.reading == Reading::Lenient);
        let (history, promises, process) = (ctx.history, ctx.promises, ctx.history.process(row));
        self.groups.extend(history.group(row).map(|group| (process, group)));
        let group = self.groups.get(&process).cloned().unwrap_or_default();
        let subscribes = self.subscribes.get(&process).copied().unwrap_or(promises.subscribes());
        // In Perjury's transactional workloads, consumers outside of transactions use read_committed whatever the header says, unless they name a level.
        let is_observer = history.recorder == Recorder::Perjury
            && promises.has_transactions
            && history.op(row) != Op::Txn
            && !history.says_at(row, Field::Isolation);
        let level = promises.isolation(history, row).filter(|_| !is_observer);
        let is_strict = traces.reading == Reading::Strict;
        let isolation =
            level.unwrap_or(if is_strict || is_observer { ReadCommitted } else { ReadUncommitted });
        let reset = match promises.config.from_beginning {
            _ if ctx.begins_by_age() => Reset::Anywhere,
            Some(false) => Reset::Latest,
            None if !is_strict => Reset::Either,
            Some(true) | None => Reset::Earliest,
        };
        Consumer {
            commits_itself: (subscribes || !group.is_empty()) && !ctx.has_all_commits(&group),
            is_silent: subscribes && !promises.records_rebalances,
            // The header's level is a default, and a consumer may have the stricter one.
            may_hide: level.is_none() || (is_lenient && !history.says_at(row, Field::Isolation)),
            ..Consumer::new(self.number(&group), isolation, reset)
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
        let consumer = self.consumer(traces, row);
        let place = |traces: &mut Traces<'_>, to: &dyn Fn(KeyId, &str) -> Option<Destination>| {
            place(traces, (row, consumer), to);
        };
        // Earlier parts of the history have moved it, and nothing tells rows without a process apart.
        let before = self.met.insert(process, row);
        if (before.is_none() && history.first() > 0) || process.is_none() {
            place(traces, &|_, _| Some(Destination::Anywhere));
        } else if before.is_some_and(|before| is_unanswered(history, before)) {
            place(traces, &|_, _| Some(Destination::Later));
        }
        let is_lenient = traces.reading == Reading::Lenient;
        if is_lenient {
            let unplaced = self.unplaced(traces, row);
            if !unplaced.is_empty() {
                place(traces, &|id, _| unplaced.contains(&id).then_some(Destination::Anywhere));
            }
        }
        let asked = history.start(row).map(Destination::Offset);
        match op {
            Op::Assign => {
                let named = ctx.index.named(row);
                let before = self.assigned.insert(process, named.to_vec()).unwrap_or_default();
                // Perjury's consumers have a position only once they have received a record.
                let received = self.received.entry(process).or_default();
                received.retain(|id| named.contains(id));
                let is_own = history.recorder == Recorder::Perjury;
                let before = if is_own { Vec::from_iter(received.iter().copied()) } else { before };
                let is_meant = |to: &Destination| !is_lenient || *to != Destination::Elsewhere;
                place(traces, &|id, _| assigned(ctx, row, id, &before).filter(is_meant));
            }
            Op::Subscribe => place(traces, &|_, _| Some(Destination::Group)),
            Op::Seek | Op::SeekElsewhere if history.kind(row) != Kind::Fail => {
                place(traces, &|_, name| {
                    Some(
                        sought(history, row, name)?
                            .map_or(Destination::Anywhere, Destination::Offset),
                    )
                });
            }
            Op::Poll | Op::Txn if asked.is_some() => place(traces, &|_, _| asked),
            _ => {}
        }
        self.poll(traces, (before, row), consumer);
        // An application may go back after a transaction that did not commit.
        if history.kind(row) != Kind::Ok {
            let read: Vec<KeyId> = history.polled(row).map(|all| all.key).collect();
            let is_everywhere = op == Op::Txn && history.says_at(row, Field::Offsets);
            place(traces, &|id, _| {
                (is_everywhere || read.contains(&id)).then_some(Destination::Earlier)
            });
        }
        if matches!(op, Op::Crash | Op::Restart)
            || unsettles(op, history.error(row))
            || (is_lenient && self.may_be_moved(ctx, row))
        {
            place(traces, &|_, _| Some(Destination::Anywhere));
        }
        commit(traces, row, consumer.group);
    }

    /// The topic-partitions in which nothing says where the consumer of this row was: it reads them without a recorded assignment, or
    /// may be another consumer than before.
    fn unplaced(&mut self, traces: &mut Traces<'_>, row: usize) -> Vec<KeyId> {
        let (history, process) = (traces.ctx.history, traces.ctx.history.process(row));
        let named = self.named.entry(process).or_default();
        let is_another =
            named.iter().flatten().any(|last| history.are_of_two_consumers(*last, row));
        for (last, field) in named.iter_mut().zip([Field::Group, Field::Consumer]) {
            *last = history.says_at(row, field).then_some(row).or(*last);
        }
        if is_another {
            traces.doubt(Claim::OneConsumer);
            traces.doubt(Claim::AllCommits);
        }
        let is_member = self.subscribes.get(&process) == Some(&true);
        // An assign looks up the offsets of a group that it need not name.
        let looks_up = history.op(row) == Op::Assign
            && !seeks(history, row)
            && !history.claims.states(Claim::AllCommits);
        if is_member || looks_up || asked_offsets(history, row).is_some() {
            self.active.insert(self.groups.get(&process).cloned().unwrap_or_default());
        }
        if is_member {
            return Vec::new();
        }
        let had = self.assigned.entry(process).or_default();
        let read = history.polled(row).map(|records| records.key);
        let new = BTreeSet::from_iter(read.filter(|id| !had.contains(id)));
        had.extend(&new);
        Vec::from_iter(new)
    }

    /// Whether the operation of this row may have left a consumer anywhere: it is not known, or it was about positions and did not end well.
    fn may_be_moved(&self, ctx: &Logs<'_>, row: usize) -> bool {
        let (op, process) = (ctx.history.op(row), ctx.history.process(row));
        let reads = self.subscribes.contains_key(&process)
            || self.assigned.get(&process).is_some_and(|had| !had.is_empty());
        let has_failed = ctx.history.kind(row) != Kind::Ok;
        match op {
            Op::Poll | Op::Assign | Op::Subscribe | Op::Seek | Op::SeekElsewhere => has_failed,
            Op::Txn | Op::Send => has_failed && reads,
            _ => op == Op::Opaque,
        }
    }

    /// Adds what the operation of a row received, and what its group did since the process's operation before.
    fn poll(&mut self, traces: &mut Traces<'_>, rows: (Option<usize>, usize), consumer: Consumer) {
        let (ctx, history, row) = (traces.ctx, traces.ctx.history, rows.1);
        let is_lenient = traces.reading == Reading::Lenient;
        let mut changes: BTreeMap<KeyId, Vec<Change>> = BTreeMap::new();
        for one in moves(history, row) {
            let change = if one.assigned { Change::Assigned } else { Change::Revoked };
            let about = traces.all.iter().filter(|(_, (name, _))| one.is_about(name));
            about.for_each(|(id, _)| changes.entry(*id).or_default().push(change));
        }
        let is_final =
            ctx.around.final_read.as_ref().is_some_and(|read| {
                read.begin < row && (row < read.end || ctx.clock_doubt.is_some())
            });
        // Nothing says between which responses of an operation its rebalances were.
        let mut shaken: BTreeMap<KeyId, Vec<Record>> = BTreeMap::new();
        let responses = history
            .mops(row)
            .filter_map(|mop| if let MopRef::Poll(poll) = mop { poll } else { None });
        // Only a transaction can fail after its polls have been answered.
        let is_answered =
            !is_lenient || history.kind(row) == Kind::Ok || history.op(row) == Op::Txn;
        for group in responses.filter(|_| is_answered).flat_map(|poll| poll.groups()) {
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
            self.received.entry(history.process(row)).or_default().insert(id);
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
            let mut poll = traces.operation(row, Request::Poll(consumer, changes, records));
            // A client may report a rebalance only in its next operation.
            if is_lenient || history.op(row).is_rebalance() {
                poll.invoked = rows.0.unwrap_or_default();
            }
            traces.push(id, poll);
        }
    }

    /// Adds the answers about committed offsets, and then the final read.
    pub(super) fn add_answers(&mut self, traces: &mut Traces<'_>) {
        let ctx = traces.ctx;
        for answer in &ctx.observed().committed {
            let level = ctx.promises.isolation(ctx.history, answer.row).unwrap_or(ReadUncommitted);
            let request = Request::Committed(self.number(&answer.at.0), level, answer.offset);
            traces.tell(&answer.at.1, (answer.invoked, answer.row), request);
            self.active.insert(answer.at.0.clone());
        }
        // A group without a name may be any other.
        let is_mixed = self.active.len() > 1 && self.active.iter().any(String::is_empty);
        let has_strangers =
            |group: &String| unknown_members(ctx, group, (0, ctx.history.len())).is_some();
        if traces.reading == Reading::Lenient && (is_mixed || self.active.iter().any(has_strangers))
        {
            traces.doubt(Claim::AllCommits);
        }
        self.add_final_read(traces);
    }

    /// Adds how far the final read came.
    fn add_final_read(&self, traces: &mut Traces<'_>) {
        let ctx = traces.ctx;
        let Some(read) = ctx
            .around
            .final_read
            .as_ref()
            .filter(|read| read.completed || traces.reading != Reading::Lenient)
        else {
            return;
        };
        let reader = Consumer::new(Group::MAX, ReadCommitted, Reset::Earliest);
        // For read_committed consumers a log ends at its first open transaction.
        let may_hide = ctx.promises.config.isolation_level != Some(ReadUncommitted);
        for (name, reached) in &read.reached {
            let Some(id) = ctx.key_named(name) else { continue };
            let is_undecided = |(send, _): (&Operation, _)| {
                send.transaction.is_some() && send.outcome == Outcome::Unknown
            };
            let has_undecided = traces
                .all
                .get(&id)
                .is_some_and(|(_, trace)| trace.partitions[0].writes().any(is_undecided));
            let is_lenient = traces.reading == Reading::Lenient;
            let level = if may_hide && (is_lenient || has_undecided) {
                ReadCommitted
            } else {
                ReadUncommitted
            };
            // A run's recorder counts a log as read where an open transaction holds its consumer back.
            let is_open = may_hide && ctx.history.is_run();
            if read.completed
                && !(is_lenient && is_open)
                && read.targets.get(name).is_some_and(|target| target <= reached)
            {
                let end = Request::End(level, Leader::Current, *reached);
                traces.tell(name, (read.begin, read.end), end);
            }
            // A position short of the target is the consumer's own.
            let is_own = self.read_to.get(&id).is_some_and(|last| last < reached)
                && read.targets.get(name).is_some_and(|target| reached < target);
            let is_believed = is_own || (read.completed && reaches_target(ctx, id));
            if is_open && (is_lenient || !is_believed) {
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

/// Moves the consumer of a row in each topic-partition for which `to` has a destination.
fn place(
    traces: &mut Traces<'_>,
    (row, consumer): (usize, Consumer),
    to: &dyn Fn(KeyId, &str) -> Option<Destination>,
) {
    let all = traces.all.iter().filter_map(|(id, (name, _))| Some((*id, to(*id, name)?)));
    for (id, to) in Vec::from_iter(all) {
        let mut operation = traces.operation(row, Request::Place(consumer, to));
        if matches!(to, Destination::Anywhere | Destination::Earlier | Destination::Later) {
            operation.outcome = Outcome::Ok;
        }
        traces.push(id, operation);
    }
}

/// Where the assign of this row moves a consumer that had these topic-partitions before, if anywhere.
fn assigned(ctx: &Logs<'_>, row: usize, id: KeyId, before: &[KeyId]) -> Option<Destination> {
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
    let Some(asked) = asked_offsets(history, row) else { return };
    let is_one_of_several = asked.iter().nth(1).is_some();
    if traces.reading == Reading::Lenient && history.pair(row).is_none() {
        traces.doubt(Claim::AllCommits);
    }
    for (name, offset) in asked.iter() {
        let mut commit = traces.effect(row, Request::Commit(group, offset));
        // A commit may be refused for some of its topic-partitions only.
        let may_be_stored = traces.reading == Reading::Lenient
            && commit.transaction.is_none()
            && history.kind(row) == Kind::Fail
            && (is_one_of_several || !has_failed(history, row));
        if may_be_stored || (history.kind(row) == Kind::Ok && !is_confirmed(history, row)) {
            commit.outcome = Outcome::Unknown;
        }
        ctx.key_named(name).into_iter().for_each(|id| traces.push(id, commit.clone()));
    }
}
