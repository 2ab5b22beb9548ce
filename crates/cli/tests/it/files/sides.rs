//! Two sides that are compared by id.

use super::Desk;
use serde_json::json;

const BOTH: &str = "--sent sent.txt --received got.csv";

fn desk(sent: &str, received: &str) -> Desk {
    Desk::with(&[("sent.txt", sent), ("got.csv", received)])
}

#[test]
fn the_ledger_has_what_is_missing_repeated_and_reordered() {
    let report =
        desk("1\n2\n3\n4\n5\n6\n6\n", "id,total\n5,0\n1,0\n3,0\n3,0\n4,0\n6,0\n6,0\n9,0\n")
            .report(BOTH);
    let counts = ["acknowledged", "present", "lost", "duplicated", "reordered"]
        .map(|fate| &report["ledger"][fate]);
    assert_eq!(json!(counts), json!([7, 6, 1, 1, 1]));
    let ids = ["missing-record", "repeated-record", "reordered-record"]
        .map(|name| &report["anomalies"][name]["examples"][0]["value"]);
    assert_eq!(json!(ids), json!(["2", "3", "5"]));
    assert!(report["notes"][0].as_str().unwrap().contains("id 9"), "{}", report["notes"]);
}

#[test]
fn the_promise_decides_what_is_a_violation() {
    for (received, option, result) in [
        ("1\n3\n", "", "missing-record"),
        ("1\n3\n", "--promise at-most-once", "valid"),
        ("1\n3\n", "--assume no-ended", "missing-record"),
        ("1\n2\n", "--assume no-ended", "?not-read-to-the-end"),
        ("1\n2\n2\n3\n", "", "repeated-record"),
        ("1\n2\n3\n1\n", "--promise at-least-once,order", "valid"),
        ("2\n1\n3\n", "", "valid"),
        ("2\n1\n3\n", "--promise order", "reordered-record"),
        ("id\n", "", "missing-record"),
        ("a\nb\n", "", "?no-id-in-common"),
        ("1\n2\n3\n4\n", "", "?received-but-not-sent"),
        ("1\n2\n3\n4\n", "--assume no-all-producers", "valid"),
    ] {
        assert_eq!(
            desk("1\n2\n3\n", received).result(&format!("{BOTH} {option}")),
            result,
            "{received} {option}"
        );
    }
}

#[test]
fn a_list_is_the_same_however_it_was_saved_or_the_message_says_why_not() {
    for sent in [
        "\u{feff}1\r\n2\r\n",
        "ID\n1\n2",
        "1\r2\r",
        "Export\nid\n1\n2\n",
        " no \n----\n  1\n  2\n(2 rows)\n",
        "[1,\n2]",
        "1|x\n2|x\n",
        "1\n2\nProcessed a total of 2 messages\n",
        "id,at: UTC\n1,x\nat: UTC,id\ny,2\n",
        "id\tsize\n1\t\"big\n2\t15\"\n",
        "+----+\n| id |\n+----+\n| 1  |\n| 2  |\n+----+\n2 rows in set (0.01 sec)\n",
        "Partition:0 | Offset:0 | 1\nPartition:0 | Offset:1 | 2\n",
        "Sent today\n\nId;Note\n1;x\n2;y\n",
        "1.0\n2.0\n",
        "\"1\"\n\"2\"\n",
        " 1 \n\n2\n",
    ] {
        assert_eq!(desk(sent, "1\n2\n").result(BOTH), "valid", "{sent:?}");
        assert_eq!(desk(sent, "2\n").report(BOTH)["ledger"]["lost"], 1, "{sent:?}");
    }
    let titled = desk("number\n1\n2\n", "1\n2\n");
    titled.refuses(BOTH, "may be a title");
    assert_eq!(titled.result(&format!("{BOTH} --id number")), "valid");
    assert_eq!(titled.result(&format!("{BOTH} --sent-id line")), "missing-record");
    desk("id,sum\n1,5\nTotal,5\n", "1\n").refuses(BOTH, "or a total");
    desk("007\n12\n", "7\n12\n").refuses(BOTH, "another spelling");
    desk("1\n", "").refuses(BOTH, "got.csv: it has no records");
    titled.refuses("--sent sent.txt", "--received");
}

