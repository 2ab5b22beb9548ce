//! One record was acknowledged at offset 1 and is lost. What the nodes reported meanwhile proves the cause.

use perjury_checker::finding::{Finding, Link};
use perjury_checker::report::Owner;
use perjury_checker::{Options, Report, check};
use perjury_history::{Event, Header, HistoryBuilder};
use serde_json::{Value, json};

pub(crate) fn report(rows: &[Value]) -> Report {
    report_of(json!({}), rows)
}

/// Rows get their index, and a second each.
pub(crate) fn report_of(config: Value, rows: &[Value]) -> Report {
    let config = serde_json::from_value(config).expect("a configuration");
    let mut builder = HistoryBuilder::new(Header { config, ..Header::default() });
    for (index, row) in (0u64..).zip(rows) {
        let mut row = row.clone();
        row["index"] = json!(index);
        row["time"] = json!(index * 1_000_000_000);
        builder.push(&serde_json::from_value::<Event>(row).expect("a row of a history"));
    }
    check(&builder.finish(), &Options::default())
}

pub(crate) fn client(process: u32, kind: &str, f: &str, value: Value) -> Value {
    json!({"process": process, "type": kind, "f": f, "value": value})
}

pub(crate) fn seen(f: &str, node: i32, mut value: Value) -> Value {
    (value["topic"], value["partition"], value["node"]) = (json!("t"), json!(0), json!(node));
    json!({"process": "cluster", "type": "info", "f": f, "value": value})
}

pub(crate) fn said(node: i32, step: Value) -> Value {
    let mut value = step;
    value["line"] = json!("as logged");
    seen("replica", node, value)
}

pub(crate) fn send(process: u32, offset: i64, value: i64) -> [Value; 2] {
    [
        client(process, "invoke", "send", json!([["send", "t-0", value]])),
        client(process, "ok", "send", json!([["send", "t-0", [offset, value]]])),
    ]
}

pub(crate) fn lost(in_sync: &[i32], meanwhile: Vec<Value>) -> Report {
    report(&losing(in_sync, meanwhile))
}

/// Node 1 leads and acknowledges 10 and 11; then this happens; then offset 1 has 12.
fn losing(in_sync: &[i32], meanwhile: Vec<Value>) -> Vec<Value> {
    let mut rows = vec![
        said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
        seen("isr", 1, json!({"isr": in_sync})),
    ];
    rows.extend(send(0, 0, 10));
    rows.extend(send(0, 1, 11));
    rows.extend(meanwhile);
    rows.extend(send(1, 1, 12));
    rows.push(client(2, "invoke", "poll", json!([["poll"]])));
    rows.push(client(2, "ok", "poll", json!([["poll", {"t-0": [[0, 10], [1, 12]]}]])));
    rows
}

pub(crate) fn leads(node: i32, start: i64) -> Value {
    said(node, json!({"step": "leads", "epoch": 1, "start": start}))
}

pub(crate) fn worst(report: &Report) -> &Finding {
    report.findings.first().expect("a finding")
}

fn cause(report: &Report) -> Option<&str> {
    worst(report).cause.as_deref()
}

#[test]
fn a_replica_in_sync_without_the_record_shows_an_early_acknowledgement() {
    let report = lost(&[1, 2, 3], vec![leads(2, 1)]);
    assert_eq!(cause(&report), Some("acknowledged-early"));
    let finding = worst(&report);
    assert!(finding.is_about("lost-write") && finding.is_about("inconsistent-offsets"));
    assert!(
        finding.why.contains("before it had reached broker 2, an in-sync replica"),
        "{}",
        finding.why
    );
    let lines: Vec<_> = finding.chain.iter().filter_map(|link| link.line.as_deref()).collect();
    assert_eq!(lines, ["as logged"]);
}

#[test]
fn the_diagram_says_who_had_the_record_and_who_did_not() {
    let cut = said(1, json!({"step": "truncated", "from": 2, "to": 1}));
    let report = lost(&[1, 2, 3], vec![leads(2, 1), cut]);
    let chain = &worst(&report).chain;
    for end in ["without value 11", "dropping value 11", "value 12 at offset 1, not value 11"] {
        assert!(chain.iter().any(|link| link.label.ends_with(end)), "{end}: {chain:?}");
    }
}

