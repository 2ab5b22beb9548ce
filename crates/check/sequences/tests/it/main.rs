//! The model and the check, on model-labelled sequences. The tests of the program try them on the embedded cluster.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use perjury_history::{Event, Header, HistoryBuilder};
use perjury_report::catalogue::Rules;
use perjury_report::catalogue::published::System;
use perjury_report::harm;
use perjury_report::promise::{Promise, PromiseResult};
use perjury_report::report::{Report, Verdict};
use perjury_sequences::{Departure, Edit, Model, Space, Step, Trigger, edited};
use serde_json::{Value, from_value, json};

/// A step with its answer.
type Exchange = [Value; 2];

fn create(settings: &Value) -> Exchange {
    [
        json!({"op": "create_topic", "version": 4, "topic": "a", "partitions": 1, "settings": settings}),
        json!({}),
    ]
}

/// Writes the record `r<offset>` with the key `k`.
fn write(offset: i64, timestamp: i64, more: &Value) -> Exchange {
    let record =
        json!({"id": offset, "key": "k", "value": format!("r{offset}"), "timestamp": timestamp});
    let mut step = json!({"op": "produce", "version": 9, "batches": [{"topic": "a", "partition": 0, "records": [record]}]});
    step.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    [step, json!({"batches": [{"offset": offset}]})]
}

fn read(read_committed: bool, offsets: &[i64], end: i64) -> Exchange {
    let records =
        Vec::from_iter(offsets.iter().map(
            |at| json!({"offset": at, "timestamp": 0, "key": "k", "value": format!("r{at}")}),
        ));
    let step = json!({"op": "fetch", "version": 11, "topic": "a", "partition": 0, "origin": "start", "offset": 0, "read_committed": read_committed});
    [step, json!({"records": records, "high_watermark": end})]
}

fn init() -> Exchange {
    [
        json!({"op": "init_producer", "version": 4, "producer": "tx1", "transactional": true}),
        json!({}),
    ]
}

/// The code of what is wrong with the last answer. All others have to be right.
fn problem(exchanges: &[Exchange]) -> Option<&'static str> {
    let space = Space::default();
    let (mut model, mut found) = (Model::new(&space), None);
    for [step, answer] in exchanges {
        assert_eq!(found, None);
        let step: Step = from_value(step.clone()).unwrap();
        if let Err(Departure::Violation(mismatch)) =
            step.apply(&mut model, &from_value(answer.clone()).unwrap())
        {
            found = Some(&*step.rule(&mismatch).problem.leak());
        }
    }
    found
}

const MISSING: Option<&str> = Some("acknowledged-record-is-missing");

#[test]
fn a_record_may_go_only_as_the_settings_of_its_topic_allow() {
    let after = |settings: Value, left: &[i64]| {
        problem(&[
            create(&settings),
            write(0, 0, &json!({})),
            write(1, 0, &json!({})),
            read(false, left, 2),
        ])
    };
    assert_eq!(after(json!({}), &[0, 1]), None);
    assert_eq!(after(json!({}), &[1]), MISSING);
    assert_eq!(after(json!({"cleanup.policy": "compact"}), &[1]), None);
    assert_eq!(after(json!({"cleanup.policy": "compact"}), &[0]), MISSING);
    assert_eq!(after(json!({"retention.ms": "1"}), &[]), None);
    assert_eq!(after(json!({"retention.ms": "1"}), &[0]), MISSING);
}

#[test]
fn a_refused_write_changes_nothing() {
    let [step, _] = write(0, 0, &json!({}));
    let refused = [step, json!({"batches": [{"error": "MESSAGE_TOO_LARGE"}]})];
    let limited = create(&json!({"max.message.bytes": "1"}));
    assert_eq!(problem(&[limited.clone(), refused.clone(), read(false, &[], 0)]), None);
    let found = problem(&[limited, refused.clone(), read(false, &[0], 1)]);
    assert_eq!(found, Some("record-is-returned-that-should-not-be-in-log"));
    assert_eq!(problem(&[create(&json!({})), refused]), Some("plain-write-is-refused"));
}

