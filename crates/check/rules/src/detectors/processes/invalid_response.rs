//! # What it is
//! A broker sent a response that breaks Kafka's protocol.
//!
//! # How it is found
//! The proxy checks each response, and records the invalid ones. `perjury_model::rows::Witnessed` sets aside those that a fault explains.

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::values::responses::{Defect, InvalidResponse};
use perjury_report::catalogue::brokers;
use perjury_report::words;

pub(crate) const RULE: Rule = Rule {
    entry: &brokers::INVALID_RESPONSE,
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
    for one in &ctx.around.witnessed.invalid_responses {
        let key = one.response.key.as_deref().and_then(|name| ctx.key_named(name));
        // An offset that was acknowledged twice may follow from a cause that was proved for the record at that offset.
        let about = match (one.response.defect, one.response.offsets.first()) {
            (Defect::OverlappingOffsets, Some([first, _])) => About::Offset(*first),
            _ => About::Place,
        };
        tally.add(Case::new(one.row, key, &[one.row]).about(about), one);
    }
    tally.told(
        move |one| {
            let InvalidResponse { key, offsets, .. } = &one.response;
            let offset = offsets.first().map(|[first, _]| *first);
            Description { partition: key.clone(), offset, ..Description::default() }.breach(one.row)
        },
        move |one, _| {
            let count = one.response.count;
            let more = match count {
                0 | 1 => String::new(),
                _ => format!(" So did {}.", words::counted(count - 1, "later one", "later ones")),
            };
            format!("{}.{more}", words::capital(&one.response.to_string()))
        },
    )
}
