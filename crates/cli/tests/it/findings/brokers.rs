//! The failures of brokers themselves.

use super::{Recording, items, signatures};
use crate::support::{latest, run, turn};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::time::Duration;

#[test]
fn a_broker_that_is_aborted_from_outside_makes_the_run_invalid() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let options = "--nemesis none --rate 20 --concurrency 2 --time-limit 4s --recovery-time-limit 3s --final-time-limit 3s";
    let ran = std::thread::scope(|scope| {
        let running = scope.spawn(|| run(store.path(), &Vec::from_iter(options.split(' '))));
        while !running.is_finished() {
            let history = std::fs::read_to_string(store.path().join("latest/history.jsonl"))
                .unwrap_or_default();
            if history.contains(r#""phase":"main""#) {
                let started: Value = history
                    .lines()
                    .rfind(|row| row.contains("node-started"))
                    .unwrap()
                    .parse()
                    .unwrap();
                let pid = started["value"]["process"]["pid"].as_i64().unwrap();
                kill(Pid::from_raw(pid.try_into().unwrap()), Signal::SIGABRT).unwrap();
                break;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        running.join().unwrap()
    });
    ran.ended_with(1).unwrap();
    assert_eq!(signatures(&ran.report), ["broker-crash"]);
    assert!(ran.report["story"].to_string().contains("signal 6"), "{}", ran.report["story"]);

    // In a watch, restarts are the operator's own, but the broker's replicas have to be back by its end.
    let history = std::fs::read_to_string(latest(store.path()).join("history.jsonl")).unwrap();
    let mut watched = Recording::of(&history);
    watched.0[0]["plan"]["watch"] = serde_json::json!({});
    assert_eq!(signatures(&watched.report()), ["stuck-replica"]);
}

#[test]
fn an_exception_is_a_warning_with_its_stack_trace_and_fails_only_on_request() {
    let run = Recording::of(include_str!(
        "../../../../../histories/broker-exception/in-the-transaction-coordinator.jsonl"
    ));
    let second = "IllegalStateException-in-TransactionMetadata.removePartition";
    assert_eq!(
        Vec::from_iter(items(&run.report()["findings"]).map(|one| &one["signature"])),
        [
            "IllegalStateException-in-TransactionMetadata.completeTransitionTo",
            second,
            "panic-in-log.segment.rs"
        ]
    );
    assert_eq!(
        ["loss", "exceptions"]
            .map(|damage| run.command(&format!("check h.jsonl --fail-on {damage}"), "").0),
        [0, 1]
    );
    let known = Vec::from_iter(
        items(&run.report()["findings"])
            .map(|one| format!("- {}", one["signature"].as_str().unwrap())),
    );
    let code = |known: &[String]| {
        run.command("check h.jsonl --fail-on exceptions --known known", &known.join("\n")).0
    };
    assert_eq!([code(&known[1..]), code(&known)], [1, 0]);
    let store = tempfile::tempdir().unwrap();
    run.command(&format!("check h.jsonl --keep kept --store {}", store.path().display()), "");
    let (_, listed) = run.command(&format!("findings --store {}", store.path().display()), "");
    assert!(listed.lines().count() == 3 && listed.contains(second), "{listed}");
    let line = format!(
        "ticket h.jsonl --dry-run --tracker gitea --url http://127.0.0.1:9 --project a/b --anomaly {second}"
    );
    let (_, ticket) = run.command(&line, "");
    assert!(
        ticket.contains("removePartition(TransactionMetadata.scala:")
            && !ticket.contains("completeTransitionTo"),
        "{ticket}"
    );
}

#[test]
fn an_exception_in_a_private_log_stays_out_of_the_evidence() {
    let mut run = Recording::named("last-replica-lost-tail");
    run.0[0]["plan"]["cluster"]["binary"] = "/opt/broker".into();
    let log = run.0.iter_mut().find(|row| row["f"] == "node-up").unwrap();
    log["f"] = "log".into();
    log["value"] = serde_json::json!({"node": 1, "level": "error", "stream": "stdout", "line": "java.lang.Error: hush\n\tat a.B.c(B.java:1)"});
    assert!(run.report().to_string().contains("hush"));
    let home = tempfile::tempdir().unwrap();
    let bundle = home.path().join("e.zip");
    run.command(&format!("evidence h.jsonl -o {}", bundle.display()), "");
    assert!(!crate::private::exports::text(std::fs::read(bundle).unwrap()).contains("hush"));
}

#[test]
fn crashes_with_different_errors_are_different_findings_and_each_needs_its_own_known_line() {
    let mut run = Recording::of(include_str!(
        "../../../../../histories/broker-crash/crash-long-after-a-power-loss.jsonl"
    ));
    let logged = run.0.iter().position(|row| row["f"] == "log").unwrap();
    let mut again = run.0[logged..logged + 2].to_vec();
    again[0]["value"]["line"] =
        "java.lang.NullPointerException\n\tat kafka.log.Log.append(Log.scala:7)".into();
    for row in &mut again {
        row["value"]["node"] = 3.into();
    }
    again[0]["time"] = again[1]["time"].clone();
    run.0.splice(logged + 2..logged + 2, again);
    for (index, row) in run.0[1..].iter_mut().enumerate() {
        row["index"] = index.into();
    }
    let both = [
        "broker-crash-logged-IllegalStateException-in-Groups.onJoin",
        "broker-crash-logged-NullPointerException-in-Log.append",
    ];
    assert_eq!(signatures(&run.report()), both);
    let code = |known: &str| run.command("check h.jsonl --known known", &format!("- {known}")).0;
    assert_eq!([both[0], "broker-crash", &both.join("\n- ")].map(code), [1, 1, 0]);
}
