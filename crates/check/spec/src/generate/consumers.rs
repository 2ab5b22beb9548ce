//! The consumers and their group's coordinator.

use super::brokers::offset;
use super::{Call, World};
use crate::trace::{
    Change, Consumer, Destination, Leader, Operation, Outcome, Request, Reset, Row,
};
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use serde_json::{Map, Value, json};

/// The one group.
#[derive(Debug, Clone)]
pub(super) struct Coordinator {
    generation: u32,
    /// For each partition its owner, by its place among the clients, and its committed offset.
    owners: Vec<Option<usize>>,
    committed: Vec<Option<usize>>,
    /// A commit whose client gave up: its generation, partition and offset.
    late: Option<(u32, usize, usize)>,
    /// The partitions and offsets of committed transactions whose markers are outstanding.
    pending: Vec<(usize, usize)>,
}

impl Coordinator {
    pub(super) fn new(partitions: usize) -> Self {
        let (owners, committed) = (vec![None; partitions], vec![None; partitions]);
        Coordinator { generation: 0, owners, committed, late: None, pending: Vec::new() }
    }

    fn write_markers(&mut self) {
        for (at, offset) in self.pending.drain(..) {
            self.committed[at] = Some(offset);
        }
    }
}

/// What an operation did: its outcome, and its requests by partition.
pub(super) type Done = (Outcome, Call, Vec<(usize, Request)>);

#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) process: u32,
    pub(super) consumer: Consumer,
    pub(super) subscribes: bool,
    has_begun: bool,
    /// The generation that it believes to be the current one.
    generation: u32,
    /// For each partition that it has, its position if it has one.
    pub(super) positions: Vec<Option<Option<usize>>>,
    /// The invocation of its operation in progress, and the answer once there is one.
    pending: Option<(Row, Option<Done>)>,
}

impl Client {
    pub(super) fn new(
        process: u32,
        (consumer, subscribes): (Consumer, bool),
        partitions: usize,
    ) -> Self {
        let positions = vec![None; partitions];
        Client {
            process,
            consumer,
            subscribes,
            has_begun: false,
            generation: 0,
            positions,
            pending: None,
        }
    }
}

impl World {
    /// One step of a consumer: it invokes an operation, the operation takes effect, or it completes.
    pub(super) fn consume(&mut self) {
        let who = self.below(self.clients.len());
        loop {
            self.step(who);
            if self.clients[who].pending.is_none() || self.one_in(3) {
                return;
            }
        }
    }

    fn step(&mut self, who: usize) {
        self.clients[who].pending = match self.clients[who].pending.take() {
            None => Some((self.next_row(), None)),
            Some((invoked, None)) => Some((invoked, Some(self.perform(who)))),
            Some((invoked, Some(done))) => {
                self.complete(who, invoked, done);
                None
            }
        };
    }

    fn complete(&mut self, who: usize, invoked: Row, (outcome, mut call, shares): Done) {
        let client = self.clients[who].clone();
        if client.consumer.isolation != self.features.isolation {
            call.fields.insert("isolation_level".into(), json!(client.consumer.isolation));
        }
        call.fields.extend(client.subscribes.then(|| ("group".to_owned(), json!("g"))));
        let is_commit = matches!(shares[..], [(_, Request::Commit(..))]);
        let transaction = (call.f == "txn").then_some(invoked);
        self.record((client.process, invoked), (outcome, transaction), call, shares);
        if is_commit && outcome == Outcome::Unknown {
            let process = self.process();
            self.replace(who, process);
        }
    }

    /// A client gives way to one with a new consumer.
    pub(super) fn replace(&mut self, who: usize, process: u32) {
        let client = &self.clients[who];
        let role = (client.consumer, client.subscribes);
        self.clients[who] = Client::new(process, role, self.partitions.len());
        // Its successor is a new member.
        self.coordinator
            .owners
            .iter_mut()
            .filter(|owner| **owner == Some(who))
            .for_each(|owner| *owner = None);
    }

