//! Streaming: the final report equals the batch report, early findings stay true, and memory is bounded.

use crate::support;
use perjury_checker::report::Example;

use perjury_checker::{Live, LiveOptions, LiveViolation, Options, Report, Stream, Verdict, check};
use perjury_history::{Event, History, HistoryBuilder};
use perjury_sim::{Defect, generate};
use serde_json::{Value, json};
use std::collections::BTreeSet;

fn streamed(history: &History) -> Stream {
    let mut stream = Stream::new(history.header.clone(), Options::default());
    history.events().for_each(|event| stream.push(&event));
    stream
}

/// A live check with this window that is asked at every event.
fn followed(history: &History, window: usize) -> Live {
    let bounds = LiveOptions { window, ..LiveOptions::default() };
    let mut live = Live::new(&history.header, &Options::default(), bounds);
    for event in history.events() {
        live.push(&event);
        assert!(live.status().remembered <= window);
    }
    live
}

fn simulated(seed: u64, defects: Vec<Defect>) -> History {
    let options = perjury_sim::Options {
        operations: 150 + seed % 100,
        defects,
        injections: 1,
        transactional: seed.is_multiple_of(2),
        mops_max: 1 + u32::try_from(seed % 3).expect("small"),
        ..perjury_sim::Options::seeded(seed)
    };
    generate(&options).0
}

/// Whether the final report has this violation: under its name in the same topic-partition, or about the same record under one of the names
/// that it may get later (see the documentation of the module).
fn holds(early: &LiveViolation, report: &Report) -> bool {
    let later = ["duplicate", "inconsistent-offsets", "early-read", "wrong-acknowledged-offset"];
    let is_about_it = |example: &Example| {
        (example.value.is_some() && example.value == early.value)
            || (example.offset.is_some() && example.offset == early.offset)
            || example.ops.iter().any(|op| early.ops.contains(op))
    };
    report.violations().any(|(name, anomaly)| {
        let mut own = anomaly.examples.iter().filter(|e| e.key.as_ref() == Some(&early.key));
        own.any(|example| name == early.anomaly || (later.contains(&name) && is_about_it(example)))
    })
}

#[test]
fn the_corpus_streams_to_the_batch_report_and_nothing_is_taken_back() {
    let mut taken_back = Vec::new();
    for case in support::corpus() {
        let history = support::read(&case.path);
        let stream = streamed(&history);
        let batch = check(&history, &Options::default());
        let end: BTreeSet<String> = batch.violations().map(|(name, _)| name.to_owned()).collect();
        let repeated = batch.reasons.iter().any(|r| r == "values-not-unique");
        let window = if end.is_empty() { 2 } else { 1_000 };
        let live = followed(&history, window);
        for violation in live.violations().iter().chain(stream.violations_so_far()) {
            let known = holds(violation, &batch) || repeated;
            if !known {
                taken_back.push(format!("{}: {violation:?}, at the end {end:?}", case.name));
            }
            assert!(violation.ops.iter().all(|op| *op <= violation.event), "{violation:?}");
        }
        if !history.torn {
            assert_eq!(support::bytes(&stream.finish()), support::bytes(&batch), "{}", case.name);
        }
    }
    assert!(taken_back.is_empty(), "{}", taken_back.join("\n"));
}

#[test]
fn nothing_is_said_of_clean_runs() {
    for seed in 0..12 {
        let history = simulated(seed, Vec::new());
        for window in [16, 10_000] {
            let live = followed(&history, window);
            assert!(live.violations().is_empty(), "seed {seed}: {:?}", live.violations());
        }
    }
}

#[test]
fn defects_that_show_at_once_are_said_at_once() {
    let at_once = [
        (Defect::ReuseOffset, "inconsistent-offsets"),
        (Defect::DuplicateOnRetry, "duplicate"),
        (Defect::AbortedRead, "G1a"),
        (Defect::CorruptRecord, "corrupt-record"),
        (Defect::PhantomRead, "phantom-read"),
        (Defect::SkipInPoll, "int-poll-skip"),
        (Defect::ReReadInPoll, "int-nonmonotonic-poll"),
        (Defect::NonmonotonicSend, "nonmonotonic-send"),
    ];
    for (defect, name) in at_once {
        let mut found = 0;
        for seed in 0..12 {
            let history = simulated(seed, vec![defect]);
            let batch = check(&history, &Options::default());
            if !batch.violations().any(|(n, _)| n == name) {
                continue;
            }
            found += usize::from(streamed(&history).live().counts().contains_key(name));
        }
        assert!(found > 0, "{defect:?} is never said as {name}");
    }
}

