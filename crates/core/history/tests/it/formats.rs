//! Third-party formats: each by example, and EDN by its round trip.

use crate::common;

use common::events;
use perjury_history::formats::{Reading, detect, read_any, read_files};
use perjury_history::{
    Event, F, FileFormat, Header, History, HistoryBuilder, Kind, Mop, PROCESSES, Payload,
    ProblemKind, Process, ReadOptions, Record, Scalar, edn, wellformed,
};
use proptest::prelude::*;
use serde_json::json;
use std::io::BufRead;

fn read(text: &str, name: &str) -> History {
    read_any(text.as_bytes(), name, None).expect("a history")
}

fn poll(key: impl Into<Scalar>, records: &[(i64, i64)]) -> Mop {
    let records =
        records.iter().map(|(o, v)| Record { offset: Some(*o), value: (*v).into(), meta: None });
    Mop::Poll(Some(vec![(key.into(), records.collect())]))
}

fn send(key: impl Into<Scalar>, value: i64, offset: Option<Option<i64>>) -> Mop {
    Mop::Send { key: key.into(), value: value.into(), offset }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn edn_keeps_every_event(events in events()) {
        let mut header = Header { workload: Some("queue".into()), ..Header::default() };
        header.config.idempotence = Some(true);
        let mut builder = HistoryBuilder::new(header);
        events.iter().for_each(|e| builder.push(e));
        let history = builder.finish();
        let mut text = Vec::new();
        edn::write_edn(&history, &mut text).unwrap();
        let again = edn::read_edn(text.as_slice(), "test.edn", &ReadOptions::default());
        if events.is_empty() {
            return Ok(());
        }
        let again = again.unwrap();
        prop_assert_eq!(&again.header, &history.header);
        for (ours, theirs) in history.events().zip(again.events()) {
            prop_assert_eq!(with_keywords(ours), theirs);
        }
        prop_assert_eq!(again.len(), history.len());
    }

    #[test]
    fn a_cut_keeps_every_whole_operation(events in events(), cut in any::<prop::sample::Index>()) {
        let mut builder = HistoryBuilder::default();
        events.iter().for_each(|e| builder.push(e));
        let mut text = Vec::new();
        edn::write_edn(&builder.finish(), &mut text).unwrap();
        let cut = cut.index(text.len() + 1);
        let whole = text[..cut].iter().filter(|b| **b == b'\n').count();
        match edn::read_edn(&text[..cut], "test.edn", &ReadOptions::default()) {
            Ok(history) => prop_assert!(history.len() == whole || history.len() == whole + 1),
            Err(e) => prop_assert!(whole == 0, "{e}"),
        }
    }
}

/// The names of general micro-operations are keywords in EDN.
fn with_keywords(mut event: Event) -> Event {
    if let (F::Txn, Payload::Json(serde_json::Value::Array(mops))) = (&event.f, &mut event.value) {
        for mop in mops {
            if mop[0] == "append" {
                mop[0] = json!(":append");
            }
        }
    }
    event
}

#[test]
fn jepsen_records_and_maps_are_read_alike() {
    let records = "#jepsen.history.Op{:index 0, :time 3291485317, :type :invoke, :process 0, :f :txn, :value [[:send 5 1] [:poll]]}\n\
        #jepsen.history.Op{:index 1, :time 3291485318, :type :info, :process :nemesis, :f :kill, :value {\"n1\" :killed}}\n\
        #jepsen.history.Op{:index 2, :time 3391485317, :type :ok, :process 0, :f :txn, :value [[:send 5 [12 1]] [:poll {5 [[11 7] [nil 8]], 6 []}]], :rebalance-log [{:keys [5 6], :op :assigned}]}\n";
    let history = read(records, "history.edn");
    assert_eq!((history.len(), history.operations()), (3, 1));
    let Payload::Mops(mops) = history.event(2).value else { panic!("micro-operations") };
    assert_eq!(mops[0], send(5, 1, Some(Some(12))));
    let unknown = Record { offset: None, value: 8.into(), meta: None };
    let Mop::Poll(Some(groups)) = &mops[1] else { panic!("an answered poll") };
    assert_eq!((groups.len(), &groups[0].1[1]), (2, &unknown));
    assert_eq!(history.process(1), Some(Process::Nemesis));
    assert_eq!(history.json(1), Some(&json!({"n1": ":killed"})));
    assert_eq!(history.event(2).ext["rebalance_log"], json!([{"keys": [5, 6], "op": "assigned"}]));
    let maps = records.replace("#jepsen.history.Op", "");
    assert!(read(&maps, "history.edn").events().eq(history.events()));
    let vector = format!("; a comment\n[{}]\n", maps.replace('\n', " "));
    assert!(read(&vector, "history.edn").events().eq(history.events()));
}

