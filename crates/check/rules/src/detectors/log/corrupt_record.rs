//! # What it is
//! A polled record differs from what was sent: its checksum, its key, its partition or its headers.
//!
//! # How it is found
//! The recorder compares each polled record with what was sent and notes what differs (`corrupt` in the record's details). One
//! case for each such record of each poll. If it notes only the sent (`record_key`) and polled keys, they are compared here. A
//! differing key is a case if another record of the topic-partition came with a matching one, which shows that both use the
//! same encoding.

use crate::case::{Case, Cases, Damage, Description, Particulars, SENT_TO, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::{Field, RecordKey};
use perjury_model::values::{KeyId, RecordsRef};
use perjury_report::catalogue::log;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const RULE: Rule = Rule {
    entry: &log::CORRUPT_RECORD,
    detect,
    premises: &[Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Exposed,
    definite: Some(&[Definite::OwnValue]),
};

/// The poll's row, the record's position, and what is corrupt.
type Details<'a> = (usize, KeyId, Slot, Option<i64>, &'a str);

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    if ctx.history.record_metas().any(|meta| meta.corrupt.is_some()) {
        for i in ctx.index.data_completions().filter(|i| ctx.history.op(*i).reads()) {
            ctx.history.polled(i).for_each(|group| look(ctx, i, group, &mut tally));
        }
    }
    if ctx.history.says(Field::RecordKey) {
        other_keys(ctx, &mut tally);
    }
    tally.told(move |case| describe(ctx, case), move |case, around| sentence(ctx, case, around))
}

/// Records that came with another key than they were sent with.
fn other_keys<'a>(ctx: &Context<'a>, tally: &mut Tally<Details<'a>>) {
    let mut differing: BTreeMap<KeyId, Vec<(Slot, Option<i64>)>> = BTreeMap::new();
    let mut intact = BTreeSet::new();
    ctx.for_each_meta(|id, offset, value, meta| {
        let key = ctx.index.key(id);
        let (Some(slot), Some(polled)) = (key.slot_of_record(offset, value), &meta.key) else {
            return;
        };
        let writer = key.writer(slot).filter(|_| !ctx.was_written_again(key, slot));
        // A list would name one for each record of the operation.
        match writer.and_then(|writer| ctx.history.record_key(writer)) {
            Some(RecordKey::Plain(sent)) if sent == *polled => drop(intact.insert(id)),
            Some(RecordKey::Plain(_)) => differing.entry(id).or_default().push((slot, offset)),
            _ => {}
        }
    });
    for (id, records) in differing.into_iter().filter(|(id, _)| intact.contains(id)) {
        for (slot, offset) in records {
            let Some(read) = ctx.index.key(id).first_read(slot) else { continue };
            tally.add(Case::new(read, id, &[read]).offset(offset), (read, id, slot, offset, "key"));
        }
    }
}

fn look<'a>(ctx: &Context<'a>, i: usize, group: RecordsRef<'a>, tally: &mut Tally<Details<'a>>) {
    for (offset, value, meta) in group.with_metas() {
        let Some(what) = meta.and_then(|meta| meta.corrupt.as_deref()) else { continue };
        if ctx.history.is_foreign_record(&ctx.history.value(value)) {
            continue;
        }
        if let Some(slot) = ctx.index.key(group.key).slot_of_record(offset, value) {
            tally.add(
                Case::new(i, group.key, &[i]).offset(offset),
                (i, group.key, slot, offset, what),
            );
        }
    }
}

/// The topic-partition that an intact record was sent to, if that is what its consumer found wrong with it.
fn meant_for(what: &str) -> Option<&str> {
    what.strip_prefix(SENT_TO)
}

fn describe(ctx: &Context<'_>, (row, id, slot, offset, what): Details<'_>) -> Description {
    let particulars = match meant_for(what) {
        Some(other) => Particulars::MeantFor(other.to_owned()),
        None => Particulars::Changed(what.to_owned()),
    };
    let record = Description::of_record(ctx, id, slot, offset).with(particulars);
    record.send(ctx.index.key(id).writer(slot)).breach(row).fault_at(ctx, row)
}

fn sentence(ctx: &Context<'_>, (row, id, slot, offset, what): Details<'_>, around: &str) -> String {
    let sender =
        ctx.index.key(id).writer(slot).map_or_else(String::new, |w| format!(" by {}", ctx.op(w)));
    let difference = meant_for(what).map_or_else(
        || format!("its {what} is not what was sent{sender}"),
        |other| format!("it was sent to {other}"),
    );
    format!("{} {}{around}; {difference}.", ctx.read_by(row), ctx.placed(id, slot, offset))
}
