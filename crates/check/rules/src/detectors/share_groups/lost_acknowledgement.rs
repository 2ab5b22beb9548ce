//! # What it is
//! A share consumer's acknowledgement fails, and its application is not told (KafkaShareConsumer).
//!
//! # How it is found
//! One case for each record whose acceptance or rejection was committed with neither a confirmation nor an error, and which is then
//! delivered again.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::share_groups::{self, Shared};
use perjury_report::catalogue::share;
use perjury_spec::share::{Delivery, Record, Reply};

pub(crate) const RULE: Rule = Rule {
    entry: &share::LOST_ACKNOWLEDGEMENT,
    detect,
    premises: &[Premise::Logs],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |history| history.has_deliveries(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for Shared { key, offset, record: Record { deliveries, .. }, .. } in share_groups::records(ctx)
    {
        let unreported = |one: &Delivery| {
            Some((
                one.row,
                one.settling().filter(|answer| answer.reply == Reply::Unreported)?.ended?.0,
            ))
        };
        if let Some((first, ended)) = deliveries.iter().find_map(unreported)
            && let Some(again) = deliveries.iter().find(|one| one.row > ended)
        {
            let rows = [first, ended, again.row];
            let case = Case::new(again.row, ctx.key_named(key), &rows).offset(Some(offset));
            tally.add(case, (key, offset, rows));
        }
    }
    tally.told(
        move |(key, offset, rows @ [_, ended, again])| {
            Description::of_partition(key, Some(offset)).also([rows[0]]).between(ended, again)
        },
        move |(key, offset, [_, ended, again]), _| {
            let (ended, again) = (ctx.op(ended), ctx.op(again));
            format!("The client reported no outcome for offset {offset} of {key} in {ended}, and {again} received that record again.")
        },
    )
}
