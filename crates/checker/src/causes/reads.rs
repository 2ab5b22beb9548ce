//! Fetches that left out records which the leader had all the time.
//!
//! A fetch returns at once if records are available. So a consumer that skips records from before its assignment was served
//! from a later offset than it requested. A consumer that has caught up waits for new records, and the response may wrongly
//! start with the record that ended the wait. That skips only new records, up to the current end of the log, whereas a wrong
//! index always leads to the same few offsets. If a history shows neither pattern clearly, no cause is reported.

use super::Proof;
use super::chain::did;
use super::provers::Fit;
use crate::facts::Context;
use crate::facts::questions::Question;
use crate::facts::reach::{Damage, Reach};
use crate::facts::walk::Gap;
use crate::finding::Step;
use crate::names::cause;
use crate::observations::{Message, Renumber};
use crate::report::Example;
use perjury_history::{F, KeyId, Process, ReplicaStep};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long brokers hold a fetch back for which there is nothing new: `fetch.max.wait.ms` is 500 by default.
const WAITED_NS: i64 = 500_000_000;

/// Entries of an offset index are further apart than this, in records: `index.interval.bytes` is 4096 by default.
const INDEX_RECORDS: u32 = 16;

/// How many offsets of one gap in a poll are examined.
const PLACES_MAX: u32 = 64;

/// A record that was acknowledged and read, and that a poll went past while its leader had it.
#[derive(Serialize, Deserialize)]
pub(super) struct Case {
    key: KeyId,
    offset: i64,
    /// The completion of its send.
    sent: usize,
    /// The completion of the poll.
    poll: usize,
    /// The leader.
    node: i32,
}

impl Message for Case {
    fn renumber(&mut self, with: Renumber<'_>) {
        (self.sent, self.poll) = (with(self.sent), with(self.poll));
    }
}

/// The first skipped record that was older than its consumer's assignment, the first that was new, and whether skips are scattered.
pub(super) const SKIPS: Question<(), (Option<Case>, Option<Case>, bool)> =
    Question::new("skips", |ctx, ()| {
        let assigned = assignments(ctx);
        let is_old = |sent: usize, poll: usize| {
            let rows = ctx.history.process(poll).and_then(|process| assigned.get(&process));
            let last = rows.and_then(|rows| rows[..rows.partition_point(|row| *row < poll)].last());
            last.is_some_and(|row| sent < *row)
        };
        let is_new = |sent: usize, poll: usize| {
            let asked = ctx.invoked(poll).and_then(|row| ctx.history.time(row));
            let times = asked.zip(ctx.history.time(sent));
            times.is_some_and(|(asked, written)| asked - written <= WAITED_NS)
        };
        (passed_over(ctx, is_old), passed_over(ctx, is_new), is_scattered(ctx))
    });

/// Proves which kind of fetch skipped records.
pub(super) fn prove(ctx: &Context<'_>) -> Option<Proof> {
    let (old, new, scattered): (Vec<_>, Vec<_>, Vec<_>) = ctx.gather(&SKIPS).collect();
    let [old, new] =
        [old, new].map(|all| all.into_iter().flatten().min_by_key(|case| (case.key, case.poll)));
    let is_scattered = scattered.contains(&true);
    if let Some(case) = old {
        if is_scattered {
            return None;
        }
        let why = "Brokers answered fetches from a later offset than was asked for: consumers missed records that were in the log \
                   before they began to fetch.";
        return Some(proof(ctx, &case, cause::FETCH_BEGINS_TOO_LATE, why));
    }
    let case = new.filter(|_| is_scattered)?;
    let why = "Consumers that had caught up and were waiting received only the newest records, not those from their position on.";
    Some(proof(ctx, &case, cause::WAITING_FETCH_SKIPS, why))
}

