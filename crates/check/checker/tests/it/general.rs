//! The model of a non-Kafka history is detected automatically, and the result is the same kind of report.

use crate::support;

use perjury_checker::{Judgement, Model, Options, Report, Verdict, check};
use perjury_history::{Event, Header, History, HistoryBuilder};
use perjury_render as render;
use serde_json::{Value, json};

fn report(rows: &[Value]) -> Report {
    support::judge(&history(rows))
}

fn history(rows: &[Value]) -> History {
    let mut builder = HistoryBuilder::new(Header::default());
    for row in rows {
        let event: Event = serde_json::from_value(row.clone()).expect("a row");
        builder.push(&event);
    }
    builder.finish()
}

fn row(process: u32, kind: &str, f: &str, value: Value) -> Value {
    json!({"process": process, "type": kind, "f": f, "value": value})
}

/// A register that holds 2 answers 1.
fn stale_read() -> Report {
    report(&[
        row(0, "invoke", "write", json!(1)),
        row(0, "ok", "write", json!(1)),
        row(0, "invoke", "write", json!(2)),
        row(0, "ok", "write", json!(2)),
        row(1, "invoke", "read", Value::Null),
        row(1, "ok", "read", json!(1)),
    ])
}

#[test]
fn operations_of_a_linearizable_prefix_are_named_by_their_completions() {
    let report = stale_read();
    assert_eq!(report.anomalies["nonlinearizable"].examples[0].more["prefix"], json!([1, 3]));
}

#[test]
fn a_stale_read_of_a_register_is_not_linearizable() {
    let report = stale_read();
    assert_eq!((report.verdict, report.model.as_str()), (Verdict::Invalid, "cas-register"));
    let found = &report.anomalies["nonlinearizable"];
    assert_eq!((found.count, found.judgement), (1, Judgement::Violation));
    assert!(found.examples[0].ops.contains(&5), "{:?}", found.examples[0]);
    assert!(report.headline.starts_with("INVALID · "), "{}", report.headline);
}

#[test]
fn a_register_that_is_one_copy_is_valid() {
    let report = report(&[
        row(0, "invoke", "write", json!(1)),
        row(1, "invoke", "read", Value::Null),
        row(1, "ok", "read", json!(1)),
        row(0, "ok", "write", json!(1)),
    ]);
    assert_eq!((report.verdict, report.reasons.len()), (Verdict::Valid, 0));
    assert!(report.anomalies.is_empty());
    assert!(report.headline.starts_with("VALID · 2 operations"), "{}", report.headline);
}

#[test]
fn a_leader_that_tells_its_high_watermark_alone_says_nothing_of_the_end_of_a_log() {
    let ends = |told: Value| {
        let history = history(&[
            row(0, "invoke", "send", json!([["send", "t-0", 7]])),
            row(0, "ok", "send", json!([["send", "t-0", [0, 7]]])),
            row(1, "invoke", "list-offsets", Value::Null),
            row(1, "ok", "list-offsets", json!({"t-0": told})),
        ]);
        let options = Options { model: "log".parse().ok(), ..Options::default() };
        check(&history, &options).verdict
    };
    assert_eq!(ends(json!({"high": 0})), Verdict::Valid);
    assert_eq!(ends(json!({"high": 0, "end": 1})), Verdict::Valid);
    assert_eq!(ends(json!({"end": 0})), Verdict::Invalid);
}

#[test]
fn appends_that_two_reads_order_differently_are_found() {
    let read = |p, list: Value| {
        let open = row(p, "invoke", "txn", json!([["r", "x", null]]));
        [open, row(p, "ok", "txn", json!([["r", "x", list]]))]
    };
    let append = |p, v: i64| {
        let mop = json!([["append", "x", v]]);
        [row(p, "invoke", "txn", mop.clone()), row(p, "ok", "txn", mop)]
    };
    let rows =
        [append(0, 1), append(1, 2), read(2, json!([1, 2])), read(3, json!([2, 1]))].concat();
    let found = report(&rows);
    assert_eq!((found.verdict, found.model.as_str()), (Verdict::Invalid, "list-append"));
    assert!(found.anomalies.contains_key("incompatible-order"), "{:?}", found.anomalies);
    assert!(render::text(&found).contains("strict-serializable"));
    let rows = [append(0, 1), append(1, 2), read(2, json!([1, 2]))].concat();
    assert_eq!(report(&rows).verdict, Verdict::Valid);
}

