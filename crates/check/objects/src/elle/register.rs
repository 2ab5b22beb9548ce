//! Transactions over registers that are read and written (Elle's rw-register).
//!
//! A read shows a register's value, but not the order of its values. `crate::isolation` decides whether some order explains every
//! read. This module extracts the transactions for it, and finds the anomalies that need no order:
//! - `G1a`, `G1b`, `internal`, `future-read` and `lost-update` as for lists.
//! - `phantom-read`: a value was read that no transaction wrote (Perjury's own). One such value may be the initial value of all
//!   registers, as long as nil was never read. Rows that existed before the test have one such value each.
//!
//! A value that several transactions wrote to one key proves nothing about any one of them. If many values were read and none of
//! them was written, the history does not record its writes.

use super::report::{Cases, GeneralExample};
use super::txns::{Mop, NIL, Txn, Txns, pair};
use super::visible::{Found, Sight};
use crate::isolation::Transaction;
use rustc_hash::{FxHashMap, FxHashSet};

/// The external reads and writes of a transaction: the first read of each key that it had not written, and its last
/// write of each key. In order of keys.
#[derive(Debug, Clone, Default)]
struct External {
    reads: Vec<(u32, u32)>,
    writes: Vec<(u32, u32)>,
}

impl External {
    fn of(txns: &Txns, txn: &Txn) -> External {
        let mut external = External::default();
        let mut touched: FxHashSet<u32> = FxHashSet::default();
        for mop in txns.mops(txn) {
            match *mop {
                Mop::Read(k, Some(v)) if touched.insert(k) => external.reads.push((k, v)),
                Mop::Write(k, v) => {
                    touched.insert(k);
                    external.writes.retain(|(key, _)| *key != k);
                    external.writes.push((k, v));
                }
                _ => {}
            }
        }
        if !txn.is_ok() {
            external.reads.clear();
        }
        external.reads.sort_unstable();
        external.writes.sort_unstable();
        external
    }

    fn writes(&self, key: u32) -> bool {
        self.writes.binary_search_by_key(&key, |(k, _)| *k).is_ok()
    }
}

/// The writers of one value of a key.
#[derive(Debug, Clone, Default)]
struct Writers {
    /// Transactions that may have committed it.
    possible: Vec<u32>,
    /// A transaction that failed.
    failed: Option<u32>,
    /// A transaction that overwrote it itself.
    intermediate: Option<u32>,
}

/// The lookup tables that all checks of registers share.
pub(super) struct Registers<'t> {
    pub(super) txns: &'t Txns,
    external: Vec<External>,
    writers: FxHashMap<u64, Writers>,
    /// What every register held before anybody wrote it.
    pub(super) initial: u32,
    /// By key what rows held before the test, where they differ. In external reads nil stands for it.
    rows: FxHashMap<u32, u32>,
}

impl<'t> Registers<'t> {
    pub(super) fn new(txns: &'t Txns) -> Self {
        let external: Vec<External> = txns.txns.iter().map(|txn| External::of(txns, txn)).collect();
        let mut writers: FxHashMap<u64, Writers> = FxHashMap::default();
        for (t, txn, mop) in txns.each() {
            let Mop::Write(k, v) = mop else { continue };
            let of = writers.entry(pair(k, v)).or_default();
            if !txn.is_possible() {
                of.failed = of.failed.or(Some(t));
            } else if external[t as usize].writes.binary_search(&(k, v)).is_err() {
                of.intermediate = of.intermediate.or(Some(t));
            } else if of.possible.last() != Some(&t) {
                of.possible.push(t);
            }
        }
        let mut registers =
            Registers { txns, external, writers, initial: NIL, rows: FxHashMap::default() };
        registers.initial = registers.first_value();
        registers
    }

