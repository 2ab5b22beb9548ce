//! Lets the specification accuse. A small history is not valid if one of its topic-partitions has no execution, whatever the rules excuse.

use super::confirm::SIZES;
use super::confirm::{STEPS, steps};
use crate::facts::Context;
use crate::facts::questions::Question;
use crate::facts::tally::Tally;
use crate::facts::trace::{Reading, traces};
use crate::observations::is_client;
use crate::report::Example;
use crate::rules::Found;
use perjury_spec::{Refutation, refute};

/// Larger histories are left to the rules: the search costs many times as much as they do.
const EVENTS_MAX: usize = 10_000;
const RECORDS_MAX: u64 = 50_000;
/// What moves a consumer is part of the trace of every topic-partition.
const EVENTS_TIMES_PARTITIONS_MAX: usize = 1_000_000;

/// Whether a history with this many events and topic-partitions may be searched.
pub(crate) fn is_small(events: usize, partitions: usize) -> bool {
    events <= EVENTS_MAX && events * partitions <= EVENTS_TIMES_PARTITIONS_MAX
}

/// One case for each topic-partition whose answers no execution gives.
pub(crate) fn refuted(ctx: &Context<'_>) -> Found {
    let records = || ctx.gather(&SIZES).flatten().map(|(_, size)| size).sum::<u64>();
    if !is_small(ctx.history.whole_len(), ctx.history.keys_len()) || records() > RECORDS_MAX {
        return Found::default();
    }
    ctx.gather(&REFUTED)
        .reduce(|one, other| one.merge(other, ctx.options.examples_max))
        .unwrap_or_default()
}

pub(crate) const REFUTED: Question<(), Found> = Question::new("refuted", |ctx, ()| {
    let (history, mut tally) = (ctx.history, Tally::new(ctx.options.examples_max));
    let own = ctx.index.keys().map(|(id, _)| id);
    let share = STEPS / history.keys_len().max(1) as u64;
    for (id, trace) in traces(ctx, Reading::Lenient, own) {
        if let Some(refutation) = refute(&trace, share + steps(&trace)) {
            let place = (ctx.at(refutation.row, id), refutation.offset);
            tally.add_at(None, 0, place, (id, refutation));
        }
    }
    Found::of(tally, |(id, refutation)| example(ctx, &ctx.key(id), refutation))
});

fn example(
    ctx: &Context<'_>,
    key: &str,
    Refutation { row, why, offset, .. }: Refutation,
) -> Example {
    let is_final = ctx.around.final_read.as_ref().is_some_and(|read| read.end == row);
    let last = match () {
        () if is_client(ctx.history, row) => ctx.op(row),
        () if is_final => "the end of the final read".into(),
        () => format!("event {}", ctx.history.index(row)),
    };
    let at = offset.map(|offset| format!("at offset {offset}, ")).unwrap_or_default();
    let (around, fault) = ctx.fault_around(row);
    let text = format!(
        "No execution of Kafka gives all the answers on {key} up to {last}{around}: {at}{why}."
    );
    Example { fault, ..ctx.note(Some(key), offset, [row], text) }
}
