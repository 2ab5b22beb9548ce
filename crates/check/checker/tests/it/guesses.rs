//! No guess decides a verdict: not that of a unit of time, of an error's meaning, of a value's end or of a file's format.

use perjury_checker::{Options, Report, Verdict, check};
use perjury_history::formats::{Id, Reading, read_files, read_sides};
use perjury_history::{History, ReadOptions, jsonl};
use serde_json::{Value, json};
use std::io::BufRead;

const HEADER: &str = "{\"perjury\":\"history\",\"format\":\"1.0\"}\n";

fn read(files: &[(&str, &str)], reading: &Reading) -> History {
    let mut texts = Vec::from_iter(files.iter().map(|(name, text)| (*name, text.as_bytes())));
    let mut sources =
        Vec::from_iter(texts.iter_mut().map(|(name, text)| (*name, text as &mut dyn BufRead)));
    read_files(&mut sources, reading, &ReadOptions::default()).expect("a history")
}

/// The verdict, or the first reason of an unknown one after a question mark. It is the same once the history is stored.
fn result(history: &History, options: &str) -> String {
    let words = Vec::from_iter(options.split_whitespace().map(str::to_owned));
    let options = Options::default().with_arguments(&words);
    let told = |report: Report| match report.verdict {
        Verdict::Unknown => format!("?{}", report.reasons[0]),
        verdict => verdict.to_string(),
    };
    let mut stored = Vec::new();
    jsonl::write(history, &mut stored).expect("memory");
    let stored = read(&[("h", str::from_utf8(&stored).expect("text"))], &Reading::default());
    let own = told(check(history, &options));
    assert_eq!(told(check(&stored, &options)), own);
    own
}

fn of_file(text: &str, options: &str) -> String {
    result(&read(&[("h", text)], &Reading::default()), options)
}

fn lines(rows: impl IntoIterator<Item = Value>) -> String {
    rows.into_iter().map(|row| format!("{row}\n")).collect()
}

fn as_edn(json: &str) -> String {
    let names = ["index", "time", "process", "type", "f", "value", "error"];
    let text = names.iter().fold(json.to_owned(), |text, name| {
        text.replace(&format!("\"{name}\":"), &format!(":{name} "))
    });
    let words = ["invoke", "ok", "fail", "send", "poll", "write", "read"];
    let text = words
        .iter()
        .fold(text, |text, word| text.replace(&format!("\"{word}\""), &format!(":{word}")));
    text.replace("\":", "\" ")
}

/// Operations one after the other, each with its function, its outcome, its two values and how many milliseconds it takes.
fn timed(operations: &[(&str, Value, [Value; 2], i64)], time: impl Fn(i64) -> Value) -> String {
    let (mut rows, mut now) = (Vec::new(), 0);
    for (process, (f, outcome, values, taken)) in operations.iter().enumerate() {
        for (at, (value, step)) in values.iter().zip([5, *taken]).enumerate() {
            now += step;
            let mut row = json!({"index": rows.len(), "time": time(now), "process": process, "type": "invoke", "f": f, "value": value});
            for (name, value) in outcome.as_object().into_iter().flatten().filter(|_| at == 1) {
                row[name] = value.clone();
            }
            rows.push(row);
        }
    }
    lines(rows)
}

/// Three sends, of which the second takes 90 s, and a poll.
fn outage(time: impl Fn(i64) -> Value) -> String {
    let ok = json!({"type": "ok"});
    let send = |n: i64, taken| {
        ("send", ok.clone(), [json!([["send", "t-0", n]]), json!([["send", "t-0", [n, n]]])], taken)
    };
    let polled = [json!([["poll"]]), json!([["poll", {"t-0": [[0, 0], [1, 1], [2, 2]]}]])];
    timed(&[send(0, 5), send(1, 90_000), send(2, 5), ("poll", ok.clone(), polled, 5)], time)
}

