//! Exact answers for small histories of registers, locks and transactions over registers, read in the plainest way: is there an
//! order of operations that explains every answer?

use perjury_history::{History, Kind, Process};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The value of a register that was never written.
const NIL: i64 = i64::MIN;
/// More operations take too long to search.
const OPERATIONS_MAX: usize = 16;

/// A register's index, a value, and whether it was written or must have been read.
type Access = (bool, usize, i64);

#[derive(Debug)]
struct Op {
    invoke: usize,
    /// None when the outcome is unknown.
    ret: Option<usize>,
    accesses: Vec<Access>,
}

/// Whether some order explains the history. True if one does with registers that start empty; false if none does, whatever their initial
/// values. `None` if the initial values decide, or if the history has anything unusual.
pub(crate) fn is_explained(history: &History) -> Option<bool> {
    let mut names: Vec<String> = Vec::new();
    let ops = operations(history, &mut names)?;
    let seen: BTreeSet<i64> = ops.iter().flat_map(|op| &op.accesses).map(|a| a.2).collect();
    let explains = |first: i64| finds(&ops, 0, &vec![first; names.len()], &mut HashSet::new());
    if explains(NIL) {
        return Some(true);
    }
    // Each register may have started with a value that was read from it and never written.
    let accesses = || ops.iter().flat_map(|op| &op.accesses);
    let mut rows = vec![NIL; names.len()];
    for (_, register, value) in accesses().filter(|a| accesses().all(|b| *b != (true, a.1, a.2))) {
        rows[*register] = *value;
    }
    if finds(&ops, 0, &rows, &mut HashSet::new()) {
        return None;
    }
    (!seen.into_iter().any(explains)).then_some(false)
}

fn operations(history: &History, names: &mut Vec<String>) -> Option<Vec<Op>> {
    let mut open: BTreeMap<Process, usize> = BTreeMap::new();
    let mut ops = Vec::new();
    let mut owners: BTreeSet<Process> = BTreeSet::new();
    for i in (0..history.len()).filter(|i| history.process(*i).is_none_or(Process::is_client)) {
        let process = history.process(i)?;
        if history.kind(i) == Kind::Invoke {
            if open.insert(process, i).is_some() {
                return None;
            }
            // An operation that never completes has an unknown outcome.
            if history.pair(i).is_some() {
                continue;
            }
        }
        // A process whose operation ended in info is done, and stays open.
        let invoke = match history.kind(i) {
            Kind::Ok | Kind::Fail => open.remove(&process)?,
            Kind::Invoke | Kind::Info => *open.get(&process)?,
        };
        let (is_ok, failed) = (history.kind(i) == Kind::Ok, history.kind(i) == Kind::Fail);
        if history.f(invoke) != history.f(i) || (failed && history.error(i).is_some()) {
            return None;
        }
        // A lock may be reentrant, which a register cannot model.
        match history.f(i).as_str().trim_start_matches(':') {
            "acquire" if !failed && !owners.insert(process) => return None,
            "release" => drop(owners.remove(&process)),
            _ => {}
        }
        // An operation whose completion differs from its invocation may have attempted more than was requested.
        let differs = |told: &Value| !told.is_null() && Some(told) != history.json(invoke);
        if !is_ok && history.json(i).is_some_and(differs) {
            return None;
        }
        let accesses = accesses(history, invoke, is_ok.then_some(i), names)?;
        if !failed {
            ops.push(Op { invoke, ret: is_ok.then_some(i), accesses });
        }
    }
    (1..=OPERATIONS_MAX).contains(&ops.len()).then_some(ops)
}

fn number(value: &Value) -> Option<i64> {
    if value.is_null() { Some(NIL) } else { value.as_i64() }
}

fn accesses(
    history: &History,
    invoke: usize,
    ok: Option<usize>,
    names: &mut Vec<String>,
) -> Option<Vec<Access>> {
    let null = &Value::Null;
    let asked = history.json(invoke).unwrap_or(null);
    let told = ok.map_or(asked, |ok| history.json(ok).unwrap_or(null));
    let mut place = |name: &Value| {
        let name = name.to_string();
        names.iter().position(|n| *n == name).unwrap_or_else(|| {
            names.push(name);
            names.len() - 1
        })
    };
    let f = history.f(invoke).as_str().trim_start_matches(':');
    if f != "txn" && f != "read" && asked != told {
        return None;
    }
    Some(match f {
        "read" if ok.is_none() && asked.is_null() => Vec::new(),
        "read" if asked.is_null() => vec![(false, place(null), number(told)?)],
        "write" => vec![(true, place(null), asked.as_i64()?)],
        "cas" if asked.as_array()?.len() == 2 => {
            let (from, to) = (asked[0].as_i64()?, asked[1].as_i64()?);
            vec![(false, place(null), from), (true, place(null), to)]
        }
        "acquire" if asked.is_null() => vec![(false, place(null), NIL), (true, place(null), 1)],
        "release" if asked.is_null() => vec![(false, place(null), 1), (true, place(null), NIL)],
        "txn" if asked.as_array()?.len() == told.as_array()?.len() => {
            let mut all = Vec::new();
            for (asked, told) in asked.as_array()?.iter().zip(told.as_array()?) {
                let (f, value) = (asked.get(0)?.as_str()?.trim_start_matches(':'), told.get(2)?);
                let same = asked.get(0) == told.get(0) && asked.get(1) == told.get(1);
                match f {
                    "w" if same && asked.get(2) == Some(value) => {
                        all.push((true, place(&asked[1]), value.as_i64()?));
                    }
                    "r" if same && asked.get(2) == Some(null) => {
                        let found = (false, place(&asked[1]), number(value)?);
                        all.extend(ok.map(|_| found));
                    }
                    _ => return None,
                }
            }
            all
        }
        _ => return None,
    })
}

/// Whether the operations that are not done can follow in some order.
fn finds(ops: &[Op], done: u32, state: &[i64], vain: &mut HashSet<(u32, Vec<i64>)>) -> bool {
    let open = || ops.iter().enumerate().filter(|(i, _)| done & (1 << i) == 0);
    let Some(first) = open().filter_map(|(_, op)| op.ret).min() else { return true };
    if !vain.insert((done, state.to_vec())) {
        return false;
    }
    open().filter(|(_, op)| op.invoke < first).any(|(i, op)| {
        let mut next = state.to_vec();
        let fits = op.accesses.iter().all(|(is_write, register, value)| {
            if *is_write {
                next[*register] = *value;
            }
            next[*register] == *value
        });
        fits && finds(ops, done | (1 << i), &next, vain)
    })
}
