//! The consumers and their group's coordinator.

use super::brokers::offset;
use super::{Call, Generated, World};
use crate::trace::{
    Change, Consumer, Destination, Leader, Operation, Outcome, Record, Request, Reset, Row,
};
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use serde_json::{Map, json};
use std::collections::BTreeMap;

/// The one group.
#[derive(Debug, Default)]
pub(super) struct Coordinator {
    generation: u32,
    /// A commit whose client gave up: its generation, partition and offset.
    late: Option<(u32, usize, usize)>,
    /// The partitions and offsets of committed transactions whose markers are outstanding.
    pending: Vec<(usize, usize)>,
}

/// What an operation did: its outcome, and its requests by partition.
pub(super) type Done = (Outcome, Call, Vec<(usize, Request)>);

#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) process: u32,
    pub(super) consumer: Consumer,
    pub(super) subscribes: bool,
    pub(super) has_begun: bool,
    /// The generation that it believes to be the current one.
    generation: u32,
    /// For each partition that it has, its position if it has one.
    pub(super) positions: BTreeMap<usize, Option<usize>>,
    /// The invocation of its operation in progress, and the answer once there is one.
    pub(super) pending: Option<(Row, Option<Done>)>,
}

impl Client {
    pub(super) fn new(process: u32, (consumer, subscribes): (Consumer, bool)) -> Self {
        let positions = BTreeMap::new();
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
        self.record(client.process, invoked, (outcome, call, shares));
        if is_commit && outcome == Outcome::Unknown {
            let process = self.process();
            self.replace(who, process);
        }
    }

