//! `perjury shrink` and `perjury check --explain` on files.

use crate::support::{perjury, stderr, stdout};
use serde_json::Value;

/// A simulated history with a lost write, in a file.
fn lossy(dir: &tempfile::TempDir) -> String {
    let made =
        perjury(&["generate", "--defect", "lose-acked", "--operations", "400", "--seed", "5"]);
    assert_eq!(made.status.code(), Some(0), "{}", stderr(&made));
    let path = dir.path().join("history.jsonl");
    std::fs::write(&path, &made.stdout).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn a_lost_write_shrinks_to_a_file_that_is_still_invalid() {
    let dir = tempfile::tempdir().unwrap();
    let path = lossy(&dir);
    let out = dir.path().join("small.jsonl");
    let out = out.to_str().unwrap();
    let done =
        perjury(&["shrink", &path, "--anomaly", "lost-write", "-o", out, "--output", "json"]);
    assert_eq!(done.status.code(), Some(0), "{}", stderr(&done));
    let summary: Value = serde_json::from_str(&stdout(&done)).unwrap();
    assert_eq!((&summary["anomaly"], &summary["minimal"]), (&"lost-write".into(), &true.into()));
    assert!(summary["operations"].as_u64().unwrap() <= 4, "{summary}");
    let checked = perjury(&["check", out, "--output", "json"]);
    assert_eq!(checked.status.code(), Some(1), "{}", stderr(&checked));
    let report: Value = serde_json::from_str(&stdout(&checked)).unwrap();
    assert_eq!(report["anomalies"]["lost-write"]["judgement"], "violation");
    let first = std::fs::read_to_string(out).unwrap();
    let header: Value = serde_json::from_str(first.lines().next().unwrap()).unwrap();
    assert_eq!(header["shrunk_from"]["path"], path);
}

#[test]
fn without_a_file_the_small_history_is_part_of_the_text() {
    let dir = tempfile::tempdir().unwrap();
    let done = perjury(&["shrink", &lossy(&dir)]);
    assert_eq!(done.status.code(), Some(0), "{}", stderr(&done));
    let text = stdout(&done);
    assert!(text.contains("none of them can be left out"), "{text}");
    assert!(text.contains("Allowed with"), "{text}");
    let rows = text.lines().filter(|l| l.starts_with("{\"index\"")).count();
    assert!((2..=8).contains(&rows), "{text}");
}

#[test]
fn what_is_not_there_is_a_usage_error() {
    let dir = tempfile::tempdir().unwrap();
    let done = perjury(&["shrink", &lossy(&dir), "--anomaly", "G1a"]);
    assert_eq!(done.status.code(), Some(254));
    assert!(stderr(&done).contains("lost-write"), "{}", stderr(&done));
}

#[test]
fn the_explanation_names_promise_events_and_causes() {
    let dir = tempfile::tempdir().unwrap();
    let done = perjury(&["check", &lossy(&dir), "--explain"]);
    assert_eq!(done.status.code(), Some(1), "{}", stderr(&done));
    let text = stdout(&done);
    for part in ["The promise:", "acknowledged at offset", "Usual causes", "Where to look next"] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn an_experiment_shrinks_to_a_command_whose_replay_says_that_it_showed_again() {
    let (_turn, dir) = (crate::support::turn(), tempfile::tempdir().unwrap());
    let store = dir.path().to_str().unwrap();
    let options = "--name twice --bug duplicate-on-retry --nodes 1 --partitions 1 -c 1 --rate 80 --time-limit 3s --seed 1 --record-size 300 -X linger.ms=3";
    let faults = [
        "--schedule",
        "drop-response all at 500ms for 1s with frames=3",
        "--schedule",
        "pause all at 2500ms for 200ms",
    ];
    let ran = crate::support::run(dir.path(), &Vec::from_iter(options.split(' ').chain(faults)));
    assert_eq!(ran.report["findings"][0]["signature"], "retry-appended-again", "{}", ran.said);

    let refused =
        perjury(&["shrink", "--rerun", "twice", "--store", store, "--anomaly", "lost-write"]);
    assert!(
        refused.status.code() == Some(254)
            && stderr(&refused).contains("it has retry-appended-again"),
        "{}",
        stderr(&refused)
    );

    let mut shrink = crate::support::binary();
    shrink.args([
        "shrink",
        "--rerun",
        "twice",
        "--store",
        store,
        "--output",
        "json",
        "--time-limit",
        "45s",
    ]);
    let done = crate::support::ended(&mut shrink);
    let result: Value =
        serde_json::from_slice(&done.stdout).unwrap_or_else(|_| panic!("{}", stderr(&done)));
    let command = result["command"].as_str().unwrap_or_else(|| panic!("{result}"));
    assert!(
        command.starts_with("perjury run ")
            && command.contains("drop-response")
            && !command.contains("pause"),
        "{result}"
    );
    let again = stdout(&perjury(&["replay", result["best"].as_str().unwrap(), "--store", store]));
    assert!(again.starts_with("SEEN AGAIN · retry-appended-again\n"), "{again}");

    // The same run, as if it had been made on somebody's cluster.
    let path = dir.path().join("twice/latest/plan.json");
    let mut plan: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    plan["cluster"] = serde_json::json!({"driver": "attach", "nodes": 1, "bootstrap": "127.0.0.1:1", "own": true, "formation_limit_ms": 1000});
    std::fs::write(path, plan.to_string()).unwrap();
    let asked = stderr(&crate::support::ended(&mut shrink));
    assert!(asked.contains("127.0.0.1:1") && asked.contains("Nothing was started"), "{asked}");
}