    /// Nil, unless nobody read nil, and of all values that were read exactly one was never written to the key.
    fn first_value(&self) -> u32 {
        let reads = || self.external.iter().flat_map(|e| &e.reads);
        let mut unwritten = reads().filter(|(k, v)| !self.writers.contains_key(&pair(*k, *v)));
        let first = unwritten.next().map_or(NIL, |(_, v)| *v);
        let is_only = unwritten.all(|(_, v)| *v == first) && reads().all(|(_, v)| *v != NIL);
        if is_only { first } else { NIL }
    }

    /// Assumes rows that existed before the test, if that is plausible: no key had two unwritten values, and nothing shows that
    /// registers start empty.
    pub(super) fn begun_with_rows(mut self) -> Self {
        let mut rows: FxHashMap<u32, u32> = FxHashMap::default();
        let fits = self.initial == NIL
            && self.external.iter().flat_map(|e| e.reads.iter().chain(&e.writes)).all(|(k, v)| {
                let is_written = self.writers.contains_key(&pair(*k, *v));
                *v != NIL && (is_written || *rows.entry(*k).or_insert(*v) == *v)
            });
        if fits {
            for read in self.external.iter_mut().flat_map(|e| &mut e.reads) {
                if rows.get(&read.0) == Some(&read.1) {
                    read.1 = NIL;
                }
            }
            self.rows = rows;
        }
        self
    }

    /// Whether several keys show one initial value that nobody wrote to them.
    pub(super) fn show_first_value(&self) -> bool {
        let is_first =
            |(k, v): &&(u32, u32)| *v == self.initial && !self.writers.contains_key(&pair(*k, *v));
        let reads = self.external.iter().flat_map(|e| &e.reads);
        reads.filter(is_first).map(|(k, _)| *k).collect::<FxHashSet<u32>>().len() > 1
    }

    /// Whether somebody read 0 and nobody nil, as if registers had begun at 0.
    pub(super) fn may_be_zeroed(&self) -> bool {
        self.txns.values.int(0).is_some_and(|zero| self.was_read(zero)) && !self.was_read(NIL)
    }

    fn was_read(&self, value: u32) -> bool {
        self.external.iter().flat_map(|e| &e.reads).any(|(_, v)| *v == value)
    }

    /// Every register starts at 0, unless a read of nil shows that they start empty.
    pub(super) fn zeroed(mut self) -> Self {
        if !self.was_read(NIL) {
            self.initial = self.txns.values.int(0).unwrap_or(NIL);
        }
        self
    }

    /// The value that an external read of this key stands for.
    pub(super) fn as_read(&self, key: u32, value: u32) -> u32 {
        self.rows.get(&key).copied().filter(|_| value == NIL).unwrap_or(value)
    }

    /// A note where rows are taken to have been there before.
    pub(super) fn note(&self) -> Option<String> {
        let text = "Values that nobody wrote, one for each key, count as rows that were there before the test.";
        (!self.rows.is_empty()).then(|| text.to_owned())
    }

    /// The transactions that may have happened, with their numbers among all.
    pub(super) fn transactions(&self) -> (Vec<Transaction>, Vec<u32>) {
        let all = (0u32..).zip(self.txns.txns.iter().zip(&self.external));
        let possible = all.filter(|(_, (txn, _))| txn.is_possible());
        let read = |(t, (txn, external)): (u32, (&Txn, &External))| {
            let transaction = Transaction {
                process: txn.process,
                invoke: txn.invoke,
                ret: txn.is_ok().then_some(txn.event),
                committed: txn.is_ok(),
                reads: external.reads.clone(),
                writes: external.writes.clone(),
            };
            (transaction, t)
        };
        possible.map(read).unzip()
    }

