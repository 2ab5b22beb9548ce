//! # What it is
//! A batch in a dump begins at or below the last offset of the one before it.
//!
//! # How it is found
//! One case for each such pair of neighbours in a replica's dump. The reader has told apart the dumps that were appended to one another.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_report::catalogue::files;

pub(crate) const RULE: Rule = Rule {
    entry: &files::NONMONOTONIC_LOG,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |history| history.is_printed(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for pair @ [(_, before), (row, next)] in
        ctx.history.printed.dumps.iter().flat_map(|dump| dump.array_windows())
    {
        if next.first <= before.last {
            tally.add(
                Case::new(*row, ctx.key_named(&next.key), &[*row]).offset(Some(next.first)),
                pair,
            );
        }
    }
    tally.told(
        move |[(first, _), (second, next)]| {
            Description::of_partition(&next.key, Some(next.first)).between(*first, *second)
        },
        move |[(_, before), (_, next)], _| {
            format!(
                "In {}, the batch that ends at offset {} of {} is followed by one that begins at offset {}.",
                next.file, before.last, next.key, next.first
            )
        },
    )
}