    fn perform(&mut self, who: usize) -> Done {
        let client = self.clients[who].clone();
        if client.has_begun
            && let Some(done) = self.mishap(who)
        {
            return done;
        }
        // Only such a client waits for the offsets of transactions.
        if client.consumer.isolation == ReadCommitted {
            self.coordinator.write_markers();
        }
        let at = self.below(self.partitions.len());
        let position = client.positions[at];
        match self.below(16) {
            _ if !client.has_begun => self.begin(who),
            0 if !client.subscribes => self.begin(who),
            1 | 2 if self.features.seeks && position.is_some() => {
                let (start, end) = (self.partitions[at].start, self.partitions[at].high_watermark);
                let to = start + self.below(end - start + 1);
                self.clients[who].positions[at] = Some(Some(to));
                let request = Request::Place(client.consumer, Destination::Offset(offset(to)));
                (Outcome::Ok, Call::new("seek", json!({})), vec![(at, request)])
            }
            3..6 if client.subscribes && position.flatten().is_some() => self.commit(who, at),
            6 | 7 if client.subscribes => {
                let stored = self.coordinator.committed[at].map(offset);
                let request =
                    Request::Committed(client.consumer.group, client.consumer.isolation, stored);
                (Outcome::Ok, Call::new("committed", json!({})), vec![(at, request)])
            }
            8 => {
                let (isolation, replicas) = (client.consumer.isolation, &self.partitions[at]);
                let leader = if self.faults == 0 { Leader::Current } else { Leader::Any };
                let end = Request::End(isolation, leader, offset(replicas.end(isolation)));
                let shares = vec![(at, Request::Beginning(offset(replicas.start))), (at, end)];
                (Outcome::Ok, Call::new("list-offsets", json!({})), shares)
            }
            9 if self.features.deletions => {
                let (start, end) = (self.partitions[at].start, self.partitions[at].high_watermark);
                self.partitions[at].start = start + self.below(end - start + 1);
                let request = Request::Delete(Some(offset(self.partitions[at].start)));
                (Outcome::Ok, Call::new("delete-records", json!({})), vec![(at, request)])
            }
            _ => self.poll(who),
        }
    }

    /// Subscribes, or assigns some of the partitions.
    fn begin(&mut self, who: usize) -> Done {
        let (consumer, count) = (self.clients[who].consumer, self.partitions.len());
        self.clients[who].has_begun = true;
        if self.clients[who].subscribes {
            self.rebalance();
            let shares = (0..count).map(|at| (at, Request::Place(consumer, Destination::Group)));
            return (Outcome::Ok, Call::new("subscribe", json!({})), shares.collect());
        }
        let (left_out, rewinds) = (self.below(count * 2), self.one_in(2));
        let share = |at: usize| {
            let position = &mut self.clients[who].positions[at];
            let to = match () {
                () if at == left_out && count > 1 => Destination::Elsewhere,
                () if rewinds => Destination::Beginning,
                () => Destination::Partition,
            };
            *position = match to {
                Destination::Elsewhere => None,
                Destination::Beginning => Some(Some(self.partitions[at].start)),
                _ => position.or(Some(None)),
            };
            (at, Request::Place(consumer, to))
        };
        let shares = (0..count).map(share).collect();
        let fields = if rewinds { json!({"seek_to_beginning": true}) } else { json!({}) };
        (Outcome::Ok, Call::new("assign", fields), shares)
    }

    pub(super) fn poll(&mut self, who: usize) -> Done {
        let mut call = Call::new("poll", json!({}));
        let mut changes = vec![Vec::new(); self.partitions.len()];
        let is_behind = self.clients[who].generation != self.coordinator.generation;
        if self.clients[who].subscribes && is_behind && !self.one_in(4) {
            call.answer.insert("rebalance_log".into(), self.rejoin(who, &mut changes));
        }
        let (consumer, mut shares) = (self.clients[who].consumer, Vec::new());
        for (at, changes) in changes.into_iter().enumerate() {
            let mut records = Vec::new();
            if let Some(position) = self.clients[who].positions[at].filter(|_| !self.one_in(5)) {
                let is_member = self.clients[who].subscribes;
                let stored = position.or(self.coordinator.committed[at].filter(|_| is_member));
                let replicas = &self.partitions[at];
                let (start, end) = (replicas.start, replicas.end(consumer.isolation));
                let valid = stored.filter(|from| (start..=replicas.high_watermark).contains(from));
                let from =
                    valid.unwrap_or(if consumer.reset == Reset::Latest { end } else { start });
                let to = end.min(from + 1 + self.below(5)).max(from);
                records =
                    self.partitions[at].fetch(from..to, consumer.isolation, &self.transactions);
                self.clients[who].positions[at] = Some(Some(to));
            }
            shares.push((at, Request::Poll(consumer, changes, records)));
        }
        (Outcome::Ok, call, shares)
    }

    /// A member learns of the current generation: it loses what it had, and gets its partitions.
    fn rejoin(&mut self, who: usize, changes: &mut [Vec<Change>]) -> Value {
        let client = &mut self.clients[who];
        let (mut lost, mut assigned) = (Vec::new(), Vec::new());
        for (at, position) in client.positions.iter_mut().enumerate() {
            if position.take().is_some() {
                lost.push(format!("t-{at}"));
                changes[at].push(Change::Revoked);
            }
            if self.coordinator.owners[at] == Some(who) {
                *position = Some(None);
                assigned.push(format!("t-{at}"));
                changes[at].push(Change::Assigned);
            }
        }
        let old = std::mem::replace(&mut client.generation, self.coordinator.generation);
        let lost =
            (!lost.is_empty()).then(|| json!({"type": "lost", "keys": lost, "generation": old}));
        let assigned =
            json!({"type": "assigned", "keys": assigned, "generation": client.generation});
        lost.into_iter().chain([assigned]).collect()
    }

