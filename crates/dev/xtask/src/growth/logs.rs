//! Histories in which one thing happens to a log again and again.

use super::script::Script;
use serde_json::json;
use std::ops::Range;

const KEY: &str = "orders-0";

fn tens(records: u64) -> impl Iterator<Item = Range<u64>> {
    (0..records / 10).map(|n| 10 * n..10 * n + 10)
}

pub(super) fn lost_ranges(script: &mut Script, records: u64) {
    for ten in tens(records) {
        script.send(KEY, ten.clone());
        script.poll(1, KEY, ten.filter(|at| at % 10 != 4));
    }
}

/// The producer does not learn offsets, and every tenth offset is a marker.
pub(super) fn lost_without_offsets(script: &mut Script, records: u64) {
    for ten in tens(records) {
        for value in ten.clone() {
            script.ok(
                0,
                "send",
                json!([["send", KEY, value]]),
                json!([["send", KEY, [null, value]]]),
            );
        }
        script.poll(1 + ten.start, KEY, ten.take(9));
    }
}

/// The final read finds half of the log.
pub(super) fn lost_tail(script: &mut Script, records: u64) {
    script.send(KEY, 0..records);
    script.note("nemesis", "final-reads", json!({"phase": "begin"}));
    tens(records / 2).for_each(|ten| script.poll(1, KEY, ten));
    let ends = json!({KEY: records / 2});
    let end = json!({"phase": "end", "completed": true, "targets": ends, "reached": ends});
    script.note("nemesis", "final-reads", end);
}

/// Producers differ in their `acks`, so each lost record is judged by itself.
pub(super) fn mixed_acks(script: &mut Script, records: u64) {
    for (n, ten) in (0..).zip(tens(records)) {
        fault(script, n, "injected");
        script.fields = json!({"acks": if n % 2 == 0 { "1" } else { "all" }});
        script.send(KEY, ten.clone().take(9));
        script.fields = json!({});
        // The last offset has a copy of the record before it.
        let kept = ten.filter(|at| at % 2 == 0 || at % 10 == 9);
        script.poll_pairs(1, KEY, kept.map(|at| [at, at - at % 2]).collect());
        fault(script, n, "healed");
    }
}

pub(super) fn duplicates_between_markers(script: &mut Script, records: u64) {
    for ten in tens(records) {
        let sent = ten.clone().take(8);
        script.send(KEY, sent.clone());
        let copy = [ten.end - 1, ten.start];
        script.poll_pairs(1, KEY, sent.map(|at| [at, at]).chain([copy]).collect());
    }
}

pub(super) fn compaction(script: &mut Script, records: u64) {
    script.config["compacted"] = true.into();
    for at in 0..records {
        script.fields = json!({"record_key": format!("customer {}", at / 2)});
        script.send(KEY, [at]);
    }
    script.fields = json!({});
    tens(records).for_each(|ten| script.poll(1, KEY, ten.filter(|at| at % 2 == 1)));
}

/// An application deletes what it has read, and what it has not, as Kafka Streams purges its topics.
pub(super) fn deletions(script: &mut Script, rounds: u64) {
    script.call(1, "assign", json!([KEY]));
    for first in (0..rounds).map(|n| 3 * n) {
        script.send(KEY, first..first + 3);
        script.poll(1, KEY, first..first + 2);
        script.call(2, "delete-records", json!({KEY: first + 3}));
        let ends = json!({KEY: {"beginning": first + 3, "end": first + 3}});
        script.ok(2, "list-offsets", json!([KEY]), ends);
    }
}

pub(super) fn stale_ends(script: &mut Script, rounds: u64) {
    for at in 0..rounds {
        script.send(KEY, [at]);
        script.poll(1, KEY, [at]);
        script.ok(2, "list-offsets", json!([KEY]), json!({KEY: {"end": at, "leader_epoch": 1}}));
    }
}

pub(super) fn lookups_by_time(script: &mut Script, rounds: u64) {
    for at in 0..rounds {
        script.send(KEY, [at]);
        script.poll(1, KEY, [at]);
        script.ok(2, "offsets-for-times", json!({KEY: at}), json!({KEY: {"offset": at, "ts": at}}));
    }
}

