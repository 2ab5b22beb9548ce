//! # What it is
//! A poll returned records on both sides of an offset and nothing there; an operation that was invoked after that poll had ended read a
//! value at that offset.
//!
//! # How it is found
//! From the gaps that one poll response shows (see `facts::passed_over`), for values that were neither read nor acknowledged before that
//! poll.

use super::gaps;
use super::{Cases, Clock, Confirmation, Damage, Premise, Promise, Prover, Rule, Since};
use crate::catalogue::durability;
use crate::facts::Context;
use crate::facts::passed_over::{Class, Passed};
use crate::words::capital;

pub(super) const RULE: Rule = Rule {
    entry: &durability::RESURRECTED_WRITE,
    promises: &[Promise::Durability],
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    faults_since: Since::FirstUse,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    provers: &[Prover::MissedMarker, Prover::Fetch],
    is_exercised: |_| true,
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
