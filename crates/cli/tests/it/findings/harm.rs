//! The harm that reports tell of runs on Apache Kafka, against a recount from the rows of their histories.

use super::recording::{Recording, acknowledged, items, polled, sent};
use super::{harm_of, signatures};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

fn recount(run: &Recording) -> Value {
    let (present, read) =
        (BTreeSet::from_iter(run.at_the_end()), BTreeSet::from_iter(run.0.iter().flat_map(polled)));
    let ended = || run.0.iter().filter(|row| row["type"] != "invoke");
    let (mut lost, mut aborted, mut partial) = (0, Vec::new(), 0);
    let (mut outputs, mut by_key) = (BTreeMap::<_, u64>::new(), BTreeMap::<_, Vec<_>>::new());
    for (invocation, row) in
        run.operations().into_iter().map(|(from, to)| (&run.0[from], &run.0[to]))
    {
        let records = sent(row);
        let received = records.iter().filter(|one| read.contains(one)).count();
        if let Some(name) = invocation["record_key"].as_str() {
            for one in records.iter().filter(|one| row["type"] == "ok" || present.contains(one)) {
                by_key
                    .entry((one.0.clone(), name))
                    .or_default()
                    .push((invocation["tombstone"] == true, present.contains(one)));
            }
        } else {
            lost += acknowledged(row).iter().filter(|one| !present.contains(one)).count();
        }
        aborted.extend((row["type"] == "fail" && received > 0).then_some(received));
        partial += u64::from(row["f"] == "txn" && (1..records.len()).contains(&received));
        for pair in items(&row["derived"]) {
            let output = (pair[2].as_str().unwrap().to_owned(), pair[3].as_i64().unwrap());
            *outputs.entry((pair[0].to_string(), pair[1].to_string())).or_default() +=
                u64::from(present.contains(&output));
        }
    }
    let came_back = |writes: &&Vec<(bool, bool)>| {
        writes.last() == Some(&(true, false))
            && writes.iter().rfind(|(_, is_there)| *is_there) == Some(&(false, true))
    };
    let fetches = ended().filter(|row| row["f"] == "committed");
    let last_fetches =
        BTreeMap::from_iter(fetches.map(|row| (row["group"].as_str(), &row["error"]["code"])));
    json!({
        "records_lost": lost,
        "deleted_keys_returned": by_key.values().filter(came_back).count(),
        "inputs_processed_twice": outputs.values().filter(|count| **count > 1).count(),
        "aborted_records_read": aborted.iter().sum::<usize>(),
        "aborted_transactions_read": aborted.len(),
        "partial_transactions": partial,
        "groups_stuck": last_fetches.values().filter(|code| **code == "UNSTABLE_OFFSET_COMMIT").count(),
    })
}

#[test]
fn the_harm_of_the_findings_equals_the_recount_and_leads_the_headline() {
    for (name, headline) in [
        ("k36-queue", "370 acknowledged records lost"),
        ("k36-txn", "1 transaction took effect only in part"),
        ("k44-compacted", "4 deleted keys came back"),
        ("k44-exactly-once", "18 inputs were processed twice"),
        ("k44-txn", "33 records of 5 aborted transactions were read"),
    ] {
        let run = Recording::named(name);
        let report = run.report();
        assert!(
            report["headline"].as_str().unwrap().starts_with(&format!("INVALID · {headline}")),
            "{}",
            report["headline"]
        );
        for (figure, count) in recount(&run).as_object().unwrap() {
            let total = |figure: &str| -> u64 {
                let each = signatures(&report).into_iter().map(|one| harm_of(&report, one));
                each.filter_map(|harm| harm[figure].as_u64()).sum()
            };
            // The recount sees only that consumers lack a record.
            let hidden = if figure == "records_lost" { total("records_hidden") } else { 0 };
            assert_eq!(hidden, u64::from(name == "k36-txn" && figure == "records_lost"), "{name}");
            let told = total(figure) + hidden;
            assert_eq!(told, *count, "{figure} of {name}");
        }
    }
}

/// Two sends were stuck for 37 s while hundreds passed them, and for the last 18 s nobody else tried.
#[test]
fn a_send_that_was_overtaken_shows_no_outage() {
    let (_, text) =
        Recording::named("k36-queue").command("check h.jsonl -o json --budget gap_ms=10000", "");
    assert_eq!(signatures(&text.parse().unwrap()), ["last-replica-lost-tail"]);
}
