//! The index as lists and trends use it: it always matches the directories.
#![expect(clippy::unwrap_used, reason = "the helpers of a test fail it by panicking")]

use chrono::{DateTime, TimeDelta, TimeZone, Utc};
use perjury_store::{
    FindingStatus, Index, Retention, RunDir, RunId, RunQuery, RunRecord, RunStatus, RunSummary,
    Sort, Store, StoreError, Triage, Triages,
};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::sync::Arc;

fn at(second: i64) -> DateTime<Utc> {
    Utc.with_ymd_and_hms(2026, 11, 23, 12, 0, 0).unwrap() + TimeDelta::seconds(second)
}

fn opened(dir: &tempfile::TempDir) -> (Arc<Store>, Index) {
    let store = Arc::new(Store::open(dir.path().join("store")).unwrap());
    let index = Index::open(Arc::clone(&store)).unwrap();
    (store, index)
}

/// A finished run with this verdict, on this version.
fn finished(store: &Store, name: &str, second: i64, verdict: &str, version: &str) -> RunDir {
    let run = store.create_run(name, at(second)).unwrap();
    let header = json!({
        "perjury": "history", "format": "1.0", "name": name, "seed": second, "workload": "queue",
        "nemesis": ["kill"], "cluster": {"driver": "testbed", "version": version},
    });
    fs::write(run.history_path(), format!("{header}\n")).unwrap();
    let anomalies = match verdict {
        "invalid" => json!({"lost-write": {"count": 3, "judgement": "violation"}}),
        _ => json!({"unseen": {"count": 1, "judgement": "allowed"}}),
    };
    run.write_report(&json!({
        "schema": "perjury.report/1", "verdict": verdict, "operations": 100 + second,
        "headline": format!("100% of orders_{second}"), "anomalies": anomalies,
        "findings": [{"signature": if verdict == "invalid" { "cut-by-leader" } else { "acks-1" },
            "anomaly": "lost-write", "count": 3, "why": format!("Node {second} did."),
            "judgement": if verdict == "invalid" { "violation" } else { "allowed" }}],
    }))
    .unwrap();
    run.mark_complete(at(second + 1)).unwrap();
    run
}

/// What the directories themselves say, the newest run first.
fn listed(store: &Store) -> Vec<RunSummary> {
    let names = |path: &Path| -> Vec<String> {
        let entries = fs::read_dir(path).into_iter().flatten();
        entries.map(|e| e.unwrap().file_name().into_string().unwrap()).collect()
    };
    let mut runs = Vec::new();
    for name in names(store.root()) {
        let times = names(&store.root().join(&name)).into_iter();
        let ids = times.filter_map(|time| RunId::new(&name, &time).ok());
        runs.extend(ids.map(|id| store.load(&id).unwrap().summary));
    }
    runs.sort_by(|a, b| (&b.started, &a.id).cmp(&(&a.started, &b.id)));
    runs
}

fn agree(store: &Store, index: &Index) {
    index.refresh().unwrap();
    assert_eq!(index.all().unwrap(), listed(store));
}

fn found(index: &Index, query: RunQuery) -> Vec<String> {
    let page = index.list(&RunQuery { limit: 100, ..query }).unwrap();
    assert_eq!(page.total, page.runs.len());
    page.runs.into_iter().map(|r| r.id).collect()
}

#[test]
fn whatever_happens_to_the_directories_the_index_follows() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    agree(&store, &index);
    let run = store.create_run("a", at(0)).unwrap();
    agree(&store, &index);
    assert_eq!(index.all().unwrap()[0].status, RunStatus::Running);
    fs::write(run.history_path(), "{\"perjury\":\"history\",\"workload\":\"queue\"}\n").unwrap();
    agree(&store, &index);
    run.write_report(&json!({"schema": "perjury.report/1", "verdict": "valid"})).unwrap();
    run.mark_complete(at(9)).unwrap();
    agree(&store, &index);
    let other = finished(&store, "b", 20, "invalid", "1");
    agree(&store, &index);
    // A directory that is copied in appears, and one that is moved away disappears.
    let copy = store.root().join("c/copied");
    fs::create_dir_all(&copy).unwrap();
    agree(&store, &index);
    for file in ["history.jsonl", "report.json", "status.json"] {
        fs::copy(other.path().join(file), copy.join(file)).unwrap();
        agree(&store, &index);
    }
    fs::rename(other.path(), dir.path().join("away")).unwrap();
    agree(&store, &index);
    fs::remove_dir_all(store.root().join("c")).unwrap();
    agree(&store, &index);
    assert_eq!(index.all().unwrap().len(), 1);
}

