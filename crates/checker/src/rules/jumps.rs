//! Turns the jumps that the walk found into examples with sentences.

use super::Found;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::retention::retention;
use crate::facts::tally::Need;
use crate::facts::tally::{Excuse, Tally};
use crate::facts::walk::Jump;
use crate::observations::{Field, moves};
use crate::report::Example;
use crate::words;
use perjury_history::Claim;
use perjury_history::{Acks, Kind};
use perjury_spec::moves::{
    COMPACTION, DELETION, LATE_WRITE, LEADER_LOST, REBALANCE, RESET, UNCLEAN_ELECTION,
};
use serde_json::json;
use std::ops::Range;

/// Turns steps back between polls into findings. They are excused by a rebalance where one took place.
pub(super) fn polls(ctx: &Context<'_>, tally: &Tally<Jump>) -> Found {
    let excuse = |jump: &Jump| moved(ctx, jump).or_else(|| copied(ctx, jump));
    found(tally.clone().explained(excuse), ctx, poll_sentence)
}

/// Why a rebalance, or something else that the client did, may explain a jump.
fn moved(ctx: &Context<'_>, jump: &Jump) -> Option<Excuse> {
    if is_over_a_rebalance(ctx, jump) {
        let is_shared = ctx.history.says_at(jump.row as usize, Field::Share);
        return Some(if is_shared { Excuse::allowed(SHARED) } else { Excuse::by(&[&REBALANCE]) });
    }
    let is_silent = ctx.promises.subscribes() && !ctx.promises.records_rebalances;
    let otherwise = || ctx.positions.excuse(&ctx.index, ctx.observed(), jump);
    otherwise().or_else(|| is_silent.then(|| Excuse::unless(Claim::AllSeeks, SILENT)))
}

const SHARED: &str = "A member of a share group has no position: each poll returns records that no other member holds (KIP-932).";

const SILENT: &str = "Consumers subscribe, and the history does not say when their groups were rebalanced: after a rebalance reading resumes \
     at the committed offset (Kafka consumer, group management).";

/// Turns skips of polls into findings. They are also excused where all that was skipped may be gone by then, or may have been lost
/// legally.
pub(super) fn skips(ctx: &Context<'_>, tally: &Tally<Jump>) -> Found {
    if !ctx.is_removing && !ctx.may_lose {
        return polls(ctx, tally);
    }
    let loss = if ctx.promises.durable(Some(Acks::All)) { &LEADER_LOST } else { &UNCLEAN_ELECTION };
    let absent = |jump: &Jump| {
        let is_gone = ctx.is_removing && is_gone(ctx, jump);
        let excuse = || {
            if ctx.may_be_compacted {
                Excuse::unless(Need::CleanupPolicy, KEYED)
            } else {
                removal(ctx, jump)
            }
        };
        let gone = is_gone.then(excuse);
        let lost = || (ctx.may_lose && may_be_lost(ctx, jump)).then(|| Excuse::by(&[loss]));
        match gone {
            Some(gone) if gone.need.is_none() => Some(gone),
            open => lost().or(open),
        }
    };
    let tally = tally.clone().without(ctx.options.examples_max, absent);
    let excuse =
        |jump: &Jump| moved(ctx, jump).or_else(|| absent(jump)).or_else(|| copied(ctx, jump));
    found(tally.explained(excuse), ctx, poll_sentence)
}

pub(super) const KEYED: &str = "Later records have the same keys as the skipped ones, and the history does not say whether the topics are compacted \
                     (Kafka topic configuration, cleanup.policy).";

/// The places between the two records of a jump.
fn passed(ctx: &Context<'_>, jump: &Jump) -> Range<u32> {
    let key = ctx.index.key(jump.key);
    match (jump.from.1, jump.to.1) {
        (Some(a), Some(b)) => key.index_from(a.saturating_add(1))..key.index_from(b),
        _ => match (key.first_and_last(jump.from.0), key.first_and_last(jump.to.0)) {
            (Some((_, a)), Some((b, _))) => a + 1..b,
            _ => 0..0,
        },
    }
}

/// Whether no record between the two need have been there.
fn may_be_lost(ctx: &Context<'_>, jump: &Jump) -> bool {
    let (key, places) = (ctx.index.key(jump.key), passed(ctx, jump));
    !places.is_empty() && places.clone().all(|place| !ctx.was_there_at(key, place))
}

