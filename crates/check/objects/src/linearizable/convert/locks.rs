//! Locks.
//!
//! # Which lock
//! Text that occurs in every acquire and release is the name of the lock; anything else there identifies the client or its token.
//!
//! # Tokens
//! Some locks return a fencing token, which increases from owner to owner. Other numbers in that position, such as session ids, are
//! not as close together as those of a counter.
//!
//! # Time limits
//! A lock with a lease is freed as early as possible: when the lease time has passed since the request, or some time before its owner
//! learns that it has lost the lock.

use super::keyed::{Objects, op};
use super::{Malformed, Object};
use crate::calls::{Call, calls, field};
use perjury_history::{History, Kind, Scalar};
use perjury_linear::op::Op;
use perjury_linear::search::automata::MutexCall;
use rustc_hash::FxHashSet;
use serde_json::Value;
use std::collections::BTreeSet;

/// The operations on a lock.
type Lock = Vec<Op<MutexCall>>;

/// The locks of a history; with `owned` each operation says whose it is.
pub(in crate::linearizable) fn mutexes(
    history: &History,
    owned: bool,
) -> Result<Vec<Object<Lock>>, Malformed> {
    let mut objects: Objects<Lock> = Objects::new();
    let mut calls = calls(history);
    calls.retain(|call| matches!(call.f, "acquire" | "release"));
    let are_named = calls.iter().all(|call| name(call).is_some());
    let has_tokens = has_tokens(&calls);
    let ends = calls.iter().map(|call| end(history, call)).collect::<Result<Vec<_>, _>>()?;
    let lost = lost(history, &calls);
    let is_leased = !lost.is_empty() || ends.iter().any(Option::is_some);
    for (id, (call, end)) in (0u32..).zip(calls.iter().zip(ends)) {
        if call.is_failed() {
            continue;
        }
        let name = name(call).filter(|_| are_named).map(Scalar::from);
        let lock = objects.of(call.key.clone().or(name));
        let owner = call.process.filter(|_| owned || is_leased);
        if call.f == "release" {
            lock.push(op(call, MutexCall::Release { owner }));
            continue;
        }
        let id = if is_leased { id } else { 0 };
        let token = token(call).filter(|_| has_tokens && call.is_ok());
        lock.push(op(call, MutexCall::Acquire { owner, id, token }));
        let lost = lost.contains(&call.invoke).then_some(call.event());
        if let Some(invoke) = end.into_iter().chain(lost).min() {
            let process = call.process;
            lock.push(Op { process, invoke, ret: None, call: MutexCall::Expire(id) });
        }
    }
    Ok(objects.list)
}

/// Whether several may have a lock at once, or there are several locks: what an `acquire` asks for may be permits of a semaphore,
/// a share of the lock, or the number of another one.
pub(in crate::linearizable) fn may_be_shared(history: &History) -> bool {
    const WORDS: [&str; 9] =
        ["count", "mode", "shared", "share", "exclusive", "read", "write", "reader", "writer"];
    let is_word = |text: &str| {
        let text = text.trim_start_matches(':').to_lowercase();
        WORDS.contains(&text.as_str()) || text.contains("permit") || text.contains("semaphore")
    };
    let is_text = |value: &Value| value.as_str().is_some_and(is_word);
    let acquires = |call: &Call<'_>| call.f == "acquire";
    calls(history).iter().filter(|call| acquires(call)).any(|call| match call.asked {
        Value::Object(fields) => fields.iter().any(|(name, value)| is_word(name) || is_text(value)),
        asked => asked.is_number() || is_text(asked),
    })
}

/// The most simultaneous holders of this lock, if it was usually already held when an owner got it. That is typical of a semaphore,
/// while a broken lock fails only occasionally. If all clients held it at once, nothing was limited.
pub(in crate::linearizable) fn owners_at_once(lock: &Lock) -> Option<usize> {
    const SHARED_MIN: usize = 10;
    let event = |op: &Op<MutexCall>| match op.call {
        MutexCall::Acquire { .. } => op.ret.map(|ret| (ret, true, op.process)),
        _ => Some((op.invoke, false, op.process)),
    };
    let mut events: Vec<_> = lock.iter().filter_map(event).collect();
    events.sort_unstable();
    let mut owners: Vec<Option<u32>> = Vec::new();
    let (mut acquired, mut shared, mut most) = (0, 0, 0);
    for (_, acquires, process) in events {
        if acquires {
            acquired += 1;
            shared += usize::from(owners.iter().any(|owner| *owner != process));
            owners.push(process);
            most = most.max(owners.len());
        } else if let Some(own) = owners.iter().position(|owner| *owner == process) {
            owners.remove(own);
        } else {
            owners.pop();
        }
    }
    let clients: FxHashSet<_> = lock.iter().map(|op| op.process).collect();
    (shared >= SHARED_MIN && 2 * shared >= acquired && most < clients.len()).then_some(most)
}

