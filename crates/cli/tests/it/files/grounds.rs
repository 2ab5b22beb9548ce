//! Two sides are valid only on grounds, and a doubt that cannot change the verdict is a warning.

use super::Desk;
use serde_json::json;

const ALL: [u32; 8] = [1, 2, 3, 4, 5, 6, 7, 8];
const LOSS: [u32; 7] = [1, 2, 3, 5, 6, 7, 8];
const LOSS_AND_COPY: [u32; 8] = [1, 2, 3, 2, 5, 6, 7, 8];
const OTHERS: [u32; 8] = [51, 52, 53, 54, 55, 56, 57, 58];

/// The last line of the layout for each record: `N` is its number, `R` that of its row, and `P` one of two partitions.
fn printed(layout: &str, records: &[u32]) -> String {
    let (header, line) = layout.split_at(layout.rfind('\n').map_or(0, |at| at + 1));
    let row = |(n, row): (&u32, u32)| {
        line.replace('N', &n.to_string())
            .replace('R', &row.to_string())
            .replace('P', &(row % 2).to_string())
            + "\n"
    };
    header.to_owned() + &String::from_iter(records.iter().zip(1..).map(row))
}

fn result(sent: &str, received: &str, options: &str) -> String {
    Desk::with(&[("s", sent), ("r", received)]).result(&format!("--sent s r {options}"))
}

fn kcat(offset: usize, key: &str, payload: Option<&str>) -> String {
    format!(
        "{}\n",
        json!({"topic": "t", "partition": 0, "offset": offset, "tstype": "create", "key": key, "payload": payload})
    )
}

#[test]
fn an_id_that_nobody_named_needs_the_other_fields_on_its_side() {
    let keyed = r#"{"topic":"t","partition":0,"offset":R,"tstype":"create","key":"bill-N","payload":"state-P"}"#;
    for (sent, received) in [
        ("partition:P\tbill-N", "partition:P\tbill-N"),
        ("kP\tbill-N", "kP\t{\"b\":\"bill-N\"}"),
        ("kR\tbill-N", "kR\t{\"b\":\"bill-N\"}"),
        ("R|bill-N", "R,bill-N"),
        ("id,bill\nR,bill-N", "id,bill\nR,bill-N"),
        ("id,no\nR,70N", "no;id\n70N;R"),
        ("id,bill\nrow-R,bill-N", "id,bill\nrow-R,bill-N"),
        ("id,bill\nP,bill-N", "id,bill\nP,bill-N"),
        (keyed, keyed),
    ] {
        let desk = |records| {
            Desk::with(&[("s", &printed(sent, &ALL)), ("r", &printed(received, records))])
        };
        assert_eq!(desk(&ALL).result("--sent s r"), "valid", "{received}");
        for records in [&LOSS_AND_COPY, &OTHERS] {
            let output = desk(records).run("check --sent s r -o json");
            let said = crate::support::stdout(&output);
            assert!(
                matches!(output.status.code(), Some(1 | 2 | 254))
                    && !said.contains("received once"),
                "{received} {records:?}"
            );
        }
    }
    for (sent, received, answer) in [
        ("id,bill\nR,bill-N", "id,ref\nR,bill-N", "--sent-id bill --received-id ref"),
        ("N", "id,no\nR,N", "--received-id no"),
        ("kP\tbill-N", "kP\t{\"b\":\"bill-N\"}", "--sent-id 2 --received-id b"),
    ] {
        let (sent, received) = (printed(sent, &ALL), printed(received, &LOSS_AND_COPY));
        assert_eq!(result(&sent, &received, ""), "?id-not-confirmed", "{received}");
        assert_eq!(result(&sent, &received, answer), "missing-record", "{received}");
    }
}

#[test]
fn what_each_side_writes_in_its_own_way_contradicts_no_id() {
    for (sent, received) in [
        ("id,at\nN,2031-04-05 10:00:0N", "id,at\nN,05.04.2031 12:01:0N"),
        ("id,state\nN,new", "id,state\nN,paid"),
        ("id,sum\nN,N.5", "id,sum\nN,N.50"),
        ("id,row\nbill-N,R", "id,row\nbill-N,9R"),
        ("old-N\tbill-N", "new-N\tbill-N"),
        ("bill-N\t{\"sum\":N}", "bill-N|customer-N"),
        ("{\"to\":\"Köln\",\"no\":N}", "{\"no\": N, \"to\": \"K\\u00f6ln\"}"),
    ] {
        assert_eq!(
            result(&printed(sent, &ALL), &printed(received, &ALL), ""),
            "valid",
            "{received}"
        );
        assert_eq!(
            result(&printed(sent, &ALL), &printed(received, &LOSS), ""),
            "missing-record",
            "{received}"
        );
    }
}

