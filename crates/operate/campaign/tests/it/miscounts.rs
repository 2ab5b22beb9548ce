//! What a calibration makes of a ledger that differs from the recount.

use chrono::DateTime;
use perjury_campaign::calibrate::{Calibration, Design, Outcome, summarise, text};
use serde_json::json;

const DIFFERENCE: &str = "lost on orders-0: 0 in the ledger, 2 in the recount";

/// A valid run of the correct cluster, as the state of a calibration has it.
fn outcome(differences: Option<&[&str]>) -> Outcome {
    let mut line = json!({
        "key": "clean queue kill leader 7", "bug": null, "workload": "queue", "fault": "kill", "target": "leader", "seed": 7,
        "verdict": "valid",
    });
    if let Some(differences) = differences {
        line["ledger_differences"] = json!(differences);
    }
    serde_json::from_value(line).expect("an outcome")
}

fn calibration(outcomes: &[Outcome]) -> Calibration {
    let design = Design { bugs: Vec::new(), clean: outcomes.len(), ..Design::quick(1) };
    summarise("c", &design, outcomes, DateTime::UNIX_EPOCH, (1, 1))
}

#[test]
fn a_difference_keeps_the_run_fails_the_calibration_and_is_printed() {
    let (right, wrong) = (outcome(Some(&[])), outcome(Some(&[DIFFERENCE])));
    assert!(!right.is_unexpected() && wrong.is_unexpected());
    assert!(!calibration(std::slice::from_ref(&right)).has_failed());
    let failed = calibration(&[right, wrong, outcome(None)]);
    assert!(failed.has_failed());
    let printed = text(&failed);
    assert!(
        printed.contains(DIFFERENCE) && printed.contains("recount in 1 of 2 runs"),
        "{printed}"
    );
}

#[test]
fn a_calibration_without_recounts_opens_and_claims_nothing_about_ledgers() {
    let mut stored = json!(calibration(&[outcome(None)]));
    for field in ["recounted", "miscounts"] {
        stored.as_object_mut().unwrap().remove(field).unwrap();
    }
    let opened: Calibration = serde_json::from_value(stored).unwrap();
    assert!(!opened.has_failed() && !text(&opened).contains("ledger"));
}
