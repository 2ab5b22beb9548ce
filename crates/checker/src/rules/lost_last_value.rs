//! # What it is
//! The last value of a record key is gone from a compacted topic; or a key that was deleted has an older value again.
//!
//! # How it is found
//! Applies only if the topics are compacted and a final read reached the target of the topic-partition. The last value of a
//! record key is its acknowledged send with the highest offset, if that was acknowledged before the final read began and lies
//! below the offset that the read reached. Sends with an unknown offset do not matter unless their values repeat, as tombstones do: if one had
//! superseded the last value, the final read would have seen it or its own successor. So, if there is none such, a case
//! is a last value that no ok operation of the final read returned. If the last value is a tombstone, a case is an older value
//! that the final read returned without the tombstone, since compaction keeps a tombstone at least as long as what it deletes.
//!
//! A case is sound if the acknowledgement was durable. A last value that retention, a deletion or a record of unknown key may
//! have removed is not a case.

use super::Found;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::removals::{Keyed, Register};
use crate::facts::tally::Tally;
use crate::words::capital;
use perjury_history::KeyId;
use rustc_hash::FxHashMap;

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

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let registers = &ctx.removals().registers;
    let is_asked = !ctx.may_be_compacted && !registers.is_empty();
    let read = ctx.around.final_read.as_ref().filter(|_| is_asked);
    let Some(read) = read else { return Found::default() };
    let seen = returned(ctx, read.begin);
    let mut tally = Tally::new(ctx.options.examples_max);
    for ((id, name), register) in registers {
        let key = ctx.key(*id);
        let (Some(target), Some(reached)) = (read.targets.get(&key), read.reached.get(&key)) else {
            continue;
        };
        // A record of such a send may come last without being known as its record.
        let open = |send: &Keyed| {
            let is_shared = ctx.index.key(*id).was_sent_again(send.slot);
            let may_be_copied = || is_shared && !ctx.promises.writes_once(ctx.history, send.row);
            send.offset.map_or(send.tombstone || is_shared, |_| may_be_copied())
        };
        let Some(last) = register.sends.last() else { continue };
        let before = last.row < read.begin && last.offset.is_some_and(|o| o < *reached);
        if reached < target || !last.acknowledged || !before || register.sends.iter().any(open) {
            continue;
        }
        // An older value that was sent several times may have been returned for another record key.
        let is_own = |slot: Slot| slot == last.slot || !ctx.index.key(*id).was_sent_again(slot);
        let sees = |send: &Keyed| seen.contains_key(&(*id, send.slot)) && is_own(send.slot);
        let is_gone = ctx.removals().has_unkeyed_after(*id, last.offset)
            || ctx.cut(*id, (last.slot, last.offset), Some(read.end)).is_some();
        let Some(instead) = wrong(register, last, sees).filter(|_| !is_gone) else { continue };
        let excuse = ctx.promises.loss(ctx.acks(last.row));
        tally.add(excuse, 0, ctx.at(last.row, *id), (*id, name, *last, instead));
    }
    Found::of(tally, |(id, name, last, instead)| {
        let (around, fault) = ctx.fault_near(ctx.history.time(last.row), None);
        let what = if last.tombstone { "a tombstone for" } else { "the last value of" };
        let placed = capital(&ctx.placed(id, last.slot, last.offset));
        let read = instead.and_then(|old| seen.get(&(id, old.slot)).copied());
        let found = instead.zip(read).map(|(old, read)| {
            let old = ctx.placed(id, old.slot, old.offset);
            let whose =
                if last.tombstone { "which it deletes" } else { "an older value of that key" };
            format!("{} returned {old}, {whose}", ctx.op(read))
        });
        let found = found.unwrap_or_else(|| "returned no value of that key at all".into());
        let text = format!(
            "{placed} is {what} key {name} and was acknowledged by {}{around}; the final read, which began afterwards and \
             went past that offset, did not return it, and {found}.",
            ctx.op(last.row),
        );
        let rows = [Some(last.row), instead.map(|old| old.row), read].into_iter().flatten();
        let mut example = ctx.example(id, last.slot, last.offset, rows, text);
        example.fault = fault;
        example
    })
}

/// Whether the last send to a key is missing where it must not be, and which older one was returned in its place.
fn wrong(
    register: &Register,
    last: &Keyed,
    sees: impl Fn(&Keyed) -> bool,
) -> Option<Option<Keyed>> {
    if sees(last) {
        return None;
    }
    let older = register.sends.iter().rev().skip(1).find(|send| sees(send)).copied();
    // A tombstone may be removed with all that it deletes.
    (!last.tombstone || older.is_some()).then_some(older)
}
