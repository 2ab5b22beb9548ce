//! # What it is
//! A query returned the end offset, high watermark, last stable offset or leader epoch of a topic-partition, and a later query returned a
//! lower one.
//!
//! # How it is found
//! Each figure in each response to `list-offsets` is checked against the highest of all queries that ended before this one was invoked. One
//! case for each such figure. A case is sound if one client saw both, or if the lower response has a leader epoch that is not below the
//! other's: a former leader that was cut off may keep giving other clients outdated offsets. Four more things are cases: a start that
//! compaction has moved; an end or start
//! offset beyond everything that was ever written, if all writes are known; one beyond a record that was sent only afterwards; and a last
//! stable offset beyond a record whose transaction's commit was invoked only afterwards (`commit_at`).

use crate::case::{About, Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::brokers::leaders::Failover;
use perjury_model::cold::Order;
use perjury_model::excuses::event::Event;
use perjury_model::logs::scope::Basis;
use perjury_model::logs::short_logs::{behind_a_transaction, former_leader};
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::{Ends, FIGURES, HIGH_WATERMARK, LAST_STABLE, LEADER_EPOCH};
use perjury_model::values::{IsolationLevel, KeyId};
use perjury_report::catalogue::log;
use perjury_report::words::capital;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &log::OFFSET_REGRESSION,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Misplaced,
    definite: None,
};

type Details<'a> = (&'a Ends, &'a Ends, usize);

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut by_key: BTreeMap<&str, Vec<&Ends>> = BTreeMap::new();
    for ends in &ctx.ends {
        by_key.entry(&ends.key).or_default().push(ends);
    }
    let mut tally = Tally::new();
    for ends in by_key.values() {
        for figure in 0..FIGURES.len() {
            backwards(ctx, ends, figure, &mut tally);
        }
    }
    tally
        .told(move |case| describe(ctx, case), move |case, around| sentence(ctx, case, around))
        .before(beyond(ctx))
        .before(ahead(ctx))
        .before(moved_starts(ctx))
}

/// What came last of the records up to an offset: when, and of which record.
#[derive(Debug, Clone, Copy)]
struct Latest {
    offset: i64,
    since: i64,
    record: (Slot, i64),
    writer: usize,
}

/// Answers that were ahead of the log: ends beyond records that were sent afterwards, and last stable offsets beyond records that were
/// committed afterwards.
fn ahead<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let mut losses = BTreeMap::new();
    let mut known: BTreeMap<KeyId, [Vec<Latest>; 2]> = BTreeMap::new();
    for answer in &ctx.ends {
        let Some(id) = ctx.key_named(&answer.key) else { continue };
        let [sent, committed] = known.entry(id).or_insert_with(|| latest(ctx, id));
        let later = |all: &[Latest], figure: Option<i64>, now: Option<i64>| {
            let below = all.partition_point(|latest| Some(latest.offset) < figure);
            below
                .checked_sub(1)
                .map(|last| all[last])
                .filter(|last| now.is_some_and(|now| now < last.since))
        };
        let end = answer.figures[HIGH_WATERMARK].or(answer.figures[0]);
        let unsent = later(sent, end, i64::try_from(answer.row).ok());
        let stable = answer.figures[LAST_STABLE];
        // Where the log was cut beyond an open transaction, it is not waited for.
        let is_there =
            |last: &Latest| ctx.cut(id, (last.record.0, None), Some(answer.row)).is_none();
        let open = || later(committed, stable, ctx.history.time(answer.row)).filter(is_there);
        // An end may be that of a leader alone, whose log is cut when another one takes over.
        let key = ctx.index.key(id);
        let loss = || {
            key.slots().find_map(|slot| {
                ctx.promises.loss(ctx.acks(key.writer(slot).or(key.open_writer(slot))?))
            })
        };
        let excuse = losses
            .entry(id)
            .or_insert_with(loss)
            .filter(|_| answer.figures[HIGH_WATERMARK].is_none());
        if let Some(latest) = unsent {
            tally.add(
                Case::new(answer.row, id, &[answer.row, latest.writer])
                    .about(About::Either([end.map(|end| end.saturating_sub(1)), None]))
                    .excuse(excuse),
                (answer, id, end, latest, "began"),
            );
        } else if let Some(latest) = open() {
            tally.add(
                Case::new(answer.row, id, &[answer.row, latest.writer]),
                (answer, id, stable, latest, "asked for its commit"),
            );
        }
    }
    tally.told(
        move |(answer, _, figure, latest, _)| {
            Description::of_partition(&answer.key, Some(figure.unwrap_or_default()))
                .between(answer.row, latest.writer)
                .fault_at(ctx, answer.row)
        },
        move |(answer, id, figure, latest, what), around| {
            let figure = figure.unwrap_or_default();
            let (slot, offset) = latest.record;
            format!(
                "{} was told that everything of {} below offset {figure} is there{around}, but {} with {} {what} only afterwards.",
                capital(&ctx.op(answer.row)),
                answer.key,
                ctx.op(latest.writer),
                ctx.placed(id, slot, Some(offset)),
            )
        },
    )
}

