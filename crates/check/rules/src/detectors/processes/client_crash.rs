//! # What it is
//! The process of the tested clients ended inside their library.
//!
//! # How it is found
//! From the last output of the driver, or from the thread in which librdkafka got a signal (see `perjury_model::rows::Witnessed`). A process
//! that ends in any other way leaves the run unknown.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_report::catalogue::clients;
use perjury_report::catalogue::published::LIBRDKAFKA;

pub(crate) const RULE: Rule = Rule {
    entry: &clients::CLIENT_CRASH,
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
    for crash in &ctx.around.witnessed.crashes {
        tally.add(Case::new(crash.row, None, &[crash.row]), crash);
    }
    tally.told(
        move |crash| Description::default().breach(crash.row),
        move |crash, _| {
            let driven = ctx.history.driven_library().unwrap_or("the library");
            let library = if crash.is_librdkafka { LIBRDKAFKA } else { driven };
            let last = crash.last_response.iter().map(|last| format!(" {}", last.sentence()));
            let ended = format!("The process ended inside {library} with \"{}\".", crash.message);
            [ended].into_iter().chain(last).collect()
        },
    )
}
