//! What convicts an application, and what does not. The histories are model-labelled, but for the recorded ones.
#![expect(clippy::unwrap_used, reason = "tests")]

use perjury_history::{Event, Header, History, HistoryBuilder};
use perjury_report::catalogue::Rules;
use perjury_report::report::{Report, Verdict};
use serde_json::{Value, json};

fn history(header: Header, rows: impl IntoIterator<Item = Event>) -> History {
    let mut builder = HistoryBuilder::new(header);
    rows.into_iter().for_each(|row| builder.push(&row));
    builder.finish()
}

fn check(history: &History) -> Report {
    perjury_app_checker::check(history, &Rules::default(), 8).unwrap()
}

/// Records 1 to 4 have one key, and 4 comes after the fault. Each stream is a source with its ids.
fn end(streams: &[(usize, &[i64])], committed: i64) -> Value {
    let effects: Vec<Value> =
        streams.iter().map(|(source, ids)| json!({"source": source, "ids": ids})).collect();
    json!({"effects": effects, "committed": {"in-0": committed}})
}

/// Two rehearsals that end like this, and a trial with these further rows.
fn sweep(promises: &[&str], rehearsals: [Value; 2], trial: &[(&str, Value)]) -> Report {
    let application =
        json!({"promises": promises, "inputs": ["in"], "effects": ["topic:out", "topic:dead"]});
    sweep_of(application, rehearsals, trial)
}

/// Rows that name another trial than the third belong to that.
fn sweep_of(application: Value, rehearsals: [Value; 2], trial: &[(&str, Value)]) -> Report {
    let header = Header {
        other: [("application".into(), application)].into_iter().collect(),
        ..Header::default()
    };
    let record = |id: i64| json!({"id": id, "partition": "in-0", "offset": id - 1, "key": "k"});
    let begin = |point: Value| {
        vec![
            ("trial", json!({"point": point, "shortcuts": true})),
            ("fed", json!({"records": ([1, 2, 3].map(record)), "last": false})),
            ("fed", json!({"records": [record(4)], "last": true})),
        ]
    };
    let commit = (
        "commit",
        json!({"life": 1, "group": "g", "offsets": {"in-0": 4}, "transactional": false}),
    );
    let [one, other] =
        rehearsals.map(|end| [begin(Value::Null), vec![commit.clone(), ("ended", end)]].concat());
    let planned = ("planned", json!({"beside": 2, "points": ["kill-after-commit@1"]}));
    let trials = [
        [one, vec![planned]].concat(),
        other,
        [&begin(json!("kill-after-commit@1")), trial].concat(),
    ];
    let rows =
        trials.into_iter().zip(1..).flat_map(|(rows, n)| rows.into_iter().map(move |row| (n, row)));
    let event = |((trial, (f, mut value)), index): ((u32, (&str, Value)), u32)| {
        value.as_object_mut().unwrap().entry("trial").or_insert(trial.into());
        let (process, kind) = if value["life"].is_null() || f == "struck" {
            (json!("nemesis"), "info")
        } else {
            (json!(index), "invoke")
        };
        let row = json!({"index": index, "process": process, "type": kind, "f": f, "value": value});
        serde_json::from_str(&row.to_string()).unwrap()
    };
    check(&history(header, rows.zip(0..).map(event)))
}

fn judged(promises: &[&str], without_faults: &[i64], trial: Value) -> (Verdict, String) {
    let rehearsal = end(&[(0, without_faults)], 4);
    let report = sweep(
        promises,
        [rehearsal.clone(), rehearsal],
        &[("reached", json!({})), ("ended", trial)],
    );
    let found = report.violations().map(|(name, anomaly)| format!("{name} {}", anomaly.count));
    (report.verdict, found.chain(report.reasons.clone()).collect::<Vec<_>>().join(", "))
}

const ALL: &[i64] = &[1, 2, 3, 4];

