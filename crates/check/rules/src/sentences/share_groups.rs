//! What became of the records of a share group, in words.

use crate::context::Context;
use perjury_model::share_groups::{Shared, breaches, limits, records, sends};
use perjury_report::words;
use perjury_spec::share::{Acknowledged, State};

/// How many records had a breach that something may explain.
fn unjudged(ctx: &Context<'_>) -> u64 {
    let mut all = Vec::from_iter(
        breaches(ctx).filter(|(.., excuse)| excuse.is_some()).map(|(one, ..)| (one.id, one.offset)),
    );
    all.dedup();
    all.len() as u64
}

/// The fates in a sentence, and why they are not all known.
pub fn account(ctx: &Context<'_>) -> (String, Option<String>) {
    let (sent, unjudged, limits) = (sends(ctx).count() as u64, unjudged(ctx), limits(ctx));
    let [mut accepted, mut rejected, mut at_limit, mut passed, mut repeated] = [0u64; 5];
    for Shared { record, .. } in records(ctx) {
        repeated += u64::from(record.deliveries.len() > 1);
        match record.state(limits) {
            State::Settled(Acknowledged::Accept) => accepted += 1,
            State::Settled(_) => rejected += 1,
            State::AtLimit => at_limit += 1,
            State::Passed => passed += 1,
            State::Open => {}
        }
    }
    let done = [accepted, rejected, at_limit, passed];
    let (open, [accepted, rejected, at_limit, passed]) =
        (sent - done.iter().sum::<u64>(), done.map(words::count));
    let mut told = format!(
        "Of {} records the share group accepted {accepted}, rejected {rejected} and passed over {passed}; {at_limit} reached the delivery limit. \
         It received {} more than once.",
        words::count(sent),
        words::count(repeated)
    );
    if unjudged > 0 {
        let count = words::counted(unjudged, "record", "records");
        told += &format!(
            " {count} could not be judged, since a fault, an expired lock or retention may explain what members saw."
        );
    }
    let why = match open {
        _ if sent == 0 => Some("No send was acknowledged with an offset, so it is unknown what the share group had to receive.".into()),
        0 => None,
        _ => Some(format!("The share group was not done with {} when the run ended.", words::counted(open, "record", "records"))),
    };
    (told, why)
}
