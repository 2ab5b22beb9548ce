//! # What it is
//! The last value of a record key is gone from a compacted topic; or a key that was deleted has an older value again.
//!
//! # How it is found
//! One case for each last value that a final read did not return (see `perjury_model::fates::last_values`). If it is a tombstone, an older value must
//! have been returned, since compaction keeps a tombstone at least as long as what it deletes. A case is sound if the acknowledgement was
//! durable.

use crate::case::{About, Case, Cases, Damage, Description, Particulars, Tally, Unit, digest};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::last_values::LostLastValue;
use perjury_model::logs::scope::{Basis, Reach};
use perjury_model::records::{OF_LOSS, Slot};
use perjury_model::values::KeyId;
use perjury_report::catalogue::durability;
use perjury_report::words::capital;
use rustc_hash::FxHashMap;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::LOST_LAST_VALUE,
    detect,
    premises: OF_LOSS,
    clock: Clock::With(|ctx, _| ctx.around.final_read.iter().map(|read| read.begin).collect()),
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Missing,
    definite: None,
};

/// What the final read returned, and the first operation that did.
fn returned(ctx: &Context<'_>, begin: usize) -> FxHashMap<(KeyId, Slot), usize> {
    let mut all = FxHashMap::default();
    for row in ctx.index.data_completions().filter(|i| ctx.is_ok(*i)) {
        if ctx.invoked(row).is_some_and(|invoked| invoked > begin) {
            ctx.index.for_each_read(row, |id, slot, _| {
                all.entry((id, slot)).or_insert(row);
            });
        }
    }
    all
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let all = ctx.lost_last_values();
    let Some(read) = ctx.around.final_read.as_ref().filter(|_| !all.is_empty()) else {
        return Cases::default();
    };
    let (seen, mut tally) = (returned(ctx, read.begin), Tally::new());
    for lost @ &LostLastValue { id, last, instead, .. } in all {
        let read = instead.and_then(|old| seen.get(&(id, old.slot)).copied());
        let rows = [last.row, read.unwrap_or(last.row)];
        let key = ctx.index.key(id);
        let was_read = key.was_polled(last.slot) && !key.was_sent_again(last.slot);
        let excuse = ctx.promises.loss(ctx.acks(last.row)).filter(|_| !was_read);
        tally.add(
            Case::new(last.row, id, &rows)
                .offset(last.offset)
                .about(About::Record(last.slot))
                .harming(
                    last.tombstone
                        .then(|| (Unit::DeletedKey, digest((id, &lost.record_key))))
                        .as_slice(),
                )
                .was_read(was_read)
                .until(None)
                .reach(Reach::Log.if_replicated(ctx.was_replicated(last.row, was_read)))
                .excuse(excuse),
            (lost, read),
        );
    }
    tally.told(
        |(lost, read)| describe(ctx, lost, read),
        move |(&LostLastValue { id, record_key: ref name, last, instead }, read), around| {
            let what = if last.tombstone { "a tombstone for" } else { "the last value of" };
            let placed = capital(&ctx.placed(id, last.slot, last.offset));
            let found = instead.zip(read).map(|(old, read)| {
                let old = ctx.placed(id, old.slot, old.offset);
                let older =
                    if last.tombstone { "the deleted value" } else { "an older value of that key" };
                format!("Instead, {} returned {older}: {old}", ctx.op(read))
            });
            let found = found.unwrap_or_else(|| "It returned no value of that key at all".into());
            format!(
                "{placed} is {what} key {name} and was acknowledged by {}{around}. The final read began afterwards and \
                 went past that offset, but did not return the record. {found}.",
                ctx.op(last.row),
            )
        },
    )
}

/// `read` is the poll that returned an older value instead.
fn describe(ctx: &Context<'_>, lost: &LostLastValue, read: Option<usize>) -> Description {
    let &LostLastValue { id, ref record_key, last, instead } = lost;
    let particulars = Particulars::LastValue {
        record_key: record_key.clone(),
        is_tombstone: last.tombstone,
        older_offset: instead.and_then(|old| old.offset),
    };
    Description::of_record(ctx, id, last.slot, last.offset)
        .send(last.row)
        .also(instead.map(|old| old.row))
        .breach(read)
        .with(particulars)
        .fault_near(ctx, ctx.history.time(last.row), None)
}