#[test]
fn unit_test_style_lacks_what_it_lacks() {
    let history = read(
        "[{:type :ok, :f :poll, :value [[:poll {:x [[0 :a] [1 :b]]}]]} #_ {:type :ok}\n\
          {:type :fail :f :send :value [[:send :x :c]] :error [:timeout \"no answer\"]}]",
        "unit.edn",
    );
    assert_eq!(history.len(), 2);
    assert!(!history.has_invocations());
    assert_eq!((history.process(0), history.time(0)), (None, None));
    let error = history.error(1).expect("an error");
    assert_eq!((error.code.as_str(), error.message.as_str()), ("timeout", "no answer"));
    let expected = Mop::Send { key: ":x".into(), value: ":c".into(), offset: None };
    assert_eq!(history.event(1).value, Payload::Mops(vec![expected]));
}

#[test]
fn jepsen_text_is_read() {
    let history = read(
        "0\t:invoke\t:send\t[[:send 1 2]]\n:nemesis\t:info\t:kill\tnil\n\
         0\t:info\t:send\t[[:send 1 2]]\t:timeout\n1  :ok  :assign  [1 2]\n2\t:invoke\t:crash\tnil\n",
        "history.txt",
    );
    assert_eq!(history.len(), 5);
    assert_eq!(history.event(0).value, Payload::Mops(vec![send(1, 2, None)]));
    assert_eq!(history.pair(2), Some(0));
    assert_eq!(history.error(2).expect("an error").code, "timeout");
    assert_eq!(history.keys_of(3), Some(&[Scalar::Int(1), Scalar::Int(2)][..]));
    assert_eq!(history.event(4).value, Payload::None);
}

#[test]
fn etcd_logs_are_read_between_other_lines() {
    let history = read(
        "INFO  jepsen.core - Running test\nINFO  jepsen.util - 2\t:invoke\t:cas\t[3 0]\n\
         INFO  jepsen.util - 2\t:fail\t:cas\t[3 0]\nWARN  something - else\n\
         INFO  jepsen.util - 4\t:invoke\t:read\tnil\nINFO  jepsen.util - 4\t:fail\t:read\t:timed-out\n",
        "etcd_000.log",
    );
    assert_eq!(history.len(), 4);
    assert_eq!(history.json(0), Some(&json!([3, 0])));
    assert_eq!((history.f(0).as_str(), history.kind(1)), ("cas", Kind::Fail));
    assert_eq!(history.error(3).expect("an error").code, "timed-out");
    assert_eq!(history.json(3), None);
}

#[test]
fn a_log_is_read_whatever_stands_around_its_operations() {
    let row = "c1\t:invoke\t:write\t3";
    let object = json!({"message": row, "logger_name": "jepsen.util", "level": "INFO"});
    let logs = [
        format!("10:00 \u{1b}[34mjepsen.util\u{1b}[0m - {row}\u{1b}[0m\n").into_bytes(),
        format!("{object}\n").into_bytes(),
        [b"INFO jepsen.db caf\xe9\n", format!("INFO jepsen.util: {row}\n").as_bytes()].concat(),
        format!("1 jepsen.util {row}\n2 jepsen.util :nemesis\t:info\t:kill\t#error {{\n}}\n")
            .into_bytes(),
        format!("{row}\n\u{feff}c1\t:ok\t:write\t3\n").into_bytes(),
    ];
    for (log, rows) in logs.iter().zip([1, 1, 1, 2, 2]) {
        let history = read_any(log.as_slice(), "output", None).expect("a history");
        assert_eq!((history.json(0), history.len()), (Some(&json!(3)), rows));
        assert!(history.error(0).is_none());
    }
}

#[test]
fn a_log_may_quote_a_zero_byte_and_may_not_have_a_hole() {
    let row = &b"1 jepsen.util 0\t:invoke\t:read\tnil\n"[..];
    let log = |between: &[u8]| read_any([row, between, row].concat().as_slice(), "x.log", None);
    assert_eq!(log(b"jepsen.db caf\xe9 \0 is ready\n").expect("a history").len(), 2);
    let error = log(&[0; 100]).expect_err("a hole");
    assert!(error.line == 2 && error.to_string().contains("zero byte"), "{error}");
}

