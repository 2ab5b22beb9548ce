//! # What it is
//! After all faults were healed, no send succeeded for longer than the budget `recovery_ms`. Without one the limit is 60 s, unless
//! the history shows its recovery (see `stuck`).
//!
//! # How it is found
//! From the sends that were invoked after the last heal. If none succeeded, there must have been ten.

use super::durations::ns;
use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::recovery::elections::ms;
use perjury_model::recovery::stalls::listed_from;
use perjury_report::catalogue::availability;
use perjury_report::words::{self, duration};

pub(crate) const RULE: Rule = Rule {
    entry: &availability::NEVER_RECOVERED,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const TRIES_MIN: u64 = 10;

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let limit_ms = listed_from(ctx, ctx.promises.budgets.recovery_ms);
    let Some((healed, limit_ms)) = ctx.progress().healed.zip(limit_ms) else {
        return Cases::default();
    };
    let (progress, mut tally) = (ctx.progress(), Tally::new());
    let until = progress.first_ok.or(progress.last_try.filter(|_| progress.tries >= TRIES_MIN));
    let took = until.map_or(0, |until| ctx.around.between(healed, until));
    if ms(took) > ms(ns(limit_ms)) {
        tally.add(Case::new(0, None, &[]), took);
    }
    tally.told(
        move |took| Description::default().lasting(took),
        move |took, _| {
            let (tries, long) = (words::counted(progress.tries, "send", "sends"), duration(took));
            match progress.first_ok {
                Some(_) => format!("After the last heal it took {long} until a send succeeded."),
                None => {
                    format!(
                        "After the last heal {tries} were tried for {long}, and none succeeded."
                    )
                }
            }
        },
    )
}
