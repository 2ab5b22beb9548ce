//! # What it is
//! The promises of a share group (KIP-932): within a poll the offsets of a partition increase, and a record does not come again once its
//! acceptance or rejection is confirmed.
//!
//! # How it is found
//! From the logs of verifiable share consumers. One case for each step back within a poll, and one for each delivery after a confirmed
//! acknowledgement. A delivery to another member is sound only if both are known to be of one group, and that member's acknowledgement is
//! confirmed too: it may have printed late a record whose lock it had lost.

use super::Found;
use crate::facts::Context;
use crate::facts::excuse::{Excuse, Need};
use crate::facts::suspicions::outside::late_delivery;
use crate::facts::tally::Tally;
use perjury_history::Claim;
use perjury_history::printed::{Remark, Shared};
use rustc_hash::{FxHashMap, FxHashSet};

const OTHER_GROUP: &str =
    "The logs name no groups, and each share group receives every record (KIP-932).";

pub(super) fn steps_back(ctx: &Context<'_>) -> Found {
    let mut tally = Tally::new(ctx.options.examples_max);
    for (row, remark) in &ctx.history.printed.remarks {
        let Remark::SharePoll(poll) = remark else { continue };
        for [before, next] in poll.offsets.array_windows().filter(|[before, next]| next <= before) {
            tally.add_at(
                None,
                0,
                (ctx.at_named(*row, &poll.key), Some(*next)),
                (*row, poll, before, next),
            );
        }
    }
    Found::of(tally, |(row, Shared { key, file, .. }, before, next)| {
        let text = format!(
            "Within one poll in {file}, offset {before} of {key} was followed by offset {next}."
        );
        ctx.note(Some(key), Some(*next), [row], text)
    })
}

/// Who settled a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Settler {
    Member(u32),
    /// Nothing for all members whose group is not stated.
    Group(Option<usize>),
}

pub(super) fn redeliveries(ctx: &Context<'_>) -> Found {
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
    let mut tally = Tally::new(ctx.options.examples_max);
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
            let place = (ctx.at_named(*row, &poll.key), Some(*offset));
            tally.add_at(excuse, 0, place, (first, *row, poll, *offset));
        }
    }
    Found::of(tally, |((confirmed, first), row, Shared { key, file, member, .. }, offset)| {
        let who = if first.member == *member {
            "the same member".into()
        } else {
            format!("another member in {file}")
        };
        let text = format!(
            "The broker confirmed the acknowledgement of offset {offset} of {key} in {}, and then delivered it to {who}.",
            first.file
        );
        ctx.note(Some(key), Some(offset), [confirmed, row], text)
    })
}
