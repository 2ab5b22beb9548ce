//! The log: how records get into it.

use super::{Impossible, Model, Step};
use crate::known::{Known, Rising, Shown, WriteId};
use crate::moves::{Ground, Move};
use crate::trace::{Ack, Datum, Offset, Operation, Outcome, Row};
use perjury_history::{Claim, IsolationLevel};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

/// A record in the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry {
    pub(crate) offset: Offset,
    pub(crate) value: Datum,
    /// The send that wrote it; none if that was not recorded.
    pub(crate) write: Option<WriteId>,
}

/// The committed log. It only grows, so the search takes moves back by cutting it.
#[derive(Debug, Default)]
pub(crate) struct Log {
    /// The records by offset. Every other offset below the end holds something that no consumer receives.
    entries: Vec<Entry>,
    /// The offsets of transactions' records.
    transactional: Vec<Offset>,
    /// The high watermark, and the offset below which all transactions have their markers.
    end: Rising,
    stable: Rising,
    /// How many entries each write has.
    copies: Vec<u32>,
    /// The writes in the order of their first copies, by the first write of their batch.
    firsts: Vec<Vec<WriteId>>,
    /// How many entries come from recorded sends.
    recorded: usize,
    /// Stands for all that a later answer can tell of the entries: which of two sends wrote which of two equal records is not part of it.
    digest: u64,
}

/// An earlier state of a [`Log`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mark([usize; 4], u64);

impl Log {
    pub(crate) fn new(known: &Known<'_>) -> Self {
        let writes = known.writes.len();
        Log { copies: vec![0; writes], firsts: vec![Vec::new(); writes], ..Log::default() }
    }

    pub(crate) fn mark(&self) -> Mark {
        let (entries, transactional) = (self.entries.len(), self.transactional.len());
        Mark([entries, transactional, self.end.0.len(), self.stable.0.len()], self.digest)
    }

    pub(crate) fn restore(&mut self, known: &Known<'_>, mark: Mark) {
        let Mark([entries, transactional, end, stable], digest) = mark;
        for id in self.entries.drain(entries..).rev().filter_map(|entry| entry.write) {
            self.recorded -= 1;
            self.copies[id] -= 1;
            if self.copies[id] == 0 {
                self.firsts[known.writes[id].batch.start].pop();
            }
        }
        self.transactional.truncate(transactional);
        self.end.0.truncate(end);
        self.stable.0.truncate(stable);
        self.digest = digest;
    }

    pub(crate) fn end(&self) -> Offset {
        self.end.last()
    }

    /// The entries from one offset to below another.
    pub(crate) fn between(&self, from: Offset, to: Offset) -> &[Entry] {
        let below = |offset: Offset| self.entries.partition_point(|entry| entry.offset < offset);
        self.entries.get(below(from)..below(to)).unwrap_or_default()
    }

    /// Writes the markers of all transactions with records below this offset.
    pub(crate) fn settle(&mut self, now: Row, offset: Offset) {
        self.stable.raise(now, offset);
    }

    fn grow(&mut self, now: Row, end: Offset) {
        self.end.raise(now, end);
    }

    fn note(&mut self, what: impl Hash) {
        let mut hasher = DefaultHasher::new();
        what.hash(&mut hasher);
        self.digest = self.digest.wrapping_add(hasher.finish());
    }

    /// Hashes all that the operations that began in these rows, or begin later, can tell of the log.
    pub(crate) fn summarise(&self, rows: impl Iterator<Item = Row>, hasher: &mut impl Hasher) {
        (self.digest, self.end(), self.stable.last()).hash(hasher);
        rows.for_each(|row| (self.end.before(row), self.stable.before(row)).hash(hasher));
    }

    /// Whether a write was acknowledged by a leader alone, and the log went on without it.
    pub(crate) fn has_lost(&self, known: &Known<'_>) -> bool {
        self.has_overtaken(known)
            || known.writes.iter().enumerate().any(|(id, sent)| match sent.write.ack {
                _ if sent.is_durable() => false,
                Ack::None => false,
                Ack::Somewhere => self.copies[id] == 0,
                Ack::At(offset) => {
                    let there = self.between(offset, offset.saturating_add(1)).first();
                    offset < self.end() && there.is_none_or(|entry| entry.write != Some(id))
                }
            })
    }

