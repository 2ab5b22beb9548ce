//! A partition's verdict depends neither on other partitions nor on the size of the history.
//!
//! With `PERJURY_ALL_CASES`, which `cargo xtask test --full` sets, the large histories have a million events.

use crate::support;
use perjury_checker::{Judgement, Options, Report, Verdict, check};
use perjury_history::{ReadOptions, jsonl};
use perjury_report::promise::{Lack, Promise, PromiseResult};
use serde_json::Value;
use std::fmt::Write;
use std::ops::Range;

const IMPOSSIBLE: &str = "impossible-answer";
const NO_OFFSET_LEFT: &str = "impossible-answer/no-offset-left-for-a-record";
const ONLY_THE_RULES: &str = "Only the rules checked";

/// What a history lacks if its clients did too little. Traffic on other partitions rightly supplies that.
const TOO_LITTLE: [&str; 6] = [
    "empty-history",
    "no-successful-send",
    "no-successful-read",
    "nothing-tested",
    "too-few-ok-during-faults",
    "workload-not-exercised",
];

fn is_full() -> bool {
    std::env::var_os("PERJURY_ALL_CASES").is_some()
}

/// The text of a history, while it is written.
struct Rows {
    text: String,
    index: usize,
    /// The time of the last row that was copied, as a field. Added rows have it too, so that no duration changes.
    time: String,
}

impl Rows {
    fn new(header: &Value) -> Self {
        Rows { text: format!("{header}\n"), index: 0, time: String::new() }
    }

