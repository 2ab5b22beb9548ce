//! A program in the style of 0.1.0.
#![expect(deprecated, reason = "these are the paths of 0.1.0")]

use crate::{BOTH, OVERWRITTEN, history, kafka, register};
use perjury_checker::linear::models::{Fifo, Mutex, MutexCall};
use perjury_checker::linear::op::Op;
use perjury_checker::linear::queue::{self, Queue, QueueCall};
use perjury_checker::linear::register::{self, Register, RegisterCall};
use perjury_checker::linear::{self, Decision, ModelName, Unlimited, search};
use perjury_checker::slices::{SliceError, Summary};
use perjury_checker::{Options, check, glossary, graph};
use perjury_history::{F, HistoryBuilder, Kind, MopRef, Scalar};
use serde_json::json;

/// Operations that run one after the other.
fn in_turn<C>(calls: impl IntoIterator<Item = C>) -> Vec<Op<C>> {
    let op = |(i, call): (u64, C)| Op { process: None, invoke: 2 * i, ret: Some(2 * i + 1), call };
    (0..).zip(calls).map(op).collect()
}

fn name(code: u32) -> String {
    code.to_string()
}

#[test]
fn a_history_is_decided_and_its_outcome_is_json() {
    let decide = |read| linear::decide(&register(read), &Default::default(), &mut Unlimited);
    assert_eq!(linear::recognise(&register("2")), Some(ModelName::CasRegister));
    assert_eq!(
        serde_json::to_value(decide("2")).unwrap(),
        json!({
            "model": "cas-register",
            "decision": "linearizable",
            "objects": [{
                "key": null,
                "operations": 3,
                "method": "register-zones",
                "answer": {"decision": "linearizable", "order": [0, 2, 4]},
            }],
            "notes": [],
            "unknown": null,
        })
    );
    let stale = serde_json::to_value(decide("1")).unwrap();
    assert_eq!(stale["objects"][0]["answer"]["decision"], "not-linearizable");
    assert_eq!(stale["objects"][0]["answer"]["op"], json!({"invoke": 4, "ret": 5}));
}

#[test]
fn by_default_a_failed_compare_and_set_has_seen_another_value() {
    let history = history(&[
        (0, "invoke", "write", "1"),
        (0, "ok", "write", "1"),
        (0, "invoke", "cas", "[1,2]"),
        (0, "fail", "cas", "[1,2]"),
    ]);
    let decide = |options| linear::decide(&history, &options, &mut Unlimited).decision;
    assert_eq!(decide(linear::Options::default()), Decision::NotLinearizable);
    let lenient = linear::Options { failed_cas: linear::FailedCas::Nothing, ..Default::default() };
    assert_eq!(decide(lenient), Decision::Linearizable);
}

#[test]
fn registers_queues_and_locks_are_decided() {
    use MutexCall::{Acquire, Release};
    for (seen, lock, expected) in [
        (1, [Acquire, Release, Acquire], Decision::Linearizable),
        (2, [Acquire, Acquire, Release], Decision::NotLinearizable),
    ] {
        let ops =
            in_turn([RegisterCall::Write(2), RegisterCall::Write(1), RegisterCall::Read(seen)]);
        let one = Register { ops, initial: 0, aborted: Vec::new() };
        assert_eq!(register::decide(&one, true, &mut Unlimited, &name).decision(), expected);

        let ops = in_turn([QueueCall::Enqueue(1), QueueCall::Enqueue(2), QueueCall::Dequeue(seen)]);
        let searched = search::decide(&Fifo { name: &name }, &ops, true, &mut Unlimited);
        assert_eq!(searched.decision(), expected);
        let fifo = Queue { ops, aborted: Vec::new() };
        assert!(fifo.is_unique());
        assert_eq!(queue::decide(&fifo, true, &mut Unlimited, &name).unwrap().decision(), expected);

        assert_eq!(
            search::decide(&Mutex, &in_turn(lock), true, &mut Unlimited).decision(),
            expected
        );
    }
}

#[test]
fn a_kafka_history_is_checked_whole_and_in_slices() {
    let options = Options::default();
    assert_eq!(check(&kafka(BOTH), &options).exit_code(), 0);
    let history = kafka(OVERWRITTEN);
    let report = check(&history, &options);
    assert_eq!(report.exit_code(), 1);
    let slice = |rows| Summary::of(&history, rows);
    assert_eq!(slice(0..2).merge(slice(2..99)).unwrap().finish(&history, &options), Ok(report));
    assert_eq!(slice(0..2).merge(slice(3..6)).unwrap_err(), SliceError::Apart(3..6, 0..2));
    assert_eq!(slice(0..2).finish(&history, &options), Err(SliceError::Incomplete(0..2, 6)));
}

#[test]
fn a_poll_before_its_send_is_a_cycle() {
    let history = history(&[
        (1, "invoke", "poll", r#"[["poll"]]"#),
        (1, "ok", "poll", r#"[["poll",{"x":[[0,1]]}]]"#),
        (0, "invoke", "send", r#"[["send","x",1]]"#),
        (0, "ok", "send", r#"[["send","x",[0,1]]]"#),
    ]);
    let options = graph::KafkaOptions { ww: false, ..Default::default() };
    assert_eq!(
        graph::find_kafka(&history, &options, &mut Unlimited).cycles[0].name,
        "G1c-realtime"
    );
}

#[test]
fn the_glossary_has_its_first_fields() {
    for entry in glossary() {
        assert_eq!((entry.meaning, entry.impact), (entry.what, entry.why));
        assert_eq!(entry.advice, entry.actions[0]);
    }
    let duplicate = glossary().into_iter().find(|entry| entry.name == "duplicate").unwrap();
    assert_eq!(duplicate.origin, "jepsen");
    assert!(!duplicate.legal_if.is_empty() && duplicate.contract.contains(duplicate.legal_if));
}

#[test]
fn rows_are_built_and_records_are_read() {
    let mut builder = HistoryBuilder::default();
    builder.finish_row_shared(None, None, Kind::Invoke, F::Poll, None);
    assert_eq!(builder.finish().event(0).f, F::Poll);

    let history = kafka(BOTH);
    let Some(MopRef::Poll(Some(poll))) = history.mops(5).next() else { panic!("no poll") };
    let records = poll.groups().next().unwrap();
    assert_eq!([0, 1].map(|i| history.value(records.value(i))), [10, 11].map(Scalar::Int));
}

/// Each expectation that is not met is a warning.
#[test]
#[deny(unfulfilled_lint_expectations)]
fn the_old_paths_warn() {
    #[expect(deprecated, reason = "a module that is exported from elsewhere")]
    use perjury_checker::linear;
    #[expect(deprecated, reason = "a function")]
    let recognise = linear::recognise;
    #[expect(deprecated, reason = "a type that inherits its module's deprecation")]
    let summary = Summary::of;
    assert_eq!(recognise(&kafka(BOTH)), Some(ModelName::Log));
    assert_eq!(summary(&kafka(BOTH), 0..9).rows(), 0..6);
}
