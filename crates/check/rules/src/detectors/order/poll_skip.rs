//! # What it is
//! The first record that a process polls of a key is more than one index above the last record of its last ok poll of
//! that key.
//!
//! # How it is found
//! The walk remembers for each process and key the last ok operation that polled it. A completed assign or subscribe keeps
//! only the keys that it lists. A case is sound if a place lies strictly between the two offsets and neither a seek nor a
//! rebalance moved the consumer meanwhile. After a seek its target offset counts (see `seeks`).

use super::{jumps, seeks};
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_report::catalogue::order;
use std::cmp::Ordering;

pub(crate) const RULE: Rule = Rule {
    entry: &order::POLL_SKIP,
    detect,
    premises: &[Premise::Polls, Premise::Positions, Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Position,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::Keeps(Claim::AllSeeks),
        Definite::NothingRemoved,
        Definite::NoGroups,
    ]),
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    jumps::polls(ctx, &ctx.walk.poll_skip).before(seeks::astray(ctx, Ordering::Greater))
}
