//! The result of each promise, and the verdict that follows from the results.

use crate::support;

use perjury_checker::{Options, Report, Rules, Verdict, check};
use perjury_history::History;
use perjury_report::promise::{Lack, Promise, PromiseResult};
use serde_json::{Value, json};

/// The rows of operations, each given by its process, function, outcome and value.
fn rows(operations: &[(u32, &str, &str, Value)]) -> Vec<Value> {
    let rows = operations.iter().flat_map(|(process, f, outcome, value)| {
        let asked = if *f == "poll" { json!([["poll"]]) } else { value.clone() };
        [("invoke", asked), (*outcome, value.clone())]
            .map(|(kind, value)| json!({"process": process, "type": kind, "f": f, "value": value}))
    });
    rows.collect()
}

/// A history with a row every 10 ms, and with acks=all and idempotence unless `settings` differ.
fn history_of(settings: &Value, rows: Vec<Value>) -> History {
    let mut config = json!({"acks": "all", "idempotence": true, "sub_via": ["assign"]});
    let own = settings.as_object().expect("settings are an object").clone();
    config.as_object_mut().expect("an object").extend(own);
    let mut text =
        json!({"perjury": "history", "format": "1.0", "config": config}).to_string() + "\n";
    for (index, mut row) in rows.into_iter().enumerate() {
        (row["index"], row["time"]) = (json!(index), json!(index * 10_000_000));
        text += &format!("{row}\n");
    }
    perjury_history::formats::read_any(text.as_bytes(), "history.jsonl", None).expect("a history")
}

fn history(settings: &Value, operations: &[(u32, &str, &str, Value)]) -> History {
    history_of(settings, rows(operations))
}

/// Sends of these values to `t-0`, each at the offset of the same number.
fn sends(values: &[i64]) -> Value {
    values.iter().map(|value| json!(["send", "t-0", [value, value]])).collect()
}

fn poll(values: &[i64]) -> Value {
    json!([["poll", {"t-0": Vec::from_iter(values.iter().map(|value| [value, value]))}]])
}

fn queue(settings: &Value, second_outcome: &str) -> History {
    history(
        settings,
        &[
            (0, "send", "ok", sends(&[0])),
            (0, "send", second_outcome, sends(&[1])),
            (1, "poll", "ok", poll(&[0, 1])),
        ],
    )
}

fn kept(report: &Report) -> Vec<(Promise, u64)> {
    let count = |(promise, result): (Promise, &PromiseResult)| match result {
        PromiseResult::Kept { occasions } => Some((promise, occasions.count())),
        _ => None,
    };
    report.promises.iter().filter_map(count).collect()
}

#[test]
fn every_violation_of_the_corpus_breaks_a_promise_and_the_verdict_adds_up_the_results() {
    for case in support::corpus() {
        let (name, report) = (&case.name, case.judged().1);
        if report.model != "kafka" && !report.is_of_sequences() {
            assert!(report.promises.is_unchecked(), "{name}");
            continue;
        }
        assert_eq!(
            json!(report)["promises"].as_object().unwrap().len(),
            Promise::ALL.len(),
            "{name}"
        );
        let breaches =
            Vec::from_iter(report.promises.iter().flat_map(|(_, result)| result.breaches()));
        for (anomaly, _) in report.violations() {
            assert!(breaches.iter().any(|one| one.anomaly == anomaly), "{name}: {anomaly}");
            let own = Promise::of_anomaly(anomaly, &report.contract.config).unwrap();
            assert!(!report.promises[own].is_kept(), "{name}: {anomaly}");
        }
        for breach in &breaches {
            assert!(
                report.findings.iter().any(|one| one.signature == breach.finding),
                "{name}: {breach:?}"
            );
        }
        assert_eq!(report.verdict == Verdict::Invalid, !breaches.is_empty(), "{name}");
        assert!(report.verdict != Verdict::Valid || !kept(&report).is_empty(), "{name}");
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        assert!(fates.lost == 0 || !report.promises[Promise::Durability].is_kept(), "{name}");
        assert!(
            fates.duplicated == 0 || !report.promises[Promise::NoDuplicates].is_kept(),
            "{name}"
        );
        assert!(
            report.coverage.faults_witnessed > 0 || !report.promises[Promise::Recovery].is_kept(),
            "{name}"
        );
    }
}

