//! # What it is
//! An election took longer than the budget `election_ms`, or else than 10 s.
//!
//! # How it is found
//! From what the cluster reported after each fault.

use super::durations::ns;
use super::{Case, Cases, Clock, Confirmation, Damage, Description, Promise, Rule, Since, Tally};
use crate::catalogue::availability;
use crate::facts::Context;
use crate::facts::availability::election_ms;
use crate::words::duration;

pub(super) const RULE: Rule = Rule {
    entry: &availability::SLOW_ELECTION,
    promises: &[Promise::RecoveryTime],
    detect,
    premises: &[],
    clock: Clock::None,
    faults_since: Since::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    provers: &[],
    is_exercised: |_| true,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for fault in ctx.model.faults.timeline().iter().filter(|_| !ctx.is_time_reversed) {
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
