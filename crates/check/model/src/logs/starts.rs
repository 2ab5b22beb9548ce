//! Log start offsets, and whether retention explains them.
//!
//! Retention deletes from the start of a log, by age or by size. A record below the highest observed start offset is gone; that is
//! legal if the topic's settings allow it at the record's age. Three things show where a log starts: a response to `list-offsets`
//! (`beginning`), the recorder's queries during the run and after the final reads (`beginnings`), and the first record that a consumer
//! received after a seek to the beginning.
//!
//! # Unknown settings
//! If a log itself reports a later start, although no client requested it, it was cut on purpose, and what was allowed is unknown.
//! Otherwise Kafka's defaults apply: seven days, at any size.
//!
//! # Age
//! A broker compares record timestamps with its own clock. A producer may set a timestamp older than the time of sending, for example
//! when it copies old data. Retention may then delete the record at once, unless leaders replace timestamps
//! (`message.timestamp.type=LogAppendTime`). Clock faults can make records look older.

use super::removals::Removals;
use crate::brokers::exposure::{Exposed, Exposure, Risk};
use crate::cold::Order;
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::records::{KeyIndex, Records, Slot};
use crate::retention::{CLOCKS_NS, NS_PER_MS, Retention};
use crate::rows::{Field, HIGH_WATERMARK, Op, Request, seeks, sought};
use crate::settings::risks::Rows;
use perjury_history::{Claim, KeyId, Kind, Process};
use perjury_spec::moves::{RETENTION_BY_AGE, RETENTION_BY_SIZE};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The clock difference once a fault has moved them: by minutes or hours in practice.
const MOVED_CLOCKS_NS: i64 = 24 * 3_600 * 1_000_000_000;

/// How it is known where a log began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    /// The cluster reported it.
    Reported,
    /// A consumer received this record first after a seek to the beginning.
    Read,
    /// A returning consumer received this record first: the log started there or earlier.
    Held,
}

/// Where a log began, as somebody saw it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Beginning {
    /// The offset of the first record that may be there.
    pub offset: i64,
    /// The row that shows it.
    pub row: usize,
    /// The row after which it was so.
    pub since: usize,
    /// How it was observed.
    pub shown: Shown,
    /// Whether a client had requested the deletion of the records before it.
    by_request: bool,
}

/// A consumer that has not yet received anything from newly assigned topic-partitions.
#[derive(Debug)]
struct Coming {
    /// The row before the assignment.
    since: usize,
    /// What the first record shows.
    shown: Shown,
    keys: FxHashSet<KeyId>,
}

/// Log start offsets, as reported and as read.
#[derive(Debug, Default)]
pub struct Beginnings {
    /// The start offsets that were reported, or read after a seek to the beginning.
    seen: BTreeMap<KeyId, Vec<Beginning>>,
    /// The highest reported start offset that no client had requested, by key.
    highest: FxHashMap<KeyId, i64>,
    /// The highest reported end, by key.
    ends: FxHashMap<KeyId, i64>,
    /// The same as `seen` with what was held, by the rows since which each is known, with the lowest offset from there on. Few
    /// histories need it.
    later: OnceLock<BTreeMap<KeyId, Vec<(Beginning, i64)>>>,
    /// The timestamps of the records that are too old for retention beside the newest one, by their places.
    old: FxHashMap<(KeyId, i64), i64>,
    /// The Unix time in milliseconds at which the history began, as late as any timestamp suggests.
    origin: Option<i64>,
    /// Those of records whose producers set their timestamps, if nothing shows how long ago these are.
    undated: FxHashSet<(KeyId, i64)>,
    /// The exposures of each topic-partition, if any fault moved a clock.
    moved_clocks: BTreeMap<KeyId, Arc<Exposed>>,
}