#[test]
fn every_anomaly_that_a_kafka_history_is_searched_for_has_a_promise() {
    let report = support::judge(&queue(&json!({}), "ok"));
    for anomaly in report.analyses.keys().filter(|name| *name != "cycles") {
        assert!(Promise::of_anomaly(anomaly, &report.contract.config).is_some(), "{anomaly}");
    }
}

#[test]
fn an_empty_history_keeps_nothing() {
    let report = support::judge(&history(&json!({}), &[]));
    assert_eq!((report.verdict, kept(&report)), (Verdict::Unknown, Vec::new()));
}

#[test]
fn a_history_without_faults_keeps_only_what_it_tested() {
    let report = support::judge(&queue(&json!({}), "ok"));
    assert_eq!(kept(&report), [(Promise::Durability, 2), (Promise::Order, 2)]);
    assert_eq!(report.promises[Promise::Recovery].word(), "not tested");
    let report = support::judge(&queue(&json!({}), "info"));
    assert_eq!(
        kept(&report),
        [(Promise::Durability, 1), (Promise::NoDuplicates, 1), (Promise::Order, 2)]
    );
}

#[test]
fn a_weak_setting_withdraws_its_promise_without_any_damage() {
    let report = support::judge(&queue(&json!({"acks": "1", "idempotence": false}), "info"));
    assert_eq!(report.promises[Promise::Durability].grounds(), "With acks=1.");
    assert_eq!(report.promises[Promise::NoDuplicates].grounds(), "With enable.idempotence=false.");
    assert_eq!((report.verdict, kept(&report)), (Verdict::Valid, vec![(Promise::Order, 2)]));
}

#[test]
fn allowed_loss_is_counted_and_is_part_of_the_verdict() {
    let corpus = support::corpus();
    let case =
        corpus.iter().find(|case| case.name == "lost-write/leader-killed-before-replication");
    let options = Options::default().with_arguments(&["--config=acks=1".to_owned()]);
    let report = check(&support::read(&case.unwrap().path), &options);
    assert_eq!(
        report.promises[Promise::Durability].grounds(),
        "With acks=1: 1 acknowledged record lost."
    );
    assert!(report.headline.starts_with("VALID, WITH LOSS · "), "{}", report.headline);
}

#[test]
fn transactions_count_if_they_have_several_records_or_were_aborted_and_passed() {
    let judged = |level: &str, last: &[i64]| {
        let settings = json!({"transactional": true, "isolation_level": level});
        support::judge(&history(
            &settings,
            &[
                (0, "txn", "ok", sends(&[0, 1])),
                (0, "txn", "fail", sends(&[3])),
                (0, "txn", "ok", sends(&[5])),
                (1, "poll", "ok", poll(last)),
            ],
        ))
    };
    let (atomic, isolation) = ((Promise::AtomicTransactions, 1), (Promise::Isolation, 1));
    assert_eq!(kept(&judged("read_committed", &[0, 1, 5]))[2..], [atomic, isolation]);
    assert_eq!(kept(&judged("read_committed", &[0, 1]))[2..], [atomic]);
    assert_eq!(kept(&judged("read_committed", &[0]))[2..], []);
    let uncommitted = judged("read_uncommitted", &[0, 1, 3, 5]).promises;
    assert_eq!(
        uncommitted[Promise::Isolation].grounds(),
        "With isolation.level=read_uncommitted: 1 case of G1a."
    );
}

#[test]
fn an_anomaly_that_is_left_out_leaves_its_promise_untested() {
    let options = Options { rules: Rules::without(["lost-write"]).unwrap(), ..Options::default() };
    let report = check(&queue(&json!({}), "ok"), &options);
    assert!(matches!(
        report.promises[Promise::Durability],
        PromiseResult::NotTested { lack: Lack::LeftOut, .. }
    ));
    assert_eq!(kept(&report), [(Promise::Order, 2)]);
}