/// The name of the lock that an operation is about.
fn name<'h>(call: &Call<'h>) -> Option<&'h str> {
    let named = ["lock", "name", "resource"].iter().find_map(|name| field(call.asked, name));
    named.unwrap_or(call.asked).as_str()
}

/// The number that the acquisition returned.
fn token(call: &Call<'_>) -> Option<i64> {
    let names = |name: &&String| name.contains("fenc") || name.ends_with("token");
    match call.answered {
        Value::Object(fields) => {
            fields.iter().find(|(name, _)| names(name)).and_then(|(_, value)| value.as_i64())
        }
        number if call.asked.is_null() => number.as_i64(),
        _ => None,
    }
}

/// Whether the numbers that acquires returned are fencing tokens.
fn has_tokens(calls: &[Call<'_>]) -> bool {
    let acquired = calls.iter().filter(|call| call.f == "acquire" && call.is_ok());
    if acquired.clone().any(|call| call.answered.is_object()) {
        return true;
    }
    // Some return the lock's holder.
    let is_owner = |call: &&Call<'_>| token(call) == call.process.map(i64::from);
    if acquired.clone().all(|call| is_owner(&call)) {
        return false;
    }
    let tokens: Vec<i64> = acquired.filter_map(token).collect();
    let distinct: BTreeSet<i64> = tokens.iter().copied().collect();
    let (Some(first), Some(last)) = (distinct.first(), distinct.last()) else { return false };
    distinct.len() == tokens.len() && last.abs_diff(*first) < 4 * tokens.len() as u64
}

/// The earliest event at which a lease may have expired, if the acquisition has one.
fn end(history: &History, call: &Call<'_>) -> Result<Option<u64>, Malformed> {
    let row = usize::try_from(call.invoke).unwrap_or_default();
    let extensions = history.extra(row).map(|extra| &extra.ext);
    let fields = [call.asked.as_object(), extensions, call.answered.as_object()];
    let Some((length, unit)) = fields.into_iter().flatten().flatten().find_map(lease) else {
        return Ok(None);
    };
    let Some(lease) = unit.map(|unit| length.saturating_mul(unit)) else {
        let what = "its lock has a time limit without a unit; name the field like ttl_ms or ttl_s";
        return Err(Malformed::new(row, what));
    };
    let Some(end) = history.time(row).map(|asked| asked.saturating_add(lease)) else {
        return Err(Malformed::new(row, "its lock has a time limit, and no row has a time"));
    };
    let is_over = |row: &usize| history.time(*row).is_some_and(|time| time >= end);
    let first = (row..history.len()).find(is_over).unwrap_or(history.len());
    Ok(Some(first as u64))
}

/// The number in this field if it limits how long an owner may have the lock, and the nanoseconds of its unit if its name has one.
fn lease((name, value): (&String, &Value)) -> Option<(i64, Option<i64>)> {
    const UNITS: [(&[&str], i64); 4] = [
        (&["-s", "_s", "sec", "secs", "seconds"], 1_000_000_000),
        (&["ms", "millis", "milliseconds"], 1_000_000),
        (&["-us", "_us", "micros", "microseconds"], 1_000),
        (&["ns", "nanos", "nanoseconds"], 1),
    ];
    let name = name.to_ascii_lowercase();
    let is_limit = (name.contains("lease") && !name.ends_with("id")) || name.contains("ttl");
    let unit = UNITS.iter().rfind(|(endings, _)| endings.iter().any(|end| name.ends_with(end)));
    Some((value.as_i64().filter(|_| is_limit)?, unit.map(|(_, nanoseconds)| *nanoseconds)))
}

/// The acquires whose owners later learned that they had lost the lock, by their invocations.
fn lost(history: &History, calls: &[Call<'_>]) -> BTreeSet<u64> {
    let mut lost = BTreeSet::new();
    for (n, call) in calls.iter().enumerate().filter(|(_, call)| call.f == "release") {
        let Some((end, Kind::Fail)) = call.end else { continue };
        let error = usize::try_from(end).ok().and_then(|end| history.error(end));
        let code = error.map(|error| error.code.to_lowercase()).unwrap_or_default();
        if !["expired", "lost"].iter().any(|word| code.contains(word)) {
            continue;
        }
        let own = calls[..n].iter().rev().find(|other| other.process == call.process);
        lost.extend(own.filter(|own| own.f == "acquire").map(|own| own.invoke));
    }
    lost
}