#[test]
fn a_new_instance_aborts_the_open_transaction_and_markers_may_take_offsets() {
    let own = json!({"producer": "tx1"});
    let commit = [
        json!({"op": "end_transaction", "version": 3, "producer": "tx1", "commit": true}),
        json!({}),
    ];
    let start = [create(&json!({})), init(), write(0, 0, &own), init(), write(2, 0, &own), commit];
    let after = |last: Exchange| problem(&[&start[..], &[last]].concat());
    assert_eq!(after(read(true, &[2], 4)), None);
    assert_eq!(after(read(false, &[0, 2], 3)), None);
    assert_eq!(after(read(true, &[0, 2], 4)), Some("aborted-record-is-returned"));
    assert_eq!(after(read(true, &[], 4)), MISSING);
}

#[test]
fn lookups_see_only_the_records_that_are_left() {
    let trim = json!({"op": "delete_records", "version": 1, "topic": "a", "partition": 0, "origin": {"record": 1}, "offset": 1});
    let start = [
        create(&json!({})),
        write(0, 500, &json!({})),
        write(1, 0, &json!({})),
        [trim, json!({"offset": 1})],
    ];
    let is_right = |target: Value, offset: i64| {
        let lookup = json!({"op": "list_offsets", "version": 7, "topic": "a", "partition": 0, "target": target});
        problem(&[&start[..], &[[lookup, json!({"offset": offset})]]].concat()).is_none()
    };
    assert!(is_right(json!("largest-timestamp"), 1) && !is_right(json!("largest-timestamp"), 0));
    assert!(is_right(json!(100), -1) && !is_right(json!(100), 1));
    assert!(is_right(json!("start"), 1) && !is_right(json!("start"), 0));
}

#[test]
fn a_throttled_long_poll_may_have_no_partition() {
    let [mut plain, written] = write(0, 0, &json!({}));
    plain.as_object_mut().unwrap().retain(|name, _| name == "batches");
    let poll = json!({"op": "long_poll", "version": 11, "topic": "a", "partition": 0, "origin": "end", "offset": 0, "write": plain});
    let after = |read: Value| {
        problem(&[
            create(&json!({})),
            [poll.clone(), json!({"batches": [written["batches"][0], read]})],
        ])
    };
    assert_eq!(
        [json!({}), json!({"high_watermark": 9})].map(after),
        [None, Some("high-watermark-is-wrong")]
    );
}

#[test]
fn no_request_may_get_an_internal_error() {
    let [step, _] = create(&json!({"segment.ms": "1"}));
    assert_eq!(problem(&[[step.clone(), json!({"error": "INVALID_CONFIG"})]]), None);
    assert!(problem(&[[step.clone(), json!({"error": "UNKNOWN_SERVER_ERROR"})]]).is_some());
    assert_eq!(problem(&[[step.clone(), json!({"failure": "lagging"})]]), None);
    assert!(problem(&[[step, json!({"failure": "closed"})]]).is_some());
}

#[test]
fn a_trigger_is_in_the_sequences_that_have_its_features_and_versions() {
    let steps = |codec: &str| {
        Vec::from_iter(
            [write(0, 0, &json!({"codec": codec})), read(false, &[], 0)]
                .map(|[step, _]| from_value::<Step>(step).unwrap()),
        )
    };
    let mut trigger = Trigger::of(&steps("lz4"));
    assert!(trigger.is_in(&steps("lz4")) && !trigger.is_in(&steps("gzip")));
    assert!(!trigger.is_in(&edited(&steps("lz4"), &[Edit::Remove(vec![0])])));
    trigger.need_versions(&steps("lz4")[0], &[7, 8]);
    assert!(!trigger.is_in(&steps("lz4")));
}

/// The report on ten correct sequences, and then these, each after its note. One of more than eight steps counts as not shrunk.
fn report(further: &[(Option<Value>, Vec<Exchange>)]) -> Report {
    report_on(System::default(), further)
}