#[test]
fn a_report_changed_in_place_is_found_by_a_look_at_everything() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    let run = finished(&store, "a", 0, "valid", "1");
    agree(&store, &index);
    fs::write(run.report_path(), "{\"schema\": \"perjury.report/1\", \"verdict\": \"invalid\"}")
        .unwrap();
    assert_eq!(index.refresh_all().unwrap().read, 1);
    assert_eq!(index.all().unwrap(), listed(&store));
    assert_eq!(index.all().unwrap()[0].verdict.as_deref(), Some("invalid"));
}

#[test]
fn a_damaged_index_is_made_anew_and_reindexing_gives_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    for second in 0..5 {
        finished(&store, "a", second, "valid", "1");
    }
    agree(&store, &index);
    let before = index.all().unwrap();
    assert_eq!(index.reindex().unwrap().read, 5);
    assert_eq!(index.all().unwrap(), before);
    drop(index);
    fs::write(store.root().join(".index/index.sqlite"), "no database at all, but long enough")
        .unwrap();
    let index = Index::open(Arc::clone(&store)).unwrap();
    agree(&store, &index);
    assert_eq!(index.all().unwrap().len(), 5);
}

#[test]
fn the_list_is_searched_filtered_sorted_and_grouped() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    finished(&store, "a", 1, "valid", "1");
    finished(&store, "a", 2, "invalid", "2");
    finished(&store, "b", 3, "unknown", "2");
    agree(&store, &index);
    let text = |t: &str| Some(t.to_owned());
    let of = |query: RunQuery| {
        let times = found(&index, query).into_iter();
        times.map(|id| id.split_at(id.len() - 6).1[..1].to_owned()).collect::<String>()
    };
    assert_eq!(of(RunQuery::default()), "321");
    assert_eq!(of(RunQuery { q: vec!["LOST".into(), "a/".into()], ..RunQuery::default() }), "2");
    // Percent and underscore match literally.
    assert_eq!(
        of(RunQuery { q: vec!["100%".into(), "orders_1".into()], ..RunQuery::default() }),
        "1"
    );
    assert_eq!(of(RunQuery { q: vec!["1%o".into()], ..RunQuery::default() }), "");
    assert_eq!(
        of(RunQuery { verdict: vec!["invalid".into(), "valid".into()], ..RunQuery::default() }),
        "21"
    );
    assert_eq!(of(RunQuery { status: vec!["running".into()], ..RunQuery::default() }), "");
    assert_eq!(of(RunQuery { anomaly: text("lost-write"), ..RunQuery::default() }), "2");
    assert_eq!(
        of(RunQuery { nemesis: text("kill"), name: text("a"), ..RunQuery::default() }),
        "21"
    );
    assert_eq!(of(RunQuery { cluster: text("TESTBED 2"), ..RunQuery::default() }), "32");
    let since = at(2).timestamp_millis();
    assert_eq!(
        of(RunQuery { since_ms: Some(since), until_ms: Some(since), ..RunQuery::default() }),
        "2"
    );
    assert_eq!(of(RunQuery { sort: "operations".parse().unwrap(), ..RunQuery::default() }), "123");
    assert_eq!(of(RunQuery { sort: "verdict".parse().unwrap(), ..RunQuery::default() }), "231");
    assert!("-colour".parse::<Sort>().unwrap_err().contains("started"));

    let page = index.list(&RunQuery { limit: 1, offset: 1, ..RunQuery::default() }).unwrap();
    assert_eq!((page.runs.len(), page.total, page.stored), (1, 3, 3));
    assert_eq!((page.verdicts.invalid, page.verdicts.valid, page.verdicts.unknown), (1, 1, 1));
    let groups = index.groups(&RunQuery::default()).unwrap();
    let brief: Vec<_> = groups.iter().map(|g| (g.name.as_str(), g.runs, g.invalid)).collect();
    assert_eq!(brief, [("b", 1, 0), ("a", 2, 1)]);
    assert_eq!(groups[1].latest.verdict.as_deref(), Some("invalid"));
}

