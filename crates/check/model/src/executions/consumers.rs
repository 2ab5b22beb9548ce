//! Polls, seeks, rebalances and commits in the terms of the specification.

use super::groups::{Groups, Known, Scope, Signs};
use super::lenient::loose;
use super::traces::{Reading, Traces};
use super::visits::{Move, Visit, Visits, Way, change};
use crate::consumers::positions::is_unanswered;
use crate::logs::Logs;
use crate::rows::{
    Field, Op, Recorder, asked_offsets, has_failed, is_confirmed, moves, seeks, sought_names,
    unsettles,
};
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_history::{Claim, KeyId, Kind, Process, ValueId};
use perjury_spec::trace::{Change, Consumer, Destination, Outcome, Record, Request, Reset};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// What rebalances changed in each topic-partition, and the records that were read from it.
type Changes = BTreeMap<KeyId, (Vec<Change>, Vec<Record>)>;

/// What is known of one process so far.
struct Client<'c> {
    /// Its place among all.
    number: usize,
    group: Known,
    /// Whether it last subscribed, or assigned.
    subscribes: Option<bool>,
    /// The topics that it has subscribed to.
    topics: Vec<Scope<'c>>,
    /// Whether it has assigned anything, or read since its last assign.
    reads: bool,
    /// Its last row.
    met: Option<usize>,
    /// The last row in which it named its group, or its consumer.
    named: [Option<usize>; 2],
    /// Whether these rows show two consumers.
    is_two: bool,
    visits: Visits,
}

/// What is known of the consumers so far.
pub(super) struct Consumers<'c> {
    numbers: FxHashMap<Option<Process>, usize>,
    clients: Vec<Client<'c>>,
    groups: Groups<'c>,
    /// After which offset the final read has received nothing.
    pub(super) read_to: FxHashMap<KeyId, i64>,
    /// The records of one poll in one topic-partition. It is kept for its memory.
    records: Vec<Record>,
}

/// One operation of a client, while it is written.
struct Turn<'t, 'c> {
    traces: &'t mut Traces<'c>,
    groups: &'t mut Groups<'c>,
    client: &'t mut Client<'c>,
    row: usize,
    consumer: Consumer,
}

impl<'c> Consumers<'c> {
    /// A process may name its group only when it first commits.
    pub(super) fn new(ctx: &'c Logs<'c>) -> Self {
        let (numbers, clients, read_to, records) = Default::default();
        let mut all = Consumers { numbers, clients, groups: Groups::new(ctx), read_to, records };
        for row in ctx.history.rows_that_may_say(Field::Group) {
            if let Some(group) = ctx.history.group(row) {
                all.number(ctx.history.process(row), &group);
            }
        }
        all
    }

    /// The number of a process. A new one is in this group.
    fn number(&mut self, process: Option<Process>, group: &str) -> usize {
        *self.numbers.entry(process).or_insert_with(|| {
            let (number, group) = (self.clients.len(), self.groups.named(group));
            let (subscribes, topics, reads, met, named, is_two, visits) = Default::default();
            self.clients.push(Client {
                number,
                group,
                subscribes,
                topics,
                reads,
                met,
                named,
                is_two,
                visits,
            });
            number
        })
    }

    /// Adds what the operation whose last row this is did with its consumer.
    pub(super) fn add(&mut self, traces: &mut Traces<'c>, row: usize) {
        let (history, op) = (traces.ctx.history, traces.ctx.history.op(row));
        if op == Op::Send && !history.says_at(row, Field::Offsets) {
            return;
        }
        let number = self.number(history.process(row), "");
        let (client, groups) = (&mut self.clients[number], &mut self.groups);
        if matches!(op, Op::Assign | Op::Subscribe) && history.kind(row) != Kind::Fail {
            client.subscribes = Some(op == Op::Subscribe);
        }
        if op == Op::Subscribe {
            client.topics = groups.subscribed(row, std::mem::take(&mut client.topics));
        }
        if let Some(name) = history.group(row) {
            client.group = groups.named(&name);
        }
        let (consumer, before) = (client.consumer(traces, row), client.met.replace(row));
        let mut turn = Turn { traces, groups, client, row, consumer };
        turn.begin(before);
        turn.poll(before, &mut self.read_to, &mut self.records);
        turn.end();
        turn.commit();
    }

    /// Adds the answers about committed offsets.
    pub(super) fn add_answers(&mut self, traces: &mut Traces<'_>) {
        let ctx = traces.ctx;
        for answer in &ctx.observed().committed {
            let level = ctx.promises.isolation(ctx.history, answer.row).unwrap_or(ReadUncommitted);
            let group = self.groups.named(&answer.at.0);
            let request = Request::Committed(group.number, level, answer.offset);
            traces.tell(&answer.at.1, (answer.invoked, answer.row), request);
            ctx.key_named(&answer.at.1)
                .into_iter()
                .for_each(|id| self.groups.note_at(id, group.signs));
        }
    }