#[test]
fn what_only_clojure_prints_is_text() {
    for literal in [r#"#"\d+\"""#, "#'a.b/c", "#<Failure a.Failure: <none> left>"] {
        let row = format!("{{:process 0, :type :invoke, :f :write, :value [{literal} 1]}}\n");
        assert_eq!(read(&row, "history.edn").json(0), Some(&json!([literal, 1])));
    }
}

#[test]
fn the_output_of_two_tests_is_no_history() {
    let test = "1 jepsen.util 0\t:invoke\t:read\tnil\n2 jepsen.core Run complete, writing\n";
    assert_eq!(read(test, "jepsen.log").len(), 1);
    let error = read_any(test.repeat(2).as_bytes(), "x", None).expect_err("two histories");
    assert!(error.line == 3 && error.to_string().contains("another test"), "{error}");
}

#[test]
fn whatever_is_no_small_number_names_a_process() {
    let row = |process| format!("{{:process {process}, :type :invoke, :f :write, :value 1}}\n");
    let history = read(&["-1", "140234234234234", "[:n1 0]"].map(row).concat(), "history.edn");
    let names = json!({"0": "-1", "1": "140234234234234", "2": "[\":n1\",0]"});
    assert_eq!(history.header.other[PROCESSES], names);
}

#[test]
fn decimals_of_databases_are_numbers() {
    let history = read("{:type :ok, :f :read, :value [50M 1.5M]}", "history.edn");
    assert_eq!(history.json(0), Some(&json!([50, 1.5])));
}

#[test]
fn porcupine_logs_are_read() {
    let history = read(
        "{:process 0, :type :invoke, :f :append, :key \"0\", :value \"x 0 0 y\"}\n\
         {:process 0, :type :ok, :f :append, :key \"0\", :value \"x 0 0 y\"}\n",
        "c01.txt",
    );
    assert_eq!(history.json(0), Some(&json!("x 0 0 y")));
    assert_eq!(history.event(1).ext["key"], "0");
    assert_eq!(
        detect(b"{:process 0, :type :invoke, :f :get, :key \"0\", :value nil}", "x"),
        Some(FileFormat::PorcupineKv)
    );
}

#[test]
fn lines_of_transactions_are_read() {
    let history = read("r(x,0,1,1)\nr(x, 0, 2, 2)\nw(x,5,1,1)\nw(x,", "hist.txt");
    assert_eq!((history.len(), history.torn, history.has_invocations()), (2, true, false));
    assert_eq!(history.json(0), Some(&json!([["r", "x", 0], ["w", "x", 5]])));
    assert_eq!(history.process(1), Some(Process::Client(2)));
}

#[test]
fn knossos_and_elle_data_are_read() {
    let knossos = read(
        "[{:type :invoke, :f :release, :process 1, :time 341187643, :index 0}\n {:type :ok, :f :release, :process 1}]",
        "data.edn",
    );
    assert_eq!((knossos.len(), knossos.f(0).as_str()), (2, "release"));
    let elle = "[{\"index\":0,\"type\":\"invoke\",\"process\":0,\"value\":[[\"append\",\"x\",1],[\"r\",\"y\",null]]},\n\
                 {\"index\":1,\"type\":\"ok\",\"process\":0,\"f\":\"txn\",\"value\":[[\"append\",\"x\",1],[\"r\",\"y\",[1,2]]]}]";
    let (flat, wide) = (elle.replace('\n', " "), elle.replace("[{", "[\n {\n  "));
    for text in [elle, &flat, &wide, elle.trim_matches(['[', ']']), wide.trim_matches(['[', ']'])] {
        let history = read(text, "history.json");
        assert_eq!(history.json(1), Some(&json!([["append", "x", 1], ["r", "y", [1, 2]]])));
        assert_eq!((history.f(0), history.len(), history.torn), (&F::Txn, 2, false));
    }
    let edn = read("{:index 0 :type :invoke :process 0 :value [[:append 1 1]]}\n", "elle.edn");
    assert_eq!(edn.json(0), Some(&json!([[":append", 1, 1]])));
}