#[test]
fn an_id_may_be_a_key_a_field_a_column_or_a_group() {
    let record = |at: u8| json!({"topic": "t", "partition": 0, "offset": at, "key": at.to_string(), "payload": json!({"order": {"no": at}}).to_string()});
    let desk =
        desk(&format!("{}\n{}\n{}\n", record(1), record(2), record(2)), "id,Order No\n8,1\n9,2\n");
    assert_eq!(desk.result(&format!("{BOTH} --id order.no")), "valid");
    assert_eq!(desk.result(&format!("{BOTH} --sent-id key --received-id order_no")), "valid");
    desk.refuses(&format!("{BOTH} --id number"), "no JSON field \"number\"");
    desk.put("app.log", "starting\nshipped order 2\n");
    assert_eq!(
        desk.report(r"--sent sent.txt app.log --id key --pattern 'order (?<id>\d+)'")["ledger"]["lost"],
        1
    );
}

#[test]
fn a_mirror_owes_the_committed_records_of_a_dump_in_their_order() {
    let desk = Desk::of_corpus("valid/transactions-in-a-dump");
    for (values, result) in [
        ("ace", "valid"),
        ("cae", "reordered-record"),
        ("ae", "missing-record"),
        ("ce", "?not-read-from-the-beginning"),
        ("abce", "aborted-record"),
    ] {
        let record = |(at, value)| {
            format!("| offset: 4{at} keySize: -1 valueSize: 1 headerKeys: [] payload: {value}\n")
        };
        desk.put(
            "mirror.log",
            &format!(
                "Dumping data/bills-0/0.log\n{}",
                String::from_iter(values.chars().enumerate().map(record))
            ),
        );
        assert_eq!(desk.result("--sent all.log --received mirror.log"), result);
    }
}

#[test]
fn every_damaged_record_is_in_the_csv_and_none_is_a_formula() {
    let list = |keeps: fn(&u32) -> bool| {
        String::from_iter((1..=1000).filter(keeps).map(|n| format!("=o{n}\n")))
    };
    let desk = desk(&list(|_| true), &(list(|n| n % 5 > 0) + "=o1\n"));
    desk.report(&format!("{BOTH} --csv out.csv"));
    let lost = String::from_iter((1..=200).map(|n| format!("lost,sent.txt,,'=o{},\n", 5 * n)));
    let expected =
        format!("fate,sent_to,offset,value,crash_point\nduplicated,sent.txt,,'=o1,\n{lost}");
    assert_eq!(desk.text("out.csv").replace('"', ""), expected);
    desk.refuses(&format!("{BOTH} --csv ./got.csv"), "would overwrite");
}

#[test]
fn an_id_that_a_spreadsheet_would_change_is_marked_as_text() {
    let ids = ["007", "+4930123", "1e5", "1790000000000000004", "3-4", "1.50", "TRUE"];
    let desk = desk(&format!("{}\n12\n-3\ne5\npassword=abc123\nkept\n", ids.join("\n")), "kept\n");
    desk.report(&format!("{BOTH} --id line --csv out.csv --keep kept"));
    let table = desk.text("out.csv").replace('"', "");
    let values = Vec::from_iter(table.lines().skip(1).map(|row| row.split(',').nth(3).unwrap()));
    assert_eq!(values[..7], ids.map(|id| format!("'{id}")));
    assert_eq!(values[7..], ["12", "-3", "e5", "password=abc123"]);
    let said =
        crate::support::stderr(&desk.run("evidence latest -o sent-again.csv --include-private"));
    let table = desk.text("sent-again.csv");
    assert!(
        said.contains("in 1 of the rows, a secret was removed") && !table.contains("abc123"),
        "{said}"
    );
    assert!(table.lines().last().unwrap().contains("a secret was removed"), "{table}");
}
