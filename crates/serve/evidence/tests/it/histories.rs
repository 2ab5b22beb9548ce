//! Evidence of histories that are large, or hold records in unusual places.
#![expect(clippy::unwrap_used, reason = "tests")]

use perjury_evidence::{
    Audience, Bundle, EvidenceOptions, OpenedBundle, Rechecked, Source, bundle, verify,
};
use serde_json::{Value, json};

/// An operation that ended ok: its function, its argument and its result.
type Op = (&'static str, Value, Value);

fn send(offset: usize, value: &Value) -> Op {
    (
        "send",
        json!([["send", "payments-0", value]]),
        json!([["send", "payments-0", [offset, value]]]),
    )
}

fn poll(records: &[Value]) -> Op {
    ("poll", json!([["poll"]]), json!([["poll", {"payments-0": records}]]))
}

/// Every value is sent, and all but the one at `lost` are polled.
fn log(values: &[Value], lost: Option<usize>) -> Vec<Op> {
    let all = || values.iter().enumerate();
    let kept: Vec<Value> = all().filter(|(at, _)| Some(*at) != lost).map(|r| json!(r)).collect();
    all().map(|(offset, value)| send(offset, value)).chain(kept.chunks(10).map(poll)).collect()
}

/// The verified bundle of these operations, in which only what is asked for has pseudonyms.
fn bundled(ops: &[Op], redaction: &str) -> Bundle {
    let config = json!({"acks": "all", "idempotence": true, "replication_factor": 3,
        "min_insync_replicas": 2, "unclean_leader_election": false});
    let mut lines = vec![json!({"perjury": "history", "format": "1.0", "config": config})];
    for (f, asked, got) in ops {
        for (kind, value) in [("invoke", asked), ("ok", got)] {
            let (index, process) = (lines.len() - 1, u8::from(*f != "send"));
            lines.push(json!({"index": index, "time": index * 1_000_000, "process": process,
                "type": kind, "f": f, "value": value}));
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    std::fs::write(&path, lines.iter().map(|line| format!("{line}\n")).collect::<String>())
        .unwrap();
    let (redaction, audience) = (redaction.parse().unwrap(), Audience::Trusted);
    let wanted = EvidenceOptions { redaction, audience, anomaly: None };
    let made = bundle(Source::history(&path).unwrap(), &wanted, None).unwrap();
    let found = verify(&made.bytes, "x.zip", None).unwrap();
    assert!(found.is_verified(), "{found:#?}");
    made
}

fn member(made: &Bundle, name: &str) -> String {
    let open = OpenedBundle::open(made.bytes.clone(), "x.zip").unwrap();
    String::from_utf8(open.content(name).unwrap()).unwrap()
}

#[test]
fn a_recorded_run_of_every_workload_is_redacted_with_the_same_ledger() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../operate/campaign/tests/recorded");
    let workloads =
        ["queue", "txn", "group", "exactly-once", "fencing", "compacted", "list-offsets", "admin"];
    let correct = workloads.map(|workload| format!("correct-{workload}"));
    let damaged = ["torn-end-txn", "forget-unsynced", "duplicate-on-retry", "legal-acks1"];
    for name in correct.iter().map(String::as_str).chain(damaged) {
        let [plain, redacted] = ["", "values,hosts,keys"].map(|redaction| {
            let source = Source::history(&root.join(format!("{name}.jsonl.zst"))).unwrap();
            let wanted = EvidenceOptions {
                redaction: redaction.parse().unwrap(),
                ..EvidenceOptions::default()
            };
            bundle(source, &wanted, None).unwrap_or_else(|e| panic!("{name}: {e}"))
        });
        let [before, after] = [&plain, &redacted].map(|made| made.report.ledger.clone().unwrap());
        assert_eq!(before.fates, after.fates, "{name}");
        let found = verify(&redacted.bytes, "x.zip", None).unwrap();
        assert!(found.is_verified(), "{name}: {found:#?}");
        let (topic, _) = before.partitions[0].key.rsplit_once('-').unwrap();
        for file in ["report.json", "report.md", "reproduce.txt", "history.jsonl"] {
            assert!(!member(&redacted, file).contains(topic), "{name}: {topic} is in {file}");
        }
    }
}

#[test]
fn large_records_make_a_bundle_and_a_short_ticket() {
    let values: Vec<Value> = (0..200).map(|n| json!(format!("{n:010000}"))).collect();
    for redaction in ["", "values"] {
        let made = bundled(&log(&values, Some(5)), redaction);
        assert_eq!(made.report.ledger.as_ref().unwrap().fates.lost, 1);
        let ticket = member(&made, "report.md");
        assert!(ticket.len() < 4000, "{ticket}");
        let page = member(&made, "report.html");
        assert_eq!(page.contains("(10000 characters"), redaction.is_empty());
    }
}

#[test]
fn a_valid_history_that_fits_into_no_page_is_verified_in_its_bundle() {
    // Hashes compress to no less than half.
    let noise = |n: usize| (0..800).map(move |i| crate::forgery::sha256(format!("{n} {i}")));
    let values: Vec<Value> = (0..150).map(|n| json!(noise(n).collect::<String>())).collect();
    let made = bundled(&log(&values, None), "");
    let alone = verify(member(&made, "report.html").as_bytes(), "x.html", None).unwrap();
    assert!(alone.is_intact() && !alone.is_verified(), "{alone:#?}");
    assert_eq!(alone.rechecked, Rechecked::Nothing);
}

#[test]
fn peeked_records_get_the_pseudonyms_of_polled_ones() {
    // Some of their pseudonyms are originals too.
    let texts = (0..200).map(|n| json!((299 - n).to_string())).collect::<Vec<_>>();
    for values in [texts, (0..200).map(|n| json!(7_000_000 + n)).collect()] {
        let mut ops = log(&values, None);
        let seen: Vec<Value> = values.iter().enumerate().map(|record| json!(record)).collect();
        ops.push(("peek", Value::Null, json!({"payments-0": seen})));
        for redaction in ["values", "keys", "values,keys"] {
            let made = bundled(&ops, redaction);
            assert!(made.report.anomalies.is_empty(), "{:?}", made.report.anomalies);
            let history = member(&made, "history.jsonl");
            assert_eq!(history.contains(&format!(",{}]", values[0])), redaction == "keys");
            assert_eq!(history.contains("payments"), redaction == "values");
        }
    }
}

#[test]
fn a_topic_that_is_named_like_a_partition_keeps_its_own_partitions() {
    let other = |record: Value| json!([["send", "payments-0-0", record]]);
    let topic = json!({"topic": "payments-0"});
    let mut ops = log(&[json!(1)], None);
    ops.extend([
        ("send", other(json!(2)), other(json!([0, 2]))),
        ("delete-topic", topic.clone(), topic),
    ]);
    let history = member(&bundled(&ops, "keys"), "history.jsonl");
    for name in [r#""topic-a-0-0""#, r#""topic":"topic-a-0""#] {
        assert!(history.contains(name), "{name}: {history}");
    }
}

#[test]
fn values_that_look_like_something_else_are_redacted_with_the_same_outcome() {
    let values = [json!("1.0"), json!("all"), json!("history")];
    let history = member(&bundled(&log(&values, Some(1)), "values"), "history.jsonl");
    assert!(history.contains(r#"[2,"value-3"]"#), "{history}");
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../histories");
    for name in [
        "unknown/sent-as-numbers-and-polled-as-text.jsonl",
        "unknown/verifiable-producer-killed-and-run-again.log",
    ] {
        let wanted =
            EvidenceOptions { redaction: "values".parse().unwrap(), ..EvidenceOptions::default() };
        let made = bundle(Source::history(&root.join(name)).unwrap(), &wanted, None).unwrap();
        assert_ne!(made.manifest.outcome.verdict, "invalid", "{name}");
    }
}

#[test]
fn the_topic_that_a_misplaced_record_names_is_redacted() {
    let misplaced = json!([0, 1, {"corrupt": "partition: sent to payments-1"}]);
    let made = bundled(&[send(0, &json!(1)), poll(&[misplaced])], "keys");
    for name in ["history.jsonl", "report.json", "report.md"] {
        let text = member(&made, name);
        assert!(text.contains("sent to topic-a-1") && !text.contains("payments"), "{text}");
    }
}
