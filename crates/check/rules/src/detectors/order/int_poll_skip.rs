//! # What it is
//! Within one operation, two consecutive polled records of a key are more than one index apart in the version order.
//!
//! # How it is found
//! The walk compares neighbours of the concatenated reads of one operation. Keys in the operation's rebalance log are
//! excused. A case is sound if a place lies strictly between the two offsets. A `read_uncommitted` consumer must not skip
//! aborted records either (see `aborted_skips`).

use super::{aborted_skips, jumps};
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_report::catalogue::order;

pub(crate) const RULE: Rule = Rule {
    entry: &order::INT_POLL_SKIP,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Position,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::Keeps(Claim::AllSeeks),
        Definite::NothingRemoved,
    ]),
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    jumps::polls(ctx, &ctx.walk.int_poll_skip).before(aborted_skips::run(ctx))
}