#[test]
fn unix_times_show_their_unit_in_every_format() {
    const BEGIN_MS: i64 = 1_790_000_000_000;
    let clocks: [fn(i64) -> Value; 5] = [
        |ms| json!((BEGIN_MS + ms) / 1000),
        |ms| json!(BEGIN_MS + ms),
        |ms| json!((BEGIN_MS + ms) * 1000),
        |ms| json!((BEGIN_MS + ms) * 1_000_000),
        |ms| json!(ms * 1_000_000),
    ];
    for clock in clocks {
        let json = outage(clock);
        for text in [as_edn(&json), format!("{HEADER}{json}"), json] {
            assert_eq!(of_file(&text, "--budget=gap_ms=2000"), "invalid", "{text}");
            assert_eq!(of_file(&text, "--budget=gap_ms=100000"), "valid", "{text}");
        }
    }
    let fractions = outage(|ms| json!(format!("{}.5", BEGIN_MS + ms).parse::<f64>().unwrap()));
    assert_eq!(of_file(&fractions, "--budget=gap_ms=2000"), "invalid");
}

#[test]
fn any_other_unit_is_asked_for_where_it_decides() {
    let uptime = |ms: i64| json!(1_790_000_000_000_000 + ms * 20_000);
    for text in [
        outage(|ms| json!(ms)),
        as_edn(&outage(|ms| json!(ms))),
        outage(|ms| json!(ms * 1000)),
        outage(uptime),
    ] {
        assert_eq!(of_file(&text, ""), "valid", "{text}");
        assert_eq!(of_file(&text, "--budget=gap_ms=2000"), "?time-unit-unknown", "{text}");
    }
    let unix = outage(|ms| json!(1_790_000_000_000 + ms));
    for (text, unit, expected) in
        [(&outage(|ms| json!(ms)), "ms", "invalid"), (&unix, "ns", "valid")]
    {
        let reading = Reading { time_unit: unit.parse().ok(), ..Reading::default() };
        assert_eq!(result(&read(&[("h", text)], &reading), "--budget=gap_ms=2000"), expected);
    }
}

#[test]
fn a_history_without_times_keeps_no_budget() {
    assert_eq!(of_file(&outage(|_| json!("noon")), "--budget=gap_ms=2000"), "?missing-times");
}

#[test]
fn a_lease_needs_its_unit() {
    let twice = |field: &str| {
        let acquire = ("acquire", json!({"type": "ok"}), [(); 2].map(|()| json!({field: 2})), 5);
        of_file(&timed(&[acquire.clone(), acquire], |ms| json!(1_790_000_000_000 + ms)), "")
    };
    assert_eq!(["ttl_s", "ttl_milliseconds"].map(twice), ["invalid", "valid"]);
    assert!(twice("ttl").starts_with('?'));
}

#[test]
fn no_violation_rests_on_an_error_of_unknown_meaning() {
    let time = |ms: i64| json!(ms * 1_000_000);
    let failed = |error: &str| json!({"type": "fail", "error": {"code": error}});
    let ok = json!({"type": "ok"});
    let sent = |error: &str, polled: Value| {
        let send = |n: i64| json!([["send", "t-0", n]]);
        let operations = [
            ("send", ok.clone(), [send(1), json!([["send", "t-0", [0, 1]]])], 5),
            ("send", failed(error), [send(2), send(2)], 5),
            ("poll", ok.clone(), [json!([["poll"]]), json!([["poll", {"t-0": polled}]])], 5),
        ];
        timed(&operations, time)
    };
    let (both, strange) = (json!([[0, 1], [1, 2]]), "socket hang up");
    for (error, polled, options, expected) in [
        (strange, &both, "", "?claim-missing"),
        (strange, &both, "--assume=definite-failures", "invalid"),
        ("MESSAGE_TOO_LARGE", &both, "", "invalid"),
        (strange, &json!([[0, 1]]), "", "valid"),
        (strange, &json!([[0, 1], [1, 2], [2, 1]]), "", "invalid"),
    ] {
        let json = sent(error, polled.clone());
        for text in [format!("{HEADER}{json}"), json] {
            assert_eq!(of_file(&text, options), expected, "{options} {text}");
        }
    }
    let written = [
        ("write", failed(strange), [json!(8), json!(8)], 5),
        ("read", ok.clone(), [Value::Null, json!(8)], 5),
    ];
    let json = timed(&written, time);
    assert_eq!(of_file(&json, ""), "?claim-missing");
    assert_eq!(of_file(&as_edn(&json), ""), "invalid", "a test of Jepsen chooses its failures");
}

