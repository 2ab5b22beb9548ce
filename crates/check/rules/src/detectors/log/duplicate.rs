//! # What it is
//! One value is at two or more offsets of a key.
//!
//! # How it is found
//! In the log of each key (every poll of any completion, and the known offsets of sends that must have committed). One case for
//! each key and value. A case is sound if one operation alone sent the value, and the history has it: then the application did
//! not ask for two records. The specification decides whether that send can have left both (see `perjury_model::excuses`).
//! A value at more offsets than it was sent is a sound case too. Records that are older than the history do not count.
//! Tombstones are a case only if there are more of them than were sent.

use crate::case::{About, Case, Cases, Damage, Description, Observations, Particulars, Tally};
use crate::context::Context;
use crate::detectors::files::duplicate_sequence;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::{Excuse, Lookalike};
use perjury_model::logs::scope::Basis;
use perjury_model::producers::excuses;
use perjury_model::records::{KeyIndex, OF_COPIES, Slot};
use perjury_model::rows::{Op, Recorder, is_renamed};
use perjury_model::values::{Claim, KeyId, MopRef};
use perjury_report::catalogue::log;
use perjury_report::words;
use rustc_hash::FxHashMap;
use std::cell::LazyCell;

pub(crate) const RULE: Rule = Rule {
    entry: &log::DUPLICATE,
    detect,
    premises: OF_COPIES,
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Misplaced,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::Has(Claim::AllProducers),
        Definite::OwnValue,
        Definite::KnownProducers,
    ]),
};

const UNSENT: &str = "No recorded send of the value can have taken effect, so there is none that it could be a copy of.";

const UNLOGGED: &str = "Several producers sent the same values, and logs do not show invocations: one copy may come from a producer \
                        that stopped before it logged its acknowledgement.";

/// In the logs of Kafka's tools, the last place of a value that a second producer sent too, which the reader renames as in `7#2`.
fn last_repeated(ctx: &Context<'_>, key: &KeyIndex) -> Option<u32> {
    let is_renamed = |slot: &Slot| is_renamed(&ctx.value(key, *slot));
    let acknowledged = key.slots().filter(|slot| key.writer(*slot).is_some());
    acknowledged.filter(is_renamed).filter_map(|slot| key.index(slot)).max()
}

/// How many records with this value the history may have written.
fn copies(key: &KeyIndex, slot: Slot) -> usize {
    key.own_places(slot).len()
}

/// For each value that was written several times and may still have too many copies, the rows that invoked its sends.
fn sends(ctx: &Context<'_>) -> FxHashMap<(KeyId, Slot), Vec<usize>> {
    let history = ctx.history;
    let mut all: FxHashMap<(KeyId, Slot), Vec<usize>> = FxHashMap::default();
    for (id, key) in ctx.index.keys() {
        let is_suspect = |slot: &Slot| {
            let is_again = key.was_sent_again(*slot);
            let sent = 1 + usize::from(is_again && !key.is_tombstone(*slot));
            (is_again || key.has_older(*slot)) && copies(key, *slot) > sent
        };
        all.extend(key.duplicated().into_iter().filter(is_suspect).map(|s| ((id, s), Vec::new())));
    }
    if all.is_empty() {
        return all;
    }
    for row in history.client_ops(Op::writes, |_| true) {
        let other = history.pair(row).unwrap_or(row);
        if other < row {
            continue;
        }
        // A completion need not repeat the invocation's value.
        for mop in history.mops(if history.mops(other).next().is_some() { other } else { row }) {
            let MopRef::Send { key, value, offset, .. } = mop else { continue };
            let slot = ctx.index.key(key).slot_of_record(offset, value);
            if let Some(rows) = slot.and_then(|slot| all.get_mut(&(key, slot))) {
                rows.push(row);
            }
        }
    }
    all
}

