//! The facts: what a history shows, before any judgement. Rules receive them as a [`Context`].

mod absence;
pub(crate) mod availability;
pub(crate) mod control;
pub(crate) mod counts;
pub(crate) mod deliveries;
pub(crate) mod dependencies;
pub(crate) mod elections;
pub(crate) mod events;
pub(crate) mod excuse;
pub(crate) mod executions;
pub(crate) mod expiry;
pub(crate) mod fates;
pub(crate) mod in_force;
pub(crate) mod index;
pub(crate) mod last_values;
pub(crate) mod lookups;
pub(crate) mod losses;
pub(crate) mod outages;
pub(crate) mod overall;
pub(crate) mod passed_over;
mod position_commits;
pub(crate) mod positions;
pub(crate) mod premises;
mod producers;
pub(crate) mod promises;
pub(crate) mod reach;
pub(crate) mod recovery;
pub(crate) mod removals;
pub(crate) mod retention;
pub(crate) mod risks;
pub(crate) mod scope;
mod seeks;
mod sentences;
pub(crate) mod sharing;
mod sightings;
pub(crate) mod survey;
pub(crate) mod suspicions;
pub(crate) mod terms;
pub(crate) mod trace;
mod transactions;
pub(crate) mod walk;

use self::deliveries::Deliveries;
use self::executions::Executions;
use self::fates::KeyFates;
use self::index::{Index, KeyIndex, Misnamed, Slot};
use self::last_values::LostLastValue;
use self::lookups::Lookups;
use self::losses::{Lost, LostTail};
use self::outages::Outages;
use self::overall::Overall;
use self::passed_over::Passed;
use self::positions::Positions;
use self::promises::Promises;
use self::removals::Removals;
use self::retention::Beginnings;
use self::sightings::Sightings;
use self::walk::{Keep, Walk};
use crate::observations::{
    Clocks, FaultTimeline, Field, Observed, Recorder, Recording, Settings, unplaced_keys,
    writes_count,
};
use crate::options::{Contract, Options};
use perjury_history::Claim;
use perjury_history::{Acks, IsolationLevel, KeyId, Kind, MopRef, RecordMeta, Scalar, ValueId};
use perjury_model::Model;
use perjury_model::transactions::Transactions;
use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

/// The inputs of every analysis.
pub(crate) struct Context<'a> {
    /// The history.
    pub(crate) history: &'a Recording<'a>,
    /// The shared tables.
    pub(crate) index: Index<'a>,
    /// Acknowledgements whose offset is not that of their record.
    pub(crate) misnamed: Vec<Misnamed>,
    /// The jumps of the walk.
    pub(crate) walk: Walk,
    /// The phases of the run, its final read, and the settings and topics of the cluster.
    pub(crate) around: &'a FaultTimeline,
    /// What happened in the cluster.
    pub(crate) model: &'a Model,
    /// Whether time goes back, so that no duration can be measured. That is found beside the other facts, and filled in afterwards.
    pub(crate) is_time_reversed: bool,
    /// What the configuration promises.
    pub(crate) promises: &'a Promises,
    /// The options of the check.
    pub(crate) options: &'a Options,
    /// How sends continued after the last fault. It is filled in likewise.
    pub(crate) progress: availability::Progress,
    /// The clocks that timed the clients.
    pub(crate) clocks: Clocks,
    /// Why they may disagree, as the end of a sentence.
    pub(crate) clock_doubt: Option<&'static str>,
    /// What all topic-partitions show together.
    pub(crate) overall: Overall,
    /// Whether consumers received most aborted records, for the topic-partitions about which a proof has asked.
    pub(crate) serves_aborted: Mutex<BTreeMap<KeyId, bool>>,
    lost: OnceLock<Vec<Lost>>,
    lost_tails: OnceLock<Vec<LostTail>>,
    lost_last_values: OnceLock<Vec<LostLastValue>>,
    passed: OnceLock<Vec<Passed>>,
    fates: OnceLock<Vec<KeyFates>>,
    observed: Observed,
    /// Whether records may be removed from logs without being lost: then each skip is checked against what may be gone. The reference
    /// knows nothing of that.
    pub(crate) is_removing: bool,
    /// Whether acknowledged records may be lost legally: then a skip over them proves nothing.
    pub(crate) may_lose: bool,
    /// Whether records have keys and nothing is said of their topics, which may be compacted.
    pub(crate) may_be_compacted: bool,
    removals: OnceLock<Removals>,
    beginnings: OnceLock<Beginnings>,
    deliveries: OnceLock<Deliveries>,
    sightings: OnceLock<Vec<Sightings>>,
    lookups: Lookups,
    executions: Executions,
    outages: OnceLock<Outages>,
    transactions: OnceLock<Transactions>,
}

