//! The transactional workloads on real processes: three nodes, librdkafka clients, real signals.

use crate::support;
use crate::support::rows::{has, of, rows};
use serde_json::Value;
use std::collections::{HashMap, HashSet};

/// Enough load for a verdict, little enough for two cores.
const LOAD: [&str; 6] = ["--rate", "150", "--concurrency", "9", "--poll-ratio", "0.3"];

fn with<'a>(args: &[&'a str]) -> Vec<&'a str> {
    LOAD.iter().chain(args).copied().collect()
}

/// A correct cluster keeps its promises while nodes are killed and paused.
fn kept(workload: &str, achieved: impl Fn(&[Value]) -> Result<(), String>) {
    let faults = ["--nemesis", "kill,pause", "--nemesis-interval", "1500ms"];
    let all = [&with(&["--workload", workload, "--fault-duration", "1500ms"])[..], &faults];
    support::kept_until(5, 8, &all.concat(), |store, _| achieved(&rows(store)));
}

/// A cluster with this bug is caught breaking this promise.
fn caught(bug: &str, workload: &str, anomaly: &str) {
    let all = with(&["--workload", workload, "--nemesis", "none"]);
    support::caught(bug, Some(anomaly), 4, &all);
}

#[test]
fn transactions_of_a_correct_cluster_are_all_or_nothing_under_kills_and_pauses() {
    kept("txn", |rows| {
        let (committed, fetched) = (of(rows, "ok", "txn"), of(rows, "ok", "committed"));
        has(&of(rows, "fail", "txn"), "abort", |row| row["error"]["code"] == "aborted")?;
        has(&committed, "commit of offsets", |row| row["offsets"].is_object())?;
        committed.iter().filter_map(|row| row.get("group")).try_for_each(|group| {
            has(&fetched, &format!("final offset fetch of {group}"), |row| {
                row["group"] == *group && row["final"] == true
            })
        })
    });
}

#[test]
fn a_correct_cluster_processes_exactly_once_under_kills_and_pauses() {
    kept("exactly-once", |rows| {
        let committed = of(rows, "ok", "txn");
        let (mut inputs, mut positions) = (HashSet::new(), HashMap::new());
        for row in &committed {
            let Some(derived) = row["derived"].as_array() else { continue };
            assert!(derived.iter().all(|one| inputs.insert((&one[0], &one[1]))), "twice: {row}");
            for (key, offset) in row["offsets"].as_object().unwrap() {
                let offset = offset.as_i64().unwrap();
                assert!(positions.insert(key, offset) < Some(offset), "no progress: {row}");
            }
        }
        has(&committed, "output", |row| row["derived"].is_array())
    });
}

#[test]
fn a_correct_cluster_refuses_fenced_producers_under_kills_and_pauses() {
    kept("fencing", |_| Ok(()));
}

#[test]
fn aborted_records_that_consumers_are_shown_are_aborted_reads() {
    caught("aborted-visible", "txn", "G1a");
}

#[test]
fn a_transaction_committed_in_part_is_torn() {
    caught("torn-end-txn", "txn", "torn-transaction");
}

#[test]
fn offsets_that_survive_an_abort_leave_inputs_without_outputs() {
    // Few transactions are torn down between their offsets and their end, so there have to be many.
    let load = ["--rate", "800", "--concurrency", "12", "--poll-ratio", "0.3"];
    let asked = ["--workload", "exactly-once", "--nemesis", "none"];
    let all = [load.as_slice(), &asked].concat();
    support::caught("offsets-outside-txn", Some("exactly-once-violation"), 6, &all);
}

#[test]
fn a_producer_that_goes_on_after_it_was_replaced_is_a_zombie() {
    caught("fencing-ignored", "fencing", "zombie-write");
}

#[test]
fn a_workload_of_transactions_refuses_weaker_acknowledgements() {
    let store = tempfile::tempdir().unwrap();
    let path = store.path().to_str().unwrap();
    let args = ["run", "--workload", "txn", "--acks", "1", "--dry-run", "--store", path];
    let output = support::perjury(&args);
    let said = support::stderr(&output);
    assert_eq!(output.status.code(), Some(254), "{said}");
    assert!(said.contains("transactions need acks=all"), "{said}");
}

/// Both were recorded with `--bug aborted-visible --workload fencing`.
#[test]
fn aborted_reads_are_blamed_neither_on_fencing_nor_on_open_transactions() {
    for name in ["aborted-read-called-open", "aborted-read-called-unfenced"] {
        let file = format!("{}/tests/recordings/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
        let checked = support::perjury(&["check", &file, "-o", "json"]);
        let report: Value = serde_json::from_slice(&checked.stdout).unwrap();
        let findings = report["findings"].as_array().unwrap().iter();
        let broken = findings.filter(|one| one["judgement"] == "violation");
        assert_eq!(Vec::from_iter(broken.map(|one| &one["signature"])), ["aborted-records-served"]);

        let ticket = support::stdout(&support::perjury(&["check", &file, "-o", "markdown"]));
        let answer = ticket.lines().find(|line| line.contains("None of the")).unwrap();
        assert!(answer[..answer.find("None of the").unwrap()].contains("abort"), "{answer}");
    }
}

/// Recorded with `--bug fencing-ignored`, under which a producer commits what its crashed predecessor left open.
#[test]
fn an_abandoned_transaction_that_was_read_does_not_prove_that_aborts_are_ignored() {
    let file =
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/findings/abandoned-and-read.jsonl.gz");
    let report: Value =
        serde_json::from_slice(&support::perjury(&["check", file, "-o", "json"]).stdout).unwrap();
    assert_eq!(report["findings"][0]["signature"], "G1a");
}