/// Whether these sends cannot have left all copies of the value, and no other copies were there before them.
fn has_more_copies(ctx: &Context<'_>, key: &KeyIndex, slot: Slot, sends: &[usize]) -> bool {
    let is_promised = |row: &usize| ctx.promises.writes_once(ctx.history, *row);
    let is_new = |read: usize| sends.first().is_some_and(|sent| *sent < read);
    (1..copies(key, slot)).contains(&sends.len())
        && !key.was_sent_unplaced(slot)
        && (key.has_older(slot) || key.first_read(slot).is_none_or(is_new))
        && sends.iter().all(is_promised)
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (sends, dumped) = (sends(ctx), duplicate_sequence::repetitions(ctx));
    let mut tally = Tally::new();
    for fates in ctx.fates() {
        let (id, key) = (fates.id, ctx.index.key(fates.id));
        let repeated = LazyCell::new(|| last_repeated(ctx, key));
        for slot in key.duplicated() {
            let sender = key.writer(slot).or(key.open_writer(slot));
            let row = sender.or(key.first_read(slot));
            let excuse = sender.and_then(|row| excuses::copy(ctx, row));
            // What explains a sequence number in a dump explains the copies from there on.
            let excuse = excuse.or_else(|| {
                let (name, last) = (ctx.key(id), key.offset_at(key.first_and_last(slot)?.1));
                dumped.range((&*name, i64::MIN)..=(&*name, last)).next_back()?.1.1
            });
            let is_once = sender.is_some() && !ctx.was_written_again(key, slot);
            let may_be_unlogged = is_once
                && ctx.history.recorder == Recorder::Printed
                && !ctx.history.claims.has(Claim::AllProducers)
                && key.first_and_last(slot).is_some_and(|(first, _)| Some(first) < *repeated);
            let excuse = excuse
                .or_else(|| may_be_unlogged.then(|| Excuse::unless(Claim::AllProducers, UNLOGGED)));
            let is_surplus =
                sends.get(&(id, slot)).is_some_and(|sends| has_more_copies(ctx, key, slot, sends));
            if key.is_tombstone(slot)
                && !is_surplus
                && !fates.duplicated.iter().any(|one| one.slot == slot)
            {
                continue;
            }
            let excuse = Excuse::either(excuse, || match sender {
                _ if is_once || is_surplus => None,
                _ if key.has_older(slot) && copies(key, slot) < 2 => Some(Lookalike::Older.into()),
                Some(_) => Some(Lookalike::SentAgain.into()),
                None => Some(Excuse::unspecified(UNSENT, Event::Unrecorded)),
            });
            // A duplicate is most informative if the application saw its send succeed.
            let weight = i64::from(!sender.is_some_and(|row| ctx.is_ok(row)));
            let first = offsets(ctx, (id, slot)).first().map(|(_, offset)| *offset);
            tally.add(
                Case::new(row.unwrap_or(0), id, sender.as_slice())
                    .offset(first)
                    .about(About::Record(slot))
                    .since(key.first_sent_at(slot))
                    .until(key.read_beyond(slot))
                    .excuse(excuse)
                    .weight(weight),
                (id, slot),
            );
        }
    }
    tally.told_with_observations(
        |case| offsets(ctx, case),
        |case, seen| describe(ctx, seen, case),
        move |case, seen, around| sentence(ctx, seen, case, sends.get(&case).map(Vec::len), around),
    )
}

fn offsets(ctx: &Context<'_>, (id, slot): (KeyId, Slot)) -> Vec<(KeyId, i64)> {
    let key = ctx.index.key(id);
    // List older records only if there is no duplicate without them.
    let places = if copies(key, slot) < 2 { key.places(slot) } else { key.own_places(slot) };
    places.into_iter().map(|place| (id, key.offset_at(place))).collect()
}

/// How many copies of a record are named.
const NAMED_MAX: usize = 4;

fn describe(ctx: &Context<'_>, seen: &Observations, (id, slot): (KeyId, Slot)) -> Description {
    let key = ctx.index.key(id);
    let offsets = Vec::from_iter(offsets(ctx, (id, slot)).into_iter().map(|(_, offset)| offset));
    let shown = offsets.iter().filter_map(|at| seen.get(id, *at, slot).row());
    let shown = Vec::from_iter(shown.take(NAMED_MAX));
    let case = Description::of_record(ctx, id, slot, offsets.first().copied())
        .send(key.writer(slot).or(key.open_writer(slot)))
        .also(shown.iter().copied())
        .breach(shown.last().copied());
    let rows = case.operations.clone();
    case.with(Particulars::Copies(offsets)).fault_over(ctx, &rows)
}

fn sentence(
    ctx: &Context<'_>,
    seen: &Observations,
    (id, slot): (KeyId, Slot),
    sends: Option<usize>,
    around: &str,
) -> String {
    let key = ctx.index.key(id);
    let places: Vec<i64> = offsets(ctx, (id, slot)).into_iter().map(|(_, o)| o).collect();
    let named: Vec<String> = places
        .iter()
        .take(NAMED_MAX)
        .map(|o| format!("at offset {o} ({})", seen.words(ctx, id, *o, slot)))
        .collect();
    let sender = match key.writer(slot) {
        Some(row) if key.was_sent_again(slot) && sends != Some(1) => {
            let times = sends.map_or_else(|| "several".to_owned(), |times| times.to_string());
            format!(", sent {times} times, last by {}", ctx.op(row))
        }
        Some(row) => format!(", sent once by {}", ctx.op(row)),
        None => String::new(),
    };
    format!(
        "Value {} of {}{sender}{around}, appears {}{}.",
        ctx.quoted(key, slot),
        ctx.key(id),
        words::list(&named),
        if places.len() > NAMED_MAX { " and elsewhere" } else { "" },
    )
}
