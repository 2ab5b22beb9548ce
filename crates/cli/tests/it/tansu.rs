//! What Tansu is known to do. `TANSU_SERVER` names its program.

use crate::support::{alone, perjury, processes_of, stderr};
use serde_json::Value;

/// Asserts that a run on Tansu with these options shows each of these violations.
fn shows(options: &[&str], violations: &[&str]) {
    let _turn = alone();
    let store = tempfile::tempdir().unwrap();
    let run = ["run", "--cluster", "tansu", "--seed", "1", "--output", "json", "--store"];
    let output = perjury(&[&run[..], &[store.path().to_str().unwrap()], options].concat());
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("no JSON ({error}): {}", stderr(&output)));
    for name in violations {
        assert_eq!(report["anomalies"][name]["judgement"], "violation", "{name}: {report:#}");
    }
    assert_eq!(processes_of(store.path()), Vec::<i32>::new());
}

#[test]
#[ignore = "starts Tansu: TANSU_SERVER names its program"]
fn after_compaction_fetches_repeat_records_and_the_log_starts_later() {
    shows(
        &["--workload", "compacted", "--schedule", "kill at 3s for 1s", "--time-limit", "7s"],
        &["int-nonmonotonic-poll", "offset-regression"],
    );
}

#[test]
#[ignore = "starts Tansu: TANSU_SERVER names its program"]
fn a_time_after_the_last_record_is_answered_with_offset_zero() {
    let load = ["--partitions", "24", "--rate", "100", "--time-limit", "8s"];
    shows(
        &[&["--workload", "list-offsets", "--nemesis", "none"], &load[..]].concat(),
        &["wrong-offset-for-time"],
    );
}