/// What sqlite3 3.40, psql 15, kcat 1.7.1, DuckDB 2.0.1 and chDB 4.6.0 printed of eight parcels. The tables lack the fourth.
fn of_tool(name: &str) -> String {
    std::fs::read_to_string(format!(
        "{}/tests/tools/printed/{name}.txt",
        env!("CARGO_MANIFEST_DIR")
    ))
    .unwrap()
}

#[test]
fn boxes_banners_and_tables_without_a_header_get_their_verdict() {
    let banner = printed("Using broker 1\nThe topic has:\nN\t{\"parcel_id\":\"parcel-N\"}", &LOSS);
    let boxes = ["sqlite-box", "duckdb", "clickhouse-compact", "clickhouse-pretty"].map(of_tool);
    let named = boxes.iter().chain([&banner]).map(|table| (table, "--id parcel_id"));
    for (table, option) in
        named.chain(boxes.iter().chain([&of_tool("sqlite-csv")]).map(|table| (table, "")))
    {
        assert_eq!(result(&printed("parcel-N", &ALL), table, option), "missing-record", "{table}");
        assert_eq!(result(table, &printed("parcel-N", &LOSS), option), "valid", "{table}");
    }
}

#[test]
fn a_tools_count_or_error_says_that_its_file_is_incomplete() {
    let (all, first) = (printed("parcel-N", &ALL), printed("parcel-N", &ALL[..5]));
    let ended = |cause: &str| {
        format!(
            "{first}[2031-04-05 10:00:04,000] ERROR Error processing message, terminating consumer process:  (kafka.tools.ConsoleConsumer$)\n\
             org.apache.kafka.common.errors.{cause}\nProcessed a total of 5 messages\n"
        )
    };
    let cut = [
        format!("{first}Processed a total of 8 messages\n"),
        format!(" id\n----\n{first}(6 rows)\n\n"),
        format!(
            "% ERROR: Local: All broker connections are down: 1/1 brokers are down: terminating\n{first}"
        ),
        ended("TopicAuthorizationException: no"),
    ];
    for file in cut.into_iter().chain(["sqlite-failed", "psql-failed"].map(of_tool)) {
        for (sent, received) in [(&file, &first), (&all, &file), (&file, &file)] {
            assert_eq!(result(sent, received, ""), "?file-incomplete", "{file}");
        }
        assert_eq!(result(&file, &printed("parcel-N", &LOSS), ""), "missing-record", "{file}");
    }
    for file in ["kcat-failed", "duckdb-cut"].map(of_tool) {
        assert_eq!(result(&all, &file, ""), "?file-incomplete", "{file}");
    }
    for whole in [
        ended("TimeoutException"),
        format!("% ERROR: Local: Broker transport failure: disconnected\n{first}"),
        format!("\n{first}Processed a total of 6 messages\n"),
    ] {
        assert_eq!(result(&whole, &first, ""), "valid", "{whole}");
    }
}

#[test]
fn with_id_line_every_line_is_a_record() {
    for line in [
        "% Done",
        "(3 rows)",
        "==> a <==",
        "ERROR:  no",
        "SLF4J: x",
        "┌─a─┐",
        "a% Reached end of topic t [0] at offset 1",
    ] {
        let sent = format!("a\n{line}\nb\n");
        assert_eq!(result(&sent, "a\nb\n", "--id line"), "missing-record", "{line}");
        assert_eq!(result(&sent, &sent, "--id line"), "valid", "{line}");
    }
}

