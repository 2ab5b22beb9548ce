//! The lowest layer of the model: questions about single operations and records.

use super::index::Index;
use super::key::KeyIndex;
use super::misnamed::Misnamed;
use super::overall::Overall;
use super::slot::Slot;
use crate::answer::Answer;
use crate::brokers::cluster::Cluster;
use crate::brokers::exposure::Span;
use crate::brokers::stored::StoredRecord;
use crate::options::Options;
use crate::period::Period;
use crate::rows::{Clocks, Deletion, Ends, FaultTimeline, Field, Recording, Settings};
use crate::settings::promises::Promises;
use crate::settings::risks::Rows;
use perjury_history::{
    Acks, Claim, IsolationLevel, KeyId, Kind, MopRef, RecordMeta, Scalar, ValueId,
};
use perjury_report::catalogue::published::System;

/// The records that clients sent and polled, with what every question about them needs.
pub struct Records<'a> {
    /// The operations.
    pub history: &'a Recording<'a>,
    /// The phases of the run, its final read, and the settings and topics of the cluster.
    pub around: &'a FaultTimeline,
    /// Brokers, leaders and faults.
    pub cluster: &'a Cluster,
    /// What the configuration promises.
    pub promises: &'a Promises,
    /// The options of the check.
    pub options: &'a Options,
    /// The tables of each topic-partition.
    pub index: Index<'a>,
    /// Acknowledgements whose offset is not that of their record.
    pub misnamed: Vec<Misnamed>,
    /// The answers about the ends of logs, in order.
    pub ends: Vec<Ends>,
    /// The deletions of records that did not fail, in order.
    pub deletions: Vec<Deletion>,
    /// What all topic-partitions show together.
    pub overall: Overall,
    /// The clocks that timed the clients.
    pub clocks: Clocks,
    /// Why they may disagree, as the end of a sentence.
    pub clock_doubt: Option<&'static str>,
    /// Whether time goes back, so that no duration can be measured.
    pub is_time_reversed: bool,
    /// Whether records may be removed from logs without being lost: then each skip is checked against what may be gone. The reference
    /// knows nothing of that.
    pub is_removing: bool,
    /// Whether acknowledged records may be lost legally: then a skip over them proves nothing.
    pub may_lose: bool,
    /// Whether records have keys and nothing is said of their topics, which may be compacted.
    pub may_be_compacted: bool,
}

impl<'a> Records<'a> {
    /// Whether the record was committed, as far as its being read can tell.
    pub fn was_committed(&self, key: &KeyIndex, slot: Slot) -> bool {
        !self.index.shows_uncommitted
            || key.writer(slot).is_some_and(|writer| self.index.must_have_committed(writer))
    }

    /// Whether consumers without a position reset by duration, and so may start anywhere in a log (KIP-1106).
    pub fn begins_by_age(&self) -> bool {
        self.options.resets_by_duration()
    }

    /// Whether the first record of the topic-partition was acknowledged in the history, so that nobody had read it before.
    pub fn begins_empty(&self, name: &str) -> bool {
        self.key_named(name).is_some_and(|id| {
            let key = self.index.key(id);
            let first = key.slot_at_offset(0).and_then(|slot| key.writer(slot));
            first.is_some_and(|writer| self.is_ok(writer))
        })
    }

    /// Whether the value was written more than once on purpose: several operations sent it, or it was there before anybody in the
    /// history did and is elsewhere as well. That takes an unrecorded producer.
    pub fn was_written_again(&self, key: &KeyIndex, slot: Slot) -> bool {
        let claims = &self.history.claims;
        let is_known = (claims.states(Claim::StartedEmpty) && claims.states(Claim::AllProducers))
            || (key.lowest_told == Some(0) && claims.has(Claim::AllProducers));
        let stands_twice = || key.first_and_last(slot).is_some_and(|(first, last)| first < last);
        let was_there = || {
            let read = key.first_read(slot);
            read.zip(key.sent_at(slot)).is_some_and(|(read, sent)| read < sent)
        };
        key.was_sent_again(slot)
            || key.has_older(slot)
            || (!is_known && stands_twice() && was_there())
    }