impl Beginnings {
    /// Reads responses, final reads, and the first records that consumers received.
    pub(crate) fn find(ctx: &Records<'_>, removals: &Removals) -> Self {
        let mut all = Beginnings::default();
        for ends in &ctx.ends {
            if let Some(id) = ctx.key_named(&ends.key) {
                let end = ends.figures[..=HIGH_WATERMARK].iter().flatten().max();
                let highest = all.ends.entry(id).or_default();
                *highest = end.map_or(*highest, |end| *end.max(highest));
            }
            if let (Some(offset), Some(id)) = (ends.beginning, ctx.key_named(&ends.key)) {
                all.note_reported(removals, id, offset, ends.row, ends.invoked);
            }
        }
        // Responses during the run do not record when they were requested: they prove what was gone, not what was still there.
        let during = ctx.around.beginnings.iter().map(|(row, answer)| (answer, *row, 0));
        // Those of the final reads are requested after the last poll.
        let last = ctx.around.final_read.iter().map(|read| (&read.beginnings, read.end, read.end));
        for (answer, row, since) in during.chain(last) {
            for (key, offset) in answer {
                let Some(id) = ctx.key_named(key) else { continue };
                all.note_reported(removals, id, *offset, row, since);
            }
        }
        all.read(ctx, true);
        (all.old, all.undated) = (old(ctx), undated(ctx));
        // A much newer timestamp shows the present.
        all.undated.retain(|place| !all.old.contains_key(place));
        all.origin = origin(ctx, !all.old.is_empty());
        if ctx.cluster.exposures.has_fault(Risk::Clock) {
            let exposed = |(id, _)| (id, Arc::clone(ctx.cluster.exposures.of(&ctx.key(id))));
            all.moved_clocks.extend(ctx.index.keys().map(exposed));
        }
        all
    }

    /// Whether brokers take every record to be as old as its send: no fault moves clocks, and no timestamp is known that may differ.
    pub(crate) fn go_by_the_clock(&self, ctx: &Records<'_>, id: KeyId) -> bool {
        !self.has_moved_clock(ctx, id, || Rows::since(0))
            && ctx.overall.newest.is_none()
            && !ctx.history.says(Field::RecordTs)
    }

    /// Whether a replica that clients read from had a wrong clock in these rows.
    fn has_moved_clock(&self, ctx: &Records<'_>, id: KeyId, rows: impl Fn() -> Rows) -> bool {
        let is_met = |one: &Exposure| one.reaches_leader || ctx.promises.reads_from_followers();
        let exposed = self.moved_clocks.get(&id);
        exposed.is_some_and(|all| all.find(Risk::Clock, ctx.span(rows()), is_met).is_some())
    }

    /// The cluster said where a log begins.
    fn note_reported(
        &mut self,
        removals: &Removals,
        id: KeyId,
        offset: i64,
        row: usize,
        since: usize,
    ) {
        let by_request = removals.is_cut(id, offset, row);
        if !by_request {
            let highest = self.highest.entry(id).or_default();
            *highest = offset.max(*highest);
        }
        self.see(id, Beginning { offset, row, since, shown: Shown::Reported, by_request });
    }

    fn see(&mut self, id: KeyId, seen: Beginning) {
        self.seen.entry(id).or_default().push(seen);
    }

    /// The first records that consumers received from a new topic-partition: those that were moved to its beginning, or the others.
    fn read(&mut self, ctx: &Records<'_>, from_beginning: bool) {
        let history = ctx.history;
        let mut waiting: FxHashMap<Process, Coming> = FxHashMap::default();
        let is_meant =
            |op: Op| matches!(op, Op::Assign | Op::Subscribe | Op::Poll | Op::Txn) || op.is_seek();
        let comes =
            |row: usize| history.kind(row) == Kind::Ok && seeks(history, row) == from_beginning;
        let mut assigned =
            history.client_ops(|op| matches!(op, Op::Assign | Op::Subscribe), Kind::is_completion);
        let Some(first) = assigned.find(|row| comes(*row)) else { return };
        for row in history.client_ops(is_meant, Kind::is_completion).skip_while(|row| *row < first)
        {
            let Some(process) = history.process(row).filter(|p| p.is_client()) else { continue };
            match (history.op(row), history.kind(row)) {
                (Op::Assign | Op::Subscribe, _) => {
                    waiting.remove(&process);
                    if comes(row) {
                        let keys = ctx.index.named(row).iter().copied().collect();
                        let shown = if from_beginning { Shown::Read } else { Shown::Held };
                        let since = history.pair(row).unwrap_or(row);
                        waiting.insert(process, Coming { since, shown, keys });
                    }
                }
                (Op::Poll | Op::Txn, Kind::Ok) => {
                    let Some(coming) = waiting.get_mut(&process) else { continue };
                    let Coming { since, shown, ref mut keys } = *coming;
                    // A waiting consumer may be reset to the end when the log is cut.
                    if ctx.may_be_moved() {
                        coming.shown = Shown::Held;
                    }
                    for group in history.polled(row).filter(|group| !group.is_empty()) {
                        if !keys.remove(&group.key) {
                            continue;
                        }
                        if let Some(offset) = group.iter().filter_map(|(o, _)| o).min() {
                            let is_first = from_beginning
                                && shown == Shown::Held
                                && !may_be_the_end(ctx, (group.key, offset), since..row);
                            let shown = if is_first { Shown::Read } else { shown };
                            let seen = Beginning { offset, row, since, shown, by_request: false };
                            self.see(group.key, seen);
                        }
                    }
                    if keys.is_empty() {
                        waiting.remove(&process);
                    }
                }
                // What it had fetched may be lost with it.
                (Op::Poll | Op::Txn, _) => {
                    waiting.remove(&process);
                }
                _ => {
                    let Some(coming) = waiting.get_mut(&process) else { continue };
                    coming.keys.retain(|key| sought(history, row, &ctx.key(*key)).is_none());
                }
            }
        }
    }

