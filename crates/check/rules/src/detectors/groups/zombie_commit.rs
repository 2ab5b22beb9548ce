//! # What it is
//! A member of a group committed an offset of a topic-partition that the group had assigned to another member in a later
//! generation, and the commit was accepted.
//!
//! # How it is found
//! Each ok commit that records its generation (or the member's epoch) is checked against the assignments. A case is a commit
//! invoked after another member had been assigned the topic-partition in a higher generation of the same life of the group. A commit that overlaps the
//! rebalance is not a case. A case is not sound if the member had given the topic-partition up in an earlier generation than
//! that of its commit: with KIP-848 that may still be its epoch.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::expiry::was_removed;
use perjury_model::consumers::observed::Accepted;
use perjury_model::consumers::ownership::{Assignment, Claim};
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::rows::{Recorder, moves};
use perjury_report::catalogue::groups;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::ZOMBIE_COMMIT,
    detect,
    premises: &[Premise::Positions, Premise::Logs],
    clock: Clock::Operations,
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const OWN_EPOCH: &str = "The member had released the partition and moved on to a later epoch. Each member has its own epoch, and the \
                         coordinator checks only that, not who owns the partition (KIP-848).";

/// Whether the member had released the topic-partition before the generation of its commit. Perjury's recorders never make such
/// commits.
fn had_given_up(ctx: &Context<'_>, claim: &Accepted, own: Option<&Assignment>) -> bool {
    let history = ctx.history;
    let gives_up = |row: usize| {
        history.process(row) == history.process(claim.row)
            && moves(history, row).iter().any(|one| {
                !one.assigned && one.is_about(&claim.at.1) && one.generation < claim.generation
            })
    };
    history.recorder != Recorder::Perjury
        && own.is_some_and(|own| {
            own.generation < claim.generation && (own.row + 1..claim.invoked).any(gives_up)
        })
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let observed = ctx.observed();
    let mut tally = Tally::new();
    for claim in &observed.accepted {
        let Accepted { at: (group, key), member, invoked, .. } = claim;
        // Generation -1 is used to commit for a group without members.
        let Some(generation) = claim.generation.filter(|own| *own >= 0) else { continue };
        let claimed = Claim { group, key, member, generation, invoked: *invoked };
        let by = observed.ownership.replacement_of(claimed);
        // A group that was removed begins with generation 1 again.
        let by = by.filter(|by| !was_removed(ctx, &claim.at, by.row, claim.invoked));
        if let Some(by) = by {
            let excuse = had_given_up(ctx, claim, observed.ownership.basis_of(claimed))
                .then(|| Excuse::unspecified(OWN_EPOCH, Event::Clients));
            tally.add(
                Case::new(claim.row, ctx.key_named(key), &[by.row, claim.row]).excuse(excuse),
                (claim, by),
            );
        }
    }
    tally.told(
        move |(claim, by)| {
            Description::of_partition(&claim.at.1, Some(claim.offset))
                .between(by.row, claim.row)
                .fault_at(ctx, claim.row)
        },
        move |(claim, by), around| {
            let Accepted { at: (group, key), member, generation, row, offset, .. } = claim;
            let generation = generation.unwrap_or_default();
            format!(
                "{key} was given to member {}{} in generation {}, as {} shows; {}, invoked afterwards by member {member} of \
                 generation {generation}, was accepted and committed offset {offset}{around}.",
                by.member,
                shared::of_group(group),
                by.generation.unwrap_or_default(),
                ctx.op(by.row),
                ctx.op(*row),
            )
        },
    )
}
