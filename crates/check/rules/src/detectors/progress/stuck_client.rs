//! # What it is
//! A send, poll or transaction stayed open for longer than the budget `stuck_ms`, or else than 60 s.
//!
//! # How it is found
//! From each invocation to its completion or the end of the history, without the recorder's stalls.

use super::durations::ns;
use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::rows::Op;
use perjury_model::values::Kind;
use perjury_report::catalogue::availability;
use perjury_report::words::{self, duration};

pub(crate) const RULE: Rule = Rule {
    entry: &availability::STUCK_CLIENT,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let limit = ns(ctx.promises.budgets.stuck_ms.unwrap_or(60_000));
    let mut tally = Tally::new();
    for i in ctx.history.client_ops(Op::has_data, |kind| kind == Kind::Invoke) {
        let ended = ctx.history.pair(i);
        let until = ended.and_then(|j| ctx.history.time(j)).or(ctx.around.end);
        let (Some(from), Some(until)) = (ctx.history.time(i), until) else { continue };
        if until.saturating_sub(from) <= limit {
            continue;
        }
        let took = ctx.around.between(from, until);
        if took > limit {
            tally.add(Case::new(i, None, &[i]).weight(-took), (i, ended, took));
        }
    }
    tally.told(
        move |(i, ended, took)| Description::default().breach(ended.unwrap_or(i)).lasting(took),
        move |(i, ended, took), _| {
            let end = if ended.is_some() { "took" } else { "never returned; it was open for" };
            format!("{} {end} {}.", words::capital(&ctx.op(i)), duration(took))
        },
    )
}
