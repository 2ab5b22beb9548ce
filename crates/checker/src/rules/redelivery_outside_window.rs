//! # What it is
//! A member of a group was assigned a topic-partition and began to read it below the offset that the group had committed.
//!
//! # How it is found
//! The first record that a member reads after an assignment is checked against the offsets that the group can have committed by
//! then (see `facts::observed::commits`). A case is a start below all of them, and below the member's own earlier position if it
//! may have resumed from there. Consumers that were moved on purpose are left out. Where the offsets may have expired or become
//! visible late (see `facts::expiry`), or were beyond the end of the log, the case is not sound.

use super::Found;
use crate::facts::Context;
use crate::facts::expiry::{forgotten, moved, pending};
use crate::facts::observed::Start;
use crate::facts::tally::{Excuse, Tally};

const OUT_OF_RANGE: &str = "The group had committed an offset beyond the end of the log: a consumer then starts where auto.offset.reset \
                            says (Kafka consumer configuration, auto.offset.reset).";

/// Why a member may not resume at this offset: as far as anybody knew, the log had not come so far.
fn out_of_range(ctx: &Context<'_>, start: &Start, offset: i64) -> Option<Excuse> {
    let key = ctx.index.key(ctx.key_named(&start.at.1)?);
    let place = key.index_from(offset.saturating_sub(1));
    let was_there = (place as usize) < key.len() && {
        let slot = key.picked_at(place);
        key.writer(slot).into_iter().chain(key.first_read(slot)).any(|row| row < start.row)
    };
    (!was_there).then(|| Excuse::allowed(OUT_OF_RANGE))
}

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let observed = ctx.observed();
    let mut tally = Tally::new(ctx.options.examples_max);
    for start in &observed.starts {
        let commits = observed.commits.get(&start.at);
        let range = commits.and_then(|c| c.between(start.assigned, start.row));
        let stood = start.stood.unwrap_or(i64::MAX);
        if let Some(range) = range.filter(|range| start.offset < range.low.min(stood)) {
            let excuse = pending(ctx, range.proof)
                .or_else(|| forgotten(ctx, &start.at, range.proof, start.row))
                .or_else(|| moved(ctx, &start.at.1, range.proof, start.row))
                .or_else(|| out_of_range(ctx, start, range.low));
            tally.add(
                excuse.is_none(),
                0,
                ctx.at_named(start.row, &start.at.1),
                ((start, range.low, range.proof), excuse),
            );
        }
    }
    Found::excused(tally, |(start, low, proof)| {
        let Start { at: (group, key), row, offset, .. } = start;
        let (around, fault) = ctx.fault_around(*row);
        let text = format!(
            "{} committed offset {low} of {key}{}; {}, the first after an assignment, began at offset {offset}{around}.",
            crate::words::capital(&ctx.op(proof)),
            super::of_group(group),
            ctx.op(*row),
        );
        let mut example = ctx.note(Some(key), Some(*offset), [proof, *row], text);
        example.fault = fault;
        example
    })
}