fn report_on(system: System<'_>, further: &[(Option<Value>, Vec<Exchange>)]) -> Report {
    let correct = (None, vec![create(&json!({})), write(0, 0, &json!({})), read(false, &[0], 1)]);
    let note = |value: Value| json!({"process": "cluster", "type": "info", "f": "sequences", "value": value});
    let mut rows = vec![note(json!({"what": "space"}))];
    for (number, (purpose, exchanges)) in
        std::iter::repeat_n(&correct, 10).chain(further).enumerate()
    {
        rows.push(note(match purpose {
            Some(purpose) if exchanges.len() > 8 => json!({"what": "begins", "sequence": number, "purpose": purpose, "is_unshrunk": true}),
            Some(purpose) => json!({"what": "begins", "sequence": number, "purpose": purpose}),
            None => json!({"what": "followed", "sequence": number}),
        }));
        for (kind, value) in exchanges.iter().flat_map(|one| ["invoke", "ok"].into_iter().zip(one))
        {
            rows.push(json!({"process": number, "type": kind, "f": "request", "value": value}));
        }
    }
    rows.push(note(json!({"what": "done"})));
    report_of_rows(system, rows)
}

fn report_of_rows(system: System<'_>, rows: Vec<Value>) -> Report {
    let mut builder =
        HistoryBuilder::new(Header { workload: Some("protocol".into()), ..Header::default() });
    for (index, mut row) in rows.into_iter().enumerate() {
        row["index"] = json!(index);
        builder.push(&serde_json::from_str::<Event>(&row.to_string()).unwrap());
    }
    perjury_sequences::check(&builder.finish(), &Rules::default(), system).unwrap()
}

#[test]
fn only_a_failure_that_shows_again_is_a_violation_and_one_defect_is_one_finding() {
    let losing = |more: Value, left: &[i64]| {
        vec![create(&json!({})), write(0, 0, &more), read(false, left, 1)]
    };
    let confirm = Some(json!({"confirm": {"api": "Fetch", "problem": MISSING}}));
    assert_eq!(report(&[]).verdict, Verdict::Valid);
    let slow =
        report(&[(None, losing(json!({}), &[])), (confirm.clone(), losing(json!({}), &[0]))]);
    assert_eq!((slow.verdict, slow.notes.len()), (Verdict::Valid, 1));
    let [simple, larger] = [json!({"codec": "lz4"}), json!({"codec": "lz4", "acks": 1})]
        .map(|more| (confirm.clone(), losing(more, &[])));
    let found = report(&[larger, simple]);
    let signatures = Vec::from_iter(found.findings.iter().map(|one| one.signature.as_str()));
    assert_eq!(
        (found.verdict, signatures),
        (Verdict::Invalid, vec!["acknowledged-record-is-missing-in-fetch-with-lz4"])
    );
    let unshrunk = ["lz4", "gzip"].map(|codec| {
        let mut exchanges = losing(json!({"codec": codec}), &[]);
        exchanges.splice(1..1, vec![read(false, &[], 0); 6]);
        (confirm.clone(), exchanges)
    });
    assert_eq!(
        Vec::from_iter(report(&unshrunk).findings.into_iter().map(|one| one.signature)),
        ["acknowledged-record-is-missing-in-fetch-not-shrunk"]
    );
}

#[test]
fn a_failure_that_no_lag_explains_is_a_violation_even_if_it_happened_once() {
    let same_offset_twice =
        vec![create(&json!({})), write(0, 0, &json!({})), write(0, 0, &json!({}))];
    let found = report(&[(None, same_offset_twice)]);
    assert_eq!(found.verdict, Verdict::Invalid);
    assert_eq!(found.findings[0].signature, "batch-gets-wrong-offset-in-produce-not-shrunk");
}

#[test]
fn a_failure_that_lag_may_explain_leaves_the_verdict_unknown_until_it_is_tried_again() {
    let short = vec![create(&json!({})), write(0, 0, &json!({})), read(false, &[], 0)];
    assert_eq!(report(&[(Some(json!("explore")), short.clone())]).reasons, ["not-confirmed"]);
    assert_eq!(report(&[(None, short)]).verdict, Verdict::Valid);
}

