//! # What it is
//! A share group delivers a record that has used up its deliveries, or does not count a delivery (KIP-932).
//!
//! # How it is found
//! By the states of each record (`perjury_spec::share`): one case for each record with a delivery count above the limit, with a delivery
//! after as many confirmed releases as the limit, or with a count that did not rise after a confirmed release.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::share_groups::{self, Shared};
use perjury_report::catalogue::share;
use perjury_spec::share::Breach;

pub(crate) const RULE: Rule = Rule {
    entry: &share::EXCESS_DELIVERY,
    detect,
    premises: &[Premise::Polls, Premise::Logs],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |history| history.has_deliveries(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (Shared { key, offset, sent, .. }, breach, excuse) in share_groups::breaches(ctx) {
        let (released, one) = match breach {
            Breach::BeyondLimit(one) => (None, one),
            Breach::Uncounted(released, one) => (Some(released), one),
            _ => continue,
        };
        let confirmed = released.and_then(|own| Some((own.answer?.ended?.0, own.count)));
        let rows = [confirmed.map_or(sent, |(row, _)| row), one.row];
        tally.add(
            Case::new(one.row, ctx.key_named(key), &rows).offset(Some(offset)).excuse(excuse),
            (key, offset, rows, confirmed.map(|(_, count)| count), one.count),
        );
    }
    tally.told(
        move |(key, offset, [first, poll], released, _)| {
            let case = Description::of_partition(key, Some(offset));
            if released.is_some() { case.promise(first) } else { case.send(first) }.breach(poll)
        },
        move |(key, offset, [first, poll], released, count), _| {
            let (limit, poll) = (share_groups::limits(ctx).deliveries, ctx.op(poll));
            let before = match released {
                Some(own) => format!("was released by {} with the delivery count {own}", ctx.op(first)),
                None => format!("had used up its deliveries (group.share.delivery.count.limit={limit})"),
            };
            format!("Offset {offset} of {key} {before}, and {poll} received it again with the count {count}.")
        },
    )
}
