//! Which stored runs a campaign replays to verify fixes.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use chrono::Utc;
use perjury_campaign::{Replays, Resolved, parse_plan};
use perjury_run::{Author, Clusters};
use perjury_store::{Index, Provenance, Store};
use serde_json::json;
use std::sync::Arc;

fn runs(settings: &str) -> Vec<Resolved> {
    let plan = parse_plan(&format!("name = 'nightly'\n[run]\n{settings}")).unwrap();
    plan.expand(Clusters::default().for_author(Author::User), &|_| Err(String::new())).unwrap()
}

/// The replays on this build, after one run of build 1 with these settings has lost a record.
fn replays(earlier: &str, build: &str) -> Vec<Resolved> {
    let root = tempfile::tempdir().unwrap();
    let store = Arc::new(Store::open(root.path()).unwrap());
    let dir = store.create_run("nightly", Utc::now()).unwrap();
    let header = json!({"perjury": "history", "format": "1.0", "cluster": {"driver": "testbed"}});
    std::fs::write(dir.history_path(), format!("{header}\n")).unwrap();
    dir.write_plan(&runs(earlier)[0].plan).unwrap();
    dir.write_provenance(&Provenance { build: Some("1".into()), ..Provenance::default() }).unwrap();
    let anomalies = json!({"lost-write": {"count": 1, "judgement": "violation"}});
    dir.write_report(
        &json!({"schema": "perjury.report/1", "verdict": "invalid", "anomalies": anomalies}),
    )
    .unwrap();
    dir.mark_complete(Utc::now()).unwrap();
    let index = Index::open(store).unwrap();
    index.refresh().unwrap();
    Replays::before("nightly", &runs("binary = '/new/broker'"), Some(build), &index).unwrap().runs
}

#[test]
fn an_example_keeps_its_settings_and_gets_the_new_program() {
    let all = replays("binary = '/old/broker'\nnodes = 5\nrate = 77", "2");
    let plan = &all[0].plan;
    assert_eq!((all.len(), plan.cluster.nodes), (5, 5));
    assert_eq!(plan.cluster.binary, Some("/new/broker".into()));
    assert_eq!(plan.worker, runs("nodes = 5\nrate = 77")[0].plan.worker);
    assert_eq!(replays("", "1"), [], "that build is known to have the bug");
}

#[test]
fn a_stored_plan_cannot_start_a_program_that_the_campaign_does_not() {
    assert_eq!(replays("client_command = 'sh planted.sh'", "2"), []);
}