#[test]
fn a_run_whose_steps_were_refused_has_tested_nothing() {
    let [step, _] = create(&json!({}));
    let row = |number: u32, kind: &str, value: &Value| json!({"process": number, "type": kind, "f": "request", "value": value});
    let note = |what: &str| json!({"process": "cluster", "type": "info", "f": "sequences", "value": {"what": what}});
    let refused = (0..900).flat_map(|number| {
        [row(number, "invoke", &step), row(number, "fail", &json!({"error": "NOT_CONTROLLER"}))]
    });
    let found = report_of_rows(
        System::default(),
        [note("space")].into_iter().chain(refused).chain([note("done")]).collect(),
    );
    assert_eq!(found.verdict, Verdict::Unknown);
    assert!(
        found.headline.contains("Most steps were refused")
            && found.headline.contains(" 0 steps in 900 "),
        "{}",
        found.headline
    );
    assert!(!found.promises[Promise::CorrectAnswers].is_kept());
}

#[test]
fn a_share_group_gets_each_record_until_it_has_settled_it() {
    let acquire = |acknowledge: &str, due: &[i64], got: &[i64]| {
        let step = json!({"op": "share_fetch", "version": 1, "group": "s1", "topic": "a", "partition": 0, "acknowledge": acknowledge, "due": due});
        [step, json!({"records": read(false, got, 0)[1]["records"]})]
    };
    let due_after = |acknowledge: &str| {
        let space: Space =
            from_value(json!({"versions": {"ShareFetch": {"oldest": 1, "newest": 1}}})).unwrap();
        let mut model = Model::new(&space);
        for [step, answer] in [
            create(&json!({})),
            write(0, 0, &json!({})),
            acquire(acknowledge, &[0], &[0]),
            write(1, 0, &json!({})),
        ] {
            from_value::<Step>(step)
                .unwrap()
                .apply(&mut model, &from_value(answer).unwrap())
                .unwrap();
        }
        let [next, _] = acquire("accept", &[], &[]);
        json!(from_value::<Step>(next).unwrap().fitted(&model))["due"].clone()
    };
    assert_eq!(
        ["accept", "reject", "release"].map(due_after),
        [json!([1]), json!([1]), json!([0, 1])]
    );
    let after = |last: Exchange| problem(&[create(&json!({})), write(0, 0, &json!({})), last]);
    assert_eq!(after(acquire("accept", &[0], &[])), Some("record-is-not-delivered"));
    assert_eq!(after(acquire("accept", &[], &[0])), Some("settled-record-is-delivered-again"));
}

#[test]
fn a_known_bug_is_one_finding_and_is_published_only_for_the_releases_that_have_it() {
    let misplaced = |codec: &str| {
        let lookup = json!({"op": "list_offsets", "version": 7, "topic": "a", "partition": 0, "target": "largest-timestamp"});
        let rule =
            json!({"api": "ListOffsets", "problem": "largest-timestamp-comes-with-wrong-offset"});
        let steps = vec![
            create(&json!({})),
            write(0, 500, &json!({"codec": codec})),
            write(1, 0, &json!({})),
            [lookup, json!({"offset": 1})],
        ];
        (Some(json!({"confirm": rule})), steps)
    };
    let published_on = |kafka| {
        let found =
            report_on(System { kafka, ..System::default() }, &["gzip", "lz4"].map(misplaced));
        Vec::from_iter(found.findings.iter().map(|one| harm::published(one).map(|bug| bug.cause)))
    };
    assert_eq!(published_on(Some("3.6.0")), [Some("largest-timestamp-misplaced")]);
    assert_eq!([Some("4.4.0"), None].map(published_on), [[None, None], [None, None]]);
}