#[test]
fn a_trend_keeps_flakes_apart_and_versions_side_by_side() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    for (second, verdict, version) in
        [(1, "valid", "1"), (2, "valid", "1"), (3, "invalid", "2"), (4, "unknown", "2")]
    {
        finished(&store, "a", second, verdict, version);
    }
    finished(&store, "other", 5, "invalid", "2");
    store.create_run("a", at(6)).unwrap();
    agree(&store, &index);
    let trend = index.trend("a", &[]).unwrap();
    assert_eq!((trend.judged.violations, trend.judged.judged, trend.flakes), (1, 3, 1));
    assert_eq!(trend.points.len(), 5);
    let versions: Vec<_> = trend
        .by_version
        .iter()
        .map(|v| (v.version.as_deref(), v.judged.violations, v.judged.judged))
        .collect();
    assert_eq!(versions, [(None, 0, 0), (Some("testbed 1"), 0, 2), (Some("testbed 2"), 1, 1)]);
    assert_eq!(index.trend("nobody", &[]).unwrap().judged.interval, [0.0, 1.0]);
}

#[test]
fn runs_that_are_gone_still_count_in_a_trend_and_none_counts_twice() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    let there = finished(&store, "a", 5, "invalid", "2");
    agree(&store, &index);
    let gone = |id: String, second: i64, verdict: Option<&str>, version: Option<&str>| RunRecord {
        id,
        started_ms: at(second).timestamp_millis(),
        verdict: verdict.map(str::to_owned),
        cluster: version.map(str::to_owned),
        ..RunRecord::default()
    };
    let records = [
        gone("a/first".into(), 1, Some("valid"), Some("testbed 1")),
        gone("a/later".into(), 9, Some("valid"), None),
        gone("a/cut".into(), 3, None, None),
        gone("b/other".into(), 2, Some("valid"), None),
        // The directory takes precedence over a record of the same run.
        gone(there.id().to_string(), 5, Some("valid"), Some("testbed 2")),
    ];
    let trend = index.trend("a", &records).unwrap();
    assert_eq!((trend.judged.violations, trend.judged.judged, trend.flakes), (1, 3, 1));
    let points: Vec<_> = trend.points.iter().map(|p| (p.verdict.as_str(), p.is_gone)).collect();
    assert_eq!(points, [("valid", true), ("none", true), ("invalid", false), ("valid", true)]);
    let versions: Vec<_> = trend
        .by_version
        .iter()
        .map(|v| (v.version.as_deref(), v.judged.violations, v.judged.judged))
        .collect();
    assert_eq!(versions, [(None, 0, 1), (Some("testbed 1"), 0, 1), (Some("testbed 2"), 1, 1)]);
}

#[test]
fn retention_never_takes_what_broke_a_promise_or_is_not_judged() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    finished(&store, "a", 1, "valid", "1");
    finished(&store, "a", 2, "invalid", "1");
    finished(&store, "a", 3, "valid", "1");
    fs::remove_file(finished(&store, "a", 4, "valid", "1").report_path()).unwrap();
    store.create_run("a", at(5)).unwrap();
    finished(&store, "a", 6, "valid", "1");
    agree(&store, &index);
    let later = at(10 * 86_400);
    let gone = |rules: Retention| -> Vec<String> {
        let gone = index.expired(&rules.into(), later).unwrap().runs;
        gone.iter().map(|id| id.time()[13..15].to_owned()).collect()
    };
    assert_eq!(gone(Retention::default()), Vec::<String>::new());
    assert_eq!(gone(Retention { days: Some(5), newest: None }), ["01", "03", "06"]);
    assert_eq!(gone(Retention { days: Some(5), newest: Some(1) }), ["01", "03"]);
    assert_eq!(gone(Retention { days: Some(20), newest: None }), Vec::<String>::new());
    let rules = Retention { days: Some(5), newest: None };
    for id in index.expired(&rules.into(), later).unwrap().runs {
        store.remove_run(&id).unwrap();
        assert!(matches!(store.run_dir(&id), Err(StoreError::NoSuchRun { .. })));
    }
    agree(&store, &index);
    assert_eq!(index.all().unwrap().len(), 3);
    let newest = store.latest(Some("a")).unwrap();
    assert!(matches!(store.remove_run(newest.id()), Err(StoreError::Running { .. })));
}