    fn commit(&mut self, who: usize, at: usize) -> Done {
        let client = self.clients[who].clone();
        let position = client.positions[at].flatten().unwrap_or_default();
        let mut call = Call::new("commit", json!({"generation": client.generation}));
        let is_transaction = self.features.rare.transactional_offsets;
        if is_transaction {
            call.f = "txn";
            call.fields.insert("offsets".into(), json!({format!("t-{at}"): position}));
        }
        let outcome = if !is_transaction && self.one_in(5) {
            self.coordinator.late = Some((client.generation, at, position));
            Outcome::Unknown
        } else if client.generation == self.coordinator.generation {
            self.coordinator.pending.push((at, position));
            if !is_transaction {
                self.coordinator.write_markers();
            }
            Outcome::Ok
        } else {
            call.answer.insert("error".into(), json!({"code": "ILLEGAL_GENERATION"}));
            Outcome::Fail
        };
        (outcome, call, vec![(at, Request::Commit(client.consumer.group, offset(position)))])
    }

    /// One step of the coordinator: markers or a late commit arrive, members commit by themselves, or a generation begins.
    pub(super) fn coordinate(&mut self) {
        let group = &mut self.coordinator;
        group.write_markers();
        if let Some((_, at, offset)) = group.late.take().filter(|late| late.0 == group.generation) {
            group.committed[at] = Some(offset);
        }
        let is_due = |client: &&Client| {
            client.consumer.commits_itself && client.generation == group.generation
        };
        // A client commits what its polls have returned.
        for client in self.clients.iter().filter(is_due).filter(|client| client.pending.is_none()) {
            for (stored, position) in group.committed.iter_mut().zip(&client.positions) {
                *stored = position.flatten().or(*stored);
            }
        }
        if self.one_in(2) {
            self.rebalance();
        }
    }

    fn rebalance(&mut self) {
        let is_member = |who: &usize| self.clients[*who].subscribes && self.clients[*who].has_begun;
        let members: Vec<usize> = (0..self.clients.len()).filter(is_member).collect();
        self.coordinator.generation += u32::from(!members.is_empty());
        for at in 0..self.partitions.len() {
            let owner = self.below(members.len());
            self.coordinator.owners[at] = members.get(owner).copied();
        }
    }

    pub(super) fn finish_clients(&mut self) {
        for who in 0..self.clients.len() {
            while self.clients[who].pending.is_some() {
                self.step(who);
            }
        }
    }

    /// A new consumer reads every partition from its beginning to its end.
    pub(super) fn final_read(&mut self, begin: Row) {
        let (isolation, reset, process) =
            (self.features.isolation, self.features.reset, self.process());
        let consumer = Consumer::new(0, isolation, reset);
        let all = 0..self.partitions.len();
        let shares = all.clone().map(|at| (at, Request::Place(consumer, Destination::Beginning)));
        let (invoked, call) =
            (self.next_row(), Call::new("assign", json!({"seek_to_beginning": true})));
        self.record((process, invoked), (Outcome::Ok, None), call, shares.collect());
        let (mut starts, mut ends) = (Map::new(), Map::new());
        for at in all.clone() {
            let (start, end) = (self.partitions[at].start, self.partitions[at].high_watermark);
            let middle = start + self.below(end - start + 1);
            for range in [start..middle, middle..end] {
                let records = self.partitions[at].fetch(range, isolation, &self.transactions);
                let (invoked, shares) =
                    (self.next_row(), vec![(at, Request::Poll(consumer, Vec::new(), records))]);
                self.record(
                    (process, invoked),
                    (Outcome::Ok, None),
                    Call::new("poll", json!({})),
                    shares,
                );
            }
            starts.insert(format!("t-{at}"), json!(start));
            ends.insert(format!("t-{at}"), json!(end));
        }
        let end = json!({"phase": "end", "completed": true, "targets": ends, "reached": ends, "beginnings": starts});
        // The recorder asks for the bounds of the logs when the reads have ended.
        let invoked = self.note("final-reads", end);
        let completed = Some(invoked);
        for at in all {
            let (start, end) =
                (offset(self.partitions[at].start), offset(self.partitions[at].high_watermark));
            // A history does not say whether its target is the last stable offset or the high watermark. They are the same once every
            // transaction has ended.
            let may_be_open = self.out.trace.partitions[at]
                .writes()
                .any(|(send, _)| send.transaction.is_some() && send.outcome == Outcome::Unknown);
            let level = if may_be_open { isolation } else { ReadUncommitted };
            let told = [
                Request::Beginning(start),
                Request::End(level, Leader::Current, end),
                Request::Position(consumer, end),
            ];
            let outcome = Outcome::Ok;
            let told = told.map(|request| Operation {
                process,
                invoked,
                completed,
                outcome,
                transaction: None,
                request,
            });
            self.out.trace.partitions[at].operations.extend(told);
            self.out.trace.partitions[at].topic.steady_from = Some(begin);
        }
    }
}