    /// A client gives way to one with a new consumer.
    pub(super) fn replace(&mut self, who: usize, process: u32) {
        let client = &self.clients[who];
        let role = (client.consumer, client.subscribes);
        self.clients[who] = Client::new(process, role);
        // Its successor is a new member.
        for at in &self.active {
            self.partitions[*at].owner.take_if(|owner| *owner == who);
        }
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
            self.store_pending();
        }
        let at = self.below(self.partitions.len());
        let position = client.positions.get(&at).copied();
        match self.below(16) {
            _ if !client.has_begun => self.begin(who),
            0 if !client.subscribes => self.begin(who),
            1 | 2 if self.features.seeks && position.is_some() => {
                let (start, end) = (self.partitions[at].start, self.partitions[at].high_watermark);
                let to = start + self.below(end - start + 1);
                self.clients[who].positions.insert(at, Some(to));
                let request = Request::Place(client.consumer, Destination::Offset(offset(to)));
                (Outcome::Ok, Call::new("seek"), vec![(at, request)])
            }
            3..6 if client.subscribes && position.flatten().is_some() => self.commit(who, at),
            6 | 7 if client.subscribes => {
                let stored = self.partitions[at].committed.map(offset);
                let request =
                    Request::Committed(client.consumer.group, client.consumer.isolation, stored);
                (Outcome::Ok, Call::new("committed"), vec![(at, request)])
            }
            8 => {
                let (isolation, replicas) = (client.consumer.isolation, &self.partitions[at]);
                let leader = if self.faults == 0 { Leader::Current } else { Leader::Any };
                let end = Request::End(isolation, leader, offset(replicas.end(isolation)));
                let shares = vec![(at, Request::Beginning(offset(replicas.start))), (at, end)];
                (Outcome::Ok, Call::new("list-offsets"), shares)
            }
            9 if self.features.deletions => {
                let (start, end) = (self.partitions[at].start, self.partitions[at].high_watermark);
                self.partitions[at].start = start + self.below(end - start + 1);
                let request = Request::Delete(Some(offset(self.partitions[at].start)));
                (Outcome::Ok, Call::new("delete-records"), vec![(at, request)])
            }
            _ => self.poll(who),
        }
    }

    /// Subscribes, or assigns some of the partitions.
    fn begin(&mut self, who: usize) -> Done {
        if self.clients[who].subscribes {
            return self.subscribe(who);
        }
        let count = self.partitions.len();
        let (left_out, rewinds) = (self.below(count * 2), self.one_in(2));
        let (out, kept): (Vec<usize>, _) = (0..count).partition(|at| *at == left_out && count > 1);
        let (outcome, call, mut shares) = self.assign(who, &kept, rewinds);
        let elsewhere = Request::Place(self.clients[who].consumer, Destination::Elsewhere);
        shares.extend(out.into_iter().map(|at| (at, elsewhere.clone())));
        (outcome, call, shares)
    }

    pub(super) fn subscribe(&mut self, who: usize) -> Done {
        self.clients[who].has_begun = true;
        self.rebalance();
        let request = Request::Place(self.clients[who].consumer, Destination::Group);
        let shares = self.active.iter().map(|at| (*at, request.clone()));
        (Outcome::Ok, Call::new("subscribe"), shares.collect())
    }

    /// A consumer keeps its positions in these partitions, or goes to their beginnings.
    pub(super) fn assign(&mut self, who: usize, partitions: &[usize], rewinds: bool) -> Done {
        let client = &mut self.clients[who];
        let position = |at: &usize| {
            let kept = client.positions.get(at).copied().flatten();
            (*at, if rewinds { Some(self.partitions[*at].start) } else { kept })
        };
        (client.positions, client.has_begun) = (partitions.iter().map(position).collect(), true);
        let (call, to) = if rewinds {
            (Call::new("assign").with("seek_to_beginning", true), Destination::Beginning)
        } else {
            (Call::new("assign"), Destination::Partition)
        };
        let shares = partitions.iter().map(|at| (*at, Request::Place(client.consumer, to)));
        (Outcome::Ok, call, shares.collect())
    }

    pub(super) fn poll(&mut self, who: usize) -> Done {
        let (mut call, mut shares) = (Call::new("poll"), Vec::new());
        let changes = self.rejoin(who, &mut call);
        for at in 0..self.partitions.len() {
            let mut records = Vec::new();
            if self.clients[who].positions.contains_key(&at) && !self.one_in(5) {
                let most = 1 + self.below(5);
                records = self.fetch(who, at, most);
            }
            let own = changes.iter().filter(|(of, _)| *of == at).map(|(_, change)| *change);
            shares.push((at, Request::Poll(self.clients[who].consumer, own.collect(), records)));
        }
        (Outcome::Ok, call, shares)
    }

    /// A consumer advances by at most this many offsets in a partition that it has.
    pub(super) fn fetch(&mut self, who: usize, at: usize, most: usize) -> Vec<Record> {
        let (client, replicas) = (&self.clients[who], &self.partitions[at]);
        let (consumer, is_member) = (client.consumer, client.subscribes);
        let stored = client.positions[&at].or(replicas.committed.filter(|_| is_member));
        let (start, read, end) = (replicas.start, replicas.read, replicas.end(consumer.isolation));
        let from = match stored.filter(|from| (start..=replicas.high_watermark).contains(from)) {
            Some(from) => from,
            None if consumer.reset == Reset::Latest => end,
            None if consumer.reset == Reset::Earliest || is_member => start,
            None if self.one_in(4) => read.saturating_sub(self.below(60)),
            None => read,
        };
        let to = end.min(from.saturating_add(most)).max(from);
        self.clients[who].positions.insert(at, Some(to));
        self.partitions[at].fetch(from..to, consumer.isolation, &self.transactions)
    }

    /// A member that is behind usually learns of the current generation in a poll: it loses what it had, and gets its partitions.
    pub(super) fn rejoin(&mut self, who: usize, call: &mut Call) -> Vec<(usize, Change)> {
        let is_behind = self.clients[who].generation != self.coordinator.generation;
        if !self.clients[who].subscribes || !is_behind || self.one_in(4) {
            return Vec::new();
        }
        let client = &mut self.clients[who];
        let owned = self.active.iter().filter(|at| self.partitions[**at].owner == Some(who));
        let had = std::mem::replace(&mut client.positions, owned.map(|at| (*at, None)).collect());
        let old = std::mem::replace(&mut client.generation, self.coordinator.generation);
        let entry = |kind: &str, all: &BTreeMap<usize, _>, generation: u32| {
            let keys = Vec::from_iter(all.keys().map(|at| self.names.name(*at)));
            json!({"type": kind, "keys": keys, "generation": generation})
        };
        let lost = (!had.is_empty()).then(|| entry("lost", &had, old));
        let assigned = entry("assigned", &client.positions, client.generation);
        call.answer.insert("rebalance_log".into(), lost.into_iter().chain([assigned]).collect());
        let revoked = had.keys().map(|at| (*at, Change::Revoked));
        revoked.chain(client.positions.keys().map(|at| (*at, Change::Assigned))).collect()
    }

    fn commit(&mut self, who: usize, at: usize) -> Done {
        let client = self.clients[who].clone();
        let position = client.positions[&at].unwrap_or_default();
        let mut call = Call::new("commit").with("generation", client.generation);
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
                self.store_pending();
            }
            Outcome::Ok
        } else {
            call.error = Some("ILLEGAL_GENERATION");
            Outcome::Fail
        };
        (outcome, call, vec![(at, Request::Commit(client.consumer.group, offset(position)))])
    }

    /// Writes the markers of the transactions that committed offsets.
    fn store_pending(&mut self) {
        for (at, offset) in self.coordinator.pending.drain(..) {
            self.partitions[at].committed = Some(offset);
        }
    }

    /// A member of the current generation that commits by itself commits what its polls have returned.
    pub(super) fn auto_commit(&mut self, who: usize) {
        let client = &self.clients[who];
        let is_current = client.generation == self.coordinator.generation;
        if client.consumer.commits_itself && is_current && client.pending.is_none() {
            for (at, position) in &client.positions {
                let stored = &mut self.partitions[*at].committed;
                *stored = position.or(*stored);
            }
        }
    }

    /// One step of the coordinator: markers or a late commit arrive, members commit by themselves, or a generation begins.
    pub(super) fn coordinate(&mut self) {
        self.store_pending();
        let group = &mut self.coordinator;
        if let Some((_, at, offset)) = group.late.take().filter(|late| late.0 == group.generation) {
            self.partitions[at].committed = Some(offset);
        }
        (0..self.clients.len()).for_each(|who| self.auto_commit(who));
        if self.one_in(2) {
            self.rebalance();
        }
    }

    fn rebalance(&mut self) {
        let is_member = |who: &usize| self.clients[*who].subscribes && self.clients[*who].has_begun;
        let members: Vec<usize> = (0..self.clients.len()).filter(is_member).collect();
        self.coordinator.generation += u32::from(!members.is_empty());
        for place in 0..self.active.len() {
            let owner = self.below(members.len());
            self.partitions[self.active[place]].owner = members.get(owner).copied();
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
    pub(super) fn final_read(&mut self, begin: Row) -> Generated {
        let (isolation, reset, process) =
            (self.features.isolation, self.features.reset, self.process());
        let consumer = Consumer::new(0, isolation, reset);
        let all = 0..self.partitions.len();
        let shares = all.clone().map(|at| (at, Request::Place(consumer, Destination::Beginning)));
        let (invoked, call) =
            (self.next_row(), Call::new("assign").with("seek_to_beginning", true));
        self.record(process, invoked, (Outcome::Ok, call, shares.collect()));
        let (mut starts, mut ends) = (Map::new(), Map::new());
        for at in all.clone() {
            let (start, end) = (self.partitions[at].start, self.partitions[at].high_watermark);
            let middle = start + self.below(end - start + 1);
            for range in [start..middle, middle..end] {
                let records = self.partitions[at].fetch(range, isolation, &self.transactions);
                let (invoked, shares) =
                    (self.next_row(), vec![(at, Request::Poll(consumer, Vec::new(), records))]);
                self.record(process, invoked, (Outcome::Ok, Call::new("poll"), shares));
            }
            starts.insert(format!("t-{at}"), json!(start));
            ends.insert(format!("t-{at}"), json!(end));
        }
        let end = json!({"phase": "end", "completed": true, "targets": ends, "reached": ends, "beginnings": starts});
        // The recorder asks for the bounds of the logs when the reads have ended.
        let invoked = self.note("final-reads", end);
        let (completed, mut out) = (Some(invoked), self.generated());
        for at in all {
            let (start, end) =
                (offset(self.partitions[at].start), offset(self.partitions[at].high_watermark));
            // A history does not say whether its target is the last stable offset or the high watermark. They are the same once every
            // transaction has ended.
            let may_be_open = out.trace.partitions[at]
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
            out.trace.partitions[at].operations.extend(told);
            out.trace.partitions[at].topic.steady_from = Some(begin);
        }
        out
    }
}
