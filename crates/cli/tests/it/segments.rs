//! Runs whose histories are longer than one file.

use crate::support::{binary, ended, latest, perjury, stderr, turn};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

/// The report on these files, without timings and paths.
fn report(path: &Path, more: &[&str]) -> Value {
    let output = perjury(&[&["check", "--output", "json", path.to_str().unwrap()], more].concat());
    let mut report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", stderr(&output)));
    let fields = report.as_object_mut().unwrap();
    fields.remove("timings");
    fields.remove("path");
    report
}

#[test]
fn a_run_in_segments_is_judged_as_one_file_with_the_same_events() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let mut run = binary();
    run.args(["run", "--cluster", "testbed", "--output", "json", "--time-limit", "8s"]);
    run.args(["--seed", "23", "--store", store.path().to_str().unwrap()]);
    let ran = ended(run.env("PERJURY_SEGMENT_BYTES", "50000").env("PERJURY_CHECK_MEMORY", "1GiB"));
    let said = stderr(&ran);
    let own: Value = serde_json::from_slice(&ran.stdout).unwrap_or_else(|e| panic!("{e}: {said}"));

    let dir = latest(store.path());
    let segments: Vec<_> = std::fs::read_dir(dir.join("segments"))
        .unwrap_or_else(|e| panic!("{e}: {said}"))
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    assert!(segments.len() >= 2, "{segments:?}");
    assert!(segments.iter().all(|name| name.ends_with(".parquet")), "{segments:?}");

    let whole = store.path().join("whole.jsonl");
    let converted = perjury(&["convert", dir.to_str().unwrap(), whole.to_str().unwrap()]);
    assert!(converted.status.success(), "{}", stderr(&converted));
    let expected = report(&whole, &[]);
    assert!(said.contains("may use 1.0 GiB") && !said.contains("checked in memory"), "{said}");
    // A run adds what it knows beyond its history.
    let recorded = expected.as_object().unwrap().iter().filter(|(field, _)| *field != "notes");
    recorded.for_each(|(field, value)| assert_eq!(*value, own[field], "{field}: {said}"));
    assert_eq!(report(&dir, &[]), expected);
    assert_eq!(report(&dir, &["--memory", "64MiB"]), expected);

    let last = report(&dir.join("history.jsonl"), &[]);
    let first = report(&dir.join("segments/000000.parquet"), &[]);
    for part in [first, last] {
        assert_ne!(part["verdict"], "valid");
        assert!(part["reasons"].as_array().unwrap().contains(&"part-of-a-history".into()));
    }
}

#[test]
fn a_run_without_room_for_its_check_keeps_its_history_and_says_how_to_go_on() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let scratch = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let script =
        "ulimit -f 100000 && exec \"$0\" run --cluster=testbed --time-limit=1s --store=\"$1\"";
    let mut run = Command::new("sh");
    run.args(["-c", script, env!("CARGO_BIN_EXE_perjury")]).arg(store.path());
    let ran = ended(run.env("PERJURY_CHECK_MEMORY", "64MiB").env("TMPDIR", scratch.path()));
    let said = stderr(&ran);
    assert_eq!(ran.status.code(), Some(255), "{said}");
    assert!(said.contains("no room on disk") && said.contains("check --save"), "{said}");

    let dir = latest(store.path());
    assert!(!dir.join("report.json").exists());
    let expected = report(&dir, &["--save", "--memory=64MiB"]);
    let saved: Value =
        serde_json::from_slice(&std::fs::read(dir.join("report.json")).unwrap()).unwrap();
    assert_eq!(saved, expected);
    assert_eq!(saved, report(&dir, &[]));
}
