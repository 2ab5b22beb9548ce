//! Small histories with the weakest levels that they refute. Keys hold 0 at first.

use perjury_objects::isolation::Isolation::{ReadCommitted, Serializable, Snapshot};
use perjury_objects::isolation::Sessions::{Ignored, Ordered, RealTime};
use perjury_objects::isolation::{
    Isolation, Kind, Level, Proof, Sessions, Transaction, Verdicts, check,
};

/// A transaction of a client that runs from one time to another.
fn txn(
    process: u32,
    (invoke, ret): (u64, u64),
    reads: &[(u32, u32)],
    writes: &[(u32, u32)],
) -> Transaction {
    Transaction {
        process: Some(process),
        invoke: Some(invoke),
        ret: Some(ret),
        committed: true,
        reads: reads.to_vec(),
        writes: writes.to_vec(),
    }
}

fn decide(txns: &[Transaction]) -> Verdicts {
    check(txns, 0, Level::ALL[0], &mut |_| true)
}

#[track_caller]
fn refutes(txns: &[Transaction], expected: &[(Isolation, Sessions)]) -> Verdicts {
    let verdicts = decide(txns);
    let weakest: Vec<_> =
        verdicts.refutations.iter().map(|r| (r.level.isolation, r.level.sessions)).collect();
    assert_eq!(weakest, expected, "{verdicts:#?}");
    verdicts
}

#[test]
fn a_lost_update_refutes_snapshot_isolation() {
    let update = |process, value| txn(process, (0, 9), &[(1, 0)], &[(1, value)]);
    refutes(&[update(0, 5), update(1, 6)], &[(Snapshot, Ignored)]);
}

#[test]
fn a_long_fork_refutes_snapshot_isolation() {
    let write = |process, key| txn(process, (0, 9), &[], &[(key, 5)]);
    let reads = |process, x, y| txn(process, (0, 9), &[(1, x), (2, y)], &[]);
    let fork = [write(0, 1), write(1, 2), reads(2, 5, 0), reads(3, 0, 5)];
    refutes(&fork, &[(Snapshot, Ignored)]);
    refutes(&fork[..3], &[]);
}

#[test]
fn write_skew_refutes_serializability_alone() {
    let skew = |process, key| txn(process, (0, 9), &[(1, 0), (2, 0)], &[(key, 5)]);
    let verdicts = refutes(&[skew(0, 1), skew(1, 2)], &[(Serializable, Ignored)]);
    let Proof::Cycle(cycle) = &verdicts.refutations[0].proof else { panic!("{verdicts:#?}") };
    assert!(cycle.iter().all(|d| d.kind == Kind::ReadWrite) && cycle.len() == 2);
}

#[test]
fn a_stale_read_counts_for_those_that_must_see_the_write() {
    let stale = |process| [txn(0, (0, 1), &[], &[(1, 5)]), txn(process, (2, 3), &[(1, 0)], &[])];
    refutes(&stale(0), &[(Snapshot, Ordered)]);
    refutes(&stale(1), &[(Snapshot, RealTime)]);
}

#[test]
fn transactions_that_read_from_each_other_refute_read_committed() {
    let each = |process, reads, writes| txn(process, (0, 9), &[(reads, 5)], &[(writes, 5)]);
    refutes(&[each(0, 1, 2), each(1, 2, 1)], &[(ReadCommitted, Ignored)]);
}

#[test]
fn an_unknown_outcome_may_be_either() {
    let open =
        Transaction { ret: None, committed: false, ..txn(0, (0, 9), &[], &[(1, 5), (2, 5)]) };
    let read = |key, value, at| txn(1, (at, at + 1), &[(key, value)], &[]);
    refutes(&[open.clone(), read(1, 0, 1), read(2, 0, 3)], &[]);
    refutes(&[open.clone(), read(1, 0, 1), read(2, 5, 3)], &[]);
    refutes(&[open, read(1, 5, 1), read(2, 0, 3)], &[(Snapshot, Ordered)]);
}

#[test]
fn reads_of_what_nobody_wrote_are_told_and_left_out() {
    let verdicts = refutes(&[txn(0, (0, 1), &[(1, 7)], &[])], &[]);
    assert_eq!(verdicts.unexplained, [(0, 1, 7)]);
}

#[test]
fn what_the_budget_does_not_reach_stays_open() {
    let verdicts = check(&[txn(0, (0, 1), &[(1, 0)], &[(1, 7)])], 0, Level::ALL[0], &mut |_| false);
    let strict = Level { isolation: Serializable, sessions: RealTime };
    assert_eq!(verdicts.refutes(strict), None);
}
