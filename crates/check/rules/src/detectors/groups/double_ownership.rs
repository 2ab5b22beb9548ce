//! # What it is
//! Within one generation of a group, a topic-partition was assigned to two members; or a member keeps reading it long after a later
//! generation assigned it to another.
//!
//! # How it is found
//! Each assignment has the group's generation (or epoch). A case is a topic-partition with two different members in one generation of one life of the group, unless
//! it had been revoked from the first or the group may have been removed. A member that was cut off may briefly believe that it owns what a
//! *later* generation assigned to another. That is normal: its commits are rejected, and it gives up by itself when its session ends, which
//! is when the group reassigns its partitions. So a second kind of case, one for each such assignment, is a poll by the former owner that
//! was invoked more than 3 s after the assignment and returned records, with no revocation before it.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::expiry::was_removed;
use perjury_model::consumers::ownership::Assignment;
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::rows::{Op, Recorder, moves, unsettles};
use perjury_report::catalogue::groups;
use std::collections::BTreeSet;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::DOUBLE_OWNERSHIP,
    detect,
    premises: &[Premise::Positions, Premise::Logs],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (mut tally, mut counted) = (Tally::new(), BTreeSet::new());
    for [first, second] in ctx.observed().ownership.assigned_twice() {
        if !has_left(ctx, first, second.row) && counted.insert((first.row, &first.key)) {
            let rows = [first.row, second.row];
            let case = Case::new(second.row, ctx.key_named(&second.key), &rows);
            tally.add(case, (first, second, second.generation.unwrap_or_default()));
        }
    }
    let found = tally.told(
        move |(one, other, _)| {
            Description::of_partition(&one.key, None)
                .between(one.row, other.row)
                .fault_at(ctx, other.row)
        },
        move |(one, other, generation), around| {
            format!(
                "Within generation {generation}, {} was assigned both to member {} ({}) and to member {} ({}){}{around}.",
                one.key,
                one.member,
                ctx.op(one.row),
                other.member,
                ctx.op(other.row),
                shared::of_group(&one.group),
            )
        },
    );
    found.before(overlapping(ctx))
}

/// Whether the topic-partition had been taken from its owner by then, or the group had been removed: the next group with its name begins
/// with generation 1 again.
fn has_left(ctx: &Context<'_>, owner: &Assignment, by: usize) -> bool {
    if was_removed(ctx, &(owner.group.clone(), owner.key.clone()), owner.row, by) {
        return true;
    }
    let process = ctx.history.process(owner.row);
    let rows = (owner.row + 1..by).filter(|row| ctx.history.process(*row) == process);
    // A static member that is restarted gets a new member id within the same generation (KIP-345). Perjury's recorders keep its name.
    let is_foreign = ctx.history.recorder != Recorder::Perjury;
    let ends = |op: Op| is_foreign && (op == Op::Crash || unsettles(op, None));
    rows.into_iter().any(|row| {
        ends(ctx.history.op(row))
            || moves(ctx.history, row).iter().any(|one| !one.assigned && one.is_about(&owner.key))
    })
}

/// Members that kept reading what had been assigned to another.
fn overlapping<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let observed = ctx.observed();
    let mut tally = Tally::new();
    let mut found = BTreeSet::new();
    for overlap in &observed.overlaps {
        if found.insert((overlap.assignment, &overlap.member)) {
            tally.add(
                Case::new(
                    overlap.row,
                    ctx.key_named(&observed.ownership.assignments()[overlap.assignment].key),
                    &[overlap.row],
                ),
                overlap,
            );
        }
    }
    tally.told(
        move |overlap| {
            let given = &observed.ownership.assignments()[overlap.assignment];
            Description::of_partition(&given.key, None)
                .between(given.row, overlap.row)
                .fault_at(ctx, overlap.row)
        },
        move |overlap, around| {
            let given = &observed.ownership.assignments()[overlap.assignment];
            format!(
                "{} was assigned to member {} in generation {} ({}); {}, more than 3 s later, returned records of it to \
                 member {}, which had it from generation {} and was not told otherwise{around}.",
                given.key,
                given.member,
                given.generation.unwrap_or_default(),
                ctx.op(given.row),
                ctx.op(overlap.row),
                overlap.member,
                overlap.generation,
            )
        },
    )
}
