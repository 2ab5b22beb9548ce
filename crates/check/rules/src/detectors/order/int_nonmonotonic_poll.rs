//! # What it is
//! Within one operation, a polled record of a key is not above the record polled before it in the version order.
//!
//! # How it is found
//! The walk compares neighbours of the concatenated reads of one operation. Keys in the operation's rebalance log are
//! excused. A case is sound if the second offset is not above the first.

use super::jumps;
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_report::catalogue::order;

pub(crate) const RULE: Rule = Rule {
    entry: &order::INT_NONMONOTONIC_POLL,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Position,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Misplaced,
    definite: Some(&[Definite::Keeps(Claim::AllFaults)]),
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    jumps::polls(ctx, &ctx.walk.int_poll_back)
}