/// Why records may be gone from these logs.
fn removal(ctx: &Context<'_>, jump: &Jump) -> Excuse {
    if ctx.promises.is_compacted(&ctx.key(jump.key)) {
        return Excuse::by(&[&COMPACTION]);
    }
    if !ctx.observed().deletions.is_empty() {
        return Excuse::by(&[&DELETION, &RESET]);
    }
    // Unlike its move, this names the value of the setting.
    let retention = retention(ctx, jump.key, jump.from.0, Some(jump.row as usize));
    Excuse::allowed(format!("{} {}", retention.rule(), RESET.rule()))
}

/// Whether the removal of records explains the skip: the record at the consumer's position may have been gone, so that it was reset, or
/// each skipped record has a reason of its own to be absent, and for some that is their removal.
fn is_gone(ctx: &Context<'_>, jump: &Jump) -> bool {
    let (key, places, by) = (ctx.index.key(jump.key), passed(ctx, jump), jump.row as usize);
    let is_removed = |place: u32| ctx.may_be_empty(jump.key, place, by);
    let is_absent = |place: u32| {
        let slot = key.picked_at(place);
        (ctx.index.shows_uncommitted && !key.was_always_acknowledged(slot))
            || (ctx.may_lose && !ctx.was_there(key, slot))
            || is_removed(place)
    };
    !places.is_empty()
        && (ctx.may_reset(jump.key, places.start, by)
            || (places.clone().all(is_absent) && places.clone().any(is_removed)))
}

/// Whether the group moved the topic-partition of this process from one of the two polls to the other.
fn is_over_a_rebalance(ctx: &Context<'_>, jump: &Jump) -> bool {
    let (process, key) = (ctx.history.process(jump.row as usize), ctx.key(jump.key));
    let about = |row: usize| -> Vec<bool> {
        let all = moves(ctx.history, row).into_iter().filter(|one| one.is_about(&key));
        all.map(|one| one.assigned).collect()
    };
    // What the first poll returned after an assignment was read from there on.
    let before = jump.before as usize;
    let mut rows =
        (before + 1..=jump.row as usize).filter(|row| ctx.history.process(*row) == process);
    !matches!(about(before)[..], [] | [true]) || rows.any(|row| !about(row).is_empty())
}

/// Turns jumps between sends into findings.
pub(super) fn sends(ctx: &Context<'_>, tally: &Tally<Jump>) -> Found {
    found(tally.clone().explained(|jump| overtaken(ctx, jump)), ctx, send_sentence)
}

/// Why a record may come after one that was sent after it.
fn overtaken(ctx: &Context<'_>, jump: &Jump) -> Option<Excuse> {
    let (key, before) = (ctx.index.key(jump.key), jump.before as usize);
    let is_in_flight = ctx.invoked(jump.row as usize).is_some_and(|invoked| invoked < before);
    let promises = ctx.promises.of_case(ctx.history, None, &[before]);
    if is_in_flight && !promises.keeps_order() {
        Some(Excuse::allowed(promises.overtaking()))
    } else if is_in_flight && jump.before != jump.row && !ctx.history.claims.has(Claim::SendOrder) {
        Some(Excuse::unspecified(CONCURRENT))
    } else if !key.was_sent(jump.from.0, Kind::Ok) {
        Some(Excuse::by(&[&LATE_WRITE]))
    } else {
        copied(ctx, jump)
    }
}

/// A record that is at several offsets is out of place at all but one of them.
fn copied(ctx: &Context<'_>, jump: &Jump) -> Option<Excuse> {
    let key = ctx.index.key(jump.key);
    let has_copy = |slot| key.first_and_last(slot).is_some_and(|(first, last)| first < last);
    (has_copy(jump.from.0) || has_copy(jump.to.0)).then(|| Excuse::allowed(COPY))
}

const CONCURRENT: &str = "The two sends were concurrent. If different threads made them, either may have reached their shared producer \
                          first.";

/// Why a jump is no violation of its own.
pub(crate) const COPY: &str = "One of the two is at several offsets, and only a copy is out of order: that is judged as a duplicate (Kafka producer \
                    configuration, retries).";

