//! # What it is
//! A share group delivers a record that has used up its deliveries (KIP-932).
//!
//! # How it is found
//! By the states of each record (`perjury_spec::share`): one case for each record with a delivery count above the limit, or with a delivery
//! after as many confirmed releases as the limit.

use super::{
    Case, Cases, Clock, Confirmation, Damage, Description, Premise, Promise, Rule, Since, Tally,
};
use crate::facts::Context;
use crate::facts::sharing::{self, Shared};
use perjury_report::catalogue::share;
use perjury_spec::share::Breach;

pub(super) const RULE: Rule = Rule {
    entry: &share::EXCESS_DELIVERY,
    promises: &[Promise::ShareDelivery],
    detect,
    premises: &[Premise::Polls, Premise::Logs],
    clock: Clock::None,
    faults_since: Since::FirstUse,
    applies_to: |history| history.has_deliveries(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    provers: &[],
    is_exercised: |has| has.has_share_poll(),
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (Shared { key, offset, sent, .. }, breach, excuse) in sharing::breaches(ctx) {
        let Breach::BeyondLimit(one) = breach else { continue };
        tally.add(
            Case::new(one.row, ctx.key_named(key), &[sent, one.row])
                .offset(Some(offset))
                .excuse(excuse),
            (key, offset, sent, one),
        );
    }
    tally.told(move |(key, offset, sent, one)| Description::of_partition(key, Some(offset)).send(sent).breach(one.row), move |(key, offset, _, one), _| {
        let (limit, poll) = (sharing::limits(ctx).deliveries, ctx.op(one.row));
        format!("Offset {offset} of {key} had used up its deliveries (group.share.delivery.count.limit={limit}), and {poll} received it again with the count {}.", one.count)})
}
