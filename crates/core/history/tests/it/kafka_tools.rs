//! What Kafka's own tools print, by example.

use perjury_history::formats::{OPEN, Reading, detect, read_any, read_files};
use perjury_history::{Event, F, FileFormat, History, Kind, Mop, Payload, ReadOptions, Scalar};
use std::io::BufRead;

fn read(text: &str) -> History {
    assert_eq!(detect(text.as_bytes(), "x"), Some(FileFormat::Verifiable), "{text}");
    read_any(text.as_bytes(), "x", None).expect("a history")
}

/// Key, offset and value of each record that was read.
fn records(history: &History) -> Vec<(String, Option<i64>, Scalar)> {
    let polled = |event: Event| match event.value {
        Payload::Mops(mops) => mops,
        _ => Vec::new(),
    };
    let groups = history.events().flat_map(polled).filter_map(|mop| match mop {
        Mop::Poll(groups) => groups,
        Mop::Send { .. } => None,
    });
    let records = groups.flatten().flat_map(|(key, records)| {
        records.into_iter().map(move |r| (key.to_string(), r.offset, r.value))
    });
    records.collect()
}

fn open(history: &History) -> Vec<&str> {
    let open = history.header.other.get(OPEN).and_then(|open| open.as_array());
    open.into_iter().flatten().filter_map(|reason| reason["code"].as_str()).collect()
}

const SENT: &str = "{\"timestamp\":5,\"name\":\"producer_send_success\",\"key\":null,\"value\":\"a\",\"topic\":\"t\",\"partition\":2,\"offset\":7}\n";

#[test]
fn records_that_kcat_prints_are_read() {
    let line = |offset: i64, payload: &str| {
        format!(
            "{{\"topic\":\"t\",\"partition\":2,\"offset\":{offset},\"tstype\":\"create\",\"ts\":9,\"broker\":1,\"key\":null,\"payload\":{payload}}}\n"
        )
    };
    let history = read(&[line(7, "\"a\""), line(8, "\"a\""), line(9, "null")].concat());
    let values = records(&history).into_iter().map(|r| r.2).collect::<Vec<_>>();
    assert_eq!(values, ["a".into(), "a@8".into(), "null".into()], "payloads repeat");
    assert_eq!(open(&history), ["no-producer-log"]);
}

#[test]
fn records_that_programs_print_are_read() {
    let lines = "got ConsumerRecord(topic='t-x', partition=2, leader_epoch=0, offset=7, timestamp=9, timestamp_type=0, \
        key=b'k', value=b'caf\\xc3\\xa9 \\'1\\'', headers=[], checksum=None, serialized_key_size=1)\n\
        ConsumerRecord(topic='t-x', partition=2, offset=8, key=None, value={'a': 1}, checksum=None, headers=())\n\
        ConsumerRecord(topic = t-x, partition = 2, leaderEpoch = 0, offset = 9, CreateTime = 9, serialized key size = -1, \
        headers = RecordHeaders(headers = [], isReadOnly = false), key = null, value = f(1))\n";
    let history = read(lines);
    let values = ["café '1'", "{'a': 1}", "f(1)"].map(Scalar::from);
    let expected = (7..).map(Some).zip(values).map(|(at, value)| ("t-x-2".to_owned(), at, value));
    assert_eq!(records(&history), expected.collect::<Vec<_>>());
    assert_eq!(open(&history), ["no-producer-log"]);
}

#[test]
fn a_list_of_topics_is_no_history() {
    let list = "Metadata for all topics (from broker 1: localhost:9092/1):\n 1 brokers:\n  broker 1 at localhost:9092\n";
    let error = read_any(list.as_bytes(), "x", None).expect_err("no records").to_string();
    assert!(error.contains("kcat -L") && error.contains("kcat -C"), "{error}");
}

#[test]
fn a_console_consumer_names_no_topic() {
    let console = "CreateTime:1786000000000\tPartition:2\tOffset:7\tnull\ta\n";
    let history = read(&[SENT, console].concat());
    assert_eq!(records(&history), [("t-2".to_owned(), Some(7), "a".into())]);
    assert!(open(&history).is_empty());
}

#[test]
fn a_list_of_a_log_file_is_read() {
    let dump = "Dumping /var/kafka/t-2/00000000000000000000.log\nLog starting offset: 0\n\
        baseOffset: 7 lastOffset: 8 count: 2 isTransactional: false isControl: false position: 0 magic: 2 isvalid: true\n\
        | offset: 7 CreateTime: 1786000000000 keySize: -1 valueSize: 1 sequence: -1 headerKeys: [] payload: a\n\
        | offset: 8 CreateTime: 1786000000000 keySize: -1 valueSize: 2 sequence: -1 headerKeys: [] payload: b c\n";
    let expected =
        [("t-2".to_owned(), Some(7), "a".into()), ("t-2".to_owned(), Some(8), "b c".into())];
    assert_eq!(records(&read(dump)), expected);
}

