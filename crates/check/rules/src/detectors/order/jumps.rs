//! Turns the jumps that the walk found into cases.

use crate::case::{About, Case, Cases, Description, Particulars, Tally};
use crate::context::Context;
use perjury_model::consumers::walk::Jump;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::records::Slot;
use perjury_report::words;
use std::borrow::Borrow;

/// The cases of these jumps, which are kept by reference if the walk has them.
fn cases<'c, J: Borrow<Jump> + Clone + Send + Sync + 'c>(
    ctx: &'c Context<'c>,
    jumps: impl IntoIterator<Item = J>,
    excuse: &dyn Fn(&Jump) -> Option<Excuse>,
    sentence: fn(&Context<'_>, &Jump) -> String,
) -> Cases<'c> {
    let mut tally = Tally::new();
    for kept in jumps {
        let jump: &Jump = kept.borrow();
        let rows = [jump.before as usize, jump.row as usize];
        let records = [jump.from, jump.to];
        let about = if jump.delta > 1 {
            let between = ctx.between(jump);
            About::Skipped { records, places: [between.start, between.end] }
        } else {
            About::Reversed(records)
        };
        let case = Case::new(rows[1], jump.key, &rows).about(about);
        tally.add(case.excuse(excuse(jump)).weight(-jump.delta.abs()), kept);
    }
    tally.told(
        move |jump| describe(ctx, jump.borrow()),
        move |jump, around| format!("{}{around}.", sentence(ctx, jump.borrow())),
    )
}

/// The cases of jumps between polled records. A skip is also excused if all that was skipped may be gone by then, or may have been lost
/// legally.
pub(crate) fn polls<'c>(ctx: &'c Context<'c>, jumps: &'c [Jump]) -> Cases<'c> {
    let gone = |jump: &Jump| {
        (jump.delta > 1 && (ctx.is_removing || ctx.may_lose)).then(|| ctx.skipped(jump))?
    };
    cases(ctx, jumps, &|jump| Excuse::either(jump.excuse, || gone(jump)), poll_sentence)
}

/// The cases of jumps between sends.
pub(crate) fn sends<'c, J: Borrow<Jump> + Clone + Send + Sync + 'c>(
    ctx: &'c Context<'c>,
    jumps: impl IntoIterator<Item = J>,
) -> Cases<'c> {
    cases(ctx, jumps, &|jump| jump.excuse, send_sentence)
}

fn describe(ctx: &Context<'_>, jump: &Jump) -> Description {
    let (table, row) = (ctx.index.key(jump.key), jump.row as usize);
    let values = [jump.from.0, jump.to.0].map(|slot| ctx.value(table, slot));
    Description::of_record(ctx, jump.key, jump.to.0, jump.to.1)
        .between(jump.before as usize, row)
        .with(Particulars::Jump { delta: jump.delta, values, skipped: skipped(ctx, jump) })
        .fault_at(ctx, row)
}

/// The first sixteen values between the two in the version order.
fn skipped(ctx: &Context<'_>, jump: &Jump) -> Vec<perjury_model::values::Scalar> {
    const SKIPPED_MAX: u32 = 16;
    let table = ctx.index.key(jump.key);
    let place = |(slot, offset): (Slot, Option<i64>)| {
        offset.filter(|_| table.is_by_place).map(|at| table.index_from(at)).or(table.index(slot))
    };
    let (Some(a), Some(b)) = (place(jump.from), place(jump.to)) else {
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
