//! Consumers with `read_uncommitted` that skip a record of an aborted transaction.
//!
//! An abort leaves its records in the log, and only `read_committed` consumers filter them out. So it is a skip if one `read_uncommitted`
//! poll returns records on both sides of an offset that was acknowledged to a transaction that failed or has no outcome, unless the
//! log may have lost or removed that record. The walk misses this, since the sends of failed operations are not in the version order.

use crate::case::{Case, Cases, Description, Tally};
use crate::context::Context;
use perjury_model::options::Contract;
use perjury_model::records::Slot;
use perjury_model::rows::{Op, Recorder, moves};
use perjury_model::values::{IsolationLevel, KeyId, Kind};
use perjury_report::words::capital;
use std::collections::BTreeMap;

/// The acknowledged records of failed transactions, by topic-partition and offset, each with its transaction's row.
fn aborted(ctx: &Context<'_>) -> BTreeMap<(KeyId, i64), (Slot, usize)> {
    let mut all = BTreeMap::new();
    let applies = ctx.options.contract == Contract::Kafka
        && ctx.promises.reads_uncommitted()
        && ctx.promises.config.compacted != Some(true)
        && !ctx.may_be_compacted;
    if !applies {
        return all;
    }
    let failed = ctx.history.client_ops(Op::writes, |kind| matches!(kind, Kind::Fail | Kind::Info));
    let stays = |row: &usize| {
        ctx.promises.atomic(ctx.history.op(*row))
            && ctx.promises.durable(ctx.acks(*row))
            && !ctx.index.must_have_committed(*row)
    };
    for row in failed.filter(stays) {
        ctx.index.for_each_write(row, |id, slot, offset| {
            all.extend(offset.map(|offset| ((id, offset), (slot, row))));
        });
    }
    all
}

pub(crate) fn run<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let aborted = aborted(ctx);
    if aborted.is_empty() {
        return Cases::default();
    }
    let history = ctx.history;
    // In Perjury's transactional workloads, consumers outside of transactions use read_committed whatever the header says.
    let has_level =
        |row: usize| history.recorder != Recorder::Perjury || history.op(row) == Op::Txn;
    let sees_all = |row: &usize| {
        has_level(*row)
            && ctx.promises.isolation(history, *row) == Some(IsolationLevel::ReadUncommitted)
            && moves(history, *row).is_empty()
    };
    let mut tally = Tally::new();
    for row in history.client_ops(Op::reads, |kind| kind == Kind::Ok).filter(sees_all) {
        for group in history.polled(row).filter(|group| group.consecutive_from().is_none()) {
            let (id, key) = (group.key, ctx.index.key(group.key));
            for next in 1..group.len() {
                let pair = group.offset(next - 1).zip(group.offset(next));
                let Some((from, to)) = pair.filter(|(from, to)| from < to) else { continue };
                // A skip over a committed record is already reported.
                let is_counted = (key.index_from(from + 1)..key.index_from(to))
                    .any(|place| key.is_committed_at(place));
                let passed = aborted.range((id, from + 1)..(id, to)).next();
                let passed = passed.filter(|(_, (slot, _))| {
                    !ctx.is_removing
                        || !(ctx.may_be_moved() || ctx.may_be_gone(id, *slot, Some(row)))
                });
                if let Some((at, sent)) = passed.filter(|_| !is_counted) {
                    tally.add(Case::new(row, id, &[sent.1, row]), (row, *at, *sent));
                }
            }
        }
    }
    tally.told(
        move |(row, (id, offset), (slot, writer))| {
            Description::of_record(ctx, id, slot, Some(offset))
                .send(writer)
                .breach(row)
                .fault_at(ctx, row)
        },
        move |(row, (id, offset), (slot, writer)), around| {
            format!(
                "{} uses read_uncommitted but skipped {}{around}, which {} wrote {}.",
                capital(&ctx.op(row)),
                ctx.placed(id, slot, Some(offset)),
                ctx.op(writer),
                if history.kind(writer) == Kind::Fail { "before it was aborted" } else { "there" },
            )
        },
    )
}
