//! # What it is
//! One offset of a key holds two or more values.
//!
//! # How it is found
//! In the log of each key (every poll of any completion, and the known offsets of sends that must have committed). One
//! case for each key and offset.
//!
//! Consumers with `read_uncommitted` see records whose transaction may abort, but for them too the record at an offset never
//! changes. What they saw (`peek`) is checked against that log and against what they saw before, with one case for each key
//! and offset.
//!
//! A transaction that aborts, or whose outcome is unknown, keeps the offsets that its records were told: no other value may be there.
//!
//! If acknowledgements are not durable (by each operation's own acks, if recorded), a lost record's offset is reused. So a
//! case is sound only if two of the values must stay there: because their acknowledgements are durable, or because they were
//! *polled* at the offset, since consumers see only what every in-sync replica has.

use crate::case::{Case, Cases, Damage, Description, Observations, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::{Basis, Reach};
use perjury_model::options::Contract;
use perjury_model::records::{KeyIndex, Premise, Slot};
use perjury_model::rows::{self, Op};
use perjury_model::values::{Claim, KeyId, Kind, Scalar};
use perjury_report::catalogue::log;
use perjury_report::words;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &log::INCONSISTENT_OFFSETS,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::SpecificationIf(|ctx, case| {
        case.rows.iter().all(|row| !matches!(ctx.history.op(*row), Op::Peek | Op::ShareFetch))
    }),
    damage: Damage::Misplaced,
    definite: Some(&[Definite::Keeps(Claim::AllFaults)]),
};

#[derive(Debug, Clone)]
struct Details {
    key: KeyId,
    index: u32,
    slots: Vec<u32>,
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    // Why the acknowledgement of the value at this place is not durable.
    let loss = |key: &KeyIndex, place: u32, slot: &u32| {
        let writer = key.writer_at(Slot(*slot), key.offset_at(place));
        ctx.promises.loss(writer.and_then(|writer| ctx.acks(writer)))
    };
    let all = || ctx.index.keys().flat_map(|(id, key)| key.conflicts().map(move |c| (id, c)));
    let offset = |id: KeyId, index: u32| ctx.index.key(id).offset_at(index);
    let durable = all()
        .all(|(id, (at, slots))| slots.iter().all(|s| loss(ctx.index.key(id), at, s).is_none()));
    let mut seen = Observations::default();
    if !durable {
        seen = Observations::collect(ctx, all().map(|(id, (index, _))| (id, offset(id, index))));
    }
    let mut tally = Tally::new();
    for (id, (index, slots)) in all() {
        let polled = |s: &&u32| seen.get(id, offset(id, index), Slot(**s)).polled.is_some();
        let lost = || {
            slots.iter().filter(|s| !polled(s)).filter_map(|s| loss(ctx.index.key(id), index, s))
        };
        let excuse = lost().next().filter(|_| slots.len() - lost().count() < 2);
        let row = slots.iter().filter_map(|s| ctx.index.key(id).writer(Slot(*s))).min();
        let at = Some(offset(id, index));
        tally.add(
            Case::new(row.unwrap_or(0), id, row.as_slice())
                .offset(at)
                .since(sent(ctx.index.key(id), slots))
                .until(shown(ctx.index.key(id), slots))
                .reach(Reach::Record)
                .excuse(excuse),
            Details { key: id, index, slots: slots.to_vec() },
        );
    }
    told(ctx, tally).before(peeked(ctx)).before(uncommitted(ctx))
}

/// The row in which the first of these values was sent.
fn sent(key: &KeyIndex, slots: &[u32]) -> Option<usize> {
    slots.iter().map(|slot| key.first_sent_at(Slot(*slot))).min()?
}

/// The row by which all of them had been seen at their offset, if they have only that one.
fn shown(key: &KeyIndex, slots: &[u32]) -> Option<usize> {
    slots.iter().map(|slot| Slot(*slot)).try_fold(0, |last: usize, slot| {
        key.first_and_last(slot).filter(|(first, last)| first == last)?;
        Some(last.max(key.first_read(slot).max(key.writer(slot))?))
    })
}

fn told<'c>(ctx: &'c Context<'c>, tally: Tally<Details>) -> Cases<'c> {
    tally.told_with_observations(
        |case| vec![(case.key, ctx.index.key(case.key).offset_at(case.index))],
        |case, seen| describe(ctx, seen, &case),
        |case, seen, around| sentence(ctx, seen, &case, around),
    )
}

/// The offsets that transactions without a commit were told, and at which the log has another value.
fn uncommitted<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    if ctx.options.contract != Contract::Kafka || !ctx.promises.has_transactions {
        return Cases::default();
    }
    let mut tally = Tally::new();
    let rows = ctx.history.client_ops(Op::writes, |kind| matches!(kind, Kind::Fail | Kind::Info));
    for row in rows.filter(|row| ctx.promises.atomic(ctx.history.op(*row))) {
        ctx.index.for_each_write(row, |id, slot, offset| {
            let key = ctx.index.key(id);
            let Some((offset, other)) = offset.and_then(|at| Some((at, key.slot_at_offset(at)?)))
            else {
                return;
            };
            // An offset with several values has its case already, and a weak acknowledgement may have named it first.
            let is_taken = other != slot
                && key.rivals_at(key.index_from(offset)).is_empty()
                && key.first_read(other).is_some()
                && key.writer_at(other, offset).is_none_or(|w| ctx.promises.durable(ctx.acks(w)))
                && (!key.was_sent_again(other) || !ctx.may_lose);
            if is_taken && ctx.promises.durable(ctx.acks(row)) {
                tally.add(
                    Case::new(row, id, &[row])
                        .offset(Some(offset))
                        .since(key.first_sent_at(other))
                        .until(shown(key, &[other.0])),
                    Details {
                        key: id,
                        index: key.index_from(offset),
                        slots: vec![slot.0, other.0],
                    },
                );
            }
        });
    }
    told(ctx, tally)
}

