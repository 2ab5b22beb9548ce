//! An excuse needs its event: the same answers are legal with it, and a violation without.
#![cfg(test)]

use crate::support::judge;
use perjury_checker::{Judgement, Report};
use serde_json::{Value, json};

/// What a history shows of its partition's leader.
#[derive(Clone, Copy)]
enum Leader {
    NotRecorded,
    Steady,
    Killed,
}

fn done(process: u32, f: &str, asked: Value, answer: Value) -> [Value; 2] {
    [("invoke", asked), ("ok", answer)].map(|(kind, value)| {
        json!({"process": process, "type": kind, "f": f, "value": value, "seek_to_beginning": f == "assign"})
    })
}

/// Two records are sent with `f`. Then come the leader's fate, these rows, and a final read that returns `log`.
fn judged(config: &Value, f: &str, leader: Leader, between: &[Value], log: &Value) -> Report {
    let note =
        |process, f, value| json!({"process": process, "type": "info", "f": f, "value": value});
    let mut rows = Vec::new();
    if !matches!(leader, Leader::NotRecorded) {
        rows.push(note(
            "cluster",
            "leader",
            json!({"topic": "t", "partition": 0, "to": 1, "epoch": 0}),
        ));
    }
    for (offset, value) in [(0, 1), (1, 2)] {
        rows.extend(done(
            0,
            f,
            json!([["send", "t-0", value]]),
            json!([["send", "t-0", [offset, value]]]),
        ));
    }
    for phase in
        ["inject", "injected", "heal", "healed"].iter().filter(|_| matches!(leader, Leader::Killed))
    {
        rows.push(note(
            "nemesis",
            "kill",
            json!({"fault": 0, "phase": phase, "nodes": [1], "witnessed": true}),
        ));
    }
    rows.extend_from_slice(between);
    rows.push(note("nemesis", "final-reads", json!({"phase": "begin"})));
    rows.extend(done(9, "assign", json!(["t-0"]), json!(["t-0"])));
    rows.extend(done(9, "poll", json!([["poll"]]), json!([["poll", {"t-0": log}]])));
    let end = json!({"t-0": log.as_array().unwrap().last().unwrap()[0].as_i64().unwrap() + 1});
    rows.push(note(
        "nemesis",
        "final-reads",
        json!({"phase": "end", "completed": true, "targets": end, "reached": end}),
    ));
    let header = json!({"perjury": "history", "format": "1.0", "config": config, "claims": {"all-faults": true}});
    let mut text = format!("{header}\n");
    for (index, mut row) in rows.into_iter().enumerate() {
        (row["index"], row["time"]) = (index.into(), (index * 10_000_000).into());
        text += &format!("{row}\n");
    }
    judge(&perjury_history::formats::read_any(text.as_bytes(), "h.jsonl", None).unwrap())
}

fn config(is_unclean: bool, is_transactional: bool) -> Value {
    json!({
        "acks": "all", "idempotence": true, "replication_factor": 3, "min_insync_replicas": 2, "retention_ms": -1,
        "unclean_leader_election": is_unclean, "transactional": is_transactional, "isolation_level": "read_committed",
    })
}

fn assert_needs_a_failover(anomaly: &str, report: impl Fn(Leader) -> Report) {
    let [steady, killed, unknown] = [Leader::Steady, Leader::Killed, Leader::NotRecorded]
        .map(|leader| report(leader).anomalies[anomaly].clone());
    assert_eq!(steady.judgement, Judgement::Violation, "{steady:?}");
    for (one, said) in [
        (killed, "excused because broker 1 was killed"),
        (unknown, "does not show whether there was an election"),
    ] {
        assert!(one.violations == 0 && one.examples[0].sentence.contains(said), "{one:?}");
    }
}

#[test]
fn the_unclean_setting_excuses_no_duplicate_without_an_election() {
    let log = json!([[0, 1], [1, 2], [2, 2]]);
    assert_needs_a_failover("duplicate", |leader| {
        judged(&config(true, false), "send", leader, &[], &log)
    });
}

#[test]
fn the_unclean_setting_excuses_no_lost_transaction_without_an_election() {
    let log = json!([[1, 2]]);
    assert_needs_a_failover("lost-write", |leader| {
        judged(&config(true, true), "txn", leader, &[], &log)
    });
}

#[test]
fn only_a_deposed_leader_tells_another_client_a_lower_end() {
    let told =
        |process, end| done(process, "list-offsets", json!(["t-0"]), json!({"t-0": {"end": end}}));
    let (answers, log) = ([told(1, 2), told(2, 1)].concat(), json!([[0, 1], [1, 2]]));
    assert_needs_a_failover("offset-regression", |leader| {
        judged(&config(false, false), "send", leader, &answers, &log)
    });
}
