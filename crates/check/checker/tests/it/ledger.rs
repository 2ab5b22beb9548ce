//! The ledger and what is said from it, on histories that each differ in what became of a few records.

use crate::support;

use perjury_checker::ledger::{Fates, Tone};
use perjury_checker::{Contract, Report, Verdict};
use perjury_history::{Event, Header, History, HistoryBuilder};
use perjury_render as render;
use serde_json::{Value, json};

/// A history of the partitions of topic `t`, one operation after the other.
struct Run {
    config: Value,
    rows: Vec<Value>,
}

impl Run {
    /// With acks=all and idempotence, unless `settings` say otherwise.
    fn with(settings: Value) -> Run {
        let mut config = json!({"acks": "all", "idempotence": true, "sub_via": ["assign"], "replication_factor": 3,
            "min_insync_replicas": 2, "unclean_leader_election": false});
        config
            .as_object_mut()
            .expect("an object")
            .extend(settings.as_object().expect("an object").clone());
        Run { config, rows: Vec::new() }
    }

    fn new() -> Run {
        Run::with(json!({}))
    }

    fn op(mut self, process: u32, f: &str, (asked, answer): (Value, Value), more: &Value) -> Run {
        for (kind, value) in [("invoke", asked), ("ok", answer)] {
            let mut row = json!({"process": process, "type": kind, "f": f, "value": value});
            row.as_object_mut().expect("an object").extend(
                more.as_object().into_iter().flatten().map(|(k, v)| (k.clone(), v.clone())),
            );
            self.rows.push(row);
        }
        self
    }

    fn send_as(self, key: &str, (offset, value): (Value, Value), more: &Value) -> Run {
        self.op(
            0,
            "send",
            (json!([["send", key, value]]), json!([["send", key, [offset, value]]])),
            more,
        )
    }

    /// Acknowledges each value at its offset of `t-0`.
    fn send(self, records: &[(i64, i64)]) -> Run {
        records.iter().fold(self, |run, (at, value)| {
            run.send_as("t-0", (json!(at), json!(value)), &Value::Null)
        })
    }

    /// A new consumer reads these records of a partition from its beginning.
    fn read_of(self, key: &str, records: Value) -> Run {
        let process = u32::try_from(self.rows.len()).expect("few rows") + 1;
        self.op(
            process,
            "assign",
            (json!([key]), json!([key])),
            &json!({"seek_to_beginning": true}),
        )
        .op(
            process,
            "poll",
            (json!([["poll"]]), json!([["poll", {key: records}]])),
            &Value::Null,
        )
    }

    fn read(self, records: &[(i64, i64)]) -> Run {
        self.read_of("t-0", json!(records))
    }

    fn mark(mut self, value: Value) -> Run {
        self.rows.push(
            json!({"process": "nemesis", "type": "info", "f": "final-reads", "value": value}),
        );
        self
    }

    /// The final read returns these records, and gets to `reached` of a log that ends at `target`.
    fn finally_to(self, records: &[(i64, i64)], (reached, target): (i64, i64)) -> Run {
        let end = json!({"phase": "end", "completed": reached >= target, "targets": {"t-0": target}, "reached": {"t-0": reached}});
        self.mark(json!({"phase": "begin"})).read(records).mark(end)
    }

    fn finally(self, records: &[(i64, i64)]) -> Run {
        let end = records.last().expect("a record").0 + 1;
        self.finally_to(records, (end, end))
    }

    fn history(&self) -> History {
        let header = Header {
            config: serde_json::from_value(self.config.clone()).expect("a configuration"),
            ..Header::default()
        };
        let mut builder = HistoryBuilder::new(header);
        for (index, row) in self.rows.iter().enumerate() {
            let mut row = row.clone();
            (row["index"], row["time"]) = (json!(index), json!(index * 10_000_000));
            builder.push(&serde_json::from_value::<Event>(row).expect("an event"));
        }
        builder.finish()
    }

    fn report(&self) -> Report {
        support::judge(&self.history())
    }
}

#[test]
fn the_answer_denies_no_duplicate_that_an_incomplete_final_read_keeps_out_of_the_ledger() {
    for settings in [json!({}), json!({"idempotence": false})] {
        let run = Run::with(settings).send(&[(0, 1), (1, 2)]).read(&[(0, 1), (1, 2), (2, 2)]);
        let report = run.finally_to(&[(0, 1)], (1, 3)).report();
        assert_eq!(report.anomalies["duplicate"].count, 1);
        assert_eq!(report.ledger.unwrap().fates.duplicated, 0);
        let said = report.answer.unwrap().records;
        assert!(
            said.starts_with(
                "No loss was found among 2 acknowledged records. 1 record was seen at several"
            ),
            "{said}"
        );
    }
}

