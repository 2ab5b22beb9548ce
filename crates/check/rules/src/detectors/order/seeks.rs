//! Consumers that do not resume at the offset of their seek.
//!
//! A seek is checked if a record at its offset or just before was visible to all by then, so that it was not out of range, and if nothing
//! else may have moved the consumer before it received its next record there.

use crate::case::{Case, Cases, Description, Tally};
use crate::context::Context;
use crate::detectors::groups::misplaced_commit::left_out;
use perjury_model::consumers::after_seeks::{Landing, landings};
use perjury_model::options::Contract;
use perjury_report::words::capital;
use std::cmp::Ordering;

/// Whether nothing explains that the consumer continued where it did.
fn is_astray(ctx: &Context<'_>, landing: &Landing) -> bool {
    let Landing { key: id, seek: (seek, named), poll: (poll, offset) } = *landing;
    let key = ctx.index.key(id);
    let by = ctx.invoked(seek).unwrap_or(seek);
    let was_visible =
        |at: i64| key.slot_at_offset(at).is_some_and(|slot| ctx.was_visible(key, slot, by));
    key.slot_at_offset(named).is_some()
        && (was_visible(named) || was_visible(named.saturating_sub(1)))
        && !ctx.may_be_empty(id, key.index_from(named), poll)
        && (offset < named || left_out(ctx, id, (named, offset, poll), None).is_some())
}

/// The consumers that resumed on this side of their seek's offset.
pub(crate) fn astray<'c>(ctx: &'c Context<'c>, side: Ordering) -> Cases<'c> {
    if ctx.observed().seeks.is_empty() || ctx.options.contract == Contract::Jepsen {
        return Cases::default();
    }
    let mut tally = Tally::new();
    for landing in landings(ctx) {
        if landing.poll.1.cmp(&landing.seek.1) == side && is_astray(ctx, &landing) {
            tally.add(
                Case::new(landing.poll.0, landing.key, &[landing.seek.0, landing.poll.0]),
                landing,
            );
        }
    }
    tally.told(
        move |landing| {
            Description::of_partition(&ctx.key(landing.key), Some(landing.poll.1))
                .between(landing.seek.0, landing.poll.0)
                .fault_at(ctx, landing.poll.0)
        },
        move |Landing { key, seek: (seek, named), poll: (poll, offset) }, around| {
            let name = ctx.key(key);
            format!(
                "{} moved its consumer to offset {named} of {name}; its next read, {}, began at offset {offset}{around}.",
                capital(&ctx.op(seek)),
                ctx.op(poll),
            )
        },
    )
}