    fn of_key(&self, id: KeyId) -> &[Beginning] {
        self.seen.get(&id).map(Vec::as_slice).unwrap_or_default()
    }

    /// The beginnings of a log that were higher than all that were seen before, in order.
    pub fn rising(&self, id: KeyId) -> Vec<Beginning> {
        self.rising_among(id, |shown| shown != Shown::Held)
    }

    /// The same among those that the cluster reported.
    pub fn reported(&self, id: KeyId) -> Vec<Beginning> {
        self.rising_among(id, |shown| shown == Shown::Reported)
    }

    fn rising_among(&self, id: KeyId, counts: fn(Shown) -> bool) -> Vec<Beginning> {
        let mut all = self.of_key(id).to_vec();
        all.retain(|seen| counts(seen.shown));
        all.order_by_key(|seen| seen.row);
        let mut highest = 0;
        all.retain(|seen| {
            let is_higher = seen.offset > highest;
            highest = highest.max(seen.offset);
            is_higher
        });
        all
    }

    /// How retention may have cut the log beyond the record by the row `by`, or ever. One without an offset may be anywhere.
    ///
    /// Beginnings only rise: a log that begins at or below the record at some later time was not cut beyond it before. But a
    /// new leader may not know yet how far the one before had cut it.
    pub fn explain(
        &self,
        ctx: &Records<'_>,
        id: KeyId,
        (slot, place): (Slot, Option<i64>),
        by: Option<usize>,
    ) -> Option<Excuse> {
        let key = ctx.index.key(id);
        let retention = retention(ctx, id, slot, by);
        let is_below =
            |beginning: i64| beginning > 0 && place.is_none_or(|offset| offset < beginning);
        let is_reported =
            !retention.is_known && self.highest.get(&id).is_some_and(|answer| is_below(*answer));
        let now = by.and_then(|row| ctx.history.time(row)).or(ctx.around.end);
        let are_moved = self.has_moved_clock(ctx, id, || Rows {
            first: key.first_sent_at(slot).unwrap_or(0),
            last: by.unwrap_or(usize::MAX),
        });
        let apart = if are_moved { MOVED_CLOCKS_NS } else { CLOCKS_NS };
        let is_old = || {
            let by_timestamp = |ts: &i64| {
                let sent =
                    self.origin.map(|origin| ts.saturating_sub(origin).saturating_mul(NS_PER_MS));
                sent.zip(now).is_none() || retention.may_delete(sent, now, apart)
            };
            place.and_then(|offset| self.old.get(&(id, offset))).is_some_and(by_timestamp)
                || retention.may_delete(sent(ctx, key, slot), now, apart)
        };
        let excuse = match () {
            () if is_reported => Excuse::by(&[&RETENTION_BY_AGE, &RETENTION_BY_SIZE], Event::Limit),
            () if is_old() => Excuse::by(&[&RETENTION_BY_AGE], Event::Limit),
            () if retention.may_shorten(self.records_after(ctx, id, place)) => {
                Excuse::by(&[&RETENTION_BY_SIZE], Event::Limit)
            }
            () if retention.has_age_limit()
                && place.is_some_and(|offset| self.undated.contains(&(id, offset))) =>
            {
                Excuse::by(&[&RETENTION_BY_AGE], Event::Limit).needing(Claim::OneClock)
            }
            () => return None,
        };
        let was_there = |by: usize| {
            let all = self.later(ctx).get(&id).map(Vec::as_slice).unwrap_or_default();
            // One poll result may combine several broker responses, and the log may have been cut between them.
            let later = all[all.partition_point(|(seen, _)| seen.since < by)..].iter();
            later.take_while(|(_, lowest)| !is_below(*lowest)).any(|(seen, _)| {
                // A follower may still serve what its leader has deleted.
                let is_leaders =
                    seen.shown == Shown::Reported || !ctx.promises.reads_from_followers();
                is_leaders
                    && ctx.clocks.agree(ctx.history, [by, seen.row])
                    && !is_below(seen.offset)
                    && (is_settled(ctx, id, by)
                        || ctx.around.failover(ctx.history, &ctx.key(id), by, seen.row).is_none())
            })
        };
        (!by.is_some_and(was_there)).then(|| excuse.under(retention))
    }