#[test]
fn what_is_said_of_defects_holds_at_the_end() {
    for (n, defect) in Defect::ALL.into_iter().enumerate() {
        for seed in 0..2 {
            let history = simulated(seed * 31 + n as u64, vec![defect]);
            // The simulator names keys before they are used; a stream learns of them event by event.
            let events: Vec<_> = history.events().collect();
            let history = support::rebuild(&history, &events);
            let stream = streamed(&history);
            let batch = check(&history, &Options::default());
            let end: BTreeSet<String> =
                batch.violations().map(|(name, _)| name.to_owned()).collect();
            let live =
                followed(&history, if (seed + n as u64).is_multiple_of(2) { 32 } else { 10_000 });
            for violation in live.violations().iter().chain(stream.violations_so_far()) {
                let known = holds(violation, &batch);
                assert!(known, "{defect:?}, seed {seed}: {violation:?}, at the end {end:?}");
            }
            assert_eq!(support::bytes(&stream.finish()), support::bytes(&batch));
        }
    }
}

#[test]
fn a_report_so_far_is_that_of_the_events_so_far() {
    let history = simulated(5, vec![Defect::LoseAcked]);
    let mut stream = Stream::new(history.header.clone(), Options::default());
    let mut so_far = Vec::new();
    for (i, event) in history.events().enumerate() {
        stream.push(&event);
        so_far.push(event);
        if i % 97 == 0 {
            let expected = check(&support::rebuild(&history, &so_far), &Options::default());
            assert_eq!(support::bytes(&stream.report_so_far()), support::bytes(&expected));
        }
    }
}

#[test]
fn lost_records_are_counted_as_passed_over() {
    let history = simulated(3, vec![Defect::LoseAcked]);
    let lost = check(&history, &Options::default()).anomalies["lost-write"].count;
    let status = streamed(&history).live().status();
    assert!(status.passed_over >= lost, "{status:?}, {lost} lost");
    assert!(status.unread >= status.passed_over && status.acknowledged > 0);
}

/// A history of these rows, in which `more` are further fields of the header.
fn written(more: Value, rows: impl IntoIterator<Item = Value>) -> History {
    let mut header = json!({"perjury": "history", "format": "1.0"});
    more.as_object().into_iter().flatten().for_each(|(name, value)| header[name] = value.clone());
    let mut builder = HistoryBuilder::new(serde_json::from_value(header).expect("a header"));
    for (index, mut row) in rows.into_iter().enumerate() {
        (row["index"], row["time"]) = (json!(index), json!(index * 1_000_000));
        builder.push(&serde_json::from_value::<Event>(row).expect("an event"));
    }
    builder.finish()
}

fn row(process: impl Into<Value>, kind: &str, f: &str, value: Value) -> Value {
    json!({"process": process.into(), "type": kind, "f": f, "value": value})
}

fn send(process: u32, key: &str, offset: i64, value: i64) -> Vec<Value> {
    vec![
        row(process, "invoke", "send", json!([["send", key, value]])),
        row(process, "ok", "send", json!([["send", key, [offset, value]]])),
    ]
}

fn poll(process: u32, records: Value) -> Vec<Value> {
    vec![
        row(process, "invoke", "poll", json!([["poll"]])),
        row(process, "ok", "poll", json!([["poll", {"t-0": records}]])),
    ]
}

/// Sends to another topic, which push what came before out of a narrow window.
fn filler(offsets: std::ops::Range<i64>) -> Vec<Value> {
    offsets.flat_map(|offset| send(9, "other-0", offset, offset)).collect()
}

/// Asserts that the rows `late` are a violation by themselves, and none after the rows `early`, even once those are forgotten.
fn stays_excused(header: &Value, early: Vec<Value>, late: Vec<Value>) {
    let bare = written(header.clone(), [filler(0..40), late.clone()].concat());
    assert!(!followed(&bare, 16).violations().is_empty(), "{late:?}");
    let history = written(header.clone(), [early.clone(), filler(0..40), late].concat());
    assert_ne!(check(&history, &Options::default()).verdict, Verdict::Invalid, "{early:?}");
    assert_eq!(followed(&history, 16).violations(), [], "{early:?}");
}