    /// Whether a write was told a lower offset than one that had been acknowledged before it was sent. One leader does not do that.
    fn has_overtaken(&self, known: &Known<'_>) -> bool {
        let mut told = self.entries.iter().filter_map(|entry| {
            let sent = &known.writes[entry.write?];
            (sent.write.ack == Ack::At(entry.offset)).then_some(sent)
        });
        let mut latest = 0;
        told.any(|sent| {
            latest = latest.max(sent.operation.invoked);
            !sent.is_durable() && sent.operation.completed.is_some_and(|row| row < latest)
        })
    }
}

/// A write may be appended from its invocation on, unless it was refused.
pub static LATE_WRITE: Move = Move {
    name: "late-write",
    what: "A send without an answer, or with an error that leaves its outcome unknown, may have been written, or may be written later",
    ground: Ground::Source("Kafka design, message delivery semantics"),
};

/// For a producer that [repeats](crate::trace::Producer::repeats). An attempt that it gave up may arrive after the one that was answered.
pub static RETRY: Move = Move {
    name: "retry",
    what: "Without idempotence every attempt to send a record may leave a copy, before or after the acknowledged one",
    ground: Ground::Source(
        "Kafka design, message delivery semantics; producer configuration, retries",
    ),
};

/// For a producer that is not [ordered](crate::trace::Producer::ordered).
pub static OVERTAKING: Move = Move {
    name: "overtaking",
    what: "With enable.idempotence=false and several requests in flight a retry may overtake",
    ground: Ground::Source("Kafka producer configuration, max.in.flight.requests.per.connection"),
};

/// For the records that were acknowledged.
pub static PARTIAL_SEND: Move = Move {
    name: "partial-send",
    what: "Outside a transaction, some of the records that are sent together may be written although others are refused",
    ground: Ground::Source("Kafka protocol, ProduceResponse"),
};

/// For a producer that may be [forgotten](crate::trace::Producer::forgotten).
pub static PRODUCER_EXPIRY: Move = Move {
    name: "producer-expiry",
    what: "A broker forgets a producer whose last record is older than producer.id.expiration.ms, and then writes a retry again or out of order",
    ground: Ground::Source(
        "Kafka broker configuration, producer.id.expiration.ms; ProducerAppendInfo.checkSequence",
    ),
};

/// An acknowledgement that is not durable does not bind the committed log.
pub static LEADER_LOST: Move = Move {
    name: "leader-lost",
    what: "A record that was sent with acks=0 or acks=1 is lost if its leader fails before a follower has copied it",
    ground: Ground::Source("Kafka producer configuration, acks"),
};

/// At any offset. Kafka writes one for each transaction, and other brokers have more kinds.
pub static CONTROL_RECORD: Move = Move {
    name: "control-record",
    what: "A control record takes an offset, and no application receives it",
    ground: Ground::Source("Kafka implementation, control batches"),
};

/// Before the first record of a recorded send.
pub static OLDER_RECORD: Move = Move {
    name: "older-record",
    what: "The record may have been in the log before the history began",
    ground: Ground::Unless(Claim::StartedEmpty),
};

/// At any offset; with the value of a recorded send only if values may repeat.
pub static UNRECORDED_SEND: Move = Move {
    name: "unrecorded-send",
    what: "A send that the history lacks may have written the record",
    ground: Ground::Unless(Claim::AllProducers),
};

const NO_ROOM: Impossible =
    Impossible { why: "the log has no offset left for an acknowledged record", offset: None };

/// Where a record comes from.
#[derive(Debug, Clone, Copy)]
enum Origin {
    Sent(WriteId),
    Unrecorded(&'static Move),
}

impl Model<'_> {
    /// An acknowledgement with `acks=all` says that the record is in the log; so does a commit, of all records of its transaction.
    pub(super) fn acknowledge(&mut self, batch: Range<WriteId>) -> Step {
        for id in batch {
            let sent = &self.known.writes[id];
            let is_committed =
                sent.operation.transaction.is_some() && sent.operation.outcome == Outcome::Ok;
            if sent.is_durable() || is_committed {
                self.include(id)?;
            }
        }
        Ok(())
    }

