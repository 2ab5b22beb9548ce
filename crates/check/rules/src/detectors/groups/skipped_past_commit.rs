//! # What it is
//! A member of a group was assigned a topic-partition and began to read it beyond the offset that the group had committed,
//! although there are records in between.
//!
//! # How it is found
//! The first record that a member reads after an assignment is checked against the offsets that the group can have committed by
//! then (see `perjury_model::consumers::commits`), and against the member's own earlier position if it may have resumed from there. A
//! case is a start beyond the nearest of them, if a record between must have been there. Where clients may commit automatically
//! (`enable.auto.commit`, Kafka's default), which no history records, the group must not have received the record before.
//! Records that may be gone are left out, and so are consumers that were moved on purpose, and those whose offsets expired or
//! pointed to a record that was gone (`auto.offset.reset`).
//!
//! Without a known commit, a named group resumes at the latest just past what it received, or at the end that the log had then.
//! So it is also a case if the member's first record had been acknowledged before the assignment, and the group never received
//! a record in between. An earlier owner that received nothing may have committed the end to which it was reset, so then its
//! assignment counts. If all commits are explicit and none is known to have ended, a member starts at one of those that had begun, or at
//! the beginning or the end of the log, whatever the group received.
//!
//! A case is not sound if the group may have had members who are not in the history.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::deliveries::missing;
use perjury_model::consumers::expiry::{expired, unknown_members};
use perjury_model::consumers::low_offsets::had_reached;
use perjury_model::consumers::members::Start;
use perjury_model::consumers::rows_in;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{Premise, Slot};
use perjury_model::values::KeyId;
use perjury_report::catalogue::groups;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::SKIPPED_PAST_COMMIT,
    detect,
    premises: &[
        Premise::Commits,
        Premise::Polls,
        Premise::Start,
        Premise::Positions,
        Premise::Logs,
        Premise::Values,
    ],
    clock: Clock::With(|ctx, case| shared::commits(ctx, case.key(), None)),
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

/// What shows where a member may have begun.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shown {
    /// The commit.
    Committed,
    /// A commit that may have taken effect, or not.
    Requested,
    /// The last poll of the group that got further than those before.
    Given,
    /// The assignment: the group had committed nothing that the member can have begun at.
    Nothing,
}

/// The lowest offset at which a member may have begun, and the row that shows it.
#[derive(Debug, Clone, Copy)]
struct Resumes {
    offset: i64,
    row: usize,
    shown: Shown,
}

/// The first record from `from` on and below the start that was left out.
fn between(ctx: &Context<'_>, id: KeyId, from: Resumes, start: &Start) -> Option<(i64, Slot)> {
    let key = ctx.index.key(id);
    let by_hand = from.shown != Shown::Given && ctx.promises.names_all_commits();
    if !by_hand && ctx.deliveries().is_any_doubtful() {
        return None;
    }
    let given = if by_hand { None } else { ctx.deliveries().to(&start.at.0, id) };
    let places = key.index_from(from.offset)..key.index_from(start.offset);
    let left_out = |place: &u32| {
        ctx.was_there(key, key.picked_at(*place)) && !ctx.may_be_empty(id, *place, start.row)
    };
    let place = missing(given, places).find(left_out)?;
    Some((key.offset_at(place), key.picked_at(place)))
}

/// By group and topic-partition the rows of the starts so far, each with the last assignment that had led to a start by then.
type Shows<'a> = BTreeMap<&'a (String, String), Vec<(usize, usize)>>;

/// The row from which a member may have been reset to the end of the log and have committed that position by itself: the first assignment
/// after the last one whose member showed where it began.
fn first_reset(ctx: &Context<'_>, start: &Start, shown: &Shows<'_>) -> usize {
    let shown = shown.get(&start.at).map_or(&[][..], Vec::as_slice);
    let last = shown[..shown.partition_point(|(row, _)| *row < start.assigned)].last();
    let after =
        last.map_or(0, |(_, assigned)| ctx.history.pair(*assigned).unwrap_or(*assigned) + 1);
    let silent = rows_in(ctx.given(&start.at.0, Some(&start.at.1)), after..start.row);
    let first = silent.first().map(|row| ctx.invoked(*row).unwrap_or(*row));
    first.map_or(start.assigned, |first| first.min(start.assigned))
}

