//! Every file is accounted for, in whichever form it was saved.

use super::{Desk, producer};
use serde_json::json;

const TABLE: &str = "topic,partition,offset,value\nbills,0,2,c\nbills,0,0,a\nbills,0,1,b\n";

#[test]
fn a_file_that_contributes_nothing_is_named() {
    let desk = Desk::with(&[
        ("d/p.log", &producer()),
        ("d/t.csv", TABLE),
        ("d/notes.txt", "kill 2\n"),
        ("d/p.err", ""),
    ]);
    desk.refuses("d/p.log d/t.csv d/notes.txt", "notes.txt: the format was not recognised");
    desk.refuses("d/p.log d/t.csv d/p.err", "p.err: it has no records");
    assert_eq!(desk.result("d/p.log d/t.csv d/notes.txt --role notes.txt=unused"), "valid");
    let files = desk.report("d")["files"].as_array().unwrap().clone();
    let lines: Vec<_> =
        files.iter().map(|file| json!([file["name"], file["lines_used"], file["lines"]])).collect();
    assert_eq!(
        json!(lines),
        json!([["notes.txt", 0, 1], ["p.err", 0, 0], ["p.log", 3, 3], ["t.csv", 4, 4]])
    );
    desk.put("both.log", &format!("==> p.log <==\n{}==> out.txt <==\nbills 0 0 a\n", producer()));
    desk.refuses("both.log", "out.txt: the format was not recognised");
    desk.put("d/kcat.txt", "bills 0 0 a\n% Reached end of topic bills [0] at offset 1: exiting\n");
    desk.refuses("d", "--pattern '%t %p %o %s'");
}

#[test]
fn an_option_that_applies_to_nothing_is_refused() {
    let desk = Desk::with(&[
        ("p.log", &producer()),
        ("t.csv", TABLE),
        ("h.jsonl", crate::support::HEADER),
    ]);
    desk.refuses("p.log t.csv --pattern 'got %o'", "matches no line");
    desk.refuses("p.log t.csv --pattern '%t %s'", "has no offset");
    desk.refuses("p.log t.csv --pattern '%o %z'", "%z is not a placeholder");
    desk.refuses("p.log t.csv --pattern '(?<ofset>.)'", "is not a field");
    desk.refuses("p.log t.csv --column key=k", "which no table has");
    desk.refuses("p.log t.csv --role x.log=alone", "not among the files");
    desk.refuses("p.log t.csv --time-unit ms", "does not apply");
    desk.refuses("h.jsonl --role alone", "do not apply");
}

/// The layout follows the source of its dialog "Save Messages".
#[test]
fn redpanda_consoles_json_is_a_table_in_any_order() {
    let export = |records: &[(u32, &str)]| {
        let part = |text: &str| json!({"payload": text, "encoding": "text", "isPayloadNull": text.is_empty()});
        let message = |(offset, value): &(u32, &str)| json!({"partitionID": 0, "offset": offset, "isTransactional": false, "key": part(""), "value": part(value)});
        format!("{:#}", json!(Vec::from_iter(records.iter().map(message))))
    };
    let whole = export(&[(2, "c"), (0, "a"), (1, "b")]);
    let desk = Desk::with(&[
        ("p.log", &producer()),
        ("whole.json", &whole),
        ("gap.json", &export(&[(2, "c"), (0, "a")])),
        ("cut.json", &whole[..whole.len() - 20]),
    ]);
    for (line, result) in [
        ("p.log whole.json", "valid"),
        ("p.log gap.json --role gap.json=topic", "lost-write"),
        ("--sent p.log whole.json", "valid"),
        ("--sent p.log gap.json", "missing-record"),
        ("--sent p.log gap.json --received-id value.payload", "missing-record"),
    ] {
        assert_eq!(desk.result(line), result, "{line}");
    }
    desk.refuses("p.log cut.json", "export of Redpanda Console is damaged");
    desk.refuses("--sent p.log cut.json", "export of Redpanda Console is damaged");
}

