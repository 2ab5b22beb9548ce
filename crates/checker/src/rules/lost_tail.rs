//! # What it is
//! A record that was acknowledged before the final read began is missing, although the final read reached the end of the
//! log: that end lies at or below the record's offset, or the read went past that offset without it, or the acknowledgement
//! had no offset and other records occupy every offset up to that end.
//!
//! # How it is found
//! Applies if the history has a final read phase that completed. For each key whose target the final read reached: every
//! value whose ok send completed before the phase began, that no ok operation ever read, and whose acknowledged offset is at
//! or above the offset reached. An offset below it counts too, except in a run of Perjury whose consumers
//! use `read_committed`: there an open transaction may hide the record. A value without an offset counts if every offset from 0 to the one reached was read: an unread offset,
//! such as that of a control record, might be its own. Values that are lost writes already are not counted again, and
//! neither are records that may be gone (see `facts::removals`). Without such a phase, the last response to `list-offsets`
//! says where the log ends, for values without an offset.

use super::Found;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::tally::Tally;
use crate::report::Example;
use perjury_history::KeyId;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let mut tally = Tally::new(ctx.options.examples_max);
    let mut was_read = false;
    for (id, slot, reached, excuse) in ctx.lost_tails().iter().copied() {
        was_read |= excuse.is_none() && ctx.index.key(id).first_read(slot).is_some();
        let writer = ctx.index.key(id).writer(slot).unwrap_or_default();
        let offset = ctx.index.key(id).first_offset(slot);
        tally.add_at(excuse, 0, (ctx.at(writer, id), offset), (id, slot, reached));
    }
    Found { was_read, ..Found::of(tally, |(id, slot, reached)| example(ctx, id, slot, reached)) }
}

fn example(ctx: &Context<'_>, id: KeyId, slot: Slot, reached: i64) -> Example {
    let key = ctx.index.key(id);
    let writer = key.writer(slot).unwrap_or_default();
    let offset = key.first_offset(slot);
    let (around, fault) = ctx.fault_near(ctx.answered_at(writer, id, slot), None);
    let elsewhere = match offset {
        Some(offset) if offset < reached => " and went past that offset without it",
        Some(_) => "",
        None => " and other records at every offset before it",
    };
    let read = match key.first_read(slot) {
        Some(read) => format!("A consumer had already received the record ({})", ctx.op(read)),
        None => "Nobody ever received the record".into(),
    };
    let who = match &ctx.around.final_read {
        Some(read) if read.completed => "The final read, which began later",
        _ => "A client, which asked later",
    };
    let text = format!(
        "{} was acknowledged by {}{around}. {who}, found the end of the log at offset \
         {reached}{elsewhere}. {read}.",
        crate::words::capital(&ctx.placed(id, slot, offset)),
        ctx.op(writer),
    );
    let mut example = ctx.example(id, slot, offset, [writer], text);
    example.fault = fault;
    example
}
