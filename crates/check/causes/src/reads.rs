//! Fetches that left out records which the leader had all the time.
//!
//! A fetch returns at once if records are available. So a consumer that skips records from before its assignment was served
//! from a later offset than it requested. A consumer that has caught up waits for new records, and the response may wrongly
//! start with the record that ended the wait. That skips only new records, up to the current end of the log, whereas a wrong
//! index always leads to the same few offsets. No fetch waits for a record that another consumer had already read past. If a
//! history shows none of these patterns clearly, no cause is reported.

use crate::case::CaseToExplain;
use crate::chain::did;
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use crate::reach::Reach;
use crate::rollbacks;
use perjury_model::consumers::walk::Gap;
use perjury_model::records::Slot;
use perjury_model::rows::{Op, period};
use perjury_model::values::{KeyId, Process};
use perjury_model::{Answer, Period};
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::finding::Step;
use perjury_rules::case::Damage;
use std::collections::{BTreeMap, BTreeSet};

/// How long brokers hold a fetch back for which there is nothing new: `fetch.max.wait.ms` is 500 by default.
const WAITED_NS: i64 = 500_000_000;

/// Entries of an offset index are further apart than this, in records: `index.interval.bytes` is 4096 by default.
const INDEX_RECORDS: u32 = 16;

/// How many offsets of one gap in a poll are examined.
const PLACES_MAX: u32 = 64;

/// A record that was acknowledged and read, and that a poll went past while its leader had it.
struct Skip {
    key: KeyId,
    offset: i64,
    /// The completion of its send.
    sent: usize,
    /// The completion of the poll.
    poll: usize,
    /// The leader.
    node: i32,
}

/// An acknowledged record that a poll went past.
#[derive(Clone, Copy)]
struct Passed {
    key: KeyId,
    place: u32,
    /// The completion of its send.
    sent: usize,
    /// The completion of the poll.
    poll: usize,
}

/// Whether polls skipped to offsets of one topic-partition that are closer together than an index's entries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scatter {
    No,
    /// Only if skips count that may be the result of an earlier skip.
    Maybe,
    Yes,
}

/// Proves which kind of fetch skipped records.
pub(crate) fn prove(ctx: &Context<'_>) -> Option<Proof> {
    let assigned = assignments(ctx);
    let assignment = |poll: usize| {
        let rows = assigned.get(&ctx.history.process(poll)?)?;
        rows[..rows.partition_point(|row| *row < poll)].last().copied()
    };
    let is_old = |one: Passed| Some(one.sent) < assignment(one.poll);
    let was_served = |one| is_old(one) && was_served_before(ctx, one, assignment(one.poll));
    let is_new = |Passed { sent, poll, .. }| {
        let asked = ctx.invoked(poll).and_then(|row| ctx.history.time(row));
        let times = asked.zip(ctx.history.time(sent));
        times.is_some_and(|(asked, written)| asked.saturating_sub(written) <= WAITED_NS)
    };
    let (scatter, old) = (scatter(ctx), passed_over(ctx, is_old));
    if old.is_some() {
        // An old record may have become readable only later, behind an open transaction.
        let case =
            old.filter(|_| scatter == Scatter::No).or_else(|| passed_over(ctx, was_served))?;
        let why = "Brokers answered fetches from a later offset than was asked for: consumers missed records that were in the log \
                   before they began to fetch.";
        return Some(proof(ctx, &case, causes::FETCH_BEGINS_TOO_LATE, why));
    }
    let case = passed_over(ctx, is_new).filter(|_| scatter == Scatter::Yes)?;
    let why = "Consumers that had caught up and were waiting received only the newest records, not those from their position on.";
    Some(proof(ctx, &case, causes::WAITING_FETCH_SKIPS, why))
}