    /// Whether the record must have been in its log: it was committed, and somebody read it or its acknowledgement is durable.
    /// If several records have its value, a read may be of another one, and this one may have been aborted.
    pub fn was_there(&self, key: &KeyIndex, slot: Slot) -> bool {
        let is_shared = key.was_sent_again(slot);
        if is_shared && self.index.shows_uncommitted && !key.was_always_acknowledged(slot) {
            return false;
        }
        let was_read = key.first_read(slot).is_some() && !is_shared;
        key.writer(slot).is_some_and(|writer| {
            let lasts = || self.is_ok(writer) && self.lasts(writer);
            self.index.must_have_committed(writer) && (was_read || lasts())
        })
    }

    /// Like [`Records::was_there`], for the record at a place, whichever other records have its value.
    pub fn was_there_at(&self, key: &KeyIndex, place: u32) -> bool {
        let slot = key.picked_at(place);
        if !key.was_sent_again(slot) {
            return self.was_there(key, slot);
        }
        let writer = key.writer_at(slot, key.offset_at(place));
        writer.is_some_and(|writer| self.lasts(writer))
    }

    /// Whether transactions write to this topic-partition, and consumers are not shown what may be aborted.
    pub fn hides_uncommitted(&self, key: &KeyIndex) -> bool {
        self.promises.hides_uncommitted && key.producers.has_transactions
    }

    /// Whether the record was visible to all consumers by the row `by`. A transaction's end is acknowledged before its markers are
    /// written. Until then, and after an open transaction, `read_committed` consumers see nothing.
    pub fn was_visible(&self, key: &KeyIndex, slot: Slot, by: usize) -> bool {
        // Records that only the leader has are visible to nobody.
        let sent =
            key.writer(slot).is_some_and(|sent| sent < by && self.is_ok(sent) && self.lasts(sent));
        let hides = self.hides_uncommitted(key);
        let is_stable = |read: usize| {
            self.promises.isolation(self.history, read) != Some(IsolationLevel::ReadUncommitted)
        };
        let read = key.first_read(slot).filter(|_| !key.was_sent_again(slot));
        (sent && !hides) || read.is_some_and(|read| read < by && (!hides || is_stable(read)))
    }

    /// Calls `each` for every polled record of which more than offset and value is known.
    pub fn for_each_meta(&self, mut each: impl FnMut(KeyId, Option<i64>, ValueId, &RecordMeta)) {
        if self.history.record_metas().next().is_none() {
            return;
        }
        for row in self.index.data_completions() {
            for group in self.history.polled(row) {
                for (offset, value, meta) in group.with_metas() {
                    if let Some(meta) = meta {
                        each(group.key, offset, value, meta);
                    }
                }
            }
        }
    }

    /// The topic-partition, offset and timestamp of each record whose producer says which timestamp it gave it.
    pub fn producer_timestamps(&self) -> Vec<(KeyId, i64, i64)> {
        let mut all = Vec::new();
        if !self.history.says(Field::RecordTs) {
            return all;
        }
        for row in self.index.data_completions().filter(|row| self.is_ok(*row)) {
            let Some(ts) = self.history.record_ts(row) else { continue };
            self.index.for_each_write(row, |id, slot, offset| {
                let is_there = |at: &i64| self.index.key(id).slot_at_offset(*at) == Some(slot);
                all.extend(offset.filter(is_there).map(|offset| (id, offset, ts)));
            });
        }
        all
    }

    /// The topic-partition of this name, if anything was sent to it or polled from it.
    pub fn key_named(&self, name: &str) -> Option<KeyId> {
        let text = || self.history.key_id(&name.into());
        match name.parse::<i64>() {
            Ok(n) if n.to_string() == name => self.history.key_id(&n.into()).or_else(text),
            _ => text(),
        }
    }

    /// The name of a topic-partition.
    pub fn key(&self, key: KeyId) -> String {
        self.history.key(key).to_string()
    }