/// Prints the record at an offset.
type Printer = fn(usize, &str) -> String;

const KCAT: Printer = |at, value| {
    json!({"topic": "t", "partition": 0, "offset": at, "tstype": "create", "payload": value})
        .to_string()
};
const REST: Printer =
    |at, value| json!({"topic": "t", "partition": 0, "offset": at, "value": value}).to_string();
const PRODUCER: Printer = |at, value| {
    json!({"name": "producer_send_success", "topic": "t", "partition": 0, "offset": at, "value": value}).to_string()
};
const FORMATTED: Printer = |at, value| format!("t 0 {at} {value}");
const PLAIN: [Printer; 5] = [
    FORMATTED,
    |at, value| format!("Partition:0\tOffset:{at}\t{value}"),
    |at, value| format!("Topic t [0] at offset {at}: key : {value}"),
    |at, value| {
        format!(
            "INFO got ConsumerRecord(topic = t, partition = 0, offset = {at}, serialized value size = {}, key = null, value = {value})",
            value.len()
        )
    },
    |at, value| {
        format!(
            "ConsumerRecord(topic='t', partition=0, offset={at}, value=b'{}', serialized_value_size={})",
            value.replace('\n', "\\n"),
            value.len()
        )
    },
];

fn printed(printer: Printer, values: &[impl AsRef<str>]) -> String {
    values.iter().enumerate().map(|(at, value)| printer(at, value.as_ref()) + "\n").collect()
}

fn of_files(sent: &str, received: &str) -> String {
    let mut reading = Reading::default();
    reading.roles.extend("s=producer".parse());
    let is_formatted = sent.starts_with("t 0") || received.starts_with("t 0");
    reading.patterns.extend("%t %p %o %s".parse().ok().filter(|_| is_formatted));
    result(&read(&[("s", sent), ("r", received)], &reading), "")
}

#[test]
fn values_of_several_lines_are_compared_whole() {
    let styles: [fn(usize) -> String; 2] = [
        |id| format!("{{\n  \"id\": {id},\n  \"sum\": 1\n}}"),
        |id| format!("Dear customer,\nbill {id} is due"),
    ];
    for (style, changed) in styles.into_iter().flat_map(|style| [(style, 1), (style, 3)]) {
        let sent = [0, 1, 2, 3].map(style);
        let other = [0, 1, 2, 3].map(|at| style(if at == changed { 9 } else { at }));
        for sender in [KCAT, PRODUCER, FORMATTED, PLAIN[2]] {
            for reader in PLAIN.into_iter().chain([KCAT, REST]) {
                let [sent, same, other] =
                    [printed(sender, &sent), printed(reader, &sent), printed(reader, &other)];
                assert_eq!(of_files(&sent, &same), "valid", "{sent}{same}");
                let result = of_files(&sent, &other);
                let are_delimited = sent.starts_with('{') && other.starts_with('{');
                assert!(
                    result == "invalid" || (!are_delimited && result.starts_with("?values-")),
                    "{result}\n{sent}{other}"
                );
            }
        }
    }
}

#[test]
fn only_plain_text_may_lose_the_end_of_a_value() {
    let sent = printed(KCAT, &["a", "b ", "c"]);
    assert_eq!(of_files(&sent, &printed(KCAT, &["a", "b", "c"])), "invalid");
    assert_eq!(of_files(&sent, &(printed(PLAIN[1], &["a", "b", "c"]) + "^C\n")), "valid");
    let first_lines = printed(PLAIN[1], &["a", "b", "c"]);
    assert_eq!(
        of_files(&printed(KCAT, &["a", "b\n2", "c"]), &first_lines),
        "?values-not-delimited"
    );
}

