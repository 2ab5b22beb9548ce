//! What changes neither the verdict nor the number of lost records, and what no report contradicts. A failure names seeds, as in `generated`.

use crate::generated::fewer_seeds;
use crate::laws::read;
use crate::support;
use perjury_checker::{Options, Report, Verdict, check};
use perjury_report::phrases::OF_LOSS;
use perjury_spec::{Features, Plant, generate};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Verdict, headline, anomalies and ledger tell the same of the records.
pub(crate) fn contradiction(report: &Report) -> Option<&'static str> {
    let (fates, headline) = (report.ledger.as_ref()?.fates, report.headline.to_lowercase());
    let is_violated = |name: &str| report.anomalies.get(name).is_some_and(|one| one.violations > 0);
    // A lost tombstone is told as a deleted key that came back.
    let records = fates.lost.saturating_sub(perjury_report::harm::Harm::total(report, |harm| {
        harm.deleted_keys_returned
    }));
    let lost = format!("{records} acknowledged record{} lost", if records == 1 { "" } else { "s" });
    let is_allowed = headline.contains(&format!("{lost}, which"));
    let all = [
        (!headline.starts_with(report.verdict.as_str()), "the headline has another verdict"),
        (records > 0 && !headline.replace(',', "").contains(&lost), "the headline lacks the loss"),
        (
            fates.lost > 0 && !is_allowed && report.verdict != Verdict::Invalid,
            "nothing allows the loss",
        ),
        (
            fates.lost > 0 && !OF_LOSS.iter().any(|name| report.anomalies.contains_key(*name)),
            "no rule has the loss",
        ),
        (
            fates.lost == 0 && ["lost-tail", "lost-last-value"].into_iter().any(is_violated),
            "the ledger lacks the loss",
        ),
        (
            fates.duplicated > 0 && !report.anomalies.contains_key("duplicate"),
            "no rule has the duplicate",
        ),
    ];
    all.into_iter().find_map(|(is, what)| is.then_some(what))
}

#[test]
fn no_report_of_the_corpus_contradicts_itself() {
    let wrong = support::corpus()
        .into_iter()
        .filter_map(|case| Some((contradiction(&case.judged().1)?, case.name)));
    assert_eq!(Vec::from_iter(wrong), []);
}

/// A generated history as a header and rows. Two of three have a wrong answer.
struct Sample {
    rows: Vec<Value>,
    features: Features,
    /// Where its final read found the end of `t-0`.
    end: Option<i64>,
}

fn sample(seed: u64) -> Sample {
    let (legal, plant) = (
        generate(seed),
        Plant::ALL[usize::try_from(seed).expect("generated data") % Plant::ALL.len()],
    );
    let one = legal.plant(plant, seed).filter(|_| !seed.is_multiple_of(3)).unwrap_or(legal);
    let rows = Vec::from_iter(
        one.jsonl()
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).expect("generated data")),
    );
    let end = rows.iter().find_map(|row| row["value"]["targets"]["t-0"].as_i64());
    Sample { rows, features: one.features, end }
}

