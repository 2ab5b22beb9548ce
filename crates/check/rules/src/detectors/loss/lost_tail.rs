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
//! neither are records that may be gone (see `perjury_model::logs::removals`). Without such a phase, the last response to `list-offsets`
//! says where the log ends, for values without an offset.
//!
//! So is every other record that the ledger has as lost only because the final read came by without it (see `perjury_model::fates::ledger`).

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::ledger::{Damaged, KeyFates};
use perjury_model::fates::reads::Proof;
use perjury_model::logs::scope::{Basis, Reach};
use perjury_model::records::{OF_LOSS, Slot};
use perjury_model::values::KeyId;
use perjury_report::catalogue::durability;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::LOST_TAIL,
    detect,
    premises: OF_LOSS,
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

/// A missing record, and the offset that was reached without it.
#[derive(Clone, Copy)]
struct Details {
    id: KeyId,
    slot: Slot,
    offset: Option<i64>,
    writer: usize,
    was_read: bool,
    reached: i64,
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let mut add = |one: Details, excuse| {
        let rows = [one.writer];
        let case =
            Case::new(one.writer, one.id, &rows).offset(one.offset).about(About::Record(one.slot));
        let case =
            case.reach(Reach::Record.if_replicated(ctx.was_replicated(one.writer, one.was_read)));
        tally.add(case.until(None).was_read(one.was_read).excuse(excuse), one);
    };
    for &(id, slot, reached, excuse) in ctx.lost_tails() {
        let key = ctx.index.key(id);
        let (writer, was_read) =
            (key.writer(slot).unwrap_or_default(), key.first_read(slot).is_some());
        add(
            Details { id, slot, offset: key.first_offset(slot), writer, was_read, reached },
            excuse,
        );
    }
    for &KeyFates { id, ref lost, .. } in ctx.fates() {
        let told =
            ctx.around.final_read.as_ref().and_then(|read| read.reached.get(&ctx.key(id)).copied());
        for &Damaged { slot, offset, writer, was_read, .. } in
            lost.iter().filter(|one| one.proof == Some(Proof::FinalRead))
        {
            let reached =
                told.max(offset.map(|offset| offset.saturating_add(1))).unwrap_or_default();
            add(
                Details { id, slot, offset, writer, was_read, reached },
                ctx.promises.loss(ctx.acks(writer)).filter(|_| !was_read),
            );
        }
    }
    tally.told(move |one| describe(ctx, one), move |one, around| sentence(ctx, one, around))
}

fn describe(ctx: &Context<'_>, Details { id, slot, offset, writer, .. }: Details) -> Description {
    Description::of_record(ctx, id, slot, offset).send(writer).fault_near(
        ctx,
        ctx.answered_at(writer, id, slot),
        None,
    )
}

fn sentence(
    ctx: &Context<'_>,
    Details { id, slot, offset, writer, was_read, reached }: Details,
    around: &str,
) -> String {
    let key = ctx.index.key(id);
    let elsewhere = match offset {
        Some(offset) if offset < reached => " and went past that offset without it",
        Some(_) => "",
        None => " without it",
    };
    let read = match key.first_read(slot).filter(|_| was_read) {
        Some(read) => format!("A consumer had already received the record ({})", ctx.op(read)),
        None => "Nobody ever received the record".into(),
    };
    let who = match &ctx.around.final_read {
        Some(read) if read.completed => "The final read, which began later",
        _ => "A client, which asked later",
    };
    format!(
        "{} was acknowledged by {}{around}. {who}, found the end of the log at offset \
         {reached}{elsewhere}. {read}.",
        perjury_report::words::capital(&ctx.placed(id, slot, offset)),
        ctx.op(writer),
    )
}