#[test]
fn each_promise_prohibits_its_own_damage() {
    let damages: [(&[i64], &str, &[&str]); 3] = [
        (&[1, 4], "lost-effect 2", &["at-least-once", "exactly-once"]),
        (&[1, 2, 3, 2, 4], "repeated-effect 1", &["at-most-once", "exactly-once"]),
        (&[1, 3, 2, 4], "reordered-effect 1", &["order"]),
    ];
    for (ids, anomaly, broken) in damages {
        for promise in ["at-least-once", "at-most-once", "exactly-once", "order"] {
            let expected = if broken.contains(&promise) {
                (Verdict::Invalid, anomaly)
            } else {
                (Verdict::Valid, "")
            };
            let (verdict, found) = judged(&[promise], ALL, end(&[(0, ids)], 4));
            assert_eq!((verdict, &*found), expected, "{ids:?} under {promise}");
        }
    }
}

#[test]
fn a_missing_effect_is_lost_only_if_it_cannot_come_any_more() {
    let mut open = end(&[(0, &[1, 3, 4])], 4);
    open["trouble"] = json!({"code": "application-stuck", "message": "A transaction is open."});
    let not_committed = end(&[(0, &[1, 3, 4])], 1);
    let not_worked_on = end(&[(0, &[1, 3])], 4);
    for trial in [open, not_committed, not_worked_on] {
        assert_eq!(
            judged(&["at-least-once"], ALL, trial),
            (Verdict::Unknown, "application-stuck".into())
        );
    }
}

#[test]
fn the_rehearsal_says_how_many_effects_a_record_has() {
    let (twice, promise) = (&[1, 1, 3, 3, 4, 4], &["exactly-once"]);
    assert_eq!(judged(promise, twice, end(&[(0, twice)], 4)).0, Verdict::Valid);
    assert_eq!(judged(promise, twice, end(&[(0, &[1, 3, 3, 4, 4])], 4)).1, "lost-effect 1");
    assert_eq!(
        judged(promise, twice, end(&[(0, &[1, 1, 3, 3, 3, 4, 4])], 4)).1,
        "repeated-effect 1"
    );
    let dead_letter = end(&[(0, &[1, 1, 4, 4]), (1, &[3])], 4);
    assert_eq!(judged(promise, twice, dead_letter).0, Verdict::Valid);
}

#[test]
fn nothing_is_valid_that_was_not_tested() {
    let whole = || end(&[(0, ALL)], 4);
    let (reached, ended) = (("reached", json!({})), ("ended", whole()));
    let reason = |second: Value, trial: &[(&str, Value)]| {
        let report = sweep(&["exactly-once", "order"], [whole(), second], trial);
        assert_eq!(report.verdict, Verdict::Unknown);
        report.reasons.join(", ")
    };
    // The rehearsals commit only after their last records, so this point was the only one at a commit.
    assert_eq!(
        reason(whole(), std::slice::from_ref(&ended)),
        "no-commit-reached, point-not-reached"
    );
    assert_eq!(
        reason(end(&[(0, &[1, 4])], 4), &[reached.clone(), ended.clone()]),
        "rehearsals-differ"
    );
    let unreadable = ("unreadable", json!({"life": 1, "why": "Produce version 99"}));
    assert_eq!(
        reason(whole(), &[reached.clone(), unreadable, ended.clone()]),
        "request-not-understood"
    );
    assert_eq!(
        reason(whole(), &[reached.clone(), ("teleported", json!({})), ended]),
        "unknown-function"
    );
    let spread = ("ended", end(&[(0, &[3, 1]), (0, &[2, 4])], 4));
    assert_eq!(reason(whole(), &[reached, spread]), "effects-without-order");
}

#[test]
fn a_repetition_behind_a_repartition_has_its_cause() {
    let cause = |inner: &str| {
        let produce = |topic: &str| {
            let records = json!({ topic: 3 });
            (
                "produce",
                json!({"life": 1, "records": records, "acks": -1, "idempotent": true, "transactional": false}),
            )
        };
        let trial = [
            produce(inner),
            produce("out"),
            ("reached", json!({})),
            ("struck", json!({"life": 1, "strike": "kill"})),
            ("fetch", json!({"life": 2, "offsets": {"in-0": 3}})),
            ("ended", end(&[(0, &[1, 2, 3, 3, 4])], 4)),
        ];
        let report = sweep(&["exactly-once"], [end(&[(0, ALL)], 4), end(&[(0, ALL)], 4)], &trial);
        report.findings[0].cause.clone()
    };
    assert_eq!((cause("repartition").as_deref(), cause("out")), (Some("no-transaction"), None));
}

fn with(mut end: Value, field: &str, value: impl Into<Value>) -> Value {
    end[field] = value.into();
    end
}

