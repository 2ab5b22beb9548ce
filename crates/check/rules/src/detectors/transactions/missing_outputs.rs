//! Transactions of unknown outcome whose offsets were committed and whose records were not.
//!
//! If a query returns a committed offset that only one transaction ever tried to commit, that transaction committed. A case is one of its
//! records that was never read, although the final read went from the beginning of the log to a later record: one at a higher offset, or
//! one sent after the query. A log that merely ends before the record proves nothing, since transaction markers may be late.

use crate::case::{About, Case, Cases, Description, Tally};
use crate::context::Context;
use perjury_model::consumers::expiry::{expired, unknown_members};
use perjury_model::consumers::observed::Committed;
use perjury_model::records::Slot;
use perjury_model::rows::{Offsets, Op, asked_offsets, seeks};
use perjury_model::values::{KeyId, Kind};
use perjury_report::words::capital;
use std::collections::{BTreeMap, BTreeSet};

/// The transactions that only their offsets prove committed, each with the first response that proves it.
fn committed<'a>(ctx: &'a Context<'_>) -> BTreeMap<usize, &'a Committed> {
    let mut all = BTreeMap::new();
    for seen in &ctx.observed().committed {
        let commits = ctx.observed().commits.get(&seen.at);
        let row = commits.zip(seen.offset).and_then(|(c, offset)| c.only_unknown(offset));
        let is_shown = |row: &usize| {
            ctx.history.kind(*row) == Kind::Info
                && ctx.history.op(*row) == Op::Txn
                && ctx.promises.atomic(Op::Txn)
                && ctx.invoked(*row).is_some_and(|invoked| invoked < seen.row)
                && ctx.has_all_commits(&seen.at.0)
        };
        if let Some(row) = row.filter(is_shown) {
            all.entry(row).or_insert(seen);
        }
    }
    // Otherwise the offset may be older than the history.
    all.retain(|_, seen| ctx.begins_empty(&seen.at.1));
    all
}

/// For each topic-partition, the highest offset that a consumer of the final read received after seeking to the beginning.
fn reached(ctx: &Context<'_>, begin: usize) -> BTreeMap<KeyId, i64> {
    let history = ctx.history;
    let mut reading = BTreeMap::new();
    let mut all: BTreeMap<KeyId, i64> = BTreeMap::new();
    let rows = history.client_ops(|_| true, Kind::is_completion);
    for row in rows.skip_while(|row| *row < begin) {
        let (process, op) = (history.process(row), history.op(row));
        if ctx.is_ok(row) && op == Op::Assign && seeks(history, row) {
            reading.insert(process, ctx.index.named(row));
        } else if !(ctx.is_ok(row) && op.reads()) {
            reading.remove(&process);
        } else if let Some(keys) = reading.get(&process) {
            for group in history.polled(row).filter(|group| keys.contains(&group.key)) {
                let highest = all.get(&group.key).copied().max(group.highest());
                all.extend(highest.map(|highest| (group.key, highest)));
            }
        }
    }
    all
}

/// Whether another operation may have committed the offset in this response.
fn has_other_source(ctx: &Context<'_>, seen: &Committed, failed: &BTreeSet<(&str, i64)>) -> bool {
    seen.offset.is_some_and(|offset| failed.contains(&(seen.at.1.as_str(), offset)))
        || seen.offset.is_some_and(|at| ctx.observed().has_unnamed_source(&seen.at, at, seen.row))
        || expired(ctx, &seen.at, 0, seen.row)
}

pub(crate) fn run<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let applies =
        !(ctx.is_removing || ctx.promises.unclean() || ctx.observed().committed.is_empty());
    let Some(read) = ctx.around.final_read.as_ref().filter(|_| applies) else {
        return Cases::default();
    };
    let committed = committed(ctx);
    if committed.is_empty() {
        return Cases::default();
    }
    let reached = reached(ctx, read.begin);
    let failed = ctx.history.client_ops(|_| true, |kind| kind == Kind::Fail);
    let failed =
        failed.filter_map(|row| asked_offsets(ctx.history, row)).flat_map(Offsets::iter).collect();
    let mut tally = Tally::new();
    for (row, seen) in committed {
        let mut missing: Vec<(KeyId, Slot, Option<i64>)> = Vec::new();
        ctx.index.for_each_write(row, |id, slot, offset| {
            let key = ctx.index.key(id);
            let is_behind = |last: &i64| match offset {
                Some(offset) => offset < *last,
                None => key.slot_at_offset(*last).is_some_and(|last| {
                    !key.was_sent_again(last) && key.sent_at(last) > Some(seen.row)
                }),
            };
            if !key.was_polled(slot)
                && reached.get(&id).is_some_and(is_behind)
                && !ctx.may_be_gone(id, slot, Some(read.end))
            {
                missing.push((id, slot, offset));
            }
        });
        if !missing.is_empty() && !has_other_source(ctx, seen, &failed) {
            let excuse = unknown_members(ctx, &seen.at.0, (0, seen.row));
            for case in missing {
                tally.add(
                    Case::new(row, case.0, &[row, seen.row])
                        .about(About::Transaction(row))
                        .until(Some(read.end))
                        .excuse(excuse),
                    (row, seen, case),
                );
            }
        }
    }
    tally.told(
        move |(row, seen, (id, slot, offset))| {
            Description::of_record(ctx, id, slot, offset).between(row, seen.row).fault_at(ctx, row)
        },
        move |(row, seen, (id, slot, offset)), around| {
            format!(
                "{} found offset {} of {}, which only {} had committed{around}, but the final read skipped its output, {}.",
                capital(&ctx.op(seen.row)),
                seen.offset.unwrap_or_default(),
                seen.at.1,
                ctx.op(row),
                ctx.placed(id, slot, offset),
            )
        },
    )
}
