//! # What it is
//! A value was polled that no operation of the history sent, completed or not.
//!
//! # How it is found
//! Every value of a key that any completion polled, and that neither a completion nor an open invocation sent to that key.
//! One case for each key and value.
//!
//! The claims `all-producers` and `started-empty` give way to signs against them unless somebody states them. If no operation sends to a topic, such as a copy that another
//! program makes, its writers were not recorded. A record before everything that was sent may be older than the history, unless it
//! was sent to another partition of the topic. A send without a partition may have gone to any.

use crate::case::{About, Case, Cases, Damage, Description, Observations, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{KeyIndex, Premise, Sign, Slot};
use perjury_model::rows::{Op, Recorder, peeked, topic_of, unplaced_keys};
use perjury_model::share_groups::LogEnd;
use perjury_model::values::{Claim, KeyId, Scalar};
use perjury_report::catalogue::log;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const RULE: Rule = Rule {
    entry: &log::PHANTOM_READ,
    detect,
    premises: &[Premise::Sends, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::SpecificationIf(|ctx, case| {
        case.rows.iter().all(|row| ctx.history.op(*row) != Op::ShareFetch)
    }),
    damage: Damage::Exposed,
    definite: Some(&[
        Definite::States(Claim::AllProducers),
        Definite::States(Claim::OneClock),
        Definite::AllSends,
    ]),
};

const ELSEWHERE: &str =
    "No operation in the history sends to this topic: its producer was not recorded.";
const ANYWHERE: &str = "The value was sent to this topic, and the history does not say which partition the producer chose.";
const BEFORE: &str = "The record precedes everything that was sent in the history: it may have been in the log before the history began.";

/// The operation that sent the value to this key, or was to.
fn sender(key: &KeyIndex, slot: Slot) -> Option<usize> {
    key.writer(slot).or(key.open_writer(slot))
}

/// A value that nobody sent to its key.
struct Phantom {
    key: KeyId,
    slot: Slot,
    /// Whether it comes before all that was sent there.
    is_before: bool,
    /// The row by which the log had its offset, if that was before anything was sent there. No later send to another partition wrote it.
    existed_by: Option<usize>,
}

fn phantoms(ctx: &Context<'_>) -> Vec<Phantom> {
    let mut all = Vec::new();
    for (id, key) in ctx.index.keys() {
        let place = |slot: Slot| Some(key.first_and_last(slot)?.0);
        // The first tombstone may be older than the history.
        let sent = || key.slots().filter(|s| sender(key, *s).is_some() && !key.is_tombstone(*s));
        let first = LazyCell::new(|| sent().filter_map(place).min());
        let is_foreign = |slot: &Slot| ctx.history.is_foreign_record(&ctx.value(key, *slot));
        for slot in key.slots_with(Sign::Unsent).filter(|slot| !is_foreign(slot)) {
            let is_before = place(slot).is_some_and(|place| {
                (0..key.lowest_told.unwrap_or(i64::MAX)).contains(&key.offset_at(place))
                    && (key.is_older(key.offset_at(place))
                        || first.is_none_or(|first| place < first))
            });
            let existed_by = place(slot).and_then(|place| {
                let first = key.early_ends.partition_point(|(_, end)| *end <= key.offset_at(place));
                key.early_ends.get(first).map(|(row, _)| *row)
            });
            all.push(Phantom { key: id, slot, is_before, existed_by });
        }
    }
    all
}

/// For each of them, why a producer outside the history may have sent it.
fn excuses(ctx: &Context<'_>, phantoms: &[Phantom]) -> Vec<Option<Excuse>> {
    if phantoms.is_empty() {
        return Vec::new();
    }
    let topic = |id: KeyId| topic_of(ctx.history.key(id));
    let mut by_topic: BTreeMap<&str, Vec<&KeyIndex>> = BTreeMap::new();
    for (id, key) in
        ctx.index.keys().filter(|(_, key)| key.slots().any(|s| sender(key, s).is_some()))
    {
        by_topic.entry(topic(id)).or_default().push(key);
    }
    let is_written = |id: KeyId| by_topic.contains_key(topic(id));
    // When its value was first sent to that key.
    let sent_to = |one: &Phantom, key: &KeyIndex| {
        let value = ctx.index.key(one.key).value(one.slot);
        let slot = key.slot_of(value).filter(|slot| sender(key, *slot).is_some())?;
        Some(
            key.senders(slot)
                .iter()
                .map(|send| send.invoked)
                .chain(key.sent_at(slot))
                .min()
                .unwrap_or(0),
        )
    };
    let is_misplaced = |one: &Phantom| {
        let mut sent =
            by_topic.get(topic(one.key)).into_iter().flatten().filter_map(|key| sent_to(one, key));
        sent.any(|row| one.existed_by.is_none_or(|by| row < by))
    };
    let is_unplaced = |one: &Phantom| {
        let mut all = unplaced_keys(ctx.history, one.key).into_iter();
        is_written(one.key) && all.any(|to| sent_to(one, ctx.index.key(to)).is_some())
    };
    let claims = &ctx.history.claims;
    let excuse = |one: &Phantom| {
        // Jepsen's keys are numbers, each a partition that is new.
        let is_named = matches!(ctx.history.key(one.key), Scalar::Str(_));
        let is_open =
            |claim: Claim| ctx.history.lacks(claim) || (is_named && !claims.states(claim));
        if is_named && is_unplaced(one) {
            Some(Excuse::unspecified(ANYWHERE, Event::Clients))
        } else if !is_written(one.key) && is_open(Claim::AllProducers) {
            Some(Excuse::unless(Claim::AllProducers, ELSEWHERE))
        } else {
            let may_be_older = one.is_before && !is_misplaced(one) && is_open(Claim::StartedEmpty);
            may_be_older.then(|| Excuse::unless(Claim::StartedEmpty, BEFORE))
        }
    };
    phantoms.iter().map(excuse).collect()
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let phantoms = phantoms(ctx);
    for (Phantom { key, slot, .. }, excuse) in phantoms.iter().zip(excuses(ctx, &phantoms)) {
        let read = ctx.index.key(*key).first_read(*slot);
        tally.add(
            Case::new(read.unwrap_or(usize::MAX), *key, read.as_slice())
                .about(About::Record(*slot))
                .until(read)
                .excuse(excuse),
            (*key, *slot),
        );
    }
    tally
        .told_with_observations(
            |(id, slot)| {
                Vec::from_iter(ctx.index.key(id).first_offset(slot).map(|offset| (id, offset)))
            },
            |case, seen| describe(ctx, seen, case),
            |case, seen, around| sentence(ctx, seen, case, around),
        )
        .and(of_share_group(ctx))
}

/// What a share group received where the log has nothing. Another record at that offset would be a case of `inconsistent-offsets`.
fn of_share_group<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (mut tally, mut seen, mut ends) = (Tally::new(), BTreeSet::new(), BTreeMap::new());
    let polls = ctx.observed().peeks.iter().filter(|row| {
        ctx.history.op(**row) == Op::ShareFetch && ctx.history.recorder == Recorder::Perjury
    });
    for (row, (name, offset, value)) in
        polls.flat_map(|row| peeked(ctx.history, *row).map(|record| (*row, record)))
    {
        let Some((id, key)) = ctx.key_named(name).map(|id| (id, ctx.index.key(id))) else {
            continue;
        };
        let slot = ctx.history.value_id(&value).and_then(|value| key.slot_of(value));
        let end = ends.entry(id).or_insert_with(|| LogEnd::of(ctx, id));
        let is_beyond_end = end.and_then(|end| end.at(row)).is_some_and(|end| offset >= end);
        let is_unsent = slot.and_then(|slot| sender(key, slot)).is_none();
        if key.slot_at_offset(offset).is_none()
            && (is_unsent || is_beyond_end)
            && seen.insert((id, offset))
        {
            tally.add(
                Case::new(row, id, &[row]).offset(Some(offset)).since(None).until(None),
                (row, name, offset, value, is_unsent),
            );
        }
    }
    tally.told(
        move |(row, name, offset, value, _)| {
            Description { value: Some(value), ..Description::of_partition(name, Some(offset)) }
                .breach(row)
        },
        move |(row, name, offset, value, is_unsent), _| {
            let (poll, shown) = (
                perjury_report::words::capital(&ctx.op(row)),
                perjury_report::words::value(&value),
            );
            let but = if is_unsent { "nobody sent it there" } else { "the log ends before that" };
            format!("{poll} returned value {shown} at offset {offset} of {name}, but {but}.")
        },
    )
}

/// The lowest offset of a record, and the poll that returned it.
fn sighting(
    ctx: &Context<'_>,
    seen: &Observations,
    (id, slot): (KeyId, Slot),
) -> (Option<i64>, Option<usize>) {
    let key = ctx.index.key(id);
    let offset = key.first_offset(slot);
    (offset, key.first_read(slot).or(offset.and_then(|at| seen.get(id, at, slot).polled)))
}

fn describe(
    ctx: &Context<'_>,
    seen: &Observations,
    case @ (id, slot): (KeyId, Slot),
) -> Description {
    let (offset, reader) = sighting(ctx, seen, case);
    Description::of_record(ctx, id, slot, offset).breach(reader).fault_over(ctx, reader.as_slice())
}

fn sentence(
    ctx: &Context<'_>,
    seen: &Observations,
    case @ (id, slot): (KeyId, Slot),
    around: &str,
) -> String {
    let (offset, reader) = sighting(ctx, seen, case);
    let read_by = reader.map_or_else(|| "A poll returned".into(), |row| ctx.read_by(row));
    format!(
        "{read_by} {}{around}, but no operation ever sent that value there.{}",
        ctx.placed(id, slot, offset),
        ctx.around.about_predecessor(&ctx.key(id)),
    )
}
