//! A fault or an election that cannot have done the damage changes no verdict, count or cause.

use super::{Recording, SECOND, files, name_of, recordings, rng_for, setting, time};
use perjury_checker::{Judgement, Report};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use std::path::Path;

const CORPUS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../histories");

/// These anomalies have a case for each fault around which a time was too long, so every fault bears on their counts.
const ABOUT_FAULTS: [&str; 2] = ["availability-gap", "slow-election"];

/// No history has a broker with this id.
const OTHER_BROKER: i32 = 99;

#[derive(Debug, Clone, Copy)]
enum Irrelevant {
    FaultLongBefore,
    FaultAfterwards,
    ElectionAfterwards,
    ElectionOfAnotherTopic,
    FaultOfAnotherBroker,
    /// A lost response to a request that neither writes nor reads.
    LostDescription,
}

fn fault(f: &str, node: i32, from: i64, to: i64) -> Vec<Value> {
    let row = |phase: &str, time: i64| {
        let value = json!({"fault": 9_000, "nodes": [node], "phase": phase, "witnessed": true});
        json!({"time": time, "process": "nemesis", "type": "info", "f": f, "value": value})
    };
    vec![row("inject", from), row("injected", from), row("heal", to), row("healed", to)]
}

fn leader(topic: &Value, partition: &Value, from: Option<i32>, epoch: i64, time: i64) -> Value {
    let to = from.map_or(1, |_| OTHER_BROKER);
    let value =
        json!({"topic": topic, "partition": partition, "from": from, "to": to, "epoch": epoch});
    json!({"time": time, "process": "cluster", "type": "info", "f": "leader", "value": value})
}

/// Moves all times of a row, since a history has no room before its beginning.
fn delay(value: &mut Value, by: i64) {
    const TIMES: [&str; 11] = [
        "time",
        "times",
        "at",
        "at_ns",
        "commit_at",
        "since",
        "until",
        "sent",
        "arrived",
        "fault_ns",
        "elected_ns",
    ];
    fn add(value: &mut Value, by: i64) {
        match value {
            Value::Array(all) => all.iter_mut().for_each(|one| add(one, by)),
            other => *other = other.as_i64().map_or(other.clone(), |time| (time + by).into()),
        }
    }
    for (name, field) in value.as_object_mut().into_iter().flatten() {
        match field {
            _ if TIMES.contains(&name.as_str()) => add(field, by),
            Value::Array(runs) if name == "answered_at" => {
                runs.iter_mut().for_each(|run| add(&mut run[1], by))
            }
            Value::Array(all) => all.iter_mut().for_each(|one| delay(one, by)),
            other => delay(other, by),
        }
    }
}

/// The rows to add, unless the history does not show that they would be irrelevant.
fn events(run: &Recording, kind: Irrelevant, rng: &mut StdRng) -> Option<Vec<Value>> {
    let (header, rows) = run.0.split_first()?;
    let (first, last) = (rows.iter().map(time).min()?, rows.iter().map(time).max()?);
    let (at, later) = (rng.random_range(first..=last), last + rng.random_range(1..5 * SECOND));
    let until = (at + SECOND).min(last);
    let of_brokers = *["throttle", "kill", "pause", "partition", "restart"].choose(rng)?;
    let last_leader = rows.iter().rfind(|row| row["f"] == "leader").map(|row| &row["value"]);
    // Only a recorder that watches the leaders shows that a partition kept its own.
    let is_watched = last_leader.is_some() && header["versions"]["perjury"].is_string();
    let is_plain = |row: &Value| {
        row["group"].is_null() && ["txn", "subscribe", "share-fetch"].iter().all(|f| row["f"] != *f)
    };
    let has_coordinators = rows
        .iter()
        .any(|row| row["f"] == "leader" && row["value"]["topic"] == "__consumer_offsets");
    Some(match kind {
        Irrelevant::FaultLongBefore => {
            fault(of_brokers, 1, first - 30 * SECOND, first - 29 * SECOND)
        }
        Irrelevant::FaultAfterwards => fault(of_brokers, 1, later, later + SECOND),
        Irrelevant::ElectionAfterwards => {
            let (old, time) = (last_leader?, later + 10 * SECOND);
            vec![leader(
                &old["topic"],
                &old["partition"],
                Some(1),
                old["epoch"].as_i64()? + 1,
                time,
            )]
        }
        // A coordinator may be on any broker.
        Irrelevant::ElectionOfAnotherTopic if is_watched || rows.iter().all(is_plain) => {
            let (topic, partition) = (json!("elsewhere"), json!(0));
            vec![
                leader(&topic, &partition, None, 0, first),
                leader(&topic, &partition, Some(1), 1, at),
            ]
        }
        Irrelevant::FaultOfAnotherBroker
            if is_watched && (has_coordinators || rows.iter().all(is_plain)) =>
        {
            fault(["kill", "pause"].choose(rng)?, OTHER_BROKER, at, until)
        }
        Irrelevant::ElectionOfAnotherTopic | Irrelevant::FaultOfAnotherBroker => return None,
        Irrelevant::LostDescription => {
            let mut rows = fault("drop-response", 1, at, until);
            rows[0]["api"] = "DescribeConfigs".into();
            rows
        }
    })
}