/// By offset, what came last of the records up to there: the send of one, by its row, and the commit of one, by its time.
fn latest(ctx: &Context<'_>, id: KeyId) -> [Vec<Latest>; 2] {
    let key = ctx.index.key(id);
    let mut all = [Vec::new(), Vec::new()];
    for place in 0..u32::try_from(key.len()).unwrap_or(u32::MAX) {
        let (slot, offset) = (key.picked_at(place), key.offset_at(place));
        let is_alone = key.first_and_last(slot) == Some((place, place));
        let writer = key.writer(slot).filter(|writer| ctx.is_ok(*writer) && is_alone);
        let Some(writer) = writer.filter(|_| !ctx.was_written_again(key, slot)) else { continue };
        let sent = key.sent_at(slot).and_then(|row| i64::try_from(row).ok());
        let commit = ctx.history.commit_at(writer);
        for (all, since) in all.iter_mut().zip([sent, commit]) {
            let Some(since) = since else { continue };
            let own = Latest { offset, since, record: (slot, offset), writer };
            let before = all.last().filter(|before: &&Latest| before.since >= since);
            all.push(before.map_or(own, |before| Latest { offset, ..*before }));
        }
    }
    all
}

/// Starts beyond a record that only compaction may have removed. That loses no record, but a consumer at its offset is reset.
fn moved_starts<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (id, key) in ctx.index.keys().filter(|_| ctx.promises.config.compacted == Some(true)) {
        for start in ctx.beginnings().reported(id) {
            let Some(place) = key.index_from(start.offset).checked_sub(1) else { continue };
            let (slot, offset) = (key.picked_at(place), key.offset_at(place));
            if ctx.removals().is_superseded(id, slot)
                && ctx.cut(id, (slot, Some(offset)), Some(start.row)).is_none()
            {
                tally.add(
                    Case::new(start.row, id, &[start.row])
                        .since(key.first_sent_at(slot))
                        .about(About::Offset(offset))
                        .damage(Damage::Missing),
                    (id, start),
                );
            }
        }
    }
    tally.told(
        move |(id, start)| {
            Description::of_partition(&ctx.key(id), Some(start.offset))
                .breach(start.row)
                .fault_at(ctx, start.row)
        },
        move |(id, start), around| {
            let key = ctx.key(id);
            format!(
                "The cluster said that {key} begins at offset {}{around}, but compaction leaves the beginning of a log where it is.",
                start.offset
            )
        },
    )
}

/// Ends that the log never reached.
fn beyond<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let mut ends: BTreeMap<&str, Option<i64>> = BTreeMap::new();
    for answer in &ctx.ends {
        let end =
            ends.entry(&answer.key).or_insert_with(|| ctx.end_of(ctx.key_named(&answer.key)?));
        let figure = answer.figures[HIGH_WATERMARK].or(answer.figures[0]).max(answer.beginning);
        let (Some(figure), Some(end)) = (figure, *end) else { continue };
        if figure > end {
            let excuse = ctx.unrecorded_sends();
            tally.add(
                Case::new(answer.row, ctx.key_named(&answer.key), &[answer.row]).excuse(excuse),
                (answer, figure, end),
            );
        }
    }
    tally.told(
        move |(answer, figure, _)| {
            Description::of_partition(&answer.key, Some(figure))
                .breach(answer.row)
                .fault_at(ctx, answer.row)
        },
        move |(answer, figure, end), around| {
            format!(
                "{} was told that {} {} at offset {figure}{around}, but the log never went beyond offset {end}.",
                capital(&ctx.op(answer.row)),
                answer.key,
                if answer.beginning == Some(figure) { "begins" } else { "ends" },
            )
        },
    )
}

/// The `isolation.level` of the query, if it matters and is known.
fn level(ctx: &Context<'_>, ends: &Ends) -> Option<IsolationLevel> {
    let level = ctx.settings(ends.row).isolation;
    level.filter(|_| ctx.promises.has_transactions)
}

