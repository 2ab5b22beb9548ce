//! What a history must satisfy before its analyses mean anything.

use crate::columns::History;
use crate::event::{Kind, Process};
use rustc_hash::{FxHashMap, FxHashSet};
use serde::Serialize;

/// The ways in which a history can be malformed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    /// A process invoked an operation while its previous one was still open.
    OverlappingInvoke,
    /// A completion without an open invocation of the same process.
    CompletionWithoutInvoke,
    /// A completion whose function differs from its invocation's.
    MismatchedFunction,
    /// A process continued after an operation of unknown outcome; it must be retired.
    RetiredProcess,
    /// Time went backwards by more than [`CLOCK_NOISE_NS`].
    ReversedTime,
    /// Time went backwards slightly. This happens when clients read their clocks and then wait to record, or when an operation
    /// carries its scheduled time but completed later.
    ClockNoise,
}

/// One place where a history is malformed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// The kind of problem.
    pub kind: ProblemKind,
    /// The index of the event at which it shows.
    pub index: u64,
    /// A sentence that names what is wrong.
    pub message: String,
}

/// A clock that goes back by at most this many nanoseconds does not affect the order of rows.
pub const CLOCK_NOISE_NS: i64 = 1_000_000_000;

/// How many problems of a kind are listed; the rest repeats them.
const PROBLEMS_MAX: usize = 8;

/// Returns a predicate for rows that are only remarks, such as measurements logged by a test's clients: their function is never
/// invoked, and their type is info.
pub fn remarks(history: &History) -> impl Fn(usize) -> bool + '_ {
    let mut invoked = [false; 1 << u8::BITS];
    for i in (0..history.len()).filter(|i| history.kind(*i) == Kind::Invoke) {
        invoked[usize::from(history.f_id(i))] = true;
    }
    move |i| {
        let is_invoked = invoked[usize::from(history.f_id(i))];
        history.has_invocations() && history.kind(i) == Kind::Info && !is_invoked
    }
}

/// Checks the alternation of invocations and completions of each client, and that time does not go back.
///
/// Histories without any invocation (Jepsen's unit-test style) and events without process or time are not faulted for the missing
/// data. At most eight problems of each kind are returned, in history order.
pub fn check(history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    if history.is_timed() && !history.is_irregular {
        return problems;
    }
    let mut open: FxHashMap<u32, usize> = FxHashMap::default();
    let mut retired: FxHashMap<u32, usize> = FxHashMap::default();
    let mut last_time = i64::MIN;
    let is_remark = remarks(history);
    // Operations that were open when a later part of a history began complete in it, at most one for each client.
    let mut begun = FxHashSet::default();
    let begins_late = history.first() > 0;
    for i in 0..history.len() {
        if let Some(t) = history.time(i) {
            if t < last_time {
                let noise = last_time.saturating_sub(t) <= CLOCK_NOISE_NS
                    || (history.kind(i) == Kind::Invoke && ended_after(history, i, last_time));
                let kind = if noise { ProblemKind::ClockNoise } else { ProblemKind::ReversedTime };
                push(&mut problems, kind, i, || {
                    format!("time {t} ns is before {last_time} ns, the time of an earlier event")
                });
            }
            last_time = last_time.max(t);
        }
        let Some(Process::Client(p)) = history.process(i) else { continue };
        if begins_late && begun.insert(p) && history.kind(i) != Kind::Invoke {
            continue;
        }
        if history.kind(i) == Kind::Invoke {
            if let Some(j) = open.insert(p, i).filter(|j| !is_drain(history, *j)) {
                push(&mut problems, ProblemKind::OverlappingInvoke, i, || {
                    format!(
                        "process {p} invokes an operation while its operation {} is still open",
                        number(history, j)
                    )
                });
            }
            if let Some(j) = retired.get(&p) {
                push(&mut problems, ProblemKind::RetiredProcess, i, || {
                    let j = number(history, *j);
                    format!("process {p} continues although its operation {j} ended in info")
                });
            }
        } else if history.has_invocations() && !is_remark(i) {
            completion(history, &mut open, &mut problems, p, i);
            if history.kind(i) == Kind::Info {
                retired.insert(p, i);
            }
        }
    }
    problems
}

/// Whether an operation ended at this time or later, allowing for clock noise. One that ended earlier did not begin at its
/// recorded time.
fn ended_after(history: &History, invoked: usize, time: i64) -> bool {
    let ended = history.pair(invoked).and_then(|end| history.time(end));
    ended.is_none_or(|ended| time.saturating_sub(ended) <= CLOCK_NOISE_NS)
}

/// The index of the event in this row.
fn number(history: &History, row: usize) -> u64 {
    history.first() + row as u64
}

/// Whether a row is about draining a queue, within which a client may dequeue.
fn is_drain(history: &History, i: usize) -> bool {
    history.f(i).as_str().trim_start_matches(':') == "drain"
}

fn completion(
    history: &History,
    open: &mut FxHashMap<u32, usize>,
    problems: &mut Vec<Problem>,
    p: u32,
    i: usize,
) {
    match open.remove(&p) {
        None if is_drain(history, i) && history.pair(i).is_some() => {}
        None => push(problems, ProblemKind::CompletionWithoutInvoke, i, || {
            format!("process {p} completes an operation that it did not invoke")
        }),
        Some(j) if history.f(j) != history.f(i) && is_drain(history, j) => {
            open.insert(p, j);
        }
        Some(j) if history.f(j) != history.f(i) => {
            push(problems, ProblemKind::MismatchedFunction, i, || {
                format!(
                    "process {p} invoked {} at {} and completes {}",
                    history.f(j).as_str(),
                    number(history, j),
                    history.f(i).as_str()
                )
            })
        }
        Some(_) => {}
    }
}

fn push(
    problems: &mut Vec<Problem>,
    kind: ProblemKind,
    index: usize,
    message: impl FnOnce() -> String,
) {
    if problems.iter().filter(|p| p.kind == kind).count() < PROBLEMS_MAX {
        problems.push(Problem { kind, index: index as u64, message: message() });
    }
}
