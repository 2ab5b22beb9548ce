//! # What it is
//! A member of a group committed an offset of a topic-partition that the group had given to another member in a later
//! generation, and the commit was accepted.
//!
//! # How it is found
//! Each commit that is ok and names its generation (or the member's epoch) is held against the assignments: a case is one
//! that was invoked after another member had been given the topic-partition in a higher generation. A commit of the
//! member's own that overlaps the rebalance is none.

use super::Found;
use crate::facts::Context;
use crate::facts::expiry::was_removed;
use crate::facts::observed::{Assignment, Claim};
use crate::facts::tally::Tally;
use std::collections::BTreeMap;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let observed = ctx.observed();
    let mut given: BTreeMap<(&str, &str), Vec<&Assignment>> = BTreeMap::new();
    for assignment in &observed.assignments {
        given.entry((&assignment.group, &assignment.key)).or_default().push(assignment);
    }
    let mut tally = Tally::new(ctx.options.examples_max);
    for claim in &observed.claims {
        let (group, key) = &claim.at;
        let given = given.get(&(group.as_str(), key.as_str())).into_iter().flatten();
        let replaced = |a: &&&Assignment| {
            a.row < claim.invoked
                && a.member != claim.member
                // -1 is that of whoever commits for a group that has no members.
                && claim.generation >= Some(0)
                && a.generation > claim.generation
        };
        // A group that was removed begins with generation 1 again.
        let by = given.copied().find(|a| replaced(&a));
        let by = by.filter(|by| !was_removed(ctx, &claim.at, by.row, claim.invoked));
        if let Some(by) = by {
            tally.add(true, 0, ctx.at_named(claim.row, key), (claim, by));
        }
    }
    Found::of(tally, |(claim, by)| {
        let Claim { at: (group, key), member, generation, row, offset, .. } = claim;
        let generation = generation.unwrap_or_default();
        let (around, fault) = ctx.fault_around(*row);
        let text = format!(
            "{key} was given to member {}{} in generation {}, as {} shows; {}, invoked afterwards by member {member} of \
             generation {generation}, was accepted and committed offset {offset}{around}.",
            by.member,
            super::of_group(group),
            by.generation.unwrap_or_default(),
            ctx.op(by.row),
            ctx.op(*row),
        );
        let mut example = ctx.note(Some(key), Some(*offset), [by.row, *row], text);
        example.fault = fault;
        example
    })
}
