//! # What it is
//! A consumer received records of a topic-partition that it was not assigned, or that it had paused.
//!
//! # How it is found
//! The model follows what each consumer has (`consumers::assignments`). A case is the first poll that returned records of anything else.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::assignments::{Lack, UnassignedRead, each_unassigned_read};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_report::catalogue::groups;
use perjury_report::words::capital;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::UNASSIGNED_READ,
    detect,
    premises: &[Premise::Positions],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    each_unassigned_read(ctx, &mut |read, excuse| {
        tally.add(Case::new(read.poll, read.key, &[read.proof, read.poll]).excuse(excuse), read);
    });
    tally.told(
        move |UnassignedRead { key, offset, proof, poll, .. }| {
            Description::of_partition(&ctx.key(key), offset)
                .between(proof, poll)
                .in_order_of_rows()
                .fault_at(ctx, poll)
        },
        move |UnassignedRead { key, proof, poll, how, .. }, around| {
            let name = ctx.key(key);
            let how = match how {
                Lack::NotListed => "assigned partitions without",
                Lack::Revoked => "reported the revocation of",
                Lack::NotGiven => "reported an assignment without",
                Lack::Paused => "paused",
            };
            let reader = if proof == poll {
                "yet it".into()
            } else {
                format!("afterwards {}", ctx.op(poll))
            };
            format!(
                "{} {how} {name}; {reader} returned records of that partition{around}.",
                capital(&ctx.op(proof))
            )
        },
    )
}
