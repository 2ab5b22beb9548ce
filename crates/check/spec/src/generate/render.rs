//! Writes a generated history in the native format.

use super::features::ROW_MS;
use super::producers::TOMBSTONE;
use super::{Call, Generated};
use crate::trace::{Ack, Destination, Operation, Outcome, Request, Reset, Row, Write};
use perjury_history::Claim;
use perjury_history::claims::CLAIMS;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The shares of one operation, each with the name of its partition.
type Shares<'g> = Vec<(String, &'g Operation)>;

impl Generated {
    /// The history as JSON Lines.
    pub fn jsonl(&self) -> String {
        lines(&self.header(), self.rows(), 0)
    }

    /// The same with a header that states that it is complete. A claim that only follows from the format gives way to a sign against it,
    /// such as a generation of the group that no member reports.
    pub fn jsonl_with_claims(&self) -> String {
        use Claim::{
            AllCommits, AllFaults, AllPolls, AllProducers, AllSeeks, OneClock, StartedEmpty,
        };
        let mut header = self.header();
        for claim in
            [AllProducers, AllPolls, AllCommits, AllSeeks, AllFaults, StartedEmpty, OneClock]
        {
            header[CLAIMS][claim.as_str()] = json!(true);
        }
        lines(&header, self.rows(), 0)
    }

    pub(super) fn header(&self) -> Value {
        let features = &self.features;
        let mut header = json!({"perjury": "history", "format": "1.0", "config": {
            "acks": "all",
            "enable.idempotence": true,
            "isolation.level": features.isolation,
            "auto.offset.reset": if features.reset == Reset::Latest { "latest" } else { "earliest" },
            "enable.auto.commit": features.auto_commit,
            "replication.factor": 3,
            "min.insync.replicas": 2,
            "unclean.leader.election.enable": features.unclean,
            "cleanup.policy": if features.compacted { "compact,delete" } else { "delete" },
            "retention.ms": features.retention.map_or(json!(-1), |rows| json!(rows * ROW_MS)),
            "retention.bytes": if features.tiny { 1 } else { -1 },
        }});
        if features.rare.forgetful {
            header["config"]["producer.id.expiration.ms"] = json!(1);
        }
        header
    }

    pub(super) fn rows(&self) -> Vec<Value> {
        let mut operations: BTreeMap<Row, Shares<'_>> = BTreeMap::new();
        for (at, partition) in self.trace.partitions.iter().enumerate() {
            for share in &partition.operations {
                operations.entry(share.invoked).or_default().push((format!("t-{at}"), share));
            }
        }
        let note = |(f, value): &(&str, Value)| json!({"process": "nemesis", "type": "info", "f": f, "value": value});
        let mut rows: BTreeMap<Row, Value> =
            self.notes.iter().map(|(row, one)| (*row, note(one))).collect();
        for (invoked, shares) in &operations {
            let Some(call) = self.calls.get(invoked) else { continue };
            rows.insert(*invoked, row(call, shares, None));
            let first = shares[0].1;
            rows.extend(first.completed.map(|at| (at, row(call, shares, Some(first.outcome)))));
        }
        let timed = |(at, mut row): (Row, Value)| {
            row["time"] = json!((at + 1) * ROW_MS * 1_000_000);
            row
        };
        rows.into_iter().map(timed).collect()
    }
}

/// A header and its rows, which are numbered from `first`.
pub(super) fn lines(header: &Value, rows: Vec<Value>, first: usize) -> String {
    let line = |(index, mut row): (usize, Value)| {
        row["index"] = json!(index);
        format!("{row}\n")
    };
    std::iter::once(format!("{header}\n")).chain((first..).zip(rows).map(line)).collect()
}

/// The invocation of an operation, or its completion.
fn row(call: &Call, shares: &Shares<'_>, outcome: Option<Outcome>) -> Value {
    let kind = match outcome {
        None => "invoke",
        Some(Outcome::Ok) => "ok",
        Some(Outcome::Fail) => "fail",
        Some(Outcome::Unknown) => "info",
    };
    let first = shares[0].1;
    let value = if outcome.is_some() { answer(shares) } else { question(shares) };
    let mut row = call.fields.clone();
    row.extend(call.answer.clone().into_iter().filter(|_| outcome.is_some()));
    if let Request::Send(_, writes) = &first.request {
        row.extend(writes[0].key.map(|key| ("record_key".to_owned(), json!(format!("k{key}")))));
    }
    let mut row = Value::Object(row);
    (row["process"], row["type"]) = (json!(first.process), json!(kind));
    (row["f"], row["value"]) = (json!(call.f), value);
    row
}

fn content(value: i64) -> Value {
    if value == TOMBSTONE { Value::Null } else { json!(value) }
}

fn sends(shares: &Shares<'_>, told: impl Fn(&Write) -> Ack) -> Value {
    let mut all = Vec::new();
    for (key, share) in shares {
        let Request::Send(_, writes) = &share.request else { continue };
        all.extend(writes.iter().map(|write| match told(write) {
            Ack::None => json!(["send", key, content(write.value)]),
            Ack::Somewhere => json!(["send", key, [null, content(write.value)]]),
            Ack::At(offset) => json!(["send", key, [offset, content(write.value)]]),
        }));
    }
    Value::Array(all)
}

fn question(shares: &Shares<'_>) -> Value {
    let (key, first) = &shares[0];
    match &first.request {
        Request::Send(..) => sends(shares, |_| Ack::None),
        Request::Poll(..) => json!([["poll"]]),
        Request::Place(_, Destination::Anywhere) => Value::Null,
        Request::Commit(..) if first.transaction.is_some() => json!([]),
        Request::Place(_, Destination::Offset(offset)) | Request::Commit(_, offset) => {
            json!({key: offset})
        }
        Request::Delete(below) => json!({key: below}),
        Request::Place(..) => {
            let is_named = |share: &Operation| {
                !matches!(share.request, Request::Place(_, Destination::Elsewhere))
            };
            shares.iter().filter(|(_, share)| is_named(share)).map(|(key, _)| json!(key)).collect()
        }
        _ => json!([key]),
    }
}

fn answer(shares: &Shares<'_>) -> Value {
    let mut all = Map::new();
    for (key, share) in shares {
        let mut put =
            |name: &str, offset: i64| all.entry(key).or_insert(json!({}))[name] = json!(offset);
        match &share.request {
            Request::Send(..) => return sends(shares, |write| write.ack),
            Request::Place(_, Destination::Earlier) => {}
            Request::Poll(_, _, records) if records.is_empty() => {}
            Request::Poll(_, _, records) => {
                let records =
                    records.iter().map(|record| json!([record.offset, content(record.value)]));
                all.insert(key.clone(), records.collect());
            }
            Request::Committed(_, _, offset) => drop(all.insert(key.clone(), json!(offset))),
            Request::Beginning(offset) => put("beginning", *offset),
            Request::End(_, _, offset) => put("end", *offset),
            _ => return question(shares),
        }
    }
    if matches!(shares[0].1.request, Request::Poll(..)) {
        json!([["poll", all]])
    } else {
        Value::Object(all)
    }
}