    /// Commits the transaction of this write, if it has one. That needs all its records.
    pub(super) fn end_transaction(&mut self, id: WriteId) -> Step {
        let sent = &self.known.writes[id];
        if sent.operation.transaction.is_none() {
            return Ok(());
        }
        self.force(sent.operation, Outcome::Ok);
        let is_whole = self.log.firsts[sent.batch.start].len() == sent.batch.len();
        // Where the outcome is only being tried, `decide` comes back with it as a fact.
        if is_whole || self.known.outcome(sent.operation) != Outcome::Ok {
            return Ok(());
        }
        sent.batch.clone().try_for_each(|id| self.include(id))
    }

    fn include(&mut self, id: WriteId) -> Step {
        let sent = &self.known.writes[id];
        if let (Ack::At(offset), true) = (sent.write.ack, sent.is_durable()) {
            self.reach(offset.saturating_add(1))?;
            let there = self.log.between(offset, offset.saturating_add(1)).first();
            let is_there = there.is_some_and(|entry| entry.write == Some(id));
            let is_open = sent.operation.completed.is_none_or(|row| self.known.is_lossy(row));
            let taken = Impossible::at(offset, "the log holds another record");
            return (is_there || is_open).then_some(()).ok_or(taken);
        }
        while self.log.copies[id] == 0 {
            if self.log.end() == Offset::MAX {
                return Err(NO_ROOM);
            }
            self.extend(Offset::MAX)?;
        }
        Ok(())
    }

    /// Lets the log grow until it ends at this offset or later.
    pub(super) fn reach(&mut self, end: Offset) -> Step {
        while self.log.end() < end {
            self.extend(end)?;
        }
        Ok(())
    }

    /// Fills the next offset, or the next stretch that nobody saw, up to `limit`.
    fn extend(&mut self, limit: Offset) -> Step {
        let (known, offset) = (self.known, self.log.end());
        self.choices.spend(1);
        if let Some(shown) = known.shown.get(&offset) {
            let origin = self.origin(offset, *shown)?;
            self.append(offset, shown.value, origin);
            return Ok(());
        }
        let floating = known.invoked(Some(&known.floating), self.now);
        self.choices.spend(floating.len());
        let is_passed = !known.removes_records() && known.is_spanned(offset);
        let waits = |id: &WriteId| {
            let writer = known.writes[*id].operation;
            let may_hide = writer.transaction.is_some() && self.outcome(writer) != Outcome::Ok;
            self.log.copies[*id] == 0 && self.may_append(*id, offset) && (may_hide || !is_passed)
        };
        let mut options: Vec<Option<WriteId>> =
            floating.iter().copied().filter(waits).map(Some).collect();
        let next = known.landmarks.range(offset.saturating_add(1)..).next();
        let end = next.map_or(limit, |next| limit.min(*next));
        // Control records without end explain nothing.
        if end < Offset::MAX {
            options.push(None);
        }
        // The likeliest first: what nobody saw anywhere has to go where nobody looked.
        let is_seen = |id: WriteId| known.last_shown.contains_key(&known.writes[id].write.value);
        options.sort_by_key(|option| option.map_or(1, |id| 2 * u8::from(is_seen(id))));
        match self.choices.among(&options).ok_or(NO_ROOM)? {
            Some(id) => self.append(offset, known.writes[id].write.value, Origin::Sent(id)),
            None => self.log.grow(self.now, end),
        }
        Ok(())
    }

    /// Chooses what wrote the value that this offset must hold.
    fn origin(&mut self, offset: Offset, shown: Shown) -> Result<Origin, Impossible> {
        let nobody = Impossible::at(offset, "no send can have written the record");
        let known = self.known;
        if let Some(id) = shown.write {
            return self.may_append(id, offset).then_some(Origin::Sent(id)).ok_or(nobody);
        }
        let all = known.by_value.get(&shown.value);
        let sends = known.invoked(all, self.now);
        self.choices.spend(sends.len());
        let mut able: Vec<WriteId> =
            sends.iter().copied().filter(|id| self.may_append(*id, offset)).collect();
        // The likeliest first: the send that was told this offset, then the one that must be in the log soonest.
        able.sort_by_key(|id| {
            let sent = &known.writes[*id];
            let due = sent.operation.completed.filter(|_| sent.is_durable());
            (sent.write.ack != Ack::At(offset), self.log.copies[*id], due.unwrap_or(Row::MAX))
        });
        let mut options: Vec<Origin> = able.into_iter().map(Origin::Sent).collect();
        let may_share = all.is_none() || known.lacks.contains(&Claim::UniqueValues);
        if may_share && self.log.recorded == 0 && self.may(&OLDER_RECORD) {
            options.push(Origin::Unrecorded(&OLDER_RECORD));
        } else if may_share && self.may(&UNRECORDED_SEND) {
            options.push(Origin::Unrecorded(&UNRECORDED_SEND));
        }
        self.choices.among(&options).ok_or(nobody)
    }