    /// Adds what consumers may have committed where they have not been since, and the claims that their rows put in doubt.
    pub(super) fn finish(mut self, traces: &mut Traces<'c>) {
        for client in &self.clients {
            client.visits.finish(traces);
            if client.is_two {
                self.groups.note_in(client.topics(traces.ctx), Signs::OTHER_CONSUMER);
                client
                    .visits
                    .used
                    .iter()
                    .for_each(|id| self.groups.note_at(*id, Signs::OTHER_CONSUMER));
            }
        }
        for id in traces.keys() {
            for [_, client, at] in self.groups.absent(traces, id) {
                self.clients[client].visits.moves[at].add_to(traces, id);
            }
            self.groups.doubted(traces.reading, id).for_each(|claim| traces.doubt(id, claim));
        }
    }
}

impl<'c> Client<'c> {
    fn is_member(&self, ctx: &Logs<'_>) -> bool {
        self.subscribes.unwrap_or_else(|| ctx.promises.subscribes())
    }

    /// The topics of which its group may give it partitions.
    fn topics(&self, ctx: &Logs<'_>) -> &[Scope<'c>] {
        if self.topics.is_empty() && self.is_member(ctx) { &[None] } else { &self.topics }
    }

    fn consumer(&self, traces: &Traces<'_>, row: usize) -> Consumer {
        let (ctx, is_lenient) = (traces.ctx, traces.reading == Reading::Lenient);
        let (history, promises, subscribes) = (ctx.history, ctx.promises, self.is_member(ctx));
        let says_level = history.says_at(row, Field::Isolation);
        // In Perjury's transactional workloads, consumers outside of transactions use read_committed whatever the header says, unless they name a level.
        let is_observer = history.recorder == Recorder::Perjury
            && promises.has_transactions
            && history.op(row) != Op::Txn
            && !says_level;
        let level = promises.isolation(history, row).filter(|_| !is_observer);
        let is_strict = traces.reading == Reading::Strict;
        let isolation =
            level.unwrap_or(if is_strict || is_observer { ReadCommitted } else { ReadUncommitted });
        let reset = match promises.config.from_beginning {
            _ if traces.begins_by_age => Reset::Anywhere,
            Some(false) => Reset::Latest,
            None if !is_strict => Reset::Either,
            Some(true) | None => Reset::Earliest,
        };
        let consumer = Consumer {
            commits_itself: (subscribes || self.group.is_named) && !self.group.has_all_commits,
            is_silent: subscribes && !promises.records_rebalances,
            // The header's level is a default, and a consumer may have the stricter one.
            may_hide: level.is_none() || (is_lenient && !says_level),
            ..Consumer::new(self.group.number, isolation, reset)
        };
        if is_lenient { loose(ctx, consumer) } else { consumer }
    }
}

impl Turn<'_, '_> {
    fn a_move(&self, way: Way) -> Move {
        Move::new(self.traces, (self.row, self.consumer), way)
    }

    /// Moves the consumer in all topic-partitions.
    fn everywhere(&mut self, one: Move) {
        let place = (self.client.number, self.client.visits.moves.len());
        self.groups.note_move(self.client.topics(self.traces.ctx), &one, place);
        self.client.visits.add(one);
    }

    fn go(&mut self, to: Destination) {
        self.everywhere(self.a_move(Way::To(to)));
    }

    /// Moves it in one.
    fn at(&mut self, id: KeyId, way: Way) {
        if self.client.visits.enter(self.traces, id).is_some() {
            self.a_move(way).add_to(self.traces, id);
        }
    }

