//! The workloads of groups, compacted topics, ends of logs and administration on real processes: three nodes, librdkafka
//! clients, real signals.

use crate::support;
use crate::support::rows::{has, of, rows};
use crate::support::{caught, kept, latest};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A workload with enough load for a verdict, little enough for two cores.
fn with<'a>(workload: &'a str, faults: &[&'a str]) -> Vec<&'a str> {
    [&["--rate", "150", "--concurrency", "9", "--workload", workload], faults].concat()
}

/// Clients of a correct cluster sooner or later achieve this. Without a fault the verdict is unknown.
fn without_faults(args: &[&str], achieved: impl Fn(&[Value]) -> Result<(), String>) {
    support::patiently(1, 3, |store, tried| {
        let ran = support::run(store, &[args, &["--nemesis", "none"], tried].concat());
        assert_eq!(ran.violations(), [""; 0], "{}", ran.said);
        achieved(&rows(store))
    });
}

#[test]
fn a_group_of_a_correct_cluster_resumes_at_what_it_committed() {
    let faults = ["--nemesis", "kill,pause", "--nemesis-interval", "1s", "--fault-duration", "1s"];
    kept(5, 12, &with("group", &faults), |store, _| {
        let ended = Vec::from_iter(rows(store).into_iter().filter(|row| row["type"] == "ok"));
        // A consumer without a committed offset asks for the beginning, and may apply a late response to its next assignment.
        let first = |f: &str| ended.iter().position(|row| row["f"] == f).unwrap();
        let beginnings = ended[first("commit")]["value"].as_object().unwrap();
        assert!(beginnings.values().all(|offset| offset == 0), "{beginnings:?}");
        assert!(first("commit") < first("subscribe"), "somebody joined before");
        // Each rebalance names its generation; how many there are depends on how quickly the group came together.
        let generations: BTreeSet<i64> = ended
            .iter()
            .filter(|row| row["f"] == "rebalance")
            .flat_map(|row| row["value"].as_array().unwrap().clone())
            .map(|event| event["generation"].as_i64().unwrap())
            .collect();
        assert!(generations.first().is_some_and(|first| *first >= 1), "{generations:?}");
    });
}

#[test]
fn a_committed_offset_that_is_one_too_high_skips_records() {
    let args = with("group", &["--nemesis", "none"]);
    caught("skip-after-rebalance", Some("skipped-past-commit"), 10, &args);
}

#[test]
fn a_fault_hits_the_one_coordinator_that_keeps_the_groups_commits() {
    // Any other node that coordinates something knows nothing of this group.
    let args = with("group", &["--schedule", "kill coordinator at 3s for 2s"]);
    caught("commit-lost", Some("commit-regression"), 8, &args);
}

#[test]
fn the_end_of_a_log_that_goes_back_for_one_client_gives_a_stale_leader_away() {
    // The more often a leader is deposed, the more likely a client asks it right after its successor. A final reader may also have been
    // sent to the wrong leader, which is no reason to wait long.
    let faults = ["--nemesis", "pause", "--target", "leader", "--nemesis-interval", "2500ms"];
    let times = ["--fault-duration", "1600ms", "--partitions", "1", "--final-time-limit", "5s"];
    let args = with("list-offsets", &[&faults[..], &times].concat());
    caught("stale-leader", Some("offset-regression"), 12, &args);
}

#[test]
fn compaction_that_keeps_first_values_loses_last_ones() {
    let args = with("compacted", &["--nemesis", "none"]);
    caught("compaction-keeps-wrong", Some("lost-last-value"), 6, &args);
}

#[test]
fn some_keys_are_written_and_deleted_only_once_also_in_transactions() {
    without_faults(&with("compacted", &["--transactions"]), |rows| {
        for f in ["send", "txn"] {
            let mut own = of(rows, "invoke", f);
            own.retain(|row| {
                row["record_key"].as_str().is_some_and(|key| key.starts_with("once-"))
            });
            let mut seen = BTreeSet::new();
            for row in &own {
                let (key, deletes) = (row["record_key"].as_str(), row["tombstone"] == true);
                assert!(seen.insert((key, deletes)), "twice: {row}");
                assert!(seen.contains(&(key, false)), "never written: {row}");
            }
            has(&own, &format!("{f} of a tombstone"), |row| row["tombstone"] == true)?;
        }
        has(&of(rows, "fail", "txn"), "abort", |row| row["error"]["code"] == "aborted")
    });
}

#[test]
fn offsets_are_listed_by_both_clients_and_for_edge_values() {
    without_faults(&with("list-offsets", &[]), |rows| {
        for client in ["protocol", "librdkafka"] {
            has(&of(rows, "ok", "list-offsets"), client, |row| row["client"] == client)?;
        }
        let lookups = of(rows, "invoke", "offsets-for-times");
        let asks_for = |time: i64| {
            move |row: &Value| row["value"].as_object().unwrap().values().any(|one| one == time)
        };
        has(&lookups, "lookup of time 0", asks_for(0))?;
        has(&lookups, "lookup of the largest timestamp", asks_for(-3))
    });
}

#[test]
fn topics_and_groups_come_and_go_while_a_node_is_killed() {
    let args = with("admin", &["--destructive-admin", "--nemesis", "kill", "--target", "follower"]);
    support::kept_until(5, 8, &args, |store, _| {
        let rows = rows(store);
        let created = of(&rows, "ok", "create-topic");
        let first = created.iter().find(|row| {
            let topic = row["value"]["topic"].as_str().unwrap();
            let is_read = |poll: &&Value| poll["value"][0][1][format!("{topic}-0")].is_array();
            let is_fetched = |row: &&Value| row["group"] == format!("{topic}-group");
            row["value"]["values"].is_array()
                && of(&rows, "ok", "poll").iter().any(is_read)
                && of(&rows, "ok", "committed").iter().any(is_fetched)
        });
        nothing_may_be_left_of(
            &first.ok_or("no topic was created again and used")?["value"],
            store,
        );
        Ok(())
    });
}

/// Puts the record and the committed offset of a deleted topic into the answers about its successor.
fn nothing_may_be_left_of(deleted: &Value, store: &std::path::Path) {
    let key = format!("{}-0", deleted["topic"].as_str().unwrap());
    let edited = |line: &str| {
        let mut row: Value = line.parse().unwrap();
        let (f, place, left) = match row["f"].as_str() {
            Some("poll") => ("poll", format!("/value/0/1/{key}/0/1"), &deleted["values"][0]),
            _ => ("committed", format!("/value/{key}"), &deleted["committed"][&key]),
        };
        if row["f"] == f
            && let Some(answer) = row.pointer_mut(&place)
        {
            *answer = left.clone();
        }
        format!("{row}\n")
    };
    let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
    let file = store.join("edited.jsonl");
    std::fs::write(&file, String::from_iter(history.lines().map(edited))).unwrap();
    let output = support::perjury(&["check", file.to_str().unwrap(), "-o", "json"]);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    for anomaly in ["phantom-read", "phantom-commit"] {
        let cases = &report["anomalies"][anomaly];
        assert_eq!(cases["judgement"], "violation", "{anomaly}: {report:#}");
        assert!(
            cases["examples"][0]["sentence"].as_str().unwrap().ends_with("deleted just before.")
        );
    }
}

#[test]
fn a_coordinator_that_returns_an_offset_from_before_its_reset_is_caught() {
    let args = with("admin", &["--destructive-admin", "--nemesis", "none"]);
    caught("commit-regression", Some("commit-regression"), 7, &args);
}

#[test]
fn a_log_that_begins_below_what_was_deleted_is_caught() {
    let args = with("admin", &["--nemesis", "none"]);
    caught("log-start-too-low", Some("deleted-record-read"), 5, &args);
}

#[test]
fn a_new_leader_that_deletes_the_beginning_of_its_log_is_caught() {
    let args = with("queue", &["--partitions", "1", "--schedule", "kill leader at 1s for 2200ms"]);
    caught("beginning-lost", Some("lost-head"), 4, &args);
}

#[test]
fn a_search_by_time_that_passes_over_records_is_caught() {
    let args = with("list-offsets", &["--nemesis", "none"]);
    caught("late-offset-for-time", Some("wrong-offset-for-time"), 3, &args);
}

#[test]
fn a_member_that_skips_without_a_rebalance_is_caught() {
    caught("skip-on-wakeup", Some("poll-skip"), 4, &with("group", &["--nemesis", "none"]));
}

#[test]
fn the_options_of_a_check_go_with_the_history_and_with_the_plan() {
    let (_turn, store) = (support::turn(), tempfile::tempdir().unwrap());
    let words =
        ["--contract", "jepsen", "--ignore", "unseen", "--time-limit", "1s", "--nemesis", "none"];
    support::run(store.path(), &with("queue", &words));
    let [history, plan] = ["history.jsonl", "plan.json"].map(|name| {
        let copy = store.path().join(name);
        std::fs::copy(latest(store.path()).join(name), &copy).unwrap();
        copy.display().to_string()
    });
    let printed = |args: &[&str]| -> Value {
        serde_json::from_slice(&support::perjury(args).stdout).unwrap()
    };
    let contract = &printed(&["check", &history, "-o", "json"])["contract"];
    assert_eq!(
        (&contract["name"], &contract["options"]),
        (&json!("jepsen"), &json!(["--ignore=unseen"]))
    );
    let contract = &printed(&[
        "check",
        &history,
        "-o",
        "json",
        "--contract",
        "kafka",
        "--ignore",
        "duplicate",
    ])["contract"];
    assert_eq!(
        (&contract["name"], &contract["options"]),
        (&json!("kafka"), &json!(["--ignore=duplicate"]))
    );
    let again = printed(&["run", "--plan", &plan, "--dry-run"]);
    assert_eq!(again["check_options"], json!(["--contract=jepsen", "--ignore=unseen"]));
}

#[test]
fn batches_that_overtake_show_only_with_requests_in_flight() {
    let args = with("queue", &["--nemesis", "none", "--partitions", "1", "--poll-ratio", "0.1"]);
    let small = ["--shape", "pipelined", "--burst", "2", "-X", "batch.num.messages=1"];
    caught("requests-overtake", Some("nonmonotonic-send"), 4, &[&args[..], &small].concat());
    let bugs = ["--bug", "requests-overtake", "--bug", "sequence-gap", "--bug", "batch-cut"];
    let one_by_one = ["--shape", "one-by-one", "--time-limit", "3s"];
    let (_turn, store) = (support::turn(), tempfile::tempdir().unwrap());
    let ran = support::run(store.path(), &[&args[..], &bugs, &one_by_one].concat());
    assert_eq!(ran.violations(), [""; 0], "{}", ran.said);
}

#[test]
fn the_time_for_searches_bounds_those_of_a_run() {
    let (_turn, store) = (support::turn(), tempfile::tempdir().unwrap());
    let words = ["--model", "log", "--search-time", "0s", "--time-limit", "3s", "--rate", "100"];
    let ran = support::run(store.path(), &words);
    ran.ended_with(2).unwrap();
    assert!(ran.reasons().contains(&"budget-time"), "{:?}", ran.reasons());
}
