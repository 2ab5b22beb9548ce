//! Histories in which consumer groups and transactions do one thing again and again.

use super::script::Script;
use serde_json::{Map, Value, json};

const KEY: &str = "orders-0";

/// Two members own a partition in turns. Each turn reads two new records; it is given its member and the offset of the first.
fn turns(script: &mut Script, rounds: u64, turn: impl Fn(&mut Script, u64, u64)) {
    script.send(KEY, 0..2 * rounds);
    for n in 0..rounds {
        let member = 1 + n % 2;
        script.fields = json!({"group": "billing", "generation": n + 1});
        if n < 2 {
            script.call(member, "subscribe", json!([KEY]));
        }
        script.note(member, "assigned", json!({"keys": [KEY]}));
        turn(script, member, 2 * n);
        script.note(member, "revoked", json!({"keys": [KEY]}));
    }
}

pub(super) fn redeliveries(script: &mut Script, rounds: u64) {
    turns(script, rounds, |script, member, first| {
        script.poll(member, KEY, first.saturating_sub(1)..first + 2);
        script.call(member, "commit", json!({KEY: first + 2}));
    });
}

pub(super) fn commits_timed_out(script: &mut Script, rounds: u64) {
    turns(script, rounds, |script, member, first| {
        script.poll(member, KEY, first..first + 2);
        script.fail(member, "commit", json!({KEY: first + 1}), "TimeoutException");
        script.call(member, "commit", json!({KEY: first + 2}));
        script.ok(member, "committed", json!([KEY]), json!({KEY: first + 2}));
    });
}

pub(super) fn commits_without_offsets(script: &mut Script, rounds: u64) {
    turns(script, rounds, |script, member, first| {
        script.poll(member, KEY, first.saturating_sub(1)..first + 2);
        script.call(member, "commit", Value::Null);
        script.call(member, "commit", json!({KEY: first + 2}));
    });
}

/// Only the first commit is explicit, and a monitor follows the others.
pub(super) fn auto_commit(script: &mut Script, rounds: u64) {
    script.config["auto_commit"] = true.into();
    turns(script, rounds, |script, member, first| {
        script.poll(member, KEY, first..first + 2);
        if first == 0 {
            script.call(member, "commit", json!({KEY: 2}));
        }
        script.ok(3, "committed", json!([KEY]), json!({KEY: first + 2}));
    });
}

/// The coordinator answers with older offsets, some of which nobody committed, and members skip records.
pub(super) fn stale_offset_fetches(script: &mut Script, rounds: u64) {
    turns(script, rounds, |script, member, first| {
        script.poll(member, KEY, [first + 1]);
        script.call(member, "commit", json!({KEY: first + 2}));
        script.ok(3, "committed", json!([KEY]), json!({KEY: first + first / 2 % 2}));
    });
}

/// Offsets would expire during the history, if the group were idle.
pub(super) fn short_retention(script: &mut Script, rounds: u64) {
    script.config["offsets_retention_ms"] = (60 * rounds).into();
    stale_offset_fetches(script, rounds);
}

pub(super) fn zombie_commits(script: &mut Script, rounds: u64) {
    turns(script, rounds, |script, member, first| {
        script.poll(member, KEY, first..first + 2);
        script.fields["generation"] = (first / 2).into();
        script.call(3 - member, "commit", json!({KEY: first + 2}));
    });
}

/// One consumer handles each pair of records twice. `go_back` is given the offset of the first.
fn twice(script: &mut Script, rounds: u64, go_back: impl Fn(&mut Script, u64)) {
    script.send(KEY, 0..2 * rounds);
    script.fields = json!({"group": "billing"});
    script.call(1, "assign", json!([KEY]));
    for first in (0..rounds).map(|n| 2 * n) {
        script.call(1, "commit", json!({KEY: first}));
        script.poll(1, KEY, first..first + 2);
        go_back(script, first);
        script.poll(1, KEY, first..first + 2);
    }
}

pub(super) fn aborts_and_rewinds(script: &mut Script, rounds: u64) {
    twice(script, rounds, |script, first| {
        script.fail(
            1,
            "txn",
            json!([["send", "invoices-0", first]]),
            "TransactionAbortedException",
        );
    });
}

pub(super) fn seeks(script: &mut Script, rounds: u64) {
    twice(script, rounds, |script, first| script.call(1, "seek", json!({KEY: first})));
}

/// Each group reads a partition of its own, and is deleted.
pub(super) fn many_groups(script: &mut Script, groups: u64) {
    for member in 1..=groups {
        let (key, group) = (format!("orders-{member}"), format!("billing {member}"));
        script.fields = json!({});
        script.send(&key, 0..3);
        script.fields = json!({"group": group, "generation": 1});
        script.call(member, "subscribe", json!([key]));
        for read in [0..2, 1..3] {
            script.note(member, "assigned", json!({"keys": [key]}));
            script.poll(member, &key, read.clone());
            script.fail(member, "commit", json!({&key: read.end}), "TimeoutException");
            script.call(member, "commit", json!({&key: read.end}));
            script.note(member, "revoked", json!({"keys": [key]}));
        }
        script.call(member, "delete-groups", json!([group]));
    }
}

/// One member after the other is assigned very many partitions.
pub(super) fn wide_group(script: &mut Script, partitions: u64) {
    let keys: Vec<String> = (0..partitions).map(|n| format!("orders-{n}")).collect();
    keys.iter().for_each(|key| script.send(key, 0..4));
    let each = |value: Value| -> Map<_, _> {
        keys.iter().map(|key| (key.clone(), value.clone())).collect()
    };
    for at in 0..4 {
        let (member, fields) = (1 + at % 2, json!({"group": "billing", "generation": at + 1}));
        script.fields = fields.clone();
        script.fields["rebalance_log"] =
            json!([{"type": "assigned", "keys": keys, "generation": at + 1}]);
        script.ok(member, "poll", json!([["poll"]]), json!([["poll", each(json!([[at, at]]))]]));
        script.fields = fields;
        script.call(member, "commit", each((at + 1).into()).into());
        script.note(member, "revoked", json!({"keys": keys}));
    }
}

/// An application consumes, transforms and produces, and is restarted before each transaction.
pub(super) fn transactions(script: &mut Script, rounds: u64) {
    script.config["transactional"] = true.into();
    script.config["isolation_level"] = "read_committed".into();
    script.send(KEY, 0..rounds);
    for n in 0..rounds {
        let (process, output) = (2 + n, "invoices-0");
        script.fields = json!({"transactional_id": "billing", "group": "billing"});
        script.call(process, "init-transactions", Value::Null);
        script.fields["offsets"] = json!({KEY: n + 1});
        script.fields["derived"] = json!([[KEY, n, output, n]]);
        let done = json!([["poll", {KEY: [[n, n]]}], ["send", output, [2 * n, n]]]);
        script.ok(process, "txn", json!([["poll"], ["send", output, n]]), done);
        script.fields = json!({});
        script.poll_pairs(1, output, vec![[2 * n, n]]);
    }
}

/// Each partition of a topic has its own member, which commits by itself and then fails. Any of them may have had any partition.
pub(super) fn failing_members(script: &mut Script, members: u64) {
    script.config["auto_commit"] = true.into();
    for (member, key) in (1..=members).map(|n| (n, format!("orders-{n}"))) {
        script.fields = json!({});
        script.send(&key, 0..2);
        script.fields = json!({"group": "billing"});
        script.call(member, "subscribe", json!(["orders"]));
        script.poll(member, &key, 0..2);
        script.fail(member, "poll", json!([["poll"]]), "_TRANSPORT");
    }
}