/// `change` returns nothing for a history that the law is not about.
fn holds(law: &str, change: impl Fn(Sample) -> Option<Vec<Value>>) {
    let outcome = |rows: &[Value]| {
        let report = check(&read(rows), &Options::default());
        (
            report.verdict,
            report.ledger.as_ref().expect("generated data").fates.lost,
            contradiction(&report),
        )
    };
    let (mut wrong, mut guilty, mut lossy) = (Vec::new(), 0, 0);
    for seed in fewer_seeds() {
        let one = sample(seed);
        let before = outcome(&one.rows);
        // If no poll returned anything, more traffic does prove more.
        let Some(rows) = change(one).filter(|_| before.0 != Verdict::Unknown) else { continue };
        let after = outcome(&rows);
        guilty += usize::from(before.0 == Verdict::Invalid);
        lossy += usize::from(before.1 > 0);
        if after != before || after.2.is_some() {
            let path = format!("{}/{law}-{seed}.json", env!("CARGO_TARGET_TMPDIR"));
            std::fs::write(&path, json!(rows).to_string()).expect("generated data");
            wrong.push(format!("{path}: {before:?} became {after:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(guilty >= 20 && lossy >= 5, "only {guilty} invalid, {lossy} with losses");
}

/// The lines of healthy traffic after this row: one send for each offset, and a poll of all.
pub(crate) fn traffic(last: &Value, key: &str, offsets: std::ops::Range<i64>) -> String {
    let (mut index, time, mut lines) =
        (last["index"].as_u64().expect("generated data"), &last["time"], String::new());
    let mut operation = |f: &str, asked: &str, told: &str, more: &str| {
        for (kind, value) in [("invoke", asked), ("ok", told)] {
            index += 1;
            lines += &format!(
                r#"{{"index":{index},"time":{time},"process":900,"type":"{kind}","f":"{f}","value":{value}{more}}}"#
            );
            lines.push('\n');
        }
    };
    let records = Vec::from_iter(offsets.clone().map(|at| format!("[{at},{}]", 1_000_000 + at)));
    for (at, record) in offsets.clone().zip(&records) {
        let (asked, told) = (
            format!(r#"[["send","{key}",{}]]"#, 1_000_000 + at),
            format!(r#"[["send","{key}",{record}]]"#),
        );
        operation("send", &asked, &told, "");
    }
    let (keys, start) = (format!(r#"["{key}"]"#), format!(r#"{{"{key}":{}}}"#, offsets.start));
    operation("assign", &keys, &keys, r#","seek_to_beginning":true"#);
    if offsets.start > 0 {
        operation("seek", &start, &start, "");
    }
    operation(
        "poll",
        r#"[["poll"]]"#,
        &format!(r#"[["poll",{{"{key}":[{}]}}]]"#, records.join(",")),
        "",
    );
    lines
}

fn with_traffic(mut rows: Vec<Value>, key: &str, first: i64) -> Vec<Value> {
    let lines = traffic(rows.last().expect("generated data"), key, first..first + 20);
    rows.extend(
        lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("generated data")),
    );
    rows
}

#[test]
fn healthy_traffic_on_another_partition_changes_nothing() {
    holds("another-partition", |one| Some(with_traffic(one.rows, "t-9", 0)));
}

#[test]
fn healthy_traffic_on_the_same_partition_changes_nothing() {
    // New records prove more if they take used offsets after an unclean election, or bound those that nobody was told.
    holds("same-partition", |Sample { mut rows, features, end }| {
        let end = end.filter(|_| !features.unclean && !features.blind)?;
        // They also do if an unanswered transaction may have written the last record, since its marker needs the next offset.
        let (mut is_read, mut was_told) = (false, false);
        each_value(&mut rows, |key, offset, is_told, _| {
            if (key, offset) == ("t-0", Some(end - 1)) {
                is_read |= !is_told;
                was_told |= is_told;
            }
        });
        let may_lack_marker = is_read && !was_told && rows.iter().any(is_unanswered_transaction);
        (!may_lack_marker).then(|| with_traffic(rows, "t-0", end))
    });
}

fn is_unanswered_transaction(row: &Value) -> bool {
    row["type"] == "info" && row["f"] == "txn"
}

#[test]
fn an_earlier_fault_that_was_healed_changes_nothing() {
    holds("earlier-fault", |Sample { mut rows, .. }| {
        for row in &mut rows[1..] {
            row["time"] = json!(row["time"].as_i64().expect("generated data") + 60_000_000_000);
        }
        let f = ["power-loss", "kill", "lose-tail"][rows.len() % 3];
        let fault = ["inject", "injected", "heal", "healed"].map(|phase| {
            let value = json!({"fault": 900, "nodes": [1, 2, 3], "target": "all", "phase": phase, "witnessed": true});
            json!({"time": 0, "process": "nemesis", "type": "info", "f": f, "value": value})
        });
        rows.splice(1..1, fault);
        Some(rows)
    });
}

/// Visits each value with its topic-partition and offset, and says whether a send was told that offset.
fn each_value(rows: &mut [Value], mut each: impl FnMut(&str, Option<i64>, bool, &mut Value)) {
    let mops = rows.iter_mut().filter_map(|row| row.get_mut("value")?.as_array_mut()).flatten();
    for mop in mops.filter_map(Value::as_array_mut) {
        match &mut mop[..] {
            [_, Value::String(key), Value::Array(told)] => {
                each(key, told[0].as_i64(), true, &mut told[1])
            }
            [_, Value::String(key), value] => each(key, None, false, value),
            [_, Value::Object(polled)] => {
                for (key, records) in polled {
                    records
                        .as_array_mut()
                        .expect("generated data")
                        .iter_mut()
                        .for_each(|record| each(key, record[0].as_i64(), false, &mut record[1]));
                }
            }
            _ => {}
        }
    }
}

#[test]
fn repeating_the_values_that_offsets_identify_changes_nothing() {
    holds("repeated-values", |Sample { mut rows, features, .. }| {
        let mut seen = BTreeMap::<(String, i64), (BTreeSet<i64>, bool)>::new();
        let mut lacks_offsets = false;
        each_value(&mut rows, |key, offset, is_told, value| {
            lacks_offsets |= is_told && offset.is_none();
            if let Some((offset, value)) = offset.zip(value.as_i64()) {
                let (offsets, was_told) = seen.entry((key.into(), value)).or_default();
                offsets.insert(offset);
                *was_told |= is_told;
            }
        });
        // Two records at one offset have only their values to tell them apart.
        let mut taken = BTreeSet::new();
        seen.retain(|(key, _), (offsets, was_told)| {
            *was_told && offsets.len() == 1 && taken.insert((key.clone(), offsets.clone()))
        });
        // Only a read of its own values shows that a transaction has ended. Until then, it may hide the records that have no offsets.
        if lacks_offsets {
            let mut open = rows.clone();
            open.retain(is_unanswered_transaction);
            each_value(&mut open, |key, _, _, value| {
                value.as_i64().and_then(|value| seen.remove(&(key.into(), value)));
            });
        }
        each_value(&mut rows, |key, _, _, value| {
            if let Some(old) = value.as_i64().filter(|old| seen.contains_key(&(key.into(), *old))) {
                *value = json!(900_000 + old % 2);
            }
        });
        (!features.repeated_values && seen.len() > 2).then_some(rows)
    });
}
