//! # What it is
//! The log of a topic-partition was seen to start above records that it had held, and nothing allowed their deletion.
//!
//! # How it is found
//! For each key, each record is checked against the first observed log start beyond it (see `perjury_model::logs::starts`). A case is a record that an
//! ok operation had read or whose writer must have committed, unless it is already a lost write, superseded, or requested to be deleted. A
//! case is sound if retention does not allow deletion at the record's age, and if the record was read or its acknowledgement was durable.

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::ledger::Damaged;
use perjury_model::fates::losses::wrote_all;
use perjury_model::fates::reads::Proof;
use perjury_model::logs::scope::{Basis, Reach};
use perjury_model::logs::starts::{Beginning, Shown};
use perjury_model::records::{OF_LOSS, Slot};
use perjury_model::values::KeyId;
use perjury_report::catalogue::durability;
use perjury_report::words::capital;
use rustc_hash::FxHashSet;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::LOST_HEAD,
    detect,
    premises: OF_LOSS,
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

/// The record with its offset, and where the log began.
type Details = (KeyId, Slot, i64, Beginning);

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let lost: FxHashSet<(KeyId, Slot)> = ctx.lost().iter().map(|l| (l.key, l.slot)).collect();
    let mut tally = Tally::new();
    for fates in ctx.fates() {
        let (id, key) = (fates.id, ctx.index.key(fates.id));
        let mut counted = FxHashSet::default();
        for &Damaged { writer, was_read, slot, offset, proof, .. } in &fates.lost {
            let (Some(Proof::Start(seen)), Some(offset)) = (proof, offset) else { continue };
            let (rows, excuse) =
                ([writer], ctx.promises.loss(ctx.acks(writer)).filter(|_| !was_read));
            let case = Case::new(0, id, &rows)
                .offset(Some(offset))
                .about(About::Record(slot))
                .reach(Reach::of_start(ctx, key, seen))
                .until(Some(seen.row));
            tally.add(
                case.was_read(was_read).excuse(excuse).weight(offset),
                (id, slot, offset, seen),
            );
            counted.insert(offset);
        }
        // The others were removed, came back, or were never acknowledged.
        let rising = ctx.beginnings().rising(id);
        let mut shown = rising.iter().copied().peekable();
        for place in 0..rising.last().map_or(0, |seen| key.index_from(seen.offset)) {
            while shown.next_if(|seen| seen.offset <= key.offset_at(place)).is_some() {}
            let Some(&seen) = shown.peek() else { break };
            let slot = key.picked_at(place);
            // A value at several places was read at one of them; only an acknowledgement says which.
            let alone = key.first_and_last(slot) == Some((place, place));
            let was_read = alone
                && key.first_read(slot).is_some_and(|row| row < seen.row)
                && ctx.was_committed(key, slot);
            let offset = key.offset_at(place);
            let writer = key.writer_at(slot, offset).filter(|_| alone || key.was_sent_again(slot));
            let acknowledged = writer.filter(|w| wrote_all(ctx, *w) && *w < seen.row);
            let was_there = was_read || acknowledged.is_some();
            let record = (slot, Some(offset));
            let is_removed = ctx.removals().is_superseded(id, slot)
                || ctx.removals().deletion(ctx, id, record, Some(seen.row)).is_some();
            if !was_there || is_removed || lost.contains(&(id, slot)) || counted.contains(&offset) {
                continue;
            }
            let lost = || ctx.promises.loss(ctx.acks(acknowledged.filter(|_| !was_read)?));
            let excuse = ctx.beginnings().explain(ctx, id, record, Some(seen.row)).or_else(lost);
            tally.add(
                Case::new(0, id, acknowledged.as_slice())
                    .offset(Some(offset))
                    .since(key.first_sent_at(slot))
                    .until(Some(seen.row))
                    .reach(Reach::of_start(ctx, key, seen))
                    .was_read(was_read)
                    .excuse(excuse)
                    .weight(offset),
                (id, slot, offset, seen),
            );
        }
    }
    tally.told(move |case| describe(ctx, case), move |case, around| sentence(ctx, case, around))
}

/// The row which shows that the record was in the log, and whether that is a read.
fn shown_there(ctx: &Context<'_>, (id, slot, offset, seen): Details) -> (usize, bool) {
    let key = ctx.index.key(id);
    match (key.first_read(slot), key.writer_at(slot, offset)) {
        (Some(read), _) if read < seen.row && key.places(slot).len() == 1 => (read, true),
        (_, writer) => (writer.unwrap_or_default(), false),
    }
}

fn describe(ctx: &Context<'_>, case @ (id, slot, offset, seen): Details) -> Description {
    Description::of_record(ctx, id, slot, Some(offset))
        .between(shown_there(ctx, case).0, seen.row)
        .fault_at(ctx, seen.row)
}

fn sentence(ctx: &Context<'_>, (id, slot, offset, seen): Details, around: &str) -> String {
    let (proof, was_read) = shown_there(ctx, (id, slot, offset, seen));
    let was = if was_read { "read by" } else { "acknowledged by" };
    let shown = match seen.shown {
        Shown::Reported if ctx.history.process(seen.row).is_some_and(|p| p.is_client()) => {
            format!("{} was told that the log begins at offset {}", ctx.op(seen.row), seen.offset)
        }
        Shown::Reported
            if ctx.around.final_read.as_ref().is_none_or(|read| read.end != seen.row) =>
        {
            format!("then the cluster said that the log begins at offset {}", seen.offset)
        }
        Shown::Reported => format!("after the final reads the log began at offset {}", seen.offset),
        Shown::Read | Shown::Held => {
            format!(
                "{}, which read from the beginning, received offset {} first",
                ctx.op(seen.row),
                seen.offset
            )
        }
    };
    format!(
        "{} was {was} {}; {shown}{around}.",
        capital(&ctx.placed(id, slot, Some(offset))),
        ctx.op(proof),
    )
}
