//! # What it is
//! Records of a topic-partition were deleted up to an offset, and a consumer that was assigned the topic-partition
//! afterwards received one of them.
//!
//! # How it is found
//! Uses the ok `delete-records` operations, each with the offsets below which nothing is left. A case is a record below such
//! an offset, polled by a process that was newly assigned the topic-partition after the deletion had ended. Other
//! consumers may still return records that they had fetched earlier. A `list-offsets` invoked after the deletion that
//! reports a log start below that offset is also a case.
//!
//! A case is not sound if all replicas went down right after the deletion, if a former leader may have sent the
//! `list-offsets` response, or if a follower that was cut off may have served the poll. There is no former leader where the history
//! shows all leaders and faults, and none of them can have deposed one.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::cold::Gather;
use perjury_model::logs::scope::Basis;
use perjury_model::logs::short_logs::former_leader;
use perjury_model::logs::undone_deletions::{deleted_read, undone};
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::{Deletion, Op, seeks, unsettles};
use perjury_model::values::{KeyId, Process};
use perjury_report::catalogue::durability;
use perjury_report::words::capital;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::DELETED_RECORD_READ,
    detect,
    premises: &[Premise::Polls, Premise::Positions, Premise::Logs, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

/// The deletions of one topic-partition that succeeded, by their rows. Each has the furthest so far: its row, and the offset below which
/// nothing is left.
#[derive(Default)]
struct Deleted(Vec<(usize, (usize, i64))>);

impl Deleted {
    fn all<'a>(ctx: &'a Context<'_>) -> BTreeMap<&'a str, Deleted> {
        let mut all: BTreeMap<&str, Deleted> = BTreeMap::new();
        for Deletion { key, below, ended, .. } in &ctx.deletions {
            let Some(own) = ended.zip(*below) else { continue };
            let Deleted(before) = all.entry(key).or_default();
            let further = before.last().map(|(_, most)| *most).filter(|most| most.1 > own.1);
            before.push((own.0, further.unwrap_or(own)));
        }
        all
    }

    fn furthest_before(&self, row: usize) -> Option<(usize, i64)> {
        self.0[..self.0.partition_point(|(ended, _)| *ended < row)].last().map(|(_, most)| *most)
    }
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    read(ctx).before(answers(ctx))
}

/// Answers that put the beginning of a log below a deletion.
fn answers<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let deleted = Deleted::all(ctx);
    let mut tally = Tally::new();
    for ends in &ctx.ends {
        let highest =
            deleted.get(ends.key.as_str()).and_then(|all| all.furthest_before(ends.invoked));
        let (Some(beginning), Some((deletion, below))) = (ends.beginning, highest) else {
            continue;
        };
        if beginning < below {
            let behind = || former_leader(ctx.behind(&ends.key, deletion, ends.request())?);
            let excuse = undone(ctx, &ends.key, deletion, ends.row).or_else(behind);
            tally.add(
                Case::new(ends.row, ctx.key_named(&ends.key), &[deletion, ends.row]).excuse(excuse),
                (ends, beginning, below, deletion),
            );
        }
    }
    tally.told(
        move |(ends, beginning, _, deletion)| {
            Description::of_partition(&ends.key, Some(beginning))
                .between(deletion, ends.row)
                .fault_at(ctx, ends.row)
        },
        move |(ends, beginning, below, deletion), around| {
            format!(
                "{} deleted the records of {} below offset {below}; {}, asked afterwards, was told that the log begins at offset \
                 {beginning}{around}.",
                capital(&ctx.op(deletion)),
                ends.key,
                ctx.op(ends.row),
            )
        },
    )
}

/// The rows since which a consumer has held its topic-partitions.
#[derive(Debug, Default)]
struct Held {
    /// The invocation of its last assign or subscribe.
    since: usize,
    /// For each assigned key, the start of the unbroken run of assignments that include it.
    keys: BTreeMap<KeyId, usize>,
}

impl Held {
    /// Applies the assign or subscribe of this row. Java's consumer keeps what it has fetched of a partition that is named again.
    fn assign(&mut self, ctx: &Context<'_>, row: usize) {
        let is_anew = ctx.history.uses_librdkafka() || seeks(ctx.history, row);
        self.since = ctx.invoked(row).unwrap_or(row);
        let since =
            |id: &KeyId| self.keys.get(id).copied().filter(|_| !is_anew).unwrap_or(self.since);
        self.keys = ctx.index.named(row).iter().map(|id| (*id, since(id))).collect();
    }

    fn since(&self, id: KeyId) -> usize {
        self.keys.get(&id).copied().unwrap_or(self.since)
    }
}

/// Polls that went below a deletion.
fn read<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let named = Deleted::all(ctx).into_iter();
    let by_key: BTreeMap<KeyId, Deleted> =
        named.filter_map(|(key, all)| Some((ctx.key_named(key)?, all))).gather();
    if by_key.is_empty() {
        return Cases::default();
    }
    let mut tally = Tally::new();
    let mut moved: BTreeMap<Process, Held> = BTreeMap::new();
    for row in 0..ctx.history.len() {
        let Some(process) = ctx.history.process(row).filter(|p| p.is_client()) else { continue };
        if !ctx.is_ok(row) {
            continue;
        }
        match ctx.history.op(row) {
            Op::Assign | Op::Subscribe => moved.entry(process).or_default().assign(ctx, row),
            _ if unsettles(ctx.history.op(row), None) => {
                moved.entry(process).or_default().keys.clear()
            }
            Op::Poll | Op::Txn => {
                let Some(held) = moved.get(&process) else { continue };
                // One case for each deletion that a poll went below.
                let mut found: BTreeMap<(KeyId, (usize, i64)), (Slot, i64)> = BTreeMap::new();
                ctx.index.for_each_read(row, |id, slot, offset| {
                    let most = by_key.get(&id).and_then(|all| all.furthest_before(held.since(id)));
                    if let (Some(offset), Some(most)) = (offset, most)
                        && offset < most.1
                    {
                        found.entry((id, most)).or_insert((slot, offset));
                    }
                });
                for ((id, deletion), (slot, offset)) in found {
                    let excuse = deleted_read(ctx, &ctx.key(id), deletion.0, row);
                    let case = (id, slot, offset, deletion, held.since(id), row);
                    tally.add(
                        Case::new(row, id, &[deletion.0, held.since(id), row]).excuse(excuse),
                        case,
                    );
                }
            }
            _ => {}
        }
    }
    tally.told(
        move |(id, slot, offset, (deletion, _), since, row)| {
            let assigned = ctx.history.pair(since).unwrap_or(since);
            Description::of_record(ctx, id, slot, Some(offset))
                .promise(deletion)
                .also([assigned])
                .breach(row)
                .fault_at(ctx, row)
        },
        move |(id, slot, offset, (deletion, below), _, row), around| {
            let key = ctx.key(id);
            format!(
                "{} deleted the records of {key} below offset {below}; {}, whose consumer was assigned afterwards, still received {}{around}.",
                capital(&ctx.op(deletion)),
                ctx.op(row),
                ctx.placed(id, slot, Some(offset)),
            )
        },
    )
}
