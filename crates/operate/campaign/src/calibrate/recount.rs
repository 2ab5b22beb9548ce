//! Counts the fates of a run's acknowledged records a second time, as a check of the report's ledger.
//!
//! It is deliberately simple, and reads history and ledger as plain JSON: it must not share a mistake with the checker. It knows only
//! histories that Perjury recorded itself, in which each value is sent once.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// An acknowledged record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recounted {
    /// Its topic-partition.
    pub partition: String,
    /// Where it was acknowledged, or else first read.
    pub offset: Option<i64>,
    /// The fields of the ledger that count it, besides `acknowledged`.
    pub fate: &'static [&'static str],
}

/// What the history says about one value of one topic-partition.
#[derive(Default)]
struct Record {
    acknowledged: bool,
    before_final_read: bool,
    offset: Option<i64>,
    key: Option<String>,
    tombstone: bool,
    polled: bool,
    final_offsets: BTreeSet<Option<i64>>,
}

/// What it says about the records with one key.
#[derive(Default)]
struct Key {
    newest: Option<i64>,
    is_in_final_read: bool,
}

/// What it says about the whole run.
#[derive(Default)]
struct Run {
    records: BTreeMap<(String, String), Record>,
    final_read_began: bool,
    final_read_end: Value,
    settings: BTreeMap<String, Value>,
    deleted_below: BTreeMap<String, i64>,
    deleted_topics: BTreeSet<String>,
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

impl Run {
    fn read(jsonl: &str) -> Run {
        let mut run = Run::default();
        // The clients whose current operation was invoked after the final read had begun.
        let mut late = BTreeSet::new();
        for row in jsonl.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
            let (client, value) = (row["process"].as_u64(), &row["value"]);
            match (text(&row["type"]).as_str(), text(&row["f"]).as_str()) {
                (_, "final-reads") if value["phase"] == "begin" => run.final_read_began = true,
                (_, "final-reads") => run.final_read_end = value.clone(),
                (_, "settings") => _ = run.settings.insert(text(&value["topic"]), value.clone()),
                ("invoke", "delete-topic") => _ = run.deleted_topics.insert(text(&value["topic"])),
                ("invoke", "delete-records") => fields(value).for_each(|(partition, offset)| {
                    let below = run.deleted_below.entry(partition.clone()).or_default();
                    *below = offset.as_i64().unwrap_or(0).max(*below);
                }),
                (kind, "send" | "poll" | "txn") => {
                    if kind == "invoke" && run.final_read_began {
                        late.insert(client);
                    }
                    items(value).for_each(|step| run.step(&row, step, late.contains(&client)));
                }
                _ => {}
            }
        }
        run
    }

    /// Takes note of `["send", partition, value]`, `["send", partition, [offset, value]]` or `["poll", {partition: [[offset, value]]}]`.
    fn step(&mut self, row: &Value, step: &Value, is_final: bool) {
        if step[0] == "send" {
            let value = step[2].get(1).unwrap_or(&step[2]);
            let record = self.records.entry((text(&step[1]), text(value))).or_default();
            record.key = row.get("record_key").map(text).or(record.key.take());
            record.tombstone |= row["tombstone"] == true;
            if row["type"] == "ok" && step[2].is_array() {
                record.acknowledged = true;
                record.before_final_read = !self.final_read_began;
                record.offset = step[2][0].as_i64().or(record.offset);
            }
        }
        for (partition, polled) in fields(&step[1]) {
            for one in items(polled) {
                let record = self.records.entry((partition.clone(), text(&one[1]))).or_default();
                record.polled = true;
                record.offset = record.offset.or(one[0].as_i64());
                record.final_offsets.extend(is_final.then(|| one[0].as_i64()));
            }
        }
    }

    /// Whether the cluster was entitled to remove the record. A tombstone may go only with all that it deletes.
    fn may_remove(&self, partition: &str, record: &Record, key: &Key) -> bool {
        let topic = partition.rsplit_once('-').map_or(partition, |(topic, _)| topic);
        let setting = |name: &str| self.settings.get(topic)?["values"][name]["value"].as_str();
        let policy = |word: &str| setting("cleanup.policy").is_some_and(|all| all.contains(word));
        let limited = |name: &str| setting(name).is_some_and(|limit| limit != "-1");
        let below = |end: Option<i64>| record.offset.is_some() && record.offset < end;
        let expires = policy("delete") && (limited("retention.ms") || limited("retention.bytes"));
        self.deleted_topics.contains(topic)
            || below(self.deleted_below.get(partition).copied())
            || expires && below(self.final_read_end["beginnings"][partition].as_i64())
            || policy("compact") && (record.tombstone && !key.is_in_final_read || below(key.newest))
    }

    /// Whether the final read got past the record, or to the end of its partition.
    fn was_sought(&self, partition: &str, record: &Record) -> bool {
        let offset = |name: &str| self.final_read_end[name][partition].as_i64();
        let reached = |end: Option<i64>| end.is_some() && offset("reached") >= end;
        reached(offset("targets")) || reached(record.offset.map(|offset| offset + 1))
    }
}

/// The fate of each acknowledged record of a history in JSON Lines.
#[must_use]
pub fn recount(jsonl: &str) -> Vec<Recounted> {
    let run = Run::read(jsonl);
    let mut keys = BTreeMap::new();
    for ((partition, _), record) in &run.records {
        let key: &mut Key = keys.entry((partition, &record.key)).or_default();
        key.newest = record.offset.max(key.newest);
        key.is_in_final_read |= !record.final_offsets.is_empty();
    }
    let fate = |partition: &String, record: &Record| -> &'static [&'static str] {
        let missed = record.before_final_read && run.was_sought(partition, record);
        match record.final_offsets.len() {
            1 => &["present"],
            2.. => &["present", "duplicated"],
            0 if run.may_remove(partition, record, &keys[&(partition, &record.key)]) => {
                &["removed"]
            }
            0 if missed && record.polled => &["lost", "lost_after_read"],
            0 if missed => &["lost"],
            0 => &["undetermined"],
        }
    };
    let acknowledged = run.records.iter().filter(|(_, record)| record.acknowledged);
    let recounted = acknowledged.map(|((partition, _), record)| Recounted {
        partition: partition.clone(),
        offset: record.offset,
        fate: fate(partition, record),
    });
    recounted.collect()
}

/// Each total and each count of a partition in which the `ledger` of a report differs from the recount, as a phrase.
#[must_use]
pub fn ledger_differences(recounted: &[Recounted], ledger: &Value) -> Vec<String> {
    const TOTAL: &str = "all partitions";
    // By place and field: the ledger's count and ours.
    let mut counts: BTreeMap<(String, &str), (u64, u64)> = BTreeMap::new();
    let partitions = items(&ledger["partitions"]).map(|one| (text(&one["key"]), one));
    for (place, stated) in partitions.chain([(TOTAL.to_owned(), ledger)]) {
        for (field, count) in fields(stated) {
            counts.entry((place.clone(), field)).or_default().0 += count.as_u64().unwrap_or(0);
        }
    }
    for record in recounted {
        for field in record.fate.iter().chain(&["acknowledged"]) {
            for place in [&record.partition, TOTAL] {
                counts.entry((place.to_owned(), field)).or_default().1 += 1;
            }
        }
    }
    let differing = counts.into_iter().filter(|(_, (stated, ours))| stated != ours);
    let phrases = differing.map(|((place, field), (stated, ours))| {
        format!("{field} on {place}: {stated} in the ledger, {ours} in the recount")
    });
    phrases.collect()
}
