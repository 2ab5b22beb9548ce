//! Consumers that do not resume at the offset of their seek.
//!
//! A seek is checked if a record at its offset or just before was visible to all by then, so that it was not out of range, and if nothing
//! else may have moved the consumer before it received its next record there.

use crate::case::{Case, Cases, Description, Tally};
use crate::context::Context;
use crate::detectors::groups::misplaced_commit::left_out;
use perjury_model::options::Contract;
use perjury_model::rows::{Op, moves, sought, sought_keys};
use perjury_model::values::{KeyId, Kind, Process};
use perjury_report::words::capital;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// Operations that leave a consumer where it is, or move it by what they return.
const STEADY: [Op; 8] = [
    Op::Poll,
    Op::Txn,
    Op::Send,
    Op::Commit,
    Op::Committed,
    Op::ListOffsets,
    Op::Pause,
    Op::Resume,
];

/// The first record that a consumer received after a seek.
#[derive(Debug, Clone, Copy)]
struct Landing {
    key: KeyId,
    /// The row of the seek, and the offset that it requested.
    seek: (usize, i64),
    /// The row of the poll, and the offset of the record.
    poll: (usize, i64),
}

fn landings(ctx: &Context<'_>) -> Vec<Landing> {
    let history = ctx.history;
    let mut all = Vec::new();
    let mut waiting: BTreeMap<Process, BTreeMap<KeyId, (usize, i64)>> = BTreeMap::new();
    let has_silent_groups = ctx.promises.subscribes() && !ctx.promises.records_rebalances;
    let mut alone: BTreeSet<Process> = BTreeSet::new();
    for row in history.client_ops(|_| true, Kind::is_completion) {
        let (Some(process), op) = (history.process(row), history.op(row)) else { continue };
        match op {
            Op::Assign if ctx.is_ok(row) => _ = alone.insert(process),
            Op::Subscribe => _ = alone.remove(&process),
            _ => {}
        }
        if has_silent_groups && !alone.contains(&process) {
            waiting.remove(&process);
            continue;
        }
        if op.is_seek() {
            let seeks = waiting.entry(process).or_default();
            seeks.retain(|id, _| sought(history, row, &ctx.key(*id)).is_none());
            for key in sought_keys(history, row).filter(|_| op == Op::Seek && ctx.is_ok(row)) {
                let offset = sought(history, row, key).flatten();
                seeks.extend(ctx.key_named(key).zip(offset.map(|offset| (row, offset))));
            }
            continue;
        }
        let Some(seeks) = waiting.get_mut(&process) else { continue };
        if !(ctx.is_ok(row) && STEADY.contains(&op) && moves(history, row).is_empty()) {
            waiting.remove(&process);
            continue;
        }
        for group in history.polled(row).filter(|group| !group.is_empty()) {
            if let (Some(seek), Some(offset)) = (seeks.remove(&group.key), group.offset(0)) {
                all.push(Landing { key: group.key, seek, poll: (row, offset) });
            }
        }
    }
    all
}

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
