//! # What it is
//! A share group is done with a record that no member accepted or rejected, and that is below its delivery limit (KIP-932).
//!
//! # How it is found
//! By the states of each acknowledged record below a start offset of the group (`perjury_spec::share`). Deliveries that no member saw count
//! towards the limit, as far as an event can have cost them (`perjury_model::share_groups`).

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::share_groups::{self, Shared};
use perjury_report::catalogue::share;
use perjury_spec::share::Breach;

pub(crate) const RULE: Rule = Rule {
    entry: &share::UNDELIVERED_RECORD,
    detect,
    premises: &[Premise::Polls, Premise::Start, Premise::Logs],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |history| history.has_deliveries(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (one, breach, excuse) in
        share_groups::breaches(ctx).filter(|_| ctx.history.deliveries.limits.is_some())
    {
        let (Breach::Passed, Some((passed, _))) = (breach, one.record.passed) else { continue };
        tally.add(
            Case::new(passed, ctx.key_named(one.key), &[one.sent, passed])
                .offset(Some(one.offset))
                .excuse(excuse),
            (one, passed),
        );
    }
    tally.told(
        move |(Shared { key, offset, sent, record, .. }, passed)| {
            let last = record.deliveries.last().into_iter().flat_map(|one| {
                [Some(one.row), one.answer.and_then(|answer| Some(answer.ended?.0))]
            });
            Description::of_partition(key, Some(offset))
                .send(sent)
                .also(last.flatten().filter(|row| *row < passed))
                .breach(passed)
        },
        move |(Shared { key, offset, sent, record, .. }, _), _| {
            let what = match record.count() {
                0 => "no member ever received it".to_owned(),
                seen => format!(
                    "no member accepted or rejected it, and it had only {seen} of {} deliveries",
                    share_groups::limits(ctx).deliveries
                ),
            };
            format!(
                "The share group is done with offset {offset} of {key}, which {} wrote, although {what}.",
                ctx.op(sent)
            )
        },
    )
}
