//! Atomic visibility: a transaction that sees one write of another sees all of them, or later ones (read atomic: Bailis and others
//! 2014). Under causal consistency it also sees everything that the other saw (Cerone, Bernardi and Gotsman 2015).
//!
//! A transaction sees every transaction that it read from. A list that it read must contain all their appends. A register shows only
//! the last write, so their other writes to it must have come earlier (Biswas and Enea 2019). The level holds if all these orders are
//! compatible.
//!
//! - `fractured-read`: a transaction read one write of another and missed a second one.
//! - `causality-violation`: it missed a write that it should have seen transitively.

use super::Options;
use super::models::{canonical_model, implies};
use super::report::{Cases, GeneralExample};
use super::txns::Txns;
use perjury_report::words;
use rustc_hash::{FxHashMap, FxHashSet};

/// The levels that are decided here, the weaker one first, with what refutes them.
const LEVELS: [(&str, &str); 2] =
    [("read-atomic", "fractured-read"), ("causal-cerone", "causality-violation")];

/// Levels between read committed and snapshot isolation that say something of visibility.
const ASKED: [&str; 6] = [
    "monotonic-atomic-view",
    "read-atomic",
    "ROLA",
    "causal-cerone",
    "prefix",
    "parallel-snapshot-isolation",
];

/// The most transactions for which causal visibility is checked.
const CAUSAL_MAX: usize = 2000;

/// What a transaction read of a key.
#[derive(Debug, Clone)]
pub(super) struct Found {
    pub(super) reader: u32,
    pub(super) key: u32,
    /// The transactions whose writes it found there; none for the initial value.
    pub(super) writers: Vec<u32>,
    /// Those among them of which it missed some writes to the key.
    pub(super) halves: Vec<u32>,
    /// Whether it would have found all that it saw, as in a list.
    pub(super) is_whole: bool,
}

/// What transactions read and wrote, as far as it is certain.
#[derive(Debug, Default)]
pub(super) struct Sight {
    pub(super) found: Vec<Found>,
    /// The keys that each transaction wrote.
    pub(super) wrote: Vec<Vec<u32>>,
    /// Whether it is uncertain whose write some transaction read.
    pub(super) is_open: bool,
}

/// A transaction saw another one, and read a key without its write.
#[derive(Clone, Copy)]
struct Missed<'s> {
    found: &'s Found,
    seen: u32,
}

/// The levels that are known to hold as far as visibility goes. Notes what refutes the others.
pub(super) fn decide(
    sight: impl FnOnce() -> Sight,
    txns: &Txns,
    options: &Options,
    cases: &mut Cases,
) -> Vec<&'static str> {
    let mut asked = options.consistency_models.iter().filter_map(|name| canonical_model(name));
    if !asked.any(|name| ASKED.contains(&name)) {
        return Vec::new();
    }
    let sight = sight();
    let mut saw: Vec<Vec<u32>> = vec![Vec::new(); sight.wrote.len()];
    for found in &sight.found {
        saw[found.reader as usize].extend(found.writers.iter().filter(|w| **w != found.reader));
    }
    let mut held = Vec::new();
    for (level, anomaly) in LEVELS {
        let is_causal = level == "causal-cerone";
        if is_causal && saw.len() > CAUSAL_MAX {
            break;
        }
        let all = sight.found.iter().flat_map(|found| missed(found, &sight, &saw, is_causal));
        let wrong = contradictions(&all.collect::<Vec<_>>(), &saw);
        for missed in &wrong {
            cases.add(anomaly, || example(*missed, txns, &saw, is_causal));
        }
        if !wrong.is_empty() {
            break;
        }
        if !sight.is_open {
            held.push(level);
        }
    }
    held
}

/// Whether one of these levels implies a model.
pub(super) fn holds(held: &[&str], model: &str) -> bool {
    held.iter().any(|level| implies(level, model))
}