/// Present, lost, removed and undetermined.
fn states(report: &Report) -> [u64; 4] {
    let Fates { present, lost, removed, undetermined, .. } = fates(report);
    [present, lost, removed, undetermined]
}

fn fates(report: &Report) -> Fates {
    report.ledger.as_ref().expect("a ledger").fates
}

/// Values 2 and 3 are acknowledged, `read` of the records are polled, and then other records take their offsets.
fn overwritten(run: Run, read: usize) -> Run {
    let first = [(0, 1), (1, 2), (2, 3)];
    run.send(&first).read(&first[..read]).send(&[(1, 4), (2, 5)])
}

const AFTERWARDS: [(i64, i64); 3] = [(0, 1), (1, 4), (2, 5)];

#[test]
fn a_record_that_was_polled_before_it_vanished_is_lost() {
    let run = overwritten(Run::new(), 2).finally(&AFTERWARDS);
    let report = run.report();
    assert_eq!((states(&report), fates(&report).lost_after_read), ([3, 2, 0, 0], 1));
    assert_eq!(report.ledger.as_ref().unwrap().partitions[0].offsets.lost.ranges, [[1, 2]]);
    assert!(
        report.headline.starts_with("INVALID · 2 acknowledged records lost on t-0 (offsets 1–2) ·"),
        "{}",
        report.headline
    );
    assert!(!report.headline.contains("also"), "{}", report.headline);
    assert_eq!((report.counts.keys[0].lost, report.confidence.as_ref().unwrap().lost), (2, 2));
    let answer = report.answer.as_ref().unwrap();
    assert!(answer.records.contains("already received 1 of them"), "{}", answer.records);
    assert_eq!((answer.tone, &answer.remedy), (Tone::Bad, &None));
    assert!(
        !report.anomalies.contains_key("unseen"),
        "a lost record is not one that is yet to be read"
    );

    let jepsen = support::under(&run.history(), Contract::Jepsen);
    assert_eq!(jepsen.ledger, report.ledger);
    assert_eq!((jepsen.anomalies["lost-write"].count, jepsen.anomalies["unseen"].count), (1, 1));
}

#[test]
fn without_a_final_read_the_last_look_at_an_offset_counts() {
    let report = overwritten(Run::new(), 3).read(&AFTERWARDS).send(&[(3, 6)]).report();
    assert_eq!((states(&report), fates(&report).lost_after_read), ([3, 2, 0, 1], 2));
    let intact = Run::new().send(&AFTERWARDS).read(&AFTERWARDS).report();
    assert!(intact.answer.unwrap().records.contains("not read back at the end"));
}

#[test]
fn loss_that_the_configuration_allows_is_still_loss() {
    let weak = || Run::with(json!({"acks": "1", "idempotence": false}));
    let mut report = overwritten(weak(), 1).finally(&AFTERWARDS).report();
    assert!(
        report
            .headline
            .starts_with("VALID, WITH LOSS · 2 acknowledged records lost, which acks=1 allows ·"),
        "{}",
        report.headline
    );
    let answer = report.answer.clone().unwrap();
    assert_eq!((report.verdict, answer.tone), (Verdict::Valid, Tone::Warning));
    assert!(answer.remedy.unwrap().starts_with("With acks=all,"));

    report.add_reason("interrupted", "The run was interrupted");
    assert_eq!(report.headline, "UNKNOWN · 2 acknowledged records lost · The run was interrupted");

    // No setting of the producer lets a record vanish that consumers have received.
    let report = overwritten(weak(), 2).finally(&AFTERWARDS).report();
    assert!(
        report.answer.as_ref().unwrap().records.contains("of which acks=1 allows 1."),
        "{:?}",
        report.answer
    );
    assert!(!render::text(&report).contains("legal under acks"), "{}", render::text(&report));
}

#[test]
fn what_the_final_read_did_not_reach_is_undetermined() {
    let all = [(0, 1), (1, 2), (2, 3), (3, 4)];
    let report = Run::new().send(&all).read(&all).finally_to(&[(0, 1), (2, 3)], (3, 4)).report();
    assert_eq!(states(&report), [2, 1, 0, 1]);
    let report = Run::new().send(&all).finally_to(&all[..2], (2, 4)).report();
    assert_eq!(states(&report), [2, 0, 0, 2]);
    assert_eq!(report.confidence.unwrap().per_kill, None);
    // Its position counts, except where Perjury's recorder may only have run out of records.
    assert_eq!(states(&Run::new().send(&all).finally_to(&all[..2], (3, 4)).report()), [2, 1, 0, 1]);
    let mut history = Run::new().send(&all).finally_to(&all[..2], (4, 4)).history();
    assert_eq!(states(&support::judge(&history)), [2, 2, 0, 0]);
    history.header.versions.insert("perjury".into(), json!("0.3.0"));
    assert_eq!(states(&support::judge(&history)), [2, 0, 0, 2]);
}