#[test]
fn the_kill_of_a_leader_is_told_although_its_acknowledgement_came_afterwards() {
    let kill = json!({"fault": 0, "phase": "injected", "nodes": [1], "witnessed": true});
    let mut rows = vec![
        said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
        seen("isr", 1, json!({"isr": [1, 2]})),
    ];
    rows.extend(send(0, 0, 11));
    rows.insert(3, json!({"process": "nemesis", "type": "info", "f": "kill", "value": kill}));
    rows.push(leads(2, 0));
    rows.extend(send(1, 0, 12));
    let report = report(&rows);
    let chain = &worst(&report).chain;
    let killed = chain.iter().position(|link| link.label == "kill").expect("the kill is told");
    assert!(chain[..killed].iter().any(|link| link.text.ends_with("after the kill.")), "{chain:?}");
}

#[test]
fn a_leader_that_was_not_in_sync_shows_an_unclean_election() {
    let report = lost(&[1, 3], vec![leads(2, 1)]);
    assert_eq!(cause(&report), Some("unclean-election"));
    let told = |link: &Link| link.text.contains("in-sync replicas of t-0, leaving brokers 1 and 3");
    assert!(worst(&report).chain.iter().any(told), "{:?}", worst(&report).chain);
}

#[test]
fn a_case_with_a_rarer_cause_is_a_finding_of_its_own() {
    let mut rows = Vec::new();
    for (partition, in_sync) in [(0, [1, 3]), (1, [1, 2]), (2, [1, 2])] {
        for row in losing(&in_sync, vec![leads(2, 1)]) {
            let row = row.to_string().replace("t-0", &format!("t-{partition}"));
            let row = row.replace(r#""partition":0"#, &format!(r#""partition":{partition}"#));
            rows.push(serde_json::from_str(&row).unwrap());
        }
    }
    let report = report(&rows);
    let counts = report.findings.iter().map(|one| (one.signature.as_str(), one.count));
    assert_eq!(Vec::from_iter(counts), [("acknowledged-early", 2), ("unclean-election", 1)]);
    let examples = report.anomalies["lost-write"].examples.iter();
    let rarer =
        examples.filter(|one| one.finding == Some(Owner::Finding("unclean-election".into())));
    assert_eq!(Vec::from_iter(rarer.map(|one| one.key.as_deref())), [Some("t-0")]);
}

#[test]
fn a_leader_that_comes_back_without_the_record_did_not_have_it_on_disk() {
    let back = said(1, json!({"step": "recovered", "end": 1}));
    assert_eq!(cause(&lost(&[1, 2], vec![back, leads(1, 1)])), Some("not-on-disk"));
}

#[test]
fn a_new_leader_that_had_the_record_cut_its_own_log() {
    let cut = said(2, json!({"step": "truncated", "from": 2, "to": 1}));
    assert_eq!(cause(&lost(&[1, 2], vec![cut, leads(2, 1)])), Some("leader-cut-its-log"));
}

#[test]
fn what_a_node_went_through_before_the_record_was_sent_did_not_take_it() {
    let poll = |process: u32, second: i64| {
        let records = json!([["poll", {"t-0": [[0, 10], [1, second]]}]]);
        [
            client(process, "invoke", "poll", json!([["poll"]])),
            client(process, "ok", "poll", records),
        ]
    };
    let cut = |node: i32| said(node, json!({"step": "truncated", "from": 3, "to": 1}));
    let open = |kind: &str| client(1, kind, "send", json!([["send", "t-0", 11]]));
    let mut rows = vec![
        said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
        seen("isr", 1, json!({"isr": [1, 2]})),
        said(2, json!({"step": "follows", "epoch": 0, "end": 0})),
        said(2, json!({"step": "recovered", "end": 1})),
    ];
    rows.extend(send(0, 0, 10));
    rows.extend([open("invoke"), cut(2), leads(2, 1), cut(1)]);
    // The consumer receives the record after it was lost.
    rows.extend(poll(9, 11));
    rows.push(open("info"));
    rows.extend(send(2, 1, 12));
    rows.extend(poll(8, 12));
    assert_eq!(cause(&report(&rows)), Some("leader-cut-its-log"));
}

#[test]
fn request_logs_are_asked_for_only_if_the_traffic_was_not_captured() {
    let checked = json!({"what": "responses-checked", "responses": 9});
    let row =
        json!({"process": "cluster", "type": "info", "f": "client-witness", "value": checked});
    let [silent, captured] =
        [vec![], vec![row]].map(|rows| worst(&lost(&[1], rows)).missing.concat());
    assert!(silent.contains("kafka.request.logger"), "{silent}");
    assert!(captured.contains("wire.pcapng") && !captured.contains("logger"), "{captured}");
}

#[test]
fn without_a_word_of_the_nodes_no_cause_is_named_and_what_is_missing_is() {
    let change = json!({"from": 1, "to": 2, "epoch": 1});
    let mut rows = vec![seen("leader", 2, change)];
    rows.extend(send(0, 1, 11));
    rows.extend(send(1, 1, 12));
    let report = report(&rows);
    assert_eq!(cause(&report), None);
    assert_eq!(worst(&report).missing.len(), 1);
    assert!(report.story.iter().all(|sentence| !sentence.text.starts_with("Why:")));
}

/// Ten records, one a second; a consumer reads the first three, then these. `moved` says whether it was moved to the beginning first, so
/// that it cannot have fetched anything earlier.
fn passed_over(then: &[i64], moved: bool) -> Report {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    let poll = |records: Vec<[i64; 2]>| {
        let records = json!([["poll", {"t-0": records}]]);
        [client(9, "invoke", "poll", json!([["poll"]])), client(9, "ok", "poll", records)]
    };
    rows.extend((0..9).flat_map(|offset| send(0, offset, 10 + offset)));
    if moved {
        let mut assign = ["invoke", "ok"].map(|kind| client(9, kind, "assign", json!(["t-0"])));
        assign[1]["seek_to_beginning"] = json!(true);
        rows.extend(assign);
    }
    rows.extend(poll((0..3).map(|offset| [offset, 10 + offset]).collect()));
    rows.extend(send(0, 9, 19));
    rows.extend(poll(then.iter().map(|offset| [*offset, 10 + offset]).collect()));
    // Another consumer reads them all.
    rows.push(client(8, "invoke", "poll", json!([["poll"]])));
    let all: Vec<_> = (0..10).map(|offset| [offset, 10 + offset]).collect();
    rows.push(client(8, "ok", "poll", json!([["poll", {"t-0": all}]])));
    report(&rows)
}

#[test]
fn a_fetch_that_leaves_out_old_records_began_too_late() {
    let report = passed_over(&[5, 6, 7, 8, 9], true);
    assert_eq!(cause(&report), Some("fetch-begins-too-late"), "{:?}", report.findings);
    assert_eq!(report.findings.len(), 1);
}

#[test]
fn what_may_have_been_fetched_when_the_records_were_new_does_not_show_a_wrong_index() {
    let report = passed_over(&[5, 6, 7, 8, 9], false);
    assert_eq!(cause(&report), None, "{:?}", report.findings);
}

#[test]
fn fetches_that_leave_out_records_everywhere_do_not_show_a_wrong_index() {
    let report = passed_over(&[4, 6, 8, 9], true);
    assert_eq!(cause(&report), None, "{:?}", report.findings);
}

#[test]
fn new_records_that_a_waiting_consumer_misses_show_answers_that_begin_with_the_newest() {
    let poll = |process: u32, records: &[i64]| {
        let records: Vec<_> = records.iter().map(|offset| [*offset, 10 + offset]).collect();
        client(process, "ok", "poll", json!([["poll", {"t-0": records}]]))
    };
    let ask = |process: u32| client(process, "invoke", "poll", json!([["poll"]]));
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend(["invoke", "ok"].map(|kind| client(9, kind, "assign", json!(["t-0"]))));
    rows.extend(send(0, 0, 10));
    rows.push(ask(9));
    rows.extend((1..5).flat_map(|offset| send(0, offset, 10 + offset)));
    rows.extend([poll(9, &[0, 2, 4]), ask(8), poll(8, &[0, 1, 2, 3, 4])]);
    let report = report(&rows);
    assert_eq!(cause(&report), Some("waiting-fetch-skips"), "{:?}", report.findings);
}

#[test]
fn a_fault_that_began_after_the_damage_was_seen_is_not_named() {
    let kill = || {
        let value = json!({"fault": 0, "phase": "injected", "nodes": [1], "witnessed": true});
        json!({"process": "nemesis", "type": "info", "f": "kill", "value": value})
    };
    let report = |before: Vec<Value>, after: Vec<Value>| {
        let mut rows = before;
        rows.extend((0..3).flat_map(|offset| send(0, offset, 10 + offset)));
        rows.push(client(9, "invoke", "poll", json!([["poll"]])));
        rows.push(client(9, "ok", "poll", json!([["poll", {"t-0": [[0, 10], [2, 12]]}]])));
        rows.extend(after);
        rows.push(client(8, "invoke", "poll", json!([["poll"]])));
        rows.push(client(8, "ok", "poll", json!([["poll", {"t-0": [[0, 10], [1, 11], [2, 12]]}]])));
        report(&rows)
    };
    let named = |report: &Report| {
        let example = &report.anomalies["stale-read"].examples[0];
        (example.fault, example.sentence.contains("was killed"))
    };
    assert_eq!(named(&report(vec![kill()], Vec::new())), (Some(0), true));
    assert_eq!(named(&report(Vec::new(), vec![kill()])), (None, false));
}

pub(crate) fn member(process: u32, f: &str, value: Value, more: Value) -> [Value; 2] {
    let mut ok = client(process, "ok", f, value.clone());
    ok["group"] = json!("g");
    for (name, value) in more.as_object().into_iter().flatten() {
        ok[name] = value.clone();
    }
    [client(process, "invoke", f, value), ok]
}

pub(crate) fn given(process: u32, generation: i64) -> [Value; 2] {
    let log = json!([{"type": "assigned", "keys": ["t-0"], "generation": generation}]);
    member(process, "poll", json!([["poll", {}]]), json!({"rebalance_log": log}))
}

pub(crate) fn commits(process: u32, generation: i64, offset: i64) -> [Value; 2] {
    member(process, "commit", json!({"t-0": offset}), json!({"generation": generation}))
}

#[test]
fn a_commit_that_is_gone_was_lost_with_its_coordinator_or_by_the_one_that_stayed() {
    let coordinates = |node: i32, epoch: i64| {
        let mut leads = said(node, json!({"step": "leads", "epoch": epoch, "start": 0}));
        leads["value"]["topic"] = json!("__consumer_offsets");
        leads
    };
    let proved = |before: Vec<Value>, after: Vec<Value>| {
        let mut rows = vec![coordinates(1, 0)];
        rows.extend((0..4).flat_map(|offset| send(0, offset, 10 + offset)));
        rows.extend(commits(1, 1, 1));
        rows.extend(before);
        rows.extend(commits(1, 1, 3));
        rows.extend(after);
        rows.extend(member(1, "committed", json!({"t-0": 1}), json!({})));
        cause(&report(&rows)).map(str::to_owned)
    };
    let stayed = proved(Vec::new(), Vec::new());
    assert_eq!(stayed.as_deref(), Some("older-commit-answered"));
    let lost = proved(Vec::new(), vec![coordinates(2, 1)]);
    assert_eq!(lost.as_deref(), Some("commits-lost-with-coordinator"));
    // Either of them may have taken the commit.
    assert_eq!(proved(vec![coordinates(2, 1)], Vec::new()), None);
    let removal = member(2, "delete-groups", json!([]), json!({}));
    assert_eq!(proved(Vec::new(), removal.into()), None);
}

/// A commit of generation 1 after the topic-partition was given to member 2 in generation 2.
pub(crate) fn replaced(meanwhile: Vec<Value>) -> Report {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend((0..4).flat_map(|offset| send(0, offset, 10 + offset)));
    rows.extend(given(1, 1));
    rows.extend(given(2, 2));
    rows.extend(meanwhile);
    rows.extend(commits(1, 1, 3));
    report(&rows)
}

#[test]
fn a_member_that_was_never_told_shows_a_rebalance_that_did_not_wait() {
    assert_eq!(cause(&replaced(Vec::new())), Some("rebalance-did-not-wait"));
}

#[test]
fn a_member_that_knew_it_had_lost_its_partitions_shows_a_coordinator_that_takes_old_generations() {
    let log = json!([{"type": "revoked", "keys": ["t-0"], "generation": 1}]);
    let told = member(1, "poll", json!([["poll", {}]]), json!({"rebalance_log": log}));
    assert_eq!(cause(&replaced(told.into())), Some("old-generation-accepted"));
}

/// A member starts one record after its group's committed offset. Returns the cause, with that record written before or after the member
/// was assigned the topic-partition.
fn began_late(came_before: bool) -> Option<String> {
    let read = |offset: i64| json!([["poll", {"t-0": [[offset, 10 + offset]]}]]);
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend(send(0, 0, 10));
    rows.extend(given(1, 1));
    rows.extend(member(1, "poll", read(0), json!({})));
    rows.extend(commits(1, 1, 1));
    rows.extend(if came_before { send(0, 1, 11) } else { given(2, 2) });
    rows.extend(if came_before { given(2, 2) } else { send(0, 1, 11) });
    rows.extend(send(0, 2, 12));
    rows.extend(member(2, "poll", read(2), json!({})));
    cause(&report(&rows)).map(str::to_owned)
}

#[test]
fn only_a_record_that_was_there_shows_that_a_group_goes_on_too_late() {
    assert_eq!(began_late(true).as_deref(), Some("commit-taken-for-last"));
    assert_eq!(began_late(false), None);
}

#[test]
fn a_coordinator_that_may_have_been_struck_is_not_said_to_have_stayed() {
    let kill = json!({"fault": 0, "phase": "injected", "nodes": [1], "witnessed": true});
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend((0..4).flat_map(|offset| send(0, offset, 10 + offset)));
    rows.extend([commits(1, 1, 1), commits(1, 1, 3)].concat());
    rows.push(json!({"process": "nemesis", "type": "info", "f": "kill", "value": kill}));
    rows.extend(member(1, "committed", json!({"t-0": 1}), json!({})));
    assert_eq!(cause(&report(&rows)), None);
}

#[test]
fn a_log_that_ended_one_record_on_is_no_second_cause_beside_the_end_of_the_log() {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend((0..6).flat_map(|offset| send(0, offset, 10 + offset)));
    // A lagging coordinator treats offset 2, then 3, as the end.
    for (committed, told) in [(1, 2), (2, 3), (4, 6)] {
        rows.extend(commits(1, 1, committed));
        rows.extend(member(1, "committed", json!({"t-0": told}), json!({})));
    }
    let report = report_of(json!({"auto_commit": false}), &rows);
    assert_eq!(causes(&report), ["end-of-log-committed"]);
}

fn causes(report: &Report) -> Vec<&str> {
    report.findings.iter().filter_map(|finding| finding.cause.as_deref()).collect()
}

#[test]
fn the_record_of_a_leader_whose_election_is_seen_late_is_not_the_lost_one() {
    let mut rows = vec![
        said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
        seen("isr", 1, json!({"isr": [1, 2]})),
        client(1, "invoke", "send", json!([["send", "t-0", 12]])),
        client(9, "invoke", "poll", json!([["poll"]])),
        client(9, "ok", "poll", json!([["poll", {"t-0": [[0, 12]]}]])),
        client(1, "info", "send", json!([["send", "t-0", 12]])),
    ];
    rows.extend(send(0, 0, 11));
    rows.push(leads(2, 0));
    assert_eq!(causes(&report(&rows)), ["served-uncommitted"]);
}

#[test]
fn a_copy_whose_place_another_record_had_does_not_show_a_retry() {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend(send(0, 1, 11));
    for (process, first) in [(8, 11), (9, 10)] {
        rows.push(client(process, "invoke", "poll", json!([["poll"]])));
        rows.push(client(process, "ok", "poll", json!([["poll", {"t-0": [[0, first], [1, 11]]}]])));
    }
    let report = report(&rows);
    assert!(report.anomalies.contains_key("duplicate"));
    assert_eq!(causes(&report), [""; 0]);
}

/// Node 2 leads from offset 5. One client receives an end offset and then a lower one; the election is observed after this many of the
/// responses.
fn went_back(answers: [(i64, Option<i64>); 2], seen_after: usize) -> Option<String> {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend((0..7).flat_map(|offset| send(0, offset, 10 + offset)));
    let election = rows.len() + 2 * seen_after;
    for (end, epoch) in answers {
        let told = json!({"t-0": {"end": 7, "last_stable": end, "leader_epoch": epoch}});
        rows.extend(member(1, "list-offsets", told, json!({})));
    }
    rows.insert(election, leads(2, 5));
    cause(&report(&rows)).map(str::to_owned)
}

#[test]
fn only_who_answered_tells_a_new_leader_that_is_behind_from_a_deposed_one() {
    for seen_after in 0..3 {
        let behind = went_back([(5, Some(0)), (3, Some(1))], seen_after);
        assert_eq!(behind.as_deref(), Some("new-leader-behind"));
        let deposed = went_back([(5, Some(1)), (3, Some(0))], seen_after);
        assert_eq!(deposed.as_deref(), Some("deposed-leader-answers"));
    }
    assert_eq!(went_back([(5, None), (3, None)], 1), None);
    assert_eq!(went_back([(7, None), (3, None)], 1).as_deref(), Some("deposed-leader-answers"));
}

/// One producer's transactions, each with its outcome and the next offset of t-0; the first one also writes to t-1. A consumer reads
/// these offsets.
pub(crate) fn ended(outcomes: &[&str], read: &[i64]) -> Report {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    for (offset, outcome) in (0..).zip(outcomes) {
        let keys = if offset == 0 { &["t-0", "t-1"][..] } else { &["t-0"] };
        let sends = |record: Value| keys.iter().map(|key| json!(["send", key, record])).collect();
        rows.push(client(0, "invoke", "txn", sends(json!(10 + offset))));
        rows.push(client(0, outcome, "txn", sends(json!([offset, 10 + offset]))));
    }
    let read: Vec<_> = read.iter().map(|offset| [*offset, 10 + offset]).collect();
    rows.push(client(9, "invoke", "poll", json!([["poll"]])));
    rows.push(client(9, "ok", "poll", json!([["poll", {"t-0": read, "t-1": [[0, 10]]}]])));
    let config = json!({
        "acks": "all", "from_beginning": true, "transactional": true, "isolation_level": "read_committed",
    });
    report_of(config, &rows)
}

#[test]
fn what_a_missing_marker_explains_as_well_shows_no_wrong_marker() {
    assert_eq!(causes(&ended(&["ok", "ok"], &[1])), ["markers-differ"]);
    let torn = ended(&["ok", "fail", "ok"], &[2]);
    assert!(torn.anomalies.contains_key("torn-transaction"));
    assert_eq!(causes(&torn), [""; 0]);
}

#[test]
fn one_aborted_record_of_several_does_not_show_that_consumers_are_not_told_of_aborts() {
    let outcomes = ["ok", "fail", "ok", "fail", "fail", "ok"];
    assert_eq!(causes(&ended(&outcomes, &[0, 1, 2, 3, 4, 5])), ["aborted-records-served"]);
    let one = ended(&outcomes, &[0, 1, 2, 5]);
    assert!(one.anomalies.contains_key("G1a"));
    assert_eq!(causes(&one), [""; 0]);
}

pub(crate) fn fault(id: u64, f: &str, phase: &str, target: &str, nodes: &[i32]) -> Value {
    let value =
        json!({"fault": id, "phase": phase, "target": target, "nodes": nodes, "witnessed": true});
    json!({"process": "nemesis", "type": "info", "f": f, "value": value})
}

#[test]
fn a_torn_transaction_leads_its_finding_and_the_lost_record_follows() {
    let report = ended(&["ok", "ok"], &[1]);
    assert_eq!(report.findings.len(), 1);
    assert_eq!(worst(&report).anomaly, "torn-transaction");
    assert!(worst(&report).is_about("lost-write"));
    // Without a proved cause, too.
    let report = ended(&["ok", "fail", "ok"], &[2]);
    assert_eq!((cause(&report), &*worst(&report).anomaly), (None, "torn-transaction"));
    assert!(worst(&report).is_about("lost-write"));
}

#[test]
fn a_kill_of_all_brokers_is_told_as_that_even_if_it_overtook_the_acknowledgement() {
    let kill = |phase| fault(0, "kill-all", phase, "all", &[1, 2, 3]);
    let back = said(1, json!({"step": "recovered", "end": 0}));
    for at in [3, 4] {
        let mut rows = vec![
            said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
            seen("isr", 1, json!({"isr": [1, 2, 3]})),
        ];
        rows.extend(send(0, 0, 11));
        rows.insert(at, kill("injected"));
        rows.extend([kill("healed"), back.clone(), leads(1, 0)]);
        rows.extend(send(1, 0, 12));
        let report = report(&rows);
        assert_eq!(worst(&report).fault.as_deref(), Some("all brokers were killed"));
        assert!(report.headline.contains("all brokers were killed"), "{}", report.headline);
    }
}

#[test]
fn the_fault_of_a_finding_is_true_of_all_its_cases() {
    let failovers = |count: i32| {
        let mut rows = vec![
            said(1, json!({"step": "leads", "epoch": 0, "start": 0})),
            seen("isr", 1, json!({"isr": [1, 2, 3]})),
        ];
        for old in 1..=count {
            let (id, offset) = (u64::from(old.unsigned_abs()), i64::from(old) - 1);
            rows.extend(send(0, offset, 10 + offset));
            rows.push(fault(id, "kill", "injected", "leader", &[old]));
            rows.push(said(old + 1, json!({"step": "leads", "epoch": old, "start": offset})));
            rows.push(fault(id, "kill", "healed", "leader", &[old]));
            rows.extend(send(1, offset, 20 + offset));
        }
        worst(&report(&rows)).fault.clone().expect("a fault")
    };
    assert!(failovers(1).starts_with("broker 1 was killed"), "{}", failovers(1));
    assert_eq!(failovers(2), "a leader was killed");
}

#[test]
fn a_wrong_lookup_by_time_is_told_of_its_client_even_if_the_read_that_refutes_it_came_later() {
    let mut rows = vec![said(1, json!({"step": "leads", "epoch": 0, "start": 0}))];
    rows.extend((0..2).flat_map(|offset| send(0, offset, 10 + offset)));
    rows.push(client(2, "invoke", "offsets-for-times", json!({"t-0": 1000})));
    rows.push(client(2, "ok", "offsets-for-times", json!({"t-0": {"offset": 1, "ts": 1010}})));
    let records = json!([[0, 10, {"ts": 1000}], [1, 11, {"ts": 1010}]]);
    rows.push(client(1, "invoke", "poll", json!([["poll"]])));
    rows.push(client(1, "ok", "poll", json!([["poll", {"t-0": records}]])));
    let report = report_of(json!({"acks": "all"}), &rows);
    let told = worst(&report).chain.iter().find(|link| link.text.contains("was told offset 1"));
    assert_eq!(told.and_then(|link| link.process), Some(2), "{:?}", report.findings);
}