/// The verdict, the violations with their counts, and the findings with their causes.
fn judged(report: &Report) -> Vec<String> {
    let counts = |name: &str| !ABOUT_FAULTS.contains(&name);
    let anomalies = report.violations().filter(|(name, _)| counts(name));
    let findings = report
        .findings
        .iter()
        .filter(|one| one.judgement == Judgement::Violation && counts(&one.anomaly));
    let anomalies = anomalies.map(|(name, one)| format!("{name}: {}", one.violations));
    std::iter::once(format!("{:?}", report.verdict))
        .chain(anomalies)
        .chain(findings.map(|one| format!("finding {}: {}", one.signature, one.count)))
        .collect()
}

/// Returns how many additions were tried, and what they changed.
fn try_all(histories: impl Iterator<Item = (String, Recording)>) -> (usize, Vec<String>) {
    use Irrelevant::*;
    let (mut tried, mut changed) = (0, Vec::new());
    for (name, mut run) in histories {
        run.0[1..].iter_mut().for_each(|row| delay(row, 60 * SECOND));
        let (before, mut rng) = (run.checked(), rng_for(&name));
        let kinds = [
            FaultLongBefore,
            FaultAfterwards,
            ElectionAfterwards,
            ElectionOfAnotherTopic,
            FaultOfAnotherBroker,
            LostDescription,
        ];
        for kind in kinds.repeat(setting("PERJURY_DAMAGE_ROUNDS").try_into().unwrap()) {
            let Some(rows) = events(&run, kind, &mut rng).filter(|_| before.model == "kafka")
            else {
                continue;
            };
            let (mut with_event, first) = (run.clone(), rows[0].clone());
            with_event.insert(rows);
            let after = with_event.checked();
            if judged(&before) != judged(&after) {
                changed.push(format!(
                    "{name}, {kind:?} {first}:\n  {:?}\n  {:?}",
                    judged(&before),
                    judged(&after)
                ));
            }
            tried += 1;
        }
    }
    (tried, changed)
}

#[test]
fn an_irrelevant_fault_or_election_changes_nothing_in_a_recording() {
    let (tried, changed) = try_all(recordings());
    assert!(changed.is_empty() && tried > 500, "of {tried}:\n{}", changed.join("\n"));
}

#[test]
fn an_irrelevant_fault_or_election_changes_nothing_in_the_corpus() {
    let paths = files(Path::new(CORPUS), ".jsonl")
        .into_iter()
        .filter(|path| !path.to_str().unwrap().contains("malformed"));
    let histories = paths.filter_map(|path| {
        let text = std::fs::read_to_string(&path).unwrap();
        let rows: Vec<Value> = text.lines().map(str::parse).collect::<Result<_, _>>().ok()?;
        // Without times that ascend, nothing is before or after anything else.
        let is_timed = rows.get(1..)?.iter().all(|row| row["time"].is_i64())
            && rows[1..].is_sorted_by_key(time);
        (rows[0]["perjury"] == "history" && is_timed).then(|| (name_of(&path), Recording(rows)))
    });
    let (tried, changed) = try_all(histories);
    assert!(changed.is_empty() && tried > 1_500, "of {tried}:\n{}", changed.join("\n"));
}