#[test]
fn what_kafkas_verifiable_clients_print_is_read() {
    let history = read(
        r#"{"timestamp":1000,"name":"startup_complete"}
{"timestamp":1005,"name":"producer_send_success","key":null,"value":"0","topic":"t","partition":1,"offset":7}
{"timestamp":1006,"name":"producer_send_error","key":null,"value":"1","topic":"t","exception":"class TimeoutException","message":"expired"}
{"timestamp":1010,"name":"partitions_assigned","partitions":[{"topic":"t","partition":1}]}
{"timestamp":1011,"name":"record_data","key":null,"value":"0","topic":"t","partition":1,"offset":7}
{"timestamp":1011,"name":"record_data","key":null,"value":"1","topic":"t","partition":1,"offset":8}
{"timestamp":1012,"name":"records_consumed","count":2,"partitions":[]}
{"timestamp":1013,"name":"offsets_committed","offsets":[],"success":true}
{"timestamp":1014,"name":"partitions_revoked","partitions":[{"topic":"t","partition":1}]}
"#,
        "producer.log",
    );
    let values: Vec<Payload> = history.events().map(|e| e.value).collect();
    let keys = |keys: &[&str]| Payload::Keys(keys.iter().map(|k| Scalar::from(*k)).collect());
    assert_eq!(
        values,
        [
            Payload::Mops(vec![send("t-1", 0, Some(Some(7)))]),
            // It was abandoned but still read: the read reveals the partition.
            Payload::Mops(vec![send("t-1", 1, None)]),
            keys(&["t-1"]),
            Payload::Mops(vec![poll("t-1", &[(7, 0), (8, 1)])]),
            keys(&[]),
        ]
    );
    assert_eq!((history.kind(1), history.time(1)), (Kind::Info, Some(6_000_000)));
}

#[test]
fn what_is_not_known_is_said_so() {
    let error =
        |text: &[u8], name: &str| read_any(text, name, None).expect_err("no history").to_string();
    assert!(error(b"", "x.jsonl").contains("empty"));
    assert!(error(b"hello world\n", "notes.md").contains("it begins with \"hello world\""));
    assert!(error(b"\x1f\x8b\x08\x00", "history.edn.gz").contains("gzip"));
    assert!(
        error(b"{:type :ok :f :poll :value [[:poll {1 [[0 1] [2]]}]]}", "x.edn")
            .contains("line 1, column 48")
    );
    assert!("nonsense".parse::<FileFormat>().is_err());
    for format in FileFormat::ALL.iter().copied() {
        assert_eq!(format.as_str().parse(), Ok(format));
    }
}

#[test]
fn what_verifiable_clients_print_one_after_the_other_is_put_in_order_of_time() {
    let line = |time: u64, value: u64, of_producer: bool| {
        let name = if of_producer { "producer_send_success" } else { "record_data" };
        format!(
            "{{\"timestamp\":{time},\"name\":\"{name}\",\"value\":\"{value}\",\"topic\":\"t\",\"partition\":0,\"offset\":{value}}}\n"
        )
    };
    let pause = "{\"timestamp\":1005,\"name\":\"records_consumed\",\"count\":1}\n";
    let producer = [line(1000, 0, true), line(1010, 1, true)].concat();
    let consumer = [line(1005, 0, false), pause.into(), line(1015, 1, false)].concat();
    let history = read(&[producer.clone(), consumer].concat(), "verifiable.log");
    let fs: Vec<&str> = (0..history.len()).map(|i| history.f(i).as_str()).collect();
    assert_eq!(fs, ["send", "poll", "send", "poll"]);
    assert_eq!(wellformed::check(&history), []);
    // A clock that went back is reported.
    let consumer = [line(1015, 0, false), pause.into(), line(1005, 1, false)].concat();
    let history = read(&[producer, consumer].concat(), "verifiable.log");
    let problems = wellformed::check(&history);
    assert!(problems.iter().any(|p| p.kind == ProblemKind::ClockNoise), "{problems:?}");
}

#[test]
fn clients_with_names_are_numbered_behind_the_others() {
    let rows = [(":worker-b", 1), ("7", 2), (":worker-a", 3), (":nemesis", 4), (":worker-b", 5)];
    let row = |(process, value)| {
        format!("{{:process {process}, :type :invoke, :f :write, :value {value}}}\n")
    };
    let history = read(&rows.map(row).concat(), "history.edn");
    let numbers: Vec<Option<Process>> = (0..history.len()).map(|i| history.process(i)).collect();
    let client = |n| Some(Process::Client(n));
    assert_eq!(numbers, [client(8), client(7), client(9), Some(Process::Nemesis), client(8)]);
    assert_eq!(history.header.other[PROCESSES], json!({"8": "worker-b", "9": "worker-a"}));
}