    /// Adds what moves the consumer before the operation receives anything. Its process was last met in the row `before`.
    fn begin(&mut self, before: Option<usize>) {
        let (ctx, row) = (self.traces.ctx, self.row);
        let history = ctx.history;
        // Earlier parts of the history have moved it, and nothing tells rows without a process apart.
        if (before.is_none() && history.first() > 0) || history.process(row).is_none() {
            self.go(Destination::Anywhere);
        } else if before.is_some_and(|before| is_unanswered(history, before)) {
            self.go(Destination::Later);
        }
        if self.traces.reading == Reading::Lenient {
            self.note_group();
            self.place_unassigned();
        }
        match history.op(row) {
            Op::Assign => {
                let (named, elsewhere) = (ctx.index.named(row), Way::To(Destination::Elsewhere));
                let elsewhere = self.a_move(elsewhere);
                self.client.reads = !named.is_empty();
                self.client
                    .visits
                    .assign(self.traces, named, elsewhere, |visit| assigned(ctx, row, visit));
            }
            Op::Subscribe => self.go(Destination::Group),
            Op::Seek | Op::SeekElsewhere if history.kind(row) != Kind::Fail => {
                let names = sought_names(history, row);
                let keys = names.iter().flatten().filter_map(|name| ctx.key_named(name));
                if names
                    .as_ref()
                    .is_some_and(|all| !all.iter().any(|name| self.groups.is_topic(name)))
                {
                    return keys.for_each(|id| self.at(id, Way::Seek));
                }
                self.everywhere(self.a_move(Way::Seek));
                for id in keys {
                    self.client.visits.enter(self.traces, id);
                }
            }
            Op::Poll | Op::Txn => {
                history.start(row).into_iter().for_each(|at| self.go(Destination::Offset(at)))
            }
            _ => {}
        }
    }

    /// Notes where the operation shows its group at work, and whether its consumer may be another than before.
    fn note_group(&mut self) {
        let (ctx, row, client) = (self.traces.ctx, self.row, &mut *self.client);
        let history = ctx.history;
        client.is_two |=
            client.named.iter().flatten().any(|last| history.are_of_two_consumers(*last, row));
        for (last, field) in client.named.iter_mut().zip([Field::Group, Field::Consumer]) {
            *last = history.says_at(row, field).then_some(row).or(*last);
        }
        if client.subscribes == Some(true) {
            self.groups.note_in(&client.topics, client.group.signs);
        }
        // An assign looks up the offsets of a group that it need not name.
        if history.op(row) == Op::Assign
            && !seeks(history, row)
            && !history.claims.states(Claim::AllCommits)
        {
            ctx.index.named(row).iter().for_each(|id| self.groups.note_at(*id, client.group.signs));
        }
    }

    /// Nothing says where a consumer was in the topic-partitions that it reads without a recorded assignment.
    fn place_unassigned(&mut self) {
        if self.client.subscribes == Some(true) {
            return;
        }
        for records in self.traces.ctx.history.polled(self.row) {
            self.client.reads = true;
            let visit = self.client.visits.enter(self.traces, records.key);
            if visit.is_some_and(|visit| !std::mem::replace(&mut visit.is_assigned, true)) {
                self.at(records.key, Way::To(Destination::Anywhere));
            }
        }
    }

    /// What the rebalances of the operation change in each topic-partition that they list or that it reads, and whether they may be
    /// about others too.
    fn changes(&self) -> (Changes, bool) {
        let (ctx, mut all) = (self.traces.ctx, Changes::new());
        let moves = moves(ctx.history, self.row);
        if moves.is_empty() {
            return (all, false);
        }
        let listed = || moves.iter().flat_map(|one| &one.keys);
        let read = ctx.history.polled(self.row).map(|records| records.key);
        for id in listed().filter_map(|name| ctx.key_named(name)).chain(read) {
            let Some(name) = self.traces.name(id).filter(|_| !all.contains_key(&id)) else {
                continue;
            };
            let own = moves.iter().filter(|one| one.is_about(name));
            all.insert(id, (own.map(|one| change(one.assigned)).collect(), Vec::new()));
        }
        all.retain(|_, (changes, _)| !changes.is_empty());
        let is_wide = moves.iter().any(|one| !one.names_keys());
        (all, is_wide || listed().any(|name| self.groups.is_topic(name)))
    }