/// The tables by key before their logs are ordered, and the acknowledgements that were taken out of them.
fn tables(
    history: &Recording<'_>,
    around: &FaultTimeline,
    promises: &Promises,
    options: &Options,
) -> (Vec<KeyIndex>, Vec<Misnamed>) {
    let mut tables = Index::tables(history, options.threads);
    if options.contract == Contract::Kafka {
        index::identify(history, promises, &mut tables);
        index::mark_older_than_ends(history, &around.model, &mut tables);
    }
    index::mark_tombstones(history, &mut tables, options.contract);
    tables.iter_mut().for_each(|table| table.is_by_place = options.contract == Contract::Kafka);
    index::mark_unplaced(history, &mut tables, options.contract);
    index::mark_producers(history, promises, &mut tables);
    // The reference checker treats every reported offset as a position in the log.
    let mut misnamed = match options.contract {
        Contract::Kafka => index::take_out(history, around, promises, &mut tables),
        Contract::Jepsen => Vec::new(),
    };
    // Offsets of a recreated topic belong to two logs, so they prove nothing.
    for (id, table) in (0u32..).map(KeyId).zip(&mut tables) {
        if around.is_recreated(&history.key(id).to_string()) {
            *table = KeyIndex::default();
            misnamed.retain(|case| case.key != id);
        }
    }
    (tables, misnamed)
}

/// The row by which the offsets of an unconfirmed commit had certainly been stored. Outputs show that only for a transaction.
fn offsets_taken(index: &Index<'_>, promises: &Promises, row: usize) -> Option<usize> {
    let f = index.history.f(row);
    index.taken_by(row).filter(|_| writes_count(f) && promises.atomic(f))
}

impl<'a> Context<'a> {
    /// Builds the shared tables and walks the history.
    pub(crate) fn new(
        history: &'a Recording<'a>,
        around: &'a FaultTimeline,
        promises: &'a Promises,
        options: &'a Options,
    ) -> Self {
        let (tables, misnamed) = tables(history, around, promises, options);
        let mut index = Index::complete(history, tables, promises, options.threads);
        let overall = Overall::find(&index, around);
        let mut observed =
            Observed::read(history, &around.model, |row| offsets_taken(&index, promises, row));
        observed.forget(|key| around.is_recreated(key));
        index.mark_older(options.contract);
        let may_be_compacted = options.contract == Contract::Kafka
            && promises.says_nothing_of_topics()
            && overall.names_keys;
        let is_removing = options.contract == Contract::Kafka
            && (promises.removes_records()
                || may_be_compacted
                || (overall.has_unsent && promises.retention.has_age_limit())
                || !observed.deletions.is_empty()
                || observed.ends.iter().any(|ends| ends.beginning > Some(0)));
        let may_lose = options.contract == Contract::Kafka
            && (promises.asks_for_less || !promises.durable(None));
        let keep = Keep {
            // What a client printed may begin anywhere, wherever it began to read.
            from_beginning: promises.config.from_beginning == Some(true)
                && history.first() == 0
                && history.recorder != Recorder::Printed,
            is_idempotent: promises.is_idempotent(),
            loss: promises.loss(None),
            silent_groups: promises.subscribes() && !promises.records_rebalances,
            has_all_members: history.recorder == Recorder::Printed,
            is_removing,
            may_be_moved: is_removing && promises.config.from_beginning != Some(true),
            as_reference: options.contract == Contract::Jepsen,
        };
        let walk =
            Positions::find(history, options).walk((&index, &observed), options.threads, keep);

        let facts = Context {
            history,
            index,
            misnamed,
            walk,
            around,
            model: &around.model,
            is_time_reversed: false,
            clock_doubt: None,
            executions: Executions::default(),
            outages: OnceLock::new(),
            transactions: OnceLock::new(),
            promises,
            options,
            progress: availability::Progress::default(),
            clocks: Clocks::of(history, options.contract),
            overall,
            serves_aborted: Mutex::default(),
            lost: OnceLock::new(),
            lost_tails: OnceLock::new(),
            passed: OnceLock::new(),
            lost_last_values: OnceLock::new(),
            fates: OnceLock::new(),
            observed,
            is_removing,
            may_lose,
            may_be_compacted,
            removals: OnceLock::new(),
            beginnings: OnceLock::new(),
            deliveries: OnceLock::new(),
            sightings: OnceLock::new(),
            lookups: Lookups::default(),
        };
        Context { clock_doubt: facts.doubt_clocks(), ..facts }
    }

