//! Plants one violation at a random place of a recording. Each function returns `None`, and changes nothing, if the recording has no place for its kind.

use super::damage::{Damage, intact, plant, polls_of};
use super::recording::{Record, acknowledged, items, sent};
use super::{Recording, SECOND, shuffled, time};
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Edits the recording, and returns the position of the row that it changed.
pub(super) type Plant = fn(&mut Recording, &Places, &mut StdRng) -> Option<usize>;

/// What several kinds look for in a recording, found once.
pub(super) struct Places {
    intact: BTreeSet<Record>,
    /// Those of them that consumers received at one offset only, each with the position of its completion.
    single: Vec<(usize, Record)>,
}

impl Places {
    pub(super) fn of(run: &Recording) -> Places {
        let (all, copied) = (intact(run), run.copied());
        Places {
            intact: all.iter().map(|(_, record)| record.clone()).collect(),
            single: all.into_iter().filter(|(_, record)| !copied.contains(record)).collect(),
        }
    }
}

pub(super) const ALL: [(&str, Plant); 14] = [
    ("lost record", |run, places, rng| of_record(run, places, rng, Damage::Loss)),
    ("record that is lost later", |run, places, rng| of_record(run, places, rng, Damage::LateLoss)),
    ("duplicate", |run, places, rng| of_record(run, places, rng, Damage::Duplicate)),
    ("aborted read", |run, places, rng| of_record(run, places, rng, Damage::AbortedRead)),
    ("reordered records", |run, places, rng| {
        in_a_poll(run, places, rng, |records, at| records.swap(at, at + 1))
    }),
    ("skipped record", |run, places, rng| {
        in_a_poll(run, places, rng, |records, at| drop(records.remove(at)))
    }),
    ("changed record", |run, places, rng| {
        in_a_poll(run, places, rng, |records, at| records[at][1] = json!(-77))
    }),
    ("two owners", |run, _, rng| two_owners(run, rng)),
    ("commit that goes back", |run, _, rng| commit_goes_back(run, rng)),
    ("end that goes back for one client", |run, _, rng| end_goes_back(run, rng)),
    ("stale end", |run, _, rng| stale_end(run, rng)),
    ("empty lookup by time", |run, _, rng| empty_lookup(run, rng)),
    ("undone deletion", |run, _, rng| undone_deletion(run, rng)),
    ("broker crash", |run, _, rng| crash(run, rng)),
];

impl Recording {
    /// The positions of the successful completions of this function.
    fn done<'r>(&'r self, f: &'r str) -> impl Iterator<Item = usize> + 'r {
        (1..self.0.len()).filter(move |at| self.0[*at]["f"] == f && self.0[*at]["type"] == "ok")
    }

    /// The same, or none if the run may lose records.
    fn done_if_durable<'r>(&'r self, f: &'r str) -> impl Iterator<Item = usize> + 'r {
        (!self.may_lose_records()).then(|| self.done(f)).into_iter().flatten()
    }

    /// Each of those with each partition in its answer, in random order.
    fn answers(&self, f: &str, rng: &mut StdRng) -> Vec<(usize, String)> {
        let keys = |at: usize| fields(&self.0[at]).map(move |(key, _)| (at, key.clone()));
        shuffled(self.done_if_durable(f).flat_map(keys).collect(), rng)
    }

    fn invocation(&self, completion: usize) -> usize {
        let process = &self.0[completion]["process"];
        self.0[..completion].iter().rposition(|row| row["process"] == *process).unwrap()
    }

    /// The records that consumers received at more than one offset. The recording's own bug has damaged them already.
    fn copied(&self) -> BTreeSet<Record> {
        let (mut offsets, mut all) = (BTreeMap::new(), BTreeSet::new());
        let steps = self.0.iter().flat_map(|row| items(&row["value"]));
        for (key, records) in steps.filter_map(|step| step[1].as_object()).flatten() {
            for one in items(records) {
                let Some(record) = one[1].as_i64().map(|value| (key.clone(), value)) else {
                    continue;
                };
                if *offsets.entry(record.clone()).or_insert(&one[0]) != &one[0] {
                    all.insert(record);
                }
            }
        }
        all
    }

    /// Whether its settings or faults permit the loss of acknowledged records.
    fn may_lose_records(&self) -> bool {
        let config = &self.0[0]["config"];
        let takes_data = |row: &Value| {
            row["value"]["phase"] == "inject"
                && row["f"].as_str().is_some_and(perjury_history::may_take_data)
        };
        config["acks"] != "all"
            || config["unclean_leader_election"] == true
            || self.0.iter().any(takes_data)
    }