#[test]
fn retention_compaction_and_deletion_remove_records_and_nothing_else_does() {
    let all = [(0, 1), (1, 2), (2, 3)];
    let cut = |run: Run| run.finally(&all[2..]).report();
    assert_eq!(states(&cut(Run::new().send(&all).read(&all))), [1, 2, 0, 0]);

    let expired = cut(Run::with(json!({"retention_ms": 10})).send(&all).read(&all));
    assert_eq!((states(&expired), expired.answer.unwrap().tone), ([1, 0, 2, 0], Tone::Good));
    assert!(expired.anomalies.values().all(|anomaly| anomaly.harmless));

    let below_1 = (json!({"t-0": 1}), json!({"t-0": 1}));
    assert_eq!(
        states(&cut(Run::new().send(&all).op(0, "delete-records", below_1, &Value::Null))),
        [1, 1, 1, 0]
    );

    let keyed = all.iter().zip(["a", "b", "a"]).fold(
        Run::with(json!({"compacted": true})),
        |run, ((at, value), key)| {
            run.send_as("t-0", (json!(at), json!(value)), &json!({"record_key": key}))
        },
    );
    assert_eq!(states(&cut(keyed)), [1, 1, 1, 0]);

    let topic = (json!({"topic": "t"}), json!({"topic": "t"}));
    assert_eq!(
        states(
            &Run::new().send(&all).read(&all).op(0, "delete-topic", topic, &Value::Null).report()
        ),
        [0, 0, 3, 0]
    );

    // A later request does not excuse what was gone before.
    let below_2 = (json!({"t-0": 2}), json!({"t-0": 2}));
    let late = Run::new().send(&all).read(&all[1..]).op(0, "delete-records", below_2, &Value::Null);
    assert_eq!(states(&cut(late)), [1, 1, 1, 0]);
}

#[test]
fn a_duplicate_is_a_present_record_with_a_second_copy_at_the_end() {
    let twice = [(0, 1), (1, 1), (2, 2)];
    let plain = Run::with(json!({"idempotence": false})).send(&twice[1..]).finally(&twice).report();
    assert_eq!((states(&plain), fates(&plain).duplicated), ([2, 0, 0, 0], 1));
    assert_eq!(plain.ledger.unwrap().partitions[0].offsets.duplicated.ranges, [[0, 1]]);
    let answer = plain.answer.unwrap();
    assert_eq!(answer.tone, Tone::Warning);
    assert!(answer.remedy.unwrap().contains("enable.idempotence=true"));

    let once =
        Run::new().send(&twice[1..]).read(&twice).finally(&[(0, 7), (1, 1), (2, 2)]).report();
    assert_eq!(fates(&once).duplicated, 0);

    let broken = Run::new().send(&twice[1..]).finally(&twice).report();
    assert_eq!(Vec::from_iter(broken.anomalies.keys()), ["duplicate"]);
}

#[test]
fn each_send_of_a_repeated_value_is_a_record() {
    let all = [(0, 7), (1, 7), (2, 7), (3, 8)];
    let report = Run::new().send(&all).finally(&[(0, 7), (2, 7), (3, 8)]).report();
    assert_eq!((states(&report), fates(&report).duplicated), ([3, 1, 0, 0], 0));
}

#[test]
fn a_record_without_an_offset_is_lost_if_the_whole_log_lacks_it() {
    let sent = || {
        (1..=3).fold(Run::with(json!({"acks": "0", "idempotence": false})), |run, value| {
            run.send_as("t-0", (Value::Null, json!(value)), &Value::Null)
        })
    };
    assert_eq!(states(&sent().finally(&[(0, 1), (1, 3)]).report()), [2, 1, 0, 0]);
    assert_eq!(states(&sent().finally_to(&[(0, 1)], (1, 2)).report()), [1, 0, 0, 2]);
}

#[test]
fn skipping_what_compaction_removed_is_harmless() {
    let run = [(0, "a"), (1, "b"), (2, "b")]
        .iter()
        .fold(Run::with(json!({"compacted": true})), |run, (at, key)| {
            run.send_as("t-0", (json!(at), json!(at)), &json!({"record_key": key}))
        });
    let report = run.finally(&[(0, 0), (2, 2)]).report();
    assert!(report.anomalies["int-poll-skip"].harmless);
    assert!(!render::text(&report).contains("Anomalies"), "{}", render::text(&report));
}

