//! # What it is
//! Two members of a share group hold one record within its lock (KIP-932).
//!
//! # How it is found
//! By the states of each record (`perjury_spec::share`): one case for each delivery that returns before the member with the previous one
//! has begun to acknowledge it, if no lock can have expired: it came too soon for that, or it has the same count, or the broker confirmed
//! that one member still held the record after the other had settled it.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::share_groups::{self, Shared};
use perjury_report::catalogue::share;
use perjury_spec::share::Breach;

pub(crate) const RULE: Rule = Rule {
    entry: &share::DOUBLE_ACQUISITION,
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
        let Breach::HeldTwice(first, second) = breach else { continue };
        let rows = [sent, first.row, second.row];
        tally.add(
            Case::new(second.row, ctx.key_named(key), &rows).offset(Some(offset)).excuse(excuse),
            (key, offset, rows),
        );
    }
    tally.told(
        move |(key, offset, rows @ [_, first, second])| {
            Description::of_partition(key, Some(offset)).also([rows[0]]).between(first, second)
        },
        move |(key, offset, [_, first, second]), _| {
            format!(
                "Two members held offset {offset} of {key} at once, from {} and {}, before its lock could expire.",
                ctx.op(first),
                ctx.op(second)
            )
        },
    )
}