#[test]
fn a_cluster_that_others_use_gets_no_extreme_setting() {
    let least = |is_shared| {
        let all = Space::candidates("max.message.bytes", "1048588", is_shared);
        all.iter().map(|value| value.parse::<i64>().unwrap()).min()
    };
    assert_eq!([false, true].map(least), [Some(-1), Some(1000)]);
}

#[test]
fn only_a_kill_may_undo_a_deletion_and_it_loses_no_later_record() {
    let trim = json!({"op": "delete_records", "version": 1, "topic": "a", "partition": 0, "origin": "end", "offset": 1});
    let lookup = json!({"op": "list_offsets", "version": 7, "topic": "a", "partition": 0, "target": "start"});
    let after = |how: &str, last: Exchange| {
        let restart = [json!({"op": "restart", "how": how}), json!({})];
        problem(&[
            create(&json!({})),
            write(0, 0, &json!({})),
            [trim.clone(), json!({"offset": 1})],
            write(1, 0, &json!({})),
            restart,
            last,
        ])
    };
    assert_eq!(after("kill", [lookup.clone(), json!({"offset": 0})]), None);
    assert_eq!(after("stop", [lookup, json!({"offset": 0})]), Some("start-of-log-is-wrong"));
    assert_eq!(after("kill", read(false, &[], 2)), MISSING);
}

#[test]
fn a_topic_has_no_setting_that_was_refused_or_went_with_a_deleted_topic() {
    let old = create(&json!({"retention.ms": "1"}));
    let delete = [json!({"op": "delete_topic", "version": 1, "topic": "a"}), json!({})];
    let refused = [old[0].clone(), json!({"error": "TOPIC_ALREADY_EXISTS"})];
    let describe = |value: &str| {
        [
            json!({"op": "describe_setting", "version": 1, "topic": "a", "name": "retention.ms"}),
            json!({"value": value}),
        ]
    };
    assert_eq!(problem(&[old.clone(), describe("1")]), None);
    for start in [vec![old, delete, create(&json!({}))], vec![create(&json!({})), refused]] {
        let after = |value| problem(&[&start[..], &[describe(value)]].concat());
        assert_eq!(
            ["604800000", "1"].map(after),
            [None, Some("topic-has-setting-that-it-should-not-have")]
        );
    }
}

#[test]
fn only_a_lookup_that_decodes_records_may_be_refused_for_a_setting() {
    let refused = |target: Value| {
        let step = json!({"op": "list_offsets", "version": 7, "topic": "a", "partition": 0, "target": target});
        let settings = json!({"max.message.bytes": "4096"});
        problem(&[create(&settings), [step, json!({"error": "INVALID_RECORD"})]])
    };
    assert_eq!([json!(0), json!("end")].map(refused), [None, Some("log-cannot-be-read")]);
}

#[test]
fn a_broker_that_never_started_has_not_crashed() {
    let down = json!({"process": "cluster", "type": "info", "f": "node-down", "value": {"process": {"pid": 18412, "start_ticks": 4906275}, "exit": {"code": 127, "signal": null, "at_ns": 37487179}, "at": 44705525, "node": 0}});
    let began =
        json!({"process": "cluster", "type": "info", "f": "sequences", "value": {"what": "space"}});
    assert_eq!(report_of_rows(System::default(), vec![down.clone()]).verdict, Verdict::Unknown);
    let crashed = report_of_rows(System::default(), vec![began, down]);
    assert_eq!(crashed.verdict, Verdict::Invalid);
    assert_eq!(crashed.promises.in_brief(), "Broken: stable brokers. 18 were not tested.");
    let why = crashed.promises[Promise::CorrectAnswers].grounds();
    assert_eq!(why, "A crash of a broker ended the search.");
}

#[test]
fn a_refused_request_is_no_occasion_for_a_wrong_answer() {
    let [again, _] = create(&json!({}));
    let refused = [again, json!({"error": "TOPIC_ALREADY_EXISTS"})];
    let result = report(&[(None, vec![create(&json!({})), refused])]).promises;
    assert_eq!(result[Promise::CorrectAnswers], PromiseResult::held(Promise::CorrectAnswers, 31));
}