    fn at_time_of(&mut self, row: &Value) {
        self.time = row.get("time").map(|time| format!(r#""time":{time},"#)).unwrap_or_default();
    }

    fn copy(&mut self, rows: &[Value]) {
        for mut row in rows.iter().cloned() {
            self.at_time_of(&row);
            row["index"] = self.index.into();
            writeln!(self.text, "{row}").expect("a string");
            self.index += 1;
        }
    }

    /// An operation that ends in this way. `more` has further fields of both rows.
    fn operation(
        &mut self,
        process: u32,
        (f, end): (&str, &str),
        [asked, told]: [&str; 2],
        more: &str,
    ) {
        for (kind, value) in [("invoke", asked), (end, told)] {
            let Rows { text, index, time } = self;
            let head = format!(r#""index":{index},{time}"process":{process},"type":"{kind}""#);
            writeln!(text, r#"{{{head},"f":"{f}","value":{value}{more}}}"#).expect("a string");
            *index += 1;
        }
    }

    fn send(&mut self, key: &str, value: usize, offset: Option<usize>) {
        let offset = offset.map_or("null".into(), |offset| offset.to_string());
        let (asked, told) = (
            format!(r#"[["send","{key}",{value}]]"#),
            format!(r#"[["send","{key}",[{offset},{value}]]]"#),
        );
        self.operation(90_000, ("send", "ok"), [&asked, &told], "");
    }

    /// Sends records whose values are their offsets.
    fn send_all(&mut self, key: &str, offsets: Range<usize>) {
        offsets.for_each(|offset| self.send(key, offset, Some(offset)));
    }

    /// A consumer reads a partition from its beginning, and finds such records at these offsets.
    fn read(&mut self, process: u32, key: &str, offsets: impl Iterator<Item = usize>) {
        let keys = format!(r#"["{key}"]"#);
        self.operation(process, ("assign", "ok"), [&keys, &keys], r#","seek_to_beginning":true"#);
        for records in Vec::from_iter(offsets.map(|at| format!("[{at},{at}]"))).chunks(500) {
            let told = format!(r#"[["poll",{{"{key}":[{}]}}]]"#, records.join(","));
            self.operation(process, ("poll", "ok"), [r#"[["poll"]]"#, &told], "");
        }
    }

    /// Correct traffic on so many other partitions with so many records each. Their consumers fail and crash now and then.
    fn others(&mut self, topic: &str, (partitions, records): (u32, usize)) {
        for partition in 0..partitions {
            let (key, process) = (format!("{topic}-{}", 1_000 + partition), 90_001 + partition / 4);
            self.send_all(&key, 0..records);
            self.read(process, &key, 0..records);
            match partition % 4 {
                1 => self.operation(process, ("poll", "fail"), [r#"[["poll"]]"#; 2], ""),
                3 => self.operation(process, ("crash", "info"), ["null"; 2], ""),
                _ => {}
            }
        }
    }

    fn checked(&self, options: &Options) -> Report {
        check(
            &jsonl::read(self.text.as_bytes(), "h", &ReadOptions::default()).expect("a history"),
            options,
        )
    }
}

/// The Kafka histories of the corpus that are whole and in Perjury's format: each with its name, header and rows.
fn corpus() -> impl Iterator<Item = (String, Value, Vec<Value>)> {
    support::corpus().into_iter().filter_map(|case| {
        let text = std::fs::read_to_string(&case.path).ok()?;
        let mut rows: Vec<Value> = text.lines().map(str::parse).collect::<Result<_, _>>().ok()?;
        let is_whole = rows.first()?["perjury"] == "history" && rows.get(1)?["index"] == 0;
        let is_kafka = rows.iter().any(|row| row["f"] == "send" || row["f"] == "poll");
        (is_whole && is_kafka).then(|| (case.name, rows.remove(0), rows))
    })
}

/// The violations with their counts, their findings with their causes, and the lost records.
fn judged(report: &Report) -> Vec<String> {
    let findings = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
    let findings = findings.map(|one| format!("finding {}: {}", one.signature, one.count));
    let anomalies = report.violations().map(|(name, one)| format!("{name}: {}", one.violations));
    let lost = report.ledger.iter().map(|ledger| format!("lost: {}", ledger.fates.lost));
    anomalies.chain(findings).chain(lost).collect()
}

/// What traffic of this size on this topic changes, if it comes before the row `at`.
fn changed(
    (header, rows): (&Value, &[Value]),
    topic: &str,
    at: usize,
    size: (u32, usize),
) -> Option<String> {
    let [before, after] = [(0, 0), size].map(|size| {
        let mut all = Rows::new(header);
        all.at_time_of(&rows[0]);
        all.copy(&rows[..at]);
        all.others(topic, size);
        all.copy(&rows[at..]);
        all.checked(&Options::default())
    });
    let did_too_little = before.reasons.iter().any(|reason| TOO_LITTLE.contains(&reason.as_str()));
    // The history's own final read knows nothing of the other partitions.
    let is_unread = before.verdict == Verdict::Valid && after.reasons == ["final-read-incomplete"];
    let is_same = judged(&before) == judged(&after)
        && (before.verdict == after.verdict || did_too_little || is_unread);
    let [before, after] =
        [before, after].map(|one| format!("{} {:?} {:?}", one.verdict, one.reasons, judged(&one)));
    (!is_same).then(|| format!("{size:?} on {topic} before row {at}:\n  {before}\n  {after}"))
}

/// The topic of the first partition that a history sends to. Other topics may have other settings.
fn own_topic(rows: &[Value]) -> &str {
    let key = rows.iter().find_map(|row| row["value"][0][1].as_str());
    key.and_then(|key| key.rsplit_once('-')).map_or("other", |(topic, _)| topic)
}

#[test]
fn correct_traffic_on_other_partitions_changes_nothing_in_the_corpus() {
    let (mut tried, mut wrong) = (0, Vec::new());
    for (number, (name, header, rows)) in corpus().enumerate() {
        // No traffic is correct on a cluster that loses its topics.
        if rows.iter().any(|row| row["f"] == "topic-lost") {
            continue;
        }
        // Traffic after the final read has begun would be part of it, and a recorder reads segments only after its clients have ended.
        let last =
            rows.iter().rposition(|row| row["process"].is_number()).map_or(0, |last| last + 1);
        let end = rows[..last].iter().position(|row| row["f"] == "final-reads").unwrap_or(last);
        let places = [("other", 0), (own_topic(&rows), end / 2), ("other", end)];
        for (topic, at) in
            places.into_iter().cycle().skip(number).take(if is_full() { 3 } else { 1 })
        {
            wrong.extend(
                changed((&header, &rows[..]), topic, at, (5, 3))
                    .map(|how| format!("{name}, {how}")),
            );
            tried += 1;
        }
    }
    assert!(wrong.is_empty() && tried > 300, "of {tried}:\n{}", wrong.join("\n"));
}

#[test]
fn much_correct_traffic_on_other_partitions_changes_nothing() {
    let sizes = if is_full() { [(100, 5_100), (125_000, 2)] } else { [(100, 51), (4_000, 2)] };
    let folders = [NO_OFFSET_LEFT, "lost-write/", "duplicate/", "commit-regression/"];
    for folder in &folders[..if is_full() { 4 } else { 2 }] {
        let (name, header, rows) =
            corpus().find(|(name, ..)| name.starts_with(folder)).expect(folder);
        for size in sizes {
            assert_eq!(changed((&header, &rows[..]), "other", 0, size), None, "{name}");
        }
    }
}

/// A partition with so many records. From offset `at` on, three are acknowledged without offsets, and two of them have one value. A
/// consumer finds the first and the last, and also the second if the partition `is_legal`.
fn long_partition(records: usize, at: usize, is_legal: bool) -> Rows {
    let (_, header, first) = corpus().find(|(name, ..)| name == NO_OFFSET_LEFT).expect("the case");
    let mut rows = Rows::new(&header);
    rows.at_time_of(&first[0]);
    rows.send_all("t-0", 0..at);
    for value in [at, at, at + 2] {
        rows.send("t-0", value, None);
    }
    rows.send_all("t-0", at + 3..records);
    rows.read(1, "t-0", (0..records).filter(|offset| is_legal || *offset != at + 1));
    rows.text = rows.text.replace(&format!("[{0},{0}]", at + 1), &format!("[{},{at}]", at + 1));
    rows
}

/// Too little for the search of a whole partition of some thousand records.
fn with_little_memory() -> Options {
    Options { search_bytes: 1 << 19, ..Options::default() }
}

#[test]
fn an_impossible_answer_is_found_anywhere_in_a_long_partition() {
    let records = if is_full() { 500_000 } else { 2_000 };
    for at in [0, records / 2, records - 3] {
        let rows = long_partition(records, at, false);
        for options in [Options::default(), with_little_memory()] {
            let report = rows.checked(&options);
            let found =
                Vec::from_iter(report.violations().map(|(name, one)| (name, one.violations)));
            assert_eq!(found, [(IMPOSSIBLE, 1)], "at {at}, in {} bytes", options.search_bytes);
        }
    }
}

#[test]
fn a_long_partition_is_explained_by_the_replay_or_the_search_or_else_not_tested() {
    let is_named =
        |report: &Report| report.notes.iter().any(|note| note.starts_with(ONLY_THE_RULES));
    let mut rows = long_partition(2_000, 1_000, true);
    let (whole, undecided) =
        (rows.checked(&Options::default()), rows.checked(&with_little_memory()));
    assert_eq!([whole.verdict, undecided.verdict], [Verdict::Valid; 2]);
    assert_eq!([is_named(&whole), is_named(&undecided)], [false, true]);
    assert!(whole.promises[Promise::Durability].is_kept());
    let result = &undecided.promises[Promise::Durability];
    assert!(matches!(result, PromiseResult::NotTested { lack: Lack::Undecided, .. }), "{result:?}");
    // Acknowledgements with offsets leave nothing to search for.
    rows.others("other", (1, 2_000));
    let notes = rows.checked(&with_little_memory()).notes;
    assert!(
        notes.iter().any(|note| note.starts_with(&format!("{ONLY_THE_RULES} t-0:"))),
        "{notes:?}"
    );
}

#[test]
fn the_search_runs_although_the_verdict_waits_for_something_else() {
    let (_, mut header, own) =
        corpus().find(|(name, ..)| name == NO_OFFSET_LEFT).expect("the case");
    // A run without its faults and its final read cannot be valid.
    header["nemesis"] = serde_json::json!(["kill"]);
    let mut rows = Rows::new(&header);
    rows.copy(&own);
    let report = rows.checked(&Options::default());
    assert!(!report.reasons.is_empty(), "{}", report.headline);
    assert!(report.violations().any(|(name, _)| name == IMPOSSIBLE), "{}", report.headline);
}
