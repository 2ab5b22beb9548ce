//! # What it is
//! The process of the tested clients ended inside their library.
//!
//! # How it is found
//! From the last output of the driver (see `observations::witness`). One that ends in any other way leaves the run unknown.

use super::{Case, Cases, Clock, Confirmation, Damage, Promise, Rule, Scope, Since, Tally};
use crate::catalogue::clients;
use crate::facts::Context;

pub(super) const RULE: Rule = Rule {
    entry: &clients::CLIENT_CRASH,
    promises: &[Promise::Recovery],
    detect,
    premises: &[],
    clock: Clock::None,
    faults_since: Since::Operations,
    scope: Scope::Partition,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    provers: &[],
    is_exercised: |has| has.history.driven_library().is_some(),
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new(ctx, RULE);
    for crash in &ctx.around.witnessed.crashes {
        tally.add(Case::new(ctx.at(crash.row, None), &[crash.row]), crash);
    }
    tally.told(|crash| {
        let library = ctx.history.driven_library().unwrap_or("the library");
        ctx.note(
            None,
            None,
            [crash.row],
            format!("The process ended inside {library} with \"{}\".", crash.message),
        )
    })
}