    /// How many records a log may have after this offset: up to its highest known end, one for each value that may be at an offset
    /// that nobody saw, and a transaction marker. Without all producers, the end is not known and the whole length counts.
    fn records_after(&self, ctx: &Records<'_>, id: KeyId, offset: Option<i64>) -> i64 {
        let key = ctx.index.key(id);
        let known = key.highest().map(|highest| highest.saturating_add(1));
        let end = known.max(self.ends.get(&id).copied()).unwrap_or(0);
        let unplaced =
            i64::try_from(key.slots().len().saturating_sub(key.len())).unwrap_or(i64::MAX);
        let is_whole = ctx.history.claims.has(Claim::AllProducers) && key.totals.acknowledged > 0;
        end.saturating_add(unplaced).saturating_sub(offset.filter(|_| is_whole).unwrap_or(0))
    }

    fn later(&self, ctx: &Records<'_>) -> &BTreeMap<KeyId, Vec<(Beginning, i64)>> {
        let ordered = |(id, mut seen): (KeyId, Vec<Beginning>)| {
            seen.order_by_key(|seen| seen.since);
            let mut all: Vec<_> = seen.into_iter().map(|seen| (seen, seen.offset)).collect();
            (1..all.len()).rev().for_each(|at| all[at - 1].1 = all[at - 1].1.min(all[at].1));
            (id, all)
        };
        self.later.get_or_init(|| {
            let mut all = Beginnings { seen: self.seen.clone(), ..Beginnings::default() };
            all.read(ctx, false);
            all.seen.into_iter().map(ordered).collect()
        })
    }
}

/// Whether a consumer that was reset to the end of the log in these rows may receive this offset first. The end is beyond every record
/// that was visible before, unless a former leader names it.
fn may_be_the_end(ctx: &Records<'_>, (id, offset): (KeyId, i64), rows: Range<usize>) -> bool {
    let key = ctx.index.key(id);
    let is_known =
        |slot: &Slot| key.first_and_last(*slot).is_some_and(|(first, last)| first == last);
    let was_there = key
        .slot_at_offset(offset)
        .filter(is_known)
        .is_some_and(|slot| ctx.was_visible(key, slot, rows.start));
    let request = Request::between(rows.start, rows.end).lacking(None);
    !was_there
        || ctx.begins_by_age()
        || ctx.around.shown_former_leader(ctx.history, &ctx.key(id), request).is_some()
}

/// Whether this row belongs to final reads during which no fault lasted and the topic-partition kept its leader.
fn is_settled(ctx: &Records<'_>, id: KeyId, row: usize) -> bool {
    let around = ctx.around;
    around.final_read.as_ref().is_some_and(|read| (read.begin..=read.end).contains(&row))
        && around.is_final_read_calm(ctx.history, &ctx.key(id))
        && !around.cluster.faults.may_have_foreign()
}

/// The places of records whose timestamps are older than retention allows, checked against the newest one of all.
fn old(ctx: &Records<'_>) -> FxHashMap<(KeyId, i64), i64> {
    let mut old = FxHashMap::default();
    let Some(age) = ctx.promises.retention.age.map(|ns| ns / NS_PER_MS) else { return old };
    let times = || ctx.history.record_metas().filter_map(|meta| meta.ts);
    let mut given = ctx.producer_timestamps();
    given.retain(|(id, ..)| ctx.promises.log_append_time(&ctx.key(*id)) != Some(true));
    let newest = ctx.overall.newest.unwrap_or_default();
    let is_old = |ts: i64| newest.saturating_sub(ts) >= age;
    let rows = ctx.history.rows_that_may_say(Field::RecordTs);
    let all = rows.filter_map(|row| ctx.history.record_ts(row));
    let latest = all.fold(newest, i64::max);
    given.retain(|(.., ts)| latest.saturating_sub(*ts) >= age);
    old.extend(given.into_iter().map(|(id, offset, ts)| ((id, offset), ts)));
    // Most histories have none, and some have millions of records.
    if !times().any(is_old) {
        return old;
    }
    ctx.for_each_meta(|id, offset, _, meta| {
        old.extend(offset.map(|offset| (id, offset)).zip(meta.ts.filter(|ts| is_old(*ts))));
    });
    old
}