    /// Adds what the operation received, and what its group did since the process's operation `before`.
    fn poll(
        &mut self,
        before: Option<usize>,
        read_to: &mut FxHashMap<KeyId, i64>,
        records: &mut Vec<Record>,
    ) {
        let (ctx, row, by) = (self.traces.ctx, self.row, self.consumer);
        let (history, is_lenient) = (ctx.history, self.traces.reading == Reading::Lenient);
        // Nothing says between which responses of an operation its rebalances were.
        let (mut shaken, is_wide) = self.changes();
        let is_final =
            ctx.around.final_read.as_ref().is_some_and(|read| {
                read.begin < row && (row < read.end || ctx.clock_doubt.is_some())
            });
        // Only a transaction can fail after its polls have been answered.
        let is_answered =
            !is_lenient || history.kind(row) == Kind::Ok || history.op(row) == Op::Txn;
        let mut poll = None;
        for group in history.polled(row).filter(|group| is_answered && !group.is_empty()) {
            let Some(visit) = self.client.visits.enter(self.traces, group.key) else { continue };
            visit.has_received = true;
            let record = |(offset, value): (Option<i64>, ValueId)| Record {
                offset: offset.unwrap_or(-1),
                value: value.0,
            };
            records.clear();
            records.extend(group.iter().map(record));
            if records.iter().any(|record| record.offset < 0) {
                self.traces.give_up(group.key);
                continue;
            }
            if let Some(last) = records.last().filter(|_| is_final) {
                read_to.insert(group.key, last.offset);
            }
            if let Some((_, all)) = shaken.get_mut(&group.key) {
                all.append(records);
                continue;
            }
            let new = || self.traces.operation(row, Request::Delete(None));
            let poll = poll.get_or_insert_with(new);
            poll.request = Request::Poll(by, Vec::new(), std::mem::take(records));
            self.traces.push(group.key, poll);
            if let Request::Poll(_, _, used) = &mut poll.request {
                std::mem::swap(records, used);
            }
        }
        if shaken.is_empty() && !is_wide {
            return;
        }
        let mut rest = self.a_move(Way::Rebalance(shaken.keys().copied().collect()));
        // A client may report a rebalance only in its next operation.
        if (is_lenient || history.op(row).is_rebalance()) && rest.operation.completed.is_some() {
            rest.operation.invoked = before.unwrap_or_default();
        }
        for (id, (changes, records)) in shaken {
            self.client.visits.enter(self.traces, id);
            let mut poll = rest.operation.clone();
            poll.request = Request::Poll(by, changes, records);
            self.traces.push(id, &poll);
        }
        if is_wide {
            self.everywhere(rest);
        }
    }

    /// Adds what may move the consumer after the operation.
    fn end(&mut self) {
        let (history, row) = (self.traces.ctx.history, self.row);
        let (op, has_failed) = (history.op(row), history.kind(row) != Kind::Ok);
        // An application may go back after a transaction that did not commit.
        if has_failed && op == Op::Txn && history.says_at(row, Field::Offsets) {
            self.go(Destination::Earlier);
        } else if has_failed {
            history
                .polled(row)
                .for_each(|records| self.at(records.key, Way::To(Destination::Earlier)));
        }
        // The operation is not known, or it was about positions and did not end well.
        let may_be_moved = match op {
            Op::Poll | Op::Assign | Op::Subscribe | Op::Seek | Op::SeekElsewhere => has_failed,
            Op::Txn | Op::Send => {
                has_failed && (self.client.subscribes.is_some() || self.client.reads)
            }
            _ => op == Op::Opaque,
        };
        if matches!(op, Op::Crash | Op::Restart)
            || unsettles(op, history.meaning(row))
            || (may_be_moved && self.traces.reading == Reading::Lenient)
        {
            self.go(Destination::Anywhere);
        }
    }

    /// Adds the offsets that the operation commits.
    fn commit(&mut self) {
        let (ctx, row, group) = (self.traces.ctx, self.row, self.client.group);
        let history = ctx.history;
        let Some(asked) = asked_offsets(history, row) else { return };
        // A commit may be refused for some of its topic-partitions only.
        let may_be_stored = self.traces.reading == Reading::Lenient
            && history.kind(row) == Kind::Fail
            && (asked.iter().nth(1).is_some() || !has_failed(history, row));
        let is_open = history.kind(row) == Kind::Ok && !is_confirmed(history, row);
        for (id, offset) in asked.iter().filter_map(|(name, at)| Some((ctx.key_named(name)?, at))) {
            if self.client.visits.enter(self.traces, id).is_none() {
                continue;
            }
            self.groups.note_at(id, group.signs);
            if history.pair(row).is_none() {
                self.groups.note_at(id, Signs::OTHER_COMMITS);
            }
            let mut commit = self.traces.effect(row, Request::Commit(group.number, offset));
            if is_open || (may_be_stored && commit.transaction.is_none()) {
                commit.outcome = Outcome::Unknown;
            }
            self.traces.push(id, &commit);
        }
    }
}

/// Where the assign of this row moves a consumer in a topic-partition that it names, if anywhere.
fn assigned(ctx: &Logs<'_>, row: usize, before: Visit) -> Option<Destination> {
    let history = ctx.history;
    match history.start(row) {
        Some(offset) => Some(Destination::Offset(offset)),
        None if seeks(history, row) => Some(Destination::Beginning),
        // Perjury's consumers keep their positions once they have received a record. They choose where they start, and do not record it.
        None if history.recorder == Recorder::Perjury => {
            (!before.has_received).then_some(Destination::Anywhere)
        }
        // Java's consumer keeps its position.
        None if before.is_assigned && history.uses_java() => None,
        None => Some(Destination::Partition),
    }
}