#[test]
fn a_chosen_model_passes_over_nothing() {
    let judged = |model: &str, rows: &[Value]| {
        check(&history(rows), &Options { model: model.parse().ok(), ..Options::default() }).verdict
    };
    let done = |f, mop: Value| [row(0, "invoke", f, json!([mop])), row(0, "ok", f, json!([mop]))];
    let lists = [done("txn", json!(["append", "x", 1])), done("txn", json!(["r", "x", [1]]))];
    assert_eq!(judged("rw-register", &lists.concat()), Verdict::Unknown);
    let write = |value: i64| done("write", json!(["w", "x", value]));
    let mut stale = [write(1), write(2), done("read", json!(["r", "x", 1]))].concat();
    for model in ["rw-register", "multi-register"] {
        assert_eq!(judged(model, &stale), Verdict::Invalid, "{model}");
    }
    // The first write was not answered, and may have happened last.
    stale[1]["type"] = json!("fail");
    stale[1]["error"] = json!({"code": "timeout"});
    for model in ["rw-register", "multi-register"] {
        assert_eq!(judged(model, &stale), Verdict::Valid, "{model}");
    }
}

#[test]
fn models_have_names() {
    for name in ["kafka", "list-append", "rw-register", "cas-register", "kv", "mutex", "queue"] {
        let model: Model = name.parse().expect("a model");
        assert_eq!(model.as_str(), name);
    }
    let error = "quagga".parse::<Model>().expect_err("no model");
    assert!(error.contains("list-append") && error.contains("kafka"), "{error}");
}

#[test]
fn a_history_without_operations_is_unknown() {
    let report = check(&HistoryBuilder::default().finish(), &Options::default());
    assert_eq!(report.verdict, Verdict::Unknown);
    assert_eq!(report.reasons, ["empty-history"]);
}

/// Histories that need registers to have begun with `first`, which somebody also writes: each with its model.
fn needing_a_start_at(first: i64) -> [(History, &'static str); 3] {
    let txn = |process, mops: Value| {
        [row(process, "invoke", "txn", mops.clone()), row(process, "ok", "txn", mops)]
    };
    let read = [row(0, "invoke", "read", Value::Null), row(0, "ok", "read", json!(first))];
    let write = ["invoke", "ok"].map(|kind| row(0, kind, "write", json!(first)));
    let skew = [
        row(0, "ok", "txn", json!([["w", "x", first], ["w", "y", first]])),
        row(1, "ok", "txn", json!([["r", "x", first], ["w", "y", 1]])),
        row(2, "ok", "txn", json!([["r", "y", first], ["w", "x", 1]])),
    ];
    let early = [txn(0, json!([["r", "x", first]])), txn(1, json!([["w", "x", first]]))];
    [
        (history(&skew), "rw-register"),
        (history(&[read, write].concat()), "cas-register"),
        (history(&early.concat()), "multi-register"),
    ]
}

#[test]
fn registers_begin_at_0_only_if_somebody_says_so() {
    for first in [0, 5] {
        for (history, model) in needing_a_start_at(first) {
            let options = Options { model: Some(model.parse().unwrap()), ..Options::default() };
            let report = check(&history, &options);
            assert_eq!(report.verdict, Verdict::Invalid, "{model} at {first}");
            let hints = report.notes.iter().any(|note| note.contains("--assume zeroed-registers"));
            assert_eq!(hints, first == 0, "{model}: {:?}", report.notes);
            let zeroed = check(&history, &options.with_assumption("zeroed-registers").unwrap());
            let expected = if first == 0 { Verdict::Valid } else { Verdict::Invalid };
            assert_eq!(zeroed.verdict, expected, "{model} at {first}, zeroed");
        }
    }
}

#[test]
fn the_name_of_a_workload_does_not_hide_an_unknown_function() {
    let rows = [("write", 1), ("increment", 1), ("read", 2)]
        .map(|(f, value)| ["invoke", "ok"].map(|kind| row(0, kind, f, json!(value))));
    let mut history = history(&rows.concat());
    history.header.workload = Some("register".into());
    let report = support::judge(&history);
    assert_eq!(report.verdict, Verdict::Unknown);
    assert!(report.reasons.contains(&"unknown-function".into()), "{:?}", report.reasons);
}

#[test]
fn jepsens_contract_demands_linearizability_too() {
    let [_, (history, _), _] = needing_a_start_at(5);
    let report = support::under(&history, perjury_checker::Contract::Jepsen);
    assert_eq!(report.verdict, Verdict::Invalid);
}