#[test]
fn a_finding_is_one_line_for_all_runs_and_comes_back_after_it_was_fixed() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    finished(&store, "a", 1, "valid", "1");
    finished(&store, "a", 2, "invalid", "1");
    finished(&store, "a", 3, "valid", "2");
    // Runs of a name that never showed it do not count towards its frequency.
    finished(&store, "b", 4, "valid", "2");
    agree(&store, &index);
    let only = |index: &Index| <[_; 1]>::try_from(index.findings().unwrap()).unwrap();
    let [known] = only(&index);
    assert_eq!((known.cluster.as_str(), known.runs, known.of), ("testbed", 1, 3));
    let versions: Vec<_> =
        known.versions.iter().map(|v| (v.version.as_str(), v.runs, v.of)).collect();
    assert_eq!(versions, [("1", 1, 2), ("2", 0, 1)]);
    let triages = Triages::of(&store);
    let decide = |status, ticket: Option<&str>| {
        let (cluster, signature) = ("testbed".to_owned(), "cut-by-leader".to_owned());
        let ticket = ticket.map(str::to_owned);
        triages.decide(Triage {
            runs: Vec::new(),
            cluster,
            signature,
            status,
            ticket,
            decided: at(10),
        })
    };
    let refused = decide(FindingStatus::Reported, Some("file:///etc/passwd"));
    assert!(matches!(refused, Err(StoreError::BadTicket { .. })));
    decide(FindingStatus::Fixed, Some("https://bugs.example/7")).unwrap();
    assert_eq!(only(&index)[0].status, FindingStatus::Fixed);
    let again = finished(&store, "a", 20, "invalid", "2");
    agree(&store, &index);
    // Triage decisions outlive the index.
    index.reindex().unwrap();
    let [known] = only(&index);
    assert_eq!((known.status, known.runs), (FindingStatus::Reopened, 2));
    assert_eq!(known.ticket.as_deref(), Some("https://bugs.example/7"));
    assert_eq!(
        (known.last.run, known.finding.why.as_str()),
        (again.id().to_string(), "Node 20 did.")
    );
    assert_eq!(index.findings_of(again.id()).unwrap()[0].first.run, known.first.run);
}

/// A valid run of an attached cluster that lost this many of 1,000 records.
fn lossy(store: &Store, second: i64, lost: u64) -> RunDir {
    let run = finished(store, "a", second, "valid", "1");
    let planned = json!({"described_as": "staging", "bootstrap": "k1:9092", "version": "3.9.1"});
    let header = json!({"perjury": "history", "cluster": {"driver": "attach"}, "plan": {"cluster": planned}});
    fs::write(run.history_path(), format!("{header}\n")).unwrap();
    run.write_report(&json!({
        "schema": "perjury.report/1", "verdict": "valid",
        "answer": {"tone": if lost > 0 { "warning" } else { "good" }, "records": "Counted."},
        "ledger": {"acknowledged": 1000, "present": 1000 - lost, "lost": lost, "partitions": []},
        "anomalies": {
            "int-send-skip": {"count": 300, "judgement": "allowed", "harmless": true},
            "lost-write": {"count": 1, "judgement": "allowed"},
        },
    }))
    .unwrap();
    run
}

