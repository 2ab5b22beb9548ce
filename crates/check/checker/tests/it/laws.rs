//! Laws that every verdict obeys, on the corpus and on generated histories. Those about lost observations are in `generated`.

use crate::support;
use perjury_checker::{Options, Verdict, check};
use perjury_history::{Claim, Event, History, HistoryBuilder, ReadOptions, jsonl};
use perjury_spec::{Plant, generate};
use serde_json::{Value, json};

/// Generated histories as a header and rows, every other one with a wrong answer.
fn histories() -> impl Iterator<Item = (u64, Vec<Value>)> {
    (0..260).zip(Plant::ALL.into_iter().cycle()).map(|(seed, plant)| {
        let legal = generate(seed);
        let one = legal.plant(plant, seed).filter(|_| seed % 2 == 0).unwrap_or(legal);
        let lines = one.jsonl();
        (seed, lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect())
    })
}

pub(crate) fn read(rows: &[Value]) -> History {
    let line = |(at, row): (usize, &Value)| {
        let mut row = row.clone();
        if let Some(index) = at.checked_sub(1) {
            row["index"] = json!(index);
        }
        format!("{row}\n")
    };
    let text: String = rows.iter().enumerate().map(line).collect();
    jsonl::read(text.as_bytes(), "generated", &ReadOptions::default()).expect("a history")
}

fn verdict(rows: &[Value]) -> Verdict {
    check(&read(rows), &Options::default()).verdict
}

#[test]
fn the_name_of_the_workload_changes_no_verdict() {
    for case in support::corpus() {
        let history = support::read(&case.path);
        let mut header = history.header.clone();
        header.workload = header.workload.xor(Some("my-app".into()));
        let mut builder = HistoryBuilder::new(header);
        history.events().for_each(|event: Event| builder.push(&event));
        let mut renamed = builder.finish();
        renamed.torn = history.torn;
        let verdict = check(&renamed, &case.options()).verdict;
        assert_eq!(verdict.as_str(), case.expected.verdict, "{}", case.name);
    }
}

#[test]
fn dropping_a_claim_never_accuses() {
    let claims = Claim::ALL.iter().filter(|claim| **claim != Claim::ZeroedRegisters);
    let innocent = support::corpus().into_iter().filter(|case| case.expected.verdict != "invalid");
    for (case, claim) in innocent.zip(claims.clone().cycle()) {
        let report = check(&support::read(&case.path), &case.options().assuming(*claim, false));
        assert_ne!(report.verdict, Verdict::Invalid, "{} without {claim}", case.name);
    }
    for ((seed, rows), claim) in histories().zip(claims.cycle()) {
        let less = check(&read(&rows), &Options::default().assuming(*claim, false)).verdict;
        match verdict(&rows) {
            Verdict::Invalid => assert_ne!(less, Verdict::Valid, "seed {seed} without {claim}"),
            _ => assert_ne!(less, Verdict::Invalid, "seed {seed} without {claim}"),
        }
    }
}

#[test]
fn the_names_of_values_processes_and_topics_change_no_verdict() {
    let rename = |value: &mut Value| {
        *value = value.as_i64().map_or(Value::Null, |n| json!(format!("v{}", 9_000 - n)))
    };
    for (seed, rows) in histories() {
        let mut renamed: Vec<Value> = rows
            .iter()
            .map(|row| {
                serde_json::from_str(&row.to_string().replace("\"t-", "\"unclean.disk-"))
                    .expect("JSON")
            })
            .collect();
        for row in &mut renamed[1..] {
            if let Some(process) = row["process"].as_u64() {
                row["process"] = json!(500 - process);
            }
            for mop in
                row["value"].as_array_mut().into_iter().flatten().filter_map(Value::as_array_mut)
            {
                match &mut mop[..] {
                    [_, _, Value::Array(told)] => rename(&mut told[1]),
                    [_, _, value] => rename(value),
                    [_, Value::Object(polled)] => {
                        let records = polled.values_mut().filter_map(Value::as_array_mut).flatten();
                        records.for_each(|record| rename(&mut record[1]));
                    }
                    _ => {}
                }
            }
        }
        assert_eq!(verdict(&renamed), verdict(&rows), "seed {seed}");
    }
}

