//! The diagram of each family tells its case in order, and marks what nobody recorded as inferred.

use crate::causes::{
    commits, ended, fault, given, leads, member, replaced, report, said, seen, send, worst,
};
use crate::support;
use perjury_checker::Report;
use perjury_checker::finding::diagram::{Diagram, Event, Mark, State};
use perjury_render as render;
use serde_json::json;

fn diagram(report: &Report) -> &Diagram {
    worst(report).diagram.as_deref().expect("a diagram")
}

fn of_corpus(name: &str) -> Report {
    support::corpus().into_iter().find(|case| case.name == name).expect("a history").judged().1
}

/// Each event as "lane: label", with `!` for damage and `?` for what is inferred.
fn told(report: &Report) -> Vec<String> {
    let Diagram { lanes, events, .. } = diagram(report);
    let line = |event: &Event| {
        let damage = if event.mark == Mark::Damage { " !" } else { "" };
        let inferred = if event.inferred { " ?" } else { "" };
        format!("{}: {}{damage}{inferred}", lanes[event.lane].name, event.label)
    };
    events.iter().map(line).collect()
}

/// The damaged offsets in the excerpts of logs.
fn damaged(report: &Report) -> Vec<(&str, i64, i64)> {
    let logs = diagram(report).logs.iter();
    let cells = logs.flat_map(|log| log.cells.iter().map(move |cell| (&*log.key, cell)));
    cells.filter(|(_, c)| c.mark == Mark::Damage).map(|(key, c)| (key, c.first, c.last)).collect()
}

#[test]
fn a_torn_transaction_shows_its_partitions_their_markers_and_who_read_what() {
    let report = ended(&["ok", "ok"], &[1]);
    let expected = [
        "t-0: appends offset 0",
        "t-1: appends offset 0",
        "producer 0: commits successfully",
        "t-0: abort marker ! ?",
        "t-1: commit marker ?",
        "consumer 9: receives offset 0",
        "consumer 9: reads on to offset 1, and never receives offset 0 !",
    ];
    assert_eq!(told(&report), expected);
    assert_eq!(damaged(&report), [("t-0", 0, 0)]);
}

#[test]
fn a_tombstone_is_not_drawn_as_a_value() {
    let steps = told(&of_corpus("lost-last-value/tombstone-gone-before-what-it-deletes"));
    assert!(
        steps.contains(&"producer 0: a tombstone acknowledged at offset 3".into()),
        "{steps:?}"
    );
    assert!(steps.iter().all(|step| !step.contains("value 4")), "{steps:?}");
}

#[test]
fn without_a_proved_cause_nothing_is_inferred() {
    for case in support::corpus() {
        let findings = case.judged().1.findings.into_iter().filter(|f| f.cause.is_none());
        let mut events = findings.filter_map(|f| f.diagram).flat_map(|diagram| diagram.events);
        assert!(events.all(|event| !event.inferred), "{}", case.name);
    }
}

#[test]
fn a_skip_shows_the_commit_the_new_owner_and_the_gap() {
    let read = |offset: i64| json!([["poll", {"t-0": [[offset, 10 + offset]]}]]);
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend((0..3).flat_map(|offset| send(0, offset, 10 + offset)));
    rows.extend(given(1, 1));
    rows.extend(member(1, "poll", read(0), json!({})));
    rows.extend([commits(1, 1, 1), given(2, 2)].concat());
    rows.extend(send(0, 3, 13));
    rows.extend(member(2, "poll", read(2), json!({})));
    let report = report(&rows);
    let expected = [
        "consumer 1: is assigned the partition in generation 1",
        "consumer 1: commits offset 1",
        "consumer 2: is assigned the partition in generation 2",
        "coordinator: answers offset 2, one too far ! ?",
        "consumer 2: starts at offset 2, skipping offset 1 !",
    ];
    assert_eq!(told(&report), expected);
    assert_eq!(damaged(&report), [("t-0", 1, 1)]);
}

#[test]
fn a_member_owns_a_partition_until_it_gives_it_up() {
    let log = json!([{"type": "revoked", "keys": ["t-0"], "generation": 1}]);
    let revoked = member(1, "poll", json!([["poll", {}]]), json!({"rebalance_log": log}));
    let report = replaced(revoked.into());
    let lane = diagram(&report).lanes.iter().find(|l| l.name == "consumer 1").expect("a lane");
    let left = told(&report).iter().position(|line| line.ends_with("gives up the partition"));
    assert_eq!(Some(lane.periods[0].to), left.map(|at| 2 * at + 1));
    assert!(told(&report).last().is_some_and(|line| line.contains("no longer owns")));
}

#[test]
fn a_duplicate_shows_the_lost_answer_the_retry_and_both_copies() {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend(send(0, 1, 10));
    rows.extend(member(9, "poll", json!([["poll", {"t-0": [[0, 10], [1, 10]]}]]), json!({})));
    let expected = [
        "producer 0: sends value 10",
        "t-0: appends it at offset 0",
        "producer 0: gets no acknowledgement ?",
        "producer 0: retries the batch ?",
        "t-0: appends it again, at offset 1 !",
        "producer 0: acknowledged at offset 1",
        "consumer 9: receives value 10 twice, at offsets 0 and 1",
    ];
    assert_eq!(told(&report(&rows)), expected);
}

