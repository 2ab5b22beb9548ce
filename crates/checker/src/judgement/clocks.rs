//! Judges the cases that rest on the order of different clients' operations, if that order may come from clocks that disagree.
//!
//! Besides the hosts that `observations::clocks` reads, two things show such clocks: time that goes back, and records that were polled before they
//! were sent; with Unix times one is enough. What polls and offsets prove by themselves, such as a lost record, needs no clock.

use super::contract::Judge;
use super::coverage::CoverageCheck;
use crate::catalogue::Entry;
use crate::cold::Order;
use crate::facts::Context;
use crate::facts::excuse::Excuse;
use crate::facts::index::Sign;
use crate::facts::questions::Question;
use crate::names;
use crate::observations::Row;
use crate::report::{Example, Judgement};
use crate::rules::Found;
use perjury_history::Claim;
use std::collections::BTreeSet;

/// The anomalies whose cases say that one of their operations came before another.
const OF_ORDER: [&str; 9] = [
    names::EARLY_READ,
    names::REALTIME_ORDER,
    names::STALE_READ,
    names::OFFSET_REGRESSION,
    names::ZOMBIE_WRITE,
    names::ZOMBIE_COMMIT,
    names::DELETED_RECORD_READ,
    names::WRONG_OFFSET_FOR_TIME,
    names::LOST_LAST_VALUE,
];

/// The anomalies whose cases also depend on when every commit to their topic-partition was made.
const OF_COMMITS: [&str; 4] = [
    names::COMMIT_REGRESSION,
    names::PHANTOM_COMMIT,
    names::REDELIVERY_OUTSIDE_WINDOW,
    names::SKIPPED_PAST_COMMIT,
];

const APART: &str =
    "The case rests on the order of operations of different clients, whose clocks may disagree.";

const ASSUMED: &str = "The order of rows counts as real time. If they were merged from several machines by their Unix times, give each \
                       client's `host` in its rows.";

/// The same cases, but those that another order of the clients' rows may explain no longer count as violations: they make the verdict unknown.
pub(crate) fn by_clocks(
    ctx: &Context<'_>,
    judge: &Judge<'_>,
    entry: &Entry,
    mut found: Found,
    gate: &mut CoverageCheck,
) -> Found {
    let name = entry.name;
    let is_cycle = names::is_cycle_in_real_time(name);
    let applies = found.sound > 0
        && !ctx.clocks.are_trusted
        && (is_cycle || OF_ORDER.contains(&name) || OF_COMMITS.contains(&name))
        && judge.rule(entry).judgement == Judgement::Violation;
    let Some(why) = applies.then(|| doubt(ctx)).flatten() else {
        let is_assumed = applies && ctx.clocks.are_unix && !gate.notes.iter().any(|n| n == ASSUMED);
        gate.notes.extend(is_assumed.then(|| ASSUMED.into()));
        return found;
    };
    let sound = found.sound_examples();
    let cases = &mut found.cases[..sound];
    for case in &mut *cases {
        if !ctx.clocks.are_of_one(ctx.history, rows(ctx, name, &case.example)) {
            case.excuse(Excuse::unless(Claim::OneClock, APART).ruling());
        }
    }
    cases.order_by_key(|case| case.excuse.is_some());
    let left = cases.partition_point(|case| case.excuse.is_none());
    if left < sound {
        // Cases that are not listed cannot be examined, so they do not count.
        found.sound = left as u64;
        let message = format!(
            "Operations of different clients are in an impossible order ({name}), but {why}: clocks that disagree may explain it. \
             Clients that share a clock can say so with the same `host` in their rows, and --assume one-clock says it of all."
        );
        gate.waits_for(Claim::OneClock.into(), message);
    }
    found
}

/// Why the rows may not be in the order of real time, as the end of a sentence.
fn doubt(ctx: &Context<'_>) -> Option<&'static str> {
    if let Some(why) = ctx.clocks.doubt(ctx.history) {
        return Some(why);
    }
    match BTreeSet::from_iter(ctx.gather(&EARLY_SENDS).flatten()).len() {
        0 => None,
        1 => ctx
            .clocks
            .are_unix
            .then_some("by its Unix times a record was polled before it was sent"),
        _ => Some("several records were polled before they were sent"),
    }
}

/// The first two sends whose records were polled before they were invoked. No cluster knows what a client is going to send.
pub(crate) const EARLY_SENDS: Question<(), Vec<Row>> = Question::new("early sends", |ctx, ()| {
    let mut sends = BTreeSet::new();
    for (_, key) in ctx.index.keys() {
        let unique = key.slots_with(Sign::Early).filter(|slot| !ctx.was_written_again(key, *slot));
        let rows = unique.filter_map(|slot| key.first_read(slot).zip(key.sent_at(slot)));
        sends.extend(rows.filter(|(read, sent)| read < sent).map(|(_, sent)| sent));
    }
    sends.into_iter().take(2).map(Row).collect()
});

/// The rows on whose order a case rests.
fn rows(ctx: &Context<'_>, name: &str, example: &Example) -> Vec<usize> {
    let mut rows: Vec<usize> =
        example.ops.iter().filter_map(|op| usize::try_from(*op).ok()).collect();
    if name == names::LOST_LAST_VALUE {
        // Only polls after this row count as the final read.
        rows.extend(ctx.around.final_read.as_ref().map(|read| read.begin));
    }
    if OF_COMMITS.contains(&name) {
        // An offset that nobody ever committed is wrong in any order.
        let matters = |offset: i64| name != names::PHANTOM_COMMIT || Some(offset) == example.offset;
        let all = ctx.observed().commits.iter();
        let of_key = all.filter(|((_, key), _)| Some(key) == example.key.as_ref());
        rows.extend(of_key.flat_map(|(_, commits)| commits.rows(matters)));
        rows.extend(&ctx.observed().removals);
    }
    rows
}
