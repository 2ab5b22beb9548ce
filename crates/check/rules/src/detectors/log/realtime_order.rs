//! # What it is
//! Send A was acknowledged before send B was invoked, both to the same topic-partition, yet A comes after B.
//!
//! # How it is found
//! Walking the offsets of a key from the last to the first, with the earliest acknowledgement seen so far: a value whose
//! send was invoked after that acknowledgement is too early in the log. One case for each such record B; linear. A value
//! that was sent once counts only if it has one offset, so that a duplicate moves nothing; A's send is ok, B's may have any outcome.
//! Of a repeated value, A is the send that was told the offset, and B is the first send unless one was told the offset.
//!
//! If A was acknowledged without an offset and may have been written twice, what was read may be a late copy. Then it counts only if
//! no offset below B is unknown.

use crate::case::{About, Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::{KeyIndex, Premise, Slot};
use perjury_model::values::{Claim, KeyId, Kind};
use perjury_report::catalogue::log;
use std::cell::LazyCell;

pub(crate) const RULE: Rule = Rule {
    entry: &log::REALTIME_ORDER,
    detect,
    premises: &[Premise::OwnValues, Premise::Logs, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::SpecificationIf(shared::are_ordered_by_rows),
    damage: Damage::Misplaced,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::States(Claim::OneClock),
        Definite::OwnValue,
    ]),
};

/// A record, and the row of its acknowledgement or of the invocation of its send.
#[derive(Debug, Clone, Copy)]
struct Record {
    row: usize,
    slot: Slot,
    offset: i64,
}

/// A later send (the record that is too early in the log), and the earlier one.
type Details = (KeyId, Record, Record);

/// The row before which nobody sent the record at this place, and that of its acknowledgement.
fn rows(
    ctx: &Context<'_>,
    key: &KeyIndex,
    slot: Slot,
    place: u32,
) -> (Option<usize>, Option<usize>) {
    if key.has_older(slot) {
        return (None, None);
    }
    if key.was_sent_again(slot) {
        return match key.senders_at(slot, key.offset_at(place)) {
            [own] if ctx.is_ok(own.row) => (Some(own.invoked), Some(own.row)),
            _ => (key.first_sent_at(slot).filter(|_| !ctx.overall.has_unsent), None),
        };
    }
    if key.first_and_last(slot) != Some((place, place)) {
        return (None, None);
    }
    (key.sent_at(slot), key.writer(slot).filter(|_| key.was_sent(slot, Kind::Ok)))
}

/// How many places at the start of a log have no offset below them at which a record may be unseen.
fn known_places(ctx: &Context<'_>, id: KeyId, key: &KeyIndex) -> u32 {
    let bridges = ctx.walk.bridges.get(id.index()).map(Vec::as_slice).unwrap_or_default();
    let follows = |place: &u32| {
        let next = place.checked_sub(1).map_or(0, |last| key.offset_at(last).saturating_add(1));
        key.offset_at(*place) == next || bridges.get(*place as usize) == Some(&true)
    };
    let places = u32::try_from(key.len()).unwrap_or(u32::MAX);
    (0..places).find(|place| !follows(place)).unwrap_or(places)
}

fn reversed(ctx: &Context<'_>, id: KeyId, key: &KeyIndex, tally: &mut Tally<Details>) {
    let known = LazyCell::new(|| known_places(ctx, id, key));
    // The earliest acknowledgement of a record that is certainly at its place, and of one that may be a late copy.
    let mut earliest: [Option<Record>; 2] = [None, None];
    let places = u32::try_from(key.len()).unwrap_or(u32::MAX);
    for place in (0..places).rev() {
        let slot = key.picked_at(place);
        let (sent, acknowledged) = rows(ctx, key, slot, place);
        let record = |row: usize| Record { row, slot, offset: key.offset_at(place) };
        if let Some(sent) = sent {
            let [sure, loose] = earliest.map(|one| one.filter(|one| one.row < sent));
            if let Some(before) = sure.or_else(|| loose.filter(|_| place < *known)) {
                tally.add(
                    Case::new(sent, id, &[before.row, sent])
                        .about(About::Either([Some(before.offset), Some(key.offset_at(place))]))
                        .until(ctx.invoked(sent).filter(|row| ctx.is_ok(*row))),
                    (id, record(sent), before),
                );
            }
        }
        let earliest = &mut earliest[usize::from(key.is_loose(slot))];
        if let Some(row) = acknowledged.filter(|row| earliest.is_none_or(|one| *row < one.row)) {
            *earliest = Some(record(row));
        }
    }
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    ctx.index.keys().for_each(|(id, key)| reversed(ctx, id, key, &mut tally));
    tally.told(move |case| describe(ctx, case), move |case, around| sentence(ctx, case, around))
}

fn describe(ctx: &Context<'_>, (id, later, earlier): Details) -> Description {
    let ended = ctx.history.pair(later.row).unwrap_or(later.row);
    let value = ctx.value(ctx.index.key(id), earlier.slot);
    Description::of_record(ctx, id, later.slot, Some(later.offset))
        .promise(earlier.row)
        .also([later.row])
        .breach(ended)
        .with(Particulars::Overtook { value, offset: earlier.offset })
        .fault_over(ctx, &[earlier.row, ended])
}

fn sentence(ctx: &Context<'_>, (id, later, earlier): Details, around: &str) -> String {
    let key = ctx.index.key(id);
    let (acknowledged, sent) = (earlier.row, later.row);
    let row = ctx.history.pair(sent).unwrap_or(sent);
    format!(
        "{} was acknowledged by {}{around} before {} sent value {}, yet value {} comes before it, at offset {}.",
        perjury_report::words::capital(&ctx.placed(id, earlier.slot, Some(earlier.offset))),
        ctx.op(acknowledged),
        ctx.op(row),
        ctx.quoted(key, later.slot),
        ctx.quoted(key, later.slot),
        later.offset,
    )
}
