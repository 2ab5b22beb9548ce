//! Transactions with their reads resolved to the transactions that may have written what was read.

use crate::isolation::Transaction;
use rustc_hash::FxHashMap;
use std::ops::Range;
use std::rc::Rc;

/// The writer of every key's initial value.
pub(crate) const INITIAL: u32 = u32::MAX;

/// A read with all possible writers of its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Read {
    pub(crate) txn: u32,
    pub(crate) key: u32,
    pub(crate) value: u32,
    /// Transactions, and [`INITIAL`]. Never empty. Reads of one value share it.
    pub(crate) from: Rc<[u32]>,
}

/// The last write of a transaction to a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Write {
    pub(crate) key: u32,
    pub(crate) value: u32,
}

#[derive(Debug, Clone)]
pub(crate) struct Txn {
    /// Its index in the caller's input.
    pub(crate) id: u32,
    pub(crate) process: Option<u32>,
    pub(crate) invoke: Option<u64>,
    pub(crate) ret: Option<u64>,
    /// Whether it need not have committed: its outcome is unknown, and no read proves it.
    pub(crate) optional: bool,
    pub(crate) writes: Vec<Write>,
    /// Its reads in [`Problem::reads`].
    pub(crate) reads: Range<u32>,
}

/// The transactions to be ordered.
///
/// If a history can be ordered, so can any part of it: take the whole order and drop the rest. So a part that cannot be
/// ordered refutes the whole. This holds as long as a read is kept only together with all its possible writers.
#[derive(Debug, Clone)]
pub(crate) struct Problem {
    pub(crate) txns: Vec<Txn>,
    pub(crate) reads: Vec<Read>,
    /// The caller's key for each internal key number.
    pub(crate) keys: Vec<u32>,
}

fn small(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

impl Problem {
    /// Returns the problem, and the reads of values that no transaction can have written: transaction, key, value.
    pub(crate) fn new(given: &[Transaction], initial: u32) -> (Problem, Vec<(usize, u32, u32)>) {
        let mut writers: FxHashMap<(u32, u32), Vec<u32>> = FxHashMap::default();
        for (t, txn) in (0u32..).zip(given) {
            for (key, value) in &txn.writes {
                writers.entry((*key, *value)).or_default().push(t);
            }
        }
        let mut problem = Problem { txns: Vec::new(), reads: Vec::new(), keys: Vec::new() };
        let mut numbers: FxHashMap<u32, u32> = FxHashMap::default();
        let mut number = |key: u32, keys: &mut Vec<u32>| {
            *numbers.entry(key).or_insert_with(|| {
                keys.push(key);
                small(keys.len() - 1)
            })
        };
        let mut unexplained = Vec::new();
        let mut shared: FxHashMap<(u32, u32), Rc<[u32]>> = FxHashMap::default();
        let mut is_read = vec![false; given.len()];
        let mut is_proved: Vec<bool> = given.iter().map(|t| t.committed).collect();
        for (t, txn) in (0u32..).zip(given) {
            let first = small(problem.reads.len());
            for (key, value) in txn.reads.iter().filter(|_| txn.committed) {
                let all = shared.entry((*key, *value)).or_insert_with(|| {
                    let known = writers.get(&(*key, *value)).into_iter().flatten().copied();
                    let all: Rc<[u32]> =
                        known.chain((*value == initial).then_some(INITIAL)).collect();
                    all.iter().filter(|w| **w != INITIAL).for_each(|w| is_read[*w as usize] = true);
                    all
                });
                let wrote_it = txn.writes.contains(&(*key, *value));
                let from = match wrote_it {
                    true => all.iter().copied().filter(|w| *w != t).collect(),
                    false => Rc::clone(all),
                };
                match *from {
                    [] => unexplained.push((t as usize, *key, *value)),
                    [one] if one != INITIAL => is_proved[one as usize] = true,
                    _ => {}
                }
                if !from.is_empty() {
                    let key = number(*key, &mut problem.keys);
                    problem.reads.push(Read { txn: t, key, value: *value, from });
                }
            }
            let writes = txn.writes.iter().map(|(key, value)| {
                let key = number(*key, &mut problem.keys);
                Write { key, value: *value }
            });
            let writes = writes.collect();
            problem.txns.push(Txn {
                id: t,
                process: txn.process,
                invoke: txn.invoke,
                ret: txn.ret.filter(|_| txn.committed),
                optional: false,
                writes,
                reads: first..small(problem.reads.len()),
            });
        }
        for (txn, is_proved) in problem.txns.iter_mut().zip(is_proved) {
            txn.optional = !is_proved;
        }
        // What may not have committed and was not read changes nothing.
        let all = 0..small(given.len());
        let kept: Vec<u32> =
            all.filter(|t| is_read[*t as usize] || given[*t as usize].committed).collect();
        (problem.part(&kept, |_| true), unexplained)
    }

    /// The part with these transactions, given in ascending order, and with those of their reads that `keeps` and whose
    /// writers are all there.
    pub(crate) fn part(&self, kept: &[u32], keeps: impl Fn(u32) -> bool) -> Problem {
        let mut number = vec![INITIAL; self.txns.len()];
        (0u32..).zip(kept).for_each(|(new, old)| number[*old as usize] = new);
        let mut part =
            Problem { txns: Vec::with_capacity(kept.len()), reads: Vec::new(), keys: Vec::new() };
        // The writers of each value, unless one of them is left out.
        let mut shared: FxHashMap<*const u32, Option<Rc<[u32]>>> = FxHashMap::default();
        let mut keys = vec![u32::MAX; self.keys.len()];
        let mut key = |old: u32, names: &mut Vec<u32>| {
            if keys[old as usize] == u32::MAX {
                keys[old as usize] = small(names.len());
                names.push(self.keys[old as usize]);
            }
            keys[old as usize]
        };
        for (new, old) in (0u32..).zip(kept) {
            let txn = &self.txns[*old as usize];
            let first = small(part.reads.len());
            for r in txn.reads.clone().filter(|r| keeps(*r)) {
                let read = &self.reads[r as usize];
                let from = shared.entry(read.from.as_ptr()).or_insert_with(|| {
                    let renumbered = read.from.iter().map(|w| match *w {
                        INITIAL => Some(INITIAL),
                        w => Some(number[w as usize]).filter(|n| *n != INITIAL),
                    });
                    renumbered.collect()
                });
                let Some(from) = from.clone() else { continue };
                let key = key(read.key, &mut part.keys);
                part.reads.push(Read { txn: new, key, value: read.value, from });
            }
            let reads = first..small(part.reads.len());
            let writes = txn
                .writes
                .iter()
                .map(|w| Write { key: key(w.key, &mut part.keys), ..*w })
                .collect();
            part.txns.push(Txn { reads, writes, ..txn.clone() });
        }
        part
    }
}