#[test]
fn a_table_is_the_same_however_it_was_saved() {
    let desk = Desk::with(&[("p.log", &producer())]);
    let forms: [fn(&str) -> String; 9] = [
        |text| text.into(),
        |text| format!("\u{feff}{text}"),
        |text| text.replace('\n', "\r\n"),
        |text| text.replace(',', ";"),
        |text| text.replace(',', "\t"),
        |text| format!("{}(3 rows)\n", text.replace(',', " | ").replacen('\n', "\n---+---\n", 1)),
        |text| format!("Export of bills,,,\n\n{text},,,\n"),
        |text| text.replace("partition,offset", "\"Partition\",KAFKA_OFFSET"),
        |text| text.replace("0,", "0.0,").replace("2,", "2.0,"),
    ];
    for form in forms {
        desk.put("t.csv", &form(TABLE));
        assert_eq!(desk.result("p.log t.csv"), "valid", "{}", form(TABLE));
        desk.put("t.csv", &form(&TABLE.replace("bills,0,1,b\n", "")));
        assert_eq!(desk.result("p.log t.csv --role t.csv=topic"), "lost-write", "{}", form(TABLE));
    }
    assert_eq!(desk.result("p.log t.csv"), "?not-read-in-between");
    desk.put("t.csv", &TABLE.replace("offset", "pos").replace(",b\n", ",x\n"));
    assert_eq!(desk.result("p.log t.csv --column offset=pos"), "?values-differ");
    assert_eq!(desk.result("p.log t.csv --column offset=pos --column value="), "valid");
    assert_eq!(
        desk.report("p.log t.csv --column offset=pos --assume whole-values")["ledger"]["lost"],
        1
    );
    for (from, to, cause) in [
        (",c", ",\"c", "never closed"),
        (",2,", ",2.000,", "whole number"),
        (",c", ",c,d", "needs quotes"),
    ] {
        desk.put("t.csv", &TABLE.replace(from, to));
        assert!(desk.refuses("p.log t.csv", cause).contains("t.csv, line 2"));
    }
}

#[test]
fn the_suggested_pattern_reads_the_log() {
    let desk = Desk::with(&[("p.log", &producer())]);
    let layouts = [
        ("bills 0 # $", "lost-write"),
        ("0\t#\t$", "lost-write"),
        ("12:00:01 INFO handled topic=bills partition=0 offset=# in 3 ms", "?not-read-in-between"),
        ("12:00:01 INFO handled bills-0@#", "?not-read-in-between"),
    ];
    for (layout, with_gap) in layouts {
        let line =
            |at: usize| layout.replace('#', &at.to_string()).replace('$', &"abc"[at..=at]) + "\n";
        desk.put("app.log", &[0, 1, 2].map(line).concat());
        desk.refuses("app.log", "try --pattern");
        let said = desk.refuses("p.log app.log", "try --pattern");
        let command = format!("p.log app.log --pattern '{}'", said.split('\'').nth(1).unwrap());
        assert_eq!(desk.result(&command), "valid", "{command}");
        desk.put("app.log", &[0, 2].map(line).concat());
        assert_eq!(desk.result(&command), with_gap, "{command}");
    }
}

#[test]
fn a_value_that_rpk_leaves_out_is_no_tombstone() {
    let desk = Desk::with(&[("p.log", &producer())]);
    let record = |offset: u8| json!({"topic": "bills", "value_size": 1, "timestamp": 1, "partition": 0, "offset": offset});
    desk.put("rpk.log", &format!("{:#}\n{:#}\n{:#}\n", record(0), record(1), record(2)));
    assert_eq!(desk.result("p.log rpk.log"), "valid");
    assert_eq!(desk.report("rpk.log")["files"][0]["lines_used"], 21);
    desk.put("rpk.log", &format!("{}\n{}\n", record(0), record(2)));
    assert_eq!(desk.result("p.log rpk.log"), "lost-write");
    desk.put("rpk.log", "0/0 {3} 61\n0/1 {3} 62\n0/2 {3} 63\n");
    assert_eq!(desk.result("p.log rpk.log --pattern '%p/%o{ascii} %{%]%} %v{hex}'"), "valid");
}

