//! What a recorder guarantees decides, and names do not.

use crate::support;

use perjury_checker::{Judgement, Options, Report, Verdict, check};
use perjury_history::{Claim, ClaimSource, Event, History};
use serde_json::json;
use std::path::Path;

fn history(name: &str) -> History {
    support::read(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../../histories/{name}.jsonl")),
    )
}

fn with(history: &History, argument: &str) -> Report {
    check(history, &Options::default().with_argument(argument).expect("an option of a check"))
}

/// The history with a nemesis row of this name before all others.
fn after_fault(history: &History, name: &str) -> History {
    let row = json!({"index": 0, "time": 0, "process": "nemesis", "type": "info", "f": name});
    let fault: Event = serde_json::from_value(row).expect("an event");
    support::rebuild(history, &[fault].into_iter().chain(history.events()).collect::<Vec<_>>())
}

#[test]
fn a_workload_changes_no_verdict_and_a_withdrawn_claim_never_accuses() {
    for (at, case) in support::corpus().iter().enumerate() {
        let (mut history, mut options) = (support::read(&case.path), case.options());
        history.header.workload = history.header.workload.take().xor(Some("my-app".into()));
        assert_eq!(
            check(&history, &options).verdict.as_str(),
            case.expected.verdict,
            "{}",
            case.name
        );
        let claim = Claim::ALL[at % Claim::ALL.len()];
        options = options.assuming(claim, false);
        let is_accused = check(&history, &options).verdict == Verdict::Invalid;
        assert!(!is_accused || case.expected.verdict == "invalid", "{} without {claim}", case.name);
    }
}

#[test]
fn an_unknown_name_excuses_nothing() {
    let lost = history("lost-write/fault-of-an-unknown-name");
    for name in ["disk-usage", "no-power-loss", "not-unclean-election"] {
        assert_eq!(check(&after_fault(&lost, name), &Options::default()).verdict, Verdict::Invalid);
    }
    for name in ["unclean-election", ":Power_Off_All"] {
        assert_eq!(check(&after_fault(&lost, name), &Options::default()).verdict, Verdict::Valid);
    }
    assert_eq!(with(&lost, "--assume=no-all-faults").reasons, ["claim-missing"]);
}

#[test]
fn what_only_a_fault_of_an_unknown_name_explains_is_unknown() {
    let known = history("valid/former-leader-under-another-nemesis");
    let rename = |mut event: Event| {
        if event.process == Some(perjury_history::Process::Nemesis) {
            event.f = perjury_history::F::parse("earthquake");
        }
        event
    };
    let renamed = support::rebuild(&known, &known.events().map(rename).collect::<Vec<_>>());
    assert_eq!(check(&renamed, &Options::default()).reasons, ["unknown-function"]);
}

#[test]
fn an_unknown_names_the_claim_that_settles_it() {
    let history = history("unknown/record-of-a-client-whose-log-is-missing");
    let report = check(&history, &Options::default());
    assert_eq!(report.anomalies["phantom-read"].judgement, Judgement::Unspecified);
    let awaited = report.claims.iter().filter(|claim| claim.would_settle);
    let awaited: Vec<_> = awaited.map(|claim| (&*claim.claim, claim.holds, claim.source)).collect();
    assert_eq!(awaited, [("all-producers", false, ClaimSource::Rows)]);
    assert!(report.reason_details.iter().any(|why| why.message.contains("--assume all-producers")));
    assert_eq!(with(&history, "--assume=all-producers").verdict, Verdict::Invalid);
}

#[test]
fn an_open_case_counts_although_it_is_not_the_first() {
    // The first value was sent without a partition, which is legal; nobody sends to the topic u.
    let rows = [
        json!({"process": 0, "type": "invoke", "f": "send", "value": [["send", "t", 1]]}),
        json!({"process": 0, "type": "ok", "f": "send", "value": [["send", "t", [null, 1]]]}),
        json!({"process": 1, "type": "invoke", "f": "poll", "value": [["poll"]]}),
        json!({"process": 1, "type": "ok", "f": "poll", "value": [["poll", {"t-0": [[1, 1]]}]]}),
        json!({"process": 1, "type": "invoke", "f": "poll", "value": [["poll"]]}),
        json!({"process": 1, "type": "ok", "f": "poll", "value": [["poll", {"u-0": [[0, 2]]}]]}),
    ];
    let event = |(index, mut row): (usize, serde_json::Value)| {
        row["index"] = json!(index);
        serde_json::from_value(row).unwrap()
    };
    let events: Vec<Event> = rows.into_iter().enumerate().map(event).collect();
    let history =
        support::rebuild(&history("unknown/record-of-a-client-whose-log-is-missing"), &events);
    let report = check(&history, &Options { examples_max: 1, ..Options::default() });
    assert_eq!(report.anomalies["phantom-read"].count, 2);
    assert_eq!(report.reasons, ["claim-missing"]);
}

#[test]
fn accusations_are_confirmed_in_a_history_of_more_than_a_million_events() {
    let small = history("valid/back-in-every-partition-after-an-abort");
    let row =
        json!({"index": 0, "time": 120_000_000, "process": "nemesis", "type": "info", "f": "kill"});
    let filler: Event = serde_json::from_value(row).expect("an event");
    let mut builder = perjury_history::HistoryBuilder::new(small.header.clone());
    for event in small.events().chain(std::iter::repeat_n(filler, 1_000_000)) {
        builder.push(&event);
    }
    let report = check(&builder.finish(), &Options::default());
    let back = &report.anomalies["nonmonotonic-poll"];
    assert_eq!(back.judgement, Judgement::Allowed);
    assert!(back.rule.starts_with("An execution of Kafka"), "{}", back.rule);
}
