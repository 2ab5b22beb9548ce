//! The producers: attempts, retries, answers and transactions.

use super::brokers::{Stored, offset};
use super::features::CLOCK_ROWS;
use super::{Call, World};
use crate::trace::{Ack, Datum, Outcome, Producer, Request, Row, Write};
use perjury_history::Acks;

/// The value of tombstones.
pub(super) const TOMBSTONE: Datum = 0;

/// A send or a transaction.
#[derive(Debug, Clone)]
pub(super) struct Flight {
    /// Which of the producers sends it, while that waits for the answer.
    waiting: Option<usize>,
    process: u32,
    invoked: Row,
    producer: Producer,
    is_transaction: bool,
    /// Its records, each with its partition.
    pub(super) writes: Vec<(usize, Write)>,
    /// For each record an offset below which no copy of it can be.
    floors: Vec<usize>,
    attempts: u32,
}

impl World {
    /// One step of a producer, or of a request that is still on its way.
    pub(super) fn produce(&mut self) {
        let who = self.below(self.producers.len());
        let late = self.below(self.flights.len() * 3);
        if self.flights.get(late).is_some_and(|flight| flight.waiting.is_none()) {
            self.straggle(late);
            return;
        }
        match self.flights.iter().position(|flight| flight.waiting == Some(who)) {
            None => self.invoke_send(who),
            Some(at) if self.one_in(3) => self.attempt_some(at),
            Some(at) => self.answer(at),
        }
    }

    fn invoke_send(&mut self, who: usize) {
        let (producer, is_transaction) = self.features.producers[who];
        let producer = self.features.treated(producer);
        // A producer's next transaction waits for the markers of its last.
        for at in (0..self.partitions.len()).filter(|_| is_transaction) {
            self.write_markers(at);
        }
        let invoked = self.next_row();
        let count = 1 + self.below(3);
        let writes = self.writes(invoked, count);
        let at = self.launch((self.producers[who], invoked), (producer, is_transaction), writes);
        self.flights[at].waiting = Some(who);
    }

    /// Puts the records of an operation on their way, and returns their place among the flights.
    pub(super) fn launch(
        &mut self,
        (process, invoked): (u32, Row),
        (producer, is_transaction): (Producer, bool),
        writes: Vec<(usize, Write)>,
    ) -> usize {
        let floor = |(at, _): &(usize, Write)| {
            if self.features.unclean { 0 } else { self.partitions[*at].high_watermark }
        };
        let (floors, waiting, attempts) = (writes.iter().map(floor).collect(), None, 0);
        self.flights.push(Flight {
            waiting,
            process,
            invoked,
            producer,
            is_transaction,
            writes,
            floors,
            attempts,
        });
        self.flights.len() - 1
    }

    fn writes(&mut self, invoked: Row, count: usize) -> Vec<(usize, Write)> {
        let key = Datum::try_from(self.below(3)).ok().filter(|_| self.features.compacted);
        let is_tombstone = key.is_some() && self.one_in(8);
        let expires = self.features.retention.map(|rows| invoked + rows - CLOCK_ROWS);
        let write = |_| {
            self.values += 1;
            let is_repeated = self.features.repeated_values && self.one_in(2);
            let value = if is_repeated { 1 + self.values % 2 } else { self.values + 2 };
            let value = if is_tombstone { TOMBSTONE } else { value };
            let partition = self.below(self.partitions.len());
            (partition, Write { value, key, is_tombstone, expires, ack: Ack::None })
        };
        let mut writes: Vec<(usize, Write)> =
            (0..if is_tombstone { 1 } else { count }).map(write).collect();
        writes.sort_by_key(|(partition, _)| *partition);
        writes
    }

    /// The last offset at which the leader has a record of a send.
    fn stored_at(&self, flight: &Flight, place: usize) -> Option<usize> {
        let log = &self.partitions[flight.writes[place].0].log;
        let is_it =
            |stored: Stored| stored.invoked == flight.invoked && stored.place as usize == place;
        (flight.floors[place]..log.len()).rfind(|at| log[*at].is_some_and(is_it))
    }

    /// One record reaches its leader. An idempotent producer's is written once, and after those before it.
    fn attempt(&mut self, at: usize, place: usize) {
        let flight = &mut self.flights[at];
        let (partition, write) = flight.writes[place];
        flight.attempts += 1;
        let before = flight.writes[..place].iter().rposition(|(to, _)| *to == partition);
        if let Some(before) = before.filter(|_| flight.producer.ordered) {
            self.attempt(at, before);
        }
        let flight = &self.flights[at];
        if !flight.producer.repeats && self.stored_at(flight, place).is_some() {
            return;
        }
        self.partitions[partition].append(Stored {
            invoked: flight.invoked,
            place: u32::try_from(place).unwrap_or(u32::MAX),
            value: write.value,
            key: write.key.and_then(|key| u8::try_from(key).ok()).unwrap_or_default(),
            is_transactional: flight.is_transaction,
            is_compacted: false,
        });
    }

