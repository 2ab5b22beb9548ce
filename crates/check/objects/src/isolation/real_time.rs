//! Uses real time to narrow down the writers of a value, and to choose which orders to try first.

use crate::isolation::problem::{INITIAL, Problem, Write};
use crate::isolation::solve::{Answer, solve};
use crate::isolation::{Isolation, Level, Sessions};
use std::rc::Rc;

/// When the last writer of a value was invoked, and its value.
type Last = Option<(u64, u32)>;

/// The writers of a key that certainly committed, by their return, each with the two last invocations until then that
/// wrote different values.
#[derive(Debug, Default, Clone)]
struct Overwriters {
    returns: Vec<(u64, u64, u32)>,
    last: Vec<[Last; 2]>,
}

impl Overwriters {
    fn sort(&mut self) {
        self.returns.sort_unstable();
        let mut last: [Last; 2] = [None, None];
        for (_, invoke, value) in &self.returns {
            let new = Some((*invoke, *value));
            let is_same = last[0].is_some_and(|(_, v)| v == *value);
            if is_same {
                last[0] = last[0].max(new);
            } else if new > last[0] {
                last = [new, last[0]];
            } else {
                last[1] = last[1].max(new);
            }
            self.last.push(last);
        }
    }

    /// The last invocation of a transaction that wrote another value and returned before `time`.
    fn before(&self, time: u64, value: u32) -> Option<u64> {
        let at = self.returns.partition_point(|(ret, _, _)| *ret < time).checked_sub(1)?;
        let mut last = self.last[at].into_iter().flatten();
        last.find(|(_, v)| *v != value).map(|(invoke, _)| invoke)
    }
}

/// The same problem without writers that a read cannot have seen under real time and one snapshot: those that began after
/// it had returned, and those whose value had certainly been overwritten when it began. `None` if that changes nothing.
pub(crate) fn narrow(problem: &Problem) -> Option<Problem> {
    if problem.reads.iter().all(|r| r.from.len() < 2) {
        return None;
    }
    let mut overwriters = vec![Overwriters::default(); problem.keys.len()];
    for txn in &problem.txns {
        let Some((ret, invoke)) = txn.ret.zip(txn.invoke) else { continue };
        for Write { key, value } in &txn.writes {
            overwriters[*key as usize].returns.push((ret, invoke, *value));
        }
    }
    overwriters.iter_mut().for_each(Overwriters::sort);
    let mut narrowed = problem.clone();
    for read in narrowed.reads.iter_mut().filter(|r| r.from.len() > 1) {
        let reader = &problem.txns[read.txn as usize];
        let of_key = &overwriters[read.key as usize];
        let since = reader.invoke.and_then(|time| of_key.before(time, read.value));
        let is_possible = |writer: &u32| {
            if *writer == INITIAL {
                return since.is_none();
            }
            let writer = &problem.txns[*writer as usize];
            let is_gone = writer.ret.zip(since).is_some_and(|(ret, since)| ret < since);
            let is_later = writer.invoke.zip(reader.ret).is_some_and(|(invoke, ret)| ret < invoke);
            !is_gone && !is_later
        };
        let left: Rc<[u32]> = read.from.iter().copied().filter(is_possible).collect();
        // Where none is left, the search finds out why.
        if !left.is_empty() {
            read.from = left;
        }
        if let [only] = *read.from
            && only != INITIAL
        {
            narrowed.txns[only as usize].optional = false;
        }
    }
    Some(narrowed)
}

/// How much work one try of [`holds_near`] may take, for each transaction.
const TRY_WORK: u64 = 5_000;

/// Looks for an order close to real time, even though the level does not require it: most stores produce such an order, and an
/// unguided search rarely finds one. Returns a level that holds and implies this one.
pub(crate) fn holds_near(
    problem: &Problem,
    level: Level,
    spend: &mut dyn FnMut(u64) -> bool,
) -> Option<Level> {
    if level.sessions == Sessions::RealTime || level.isolation == Isolation::ReadCommitted {
        return None;
    }
    // Where sessions count, real time is kept as it is: it has their order.
    let delays: &[u64] = if level.sessions == Sessions::Ignored { &[0, 16, 64] } else { &[] };
    for delay in std::iter::once(None).chain(delays.iter().map(Some)) {
        let loose = delay.map(|delay| loosened(problem, *delay));
        let problem = loose.as_ref().unwrap_or(problem);
        let narrowed = narrow(problem);
        // One transaction after the other is the easier order to find.
        let isolations = [Isolation::Serializable, Isolation::Snapshot].into_iter();
        for isolation in isolations.filter(|isolation| *isolation >= level.isolation) {
            let timely = Level { isolation, sessions: Sessions::RealTime };
            let mut used = 0;
            let mut spend = |work: u64| {
                used += work;
                spend(work) && used < TRY_WORK * problem.txns.len() as u64
            };
            if solve(narrowed.as_ref().unwrap_or(problem), timely, &mut spend) == Answer::Holds {
                return Some(delay.map_or(timely, |_| Level { isolation, ..level }));
            }
        }
    }
    None
}

/// The same problem, but read-only transactions may be arbitrarily stale, and each transaction returns later by the time that
/// `delay` others take to return.
fn loosened(problem: &Problem, delay: u64) -> Problem {
    let returns = || problem.txns.iter().filter_map(|txn| txn.ret);
    let span = returns().max().zip(returns().min()).map_or(0, |(last, first)| last - first);
    let delay = (span / problem.txns.len().max(1) as u64).saturating_mul(delay);
    let mut loose = problem.clone();
    for txn in &mut loose.txns {
        txn.ret = txn.ret.map(|ret| ret.saturating_add(delay));
        txn.invoke = txn.invoke.map(|invoke| if txn.writes.is_empty() { 0 } else { invoke });
    }
    loose
}