    /// What ok transactions saw of others.
    pub(super) fn sight(&self) -> Sight {
        let keys = |external: &External| external.writes.iter().map(|(k, _)| *k).collect();
        let mut sight =
            Sight { wrote: self.external.iter().map(keys).collect(), ..Sight::default() };
        for (reader, external) in (0u32..).zip(&self.external) {
            for (key, v) in &external.reads {
                let possible = self.writers.get(&pair(*key, *v)).map(|w| w.possible.as_slice());
                let writers = match possible.unwrap_or_default() {
                    [] if *v == self.initial => Vec::new(),
                    [writer] if *v != self.initial => vec![*writer],
                    _ => {
                        sight.is_open = true;
                        continue;
                    }
                };
                sight.found.push(Found {
                    reader,
                    key: *key,
                    writers,
                    halves: Vec::new(),
                    is_whole: false,
                });
            }
        }
        sight
    }

    /// Whether any transaction read what another may have written: otherwise there is nothing to judge.
    pub(super) fn is_empty(&self) -> bool {
        self.writers.is_empty() || self.external.iter().all(|e| e.reads.is_empty())
    }

    /// Whether many values were read and not one of them was written: the recorder notes something else than what it stores, or
    /// others write to the same registers.
    pub(super) fn lack_values(&self) -> bool {
        const MANY: usize = 8;
        let reads = || self.external.iter().flat_map(|e| &e.reads).filter(|(_, v)| *v != NIL);
        let strange: FxHashSet<_> =
            reads().take_while(|(k, v)| !self.writers.contains_key(&pair(*k, *v))).collect();
        strange.len() >= MANY && reads().all(|read| strange.contains(read))
    }

    pub(super) fn anomalies(&self, cases: &mut Cases) {
        for (t, txn) in (0u32..).zip(&self.txns.txns).filter(|(_, txn)| txn.is_ok()) {
            self.internal(txn, cases);
            self.reads(t, txn, cases);
        }
        self.lost_updates(cases);
    }

    fn example(&self, key: u32, value: u32, ops: Vec<u64>, sentence: String) -> GeneralExample {
        let (key, value) = (Some(self.txns.key(key)), Some(self.txns.value(value)));
        GeneralExample { sentence, key, value, ops, steps: Vec::new() }
    }

    fn internal(&self, txn: &Txn, cases: &mut Cases) {
        let mut expected: FxHashMap<u32, u32> = FxHashMap::default();
        for mop in self.txns.mops(txn) {
            let (k, v) = match *mop {
                Mop::Write(k, v) => (k, v),
                Mop::Read(k, Some(v)) => {
                    if let Some(e) = expected.get(&k).copied().filter(|e| *e != v) {
                        cases.add("internal", || {
                            let sentence = format!(
                                "Operation {} read key {} = {}, but by its own earlier reads and writes it is {}.",
                                txn.event,
                                self.txns.key(k),
                                self.txns.value(v),
                                self.txns.value(e)
                            );
                            self.example(k, v, vec![txn.event], sentence)
                        });
                        return;
                    }
                    (k, v)
                }
                _ => continue,
            };
            expected.insert(k, v);
        }
    }

    /// Values that nobody can have committed: aborted, intermediate, later ones of its own, and phantoms.
    fn reads(&self, t: u32, txn: &Txn, cases: &mut Cases) {
        let names = self.txns;
        let nobody = Writers::default();
        let mut looked: Vec<(u32, u32)> = Vec::new();
        let mut written: FxHashSet<u32> = FxHashSet::default();
        for mop in self.txns.mops(txn) {
            let (k, v) = match *mop {
                Mop::Read(k, Some(v)) if !written.contains(&k) && !looked.contains(&(k, v)) => {
                    (k, v)
                }
                Mop::Write(k, _) => {
                    written.insert(k);
                    continue;
                }
                _ => continue,
            };
            looked.push((k, v));
            let writers = self.writers.get(&pair(k, v)).unwrap_or(&nobody);
            if v == self.as_read(k, self.initial) || writers.possible.iter().any(|w| *w != t) {
                continue;
            }
            let read =
                format!("Operation {} read key {} = {}", txn.event, names.key(k), names.value(v));
            let foreign = |w: &u32| *w != t;
            let (name, writer, why) = if let Some(w) = writers.failed {
                let writer = names.event(w);
                ("G1a", Some(w), format!("which operation {writer} wrote before it failed"))
            } else if let Some(w) = writers.intermediate.filter(foreign) {
                let writer = names.event(w);
                let why = format!("which operation {writer} overwrote in the same transaction");
                ("G1b", Some(w), why)
            } else if writers.possible.is_empty() && writers.intermediate.is_none() {
                ("phantom-read", None, "but nobody wrote it".to_owned())
            } else {
                ("future-read", None, "which it wrote itself only later".to_owned())
            };
            cases.add(name, || {
                let ops = writer.map(|w| names.event(w)).into_iter().chain([txn.event]).collect();
                self.example(k, v, ops, format!("{read}, {why}."))
            });
        }
    }