    /// All lost writes, found once.
    pub(crate) fn lost(&self) -> &[Lost] {
        self.lost.get_or_init(|| losses::lost(self, self.options.contract))
    }

    /// All acknowledged records that are missing from the ends of their logs, found once.
    pub(crate) fn lost_tails(&self) -> &[LostTail] {
        self.lost_tails.get_or_init(|| losses::lost_tails(self))
    }

    /// All lost last values of record keys, found once.
    pub(crate) fn lost_last_values(&self) -> &[LostLastValue] {
        self.lost_last_values.get_or_init(|| last_values::find(self))
    }

    /// What became of the acknowledged records of each topic-partition, found once.
    pub(crate) fn fates(&self) -> &[KeyFates] {
        self.fates.get_or_init(|| fates::find(self))
    }

    /// The last looks at a topic-partition, found once.
    pub(crate) fn sightings(&self, id: KeyId) -> &Sightings {
        &self.sightings.get_or_init(|| Sightings::find(self))[id.index()]
    }

    /// All values that polls skipped, found once.
    pub(crate) fn passed(&self) -> &[Passed] {
        self.passed.get_or_init(|| passed_over::classify(self))
    }

    /// What clients observed of groups, transactional ids and log ends.
    pub(crate) fn observed(&self) -> &Observed {
        &self.observed
    }

    /// What may be gone from logs because it was superseded or deleted, found once.
    pub(crate) fn removals(&self) -> &Removals {
        self.removals.get_or_init(|| Removals::find(self))
    }

    /// What groups received, found once.
    pub(crate) fn deliveries(&self) -> &Deliveries {
        self.deliveries.get_or_init(|| Deliveries::find(&self.index))
    }

    /// Where logs begin, found once.
    pub(crate) fn beginnings(&self) -> &Beginnings {
        self.beginnings.get_or_init(|| Beginnings::find(self))
    }

    /// Whether the record was committed, as far as its being read can tell.
    pub(crate) fn was_committed(&self, key: &KeyIndex, slot: Slot) -> bool {
        !self.index.shows_uncommitted
            || key.writer(slot).is_some_and(|writer| self.index.must_have_committed(writer))
    }

    /// Whether every commit of a group is in the history: clients do not commit automatically, and the recorder states that or
    /// recorded commits. A client that commits in transactions does not commit otherwise (Java's producer,
    /// `sendOffsetsToTransaction`), but another member may.
    pub(crate) fn has_all_commits(&self, group: &str) -> bool {
        match self.promises.config.auto_commit {
            _ if self.promises.commits_positions => false,
            Some(true) => false,
            Some(false) => {
                let is_said = self.history.stated_config().auto_commit.is_some();
                is_said || !self.observed.commits.is_empty()
            }
            None => self.observed.transactional.contains(group) && !self.has_plain_member(group),
        }
    }

    /// The end of a topic-partition's log when the history ended, if all its contents are known: transactions leave markers, retries
    /// without idempotence leave copies, and sends of unknown outcome may have been written. If it is unknown whether there are
    /// transactions, one marker may be at the end.
    fn find_end(&self, id: KeyId) -> Option<i64> {
        let key = self.index.key(id);
        let config = &self.promises.config;
        let leaves_open =
            |row| self.history.error(row).is_some_and(|error| self.promises.leaves_open(error));
        let is_open = |slot: Slot| {
            let has_failed =
                key.was_sent(slot, Kind::Fail) && !key.writer(slot).is_some_and(leaves_open);
            key.was_sent_again(slot) || (key.first_and_last(slot).is_none() && !has_failed)
        };
        let last = u32::try_from(key.len().checked_sub(1)?).ok()?;
        // A producer that is not in the history leaves holes.
        let is_whole = key.offset_at(last).saturating_sub(key.offset_at(0)) == i64::from(last);
        let writes_once = !key.producers.has_transactions && !key.producers.may_copy;
        // Only a recorded producer shows where the log ends: a consumer may lag.
        let is_last_sent = key.writer(key.picked_at(last)).is_some();
        // Records whose partition was left to the client may be here.
        let has_unplaced = !unplaced_keys(self.history, id).is_empty();
        let is_known =
            is_whole && writes_once && is_last_sent && !has_unplaced && !key.slots().any(is_open);
        let marker = i64::from(config.transactional.is_none());
        is_known.then(|| key.offset_at(last).saturating_add(1 + marker))
    }