/// The peek that returned an unexpected value, and the source of the expected one.
#[derive(Debug, Clone)]
struct Peeked {
    key: KeyId,
    offset: i64,
    /// What the log holds, or what an earlier peek at this row returned.
    expected: (Scalar, Option<usize>),
    given: (Scalar, usize),
}

/// Every record of every peek: key, offset, value and row.
fn looks(ctx: &Context<'_>) -> impl Iterator<Item = (KeyId, i64, Scalar, usize)> {
    ctx.observed().peeks.iter().flat_map(move |row| {
        let records = rows::peeked(ctx.history, *row);
        records.filter_map(move |(key, offset, value)| {
            Some((ctx.key_named(key)?, offset, value, *row))
        })
    })
}

fn peeked<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    // The value at each offset that anybody peeked at; nothing once the offset has a case.
    let mut known: BTreeMap<(KeyId, i64), Option<(Scalar, usize)>> = BTreeMap::new();
    for (id, offset, value, row) in looks(ctx) {
        let key = ctx.index.key(id);
        let place = key.index_from(offset);
        let there = (place as usize) < key.len() && key.offset_at(place) == offset;
        let log = if there { key.values_at(place) } else { Vec::new() };
        let differs = !log.is_empty() && log.iter().all(|slot| ctx.value(key, *slot) != value);
        let before = known.entry((id, offset)).or_insert_with(|| Some((value.clone(), row)));
        let Some((earlier, at)) = before.clone() else { continue };
        // A record that nobody has read gives up its offset if its acknowledgement was not durable.
        let loss = |slot: &Slot| {
            let writer = key.writer_at(*slot, offset).filter(|_| key.first_read(*slot).is_none());
            ctx.promises.loss(ctx.acks(writer?))
        };
        let (expected, excuse) = if earlier != value {
            ((earlier, Some(at)), None)
        } else if differs {
            let lasting = log.iter().find(|slot| loss(slot).is_none()).unwrap_or(&log[0]);
            ((ctx.value(key, *lasting), None), loss(lasting))
        } else {
            continue;
        };
        *before = None;
        let rows = [row];
        let case = Case::new(row, id, &rows).offset(Some(offset)).since(None).until(None);
        tally.add(case.excuse(excuse), Peeked { key: id, offset, expected, given: (value, row) });
    }
    tally.told(
        move |case| describe_peeked(ctx, case),
        move |case, around| peeked_sentence(ctx, &case, around),
    )
}

fn describe_peeked(
    ctx: &Context<'_>,
    Peeked { key, offset, expected, given }: Peeked,
) -> Description {
    Description::of_partition(&ctx.key(key), Some(offset))
        .promise(expected.1)
        .breach(given.1)
        .fault_at(ctx, given.1)
        .with(Particulars::Rivals(vec![expected.0, given.0]))
}

fn peeked_sentence(ctx: &Context<'_>, case: &Peeked, around: &str) -> String {
    let key = ctx.key(case.key);
    let before = match case.expected.1 {
        Some(row) => {
            format!("{} had seen value {} there", ctx.op(row), words::value(&case.expected.0))
        }
        None => format!("the log has value {} there", words::value(&case.expected.0)),
    };
    format!(
        "{} saw value {} at offset {} of {key}{around}, but {before}.",
        words::capital(&ctx.op(case.given.1)),
        words::value(&case.given.0),
        case.offset,
    )
}

/// How many of the values at one offset are named.
const NAMED_MAX: usize = 4;

fn describe(ctx: &Context<'_>, seen: &Observations, case: &Details) -> Description {
    let key = ctx.index.key(case.key);
    let (offset, slots) = (key.offset_at(case.index), case.slots.iter().map(|slot| Slot(*slot)));
    let seen = slots.clone().take(NAMED_MAX).map(|slot| seen.get(case.key, offset, slot));
    let mut rows = Vec::from_iter(seen.flat_map(|one| one.sent.into_iter().chain(one.polled)));
    let values = slots.map(|slot| ctx.value(key, slot)).collect();
    let record = Description::of_record(ctx, case.key, Slot(case.slots[0]), Some(offset))
        .with(Particulars::Rivals(values))
        .fault_over(ctx, &rows);
    rows.sort_unstable();
    let (earliest, latest) = (rows.first().copied(), rows.last().copied());
    record.promise(earliest).also(rows).breach(latest)
}

fn sentence(ctx: &Context<'_>, seen: &Observations, case: &Details, around: &str) -> String {
    let key = ctx.index.key(case.key);
    let offset = key.offset_at(case.index);
    let slots: Vec<Slot> = case.slots.iter().map(|s| Slot(*s)).collect();
    let mut when = around.strip_circumfix(" (", ")").map(|when| format!(", {when}"));
    let named = Vec::from_iter(slots.iter().take(NAMED_MAX).map(|slot| {
        let (value, how) = (ctx.quoted(key, *slot), seen.words(ctx, case.key, offset, *slot));
        format!("value {value} ({how}{})", when.take().unwrap_or_default())
    }));
    format!(
        "Offset {offset} of {} has held {}{}.",
        ctx.key(case.key),
        words::list(&named),
        if slots.len() > NAMED_MAX { ", among others" } else { "" },
    )
}