/// Rows that have nothing to do with any other.
fn additions() -> Vec<Vec<Value>> {
    let fault = |f: &str| vec![json!({"process": "nemesis", "type": "info", "f": f})];
    let client = |f: &str, asked: Value, told: Value, more: Value| {
        let row = |kind: &str, value: Value| {
            let mut row = more.clone();
            (row["process"], row["type"], row["f"], row["value"]) =
                (json!(900), json!(kind), json!(f), value);
            row
        };
        vec![row("invoke", asked), row("ok", told)]
    };
    let (sends, sent) = (json!([["send", "u-0", 1]]), json!([["send", "u-0", [0, 1]]]));
    let (polls, polled) = (json!([["poll"]]), json!([["poll", {"u-0": [[0, 1]]}]]));
    let again = client("send", sends.clone(), json!([["send", "u-0", [1, 1]]]), json!({}));
    let once = || client("send", sends.clone(), sent.clone(), json!({}));
    let uncommitted = client("poll", polls, polled, json!({"isolation_level": "read_uncommitted"}));
    vec![
        [once(), again].concat(),
        [once(), uncommitted].concat(),
        fault("no-unclean-election"),
        fault("disk-usage"),
        client("delete-nothing-of-any-topic", Value::Null, Value::Null, json!({})),
        client(
            "poll",
            json!([["poll"]]),
            json!([["poll", {}]]),
            json!({"isolation_level": "read_uncommitted"}),
        ),
        client("send", sends.clone(), sent.clone(), json!({"acks": "1"})),
        client("txn", sends.clone(), sent.clone(), json!({"transactional_id": "other"})),
        client("subscribe", json!(["u-0"]), json!(["u-0"]), json!({"group": "other"})),
    ]
}

/// The history with these rows before all others.
fn with_first(rows: &[Value], addition: &[Value]) -> Vec<Value> {
    let timed = |row: &Value| {
        let mut row = row.clone();
        row["time"] = rows[1]["time"].clone();
        row
    };
    rows[..1]
        .iter()
        .cloned()
        .chain(addition.iter().map(timed))
        .chain(rows[1..].iter().cloned())
        .collect()
}

#[test]
fn an_unknown_name_or_an_unrelated_client_acquits_no_generated_history() {
    let additions = additions();
    let guilty = histories().filter(|(_, rows)| verdict(rows) == Verdict::Invalid);
    let mut tried = 0;
    for ((seed, rows), addition) in guilty.zip(additions.iter().cycle()) {
        assert_ne!(
            verdict(&with_first(&rows, addition)),
            Verdict::Valid,
            "seed {seed} with {addition:?}"
        );
        tried += 1;
    }
    assert!(tried > 4 * additions.len(), "{tried}");
}

#[test]
fn an_unknown_name_or_an_unrelated_client_acquits_no_history_of_the_corpus() {
    let (additions, mut acquitted, mut tried) = (additions(), Vec::new(), 0);
    for case in support::corpus().iter().filter(|case| case.expected.verdict == "invalid") {
        let text = std::fs::read_to_string(&case.path).expect("the corpus is readable");
        let rows: Result<Vec<Value>, _> = text.lines().map(serde_json::from_str).collect();
        let Some(rows) = rows.ok().filter(|rows| rows[0]["perjury"] == "history") else { continue };
        if check(&read(&rows), &Options::default()).model != "kafka" {
            continue;
        }
        tried += 1;
        for (at, addition) in additions.iter().enumerate() {
            if verdict(&with_first(&rows, addition)) == Verdict::Valid {
                acquitted.push(format!("{} with addition {at}", case.name));
            }
        }
    }
    assert!(acquitted.is_empty(), "{}", acquitted.join("\n"));
    assert!(tried > 200, "{tried}");
}
