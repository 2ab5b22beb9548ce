//! What a case takes for granted of its log. A new version of the log links the case to a finding only if it changed that.

use crate::context::Context;
use crate::reach::{Basis, Subject, only_record_at};
use perjury_model::Period;
use perjury_model::records::Slot;
use perjury_model::settings::risks::Rows;
use perjury_model::values::KeyId;
use perjury_rules::case::{About, Case, Damage, Sighting};

/// Whether the final read returned this record at this offset.
fn has_survived(ctx: &Context<'_>, id: KeyId, slot: Slot, offset: Option<i64>) -> bool {
    let last_read = offset.and_then(|offset| ctx.sightings(id).at(slot, offset));
    last_read.zip(ctx.around.final_read.as_ref()).is_some_and(|(seen, read)| seen.row > read.begin)
}

/// Whether clients saw this record at an offset at which the final read did not return it.
fn has_lost_a_copy(ctx: &Context<'_>, id: KeyId, slot: Slot) -> bool {
    let key = ctx.index.key(id);
    key.places(slot).into_iter().any(|at| !has_survived(ctx, id, slot, Some(key.offset_at(at))))
}

/// The record that the last version of the log has at this place.
pub(crate) fn survivor(ctx: &Context<'_>, id: KeyId, place: u32) -> Option<Slot> {
    let key = ctx.index.key(id);
    key.values_at(place)
        .into_iter()
        .find(|slot| has_survived(ctx, id, *slot, Some(key.offset_at(place))))
}

/// Whether the last version of the log has the records on both sides of a jump.
pub(crate) fn is_of_last_version(ctx: &Context<'_>, id: KeyId, records: [Sighting; 2]) -> bool {
    records.into_iter().all(|(slot, offset)| has_survived(ctx, id, slot, offset))
}

/// The highest offset that a case rests on, and the record there if the case is about only one.
#[derive(Clone, Copy)]
struct Place {
    slot: Option<Slot>,
    offset: Option<i64>,
}

fn place(ctx: &Context<'_>, id: KeyId, about: About, offset: Option<i64>) -> Option<Place> {
    let key = ctx.index.key(id);
    let at =
        |offset: Option<i64>| Place { slot: offset.and_then(|at| only_record_at(key, at)), offset };
    Some(match about {
        About::Record(slot) | About::Torn(slot) => Place { slot: Some(slot), offset },
        About::Skipped { places: [first, end], .. } => {
            let first = (first..end).next()?;
            let slot = survivor(ctx, id, first).unwrap_or(key.picked_at(first));
            Place { slot: Some(slot), offset: Some(key.offset_at(first)) }
        }
        About::Reversed(both) if is_of_last_version(ctx, id, both) => return None,
        About::Reversed([from, to]) => Place { slot: None, offset: from.1.max(to.1) },
        About::Either(both) => {
            let is_touched =
                |one: &Place| one.slot.is_none_or(|slot| !has_survived(ctx, id, slot, one.offset));
            let touched = both.into_iter().filter(Option::is_some).map(at).filter(is_touched);
            Place { slot: None, ..touched.max_by_key(|one| one.offset)? }
        }
        About::Place | About::Offset(_) | About::Transaction(_) => at(offset),
    })
}

pub(crate) fn of(ctx: &Context<'_>, case: &Case<'_>, subject: Subject) -> Option<Basis> {
    let (id, Rows { first, last }) = (case.key()?, case.span(ctx));
    let (key, Place { slot, offset }) =
        (ctx.index.key(id), place(ctx, id, case.about, subject.offset)?);
    let time = |row: usize| (row < ctx.history.len()).then(|| ctx.history.time(row)).flatten();
    let to = time(last).unwrap_or(i64::MAX);
    let Some(slot) = slot else {
        // Without an offset, a case rests on its whole log.
        let sent = offset.and_then(|offset| key.sent_at(key.slot_at_offset(offset)?));
        let from = time(sent.map_or(first, |sent| sent.min(first))).unwrap_or(i64::MIN);
        return Some(Basis { period: Period { from, to }, offset: offset.unwrap_or(i64::MAX) });
    };
    let writer = key.writer(slot);
    // Copies that are all in the last version of the log do not come from different versions.
    let has_moved = key.places(slot).len() > 1 && has_lost_a_copy(ctx, id, slot);
    let sent = time(key.sent_at(slot).map_or(first, |sent| sent.min(first))).unwrap_or(i64::MIN);
    let answered = writer
        .filter(|row| ctx.is_ok(*row) && !has_moved)
        .and_then(|row| ctx.answered_at(row, id, slot));
    let others = case.rows.iter().filter(|row| Some(**row) != writer).filter_map(|row| time(*row));
    // An operation that passed the offset before the record was written there has seen an earlier version.
    let earlier = others.min().filter(|seen| Some(*seen) < answered);
    let period =
        Period { from: earlier.or(answered).unwrap_or(sent), to: to.max(answered.unwrap_or(to)) };
    let is_untouched = earlier.is_none() && !has_moved && has_survived(ctx, id, slot, offset);
    // No version of a log has a record that was refused.
    let is_refused = subject.damage == Damage::Exposed && !key.producers.has_transactions;
    // The record of a transaction rests on its marker too.
    let stored =
        key.producers.has_transactions.then(|| ctx.stored_copies(id, slot).event()).flatten();
    let marker = stored
        .and_then(|copies| Some(copies.first()?.marker.map_or(i64::MAX, |marker| marker.offset)));
    Some(Basis { period, offset: offset.filter(|_| !is_untouched && !is_refused).max(marker)? })
}
