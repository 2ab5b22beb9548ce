//! # What it is
//! A record that must have been committed is missing although reads went past its offset.
//!
//! # How it is found
//! Per key with ok reads: the *bound* is the highest index that an ok read reached, where a value that appears at several offsets counts at
//! its first; a value read at an unknown offset bounds nothing. Every value whose *last* position is at or below the bound must have been
//! read by an ok operation. What was not read, and whose writer must have committed (it is ok, or info with another of its sends read), is
//! lost.
//!
//! An acknowledgement without an offset has no position. Its record is lost if reads found other records at every offset from 0 up to a
//! record that must come after it: one sent after the acknowledgement, or later in the same operation of a producer that preserves order.
//! In the output of Kafka's tools, it is lost if reads left no offset free between its producer's previous and next acknowledged records.
//!
//! Records that may be gone are left out: those that compaction may have removed, and those below an offset up to which
//! records were to be deleted (see `perjury_model::logs::removals`).
//!
//! A case is sound if the acknowledgement promised durability (the operation's own acks, if recorded), if it was given to this very
//! operation or the operation is a transaction, and if no other operation sent the same value.

use crate::case::{About, Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::losses::{Lost, bound, excuse};
use perjury_model::logs::scope::{Basis, Reach};
use perjury_model::records::{KeyIndex, OF_LOSS, Slot};
use perjury_report::catalogue::durability;
use perjury_report::words::capital;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::LOST_WRITE,
    detect,
    premises: OF_LOSS,
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (mut tally, mut bounds) = (Tally::new(), BTreeMap::new());
    for case in ctx.lost().iter().copied() {
        let key = ctx.index.key(case.key);
        let (offset, bound) =
            (key.first_offset(case.slot), *bounds.entry(case.key).or_insert_with(|| bound(key)));
        tally.add(
            Case::new(case.writer, case.key, &[case.writer])
                .offset(offset)
                .about(About::Record(case.slot))
                .until(case.missed)
                .reach(Reach::Record)
                .excuse(excuse(ctx, case.writer)),
            (case, bound),
        );
    }
    tally.told(
        |(case, bound)| describe(ctx, case, bound),
        |(case, bound), around| sentence(ctx, case, bound, around),
    )
}

fn describe(ctx: &Context<'_>, case: Lost, bound: Option<(u32, Slot)>) -> Description {
    let key = ctx.index.key(case.key);
    let place = key.first_and_last(case.slot).map(|(first, _)| first);
    let other = place.and_then(|place| instead(key, place, case.slot));
    let passed = bound.and_then(|(_, slot)| key.first_read(slot));
    let visible = place.and_then(|place| ctx.passed_at(key, place));
    Description::of_record(ctx, case.key, case.slot, place.map(|place| key.offset_at(place)))
        .send(case.writer)
        .also(passed)
        .breach(other.and_then(|slot| key.first_read(slot)).or(passed))
        .with(other.map_or(Particulars::None, |slot| Particulars::Replaced(ctx.value(key, slot))))
        .fault_near(ctx, ctx.answered_at(case.writer, case.key, case.slot), visible)
}

fn sentence(ctx: &Context<'_>, case: Lost, bound: Option<(u32, Slot)>, around: &str) -> String {
    let key = ctx.index.key(case.key);
    let place = key.first_and_last(case.slot).map(|(first, _)| first);
    let offset = place.map(|p| key.offset_at(p));
    let writer = ctx.op(case.writer);
    let what = capital(&ctx.placed(case.key, case.slot, offset));
    let mut text = if ctx.is_ok(case.writer) {
        format!("{what} was acknowledged by {writer}{around}")
    } else {
        format!(
            "{what} belongs to {writer}{around}, which must have committed: another of its records was read"
        )
    };

    if let Some((index, reader)) = bound
        && let Some(read) = key.first_read(reader)
    {
        let (reached, poll) = (key.offset_at(index), ctx.op(read));
        let past = if offset == Some(reached) { "" } else { "past it, " };
        text.push_str(&format!(
            ". Nobody ever received the record, although a consumer read {past}up to offset {reached} ({poll})"
        ));
    }
    let instead = place.and_then(|p| instead(key, p, case.slot));
    if let Some(other) = instead {
        let (value, at) = (ctx.quoted(key, other), offset.unwrap_or_default());
        match key.first_read(other) {
            Some(read) => {
                let poll = ctx.op(read);
                text.push_str(&format!(". Instead, {poll} found value {value} at offset {at}"));
            }
            None => text.push_str(&format!(". Value {value} was written at offset {at} as well")),
        }
    }
    text + "."
}

/// Another value that is at this place: the one that was read, if any was.
fn instead(key: &KeyIndex, place: u32, slot: Slot) -> Option<Slot> {
    let others = key.values_at(place).into_iter().filter(|s| *s != slot);
    others.min_by_key(|s| (key.first_read(*s).is_none(), *s))
}