#[test]
fn no_column_and_no_byte_of_a_value_is_left_out() {
    let [sent, other] = ["a\tb\tc\td", "x\tb\tc\td"].map(|one| printed(PLAIN[1], &["e", one, "f"]));
    assert_eq!(of_files(&sent, &sent), "valid");
    assert_eq!(of_files(&sent, &other), "?values-not-delimited");
    let binary = |byte: u8| {
        let text = printed(KCAT, &["a", "#"]);
        Vec::from_iter(text.bytes().map(|own| if own == b'#' { byte } else { own }))
    };
    for (byte, expected) in [(0x80, "valid"), (0x81, "invalid")] {
        let mut reading = Reading::default();
        reading.roles.extend("s=producer".parse());
        let (sent, received) = (binary(0x80), binary(byte));
        let history = read_files(
            &mut [("s", &mut &sent[..]), ("r", &mut &received[..])],
            &reading,
            &ReadOptions::default(),
        );
        assert_eq!(result(&history.unwrap(), ""), expected);
    }
}

#[test]
fn readers_that_agree_nowhere_are_asked_about() {
    let (plain, encoded) = (["a", "b", "c"], printed(REST, &["YQ==", "Yg==", "Yw=="]));
    let (sent, kcat) = (printed(PRODUCER, &plain), printed(KCAT, &plain));
    let other = printed(KCAT, &["x", "y", "z"]);
    for files in [
        [("a", &*encoded), ("b", &kcat)],
        [("a", &sent), ("b", &encoded)],
        [("a", &kcat), ("b", &other)],
    ] {
        assert_eq!(result(&read(&files, &Reading::default()), ""), "?values-differ", "{files:?}");
    }
    assert_eq!(of_files(&sent, &printed(REST, &["a", "x", "c"])), "invalid");
    assert_eq!(of_files(&sent, &other), "invalid");
}

#[test]
fn one_format_string_prints_one_record_alike() {
    for (pattern, key) in [("%t %p %o %s", ""), ("%t %p %o %k %s", "k ")] {
        let mut reading = Reading::default();
        reading.patterns.extend(pattern.parse());
        let text = format!("t 0 0 {key}a\nt 0 1 {key}b\nt 0 1 {key}c\n");
        assert_eq!(result(&read(&[("r", &text)], &reading), ""), "invalid", "{pattern}");
    }
}

fn of_sides(sent: &str, received: &str, reading: &Reading, options: &str) -> String {
    let (mut sent, mut received) = (sent.as_bytes(), received.as_bytes());
    let history = read_sides(
        [(&mut [("s", &mut sent)], &Id::Usual), (&mut [("r", &mut received)], &Id::Usual)],
        None,
        reading,
        &ReadOptions::default(),
    );
    history.map_or_else(|_| "refused".into(), |history| result(&history, options))
}

#[test]
fn records_that_nobody_sent_need_other_writers() {
    let (sent, more, usual) = ("a1\na2\n", "a1\na2\na3\n", Reading::default());
    assert_eq!(of_sides(sent, more, &usual, ""), "?received-but-not-sent");
    assert_eq!(of_sides(sent, more, &usual, "--assume=no-all-producers"), "valid");
    assert_eq!(of_sides(sent, "a1\na1\na2\na3\n", &usual, ""), "invalid");
}

#[test]
fn two_sides_are_compared_by_whole_values() {
    let bills = |ids: [u8; 3]| ids.map(|id| format!("Dear customer,\nbill {id} is due"));
    let keyed: Printer = |at, value| format!("k{at}:{value}");
    for (printer, pattern) in
        [(keyed, Some("%k:%s")), (FORMATTED, Some("%t %p %o %s")), (PLAIN[2], None), (KCAT, None)]
    {
        let mut reading = Reading::default();
        reading.patterns.extend(pattern.and_then(|pattern| pattern.parse().ok()));
        let [sent, other] = [[1, 2, 3], [1, 9, 3]].map(|ids| printed(printer, &bills(ids)));
        assert_eq!(of_sides(&sent, &sent, &reading, ""), "valid", "{sent}");
        assert_eq!(of_sides(&sent, &other, &reading, ""), "invalid", "{other}");
    }
}