    /// Whether a partition had one leader in one epoch from 11 s before a row to 11 s after it, whose process no fault ended.
    fn has_steady_leader(&self, key: &str, at: usize) -> bool {
        let is_near = |row: &Value| (time(row) - time(&self.0[at])).abs() < 11 * SECOND;
        let is_own = |row: &&Value| {
            let value = &row["value"];
            row["f"] == "leader"
                && value["topic"]
                    .as_str()
                    .is_some_and(|topic| key == format!("{topic}-{}", value["partition"]))
        };
        let Some(leader) = self.0[..at].iter().rfind(is_own).map(|row| &row["value"]["to"]) else {
            return false;
        };
        let ends_it = |row: &Value| {
            row["f"] == "node-down" && row["value"]["node"] == *leader && is_near(row)
        };
        !self.0.iter().filter(is_own).skip(1).any(is_near) && !self.0.iter().any(ends_it)
    }
}

/// The members of a row's value by their names.
fn fields(row: &Value) -> impl Iterator<Item = (&String, &Value)> {
    row["value"].as_object().into_iter().flatten()
}

fn of_record(
    run: &mut Recording,
    places: &Places,
    rng: &mut StdRng,
    damage: Damage,
) -> Option<usize> {
    let record = places.single.iter().choose(rng)?;
    let (row, config) = (&run.0[record.0], &run.0[0]["config"]);
    let is_violation = match damage {
        Damage::Duplicate => config["idempotence"] == true && config["acks"] == "all",
        // Outside a transaction, a send may fail although some of its records were written.
        Damage::AbortedRead => row["f"] == "txn" || acknowledged(row) == sent(row),
        _ => config["acks"] == "all",
    };
    is_violation.then(|| plant(run, damage, record))?;
    Some(record.0)
}

/// Changes the middle one of three consecutive records in a poll.
fn in_a_poll(
    run: &mut Recording,
    Places { intact: safe, .. }: &Places,
    rng: &mut StdRng,
    change: fn(&mut Vec<Value>, usize),
) -> Option<usize> {
    let mut places = Vec::new();
    for at in run.done("poll").chain(run.done("txn")) {
        let first_poll = items(&run.0[at]["value"]).find(|step| step[0] == "poll");
        for (key, records) in first_poll.and_then(|step| step[1].as_object()).into_iter().flatten()
        {
            let is_safe = |record: &Value| {
                record[1].as_i64().is_some_and(|value| safe.contains(&(key.clone(), value)))
            };
            let threes = records.as_array()?.windows(3).enumerate();
            places.extend(
                threes
                    .filter(|(_, three)| three.iter().all(is_safe))
                    .map(|(first, _)| (at, key.clone(), first + 1)),
            );
        }
    }
    let (at, key, middle) = places.into_iter().choose(rng)?;
    change(polls_of(&mut run.0[at], &key).next()?, middle);
    Some(at)
}

/// Another member gets the partitions of an assignment in the same generation.
fn two_owners(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let last_event = |row: &Value| items(&row["rebalance_log"]).last().cloned();
    let assigns = |at: &usize| {
        last_event(&run.0[*at]).is_some_and(|one| {
            one["type"] == "assigned" && one["generation"].is_i64() && one["keys"][0].is_string()
        })
    };
    let at = run.done("poll").filter(assigns).choose(rng)?;
    let (group, time, event) = (&run.0[at]["group"], time(&run.0[at]), last_event(&run.0[at]));
    let rows = [
        json!({"time": time, "process": 9_000, "type": "invoke", "f": "poll", "value": [["poll"]], "group": group}),
        json!({"time": time, "process": 9_000, "type": "ok", "f": "poll", "value": [["poll", {}]], "group": group, "rebalance_log": [event]}),
    ];
    run.0.splice(at + 1..=at, rows);
    Some(at)
}

/// The coordinator answers with a group's first commit, or with none, after several later ones.
fn commit_goes_back(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let (at, key, first) = run.answers("committed", rng).into_iter().find_map(|(at, key)| {
        let earlier = run.0[..run.invocation(at)]
            .iter()
            .filter(|row| row["type"] == "ok" && row["group"] == run.0[at]["group"]);
        let offset = |row: &Value| {
            row[if row["f"] == "commit" { "value" } else { "offsets" }][&key].as_i64()
        };
        let commits = BTreeSet::from_iter(earlier.filter_map(offset));
        (commits.len() > 3).then(|| (at, key, commits.first().copied()))
    })?;
    run.0[at]["value"][key] = json!([first, None].into_iter().choose(rng)?);
    Some(at)
}