    /// Whether consumers without a position reset by duration, and so may start anywhere in a log (KIP-1106).
    pub(crate) fn begins_by_age(&self) -> bool {
        self.options.resets_by_duration()
    }

    /// Whether the first record of the topic-partition was acknowledged in the history, so that nobody had read it before.
    pub(crate) fn begins_empty(&self, name: &str) -> bool {
        self.key_named(name).is_some_and(|id| {
            let key = self.index.key(id);
            let first = key.slot_at_offset(0).and_then(|slot| key.writer(slot));
            first.is_some_and(|writer| self.is_ok(writer))
        })
    }

    /// Whether the value was written more than once on purpose: several operations sent it, or it was there before anybody in the
    /// history did and is elsewhere as well. That takes an unrecorded producer.
    pub(crate) fn was_written_again(&self, key: &KeyIndex, slot: Slot) -> bool {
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
    pub(crate) fn was_there(&self, key: &KeyIndex, slot: Slot) -> bool {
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

    /// The same of the record at a place, whichever other records have its value.
    pub(crate) fn was_there_at(&self, key: &KeyIndex, place: u32) -> bool {
        let slot = key.picked_at(place);
        if !key.was_sent_again(slot) {
            return self.was_there(key, slot);
        }
        let writer = key.writer_at(slot, key.offset_at(place));
        writer.is_some_and(|writer| self.lasts(writer))
    }

    /// Whether transactions write to this topic-partition, and consumers are not shown what may be aborted.
    pub(crate) fn hides_uncommitted(&self, key: &KeyIndex) -> bool {
        self.promises.hides_uncommitted && key.producers.has_transactions
    }

    /// Whether the record was visible to all consumers by the row `by`. A transaction's end is acknowledged before its markers are
    /// written. Until then, and after an open transaction, `read_committed` consumers see nothing.
    pub(crate) fn was_visible(&self, key: &KeyIndex, slot: Slot, by: usize) -> bool {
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
    pub(crate) fn for_each_meta(
        &self,
        mut each: impl FnMut(KeyId, Option<i64>, ValueId, &RecordMeta),
    ) {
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
    pub(crate) fn producer_timestamps(&self) -> Vec<(KeyId, i64, i64)> {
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
    pub(crate) fn key_named(&self, name: &str) -> Option<KeyId> {
        let text = || self.history.key_id(&name.into());
        match name.parse::<i64>() {
            Ok(n) if n.to_string() == name => self.history.key_id(&n.into()).or_else(text),
            _ => text(),
        }
    }

    /// The name of a topic-partition.
    pub(crate) fn key(&self, key: KeyId) -> String {
        self.history.key(key).to_string()
    }

    /// A value.
    pub(crate) fn value(&self, key: &KeyIndex, slot: Slot) -> Scalar {
        self.history.value(key.value(slot))
    }

    /// When the operation at `row` got the acknowledgement of this record, in nanoseconds. Records that were sent together are
    /// acknowledged one after the other, and the operation completes with the last.
    pub(crate) fn answered_at(&self, row: usize, id: KeyId, slot: Slot) -> Option<i64> {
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
    pub(crate) fn invoked(&self, row: usize) -> Option<usize> {
        self.history.pair(row)
    }

    /// The row before which the operation of this row had not begun.
    pub(crate) fn began(&self, row: usize) -> usize {
        match self.history.pair(row) {
            Some(other) => other.min(row),
            None if self.index.is_data_completion(row) => 0,
            None => row,
        }
    }

    /// The acks that the operation at `row` asked for, if the history says so for each operation.
    pub(crate) fn acks(&self, row: usize) -> Option<Acks> {
        self.promises.acks(self.history, row)
    }

    /// The settings of the client that ran the operation at `row`: its own, or else those of all clients.
    pub(crate) fn settings(&self, row: usize) -> Settings<'a> {
        let isolation = self.promises.isolation(self.history, row);
        Settings { isolation, ..self.history.settings(row).or(&self.promises.config) }
    }

    /// When somebody first read a record after this offset.
    pub(crate) fn passed_at(&self, key: &KeyIndex, place: u32) -> Option<i64> {
        let mut behind = (place + 1..u32::try_from(key.len()).ok()?).map(|at| key.picked_at(at));
        self.history.time(behind.find_map(|slot| key.first_read(slot))?)
    }

    /// Whether the operation that completed at `row` is ok.
    pub(crate) fn is_ok(&self, row: usize) -> bool {
        self.history.kind(row) == Kind::Ok
    }
}
