//! Damage to one record of a recording. The tests of the command line use this file too.

use super::recording::{Record, Recording, acknowledged, polled, sent};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Copy)]
pub(super) enum Damage {
    /// Nobody receives the record.
    Loss,
    /// The final read does not.
    LateLoss,
    /// Nobody receives the last record of a partition.
    LostEnd,
    Duplicate,
    AbortedRead,
}

/// The records that are safely in the log at the end, each with the position of its completion. What was written while a late EndTxn
/// arrived, or while a replica of a compacted topic was away, is left out: damage there is what the known bug does.
pub(super) fn intact(run: &Recording) -> Vec<(usize, Record)> {
    let present = BTreeSet::from_iter(run.at_the_end());
    let is_cause = |row: &Value| {
        row["value"]["phase"] == "inject"
            && (row["api"] == "EndTxn"
                || (row["f"] == "kill" && run.0[0]["workload"] == "compacted"))
    };
    let healed = |fault: &Value| {
        run.0
            .iter()
            .rposition(|row| row["process"] == "nemesis" && row["value"]["fault"] == *fault)
            .unwrap()
    };
    let faults = Vec::from_iter(
        run.0
            .iter()
            .enumerate()
            .filter(|(_, row)| is_cause(row))
            .map(|(at, row)| at..healed(&row["value"]["fault"])),
    );
    // Compaction may remove all but the last value of a key, and a send without an answer may be that.
    let (mut by_key, mut doubtful) = (BTreeMap::new(), BTreeSet::new());
    for (invoked, at) in run.operations() {
        let (invocation, answered) = (&run.0[invoked], acknowledged(&run.0[at]));
        let is_quiet = faults.iter().all(|fault| at < fault.start || fault.end < invoked);
        for record in sent(invocation) {
            let name = (
                record.0.clone(),
                invocation.get("record_key").map_or(record.1.to_string(), Value::to_string),
            );
            doubtful.extend((!answered.contains(&record)).then(|| name.clone()));
            by_key.insert(
                name,
                (is_quiet && invocation["tombstone"] != true && present.contains(&record))
                    .then_some((at, record)),
            );
        }
    }
    by_key
        .into_iter()
        .filter(|(name, _)| !doubtful.contains(name))
        .filter_map(|(_, last)| last)
        .collect()
}

pub(super) fn polls_of<'r>(
    row: &'r mut Value,
    key: &'r str,
) -> impl Iterator<Item = &'r mut Vec<Value>> {
    let steps = row.get_mut("value").and_then(Value::as_array_mut).into_iter().flatten();
    steps
        .filter(|step| step[0] == "poll")
        .filter_map(move |step| step.get_mut(1)?.get_mut(key)?.as_array_mut())
}

pub(super) fn plant(run: &mut Recording, damage: Damage, (at, (key, value)): &(usize, Record)) {
    match damage {
        Damage::Loss | Damage::LateLoss | Damage::LostEnd => {
            let from = if matches!(damage, Damage::LateLoss) { run.final_read() } else { 0 };
            run.0[from..]
                .iter_mut()
                .flat_map(|row| polls_of(row, key))
                .for_each(|records| records.retain(|one| one[1] != *value));
        }
        Damage::Duplicate => {
            let last =
                run.0.iter_mut().rfind(|row| polled(row).iter().any(|one| one.0 == *key)).unwrap();
            let records = polls_of(last, key).last().unwrap();
            records.push(json!([records.last().unwrap()[0].as_i64().unwrap() + 1, value]));
        }
        Damage::AbortedRead => {
            let row = &mut run.0[*at];
            row["error"] =
                json!({"code": if row["f"] == "txn" { "aborted" } else { "MESSAGE_TOO_LARGE" }});
            row["type"] = json!("fail");
        }
    }
}