/// Where the member may have begun given what the group had committed or received.
///
/// Where nobody had committed anything, that is the beginning of the log, or its end.
fn resumes(ctx: &Context<'_>, id: KeyId, start: &Start, shown: &Shows<'_>) -> Option<Resumes> {
    let commits = ctx.observed().commits.get(&start.at);
    let has_all = ctx.has_all_commits(&start.at.0);
    let nearest = |since: usize| commits?.highest(since, start.row, start.offset);
    if let Some(range) = commits.and_then(|c| c.between(start.assigned, start.row)) {
        // At an offset beyond the end of the log the member is reset.
        let is_exact = has_all && had_reached(ctx, start, range.high);
        let since = commits?.last_before(start.assigned).filter(|_| is_exact);
        let nearest = since.and_then(|(since, _)| nearest(since));
        let offset = nearest.map_or(range.high, |commit| commit.offset);
        let row = nearest
            .filter(|commit| commit.offset < range.high && commit.row < start.row)
            .map_or(range.proof, |commit| commit.row);
        return Some(Resumes { offset, row, shown: Shown::Committed });
    }
    let key = ctx.index.key(id);
    let slot = key.slot_at_offset(start.offset).filter(|_| !ctx.begins_by_age())?;
    // Otherwise it may be the end to which a member was reset.
    let reset = if has_all { start.assigned } else { first_reset(ctx, start, shown) };
    let was_there =
        ctx.promises.config.from_beginning == Some(true) || ctx.was_visible(key, slot, reset);
    let nothing = Resumes { offset: 0, row: start.assigned, shown: Shown::Nothing };
    let begins_empty = || ctx.begins_empty(&start.at.1);
    if was_there && has_all && begins_empty() {
        return Some(nearest(0).map_or(nothing, |commit| {
            let row = if commit.row < start.row { commit.row } else { commit.invoked };
            Resumes { offset: commit.offset, row, shown: Shown::Requested }
        }));
    }
    let is_known = was_there && commits.is_none_or(|c| !c.has_begun(start.row));
    if !is_known || start.at.0.is_empty() || ctx.deliveries().is_any_doubtful() {
        return None;
    }
    let given = ctx.deliveries().to(&start.at.0, id);
    match given.and_then(|given| given.before(start.assigned)) {
        Some((row, highest)) => {
            Some(Resumes { offset: highest.saturating_add(1), row, shown: Shown::Given })
        }
        // Clients automatically commit no more than they received.
        None => {
            let begins = ctx.promises.config.from_beginning == Some(true) && begins_empty();
            begins.then_some(nothing)
        }
    }
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let mut shown = Shows::new();
    for start in &ctx.observed().starts {
        let own = shown.entry(&start.at).or_default();
        own.push((start.row, own.last().map_or(0, |last| last.1).max(start.assigned)));
        // A member that goes on after its own last record has skipped nothing.
        let Some(id) = ctx.key_named(&start.at.1).filter(|_| !start.has_continued) else {
            continue;
        };
        let Some(mut from) = resumes(ctx, id, start, &shown) else { continue };
        // A client commits its position by itself, also one to which its application moved it.
        let sought = match ctx.seeks().highest(ctx.history, &start.at.1, start.row) {
            _ if ctx.has_all_commits(&start.at.0) => None,
            Some(None) => continue,
            sought => sought.flatten(),
        };
        let stood = start.stood.filter(|stood| *stood <= start.offset);
        from.offset = [stood, sought].into_iter().flatten().fold(from.offset, i64::max);
        let key = ctx.index.key(id);
        let next = Some(key.index_from(from.offset)).filter(|place| (*place as usize) < key.len());
        let is_reset = next.is_some_and(|place| {
            ctx.may_reset(id, place, start.row) || expired(ctx, &start.at, from.row, start.row)
        });
        if is_reset {
            continue;
        }
        if let Some(skipped) = between(ctx, id, from, start) {
            let excuse = unknown_members(ctx, &start.at.0, (from.row, start.row));
            tally.add(
                Case::new(start.row, id, &[from.row, start.row])
                    .offset(Some(skipped.0))
                    .excuse(excuse),
                (start, from, id, skipped),
            );
        }
    }
    tally.told(
        move |(start, from, id, (offset, slot))| {
            Description::of_record(ctx, id, slot, Some(offset))
                .between(from.row, start.row)
                .fault_at(ctx, start.row)
        },
        move |(start, from, id, (offset, slot)), around| {
            let Start { at: (group, key), row, offset: first, .. } = start;
            let of = shared::of_group(group);
            let by = ctx.op(from.row);
            let known = match from.shown {
                Shown::Committed => {
                    format!("Offset {} of {key} was committed{of} ({by})", from.offset)
                }
                Shown::Requested => {
                    format!(
                        "A commit of offset {} of {key} had been requested{of} ({by})",
                        from.offset
                    )
                }
                Shown::Given => {
                    format!("Consumers had read {key}{of} up to offset {} ({by})", from.offset - 1)
                }
                Shown::Nothing => format!("No offset of {key} had been committed{of}"),
            };
            format!(
                "{known}. The consumer that was assigned the partition next began at offset {first} in {}{around}, and so skipped {}.",
                ctx.op(*row),
                ctx.placed(id, slot, Some(offset)),
            )
        },
    )
}