#[test]
fn the_unit_of_times_does_not_follow_from_their_spelling() {
    let desk = Desk::with(&[]);
    let save = |time: &str| {
        desk.put("h.json", &format!(r#"{{"process":0,"type":"ok","f":"send","value":[["send","t-0",[0,1]]],"time":{time}}}"#))
    };
    for (time, option, nanoseconds) in [
        ("2000", "", "2000"),
        ("2000.0", "", "2000"),
        ("2e3", "", "2000"),
        ("2.5", "--time-unit ms", "2500000"),
        ("1790000000.5", "", "1790000000500000000"),
    ] {
        save(time);
        let converted =
            crate::support::stdout(&desk.run(&format!("convert h.json - --to jsonl {option}")));
        assert!(converted.contains(&format!("\"time\":{nanoseconds},")), "{time}: {converted}");
    }
    save("2.5");
    desk.refuses("h.json", "--time-unit");
}

#[test]
fn a_unit_of_time_that_decides_the_verdict_is_asked_for_and_then_kept() {
    let rows = |begin: i64| {
        let send = |n: i64| json!([["send", "t-0", [n, n]]]);
        let polled = json!([["poll", {"t-0": [[0, 0], [1, 1]]}]]);
        let all = [
            (0, "invoke", "send", json!([["send", "t-0", 0]])),
            (5, "ok", "send", send(0)),
            (10, "invoke", "send", json!([["send", "t-0", 1]])),
            (90_010, "ok", "send", send(1)),
            (90_020, "invoke", "poll", json!([["poll"]])),
            (90_025, "ok", "poll", polled),
        ];
        let row = |(index, (time, kind, f, value)): (usize, (i64, _, _, _))| {
            format!(
                "{}\n",
                json!({"index": index, "time": begin + time, "process": 0, "type": kind, "f": f, "value": value})
            )
        };
        String::from_iter(all.into_iter().enumerate().map(row))
    };
    let native =
        format!("{}\n{}", r#"{"perjury":"history","format":"1.0"}"#, rows(1_790_000_000_000));
    let desk = Desk::with(&[("h.json", &rows(0)), ("unix.jsonl", &native)]);
    let budget = "--budget gap_ms=1000";
    assert_eq!(desk.result("h.json"), "valid");
    desk.refuses(&format!("h.json {budget} --keep kept"), "--time-unit");
    assert!(!desk.0.path().join("store/latest").exists());
    assert!(desk.run("convert h.json h.jsonl").status.success());
    desk.refuses(&format!("h.jsonl {budget}"), "--time-unit");
    for line in ["h.jsonl --time-unit ms --keep kept", "store/latest", "unix.jsonl"] {
        assert_eq!(desk.result(&format!("{line} {budget}")), "availability-gap", "{line}");
    }
}

#[test]
fn the_model_that_a_jepsen_log_states_is_the_default_for_its_run() {
    let rows = [
        "0 :invoke :txn [[:r 1 nil] [:w 1 2]]",
        "1 :invoke :txn [[:r 1 nil] [:w 1 3]]",
        "0 :ok :txn [[:r 1 nil] [:w 1 2]]",
        "1 :ok :txn [[:r 1 nil] [:w 1 3]]",
    ];
    let logged = rows.map(|row| format!("2026-01-01 10:00:00 INFO jepsen.util: {row}\n")).concat();
    let desk = Desk::with(&[("run/history.txt", &(rows.join("\n") + "\n"))]);
    assert_eq!(desk.report("run")["verdict"], "invalid");
    for stated in [
        "{:consistency-models\n [:read-committed]}",
        "{:expected-consistency-model :read-committed}",
        "lein run test --consistency-models read-committed",
    ] {
        desk.put("run/jepsen.log", &format!("{stated}\n{logged}"));
        assert_eq!([desk.result("run"), desk.result("run/jepsen.log")], ["valid"; 2], "{stated}");
    }
    assert_eq!(desk.report("run --consistency-model serializable")["verdict"], "invalid");
}

#[test]
fn a_list_of_known_findings_may_come_from_a_spreadsheet() {
    let desk = Desk::of_corpus("nonmonotonic-log/batch-below-the-log-end");
    for (list, code) in [
        ("\u{feff}Cluster;Finding\r\n-;Nonmonotonic-Log\r\n", 0),
        ("\"-\",\"nonmonotonic-log\"\n", 0),
        ("-;duplicate\n", 1),
    ] {
        desk.put("known.csv", list);
        assert_eq!(desk.run("check all.log --known known.csv").status.code(), Some(code), "{list}");
    }
    desk.put("known.csv", "Our known findings\n- nonmonotonic-log\n");
    desk.refuses("all.log --known known.csv", "before a title");
}