    fn may_append(&self, id: WriteId, offset: Offset) -> bool {
        let sent = &self.known.writes[id];
        let is_first = self.log.copies[id] == 0;
        let is_elsewhere = matches!(sent.write.ack, Ack::At(told) if told != offset);
        sent.operation.invoked <= self.now
            && (sent.producer.repeats || (is_first && !is_elsewhere))
            && !(self.is_overtaken(id) && sent.producer.ordered)
    }

    /// Whether a later record of its operation got into the log first.
    fn is_overtaken(&self, id: WriteId) -> bool {
        let firsts = &self.log.firsts[self.known.writes[id].batch.start];
        self.log.copies[id] == 0 && firsts.last().is_some_and(|last| *last > id)
    }

    fn append(&mut self, offset: Offset, value: Datum, origin: Origin) {
        let write = match origin {
            Origin::Unrecorded(by) => {
                self.make(by);
                self.log.note((offset, value));
                None
            }
            Origin::Sent(id) => {
                let sent = &self.known.writes[id];
                let is_elsewhere = matches!(sent.write.ack, Ack::At(told) if told != offset);
                let has_failed = sent.operation.outcome == Outcome::Fail;
                if self.log.copies[id] > 0 || is_elsewhere {
                    self.make(if sent.producer.is_forgotten { &PRODUCER_EXPIRY } else { &RETRY });
                } else if has_failed && sent.operation.transaction.is_none() {
                    self.make(&PARTIAL_SEND);
                } else if !has_failed && sent.write.ack == Ack::None {
                    self.make(&LATE_WRITE);
                }
                if self.is_overtaken(id) {
                    self.make(if sent.producer.is_forgotten {
                        &PRODUCER_EXPIRY
                    } else {
                        &OVERTAKING
                    });
                }
                if self.log.copies[id] == 0 {
                    self.log.firsts[sent.batch.start].push(id);
                    if sent.is_durable() || sent.producer.ordered || !sent.producer.repeats {
                        self.log.note(id);
                    }
                }
                // A transaction that has committed is like any other.
                let is_over = sent.operation.outcome == Outcome::Ok
                    && sent.operation.completed.is_some_and(|row| row <= self.now);
                let open = sent.operation.transaction.map(|id| (!is_over).then_some(id));
                let key = sent.write.key.filter(|_| self.known.topic.compacted);
                self.log.note((offset, value, open, key, sent.write.expires));
                self.log.copies[id] += 1;
                self.log.recorded += 1;
                self.log.transactional.extend(sent.operation.transaction.map(|_| offset));
                Some(id)
            }
        };
        let entry = Entry { offset, value, write };
        self.log.entries.push(entry);
        self.log.grow(self.now, offset.saturating_add(1));
    }

    /// The operation that wrote an entry, if it is a transaction.
    pub(super) fn transaction_of(&self, entry: &Entry) -> Option<&Operation> {
        let operation = self.known.writes[entry.write?].operation;
        operation.transaction.map(|_| operation)
    }

    /// The lowest offset at which the log can have ended from this row on, for clients of this isolation level.
    pub(super) fn least_end(&self, row: Row, isolation: IsolationLevel) -> Offset {
        let (end, stable) = (self.log.end.before(row), self.log.stable.before(row));
        if isolation == IsolationLevel::ReadUncommitted {
            return end;
        }
        let has_unseen = self.known.unplaced_transaction.is_some_and(|from| from < row)
            || self.may(&UNRECORDED_SEND);
        if has_unseen {
            return stable;
        }
        let open = self.log.transactional.partition_point(|offset| *offset < stable);
        self.log.transactional.get(open).map_or(end, |first| end.min(*first))
    }
}