#[test]
fn an_open_case_leaves_its_promise_untested() {
    let mut seen = 0;
    for case in support::corpus().into_iter().filter(|case| case.expected.verdict == "unknown") {
        let report = case.judged().1;
        for anomaly in report.anomalies.keys() {
            let open = format!(" of {anomaly} cannot be decided");
            if report.reason_details.iter().any(|reason| reason.message.contains(&open)) {
                let promise = Promise::of_anomaly(anomaly, &report.contract.config).unwrap();
                assert!(!report.promises[promise].is_kept(), "{}: {anomaly}", case.name);
                seen += 1;
            }
        }
    }
    assert!(seen >= 5, "only {seen} open cases");
}

#[test]
fn a_transaction_that_a_takeover_gets_refused_tests_fencing() {
    let fencing = |code: &str| {
        let row = |process: u32, kind: &str, f: &str| json!({"process": process, "type": kind, "f": f, "transactional_id": "a"});
        let mut all = vec![
            row(0, "invoke", "init-transactions"),
            row(0, "ok", "init-transactions"),
            row(0, "invoke", "txn"),
            row(1, "invoke", "init-transactions"),
            row(0, "fail", "txn"),
            row(1, "ok", "init-transactions"),
        ];
        [2, 4].into_iter().for_each(|at| all[at]["value"] = json!([["send", "t-0", 9]]));
        all[4]["error"] = json!({"code": code});
        all.extend(rows(&[(1, "txn", "ok", sends(&[2, 3])), (2, "poll", "ok", poll(&[2, 3]))]));
        let settings = json!({"transactional": true, "isolation_level": "read_committed"});
        support::judge(&history_of(&settings, all)).promises[Promise::Fencing].word()
    };
    assert_eq!(["INVALID_PRODUCER_EPOCH", "aborted"].map(fencing), ["kept", "not tested"]);
}

#[test]
fn a_late_end_txn_tests_atomicity_only_with_kip_890_and_inside_a_later_transaction() {
    let under = |f: &str, version: i16, arrived_ms: i64| {
        let fault = |phase: &str| {
            let value = json!({"fault": 0, "phase": phase, "nodes": [1], "witnessed": true});
            json!({"process": "nemesis", "type": "info", "f": f, "api": "EndTxn", "value": value})
        };
        let request = json!({"process": 0, "committed": true, "sent": 25_000_000, "arrived": arrived_ms * 1_000_000});
        let seen = json!({"what": "late-ends", "requests": [request], "version": version});
        let all = [
            vec![fault("inject"), fault("injected")],
            rows(&[(0, "txn", "ok", sends(&[0, 1]))]),
            vec![fault("heal")],
            // It is open from 50 ms to 60 ms.
            rows(&[(0, "txn", "ok", sends(&[3, 4])), (1, "poll", "ok", poll(&[0, 1, 3, 4]))]),
            vec![fault("healed")],
            vec![
                json!({"process": "cluster", "type": "info", "f": "client-witness", "value": seen}),
            ],
        ];
        let settings = json!({"transactional": true, "isolation_level": "read_committed"});
        let report = support::judge(&history_of(&settings, all.concat()));
        let result = &report.promises[Promise::AtomicTransactions];
        format!("{}: {}", result.word(), result.grounds())
    };
    let atomicity = |version, arrived_ms| under("late-request", version, arrived_ms);
    assert!(under("hold-request", 3, 45).starts_with("kept"));
    assert!(under("hold-request", 3, 55).starts_with("not promised"));
    assert_eq!(atomicity(3, 55), "not promised: With a late EndTxn without KIP-890.");
    assert_eq!(
        atomicity(5, 45),
        "not tested: No late EndTxn met a later transaction of its producer."
    );
    assert_eq!(
        atomicity(5, 55),
        "kept: 2 committed transactions of several records that were read back."
    );
}