/// Whether some poll went past a record that another poll returned. Such fetches can hide any record.
pub(crate) fn have_skipped(ctx: &Context<'_>) -> bool {
    (0..).map(KeyId).zip(&ctx.walk.passages).any(|(key, gaps)| {
        let table = ctx.index.key(key);
        gaps.iter().any(|gap| {
            let end = gap.end.min(gap.first.saturating_add(PLACES_MAX));
            let mut slots = (gap.first..end).map(|place| table.picked_at(place));
            slots.any(|slot| {
                table.was_polled(slot) && !ctx.may_be_gone(key, slot, Some(gap.row as usize))
            })
        })
    })
}

/// Whether the poll's own leader had served this record or a later one before the row of the poll's assignment.
fn was_served_before(ctx: &Context<'_>, one: Passed, assigned: Option<usize>) -> bool {
    let (table, log) = (ctx.index.key(one.key), ctx.cluster.logs.of(&ctx.key(one.key)));
    let end = table.index_from(i64::MAX).min(one.place.saturating_add(PLACES_MAX));
    let reads = (one.place..end).filter_map(|place| table.first_read(table.picked_at(place)));
    let Some((read, log)) = reads.filter(|read| Some(*read) < assigned).max().zip(log) else {
        return false;
    };
    // A new leader's high watermark may be lower, so that a fetch waits for it.
    let Period { from, to } = period(ctx.history, ctx.began(read), one.poll);
    log.leaders_between(from, to).len() == 1
}

/// Whether the segments show that every consumer has to receive a record: it is there, and committed if it is a transaction's.
fn is_readable(ctx: &Context<'_>, key: KeyId, slot: Slot) -> bool {
    let needs_marker = ctx
        .index
        .key(key)
        .writer(slot)
        .is_some_and(|row| ctx.transactions().ended_in(row).is_some());
    let copies = ctx.stored_copies(key, slot).event().unwrap_or_default();
    copies.iter().any(|copy| !needs_marker || copy.marker.is_some_and(|marker| marker.is_commit))
}

