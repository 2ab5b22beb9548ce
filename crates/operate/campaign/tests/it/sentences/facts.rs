//! What a history shows, read as plain JSON: the measure for what a report says.

use perjury_history::{History, jsonl};
use regex::Regex;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

#[derive(Default)]
pub(super) struct Facts {
    pub(super) rows: Vec<Value>,
    /// Every string of the history, and every topic-partition.
    pub(super) names: BTreeSet<String>,
    /// The topic-partitions, each with the offsets and values of the records that were acknowledged or read in it.
    pub(super) records: BTreeMap<String, BTreeSet<(i64, String)>>,
    /// The values that were acknowledged, with their topic-partitions.
    pub(super) acknowledged: BTreeSet<(String, String)>,
    pub(super) clients: BTreeSet<i64>,
    pub(super) brokers: BTreeSet<i64>,
    /// Each broker with each topic-partition that it led.
    pub(super) leaders: BTreeSet<(i64, String)>,
    /// The kind of each fault, and the brokers that it hit.
    pub(super) faults: BTreeSet<(String, BTreeSet<i64>)>,
}

pub(super) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Visits every number, string and name of a field.
fn leaves(value: &Value, visit: &mut dyn FnMut(String)) {
    match value {
        Value::Array(all) => all.iter().for_each(|one| leaves(one, visit)),
        Value::Object(all) => all.iter().for_each(|(name, one)| {
            visit(name.clone());
            leaves(one, visit);
        }),
        leaf => visit(text(leaf)),
    }
}

/// Every integer in a value, also inside its strings.
pub(super) fn integers(value: &Value) -> BTreeSet<i64> {
    static DIGITS: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\d+").expect("a pattern"));
    let mut all = BTreeSet::new();
    leaves(value, &mut |leaf| match leaf.parse::<i64>() {
        Ok(number) => _ = all.insert(number.saturating_abs()),
        Err(_) => {
            all.extend(DIGITS.find_iter(&leaf).filter_map(|n| n.as_str().parse::<i64>().ok()))
        }
    });
    all
}

impl Facts {
    pub(super) fn of(history: &History) -> Facts {
        let mut written = Vec::new();
        jsonl::write(history, &mut written).expect("a history can be written");
        let rows = serde_json::Deserializer::from_slice(&written).into_iter::<Value>();
        let rows: Vec<Value> = rows.skip(1).map(|row| row.expect("a row is JSON")).collect();
        let mut facts = Facts::default();
        for row in &rows {
            leaves(row, &mut |leaf| {
                if leaf.parse::<i64>().is_err() {
                    facts.names.insert(leaf);
                }
            });
            let clients = [&row["process"], &row["producer"], &row["value"]["producer"]];
            facts.clients.extend(clients.into_iter().filter_map(Value::as_i64));
            if row["process"] == "cluster" || row["process"] == "nemesis" {
                facts.observe(row);
            } else if row["f"] == "share-fetch" {
                facts.step(row, &serde_json::json!(["poll", row["value"]]));
            } else {
                items(&row["value"]).for_each(|step| facts.step(row, step));
            }
        }
        facts.names.extend(facts.records.keys().cloned());
        Facts { rows, ..facts }
    }

    fn observe(&mut self, row: &Value) {
        let value = &row["value"];
        let numbers = |field: &str| items(&value[field]).filter_map(Value::as_i64);
        self.brokers.extend(numbers("nodes").chain(numbers("isr")).chain(value["node"].as_i64()));
        let requests = items(&value["stall"]["requests"]);
        self.brokers.extend(requests.filter_map(|one| one["broker"].as_i64()));
        if value.get("fault").is_some() && row["process"] == "nemesis" {
            self.faults.insert((text(&row["f"]), numbers("nodes").collect()));
            if value["target"] == "leader" {
                self.leaders.extend(numbers("nodes").map(|broker| (broker, text(&value["key"]))));
            }
        }
        if value.get("partition").is_some() {
            let partition = format!("{}-{}", text(&value["topic"]), value["partition"]);
            let leaders: &[&str] = match text(&row["f"]).as_str() {
                "leader" | "election" => &["from", "to"],
                "replica" if value["step"] == "leads" => &["node"],
                _ => &[],
            };
            for broker in leaders.iter().filter_map(|field| value[field].as_i64()) {
                self.brokers.insert(broker);
                self.leaders.insert((broker, partition.clone()));
            }
            self.records.entry(partition).or_default();
        }
    }

    fn step(&mut self, row: &Value, step: &Value) {
        let record = |pair: &Value| Some((pair[0].as_i64()?, text(&pair[1])));
        if step[0] == "send" {
            self.records.entry(text(&step[1])).or_default().extend(record(&step[2]));
            if row["type"] == "ok" {
                self.acknowledged
                    .insert((text(&step[1]), text(step[2].get(1).unwrap_or(&step[2]))));
            }
        } else if step[0] == "poll" {
            for (partition, polled) in step[1].as_object().into_iter().flatten() {
                let known = self.records.entry(partition.clone()).or_default();
                known.extend(items(polled).filter_map(record));
            }
        }
    }

    pub(super) fn row(&self, index: u64) -> Option<&Value> {
        self.rows.get(usize::try_from(index).ok()?)
    }

    /// The integers of these events and of the invocations that they complete, and how many records they polled.
    pub(super) fn integers_of(&self, events: impl IntoIterator<Item = u64>) -> BTreeSet<i64> {
        let mut all = BTreeSet::new();
        for (index, row) in events.into_iter().filter_map(|index| Some((index, self.row(index)?))) {
            let before = self.rows.iter().take(usize::try_from(index).unwrap_or(0));
            let invoked = before.rev().find(|other| other["process"] == row["process"]);
            let invoked = invoked.filter(|other| other["type"] == "invoke");
            all.extend(integers(row).into_iter().chain(invoked.into_iter().flat_map(integers)));
            all.extend(i64::try_from(index));
            let successes = row["value"]["stall"]["control"]["successes"].as_array();
            all.extend(successes.and_then(|times| i64::try_from(times.len()).ok()));
            let polled = items(&row["value"]).filter_map(|step| step[1].as_object()).flatten();
            all.extend(
                polled.filter_map(|(_, records)| i64::try_from(items(records).count()).ok()),
            );
        }
        all
    }
}