/// See [`Beginnings::origin`]. A producer that does not choose timestamps takes them when it sends.
fn origin(ctx: &Records<'_>, is_needed: bool) -> Option<i64> {
    let has_timestamps = ctx.overall.newest.is_some() || ctx.history.says(Field::RecordTs);
    if !has_timestamps || !ctx.promises.retention.has_age_limit() || !is_needed {
        return None;
    }
    let mut latest = None;
    let mut note = |id: KeyId, slot: Option<Slot>, ts: Option<i64>| {
        let key = ctx.index.key(id);
        let row = slot.and_then(|slot| sent_from(key, slot).or(key.first_read(slot)));
        latest = latest
            .max(row.and_then(|row| Some(ts?.saturating_sub(ctx.history.time(row)? / NS_PER_MS))));
    };
    ctx.for_each_meta(|id, offset, value, meta| {
        note(id, ctx.index.key(id).slot_of_record(offset, value), meta.ts)
    });
    for (id, offset, ts) in ctx.producer_timestamps() {
        note(id, ctx.index.key(id).slot_at_offset(offset), Some(ts));
    }
    latest.filter(|_| ctx.clock_doubt.is_none())
}

/// The places of records with their producers' own timestamps, in the logs in which no other record has one that shows the present.
fn undated(ctx: &Records<'_>) -> FxHashSet<(KeyId, i64)> {
    let is_open = |id: KeyId| {
        !ctx.history.claims.states(Claim::OneClock)
            && ctx.promises.log_append_time(&ctx.key(id)) != Some(true)
    };
    let given = ctx.producer_timestamps().into_iter().filter(|(id, ..)| is_open(*id));
    let (mut all, mut dated) =
        (FxHashSet::from_iter(given.map(|(id, offset, _)| (id, offset))), FxHashSet::default());
    if !all.is_empty() {
        ctx.for_each_meta(|id, offset, _, meta| {
            dated.extend(
                offset.filter(|at| meta.ts.is_some() && !all.contains(&(id, *at))).map(|_| id),
            );
        });
    }
    all.retain(|(id, _)| !dated.contains(id));
    all
}

/// What retention may have deleted of a log from the time at which this record was sent to the row `by`.
fn retention(ctx: &Records<'_>, id: KeyId, slot: Slot, by: Option<usize>) -> Retention {
    let sent = || sent_from(ctx.index.key(id), slot).unwrap_or_default();
    ctx.promises.retention_of(|| (ctx.key(id), (sent(), by.unwrap_or(usize::MAX))))
}

/// The limits that were shortened during a watch, if only they let retention delete this record by the row `by`.
pub(crate) fn shortened(ctx: &Records<'_>, id: KeyId, slot: Slot, by: usize) -> Option<Retention> {
    let first =
        ctx.around.is_watch.then(|| ctx.promises.in_force.first_retention(&ctx.key(id)))??;
    let now = retention(ctx, id, slot, Some(by)).or(first);
    let was_due =
        first.may_delete(sent(ctx, ctx.index.key(id), slot), ctx.history.time(by), CLOCKS_NS);
    let age = now.age.filter(|_| now.age != first.age);
    let size = now.size.filter(|_| now.size != first.size);
    (!was_due && age.or(size).is_some()).then_some(Retention { age, size, ..now })
}

/// When the record was written at the earliest, as far as that is known. One that is older than the history may be of any age.
fn sent(ctx: &Records<'_>, key: &KeyIndex, slot: Slot) -> Option<i64> {
    let is_new = ctx.history.claims.states(Claim::StartedEmpty);
    let row = sent_from(key, slot).filter(|_| !key.has_older(slot));
    ctx.history.time(row.or_else(|| key.first_read(slot).filter(|_| is_new))?)
}

/// The row before which the record was not sent.
fn sent_from(key: &KeyIndex, slot: Slot) -> Option<usize> {
    key.first_sent_at(slot).or_else(|| key.was_sent_again(slot).then_some(0))
}