#[test]
fn each_row_of_a_sink_counts_in_json_too() {
    let rows = printed(r#"{"topic":"t","partition":0,"offset":N,"value":"bill-N"}"#, &[1, 2, 2]);
    let array = format!("[{}]", rows.trim().replace('\n', ",\n"));
    for array in [
        format!("{:#}", array.parse::<serde_json::Value>().unwrap()),
        array.replace('\n', ""),
        array,
    ] {
        assert_eq!(result("bill-1\nbill-2\n", &array, ""), "repeated-record", "{array}");
    }
    Desk::with(&[("s", "bill-1\nbill-2\n"), ("r", &rows)])
        .refuses("--sent s r", "a sink's rows or a consumer's output");
    assert_eq!(result("bill-1\nbill-2\n", &rows.replace('}', r#","timestamp":1}"#), ""), "valid");
}

#[test]
fn a_table_need_not_hold_what_was_deleted_or_replaced() {
    let topic = |all: &[(&str, Option<&str>)]| {
        String::from_iter(all.iter().enumerate().map(|(at, (key, value))| kcat(at, key, *value)))
    };
    let [a, b, again, deletion] =
        [("a", Some("1")), ("b", Some("2")), ("b", Some("3")), ("b", None)];
    for (sent, received, options, expected) in [
        (&[a, b, deletion][..], "a\n", "--sent-id key", "valid"),
        (&[a, b, deletion], "1\n", "", "?replaced-or-missing"),
        (&[a, b, deletion, again], "a\n", "--sent-id key", "missing-record"),
        (&[a, b, again], "a\nb\n", "--sent-id key --promise at-least-once", "valid"),
        (&[a, b, again], "a\nb\n", "--sent-id key", "?replaced-or-missing"),
        (&[a, b, again], "a\n", "--sent-id key --promise at-least-once", "missing-record"),
        (
            &[("a", Some(r#"{"no":"a"}"#)), ("b", Some(r#"{"no":"null"}"#))],
            "a\n",
            "--id no",
            "missing-record",
        ),
    ] {
        assert_eq!(result(&topic(sent), received, options), expected, "{sent:?} {options}");
    }
    let sent = topic(&[("a", Some(r#"{"no":"a"}"#)), ("b", Some(r#"{"no":""}"#))]);
    Desk::with(&[("s", &sent), ("r", "a\n")]).refuses("--sent s r --id no", "its id is empty");
}

#[test]
fn a_doubt_with_little_behind_it_is_a_warning_beside_the_verdict() {
    let (long, newer) = ("179000000000000000N", [1, 2, 3, 5, 6, 7, 8, 9]);
    let sent_to = |records| {
        printed(r#"{"no":N,"to":"west"}"#, records)
            .replace("4,\"to\":\"w", "4,\"to\":\"")
            .replace("9,\"to\":\"w", "9,\"to\":\"")
    };
    for (sent, received, options, warning) in [
        (printed(long, &ALL), printed(long, &newer), "", "another spelling"),
        (sent_to(&ALL), sent_to(&newer), "", "another spelling"),
        (printed("ping", &ALL), printed("ping", &LOSS), "", "only counted"),
        (printed("N", &ALL), printed("N", &LOSS), "--id no", "whole lines"),
    ] {
        let report =
            Desk::with(&[("s", &sent), ("r", &received)]).report(&format!("--sent s r {options}"));
        assert!(
            report["ledger"]["lost"] == 1 && report["notes"][0].as_str().unwrap().contains(warning),
            "{report:#}"
        );
    }
    let rounded =
        Desk::with(&[("s", "1\n1790000000000000004\n"), ("r", "1\n1790000000000000000\n")]);
    rounded.refuses("--sent s r", "another spelling");
    rounded.refuses("--sent s ./s", "is on both sides");
}

#[test]
fn replicas_in_the_folders_of_their_brokers_are_not_taken_for_partitions() {
    let dump = |folder: &str, crc: u32| {
        format!(
            "Dumping {folder}/0.log\nbaseOffset: 0 lastOffset: 0 count: 1 baseSequence: 0 producerId: 7 producerEpoch: 0 \
             isTransactional: false isControl: false CreateTime: 5 crc: {crc} isvalid: true\n"
        )
    };
    for (one, other, expected) in [("b-1", "b-2", "?partition-not-named"), ("t-0", "t-1", "valid")]
    {
        assert_eq!(
            Desk::with(&[("a", &dump(one, 1)), ("b", &dump(other, 2))]).result("a b"),
            expected
        );
    }
}
