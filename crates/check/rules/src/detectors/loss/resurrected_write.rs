//! # What it is
//! A poll returned records on both sides of an offset and nothing there; an operation that was invoked after that poll had ended read a
//! value at that offset.
//!
//! # How it is found
//! From the gaps that one poll response shows (see `perjury_model::fates::passed_over`), for values that were neither read nor acknowledged before that
//! poll.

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
    entry: &durability::RESURRECTED_WRITE,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    gaps::found(ctx, Class::Resurrected, sentence)
}

fn sentence(ctx: &Context<'_>, case: &Passed) -> String {
    format!(
        "{} skipped the offset at which {}, invoked afterwards, read {}",
        capital(&ctx.op(case.poll)),
        ctx.op(case.proof),
        ctx.placed(case.key, case.slot, None),
    )
}
