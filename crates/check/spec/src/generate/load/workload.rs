//! What the clients of a run do, and how their operations end.

use super::Run;
use crate::generate::brokers::Replicas;
use crate::generate::consumers::Done;
use crate::generate::{Call, Completion};
use crate::trace::{Ack, Outcome, Producer, Request, Row, Write};
use rand::RngExt;

/// How many partitions one poll returns records of at most, as a fetch does that has little time.
const PARTITIONS_PER_POLL: usize = 3;

/// The function of an operation with these requests.
pub(super) fn function(shares: &[(usize, Request)]) -> &'static str {
    match shares.iter().filter(|(_, request)| matches!(request, Request::Send(..))).count() {
        0 => "poll",
        sends if sends == shares.len() => "send",
        _ => "txn",
    }
}

/// The offset at which a send of one record was acknowledged.
pub(super) fn acknowledged(request: &Request) -> Option<usize> {
    let Request::Send(_, writes) = request else { return None };
    let Ack::At(offset) = writes[0].ack else { return None };
    usize::try_from(offset).ok()
}

impl Run<'_> {
    /// The next operation of a client takes effect.
    pub(super) fn work(&mut self, who: usize, invoked: Row) -> Done {
        let resubscribes = self.world.random.random_bool(self.options.resubscribe_rate.min(1.0));
        if resubscribes || !self.world.clients[who].has_begun {
            return self.choose_partitions(who);
        }
        let ((sends, polls), (outcome, completion)) = (self.draw_mops(), self.draw_outcome());
        let (mut call, mut polled) = (Call { completion, ..Call::default() }, Vec::new());
        if polls > 0 {
            self.world.rejoin(who, &mut call);
        }
        (0..polls).for_each(|_| self.poll(who, &mut polled));
        let arrives = match outcome {
            Outcome::Ok => true,
            Outcome::Fail => self.options.transactional,
            Outcome::Unknown => self.world.one_in(3),
        };
        let mut shares = polled;
        if sends > 0 {
            let partitions = Vec::from_iter((0..sends).map(|_| self.next_partition()));
            let mut sent = self.send(who, invoked, &partitions, arrives);
            if outcome != Outcome::Unknown {
                self.world.flights.pop();
            }
            for (at, request) in sent.iter().filter(|_| outcome == Outcome::Ok) {
                if let Some(offset) = acknowledged(request).filter(|_| self.loses_by_chance()) {
                    self.world.partitions[*at].log[offset] = None;
                }
            }
            let place = if polls > 0 { self.world.below(sends + 1) } else { sends };
            sent.splice(place..place, shares);
            shares = sent;
        }
        call.f = function(&shares);
        (outcome, call, shares)
    }

    fn choose_partitions(&mut self, who: usize) -> Done {
        let world = &mut self.world;
        if world.clients[who].subscribes {
            return world.subscribe(who);
        }
        let mut some = world.active.clone();
        if world.random.random_bool(0.3) {
            some.retain(|_| world.one_in(2));
        }
        let partitions = if some.is_empty() { world.active.clone() } else { some };
        world.assign(who, &partitions, false)
    }

    /// How many sends and polls an operation has.
    fn draw_mops(&mut self) -> (usize, usize) {
        let (mix, count) = (self.options.mix, 1 + self.world.below(self.options.mops_max as usize));
        let draw = self.world.random.random::<f64>() * (mix.send + mix.poll + mix.txn);
        if draw < mix.send {
            (count, 0)
        } else if draw < mix.send + mix.poll {
            (0, count)
        } else {
            let sends = 1 + self.world.below(count - 1);
            (sends, (count - sends).max(1))
        }
    }

    fn draw_outcome(&mut self) -> (Outcome, Completion) {
        let (info, fail) = (self.options.info_rate, self.options.fail_rate);
        // Faults make it worse, but half of the operations succeed even then.
        let worse = if self.faults.under_way {
            (0.5 / (info + fail).max(0.001)).clamp(1.0, 5.0)
        } else {
            1.0
        };
        let outcome = match self.world.random.random::<f64>() {
            draw if draw < info * worse => Outcome::Unknown,
            draw if draw < (info + fail) * worse => Outcome::Fail,
            draw if draw < (info + fail) * worse + self.options.lost_rate => {
                return (Outcome::Unknown, Completion::Missing);
            }
            _ => return (Outcome::Ok, Completion::Whole),
        };
        (outcome, if self.world.one_in(2) { Completion::Whole } else { Completion::Bare })
    }

    /// Where the next record goes. A new partition takes the place of one that is full.
    fn next_partition(&mut self) -> usize {
        let (world, most) = (&mut self.world, self.options.writes_per_key);
        let place = world.below(world.active.len());
        let at = world.active[place];
        if most > 0 && self.values[at].unsigned_abs() + 1 >= most {
            world.active[place] = world.partitions.len();
            world.partitions.push(Replicas::default());
            self.values.push(0);
        }
        at
    }

    /// Sends a new value to each of these partitions, as the last of the world's flights.
    pub(super) fn send(
        &mut self,
        who: usize,
        invoked: Row,
        partitions: &[usize],
        arrives: bool,
    ) -> Vec<(usize, Request)> {
        let write = |at: &usize| {
            self.values[*at] += 1;
            let value = self.values[*at];
            (*at, Write { value, key: None, is_tombstone: false, expires: None, ack: Ack::None })
        };
        let (writes, world) = (partitions.iter().map(write).collect(), &mut self.world);
        let producer = (Producer::IDEMPOTENT, self.options.transactional);
        let flight = world.launch((world.clients[who].process, invoked), producer, writes);
        (0..partitions.len()).filter(|_| arrives).for_each(|place| world.deliver(flight, place));
        let share = |(at, write): &(usize, Write)| (*at, Request::Send(producer.0, vec![*write]));
        world.flights[flight].writes.iter().map(share).collect()
    }

    /// One poll, which begins at any of the consumer's partitions.
    fn poll(&mut self, who: usize, shares: &mut Vec<(usize, Request)>) {
        let world = &mut self.world;
        let (consumer, first) = (world.clients[who].consumer, shares.len());
        let mut partitions = Vec::from_iter(world.clients[who].positions.keys().copied());
        let start = world.below(partitions.len());
        partitions.rotate_left(start);
        let mut left = self.options.records_per_poll.max(1) as usize;
        for at in partitions {
            let records = world.fetch(who, at, left);
            left -= records.len();
            if !records.is_empty() {
                shares.push((at, Request::Poll(consumer, Vec::new(), records)));
            }
            if left == 0 || shares.len() == first + PARTITIONS_PER_POLL {
                break;
            }
        }
        shares[first..].sort_by_key(|(at, _)| *at);
        if shares.len() == first {
            shares.push((0, Request::Poll(consumer, Vec::new(), Vec::new())));
        }
    }

    /// Ends a transaction, and writes its markers.
    pub(super) fn end_transaction(
        &mut self,
        invoked: Row,
        outcome: Outcome,
        shares: &[(usize, Request)],
    ) {
        if self.options.transactional {
            self.world.transactions.decide(invoked, outcome);
            shares.iter().for_each(|(at, _)| self.world.write_markers(*at));
        }
    }

    /// A client learns how its operation ended. After an unknown outcome its process is over.
    pub(super) fn complete(&mut self, who: usize, invoked: Row, (outcome, mut call, shares): Done) {
        if outcome != Outcome::Unknown {
            self.end_transaction(invoked, outcome, &shares);
        }
        let (process, world) = (self.world.clients[who].process, &mut self.world);
        match outcome {
            Outcome::Ok => {
                for (at, request) in &shares {
                    if let Request::Poll(_, _, records) = request
                        && let Some(last) =
                            records.last().and_then(|it| usize::try_from(it.offset).ok())
                    {
                        world.partitions[*at].read = world.partitions[*at].read.max(last + 1);
                    }
                }
                world.auto_commit(who);
            }
            Outcome::Fail => {
                let aborts = self.options.transactional;
                call.error =
                    Some(if aborts { "TRANSACTION_ABORTED" } else { "NOT_ENOUGH_REPLICAS" });
                world.rewind(who, &shares);
            }
            Outcome::Unknown => {
                call.error.get_or_insert("_MSG_TIMED_OUT");
                let successor = world.process();
                world.replace(who, successor);
            }
        }
        world.record(process, invoked, (outcome, call, shares));
        self.write_rows();
    }
}