/// The answers about the end of a log that name an end above 1.
fn ends(run: &Recording) -> Vec<(usize, String)> {
    let of_row = |at: usize| {
        let known =
            fields(&run.0[at]).filter(|(_, answer)| answer["high_watermark"].as_i64() > Some(1));
        known.map(move |(key, _)| (at, key.clone()))
    };
    run.done_if_durable("list-offsets").flat_map(of_row).collect()
}

fn lower_end(run: &mut Recording, at: usize, key: &str) -> Option<usize> {
    for (figure, offset) in run.0[at]["value"][key].as_object_mut()? {
        if figure != "leader_epoch" && offset.is_i64() {
            *offset = json!(0);
        }
    }
    Some(at)
}

fn end_goes_back(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let mut asked = BTreeSet::new();
    let again = ends(run)
        .into_iter()
        .filter(|(at, key)| !asked.insert((run.0[*at]["process"].as_i64(), key.clone())));
    let (at, key) = again.choose(rng)?;
    lower_end(run, at, &key)
}

/// A new client is told too low an end, by a leader that cannot have been a deposed one.
fn stale_end(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let all = ends(run);
    let first_answers = BTreeMap::from_iter(all.iter().rev().map(|(at, key)| (key.clone(), *at)));
    let all = shuffled(all, rng);
    let (at, key) = all.iter().find(|(at, key)| {
        first_answers[key] < run.invocation(*at) && run.has_steady_leader(key, *at)
    })?;
    for row in [run.invocation(*at), *at] {
        run.0[row]["process"] = json!(9_000);
    }
    lower_end(run, *at, key)
}

/// A lookup by time finds nothing, although its record had been read.
fn empty_lookup(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let (at, key) = run.answers("offsets-for-times", rng).into_iter().find(|(at, key)| {
        let (invoked, answer) = (run.invocation(*at), &run.0[*at]["value"][key]);
        let offset = answer.as_i64().or(answer["offset"].as_i64());
        let mut records = run.0[..invoked]
            .iter()
            .flat_map(|row| items(&row["value"]))
            .flat_map(|step| items(&step[1][key]));
        run.0[invoked]["value"][key].as_i64() >= Some(0)
            && offset.is_some()
            && records.any(|record| record[0].as_i64() == offset)
            && run.has_steady_leader(key, *at)
    })?;
    run.0[at]["value"][key] = Value::Null;
    Some(at)
}

/// After a deletion, a new consumer receives the first record of the log.
fn undone_deletion(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let deletion = run.done_if_durable("delete-records").choose(rng)?;
    let key = fields(&run.0[deletion]).find(|(_, start)| start.as_i64() > Some(0))?.0.clone();
    let sends = run.0[..deletion].iter().flat_map(|row| items(&row["value"]));
    let record =
        sends.filter(|step| step[0] == "send" && step[1] == key).find(|step| step[2][0] == 0)?[2]
            .clone();
    let at = (deletion + 1..run.final_read()).choose(rng)?;
    let row = |kind: &str, f: &str, value: Value| json!({"time": time(&run.0[at]), "process": 9_000, "type": kind, "f": f, "value": value, "seek_to_beginning": f == "assign"});
    let rows = [
        row("invoke", "assign", json!([key])),
        row("ok", "assign", json!([key])),
        row("invoke", "poll", json!([["poll"]])),
        row("ok", "poll", json!([["poll", {&key: [record]}]])),
    ];
    run.0.splice(at..at, rows);
    Some(at)
}

/// A broker that is running dies of SIGSEGV, and is started again.
fn crash(run: &mut Recording, rng: &mut StdRng) -> Option<usize> {
    let main = run.0.iter().position(|row| row["value"]["phase"] == "main")?;
    let at = (main + 1..run.final_read()).choose(rng)?;
    let is_running = |node: &i64| {
        let of_process = |row: &&Value| {
            row["value"]["node"] == *node
                && ["node-up", "node-down", "node-started"].map(Value::from).contains(&row["f"])
        };
        run.0[..at].iter().rfind(of_process).is_some_and(|row| row["f"] == "node-up")
    };
    let (node, now) = ((1..=3).filter(is_running).choose(rng)?, time(&run.0[at]));
    let row = |f: &str, value: Value| json!({"time": now, "process": "cluster", "type": "info", "f": f, "value": value});
    let exit = json!({"code": null, "signal": 11, "at_ns": now});
    let rows = [
        row("node-down", json!({"node": node, "exit": exit})),
        row("node-started", json!({"node": node})),
        row("node-up", json!({"node": node})),
    ];
    run.0.splice(at..at, rows);
    Some(at)
}
