//! # What it is
//! An election took longer than the budget `election_ms`, or else than 10 s.
//!
//! # How it is found
//! From what the cluster reported after each fault.

use super::durations::ns;
use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::recovery::elections::election_ms;
use perjury_report::catalogue::availability;
use perjury_report::words::duration;

pub(crate) const RULE: Rule = Rule {
    entry: &availability::SLOW_ELECTION,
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
    let mut tally = Tally::new();
    for fault in ctx.cluster.faults.timeline().iter().filter(|_| !ctx.is_time_reversed) {
        let took = ns(election_ms(ctx.around, fault).unwrap_or(0));
        if took > ns(ctx.promises.budgets.election_ms.unwrap_or(10_000)) {
            tally.add(Case::new(0, None, &[]), (fault, took));
        }
    }
    tally.told(
        move |(fault, took)| {
            Description { partition: fault.key.clone(), ..Description::default() }
                .lasting(took)
                .during(Some(fault))
        },
        move |(fault, took), _| {
            format!("After fault {} ({}) the election took {}.", fault.id, fault.f, duration(took))
        },
    )
}