    /// A value.
    pub fn value(&self, key: &KeyIndex, slot: Slot) -> Scalar {
        self.history.value(key.value(slot))
    }

    /// When the operation at `row` got the acknowledgement of this record, in nanoseconds. Records that were sent together are
    /// acknowledged one after the other, and the operation completes with the last.
    pub fn answered_at(&self, row: usize, id: KeyId, slot: Slot) -> Option<i64> {
        let runs = self.history.answered_at(row);
        let mut sends = self.history.mops(row).filter_map(|mop| match mop {
            MopRef::Send { key, value, done: true, .. } => Some((key, value)),
            _ => None,
        });
        let place = sends.position(|sent| sent == (id, self.index.key(id).value(slot)));
        let mut answered = 0;
        let run = runs.unwrap_or_default().into_iter().find(|(count, _)| {
            answered += count;
            place.is_some_and(|place| place < answered)
        });
        run.map(|(_, at)| at).or_else(|| self.history.time(row))
    }

    /// The row of the invocation of the operation that completed at `row`.
    pub fn invoked(&self, row: usize) -> Option<usize> {
        self.history.pair(row)
    }

    /// The row before which the operation of this row had not begun.
    pub fn began(&self, row: usize) -> usize {
        match self.history.pair(row) {
            Some(other) => other.min(row),
            None if self.index.is_data_completion(row) => 0,
            None => row,
        }
    }

    /// The acks that the operation at `row` asked for, if the history says so for each operation.
    pub fn acks(&self, row: usize) -> Option<Acks> {
        self.promises.acks(self.history, row)
    }

    /// The settings of the client that ran the operation at `row`: its own, or else those of all clients.
    pub fn settings(&self, row: usize) -> Settings<'a> {
        let isolation = self.promises.isolation(self.history, row);
        Settings { isolation, ..self.history.settings(row).or(&self.promises.config) }
    }

    /// When somebody first read a record after this offset.
    pub fn passed_at(&self, key: &KeyIndex, place: u32) -> Option<i64> {
        let mut behind = (place + 1..u32::try_from(key.len()).ok()?).map(|at| key.picked_at(at));
        self.history.time(behind.find_map(|slot| key.first_read(slot))?)
    }

    /// Whether the records that were acknowledged in this row stay for good.
    pub fn lasts(&self, writer: usize) -> bool {
        self.promises.lasts(self.history, writer)
    }

    /// Whether logs may be cut beyond consumers that continue elsewhere than at the new beginning then.
    pub fn may_be_moved(&self) -> bool {
        self.is_removing && self.promises.config.from_beginning != Some(true)
    }

    /// The value of a record, if it is a number, as those of Perjury's own clients are.
    pub fn number_of(&self, id: KeyId, slot: Slot) -> Option<i64> {
        if let Scalar::Int(number) = self.value(self.index.key(id), slot) {
            Some(number)
        } else {
            None
        }
    }

    /// The copies of a record in the last version of its log.
    pub fn stored_copies(&self, id: KeyId, slot: Slot) -> Answer<Vec<StoredRecord>> {
        match self.number_of(id, slot).filter(|_| !self.cluster.stored.is_empty()) {
            Some(value) => self.cluster.stored.copies(&self.key(id), value),
            None => Answer::NotRecorded,
        }
    }

    /// What was tested, and which protocol of transactions it spoke.
    pub fn system(&self) -> System<'a> {
        System {
            end_txn_version: self.around.end_txn_version,
            transaction_version: self.around.transaction_version(),
            ..self.history.system()
        }
    }

    /// Whether the operation that completed at `row` is ok.
    pub fn is_ok(&self, row: usize) -> bool {
        self.history.kind(row) == Kind::Ok
    }

    /// These rows with their times. Clocks that disagree may put an event anywhere.
    pub(crate) fn span(&self, rows: Rows) -> Span {
        if self.clock_doubt.is_some() {
            return Period::ALWAYS.into();
        }
        self.promises.risks.span(self.history, rows)
    }
}
