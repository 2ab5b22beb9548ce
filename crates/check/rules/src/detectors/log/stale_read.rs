//! # What it is
//! A send was acknowledged, and a fetch that was invoked afterwards could not see it: a poll returned records on both sides of its
//! offset and nothing there, although other operations did read it; or the log was reported to end at or below it.
//!
//! # How it is found
//! - From the gaps in one poll response (see `perjury_model::fates::passed_over`). A poll that has not reached the record yet is not a case:
//!   consumers may lag.
//! - From responses to `list-offsets`: the high watermark (or else the end) is at or below an offset that was acknowledged or read
//!   before the query. One case for each response, which the specification decides (see `perjury_model::excuses`).

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::loss::gaps;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::cold::{Gather, Order};
use perjury_model::fates::passed_over::{Class, Passed};
use perjury_model::logs::scope::Basis;
use perjury_model::logs::short_logs::short_log;
use perjury_model::records::Premise;
use perjury_model::rows::{Ends, HIGH_WATERMARK, LEADER_EPOCH};
use perjury_model::values::KeyId;
use perjury_report::catalogue::log;
use perjury_report::words::capital;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &log::STALE_READ,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    gaps::found(ctx, Class::Stale, sentence).before(ends(ctx))
}

/// An offset known to hold a record, whether the record had been read, and the row that shows it.
type Known = (i64, bool, usize);

/// The known offsets of the topic-partitions that anybody asked about, in order of their rows.
fn known(ctx: &Context<'_>) -> BTreeMap<KeyId, Vec<Known>> {
    let asked = ctx.ends.iter().filter_map(|e| ctx.key_named(&e.key));
    let mut all: BTreeMap<KeyId, Vec<Known>> = asked.map(|id| (id, Vec::new())).gather();
    if all.is_empty() {
        return all;
    }
    for row in ctx.index.data_completions().filter(|i| ctx.is_ok(*i)) {
        ctx.index.for_each_write(row, |id, _, offset| {
            if let (Some(seen), Some(offset)) = (all.get_mut(&id), offset) {
                seen.push((offset, false, row));
            }
        });
        for group in ctx.history.polled(row) {
            if let (Some(seen), Some(offset)) = (all.get_mut(&group.key), group.highest()) {
                seen.push((offset, true, row));
            }
        }
    }
    all
}

/// The row in which the first record at this offset was sent. A consumer may have fetched it long before it polled it.
fn sent(ctx: &Context<'_>, id: KeyId, offset: i64) -> Option<usize> {
    let key = ctx.index.key(id);
    key.first_sent_at(key.slot_at_offset(offset)?)
}

fn ends<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let all = known(ctx);
    let mut tally = Tally::new();
    let mut asked: Vec<&Ends> = ctx.ends.iter().collect();
    asked.order_by_key(|e| e.invoked);
    let mut epochs: BTreeMap<&str, Option<i64>> = BTreeMap::new();
    for &ends in &asked {
        let newest = epochs.entry(&ends.key).or_default();
        *newest = ends.figures[LEADER_EPOCH].max(*newest);
    }
    let mut reached: BTreeMap<KeyId, (usize, Option<Known>)> = BTreeMap::new();
    for ends in asked {
        let Some(id) = ctx.key_named(&ends.key) else { continue };
        let Some(seen) = all.get(&id) else { continue };
        let (next, highest) = reached.entry(id).or_default();
        while let Some(known) = seen.get(*next).filter(|(.., row)| *row < ends.invoked) {
            let is_higher =
                highest.is_none_or(|(offset, is_read, _)| (offset, is_read) < (known.0, known.1));
            if is_higher {
                *highest = Some(*known);
            }
            *next += 1;
        }
        let end = ends.figures[HIGH_WATERMARK].or(ends.figures[0]);
        let (Some(end), Some(known)) = (end, *highest) else { continue };
        if end <= known.0 {
            let excuse = short_log(
                ctx,
                ctx.index.key(id),
                (known.2, known.1),
                ends,
                epochs[ends.key.as_str()],
            );
            tally.add(
                Case::new(ends.row, id, &[known.2, ends.row])
                    .about(About::Offset(known.0))
                    .since(sent(ctx, id, known.0))
                    .excuse(excuse),
                (ends, end, known),
            );
        }
    }
    tally.told(
        move |(ends, _, (offset, _, row))| {
            Description::of_partition(&ends.key, Some(offset))
                .between(row, ends.row)
                .fault_at(ctx, ends.row)
        },
        move |(ends, end, (offset, is_read, row)), around| {
            format!(
                "{} {} offset {offset} of {}; {}, asked afterwards, was told that the log ends at offset {end}{around}.",
                capital(&ctx.op(row)),
                if is_read { "read" } else { "was acknowledged at" },
                ends.key,
                ctx.op(ends.row),
            )
        },
    )
}

fn sentence(ctx: &Context<'_>, case: &Passed) -> String {
    format!(
        "{} was acknowledged by {}, but {}, invoked afterwards, skipped its offset",
        capital(&ctx.placed(case.key, case.slot, None)),
        ctx.op(case.proof),
        ctx.op(case.poll),
    )
}
