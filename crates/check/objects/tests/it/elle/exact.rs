//! Transactions over registers of simulated stores against an exhaustive search: each level is refuted exactly if no order
//! explains what was read.

use perjury_history::{History, Kind, Process};
use perjury_linear::{Limits, Unlimited};
use perjury_objects::elle::{GeneralVerdict, Options, check};
use perjury_sim::general::{Isolation, StoreOptions, Workload, transactions};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// A transaction that may have committed, with its external reads and writes.
struct Txn {
    process: Option<Process>,
    invoke: usize,
    ret: Option<usize>,
    reads: BTreeMap<i64, i64>,
    writes: BTreeMap<i64, i64>,
}

/// Keys hold 0 at first.
fn read(history: &History) -> Vec<Txn> {
    let mut txns = Vec::new();
    for invoke in (0..history.len()).filter(|i| history.kind(*i) == Kind::Invoke) {
        let end = history.pair(invoke).expect("simulated transactions end");
        let is_ok = history.kind(end) == Kind::Ok;
        if history.kind(end) == Kind::Fail {
            continue;
        }
        let (mut reads, mut writes) = (BTreeMap::new(), BTreeMap::new());
        for mop in history.json(end).and_then(|v| v.as_array()).expect("micro-operations") {
            let key = mop[1].as_i64().expect("a key");
            let value = mop[2].as_i64().unwrap_or_default();
            if mop[0] == "w" {
                writes.insert(key, value);
            } else if is_ok && !writes.contains_key(&key) {
                reads.entry(key).or_insert(value);
            }
        }
        let process = history.process(invoke);
        txns.push(Txn { process, invoke, ret: is_ok.then_some(end), reads, writes });
    }
    txns
}

/// A state that was already searched without success: which transactions took a snapshot, committed or were overtaken, and the values of
/// all keys.
type State = (u64, u64, u64, BTreeMap<i64, i64>);

/// A search for an order of snapshots and commits.
struct Search<'t> {
    txns: &'t [Txn],
    /// Whether transactions that write one key may not overlap; otherwise snapshot and commit are one moment.
    snapshots: bool,
    /// The transactions that must have committed before a transaction takes its snapshot.
    before: Vec<u64>,
    vain: HashSet<State>,
}

impl Search<'_> {
    fn finds(&mut self, state: &State) -> bool {
        let (started, committed, overtaken, values) = state;
        let all = self.txns.iter().enumerate();
        if all.clone().all(|(t, txn)| txn.ret.is_none() || committed & (1 << t) != 0) {
            return true;
        }
        if !self.vain.insert(state.clone()) {
            return false;
        }
        for (t, txn) in all {
            let it = 1 << t;
            if started & it == 0 {
                let sees = |(k, v): (&i64, &i64)| values.get(k).copied().unwrap_or_default() == *v;
                if self.before[t] & !committed != 0 || !txn.reads.iter().all(sees) {
                    continue;
                }
                let mut next = (started | it, *committed, *overtaken, values.clone());
                if !self.snapshots {
                    next.1 |= it;
                    next.3.extend(&txn.writes);
                }
                if self.finds(&next) {
                    return true;
                }
            } else if committed & it == 0 && overtaken & it == 0 {
                let mut next = (*started, committed | it, *overtaken, values.clone());
                next.3.extend(&txn.writes);
                for (u, other) in self.txns.iter().enumerate() {
                    let is_open = started & !committed & !it & (1 << u) != 0;
                    if is_open && txn.writes.keys().any(|k| other.writes.contains_key(k)) {
                        next.2 |= 1 << u;
                    }
                }
                if self.finds(&next) {
                    return true;
                }
            }
        }
        false
    }
}

/// Whether transactions can be put into an order in which each reads only what was written before.
fn reads_follow_writes(txns: &[Txn], before: &[u64]) -> bool {
    let mut done: u64 = 0;
    loop {
        let may = |(t, txn): &(usize, &Txn)| {
            let written = |(k, v): (&i64, &i64)| {
                let mut others = txns.iter().enumerate();
                *v == 0 || others.any(|(w, o)| done & (1 << w) != 0 && o.writes.get(k) == Some(v))
            };
            done & (1 << t) == 0 && before[*t] & !done == 0 && txn.reads.iter().all(written)
        };
        let Some((t, _)) = txns.iter().enumerate().find(may) else { break };
        done |= 1 << t;
    }
    txns.iter().enumerate().all(|(t, txn)| txn.ret.is_none() || done & (1 << t) != 0)
}

/// The levels that respect real time, which keeps a search short.
const TIMELY: [&str; 3] =
    ["strong-read-committed", "strong-snapshot-isolation", "strict-serializable"];

/// All levels, by the additional order that they respect: none, sessions, real time.
const LEVELS: [[&str; 3]; 3] = [
    ["read-committed", "snapshot-isolation", "serializable"],
    [
        "strong-session-read-committed",
        "strong-session-snapshot-isolation",
        "strong-session-serializable",
    ],
    TIMELY,
];