#[test]
fn what_weakens_a_promise_is_not_forgotten() {
    let reused = [send(0, "t-0", 5, 1), send(1, "t-0", 5, 2)].concat();
    let settings = json!({"topic": "t", "values": {"unclean.leader.election.enable": {"value": "true", "source": "dynamic topic config"}}});
    let both =
        |f: &str, value: Value| vec![row(2, "invoke", f, value.clone()), row(2, "info", f, value)];
    for early in [
        vec![row("cluster", "info", "settings", settings)],
        vec![row(
            "nemesis",
            "info",
            "lose-tail",
            json!({"fault": 0, "phase": "injected", "nodes": [1]}),
        )],
        // Without an answer it may take place at any later time.
        both("elect-leaders", json!({"type": "unclean"})),
    ] {
        stays_excused(&json!({}), early, reused.clone());
    }
}

#[test]
fn a_consumer_keeps_its_isolation_level() {
    let config = json!({"transactional": true, "isolation_level": "read_committed"});
    let header = json!({"config": config, "claims": {"unique-values": true}});
    let mut assigned =
        [row(1, "invoke", "assign", json!(["t-0"])), row(1, "ok", "assign", json!(["t-0"]))];
    assigned[0]["isolation_level"] = json!("read_uncommitted");
    let aborted = vec![
        row(0, "invoke", "txn", json!([["send", "t-0", 1]])),
        row(0, "fail", "txn", json!([["send", "t-0", [0, 1]]])),
    ];
    stays_excused(&header, assigned.to_vec(), [aborted, poll(1, json!([[0, 1]]))].concat());
}

#[test]
fn a_forgotten_send_may_have_written_the_other_copy() {
    let unanswered = |kind| row(2, kind, "send", json!([["send", "t-0", 7]]));
    let late = [send(0, "t-0", 1, 7), poll(1, json!([[1, 7], [2, 7]]))].concat();
    assert_eq!(followed(&written(json!({}), late.clone()), 16).counts()["duplicate"], 1);
    let rows = [vec![unanswered("invoke"), unanswered("info")], filler(0..40), late].concat();
    assert_eq!(followed(&written(json!({}), rows), 16).violations(), []);
}

#[test]
fn a_violation_is_reported_once_with_the_numbers_of_the_whole_history() {
    let read = || poll(1, json!([[5, 2]]));
    let mut rows = [filler(0..100), send(0, "t-0", 5, 1), send(0, "t-0", 5, 2)].concat();
    rows.extend([read(), filler(100..110), read(), filler(110..200)].concat());
    let live = followed(&written(json!({}), rows), 32);
    let of_name = live.violations().iter().filter(|v| v.anomaly == "inconsistent-offsets");
    let [found] = of_name.collect::<Vec<_>>()[..] else { panic!("{:?}", live.violations()) };
    assert_eq!((found.event, &found.ops[..]), (203, &[201, 203][..]));
    assert!(
        found.sentence.contains("send 201") && found.sentence.contains("send 203"),
        "{found:?}"
    );
    assert_eq!(live.counts()["inconsistent-offsets"], 1);
}

#[test]
fn a_violation_is_known_with_its_last_event_however_far_back_the_first_is() {
    let reused = send(1, "t-0", 0, 9);
    let skipped = poll(1, json!([[0, 1], [2, 3]]));
    for (last, name) in [(reused, "inconsistent-offsets"), (skipped, "int-poll-skip")] {
        let first = (0..3).flat_map(|offset| send(0, "t-0", offset, offset + 1));
        let history = written(json!({}), first.chain(filler(0..700)).chain(last));
        assert!(followed(&history, 10_000).counts().contains_key(name), "{name}");
    }
}

#[test]
fn a_window_that_has_forgotten_finds_a_duplicate_of_a_unique_value() {
    let rows = [filler(0..40), send(0, "t-0", 1, 7), poll(1, json!([[1, 7], [2, 7]]))].concat();
    let live = followed(&written(json!({"claims": {"unique-values": true}}), rows), 16);
    assert_eq!(live.counts()["duplicate"], 1);
}

#[test]
fn what_one_format_or_a_weak_acknowledgement_leaves_open_hides_no_other_violation() {
    let names = ["too-large-for-a-verifiable-producer", "two-readers-disagree-with-acks-1"];
    let cases = support::corpus();
    for name in names {
        let case = cases.iter().find(|case| case.name.ends_with(name)).unwrap();
        assert_eq!(followed(&support::read(&case.path), 1_000).status().violations, 1, "{name}");
    }
}