    /// Transactions that read one version of a key and each overwrote it. A value that several wrote is not a single version.
    fn lost_updates(&self, cases: &mut Cases) {
        let mut groups: FxHashMap<u64, Vec<u32>> = FxHashMap::default();
        for (t, external) in (0u32..).zip(&self.external) {
            for (k, v) in external.reads.iter().filter(|(k, _)| external.writes(*k)) {
                let writers = self.writers.get(&pair(*k, *v)).map_or(0, |w| w.possible.len());
                if writers + usize::from(*v == self.initial) == 1 {
                    groups.entry(pair(*k, *v)).or_default().push(t);
                }
            }
        }
        let mut groups: Vec<_> = groups.into_iter().filter(|(_, g)| g.len() > 1).collect();
        groups.sort_unstable_by_key(|(at, group)| (group[0], *at));
        for (at, group) in groups {
            cases.add_lost_update(group.iter().map(|t| self.txns.event(*t)).collect(), |ops| {
                #[expect(clippy::cast_possible_truncation, reason = "the halves of a pair")]
                let (k, v) = ((at >> 32) as u32, at as u32);
                let v = self.as_read(k, v);
                let names: Vec<String> = ops.iter().map(ToString::to_string).collect();
                let sentence = format!(
                    "Operations {} all read key {} = {} and then wrote it.",
                    names.join(", "),
                    self.txns.key(k),
                    self.txns.value(v)
                );
                self.example(k, v, ops, sentence)
            });
        }
    }

    /// A transaction of unknown outcome committed if this transaction read something that only it can have written:
    /// that transaction, the key and the value.
    pub(super) fn proof_of_commit(&self, writer: u32) -> Option<(u32, u32, u32)> {
        let is_it = |(k, v): &(u32, u32)| {
            let of = self.writers.get(&pair(*k, *v));
            *v != self.initial && of.is_some_and(|w| w.possible == [writer])
        };
        let all = (0u32..).zip(&self.external);
        let mut reads = all.flat_map(|(t, e)| e.reads.iter().map(move |read| (t, *read)));
        let (reader, (k, v)) = reads.find(|(t, read)| *t != writer && is_it(read))?;
        Some((reader, k, v))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_external_write_is_the_last_and_an_external_read_the_first() {
        let rows = serde_json::json!([["r", "x", 1], ["w", "x", 2], ["r", "x", 2], ["w", "x", 3]]);
        let event = serde_json::json!({"process": 0, "type": "ok", "f": "txn", "value": rows});
        let mut builder = perjury_history::HistoryBuilder::default();
        builder.push(&serde_json::from_value(event).expect("a row"));
        let txns = Txns::read(&builder.finish(), super::super::txns::Shape::Registers);
        let external = External::of(&txns, &txns.txns[0]);
        let names = |of: &[(u32, u32)]| of.iter().map(|(_, v)| txns.value(*v)).collect::<Vec<_>>();
        assert_eq!(names(&external.reads), ["1"]);
        assert_eq!(names(&external.writes), ["3"]);
    }
}
