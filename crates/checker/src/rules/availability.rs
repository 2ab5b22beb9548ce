//! # What it is
//! Four liveness anomalies: a long time without an ok send (`availability-gap`), a long election (`slow-election`), no ok send
//! after everything was healed (`never-recovered`), an operation that stays open (`stuck-client`).
//!
//! # How it is found
//! From the report's availability section: against the declared budget, or where none is declared against a generous
//! threshold (gap and recovery 30 s, election 10 s, open operation 60 s).

use super::Found;
use crate::facts::Context;
use crate::facts::tally::Tally;
use crate::observations::{ends_producer, has_data};
use crate::report::Example;
use crate::words::{self, duration};
use perjury_history::{F, Kind};
use serde_json::{Map, json};

const NS_PER_MS: i64 = 1_000_000;

fn note(text: String, key: Option<String>, ops: Vec<u64>, fault: Option<u64>, ms: u64) -> Example {
    let mut more = Map::new();
    more.insert("ms".into(), json!(ms));
    Example { sentence: text, key, offset: None, value: None, ops, fault, more }
}

pub(super) fn ns(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX / NS_PER_MS).saturating_mul(NS_PER_MS)
}

fn all(ctx: &Context<'_>, examples: Vec<Example>) -> Found {
    let mut tally = Tally::new(ctx.options.examples_max);
    examples.into_iter().for_each(|example| tally.add(None, 0, ctx.at(0, None), example));
    Found::of(tally, |example| example)
}

/// The first send that ended its producer between a fault and the next one: the row of its completion, and the error.
fn ended_producer<'a>(ctx: &Context<'a>, fault: u64) -> Option<(usize, &'a str)> {
    let at = ctx.around.place_of(fault)?;
    let next = ctx.around.faults.get(at + 1).map_or(ctx.history.len(), |f| f.row);
    (ctx.around.faults[at].row..next).find_map(|row| {
        let is_send = matches!(ctx.history.f(row), F::Send | F::Txn) && ctx.index.is_data(row);
        let error = ctx.history.error(row).filter(|_| is_send)?;
        ends_producer(error).then_some((row, error.code.as_str()))
    })
}

pub(super) fn gap(ctx: &Context<'_>) -> Found {
    let limit = ctx.promises.budgets.gap_ms.unwrap_or(30_000);
    let of_faults = ctx.availability.faults.iter().filter_map(|f| {
        let ms = f.longest_gap_ms.filter(|ms| *ms > limit)?;
        let who = f.key.as_ref().map_or_else(|| "no send".into(), |k| format!("no send to {k}"));
        let mut text = format!(
            "Around fault {} ({}), {who} succeeded for {}.",
            f.fault,
            f.f,
            duration(ns(ms))
        );
        let ended = ended_producer(ctx, f.fault);
        if let Some((row, code)) = ended {
            let send = words::capital(&ctx.op(row));
            text += &format!(
                " {send} ended with {code}, after which its idempotent producer could not continue."
            );
        }
        let ops = ended.iter().map(|(row, _)| *row as u64).collect();
        Some(note(text, f.key.clone(), ops, Some(f.fault), ms))
    });
    let mut examples: Vec<Example> = of_faults.collect();
    if let Some(ms) =
        ctx.availability.longest_gap_ms.filter(|ms| *ms > limit && examples.is_empty())
    {
        let at = ctx
            .availability
            .longest_gap_at
            .map_or_else(String::new, |t| format!(", from {} on", duration(t)));
        let text = format!("No send succeeded for {}{at}.", duration(ns(ms)));
        examples.push(note(text, None, Vec::new(), None, ms));
    }
    all(ctx, examples)
}

pub(super) fn election(ctx: &Context<'_>) -> Found {
    let limit = ctx.promises.budgets.election_ms.unwrap_or(10_000);
    let slow = ctx.availability.faults.iter().filter_map(|f| {
        let ms = f.election_ms.filter(|ms| *ms > limit)?;
        let text =
            format!("After fault {} ({}) the election took {}.", f.fault, f.f, duration(ns(ms)));
        Some(note(text, f.key.clone(), Vec::new(), Some(f.fault), ms))
    });
    all(ctx, slow.collect())
}

pub(super) fn recovery(ctx: &Context<'_>) -> Found {
    const TRIES_MIN: u64 = 10;
    let limit = ctx.promises.budgets.recovery_ms.unwrap_or(30_000);
    let Some(healed) = ctx.around.all_healed() else { return Found::default() };
    let progress = ctx.progress;
    let took = match progress.first_ok {
        Some(time) => ctx.around.between(healed, time),
        None if progress.tries >= TRIES_MIN => {
            ctx.around.between(healed, progress.last_try.unwrap_or(healed))
        }
        None => 0,
    };
    let ms = u64::try_from(took / NS_PER_MS).unwrap_or(0);
    if ms <= limit {
        return Found::default();
    }
    let text = match progress.first_ok {
        Some(_) => {
            format!("After the last heal it took {} until a send succeeded.", duration(took))
        }
        None => format!(
            "After the last heal {} were tried for {}, and none succeeded.",
            words::counted(progress.tries, "send", "sends"),
            duration(took)
        ),
    };
    all(ctx, vec![note(text, None, Vec::new(), None, ms)])
}

/// For how many nanoseconds an operation may stay open with this budget.
pub(crate) fn stuck_limit(budget_ms: Option<u64>) -> i64 {
    ns(budget_ms.unwrap_or(60_000))
}

pub(super) fn stuck(ctx: &Context<'_>) -> Found {
    let limit = stuck_limit(ctx.promises.budgets.stuck_ms);
    let mut tally = Tally::new(ctx.options.examples_max);
    for i in ctx.history.client_rows(has_data, |kind| kind == Kind::Invoke) {
        let ended = ctx.history.pair(i);
        let until = ended.and_then(|j| ctx.history.time(j)).or(ctx.around.end);
        let (Some(from), Some(until)) = (ctx.history.time(i), until) else { continue };
        if until.saturating_sub(from) <= limit {
            continue;
        }
        let took = ctx.around.between(from, until);
        if took > limit {
            tally.add(None, -took, ctx.at(i, None), (i, ended, took));
        }
    }
    Found::of(tally, |(i, ended, took)| {
        let end = if ended.is_some() { "took" } else { "never returned; it was open for" };
        let text = format!("{} {end} {}.", words::capital(&ctx.op(i)), duration(took));
        let ms = u64::try_from(took / NS_PER_MS).unwrap_or(0);
        note(text, None, vec![ended.unwrap_or(i) as u64], None, ms)
    })
}