/// A poll left out a record that the log had, as its segments or another poll show. That accounts for all that the poll left out with it.
pub(crate) fn possible_causes(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<Vec<PossibleCause>> {
    let (key, table) = (case.key?, ctx.index.key(case.key?));
    let own = table.index_from(case.offset?);
    let places = match case.skipped {
        Some(count) => own.checked_sub(count)?..own,
        None => own..(own + 1).min(table.index_from(i64::MAX)),
    };
    let was_there = |slot| match ctx.stored_copies(key, slot) {
        Answer::Shown(_) => is_readable(ctx, key, slot),
        Answer::RuledOut if !ctx.is_removing => false,
        Answer::RuledOut | Answer::NotRecorded => table.was_polled(slot),
    };
    places.clone().map(|place| table.picked_at(place)).find(|slot| was_there(*slot))?;
    let reach = vec![Reach::offsets(
        Damage::Missing,
        table.offset_at(places.start),
        table.offset_at(places.end - 1),
    )];
    Some(
        [causes::FETCH_BEGINS_TOO_LATE, causes::WAITING_FETCH_SKIPS]
            .map(|cause| PossibleCause::new(cause).reaching(reach.clone()))
            .into(),
    )
}

fn proof(ctx: &Context<'_>, case: &Skip, cause: &'static Cause, why: &str) -> Proof {
    let Skip { offset, sent, poll, node, .. } = *case;
    let key = ctx.key(case.key);
    let done = format!("wrote offset {offset} of {key}, which was acknowledged");
    let acknowledged = did(ctx, Step::Acknowledged, sent, Some(node), done);
    let done = format!("received later records of {key}, but not offset {offset}");
    let passed = did(ctx, Step::Read, poll, Some(node), done);
    Proof::new(cause, why.to_owned(), key, vec![acknowledged, passed])
}

/// When each process was assigned what it reads: the rows of the invocations, ascending. Nothing that was fetched before is
/// returned afterwards.
fn assignments(ctx: &Context<'_>) -> BTreeMap<Process, Vec<usize>> {
    let mut all: BTreeMap<Process, Vec<usize>> = BTreeMap::new();
    let rows = ctx.history.rows_of_ops(|op| matches!(op, Op::Assign | Op::Subscribe));
    for row in rows.filter(|row| ctx.is_ok(*row)) {
        if let (Some(process), Some(invoked)) = (ctx.history.process(row), ctx.invoked(row)) {
            all.entry(process).or_default().push(invoked);
        }
    }
    all
}

/// The first skipped record whose send and poll satisfy the predicate.
fn passed_over(ctx: &Context<'_>, is_meant: impl Fn(Passed) -> bool) -> Option<Skip> {
    let passages = (0..).map(KeyId).zip(&ctx.walk.passages);
    let mut ranges = passages.flat_map(|(key, of_key)| of_key.iter().map(move |r| (key, *r)));
    ranges.find_map(|(key, range)| {
        let end = range.end.min(range.first.saturating_add(PLACES_MAX));
        (range.first..end).find_map(|place| skip(ctx, (key, place), range, &is_meant))
    })
}

fn skip(
    ctx: &Context<'_>,
    (key, place): (KeyId, u32),
    range: Gap,
    is_meant: impl Fn(Passed) -> bool,
) -> Option<Skip> {
    let (table, poll) = (ctx.index.key(key), range.row as usize);
    let slot = table.picked_at(place);
    let sent = table
        .writer(slot)
        .filter(|&sent| ctx.is_ok(sent) && is_meant(Passed { key, place, sent, poll }))?;
    // A record that no consumer ever received may not have been written at all.
    let was_read = table.first_read(slot).is_some();
    let stands_once = table.first_and_last(slot) == Some((place, place));
    let may_be_gone = || ctx.may_be_gone(key, slot, Some(poll));
    let is_owed = (ctx.history.op(sent) == Op::Send && was_read) || is_readable(ctx, key, slot);
    if !is_owed || !stands_once || may_be_gone() {
        return None;
    }
    let (offset, written) = (table.offset_at(place), ctx.answered_at(sent, key, slot)?);
    let (name, since) = (ctx.key(key), Period { from: written, to: i64::MAX });
    let log = ctx.cluster.logs.of(&name)?;
    let writer = log.kept_by_all(offset, written).and(log.lasting_writer_of(offset, written))?;
    if log.has_divergent_leader(offset, writer) {
        return None;
    }
    // After a rollback, the poll may have read another version of the log, or the record may have got another marker. A rollback before
    // the record was written counts too, since a consumer may return records that it fetched long ago.
    let is_rolled_back = ctx.cluster.rollback(&name, Period { from: i64::MIN, ..since }).is_some()
        || (table.producers.has_transactions
            && ctx.cluster.coordinator_rollback(rollbacks::TRANSACTIONS, since).is_some());
    (table.sent_at(slot)? < poll && !is_rolled_back).then_some(Skip {
        key,
        offset,
        sent,
        poll,
        node: writer.node,
    })
}

/// A consumer that misses an abort marker also drops that producer's later records, wherever they are. With transactions, therefore, only
/// a consumer's first skip is certain to end where a response began.
fn scatter(ctx: &Context<'_>) -> Scatter {
    let of_partition = |(key, passages): (KeyId, &Vec<Gap>)| {
        let has_transactions = ctx.index.key(key).producers.has_transactions;
        let mut in_order = Vec::from_iter(passages);
        in_order.sort_by_key(|passage| (passage.row, passage.first));
        let mut consumers = BTreeSet::new();
        let certain = in_order.into_iter().filter(|passage| {
            !has_transactions || consumers.insert(ctx.history.process(passage.row as usize))
        });
        if end_close_together(certain) {
            Scatter::Yes
        } else if end_close_together(passages) {
            Scatter::Maybe
        } else {
            Scatter::No
        }
    };
    (0..).map(KeyId).zip(&ctx.walk.passages).map(of_partition).max().unwrap_or(Scatter::No)
}

fn end_close_together<'g>(passages: impl IntoIterator<Item = &'g Gap>) -> bool {
    let ends = BTreeSet::from_iter(passages.into_iter().map(|passage| passage.end));
    ends.iter().zip(ends.iter().skip(1)).any(|(lower, higher)| higher - lower < INDEX_RECORDS)
}