/// Compares every response with the highest that ended before it was invoked: the client's own, and any client's. Responses come in order
/// of their rows.
fn backwards<'a>(
    ctx: &Context<'_>,
    ends: &[&'a Ends],
    figure: usize,
    tally: &mut Tally<Details<'a>>,
) {
    let mut asked: Vec<&Ends> = ends.to_vec();
    asked.order_by_key(|e| e.invoked);
    let mut answered = ends.iter().copied().peekable();
    let (mut highest, mut latest): (Option<&Ends>, Option<&Ends>) = (None, None);
    let mut own: BTreeMap<Option<u32>, &Ends> = BTreeMap::new();
    let above = |a: &Ends, b: Option<&Ends>| {
        a.figures[figure].is_some() && b.is_none_or(|b| b.figures[figure] < a.figures[figure])
    };
    for later in asked {
        while let Some(earlier) = answered.next_if(|e| e.row < later.invoked) {
            latest = Some(earlier);
            if above(earlier, highest) {
                highest = Some(earlier);
            }
            if above(earlier, own.get(&earlier.process).copied()) {
                own.insert(earlier.process, earlier);
            }
        }
        let lower = |earlier: &&Ends| {
            // With `read_committed`, the reported end is the last stable offset.
            let is_alike = || figure != 0 || level(ctx, earlier) == level(ctx, later);
            later.figures[figure].is_some()
                && later.figures[figure] < earlier.figures[figure]
                && is_alike()
        };
        let mine = later.process.and_then(|_| own.get(&later.process).copied()).filter(lower);
        // If a log was cut, the record before its former end is gone, and so is the one at its new end.
        let ends = [
            later.figures[figure],
            mine.or(highest).and_then(|one| one.figures[figure]?.checked_sub(1)),
        ];
        let about = About::Either(if figure == LEADER_EPOCH { [None; 2] } else { ends });
        if let Some(earlier) = mine {
            tally.add(
                Case::new(later.row, ctx.key_named(&later.key), &[earlier.row, later.row])
                    .about(about),
                (earlier, later, figure),
            );
        } else if let Some(earlier) = highest.filter(lower) {
            let epoch = |e: &Ends| e.figures[LEADER_EPOCH];
            let newer = figure != LEADER_EPOCH
                && epoch(later).is_some()
                && epoch(earlier).is_some()
                && epoch(later) >= epoch(earlier);
            let may_be_stable =
                figure == 0 && ctx.promises.has_transactions && level(ctx, later).is_none();
            // A lower epoch is itself the sign of a leader that was deposed.
            let is_older = epoch(later).is_some() && epoch(later) < epoch(earlier);
            let deposed = || {
                let own = is_older.then_some(Event::Failover(Failover::Election {
                    row: later.row,
                    leader: None,
                }));
                // An election does not excuse an answer that is also below one from long after that election.
                let known = latest.filter(lower).unwrap_or(earlier);
                let last = ctx.key_named(&later.key).zip(known.figures[figure]);
                let sent =
                    last.and_then(|(id, end)| ctx.first_sent_from(id, end.saturating_sub(1)));
                let request = later.request_of(figure).lacking(sent);
                own.or_else(|| ctx.perhaps_deposed(&later.key, known.row, request))
            };
            let excuse = if may_be_stable {
                behind_a_transaction()
            } else {
                deposed().and_then(former_leader)
            };
            tally.add(
                Case::new(later.row, ctx.key_named(&later.key), &[earlier.row, later.row])
                    .about(about)
                    .excuse(excuse.filter(|_| !newer)),
                (earlier, later, figure),
            );
        }
    }
}

fn describe(ctx: &Context<'_>, (earlier, later, figure): Details<'_>) -> Description {
    Description::of_partition(&later.key, Some(later.figures[figure].unwrap_or_default()))
        .between(earlier.row, later.row)
        .with(Particulars::WentBack(figure))
        .fault_at(ctx, later.row)
}

fn sentence(ctx: &Context<'_>, (earlier, later, figure): Details<'_>, around: &str) -> String {
    let answer = |e: &Ends| e.figures[figure].unwrap_or_default();
    format!(
        "{} was told that the {} of {} is {}; {}, asked afterwards, was told {}{around}.",
        capital(&ctx.op(earlier.row)),
        FIGURES[figure],
        earlier.key,
        answer(earlier),
        ctx.op(later.row),
        answer(later),
    )
}