#[test]
fn loss_that_breaks_no_promise_reaches_the_list_its_order_and_the_trend() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    let damaged = lossy(&store, 1, 180).id().to_string();
    lossy(&store, 2, 0);
    finished(&store, "a", 3, "unknown", "1");
    agree(&store, &index);
    let by_verdict = RunQuery { sort: "verdict".parse().unwrap(), ..RunQuery::default() };
    assert_eq!(found(&index, by_verdict)[0], damaged);
    let run = index.of_ids(&[&damaged]).unwrap().remove(0);
    assert_eq!((run.tone(), run.ledger.map(|l| l.lost)), (Some("warning"), Some(180)));
    assert_eq!(run.anomalies.keys().collect::<Vec<_>>(), ["lost-write"]);
    assert_eq!(run.observations["int-send-skip"], 300);
    assert_eq!(index.groups(&RunQuery::default()).unwrap()[0].warnings, 1);
    let sum = index.ledger().unwrap();
    assert_eq!((sum.runs, sum.runs_with_loss, sum.records.acknowledged), (2, 1, 2000));
    assert_eq!(index.trend("a", &[]).unwrap().ledger, sum);
    let before = r#"{"id":"a/old","started_ms":1,"verdict":"valid","cluster":null}"#;
    let old: RunRecord = serde_json::from_str(before).unwrap();
    let new = RunRecord { id: "a/new".into(), ledger: run.ledger, ..old.clone() };
    assert_eq!(index.trend("a", &[old, new]).unwrap().ledger.records.lost, 360);
}

#[test]
fn an_attached_cluster_is_listed_and_found_by_name_address_and_version() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    lossy(&store, 1, 0);
    agree(&store, &index);
    let run = index.all().unwrap().remove(0);
    assert_eq!((&*run.subject().driver, run.cluster.as_deref()), ("attach", Some("attach 3.9.1")));
    let q = vec!["staging".into(), "k1:9092".into()];
    assert_eq!(found(&index, RunQuery { q, ..RunQuery::default() }), [run.id]);
}

#[test]
fn an_index_from_before_the_ledger_is_rebuilt() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    lossy(&store, 1, 180);
    agree(&store, &index);
    drop(index);
    let old = rusqlite::Connection::open(store.root().join(".index/index.sqlite")).unwrap();
    old.execute_batch(
        "ALTER TABLE runs DROP COLUMN tone; ALTER TABLE runs DROP COLUMN ledger;
         UPDATE runs SET settled = 1, summary = json_remove(summary, '$.ledger', '$.answer', '$.observations');
         PRAGMA user_version = 3;",
    )
    .unwrap();
    drop(old);
    let index = Index::open(Arc::clone(&store)).unwrap();
    agree(&store, &index);
    assert_eq!(index.ledger().unwrap().records.lost, 180);
}

#[test]
fn a_reported_finding_keeps_its_ticket_until_it_is_opened_again() {
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    finished(&store, "a", 1, "invalid", "1");
    agree(&store, &index);
    let (triages, url) = (Triages::of(&store), "https://bugs.example/7");
    let of = |name: &str| perjury_store::Subject { name: name.into(), driver: "testbed".into() };
    let ticket = |name| triages.ticket(&of(name), "cut-by-leader").unwrap();
    assert_eq!(ticket("testbed"), None);
    triages.mark_reported(&of("testbed"), "cut-by-leader", url, None).unwrap();
    assert_eq!((ticket("testbed").as_deref(), ticket("app:billing")), (Some(url), None));
    assert_eq!(triages.ticket(&of("testbed").allowing(), "cut-by-leader").unwrap(), None);
    assert_eq!(index.findings().unwrap()[0].status, FindingStatus::Reported);
    let reported = triages.all().unwrap().remove(0);
    triages.decide(Triage { runs: Vec::new(), status: FindingStatus::Open, ..reported }).unwrap();
    assert_eq!(ticket("testbed"), None);
}