/// A poll left out a record that another one returned, so the log had it. That accounts for all that the poll left out with it.
pub(super) fn fits(ctx: &Context<'_>, example: &Example) -> Option<Vec<Fit>> {
    let table = ctx.index.key(ctx.key_named(example.key.as_deref()?)?);
    let own = table.index_from(example.offset?);
    let places = match crate::details::skipped(example) {
        Some(count) => own.checked_sub(count)?..own,
        None => own..(own + 1).min(table.index_from(i64::MAX)),
    };
    places.clone().find(|place| table.was_polled(table.picked_at(*place)))?;
    let reach = vec![Reach::offsets(
        Damage::Missing,
        table.offset_at(places.start),
        table.offset_at(places.end - 1),
    )];
    Some(
        [cause::FETCH_BEGINS_TOO_LATE, cause::WAITING_FETCH_SKIPS]
            .map(|cause| Fit { cause, reach: reach.clone() })
            .into(),
    )
}

fn proof(ctx: &Context<'_>, case: &Case, cause: &'static str, why: &str) -> Proof {
    let Case { offset, sent, poll, node, .. } = *case;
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
    let rows = ctx.history.rows_of(|f| matches!(f, F::Assign | F::Subscribe));
    for row in rows.filter(|row| ctx.is_ok(*row)) {
        if let (Some(process), Some(invoked)) = (ctx.history.process(row), ctx.invoked(row)) {
            all.entry(process).or_default().push(invoked);
        }
    }
    all
}

/// The first skipped record whose send and poll satisfy the predicate.
fn passed_over(ctx: &Context<'_>, is_meant: impl Fn(usize, usize) -> bool) -> Option<Case> {
    let passages = (0..).map(KeyId).zip(&ctx.walk.passages);
    let mut ranges = passages.flat_map(|(key, of_key)| of_key.iter().map(move |r| (key, *r)));
    ranges.find_map(|(key, range)| {
        let end = range.end.min(range.first.saturating_add(PLACES_MAX));
        (range.first..end).find_map(|place| case(ctx, (key, place), range, &is_meant))
    })
}

fn case(
    ctx: &Context<'_>,
    (key, place): (KeyId, u32),
    range: Gap,
    is_meant: impl Fn(usize, usize) -> bool,
) -> Option<Case> {
    let (table, poll) = (ctx.index.key(key), range.row as usize);
    let slot = table.picked_at(place);
    let sent = table.writer(slot).filter(|row| ctx.is_ok(*row) && is_meant(*row, poll))?;
    // A record that no consumer ever received may not have been written at all.
    let was_read = table.first_read(slot).is_some();
    let stands_once = table.first_and_last(slot) == Some((place, place));
    let may_be_gone = || ctx.may_be_gone(key, slot, Some(poll));
    if *ctx.history.f(sent) != F::Send || !was_read || !stands_once || may_be_gone() {
        return None;
    }
    let (offset, written) = (table.offset_at(place), ctx.answered_at(sent, key, slot)?);
    let replicas = ctx.around.nodes.of(&ctx.key(key))?;
    let term = &replicas.terms[replicas.term_of(offset, written)?];
    let lost = |step: &ReplicaStep| match step {
        ReplicaStep::Leads { epoch, start, .. } => Some(*epoch) > term.epoch && *start <= offset,
        ReplicaStep::Truncated { to, .. } => *to <= offset,
        ReplicaStep::BeginningMoved { to } => *to > offset,
        ReplicaStep::Recovered { .. } | ReplicaStep::Follows { .. } => false,
    };
    let is_kept = !replicas.steps.iter().any(|s| s.time > written && lost(&s.step));
    is_kept.then_some(Case { key, offset, sent, poll, node: term.node })
}

/// Whether polls skipped to offsets of one topic-partition that are closer together than an index's entries.
fn is_scattered(ctx: &Context<'_>) -> bool {
    ctx.walk.passages.iter().any(|passages| {
        let mut ends: Vec<u32> = passages.iter().map(|passage| passage.end).collect();
        ends.sort_unstable();
        ends.dedup();
        ends.windows(2).any(|pair| pair[1] - pair[0] < INDEX_RECORDS)
    })
}