fn found(
    tally: Tally<(Jump, Option<Excuse>)>,
    ctx: &Context<'_>,
    sentence: fn(&Context<'_>, &Jump) -> String,
) -> Found {
    Found::excused(tally, |jump| example(ctx, &jump, sentence(ctx, &jump)))
}

fn example(ctx: &Context<'_>, jump: &Jump, mut sentence: String) -> Example {
    let (around, fault) = ctx.fault_around(jump.row as usize);
    sentence.push_str(&around);
    sentence.push('.');
    let rows = [jump.before as usize, jump.row as usize];
    let mut example = ctx.example(jump.key, jump.to.0, jump.to.1, rows, sentence);
    let table = ctx.index.key(jump.key);
    let values = [ctx.value(table, jump.from.0), ctx.value(table, jump.to.0)];
    example.more.insert("delta".into(), json!(jump.delta));
    example.more.insert("values".into(), json!(values));
    let skipped = skipped(ctx, jump);
    if !skipped.is_empty() {
        example.more.insert("skipped".into(), json!(skipped));
    }
    example.fault = fault;
    example
}

/// The first sixteen values between the two in the version order.
fn skipped(ctx: &Context<'_>, jump: &Jump) -> Vec<perjury_history::Scalar> {
    const SKIPPED_MAX: u32 = 16;
    let table = ctx.index.key(jump.key);
    let (Some(a), Some(b)) = (table.index(jump.from.0), table.index(jump.to.0)) else {
        return Vec::new();
    };
    let between = a.saturating_add(1)..b;
    between.take(SKIPPED_MAX as usize).map(|i| ctx.value(table, table.picked_at(i))).collect()
}

fn process(ctx: &Context<'_>, jump: &Jump) -> String {
    match ctx.history.process(jump.row as usize) {
        Some(p) => format!("client {p}"),
        None => "one client".into(),
    }
}

/// "passing over 12 records" or "17 records back". A record that is at several offsets has no one distance from another.
fn how_far(ctx: &Context<'_>, jump: &Jump) -> String {
    let key = ctx.index.key(jump.key);
    if jump.from.0 == jump.to.0 && !key.is_tombstone(jump.to.0) {
        return "the same record again".into();
    }
    let elsewhere = |(slot, seen): (Slot, Option<i64>)| {
        let places = if key.is_tombstone(slot) { Vec::new() } else { key.places(slot) };
        let mut offsets = places.iter().map(|place| key.offset_at(*place));
        let other = offsets.find(|offset| Some(*offset) != seen).filter(|_| places.len() > 1)?;
        Some(format!("and value {} is also at offset {other}", ctx.quoted(key, slot)))
    };
    let n = jump.delta.unsigned_abs();
    elsewhere(jump.from).or_else(|| elsewhere(jump.to)).unwrap_or_else(|| match jump.delta {
        0 => "the same offset again".into(),
        1.. => format!("passing over {}", words::counted(n - 1, "record", "records")),
        _ => format!("{} back", words::counted(n, "record", "records")),
    })
}

fn offset(at: Option<i64>) -> String {
    at.map_or_else(String::new, |o| format!(" at offset {o}"))
}

fn poll_sentence(ctx: &Context<'_>, jump: &Jump) -> String {
    let table = ctx.index.key(jump.key);
    let from = ctx.placed(jump.key, jump.from.0, jump.from.1);
    let to = ctx.quoted(table, jump.to.0);
    let (far, at) = (how_far(ctx, jump), offset(jump.to.1));
    let after = ctx.op(jump.row as usize);
    if jump.before == jump.row {
        return format!("Within {after}, {from} was followed by value {to}{at}, {far}");
    }
    let (who, before) = (process(ctx, jump), ctx.op(jump.before as usize));
    format!(
        "The last record that {who} read in {before} was {from}; its next read, {after}, began with value {to}{at}, {far}"
    )
}

fn send_sentence(ctx: &Context<'_>, jump: &Jump) -> String {
    let table = ctx.index.key(jump.key);
    let (from, to) = (ctx.quoted(table, jump.from.0), ctx.placed(jump.key, jump.to.0, jump.to.1));
    let place = jump.from.1.or_else(|| table.index(jump.from.0).map(|i| table.offset_at(i)));
    let (far, at) = (how_far(ctx, jump), offset(place));
    let after = ctx.op(jump.row as usize);
    if jump.before == jump.row {
        return format!("{} sent value {from}{at} and next {to}, {far}", words::capital(&after));
    }
    let before = ctx.op(jump.before as usize);
    let producer = ctx.history.producer(jump.row as usize);
    let who =
        producer.map_or_else(|| process(ctx, jump), |p| format!("the producer of client {p}"));
    format!(
        "{} sent value {from}{at} in {before} and next, in {after}, {to}, {far}",
        words::capital(&who)
    )
}
