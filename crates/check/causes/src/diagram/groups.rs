//! Groups: the members, what they owned, and what they committed to their coordinator or heard from it.

use super::case::Case;
use super::sketch::{Drawn, Moment, Sketch, is_of_broker};
use crate::context::Context;
use perjury_model::consumers::ownership::Assignment;
use perjury_model::rows::{Op, asked_offsets, moves};
use perjury_model::values::Kind;
use perjury_report::catalogue::causes;
use perjury_report::finding::diagram::State;
use perjury_rules::names;
use std::collections::BTreeSet;

/// The anomalies in which it matters who owned the topic-partition.
const OF_MEMBERS: [&str; 4] = [
    names::DOUBLE_OWNERSHIP,
    names::REDELIVERY_OUTSIDE_WINDOW,
    names::SKIPPED_PAST_COMMIT,
    names::ZOMBIE_COMMIT,
];

/// The assignments under which the clients of a case acted.
fn assignments<'c>(ctx: &'c Context<'_>, case: &Case<'_>) -> Vec<&'c Assignment> {
    let last = |row: usize| {
        let is_own = |a: &&Assignment| {
            a.key == case.key
                && a.row <= row
                && ctx.history.process(a.row) == ctx.history.process(row)
        };
        ctx.observed().ownership.assignments().iter().rfind(is_own)
    };
    let mut all: Vec<_> =
        case.rows().filter(|_| OF_MEMBERS.contains(&case.anomaly)).filter_map(last).collect();
    all.dedup_by_key(|given| given.row);
    all
}

/// Draws who owned the topic-partition, until the row `end`, and what became of the coordinator.
pub(super) fn background(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, end: usize) {
    let (ctx, key) = (sketch.ctx, case.key);
    let mut revoked = BTreeSet::new();
    for given in assignments(ctx, case) {
        let (coordinator, member) =
            (sketch.part("coordinator"), sketch.client("consumer", given.row));
        let generation = given.generation.map(|number| format!(" in generation {number}"));
        let label = format!("is assigned the partition{}", generation.unwrap_or_default());
        let from = sketch.at(given.row);
        sketch.add(from, member, label).coming_from(coordinator);
        let gives_up = |row: &usize| {
            ctx.history.process(*row) == ctx.history.process(given.row)
                && ctx.history.kind(*row).is_completion()
                && moves(ctx.history, *row).iter().any(|one| !one.assigned && one.is_about(key))
        };
        let left = (given.row + 1..=end).find(gives_up);
        if let Some(row) = left.filter(|row| revoked.insert(*row)) {
            sketch.add(sketch.at(row), member, "gives up the partition");
        }
        let until = left.map_or(Moment::MAX, |row| sketch.at(row));
        sketch.period(member, from..=until, State::Active, format!("owns {key}"));
    }
    if case.chain.iter().any(is_of_broker) {
        let of_coordinators =
            [causes::COMMITS_LOST_WITH_COORDINATOR, causes::NEW_COORDINATOR_BEHIND];
        let is_coordinator = case.cause.is_some_and(|cause| of_coordinators.contains(&cause));
        let lane = sketch.part(if is_coordinator { "coordinator" } else { key });
        sketch.brokers(case.chain, Some(lane));
    }
}

/// The last commit before an answer that nobody had committed.
pub(super) fn last_commit(ctx: &Context<'_>, case: &Case<'_>) -> Option<usize> {
    let asked = case.stated.breach.filter(|_| case.anomaly == names::PHANTOM_COMMIT)?;
    let answer = ctx.observed().committed.iter().find(|a| a.row == asked && a.at.1 == case.key)?;
    let before = ctx.observed().accepted.iter().filter(|c| c.at == answer.at && c.row < asked);
    before.map(|claim| claim.row).max()
}

/// Draws what the operation of this row committed, or was told had been committed.
pub(super) fn offsets(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, row: usize) -> Option<()> {
    let (ctx, at) = (sketch.ctx, sketch.at(row));
    let answer = ctx.observed().committed.iter().find(|a| a.row == row && a.at.1 == case.key);
    let label = match answer.map(|answer| answer.offset) {
        Some(Some(offset)) => format!("is told that offset {offset} is committed"),
        Some(None) => "is told that no offset is committed".to_owned(),
        None => {
            let offset = asked_offsets(ctx.history, row)?.of(case.key)?;
            let claim = ctx.observed().accepted.iter().find(|claim| claim.row == row);
            let generation = claim.and_then(|claim| claim.generation).filter(|number| *number >= 0);
            match (ctx.history.kind(row), generation) {
                (Kind::Ok, Some(number)) if case.anomaly == names::ZOMBIE_COMMIT => {
                    format!("commits offset {offset} in generation {number}")
                }
                (Kind::Ok, _) => format!("commits offset {offset}"),
                (Kind::Fail, _) if ctx.history.op(row) == Op::Txn => {
                    format!("aborts a transaction that would commit offset {offset}")
                }
                (Kind::Fail, _) => format!("fails to commit offset {offset}"),
                _ => format!("tries to commit offset {offset}; the outcome is unknown"),
            }
        }
    };
    let (coordinator, member) = (sketch.part("coordinator"), sketch.client("consumer", row));
    let event = sketch.add(at, member, label);
    if answer.is_some() {
        event.coming_from(coordinator)
    } else {
        event.going_to(coordinator)
    };
    Some(())
}

/// Draws the answer that sent a member past its group's commit, where the cause implies one.
pub(super) fn misled(sketch: &mut Sketch<'_, '_>, case: &Case<'_>, row: usize) -> Option<()> {
    let what = match case.cause.filter(|_| !case.chain.is_empty())? {
        cause if cause == causes::COMMIT_TAKEN_FOR_LAST => "one too far",
        cause if cause == causes::END_OF_LOG_COMMITTED => "the end of the log",
        _ => return None,
    };
    let start = sketch.ctx.observed().starts.iter().find(|s| s.row == row && s.at.1 == case.key)?;
    let (coordinator, member) = (sketch.part("coordinator"), sketch.client("consumer", row));
    let label = format!("answers offset {}, {what}", start.offset);
    sketch.add(sketch.at(row), coordinator, label).going_to(member).infer().damage();
    Some(())
}
