//! A file that may have been misread leads to a question, and not to a verdict.

use super::{Desk, producer};
use serde_json::json;

fn kcat(offset: u32, payload: Option<&str>) -> String {
    format!(
        "{}\n",
        json!({"topic": "bills", "partition": 0, "offset": offset, "tstype": "create", "payload": payload})
    )
}

fn batch(first: u32, count: u32, crc: u32) -> String {
    format!(
        "baseOffset: {first} lastOffset: {} count: {count} isTransactional: false isControl: false crc: {crc} isvalid: true\n",
        first + count - 1
    )
}

#[test]
fn ids_that_may_be_misread_are_asked_about_with_the_option_that_settles_it() {
    let vouch = "--assume whole-values";
    for (sent, received, question, answer, result) in [
        ("999\n1000\n", "999\n1.000\n", "another spelling", vouch, "missing-record"),
        ("a\né\n", "a\ne\u{301}\n", "another spelling", vouch, "missing-record"),
        ("1\n123456789012\n", "1\n1.23457E+11\n", "another spelling", vouch, "missing-record"),
        ("\u{fffd}\n\u{fffd}\n", "\u{fffd}\n\u{fffd}\n", "2 of 2 records", vouch, "valid"),
        ("1\n2\n3\n", "1\n[…]\n3\n", "left out", vouch, "missing-record"),
        ("no,state\n1,new\n2,new\n", "no,state\n1,new\n2,paid\n", "--id", "--id no", "valid"),
        (
            "id,value\n1,a\n2,b\n",
            "id,value\n1,a\n2,a\n",
            "another verdict",
            "--id value",
            "missing-record",
        ),
    ] {
        let desk = Desk::with(&[("s", sent), ("r", received)]);
        desk.refuses("--sent s r", question);
        assert_eq!(desk.result(&format!("--sent s r {answer}")), result, "{received}");
        desk.refuses(
            "--sent s r --id typo",
            if sent.contains(',') { "\"typo\"" } else { question },
        );
    }
}

#[test]
fn the_report_says_what_was_compared() {
    let sent =
        [kcat(0, Some(r#"{"no":"ä"}"#)), kcat(1, None), kcat(2, Some(r#"{"no":"ö"}"#))].concat();
    let desk = Desk::with(&[("s", &sent)]);
    std::fs::write(desk.0.path().join("r"), b"No;n\n\xe4;1\n\xf6;1\n").unwrap();
    let report = desk.report("--sent s r --id no");
    assert_eq!(report["verdict"], "valid");
    assert_eq!(report["files"][1]["taken_for"], "a table, compared by the column No");
    assert_eq!(report["notes"][0], "The first ids sent: ä, ö. The first received: ä, ö.");
}

#[test]
fn an_unexplained_line_is_quoted_unless_the_evidence_is_redacted() {
    let read = |between: &str| format!("{}{between}\n{}", kcat(0, Some("a")), kcat(2, Some("c")));
    let desk = Desk::with(&[("p", &producer()), ("r", &read("cut by Payroll"))]);
    for line in ["p r", "p r --role r=alone", "--sent p r"] {
        let report = desk.report(&format!("{line} --keep kept"));
        assert!(
            report["verdict"] == "unknown"
                && report["reason_details"].to_string().contains("“cut by Payroll”"),
            "{report}"
        );
    }
    desk.run("evidence store/latest --redact values --out e.zip");
    assert!(!desk.report("e.zip").to_string().contains("Payroll"));
    desk.put("r", &read("%3|1.0|FAIL|rdkafka| down"));
    assert_eq!(desk.result("p r"), "lost-write");
}

#[test]
fn what_a_file_does_not_say_is_not_assumed() {
    let dump = |folder: &str, crc| {
        format!("Dumping {folder}/0.log\n{}{}", batch(0, 1, 7), batch(1, 1, crc))
    };
    let bare = |offset: u32, value: &str| {
        format!(
            "| offset: {offset} keySize: -1 valueSize: 1 sequence: {} payload: {value}\n",
            offset / 2
        )
    };
    let desk = Desk::with(&[
        ("two-logs", "Offset:0\ta\nOffset:0\tb\n"),
        ("copies", &(dump("broker-1", 8) + &dump("broker-2", 9))),
        ("wrapped", &dump("bills-0", 8).replace("isTrans", "isTrans\n")),
        ("filtered", &[bare(0, "a"), bare(2, "b"), bare(4, "c")].concat()),
        ("kcat", &(kcat(0, Some("a")) + &kcat(4, Some("c")))),
    ]);
    for line in [
        "two-logs",
        "copies",
        "wrapped",
        "filtered kcat --role kcat=alone --config isolation.level=read_committed",
        "--sent filtered kcat",
    ] {
        assert_eq!(desk.report(line)["verdict"], "unknown", "{line}");
    }
}

#[test]
fn records_that_a_dump_only_counts_are_in_the_ledger_and_not_in_the_history() {
    let batches = String::from_iter((0..100).map(|n| batch(n * 50_000, 50_000, n)));
    let desk = Desk::with(&[
        ("d", &format!("Dumping bills-0/0.log\n{batches}")),
        ("r", &(kcat(10, Some("a")) + &kcat(111, Some("b")))),
    ]);
    let report = desk.report("d");
    assert_eq!(report["ledger"]["present"], 5_000_000);
    assert_eq!(
        report["ledger"]["partitions"][0]["offsets"]["present"]["ranges"],
        json!([[0, 4_999_999]])
    );
    assert!(desk.run("convert d - --to jsonl").stdout.len() < 100_000);
    assert_eq!(
        desk.report("d r --role r=alone --config cleanup.policy=delete")["anomalies"]["skipped-record"]
            ["violations"],
        100
    );
}
