//! Why a consumer may pass a record without receiving it.
//!
//! Each replica compacts and expires its own copy, and consumers fetch ahead. So a removal permits a record's absence and does not demand
//! it: another consumer may still receive the record. A log may even be cut within one poll, which can combine several responses.

use super::log::{CONTROL_RECORD, Entry, UNRECORDED_SEND};
use super::{Impossible, Model, Step};
use crate::known::WriteId;
use crate::moves::{Ground, Move};
use crate::trace::{Ack, Offset, Outcome};
use perjury_history::IsolationLevel::{self, ReadCommitted};

type Precondition = fn(&Model<'_>, &Entry) -> bool;

/// The moves that cut a log at its beginning: with a record, all before it are gone.
static CUTS: [(&Move, Precondition); 3] =
    [(&DELETION, is_deleted), (&RETENTION_BY_AGE, is_old), (&RETENTION_BY_SIZE, is_surplus)];

/// From the request on, whatever its answer.
pub static DELETION: Move = Move {
    name: "deletion",
    what: "DeleteRecords removes the records below an offset",
    ground: Ground::Source("Kafka admin client, deleteRecords"),
};

fn is_deleted(model: &Model<'_>, entry: &Entry) -> bool {
    entry.offset < model.known.deleting.before(model.now)
}

/// A record of an unrecorded send may have any age.
pub static RETENTION_BY_AGE: Move = Move {
    name: "retention-by-age",
    what: "Retention deletes records that are older than retention.ms from the start of a log",
    ground: Ground::Source("Kafka topic configuration, retention.ms"),
};

fn is_old(model: &Model<'_>, entry: &Entry) -> bool {
    let expired =
        |id: WriteId| model.known.writes[id].write.expires.is_some_and(|row| row <= model.now);
    model.known.topic.ages && entry.write.is_none_or(expired)
}

/// Only if enough records follow.
pub static RETENTION_BY_SIZE: Move = Move {
    name: "retention-by-size",
    what: "Retention deletes records from the start of a log for as long as retention.bytes remain",
    ground: Ground::Source(
        "Kafka topic configuration, retention.bytes; UnifiedLog.deleteRetentionSizeBreachedSegments",
    ),
};

fn is_surplus(model: &Model<'_>, entry: &Entry) -> bool {
    let end = model.known.extent.before(model.now).max(model.log.end());
    let follow = end.saturating_sub(entry.offset).saturating_sub(1);
    model.known.topic.keeps.is_some_and(|keeps| follow >= keeps || model.may(&UNRECORDED_SEND))
}

/// Anywhere in the log. A key that is not known may be any.
pub static COMPACTION: Move = Move {
    name: "compaction",
    what: "Compaction removes a record once a later one has its key, and in time tombstones and aborted records",
    ground: Ground::Source("Kafka design, log compaction; LogCleaner"),
};

fn is_superseded(model: &Model<'_>, entry: &Entry) -> bool {
    let known = model.known;
    if !known.topic.compacted {
        return false;
    }
    let Some(own) = entry.write.map(|id| known.writes[id].write) else { return true };
    let follows = |id: &WriteId| {
        let sent = &known.writes[*id];
        let last = match sent.write.ack {
            // A copy that nobody saw may be anywhere.
            _ if sent.producer.repeats => None,
            Ack::At(offset) => Some(offset),
            _ if known.by_value[&sent.write.value].len() > 1 => None,
            _ => known.last_shown.get(&sent.write.value).copied(),
        };
        let is_aborted =
            sent.operation.transaction.is_some() && model.outcome(sent.operation) == Outcome::Fail;
        !is_aborted && last.is_none_or(|last| last > entry.offset)
    };
    let is_followed =
        |key| known.invoked(known.by_key.get(&key), model.now).iter().rev().any(follows);
    let may_abort =
        model.transaction_of(entry).is_some_and(|txn| model.outcome(txn) == Outcome::Fail);
    own.is_tombstone || own.key.is_none() || may_abort || is_followed(own.key) || is_followed(None)
}

/// A transaction whose client learned no outcome may have either, and so may one that the history lacks.
pub static ABORT: Move = Move {
    name: "abort",
    what: "A read_committed consumer passes over the records of aborted transactions",
    ground: Ground::Source("Kafka consumer configuration, isolation.level"),
};

/// How a consumer gets from one offset to another.
#[derive(Debug, Clone, Copy)]
pub(super) struct Passage {
    pub(super) isolation: IsolationLevel,
    /// Whether transactions without an outcome may be aborted for it.
    pub(super) may_abort: bool,
}

/// Why one record may be passed.
enum Gone {
    /// With all before it.
    Cut(&'static Move),
    Alone(&'static Move),
    /// If its transaction aborts.
    IfAborted,
}

impl Model<'_> {
    fn gone(&self, entry: &Entry, passage: Passage) -> Option<Gone> {
        let hides = passage.isolation == ReadCommitted;
        let outcome = self.transaction_of(entry).map(|txn| self.outcome(txn));
        let is_unrecorded =
            entry.write.is_none() && !self.known.not_aborted.contains(&entry.offset);
        if hides && (outcome == Some(Outcome::Fail) || is_unrecorded) {
            return Some(Gone::Alone(&ABORT));
        }
        if let Some(by) = self.cut(entry) {
            return Some(Gone::Cut(by));
        }
        if is_superseded(self, entry) {
            return Some(Gone::Alone(&COMPACTION));
        }
        if self.known.topic.compacted && self.may(&UNRECORDED_SEND) {
            return Some(Gone::Alone(&UNRECORDED_SEND));
        }
        let may_vanish = hides || self.known.topic.compacted;
        (passage.may_abort && may_vanish && outcome == Some(Outcome::Unknown))
            .then_some(Gone::IfAborted)
    }

    fn cut(&self, entry: &Entry) -> Option<&'static Move> {
        if self.known.is_uncut(self.known.completions[self.at].1.process, self.now, entry.offset) {
            return None;
        }
        CUTS.iter().find(|(_, allows)| allows(self, entry)).map(|(by, _)| *by)
    }

    /// The lowest offset, down to `floor`, from which a consumer gets to `to` without receiving a record.
    pub(super) fn lowest_start(&self, floor: Offset, to: Offset, passage: Passage) -> Offset {
        for entry in self.log.between(floor, to).iter().rev() {
            self.choices.spend(1);
            match self.gone(entry, passage) {
                None => return entry.offset.saturating_add(1),
                Some(Gone::Cut(_)) => break,
                Some(_) => {}
            }
        }
        floor
    }

    /// Makes the moves by which a consumer gets from one offset to another without receiving a record.
    pub(super) fn pass(&mut self, from: Offset, to: Offset, passage: Passage) -> Step {
        let entries = self.log.between(from, to).len();
        if i64::try_from(entries).is_ok_and(|entries| entries < to.saturating_sub(from)) {
            self.make(&CONTROL_RECORD);
        }
        for place in (0..entries).rev() {
            let entry = self.log.between(from, to)[place];
            self.choices.spend(1);
            let stays = Impossible::at(entry.offset, "a record that must be there was passed over");
            match self.gone(&entry, passage).ok_or(stays)? {
                Gone::Cut(by) => {
                    self.make(by);
                    break;
                }
                Gone::Alone(by) => self.make(by),
                Gone::IfAborted => {
                    self.make(&ABORT);
                    if let Some(id) = entry.write {
                        self.force(self.known.writes[id].operation, Outcome::Fail);
                    }
                }
            }
        }
        Ok(())
    }

    /// The move by which the log may begin beyond this offset by now.
    pub(super) fn cut_beyond(&self, offset: Offset) -> Option<&'static Move> {
        let there = self.log.between(offset, offset.saturating_add(1)).first();
        let unseen = Entry { offset, value: 0, write: None };
        // What nobody saw goes with the record before it, or is older than all.
        let before = self.log.between(0, offset).last();
        let is_due = there.is_some() || before.is_none_or(|before| self.cut(before).is_some());
        self.cut(there.unwrap_or(&unseen)).filter(|_| is_due)
    }

    /// The log begins at this offset.
    pub(super) fn begin_at(&mut self, offset: Offset) -> Step {
        self.reach(offset)?;
        // Compaction leaves the beginning where it is.
        if let Some(last) = self.log.between(0, offset).last() {
            let stays = Impossible::at(offset, "the log begins after a record that must be there");
            let by = self.cut(last).ok_or(stays)?;
            self.make(by);
        }
        Ok(())
    }
}