#[test]
fn a_place_is_that_of_all_cases_and_not_of_the_examples() {
    let shown =
        |first: i64, last: i64| json!((0..last).map(|at| [at, first + at]).collect::<Vec<_>>());
    let run = Run::new().read_of("t-0", shown(0, 100)).read_of("t-0", shown(1_000, 100));
    let report = run.read_of("t-1", shown(0, 79)).read_of("t-1", shown(1_000, 79)).report();
    let places = &report.anomalies["inconsistent-offsets"].places;
    let places: Vec<_> =
        places.iter().map(|p| (p.key.as_str(), p.count, p.offsets.ranges.clone())).collect();
    assert_eq!(places, [("t-0", 100, vec![[0, 99]]), ("t-1", 79, vec![[0, 78]])]);
    assert!(
        report.headline.contains("179 offsets") && report.headline.contains(" on 2 partitions"),
        "{}",
        report.headline
    );
}

#[test]
fn a_torn_transaction_is_held_against_atomicity() {
    let run = Run::with(json!({"transactional": true, "isolation_level": "read_committed"}));
    let sends = (
        json!([["send", "t-0", 1], ["send", "t-1", 2]]),
        json!([["send", "t-0", [0, 1]], ["send", "t-1", [0, 2]]]),
    );
    let report = run
        .op(0, "txn", sends, &Value::Null)
        .send(&[(2, 3)])
        .read_of("t-1", json!([[0, 2]]))
        .finally(&[(2, 3)])
        .report();
    assert!(report.anomalies["torn-transaction"].rule.starts_with("A transaction is atomic"));
    assert!(!render::text(&report).contains("acks=1"), "{}", render::text(&report));
}

#[test]
fn a_long_value_is_shortened_in_sentences() {
    let long = |letter: &str| json!(letter.repeat(100_000));
    let run = Run::new()
        .send_as("t-0", (json!(0), long("a")), &Value::Null)
        .read_of("t-0", json!([[0, long("b")]]));
    let (history, report) = (run.history(), run.report());
    assert_eq!(report.verdict, Verdict::Invalid);
    for text in [render::text(&report), perjury_render::explain(&report, &history)] {
        assert!(text.len() < 10_000 && text.contains("(100,000"), "{text:.2000}");
    }
}

#[test]
fn in_the_whole_corpus_every_record_has_one_fate_and_no_proved_loss_is_missing() {
    for case in support::corpus() {
        let report = case.judged().1;
        let Some(ledger) = &report.ledger else { continue };
        assert_eq!(states(&report).iter().sum::<u64>(), ledger.fates.acknowledged, "{}", case.name);
        assert!(ledger.fates.acknowledged >= report.counts.acknowledged, "{}", case.name);
        let tail = report.anomalies.get("lost-tail").map_or(0, |anomaly| anomaly.violations);
        assert!(ledger.fates.lost >= tail, "{}", case.name);
    }
}

#[test]
fn of_two_sends_of_one_value_at_one_offset_the_weak_one_is_lost_and_was_not_read() {
    let (weak, record) = (json!({"acks": "1"}), || (json!(0), json!(7)));
    for (first, second) in [(&weak, &Value::Null), (&Value::Null, &weak)] {
        let run = Run::new().send_as("t-0", record(), first).send_as("t-0", record(), second);
        let report = run.finally(&[(0, 7)]).report();
        assert_eq!((states(&report), fates(&report).lost_after_read), ([1, 1, 0, 0], 0));
        assert!(report.headline.contains("lost, which acks=1 allows"), "{}", report.headline);
    }
}

#[test]
fn a_record_that_the_final_read_sought_past_is_undetermined() {
    let all = [(0, 1), (1, 2), (2, 3)];
    let poll = |run: Run, at: usize| {
        run.op(5, "poll", (json!([["poll"]]), json!([["poll", {"t-0": [all[at]]}]])), &Value::Null)
    };
    let both = |value: Value| (value.clone(), value);
    let run = Run::new().send(&all).read(&all).mark(json!({"phase": "begin"}));
    let run = run.op(5, "assign", both(json!(["t-0"])), &json!({"seek_to_beginning": true}));
    // The final read seeks past a record, so no rule can prove that it is gone.
    let run = poll(poll(run, 0).op(5, "seek", both(json!({"t-0": 2})), &Value::Null), 2);
    let end =
        json!({"phase": "end", "completed": true, "targets": {"t-0": 3}, "reached": {"t-0": 3}});
    let report = run.mark(end).report();
    assert_eq!(states(&report), [2, 0, 0, 1]);
    assert_eq!(
        (report.verdict, report.reasons),
        (Verdict::Unknown, vec!["final-read-incomplete".into()])
    );
}
