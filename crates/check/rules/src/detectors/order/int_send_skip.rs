//! # What it is
//! Two consecutive sends of one operation to a key are more than one index apart in the version order.
//!
//! # How it is found
//! The walk compares neighbours of the sends of one operation.

use super::jumps;
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_report::catalogue::order;

pub(crate) const RULE: Rule = Rule {
    entry: &order::INT_SEND_SKIP,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    jumps::sends(ctx, &ctx.walk.int_send_skip)
}
