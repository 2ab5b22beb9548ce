//! Upgrades the records of runs that release 0.6.0 deleted. Their lists only grow, so this happens whenever one is read.

use super::RunRecord;
use perjury_report::promise::{Breach, Lack, Promise, PromiseResult};
use serde::Deserialize;
use serde_json::Value;

/// The record in a line of a list of deleted runs, unless the line is damaged.
pub(super) fn read_record(line: &[u8]) -> Option<RunRecord> {
    let stored: Value = serde_json::from_slice(line).ok()?;
    let mut record = RunRecord::deserialize(&stored).ok()?;
    let is_of_cluster = record.workload.as_deref().is_some_and(|name| name != "application");
    if stored.get("promises").is_none() && is_of_cluster && record.verdict.is_some() {
        record.promises = Promise::ALL.map(|promise| (promise, result_of(promise, &record))).into();
    }
    Some(record)
}

fn result_of(promise: Promise, run: &RunRecord) -> PromiseResult {
    let violations = run.findings.iter().filter(|one| one.is_violation);
    let own = violations
        .filter(|one| Promise::of_anomaly(&one.anomaly, &Default::default()) == Some(promise));
    // A record has no count of cases, and each finding has at least one.
    let by = Vec::from_iter(own.map(|one| Breach {
        finding: one.signature.clone(),
        anomaly: one.anomaly.clone(),
        cases: 1,
    }));
    match by.is_empty() {
        true => PromiseResult::not_tested(Lack::NotCounted, "An earlier release deleted the run."),
        false => PromiseResult::Broken { by },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_old_record_has_what_its_findings_broke_and_keeps_nothing() {
        let finding = json!({"signature": "again", "anomaly": "duplicate", "is_violation": true});
        let old = json!({"id": "a/1", "started_ms": 1, "verdict": "invalid", "workload": "queue", "findings": [finding]});
        let record = read_record(old.to_string().as_bytes()).unwrap();
        let words =
            [Promise::NoDuplicates, Promise::Durability].map(|one| record.promises[&one].word());
        assert_eq!(words, ["broken", "not tested"]);
        let today = RunRecord { promises: [].into(), ..record };
        assert_eq!(read_record(json!(today).to_string().as_bytes()), Some(today));
    }
}
