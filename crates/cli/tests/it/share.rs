//! Share groups on Apache Kafka: a run under a kill is valid, and invalid once one of the promises is broken in its history.

use crate::support::{kept, latest};
use perjury_checker::{Options, Report, Verdict, check};
use perjury_history::formats::read_any;
use serde_json::{Value, json};
use std::io::Read;

/// At how many polls of a run each promise is broken.
const PLACES: usize = 4;
/// A process that no run has.
const STRANGER: u32 = 9_000;

/// The first record of a poll, which its member then accepted. The numbers are positions among the rows.
struct Accepted {
    key: String,
    record: Value,
    deliveries: u64,
    polled: usize,
    confirmed: usize,
}

fn accepted(rows: &[Value]) -> Vec<Accepted> {
    let of = |(polled, poll): (usize, &Value)| {
        let (key, records) = poll["value"].as_object()?.iter().next()?;
        let deliveries = poll["deliveries"][key][0].as_u64()?;
        let is_answer = |row: &Value| row["process"] == poll["process"] && row["type"] != "invoke";
        let confirmed = (polled + 1..rows.len()).find(|at| is_answer(&rows[*at]))?;
        let offsets = rows[confirmed]["value"][key]["accept"].as_array()?;
        let record = records[0].clone();
        (offsets.contains(&record[0]) && !records[1].is_null()).then(|| Accepted {
            key: key.clone(),
            record,
            deliveries,
            polled,
            confirmed,
        })
    };
    rows.iter().enumerate().filter_map(of).collect()
}

/// Right after the row at `after`, a new member receives the record and accepts it.
fn deliver_again(rows: &mut Vec<Value>, one: &Accepted, after: usize) {
    let (key, time) = (one.key.as_str(), rows[after]["time"].clone());
    let row = |kind, f, value| json!({"time": time, "process": STRANGER, "type": kind, "f": f, "value": value});
    let mut poll = row("ok", "share-fetch", json!({key: [one.record]}));
    poll["deliveries"] = json!({key: [one.deliveries + 1]});
    let answer = |kind| row(kind, "share-acknowledge", json!({key: {"accept": [one.record[0]]}}));
    let new = [row("invoke", "share-fetch", Value::Null), poll, answer("invoke"), answer("ok")];
    rows.splice(after + 1..after + 1, new);
}

fn never_deliver(rows: &mut [Value], one: &Accepted) {
    for row in rows.iter_mut().filter(|row| row["f"] == "share-fetch") {
        let mut records = row["value"][&one.key].as_array().into_iter().flatten();
        if let Some(at) = records.position(|record| *record == one.record) {
            for field in ["value", "deliveries"] {
                row[field][&one.key].as_array_mut().unwrap().remove(at);
            }
        }
    }
}

fn judged(header: &str, mut rows: Vec<Value>) -> Report {
    let mut text = format!("{header}\n");
    for (index, row) in rows.iter_mut().enumerate() {
        row["index"] = index.into();
        text += &format!("{row}\n");
    }
    check(&read_any(text.as_bytes(), "share", None).unwrap(), &Options::default())
}

/// For each anomaly, at how many of the places it is a violation.
fn convictions(history: &str) -> [usize; 4] {
    type Break = fn(&mut Vec<Value>, &Accepted);
    let breaks: [(&str, Break); 4] = [
        ("undelivered-record", |rows, one| never_deliver(rows, one)),
        ("redelivery-after-acknowledgement", |rows, one| deliver_again(rows, one, one.confirmed)),
        ("double-acquisition", |rows, one| deliver_again(rows, one, one.polled)),
        ("nonmonotonic-share-poll", |rows, one| {
            for field in ["value", "deliveries"] {
                rows[one.polled][field][&one.key].as_array_mut().unwrap().swap(0, 1);
            }
        }),
    ];
    let (header, rows) = history.split_once('\n').unwrap();
    let rows = Vec::from_iter(rows.lines().map(|line| serde_json::from_str(line).unwrap()));
    assert_eq!(judged(header, rows.clone()).verdict, Verdict::Valid);
    let all = accepted(&rows);
    breaks.map(|(anomaly, change)| {
        let is_convicted = |place: &usize| {
            let mut rows = rows.clone();
            change(&mut rows, &all[all.len() * place / (PLACES + 1)]);
            judged(header, rows).violations().any(|(name, _)| name == anomaly)
        };
        (1..=PLACES).filter(is_convicted).count()
    })
}

/// Apache Kafka 4.4.0, with `--schedule 'kill leader at 5s on commit for 3s'`.
#[test]
fn each_promise_is_convicted_when_a_recording_breaks_it() {
    let packed = include_bytes!("../recordings/share-group-under-a-kill.jsonl.gz");
    let mut history = String::new();
    flate2::read::GzDecoder::new(&packed[..]).read_to_string(&mut history).unwrap();
    assert_eq!(convictions(&history), [PLACES; 4]);
}

#[test]
#[ignore = "needs Apache Kafka: cargo xtask slow"]
fn a_share_group_keeps_its_promises_under_a_kill() {
    let kill = "kill share-coordinator at 5s for 3s";
    let args = ["--cluster", "kafka", "-w", "share", "--rate", "200", "--schedule", kill];
    kept(1, 25, &args, |store, ran| {
        assert!(ran.report["notes"].to_string().contains("passed over 0;"), "{:#}", ran.report);
        let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
        let convicted = convictions(&history);
        // A lock is not judged around a change of its partition's leader, nor long after the send.
        assert!(matches!(convicted, [(1..), (1..), _, PLACES]), "{convicted:?}");
    });
}

/// Apache Kafka 4.2.0 under the faults of an audit, which follow one another without a pause.
#[test]
fn faults_excuse_few_of_the_records_that_are_withheld_from_a_group() {
    let packed = include_bytes!("../recordings/acknowledgement-dropped.jsonl.gz");
    let history = std::io::read_to_string(flate2::read::GzDecoder::new(&packed[..])).unwrap();
    let (header, rows) = history.split_once('\n').unwrap();
    let mut rows: Vec<Value> = rows.lines().map(|line| line.parse().unwrap()).collect();
    for row in rows.iter_mut().filter(|row| row["deliveries"].is_object()) {
        for (key, records) in row["value"].as_object().unwrap().clone() {
            let is_kept = |(at, _): &(usize, &Value)| records[*at][0].as_i64().unwrap() % 2 == 0;
            for field in ["value", "deliveries"] {
                let all = row[field][&key].as_array().unwrap().iter().enumerate();
                row[field][&key] = all.filter(is_kept).map(|(_, one)| one.clone()).collect();
            }
        }
    }
    let report = judged(header, rows);
    let withheld = &report.anomalies["undelivered-record"];
    // A record between two polls may have been alone in all the fetches that a fault dropped.
    assert!(
        withheld.count > 1_400 && withheld.violations * 100 >= withheld.count * 94,
        "{} of {}",
        withheld.violations,
        withheld.count
    );
    assert!(report.notes[0].contains("could not be judged"), "{}", report.notes[0]);
}
