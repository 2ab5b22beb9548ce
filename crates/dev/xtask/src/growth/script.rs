//! Writes a history, one operation after the other.

use serde_json::{Value, json};

/// A history whose cluster promises everything, until `config` is changed.
pub(super) struct Script {
    pub(super) config: Value,
    /// The further fields of all completions from now on.
    pub(super) fields: Value,
    rows: Vec<String>,
}

impl Default for Script {
    fn default() -> Self {
        let config = json!({
            "acks": "all", "idempotence": true, "auto_commit": false,
            "replication_factor": 3, "min_insync_replicas": 2, "unclean_leader_election": false,
        });
        Script { config, fields: json!({}), rows: Vec::new() }
    }
}

impl Script {
    pub(super) fn text(&self) -> String {
        let header = json!({"perjury": "history", "format": "1.0", "config": self.config});
        format!("{header}\n{}\n", self.rows.join("\n"))
    }

    /// Rows are 10 ms apart, so that the rules about time have work at both sizes.
    fn row(&mut self, mut row: Value, process: Value, (kind, f): (&str, &str), value: Value) {
        row["index"] = self.rows.len().into();
        row["time"] = (self.rows.len() * 10_000_000).into();
        (row["process"], row["value"]) = (process, value);
        (row["type"], row["f"]) = (kind.into(), f.into());
        self.rows.push(row.to_string());
    }

    /// A row without an invocation.
    pub(super) fn note(&mut self, process: impl Into<Value>, f: &str, value: Value) {
        self.row(self.fields.clone(), process.into(), ("info", f), value);
    }

    pub(super) fn ok(&mut self, process: u64, f: &str, asked: Value, answer: Value) {
        self.row(json!({}), process.into(), ("invoke", f), asked);
        self.row(self.fields.clone(), process.into(), ("ok", f), answer);
    }

    /// An operation whose answer repeats what it asked.
    pub(super) fn call(&mut self, process: u64, f: &str, asked: Value) {
        self.ok(process, f, asked.clone(), asked);
    }

    pub(super) fn fail(&mut self, process: u64, f: &str, asked: Value, code: &str) {
        let mut fields = self.fields.clone();
        fields["error"] = json!({"code": code});
        self.row(json!({}), process.into(), ("invoke", f), asked.clone());
        self.row(fields, process.into(), ("fail", f), asked);
    }

    /// Process 0 sends records whose values are their offsets.
    pub(super) fn send(&mut self, key: &str, offsets: impl IntoIterator<Item = u64>) {
        for at in offsets {
            self.ok(0, "send", json!([["send", key, at]]), json!([["send", key, [at, at]]]));
        }
    }

    /// One poll of such records.
    pub(super) fn poll(&mut self, process: u64, key: &str, offsets: impl IntoIterator<Item = u64>) {
        self.poll_pairs(process, key, offsets.into_iter().map(|at| [at, at]).collect());
    }

    /// One poll of these offsets and values.
    pub(super) fn poll_pairs(&mut self, process: u64, key: &str, records: Vec<[u64; 2]>) {
        self.ok(process, "poll", json!([["poll"]]), json!([["poll", {key: records}]]));
    }
}