#[test]
fn a_decision_holds_only_for_its_own_signature() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = opened(&dir);
    let subject = perjury_store::Subject { name: "testbed".into(), driver: "testbed".into() };
    let (triages, url) = (Triages::of(&store), "https://bugs.example/7");
    let ticket = |signature| triages.ticket(&subject, signature).unwrap();
    triages.mark_reported(&subject, "broker-crash", url, None).unwrap();
    triages.mark_reported(&subject, "stuck-broker-logged-panic-in-log.rs", url, None).unwrap();
    assert_eq!(ticket("broker-crash").as_deref(), Some(url));
    assert_eq!(ticket("broker-crash-logged-panic-in-log.rs"), None);
    assert_eq!(
        [ticket("stuck-broker"), ticket("stuck-broker-logged-panic-in-net.rs")],
        [None, None]
    );
}

#[test]
fn an_old_decision_goes_to_each_finding_that_it_held_for() {
    use FindingStatus::{Fixed, Open};
    let dir = tempfile::tempdir().unwrap();
    let (store, index) = opened(&dir);
    let runs = [1, 2, 3].map(|second| finished(&store, "a", second, "invalid", "1"));
    let plans = [
        json!({"client_library": "sarama 1.0"}),
        json!({"cluster": {"described_as": "staging-cluster"}}),
    ];
    for (run, plan) in runs[1..].iter().zip(plans) {
        let header = json!({"perjury": "history", "cluster": {"driver": "testbed"}, "plan": plan});
        fs::write(run.history_path(), format!("{header}\n")).unwrap();
    }
    index.reindex().unwrap();
    // As releases 0.3.0, 0.4.0 and 0.5.0 wrote them.
    for (mut old, statuses) in [
        (json!({}), [Fixed, Fixed, Fixed]),
        (json!({"exact": true}), [Fixed, Fixed, Open]),
        (json!({"exact": true, "by_client": true}), [Fixed, Open, Open]),
    ] {
        (old["cluster"], old["signature"]) = (json!("testbed"), json!("cut-by-leader"));
        (old["status"], old["decided"]) = (json!("fixed"), json!(at(10)));
        let migrated = migrated(&store, &json!([old]));
        let mut all = index.findings().unwrap();
        all.sort_by_key(|one| one.cluster.len());
        let told = all.iter().map(|one| (one.cluster.as_str(), one.status));
        let clusters = ["testbed", "testbed+sarama", "staging-cluster"];
        assert_eq!(Vec::from_iter(told), Vec::from_iter(clusters.into_iter().zip(statuses)));
        assert_eq!((all[0].clients.len(), all[1].clients.len()), (2, 2));
        // Retention keeps the runs that it may have been about.
        let own = migrated.iter().find(|one| one.cluster == "testbed").unwrap();
        assert_eq!(own.runs, [runs[0].id().to_string()]);
    }
}

/// The decisions of a store after those of an earlier release were migrated. A second migration must change nothing.
fn migrated(store: &Store, old: &serde_json::Value) -> Vec<Triage> {
    let path = store.root().join(".findings.json");
    fs::write(&path, old.to_string()).unwrap();
    store.migrate_triages().unwrap();
    let once = fs::read(&path).unwrap();
    store.migrate_triages().unwrap();
    assert_eq!(fs::read(&path).unwrap(), once);
    Triages::of(store).all().unwrap()
}

#[test]
fn only_a_decision_from_before_errors_were_in_signatures_goes_to_crashes_with_errors() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = opened(&dir);
    let (run, logged) = (finished(&store, "a", 1, "invalid", "1"), "broker-crash-logged-panic");
    let mut report: serde_json::Value = run.report().unwrap().unwrap();
    report["findings"][0]["signature"] = logged.into();
    run.write_report(&report).unwrap();
    let mut old = json!({
        "cluster": "testbed", "exact": true, "by_client": true, "signature": "broker-crash", "status": "fixed", "decided": at(10),
    });
    let signatures = |old: &serde_json::Value| {
        Vec::from_iter(migrated(&store, &json!([old])).into_iter().map(|one| one.signature))
    };
    assert_eq!(signatures(&old), ["broker-crash", logged]);
    old["runs"] = json!(["a/another"]);
    assert_eq!(signatures(&old), ["broker-crash"]);
}