    fn attempt_some(&mut self, at: usize) {
        let place = self.below(self.flights[at].writes.len());
        // Nobody tells a producer with acks=0 to try again.
        if self.flights[at].producer.acks != Acks::None {
            self.attempt(at, place);
        }
    }

    /// Gets one record acknowledged.
    pub(super) fn deliver(&mut self, at: usize, place: usize) {
        let (acks, partition) = (self.flights[at].producer.acks, self.flights[at].writes[place].0);
        let is_dropped = acks == Acks::None && self.one_in(4);
        if !is_dropped && (self.stored_at(&self.flights[at], place).is_none() || self.one_in(3)) {
            self.attempt(at, place);
        }
        let stored = self.stored_at(&self.flights[at], place);
        let replicas = &mut self.partitions[partition];
        if let (Acks::All, Some(stored)) = (acks, stored) {
            replicas.high_watermark = replicas.high_watermark.max(stored + 1);
        }
        let told = stored.filter(|_| acks != Acks::None && !self.features.blind);
        self.flights[at].writes[place].1.ack =
            told.map_or(Ack::Somewhere, |at| Ack::At(offset(at)));
    }

    fn answer(&mut self, at: usize) {
        let (count, flight) = (self.flights[at].writes.len(), self.flights[at].clone());
        let outcome = match self.below(8) {
            0 => Outcome::Unknown,
            1 | 2 if flight.is_transaction => {
                [Outcome::Fail, Outcome::Unknown][usize::from(self.one_in(3))]
            }
            1 if flight.attempts == 0 => Outcome::Fail,
            _ => Outcome::Ok,
        };
        let delivered = match outcome {
            Outcome::Ok => count,
            Outcome::Fail if self.features.rare.partial_sends && !flight.is_transaction => {
                count - 1
            }
            _ if !flight.is_transaction => 0,
            _ => self.below(count * 3).min(count),
        };
        (0..delivered).for_each(|place| self.deliver(at, place));
        self.complete_send(at, outcome);
    }

    fn complete_send(&mut self, at: usize, outcome: Outcome) {
        let flight = self.flights[at].clone();
        let mut call = Call::new(if flight.is_transaction { "txn" } else { "send" });
        let who = flight.waiting.unwrap_or_default();
        if flight.is_transaction {
            call = call.with("transactional_id", format!("x{}", flight.process));
            if outcome != Outcome::Unknown {
                self.transactions.decide(flight.invoked, outcome);
            }
        } else if flight.producer.repeats && !flight.producer.is_forgotten {
            call = call.with("acks", flight.producer.acks.to_string()).with("idempotence", false);
        }
        call.error = match outcome {
            Outcome::Unknown => Some("TimeoutException"),
            Outcome::Fail if !flight.is_transaction => Some("RecordTooLargeException"),
            _ => None,
        };
        let share = |partition: usize| {
            let own = flight.writes.iter().filter(|(to, _)| *to == partition);
            let writes: Vec<Write> = own.map(|(_, write)| *write).collect();
            (!writes.is_empty()).then_some((partition, Request::Send(flight.producer, writes)))
        };
        let shares = (0..self.partitions.len()).filter_map(share).collect();
        self.record(flight.process, flight.invoked, (outcome, call, shares));
        self.flights[at].waiting = None;
        if outcome == Outcome::Unknown {
            self.producers[who] = self.process();
        } else if outcome == Outcome::Fail
            || !flight.producer.repeats
            || flight.attempts as usize <= flight.writes.len()
        {
            self.flights.remove(at);
        }
    }

    /// What a client gave up on: a request arrives late, or a transaction ends.
    pub(super) fn straggle(&mut self, at: usize) -> Flight {
        let flight = self.flights[at].clone();
        let is_acknowledged = flight.writes.iter().all(|(_, write)| write.ack != Ack::None);
        if !(flight.is_transaction && is_acknowledged) && self.one_in(2) {
            self.attempt_some(at);
        }
        if flight.is_transaction {
            let commits = is_acknowledged && !self.one_in(3);
            self.transactions
                .decide(flight.invoked, if commits { Outcome::Ok } else { Outcome::Fail });
        }
        self.flights.remove(at)
    }

    /// Ends all sends and transactions.
    pub(super) fn finish_sends(&mut self) {
        while let Some(at) = self.flights.len().checked_sub(1) {
            match self.flights[at].waiting {
                Some(_) => self.answer(at),
                None => drop(self.straggle(at)),
            }
        }
        (0..self.partitions.len()).for_each(|at| self.write_markers(at));
    }

    /// An idempotent producer writes a last record to each partition.
    pub(super) fn last_sends(&mut self) {
        let (process, producer) = (self.process(), self.features.treated(Producer::IDEMPOTENT));
        for partition in 0..self.partitions.len() {
            let invoked = self.next_row();
            let mut writes = self.writes(invoked, 1);
            writes[0].0 = partition;
            self.launch((process, invoked), (producer, false), writes);
            self.deliver(0, 0);
            self.complete_send(0, Outcome::Ok);
        }
    }
}