fn fault(script: &mut Script, n: u64, phase: &str) {
    let value = json!({
        "fault": n, "phase": phase, "target": "leader", "nodes": [n % 3], "key": KEY, "witnessed": true,
    });
    script.note("nemesis", "kill", value);
}

/// Each leader is killed, and its successor lacks the last record.
pub(super) fn failovers(script: &mut Script, rounds: u64) {
    for n in 0..rounds {
        let (node, first) = (n % 3, 2 * n);
        let from = n.checked_sub(1).map(|before| before % 3);
        let leader =
            json!({"topic": "orders", "partition": 0, "from": from, "to": node, "epoch": n});
        script.note("cluster", "leader", leader);
        let leads = json!({
            "topic": "orders", "partition": 0, "node": node, "step": "leads", "epoch": n, "start": first, "line": "leads",
        });
        script.note("cluster", "replica", leads);
        script.note("cluster", "isr", json!({"topic": "orders", "partition": 0, "isr": [0, 1, 2]}));
        script.send(KEY, first..first + 2);
        script.poll(1, KEY, first..first + 2);
        let lost = 2 * rounds + n;
        script.ok(
            2 + n,
            "send",
            json!([["send", KEY, lost]]),
            json!([["send", KEY, [first + 2, lost]]]),
        );
        fault(script, n, "injected");
        fault(script, n, "healed");
    }
}

pub(super) fn unhealed_faults(script: &mut Script, rounds: u64) {
    for n in 0..rounds {
        fault(script, n, "injected");
        script.send(KEY, 2 * n..2 * n + 2);
        script.poll(1, KEY, 2 * n..2 * n + 2);
    }
}

/// One election loses all records but the first, and a consumer passes over every tenth of those that follow.
pub(super) fn one_cause_and_others(script: &mut Script, records: u64) {
    let leads = |node: u64| json!({"topic": "orders", "partition": 0, "node": node, "step": "leads", "epoch": node, "start": node, "line": "leads"});
    script.note("cluster", "replica", leads(0));
    script.note("cluster", "isr", json!({"topic": "orders", "partition": 0, "isr": [0, 1]}));
    script.send(KEY, 0..1);
    for at in 1..records {
        let lost = 2 * records + at;
        script.ok(2, "send", json!([["send", KEY, lost]]), json!([["send", KEY, [at, lost]]]));
    }
    script.note("cluster", "replica", leads(1));
    script.send(KEY, 1..2 * records);
    for first in (0..2 * records).step_by(10) {
        script.poll(1, KEY, (first..first + 10).filter(|at| *at < records || at % 10 != 5));
    }
}

/// Each place at which a broker throws is a finding.
pub(super) fn many_findings(script: &mut Script, findings: u64) {
    for n in 0..findings {
        let line =
            format!("java.lang.IllegalStateException\n\tat kafka.Log{n}.append(Log.scala:1)");
        script.note(
            "cluster",
            "log",
            json!({"node": 1, "level": "error", "stream": "stdout", "line": line}),
        );
        script.send(KEY, 100 * n..100 * (n + 1));
        script.poll(1, KEY, (100 * n..100 * (n + 1)).filter(|at| at % 100 != 50));
    }
}

/// One consumer reads one partition after the other, and a poll fails in each.
pub(super) fn many_partitions(script: &mut Script, partitions: u64) {
    for key in (0..partitions).map(|n| format!("orders-{n}")) {
        script.send(&key, 0..2);
        script.call(1, "assign", json!([key]));
        script.poll(1, &key, 0..2);
        script.fail(1, "poll", json!([["poll"]]), "_TRANSPORT");
    }
}

/// A record without an offset that nobody read defeats the replay, so the whole partition is searched. Each consumer that fails leaves a
/// position that it may have committed.
pub(super) fn long_search(script: &mut Script, records: u64) {
    script.config["auto_commit"] = true.into();
    script.fields = json!({"group": "billing"});
    for at in 0..records {
        script.send("orders-0", [at]);
        script.call(1 + at, "assign", json!(["orders-0"]));
        script.fail(1 + at, "poll", json!([["poll"]]), "_TRANSPORT");
        script.poll(1 + at, "orders-0", [at]);
    }
    let sent = |value| json!([["send", "orders-0", value]]);
    script.ok(0, "send", sent(json!(records)), sent(json!([null, records])));
}