#[test]
fn completions_without_a_process_belong_to_what_they_answer() {
    let row = |kind: &str, value: &str| format!("{{:type :{kind}, :f :txn, :value [{value}]}}\n");
    let text = [
        row("invoke", "[:r 1 nil]"),
        row("ok", "[:r 1 []]"),
        row("invoke", "[:append 1 5]"),
        row("invoke", "[:r 2 nil]"),
        row("ok", "[:append 1 5]"),
        row("ok", "[:r 2 []]"),
    ];
    let history = read(&text.concat(), "history.edn");
    let pairs: Vec<Option<usize>> = (0..history.len()).map(|i| history.pair(i)).collect();
    assert_eq!(pairs, [1, 0, 4, 5, 2, 3].map(Some));
}

/// A write of this client as it records it, and the read after it.
fn client(value: u32, begun: u64) -> String {
    let row = |time: u64, kind: &str, f: &str, value: serde_json::Value| {
        let row = json!({"process": 0, "time": begun + time, "type": kind, "f": f, "value": value});
        format!("{row}\n")
    };
    [
        row(0, "invoke", "write", value.into()),
        row(5, "ok", "write", value.into()),
        row(10, "invoke", "read", json!(null)),
        row(15, "ok", "read", value.into()),
    ]
    .concat()
}

fn together(files: &[String]) -> Result<History, perjury_history::ReadError> {
    let mut texts: Vec<&[u8]> = files.iter().map(String::as_bytes).collect();
    let names = ["a.jsonl", "b.jsonl", "c.jsonl"].into_iter();
    let mut sources: Vec<_> =
        names.zip(&mut texts).map(|(name, text)| (name, text as &mut dyn BufRead)).collect();
    read_files(&mut sources, &Reading::default(), &ReadOptions::default())
}

#[test]
fn files_of_single_clients_are_put_in_order_of_time() {
    let now = 1_700_000_000_000_000_000;
    let history =
        together(&[client(1, now), String::new(), client(2, now + 7)]).expect("a history");
    let rows: Vec<_> =
        (0..8).map(|i| history.time(i).expect("a time") - i64::try_from(now).unwrap()).collect();
    assert_eq!(rows, [0, 5, 7, 10, 12, 15, 17, 22]);
    assert_ne!(history.process(0), history.process(2));
    // Clocks that restart in each file say nothing about the order.
    let error = together(&[client(1, 0), client(2, 7)]).expect_err("no order").to_string();
    assert!(error.contains("a Unix timestamp"), "{error}");
}

#[test]
fn files_of_clients_without_names_may_stand_behind_each_other() {
    let unnamed = |text: String| text.replace("\"process\":0,", "");
    let text = [unnamed(client(1, 0)), unnamed(client(2, 7))].concat();
    let history = read(&text, "all.jsonl");
    let times: Vec<_> = (0..8).map(|i| history.time(i).expect("a time")).collect();
    assert_eq!(times, [0, 5, 7, 10, 12, 15, 17, 22]);
}

#[test]
fn operations_may_stand_in_a_field_of_an_object() {
    let rows: Vec<serde_json::Value> =
        client(1, 0).lines().map(|row| serde_json::from_str(row).expect("a row")).collect();
    let text = serde_json::to_string_pretty(&json!({"a-test": 1, "ops": rows})).expect("a text");
    assert_eq!(read(&text, "test.json").len(), 4);
}

#[test]
fn a_torn_end_is_remembered_in_every_form() {
    let text =
        "{:type :ok, :process 0, :f :send, :value [[:send \"t-0\" [0 1]]]}\n{:type :ok, :pro";
    let torn = read(text, "log.jsonl");
    assert!(torn.torn && torn.torn_bytes > 0);
    let (mut jsonl, mut edn) = (Vec::new(), Vec::new());
    perjury_history::jsonl::write(&torn, &mut jsonl).unwrap();
    edn::write_edn(&torn, &mut edn).unwrap();
    for form in [jsonl, edn] {
        let again = read_any(form.as_slice(), "again", None).unwrap();
        assert!(again.torn && again.torn_bytes == torn.torn_bytes);
        assert_eq!(again.header, torn.header);
    }
}

#[test]
fn a_time_may_be_a_number_in_a_string() {
    let rows = r#"{"process":0,"type":"invoke","f":"read","time":"1790000000000"}
{"process":0,"type":"ok","f":"read","time":"1790000000005"}
"#;
    let history = perjury_history::formats::read_any(rows.as_bytes(), "h", None).unwrap();
    assert_eq!(history.time(1), Some(1_790_000_000_005_000_000));
}
