//! # What it is
//! A member of a share group receives a record whose acceptance or rejection had been confirmed (KIP-932).
//!
//! # How it is found
//! From the logs of verifiable share consumers, one case for each such delivery. One to another member is sound only if both are known to
//! be of one group, and that member's acknowledgement is confirmed too: it may have printed late a record whose lock it had lost.
//!
//! A recorded run shows more, and so demands more: a broker confirms any acknowledgement below the group's start offset. The record must
//! have been acquired after the confirmation, by the time or by its delivery count (`perjury_spec::share`).

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::excuses::excuse::{Excuse, Need};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::share_groups::{self, late_delivery};
use perjury_model::values::Claim;
use perjury_model::values::printed::{Remark, Shared};
use perjury_report::catalogue::files;
use perjury_spec::share::Breach;
use rustc_hash::{FxHashMap, FxHashSet};

pub(crate) const RULE: Rule = Rule {
    entry: &files::REDELIVERY_AFTER_ACKNOWLEDGEMENT,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |history| history.is_printed() || history.has_deliveries(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const OTHER_GROUP: &str =
    "The logs name no groups, and each share group receives every record (KIP-932).";

/// Who settled a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Settler {
    Member(u32),
    /// Nothing for all members whose group is not stated.
    Group(Option<usize>),
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    if ctx.history.has_deliveries() { recorded(ctx) } else { printed(ctx) }
}

fn recorded<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (share_groups::Shared { key, offset, .. }, breach, excuse) in share_groups::breaches(ctx) {
        let Breach::Redelivered(first, again) = breach else { continue };
        let Some((confirmed, _)) = first.answer.and_then(|answer| answer.ended) else { continue };
        let rows = [first.row, confirmed, again.row];
        tally.add(
            Case::new(again.row, ctx.key_named(key), &rows).offset(Some(offset)).excuse(excuse),
            (key, offset, rows),
        );
    }
    tally.told(
        move |(key, offset, rows @ [_, confirmed, again])| {
            Description::of_partition(key, Some(offset)).also([rows[0]]).between(confirmed, again)
        },
        move |(key, offset, [_, confirmed, again]), _| {
            format!(
                "The broker confirmed {} of offset {offset} of {key}, and {} received that record again.",
                ctx.op(confirmed),
                ctx.op(again)
            )
        },
    )
}

fn printed<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let remarks = &ctx.history.printed.remarks;
    let mut settled: FxHashMap<(&str, i64, Settler), (usize, &Shared)> = FxHashMap::default();
    let mut refused = FxHashSet::default();
    for (row, remark) in remarks {
        match remark {
            Remark::ShareSettled(one) => {
                for by in [Settler::Member(one.member), Settler::Group(one.group)] {
                    one.offsets.iter().for_each(|at| {
                        _ = settled.entry((&one.key, *at, by)).or_insert((*row, one))
                    });
                }
            }
            Remark::ShareRefused(one) => {
                refused.extend(one.offsets.iter().map(|at| (&one.key, *at, one.member)))
            }
            _ => {}
        }
    }
    let mut tally = Tally::new();
    for (row, remark) in remarks {
        let Remark::SharePoll(poll) = remark else { continue };
        for offset in &poll.offsets {
            let by = |settler: Settler| settled.get(&(&*poll.key, *offset, settler)).copied();
            let (own, of_group) =
                (by(Settler::Member(poll.member)), by(Settler::Group(poll.group)));
            let Some(first) = own.into_iter().chain(of_group).find(|(at, _)| at < row) else {
                continue;
            };
            let excuse = match poll.group {
                _ if first.1.member == poll.member => None,
                _ if refused.contains(&(&poll.key, *offset, poll.member)) => Some(late_delivery()),
                None => Some(Excuse::unless(Need::Roles, OTHER_GROUP)),
                Some(_) if own.is_some() || ctx.history.claims.states(Claim::OneClock) => None,
                Some(_) => Some(late_delivery().needing(Claim::OneClock)),
            };
            tally.add(
                Case::new(*row, ctx.key_named(&poll.key), &[first.0, *row])
                    .offset(Some(*offset))
                    .excuse(excuse),
                (first, *row, poll, *offset),
            );
        }
    }
    tally.told(
        move |((confirmed, _), row, Shared { key, .. }, offset)| {
            Description::of_partition(key, Some(offset)).between(confirmed, row)
        },
        move |((_, first), _, Shared { key, file, member, .. }, offset), _| {
            let who = if first.member == *member {
                "the same member".into()
            } else {
                format!("another member in {file}")
            };
            format!(
                "The broker confirmed the acknowledgement of offset {offset} of {key} in {}, and then delivered it to {who}.",
                first.file
            )
        },
    )
}
