//! # What it is
//! Within a poll of a share consumer the offsets of a partition do not increase (KIP-932).
//!
//! # How it is found
//! From recorded polls, and from the logs of verifiable share consumers. One case for each step back.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::printed::Remark;
use perjury_report::catalogue::files;

pub(crate) const RULE: Rule = Rule {
    entry: &files::NONMONOTONIC_SHARE_POLL,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |history| history.is_printed() || history.has_deliveries(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let printed = ctx.history.printed.remarks.iter().filter_map(|(row, remark)| match remark {
        Remark::SharePoll(poll) => Some((*row, &poll.key, &poll.offsets, Some(&poll.file))),
        _ => None,
    });
    let partitions = ctx.history.deliveries.partitions.iter();
    let recorded = partitions.flat_map(|(key, own)| {
        own.polls.iter().map(move |(row, offsets)| (*row, key, offsets, None))
    });
    for (row, key, offsets, file) in printed.chain(recorded) {
        for [before, next] in offsets.array_windows().filter(|[before, next]| next <= before) {
            tally.add(
                Case::new(row, ctx.key_named(key), &[row]).offset(Some(*next)),
                (row, key, file, before, next),
            );
        }
    }
    tally.told(
        move |(row, key, _, _, next)| Description::of_partition(key, Some(*next)).breach(row),
        move |(row, key, file, before, next), _| {
            let poll = file.map_or_else(|| ctx.op(row), |file| format!("one poll in {file}"));
            format!("Within {poll}, offset {before} of {key} was followed by offset {next}.")
        },
    )
}