/// The levels that no order satisfies; of a long history only those that respect real time.
fn refuted(txns: &[Txn], is_long: bool) -> BTreeSet<&'static str> {
    let mut refuted = BTreeSet::new();
    for (sessions, [committed, snapshot, serializable]) in LEVELS.into_iter().enumerate() {
        if is_long && sessions < 2 {
            continue;
        }
        let before: Vec<u64> = txns
            .iter()
            .map(|b| {
                let earlier = txns.iter().enumerate().filter(|(_, a)| {
                    let related = sessions == 2 || sessions == 1 && a.process == b.process;
                    related && a.ret.is_some_and(|ret| ret < b.invoke)
                });
                earlier.fold(0, |all, (a, _)| all | 1 << a)
            })
            .collect();
        let none = |snapshots: bool| {
            let vain = HashSet::new();
            let mut search = Search { txns, snapshots, before: before.clone(), vain };
            !search.finds(&State::default())
        };
        refuted.extend((!reads_follow_writes(txns, &before)).then_some(committed));
        refuted.extend(none(true).then_some(snapshot));
        refuted.extend(none(false).then_some(serializable));
    }
    refuted
}

/// Compares this many histories of a store with up to 10 transactions, and a tenth as many with up to 60. Returns how many refuted each
/// level.
fn compare(isolation: Isolation, count: u32) -> BTreeMap<&'static str, u64> {
    let mut seen = BTreeMap::new();
    for seed in 0..count + count / 10 {
        let is_long = seed >= count;
        let options = StoreOptions {
            workload: Workload::RwRegister,
            isolation,
            operations: u64::from(if is_long { 11 + seed % 47 } else { 5 + seed % 6 }),
            processes: 3 + seed % 2,
            keys: 2 + seed / 2 % 2,
            values: if seed % 3 == 2 { 3 } else { 0 },
            mops_max: 3,
            info_rate: if is_long { 0.05 } else { 0.15 },
            final_reads: seed.is_multiple_of(5),
            ..StoreOptions::seeded(seed.into())
        };
        let (history, _) = transactions(&options);
        let expected = refuted(&read(&history), is_long);
        let report = check(&history, &Options::default(), &mut Unlimited);
        let levels = report.not.iter().chain(&report.also_not).copied();
        let known = levels.filter(|l| {
            l.ends_with("serializable") && *l != "update-serializable"
                || l.ends_with("snapshot-isolation") && !l.starts_with("parallel")
                || l.ends_with("read-committed")
        });
        let found: BTreeSet<&str> = known.filter(|l| !is_long || TIMELY.contains(l)).collect();
        assert_eq!(found, expected, "{isolation:?}, seed {seed}: {report:#?}");
        let is_refuted = expected.contains("strict-serializable");
        assert_eq!(report.verdict == GeneralVerdict::Invalid, is_refuted, "{isolation:?}, {seed}");
        // The requested level is checked first, by a separate search.
        let asked = LEVELS[if is_long { 2 } else { seed as usize / 7 % 2 }][seed as usize / 14 % 3];
        let options = Options { consistency_models: vec![asked.into()], ..Options::default() };
        let is_invalid =
            check(&history, &options, &mut Unlimited).verdict == GeneralVerdict::Invalid;
        assert_eq!(is_invalid, expected.contains(asked), "{isolation:?}, {seed}, {asked}");
        for level in expected {
            *seen.entry(level).or_default() += 1;
        }
    }
    seen
}

/// How many histories of each store; `PERJURY_TEST_HISTORIES=10000` compares more.
fn count() -> u32 {
    std::env::var("PERJURY_TEST_HISTORIES").ok().and_then(|n| n.parse().ok()).unwrap_or(250)
}

#[test]
fn a_strict_store_refutes_nothing() {
    assert_eq!(compare(Isolation::StrictSerializable, count()), BTreeMap::new());
}

#[test]
fn snapshots_refute_what_an_exhaustive_search_refutes() {
    let seen = compare(Isolation::Snapshot, count());
    assert!(seen.contains_key("serializable") && !seen.contains_key("strong-snapshot-isolation"));
}

#[test]
fn committed_reads_refute_what_an_exhaustive_search_refutes() {
    let seen = compare(Isolation::ReadCommitted, count());
    assert!(seen.contains_key("snapshot-isolation") && !seen.contains_key("strong-read-committed"));
}

#[test]
fn late_reads_refute_what_an_exhaustive_search_refutes() {
    let seen = compare(Isolation::Eventual, count());
    assert!(seen.contains_key("strong-session-snapshot-isolation"));
}

#[test]
fn levels_without_real_time_are_decided_in_few_steps_for_many_clients() {
    for (isolation, level) in [
        (Isolation::StrictSerializable, "serializable"),
        (Isolation::Snapshot, "snapshot-isolation"),
    ] {
        let store = StoreOptions {
            workload: Workload::RwRegister,
            isolation,
            operations: 5_000,
            processes: 20,
            keys: 10,
            ..StoreOptions::seeded(1)
        };
        let options = Options { consistency_models: vec![level.into()], ..Options::default() };
        let report = check(&transactions(&store).0, &options, &mut Limits::new(100_000, 1 << 30));
        assert_eq!(report.verdict, GeneralVerdict::Valid, "{level}: {:?}", report.reasons);
    }
}