#[test]
fn a_failover_shows_the_pause_of_the_followers_and_ends_the_leader_at_its_kill() {
    let mut rows = vec![
        seen("node-started", 1, json!({})),
        said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
        seen("isr", 1, json!({"isr": [1, 2, 3]})),
        fault(0, "pause", "injected", "followers", &[2, 3]),
    ];
    rows.extend(send(0, 0, 11));
    rows.push(fault(1, "kill", "injected", "leader", &[1]));
    rows.push(seen("node-down", 1, json!({})));
    rows.extend([fault(0, "pause", "healed", "followers", &[2, 3]), leads(2, 0)]);
    rows.extend(send(1, 0, 12));
    let report = report(&rows);
    let expected = [
        "broker 2: brokers 2 and 3 paused",
        "producer 0: value 11 acknowledged at offset 0",
        "broker 1: killed",
        "broker 2: becomes leader in epoch 1, without value 11",
        "producer 1: writes value 12 at offset 0, in place of value 11 !",
    ];
    assert_eq!(told(&report), expected);
    let periods = |name: &str| -> Vec<_> {
        let lanes = diagram(&report).lanes.iter().filter(|lane| lane.name == name);
        lanes.flat_map(|lane| &lane.periods).map(|p| (p.state, p.from, p.to)).collect()
    };
    assert_eq!(periods("broker 1")[..1], [(State::Active, 0, 5)]);
    assert_eq!(periods("broker 3"), [(State::Impaired, 1, 6)]);
}

#[test]
fn offsets_show_what_was_asked_and_what_was_answered() {
    let by_time = of_corpus("wrong-offset-for-time/passed-over-by-one-leader");
    let asked = "client 2: asks for the first record from timestamp 1000 on; is told offset 1 !";
    assert_eq!(told(&by_time).last().map(String::as_str), Some(asked));
    assert_eq!(damaged(&by_time), [("t-0", 0, 0)]);

    let moved = of_corpus("lost-head/beginning-moved-without-retention");
    let [(_, first, last)] = damaged(&moved)[..] else { panic!("one range") };
    assert_eq!(u64::try_from(last - first + 1), Ok(moved.anomalies["lost-head"].count));
}

#[test]
fn every_diagram_of_the_corpus_is_whole_and_says_what_went_wrong() {
    let mut drawn = 0;
    for case in support::corpus() {
        for finding in case.judged().1.findings {
            let Some(diagram) = &finding.diagram else { continue };
            let (lanes, events) = (&diagram.lanes, &diagram.events);
            let name = format!("{}: {diagram:?}", case.name);
            let is_harmful = finding.cause.as_deref() != Some("retention");
            assert_eq!(events.iter().any(|event| event.mark == Mark::Damage), is_harmful, "{name}");
            assert!(events.iter().filter_map(|event| event.time).is_sorted(), "{name}");
            for event in events {
                let mut named = event.also.iter().chain(&event.from).chain(&event.to);
                assert!(event.lane < lanes.len(), "{name}");
                assert!(named.all(|lane| *lane < lanes.len() && *lane != event.lane), "{name}");
                assert!(!(event.inferred && event.time.is_some()), "{name}");
            }
            let mut periods = lanes.iter().flat_map(|lane| &lane.periods);
            assert!(periods.all(|p| p.from < p.to && p.to <= 2 * events.len()), "{name}");
            // The number of an operation tells a reader nothing.
            let labels =
                events.iter().map(|e| &e.label).chain(finding.chain.iter().map(|l| &l.label));
            for label in labels {
                let words: Vec<&str> = label.split(' ').collect();
                let is_bare = |two: &[&str]| {
                    matches!(two[0], "poll" | "send" | "transaction" | "commit" | "node")
                        && two[1].starts_with(|c: char| c.is_ascii_digit())
                };
                assert!(!words.windows(2).any(is_bare), "{}: {label}", case.name);
            }
            drawn += 1;
        }
    }
    assert!(drawn > 100, "{drawn}");
}

#[test]
fn a_ticket_draws_the_same_diagram_and_without_one_the_chain() {
    let mut report = ended(&["ok", "ok"], &[1]);
    let ticket =
        |report: &Report| render::Export::unfiltered(report, &Default::default()).markdown();
    let text = ticket(&report);
    assert!(text.contains("participant L2 as t-0"), "{text}");
    assert!(text.contains("L1-->>L2: ❌ abort marker (inferred)"), "{text}");
    report.findings[0].diagram = None;
    assert!(ticket(&report).contains("participant L0 as client 0"), "{}", ticket(&report));
}

#[test]
fn a_lost_record_without_an_offset_ends_on_its_absence() {
    let report = of_corpus("lost-write/next-batch-was-taken");
    let told = told(&report);
    assert!(told.iter().any(|line| line.contains("the next batch")), "{told:?}");
    assert!(told.last().is_some_and(|line| line.contains("no consumer ever receives")), "{told:?}");
}