/// Every transaction that this one saw, each with the one through which it saw it.
fn past(reader: u32, saw: &[Vec<u32>], is_causal: bool) -> FxHashMap<u32, u32> {
    let mut by: FxHashMap<u32, u32> = FxHashMap::default();
    let mut open = vec![reader];
    while let Some(at) = open.pop() {
        for seen in saw[at as usize].iter().filter(|seen| **seen != reader) {
            if by.insert(*seen, at).is_none() {
                open.extend(is_causal.then_some(*seen));
            }
        }
    }
    by
}

/// What a read lacks of all that its transaction saw.
fn missed<'s>(
    found: &'s Found,
    sight: &Sight,
    saw: &[Vec<u32>],
    is_causal: bool,
) -> Vec<Missed<'s>> {
    let lacks = |seen: &u32| {
        let has_all = found.writers.contains(seen) && !found.halves.contains(seen);
        !has_all && sight.wrote[*seen as usize].contains(&found.key)
    };
    let mut seen: Vec<u32> = past(found.reader, saw, is_causal).into_keys().filter(lacks).collect();
    seen.sort_unstable();
    seen.into_iter().map(|seen| Missed { found, seen }).collect()
}

/// Those that no order explains: the write cannot have come before what was read.
fn contradictions<'s>(all: &[Missed<'s>], saw: &[Vec<u32>]) -> Vec<Missed<'s>> {
    /// The most that are searched among those that depend on other orders.
    const MAX: usize = 100;
    let is_overwritten = |m: &&Missed<'_>| !m.found.is_whole && !m.found.writers.is_empty();
    // The predecessors of each transaction: those that it saw, and those whose writes it must have overwritten.
    let mut before: Vec<Vec<u32>> = saw.to_vec();
    for missed in all.iter().filter(is_overwritten) {
        for writer in &missed.found.writers {
            before[*writer as usize].push(missed.seen);
        }
    }
    let mut wrong: Vec<Missed<'s>> = all.iter().filter(|m| !is_overwritten(m)).copied().collect();
    let circular = circular(&before);
    let reaches = |from: u32, to: u32| {
        let (mut open, mut seen) = (vec![from], FxHashSet::default());
        while let Some(at) = open.pop() {
            if at == to {
                return true;
            }
            let next = before[at as usize].iter().filter(|next| circular[**next as usize]);
            open.extend(next.filter(|next| seen.insert(**next)));
        }
        false
    };
    let is_wrong = |m: &&Missed<'_>| {
        circular[m.seen as usize] && m.found.writers.iter().any(|w| reaches(m.seen, *w))
    };
    wrong.extend(all.iter().filter(is_overwritten).filter(is_wrong).take(MAX).copied());
    wrong
}

/// The transactions that come before themselves, or before one that does.
fn circular(before: &[Vec<u32>]) -> Vec<bool> {
    let mut after = vec![0usize; before.len()];
    before.iter().flatten().for_each(|t| after[*t as usize] += 1);
    let mut open: Vec<usize> = (0..before.len()).filter(|t| after[*t] == 0).collect();
    while let Some(at) = open.pop() {
        for t in before[at].iter().map(|t| *t as usize) {
            after[t] -= 1;
            open.extend((after[t] == 0).then_some(t));
        }
    }
    after.into_iter().map(|left| left > 0).collect()
}

fn example(
    Missed { found, seen }: Missed<'_>,
    txns: &Txns,
    saw: &[Vec<u32>],
    is_causal: bool,
) -> GeneralExample {
    let by = past(found.reader, saw, is_causal);
    let mut way = vec![seen];
    while let Some(next) = way.last().and_then(|last| by.get(last)) {
        way.push(*next);
    }
    let ops: Vec<u64> = way.iter().map(|txn| txns.event(*txn)).collect();
    let read =
        |step: &[u64]| format!("operation {} read what operation {} wrote", step[1], step[0]);
    let steps: Vec<String> = ops.windows(2).map(read).collect();
    let key = txns.key(found.key);
    let sentence = format!(
        "Operation {} read key {key} without a write of operation {}, although {}.",
        txns.event(found.reader),
        ops[0],
        words::list(&steps)
    );
    GeneralExample { sentence, key: Some(key), ops, ..GeneralExample::default() }
}