fn summary(report: &Report) -> String {
    let found = report.violations().map(|(name, anomaly)| format!("{name} {}", anomaly.count));
    found.chain(report.reasons.clone()).collect::<Vec<_>>().join(", ")
}

fn application(field: &str, value: Value) -> Value {
    with(
        json!({"promises": ["exactly-once"], "inputs": ["in"], "effects": ["topic:out"]}),
        field,
        value,
    )
}

#[test]
fn results_that_came_later_in_another_trial_withdraw_a_loss() {
    let beside = |late_ms: u64| {
        let rows = [
            ("reached", json!({})),
            ("ended", with(end(&[(0, &[1, 4])], 4), "waited_ms", 30_000)),
            ("trial", json!({"trial": 4, "point": "random@1", "shortcuts": true})),
            ("ended", with(with(end(&[(0, ALL)], 4), "late_ms", late_ms), "trial", 4)),
        ];
        summary(&sweep(&["at-least-once"], [end(&[(0, ALL)], 4), end(&[(0, ALL)], 4)], &rows))
    };
    assert_eq!([beside(12_000), beside(40_000)], ["lost-effect 2", "late-effects"]);
}

#[test]
fn a_fault_that_came_late_convicts_but_does_not_acquit() {
    let late = |ids| judged(&["at-least-once"], ALL, with(end(&[(0, ids)], 4), "stalled_ms", 200));
    assert_eq!(late(ALL), (Verdict::Unknown, "fault-too-late".into()));
    assert_eq!(late(&[1, 4]), (Verdict::Invalid, "lost-effect 2".into()));
}

#[test]
fn contents_are_compared_only_if_every_rehearsal_agrees_on_all_of_them() {
    let of = |checksums: [u32; 4]| {
        with(end(&[], 4), "effects", json!([{"source": 0, "ids": ALL, "checksums": checksums}]))
    };
    let judged = |second, later| {
        let records = ALL
            .iter()
            .map(|id| json!({"id": id, "partition": "in-0", "offset": id - 1, "key": "k"}));
        let rows = [
            ("reached", json!({})),
            ("ended", of([5, 6, 9, 9])),
            ("fed", json!({"trial": 4, "records": Vec::from_iter(records), "last": true})),
            ("ended", with(of(later), "trial", 4)),
        ];
        summary(&sweep(&["exactly-once"], [of([5, 6, 7, 8]), of(second)], &rows))
    };
    let (same, other) = ([5, 6, 7, 8], [0, 6, 7, 8]);
    assert_eq!(
        [judged(same, same), judged(other, same), judged(same, other)],
        ["altered-effect 2", "", ""]
    );
}

#[test]
fn a_state_is_wrong_only_when_all_input_is_behind_it() {
    let of = |rows: &[u32], committed| {
        with(with(end(&[], committed), "state", rows), "waited_ms", 30_000)
    };
    let judged = |trial| {
        let app = with(application("state", json!(["file:sums"])), "effects", json!([]));
        summary(&sweep_of(
            app,
            [of(&[1, 2, 2], 4), of(&[1, 2, 2], 4)],
            &[("reached", json!({})), ("ended", trial)],
        ))
    };
    let trials = [of(&[1, 2, 2], 4), of(&[1, 2, 3], 4), of(&[2], 4), of(&[2], 3)];
    assert_eq!(trials.map(judged), ["", "wrong-state 1", "wrong-state 2", "application-stuck"]);
}

#[test]
fn with_a_number_of_effects_the_rehearsal_is_judged_too() {
    let uneven = || end(&[(0, &[1, 1, 2, 4])], 4);
    let rows = [("reached", json!({})), ("ended", uneven())];
    let [told, judged] = [Value::Null, 1.into()]
        .map(|each| sweep_of(application("each", each), [uneven(), uneven()], &rows));
    assert!(
        told.headline.ends_with("1 record had no effect and 1 record had several effects"),
        "{}",
        told.headline
    );
    assert_eq!(summary(&judged), "lost-effect 1, repeated-effect 1");
    assert_eq!(judged.headline, "INVALID · your application lost 1 of 4 records without any fault");
}