#[test]
fn lists_of_old_versions_and_warnings_in_any_encoding_are_read() {
    let dump = b"WARN abgelehnt \xfc\nDumping /d/t-2/0.log\noffset: 7 position: 0 isvalid: true payloadsize: 1 crc: 9 payload: a\n";
    let history = read_any(&dump[..], "x", None).expect("a history");
    assert_eq!(records(&history), [("t-2".to_owned(), Some(7), "a".into())]);
}

#[test]
fn a_damaged_line_is_no_warning() {
    let damaged = format!("{SENT}{}\n{SENT}", &SENT[..60]);
    let error = read_any(damaged.as_bytes(), "x", None).expect_err("a record may be missing");
    assert_eq!(error.line, 2);
}

#[test]
fn what_a_resumed_group_did_not_read_is_left_open() {
    let late = SENT.replace(":7}", ":8}").replace("\"a\"", "\"b\"");
    let read_late = late.replace("producer_send_success", "record_data");
    let history = read(&[SENT, &late, &read_late].concat());
    assert_eq!((records(&history).len(), open(&history)), (1, vec!["not-read-from-the-beginning"]));
    let told = history.header.other[OPEN][0]["message"].as_str().unwrap_or_default();
    assert!(
        told.starts_with(
            "1 of the acknowledged records, the first of them value a at offset 7 of t-2, "
        ),
        "{told}"
    );
}

#[test]
fn a_client_without_errors_leaves_an_empty_file() {
    let read = SENT.replace("producer_send_success", "record_data");
    let (mut errors, mut sent, mut read) = (&b""[..], SENT.as_bytes(), read.as_bytes());
    let mut logs: [(&str, &mut dyn BufRead); 3] =
        [("p.err", &mut errors), ("p.log", &mut sent), ("c.log", &mut read)];
    let history =
        read_files(&mut logs, &Reading::default(), &ReadOptions::default()).expect("a history");
    assert_eq!(records(&history).len(), 1);
    let mut alone: [(&str, &mut dyn BufRead); 1] = [("p.err", &mut &b""[..])];
    assert!(read_files(&mut alone, &Reading::default(), &ReadOptions::default()).is_err());
}

#[test]
fn nobody_knows_who_sent_records_whose_producers_log_is_missing() {
    let other = SENT.replace("producer_send_success", "record_data");
    let at = |offset: u32, value: &str| {
        let line = other.replace(":7}", &format!(":{offset}}}"));
        line.replace("\"a\"", &format!("\"{value}\""))
    };
    let history = read(&[SENT, &at(8, "10"), &at(9, "9")].concat());
    let sent = history.events().filter(|event| event.kind == Kind::Info);
    let senders: Vec<_> = sent.map(|event| event.process).collect();
    assert!(senders.len() == 2 && senders[0] != senders[1], "{senders:?}");
}

#[test]
fn the_process_is_what_stands_before_the_line_without_times() {
    let before = [
        ["a-1  | ", "b-1  | ", "a-1  | "],
        [
            "2026-08-06T08:00:00.01Z a-1  | ",
            "2026-08-06T08:00:00.02Z b-1  | ",
            "2026-08-06T08:00:01.01Z a-1  | ",
        ],
        ["[pod/a/main] ", "[pod/b/main] ", "[pod/a/main] "],
        [
            "Jul 31 23:59:59 n1 java[71]: ",
            "Aug 01 00:00:00 n1 java[72]: ",
            "Aug 01 00:00:00 n1 java[71]: ",
        ],
        ["a.log:1:", "b.log:1:", "a.log:2:"],
        ["==> a.log <==\n", "==> b.log <==\n", "==> a.log <==\n"],
        ["a | [2026-08-06 08:00:00,011] WARN Retrying", "b | ", "a | "],
    ];
    for three in before {
        let line =
            |n: usize| format!("{}{}", three[n], SENT.replace(":7}", &format!(":{}}}", n + 7)));
        let history = read(&[line(0), line(1), line(2)].concat());
        assert_eq!(history.process(0), history.process(2), "{three:?}");
        assert_ne!(history.process(0), history.process(1), "{three:?}");
    }
}

