//! # What it is
//! A member of a group was assigned a topic-partition and began to read it below the offset that the group had committed.
//!
//! # How it is found
//! The first record that a member reads after an assignment is checked against the offsets that the group can have committed by
//! then (see `perjury_model::consumers::commits`). A case is a start below all of them, and below the member's own earlier position if it
//! may have resumed from there. Consumers that were moved on purpose are left out. The specification decides each case (see
//! `perjury_model::excuses`).

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::low_offsets::low_start;
use perjury_model::consumers::members::Start;
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_report::catalogue::groups;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::REDELIVERY_OUTSIDE_WINDOW,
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
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let observed = ctx.observed();
    let mut tally = Tally::new();
    for start in &observed.starts {
        let commits = observed.commits.get(&start.at);
        let range = commits.and_then(|c| c.between(start.assigned, start.row));
        let stood = start.stood.unwrap_or(i64::MAX);
        if let Some(range) = range.filter(|range| start.offset < range.low.min(stood)) {
            let excuse = low_start(ctx, start, range);
            tally.add(
                Case::new(start.row, ctx.key_named(&start.at.1), &[range.proof, start.row])
                    .about(About::Offset(start.offset))
                    .excuse(excuse),
                (start, range.low, range.proof),
            );
        }
    }
    tally.told(
        move |(start, _, proof)| {
            Description::of_partition(&start.at.1, Some(start.offset))
                .between(proof, start.row)
                .fault_at(ctx, start.row)
        },
        move |(start, low, proof), around| {
            let Start { at: (group, key), row, offset, .. } = start;
            format!(
                "Offset {low} of {key} was committed{} ({}). The consumer that was assigned the partition next began at offset {offset} \
                 in {}{around}.",
                shared::of_group(group),
                ctx.op(proof),
                ctx.op(*row),
            )
        },
    )
}
