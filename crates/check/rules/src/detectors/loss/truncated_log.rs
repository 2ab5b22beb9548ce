//! # What it is
//! An ok operation read a value at an offset; a poll that was invoked afterwards returned records on both sides of that offset and nothing
//! there, and no later ok operation read it again.
//!
//! # How it is found
//! From the gaps in one poll response (see `perjury_model::fates::passed_over`). Records on both sides rule out retention and DeleteRecords, which remove
//! only from the start. On compacted topics, only records that cannot legally be gone are checked.

use super::gaps;
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::passed_over::{Class, Passed};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_report::catalogue::durability;
use perjury_report::words::capital;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::TRUNCATED_LOG,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    gaps::found(ctx, Class::Truncated, sentence)
}

fn sentence(ctx: &Context<'_>, case: &Passed) -> String {
    format!(
        "{} was read by {}, but {}, invoked afterwards, skipped its offset, and nobody read it again",
        capital(&ctx.placed(case.key, case.slot, None)),
        ctx.op(case.proof),
        ctx.op(case.poll),
    )
}