#[test]
fn several_files_are_clients_of_one_run() {
    let consumed = SENT.replace("producer_send_success", "record_data");
    let (mut producer, mut consumer) = (SENT.as_bytes(), consumed.as_bytes());
    let mut sources: [(&str, &mut dyn BufRead); 2] =
        [("producer.log", &mut producer), ("consumer.log", &mut consumer)];
    let history =
        read_files(&mut sources, &Reading::default(), &ReadOptions::default()).expect("a history");
    let rows: Vec<(&F, Kind)> =
        (0..history.len()).map(|i| (history.f(i), history.kind(i))).collect();
    assert_eq!(rows, [(&F::Send, Kind::Ok), (&F::Poll, Kind::Ok)]);
    assert_ne!(history.process(0), history.process(1));
}

#[test]
fn messages_of_kcat_may_interrupt_its_records_anywhere() {
    let json: fn(u8, u8) -> String = |partition, offset| {
        format!(
            "{{\"topic\":\"t\",\"partition\":{partition},\"offset\":{offset},\"payload\":\"é 5% Off {partition}{offset}\"}}\n"
        )
    };
    let text: fn(u8, u8) -> String = |partition, offset| {
        format!("Topic t [{partition}] at offset {offset}: key : é 5% Off {partition}{offset}\n")
    };
    let first = "% Reached end of topic t [0] at offset 2\n";
    let last = "% Reached end of topic t [1] at offset 2: exiting\n";
    let warned = format!("%3|1700000000.000|FAIL|rdkafka#consumer-1| Disconnected\n{first}");
    let left = format!("{last}% Group g rebalanced (memberid m): revoked: t [0], t [1]\n");
    for (record, first, last) in [(json, warned.as_str(), left.as_str()), (text, first, last)] {
        let records = [record(0, 0), record(0, 1), record(1, 0), record(1, 1)].concat();
        // A second kcat reads the same.
        let clean = read(&format!("{records}{first}{last}").repeat(2));
        assert_eq!(clean.events().filter(|event| event.f == F::Poll).count(), 2);
        let records = records.as_bytes();
        for one in 0..=records.len() {
            for two in [one, (one + 9).min(records.len()), records.len()] {
                let (a, b, c) = (&records[..one], &records[one..two], &records[two..]);
                let log = [a, first.as_bytes(), b, last.as_bytes(), c].concat().repeat(2);
                let shown = String::from_utf8_lossy(&log);
                let history = read_any(log.as_slice(), "x", None).expect(&shown);
                assert!(history.events().eq(clean.events()) && !history.torn, "{shown}");
                assert_eq!(history.header, clean.header, "{shown}");
            }
        }
    }
    // A gap belongs to this kcat only if its message shows that the record after the gap was on its way.
    let (before, after) = (json(0, 0), json(0, 5));
    let exits = "% Reached end of topic t [0] at offset 6: exiting\n";
    for (cut, polls) in [(20, 1), (0, 2)] {
        let history = read(&format!("{before}{}{exits}{}", &after[..cut], &after[cut..]));
        assert_eq!(history.events().filter(|event| event.f == F::Poll).count(), polls);
    }
    let killed = read(&format!("{}{}{first}", json(0, 0), &json(0, 1)[..20]));
    assert_eq!((self::records(&killed).len(), killed.torn_bytes), (1, 20));
}

#[test]
fn a_time_of_day_is_not_suggested_as_a_place() {
    for time in ["16:25:04.000", "9:25:04", "2027-01-09 16:25:04,000"] {
        let log = format!("{time} WARN slow: 3 s\n").repeat(3);
        let error = read_any(log.as_bytes(), "app.log", None).expect_err("no records").to_string();
        assert!(!error.contains("try --pattern"), "{error}");
    }
    let error = read_any(&b"0:10:a\n0:11:b\n"[..], "app.log", None).expect_err("no pattern");
    assert!(error.to_string().contains("'%p:%o:%s'"), "{error}");
}

#[test]
fn a_pasted_command_is_no_record_of_kcat() {
    let end = "% Reached end of topic t [2] at offset 8: exiting\n";
    let is_read = |before: &str| {
        let text = format!("{before}\n{end}");
        let mut logs: [(&str, &mut dyn BufRead); 2] =
            [("p.log", &mut SENT.as_bytes()), ("c.log", &mut text.as_bytes())];
        read_files(&mut logs, &Reading::default(), &ReadOptions::default()).is_ok()
    };
    for command in [
        "$ kcat -C -e -t t",
        "ann@build:~/work$ kcat -C -e \\\n  -t t",
        "[root@b1 tmp]# ./read.sh",
        "+ docker run edenhill/kcat:1.7.1 -C -e -t t",
        "kcat -C -e -t t",
    ] {
        assert!(is_read(command), "{command}");
    }
    assert!(!is_read("$ kcat -C -e -t t\nparcel-1"));
}
