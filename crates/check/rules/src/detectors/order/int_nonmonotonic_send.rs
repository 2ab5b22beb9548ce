//! # What it is
//! Of two consecutive sends of one operation to a key, the second is not above the first in the version order.
//!
//! # How it is found
//! The walk compares adjacent sends of one operation, whatever its outcome. A case is sound if the acknowledged offsets show it,
//! or if every offset of the later value is at or below every offset of the earlier. Without idempotence the earlier one must have
//! been acknowledged. If acknowledgements are not durable, both must have been read at their acknowledged offsets. For a
//! duplicated record, the first copy counts.

use super::jumps;
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_report::catalogue::order;

pub(crate) const RULE: Rule = Rule {
    entry: &order::INT_NONMONOTONIC_SEND,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Misplaced,
    definite: Some(&[Definite::Keeps(Claim::AllFaults), Definite::OwnValue, Definite::OneCopy]),
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    jumps::sends(ctx, &ctx.walk.int_send_back)
}