#[test]
fn a_record_that_the_successor_read_again_was_lost_by_no_commit() {
    let rows = [
        ("reached", json!({})),
        ("struck", json!({"life": 1, "strike": "term"})),
        ("fetch", json!({"life": 2, "offsets": {"in-0": 0}})),
        ("ended", end(&[(0, &[1, 3, 4])], 4)),
    ];
    let report = sweep(&["at-least-once"], [end(&[(0, ALL)], 4), end(&[(0, ALL)], 4)], &rows);
    assert_eq!(report.findings[0].cause.as_deref(), Some("read-again-and-skipped"));
}

fn recorded(jsonl: &str) -> (Header, Vec<Event>) {
    let mut lines = jsonl.lines();
    let header = serde_json::from_str(lines.next().unwrap()).unwrap();
    (header, lines.map(|line| serde_json::from_str(line).unwrap()).collect())
}

/// The application waits 0.1 s for each call, ignores a failure, and commits after its batch. The history is unedited.
#[test]
fn a_commit_after_a_held_call_has_timed_out_is_no_early_commit() {
    let (header, rows) = recorded(include_str!("timed-out.jsonl"));
    let report = check(&history(header, rows));
    assert_eq!(report.findings[0].cause.as_deref(), Some("failed-call-ignored"));
}

/// The application commits one more than its position while it idles, and once more between the row of its kill and its end. The history is unedited.
#[test]
fn a_commit_beyond_the_end_keeps_its_cause_when_it_races_the_kill() {
    let (header, rows) = recorded(include_str!("one-ahead.jsonl"));
    let report = check(&history(header, rows));
    assert_eq!(report.findings[0].cause.as_deref(), Some("commit-beyond-end"));
}

/// The application commits automatically what it has only polled, and closes its consumer at SIGTERM. The history is unedited.
#[test]
fn each_cause_is_a_finding_and_the_one_of_a_deployment_leads() {
    let (header, rows) = recorded(include_str!("two-causes.jsonl"));
    let mut report = check(&history(header, rows));
    let causes = Vec::from_iter(report.findings.iter().map(|one| one.cause.as_deref().unwrap()));
    assert_eq!(causes, ["commit-on-shutdown", "commit-before-work"]);

    let first_remedy = report.answer.clone().unwrap().remedy;
    report.findings.reverse();
    let second = perjury_report::harm::first_only(&report).into_owned().answer.unwrap();
    assert!(second.records.contains("was killed"), "{}", second.records);
    assert!(second.remedy.is_some() && second.remedy != first_remedy);
}

/// `perjury app --run 'python consumer.py no-flush' --input orders --effects topic:invoices --records 20 --no-confirm --at delay-commit@1
/// --at hold-produce:invoices@1`, unedited.
#[test]
fn a_recorded_loss_has_its_cause_and_is_proved_by_its_effects_alone() {
    let (header, rows) = recorded(include_str!("no-flush.jsonl"));
    let report = check(&history(header.clone(), rows.clone()));
    assert_eq!(report.findings[0].cause.as_deref(), Some("commit-before-flush"));

    let without_requests = rows.iter().filter(|row| !row.process.unwrap().is_client());
    let renumbered = without_requests.zip(0..).map(|(row, index)| Event { index, ..row.clone() });
    let bare = check(&history(header.clone(), renumbered));
    assert_eq!(
        (bare.verdict, &bare.ledger, &bare.findings[0].cause),
        (Verdict::Invalid, &report.ledger, &None)
    );

    for rows in (0..rows.len()).map(|len| &rows[..len]) {
        assert_ne!(
            check(&history(header.clone(), rows.to_vec())).verdict,
            Verdict::Valid,
            "{}",
            rows.len()
        );
    }
}

/// A failed write ends the thread that consumes, and the process lives on. The history is unedited.
#[test]
fn a_hang_convicts_only_when_it_has_shown_alone_and_no_liveness_probe_would_end_it() {
    let (mut header, rows) = recorded(include_str!("deaf.jsonl"));
    let judged =
        |header: &Header, rows: &[Event]| summary(&check(&history(header.clone(), rows.to_vec())));
    assert_eq!(judged(&header, &rows), "no-recovery 1");
    let repetition = rows.iter().rposition(|row| row.f.as_str() == "trial").unwrap();
    assert_eq!(judged(&header, &rows[..repetition]), "stall-not-repeated");
    header.other["application"]["liveness_probe"] = true.into();
    assert_eq!(judged(&header, &rows), "");
}
