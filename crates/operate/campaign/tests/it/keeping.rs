//! Retention of runs.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use chrono::{DateTime, TimeDelta, Utc};
use perjury_campaign::{
    Campaign, CampaignState, CampaignStore, Overview, RunState, parse_plan, policy, trend,
};
use perjury_run::{Author, Clusters};
use perjury_store::{Index, Policy, Retention, RunId, Store, Triages, disk_usage};
use serde_json::json;
use std::fs;
use std::sync::Arc;
use tempfile::TempDir;

const NIGHT: &str = "name = \"night\"\nseeds = [1, 2, 3, 4]\n";

/// An empty store. It lasts as long as its folder is held.
fn opened() -> (TempDir, Arc<Store>, Index, CampaignStore) {
    let root = tempfile::tempdir().unwrap();
    let store = Arc::new(Store::open(root.path()).unwrap());
    let index = Index::open(Arc::clone(&store)).unwrap();
    let campaigns = CampaignStore::open(Arc::clone(&store)).unwrap();
    (root, store, index, campaigns)
}

/// A campaign of the runs of `toml`, whose plan file is `stored`.
fn created(campaigns: &CampaignStore, toml: &str, stored: &str, now: DateTime<Utc>) -> Campaign {
    let (plan, clusters) = (parse_plan(toml).unwrap(), Clusters::default());
    let runs = plan.expand(clusters.for_author(Author::User), &|_| Err("none".into())).unwrap();
    campaigns.create(&plan.name, stored, false, &runs, now).unwrap()
}

fn save(campaigns: &CampaignStore, campaign: &Campaign) {
    let file = campaigns.plan_file(&campaign.id).unwrap().with_file_name("campaign.json");
    fs::write(file, serde_json::to_string(campaign).unwrap()).unwrap();
}

fn expired(index: &Index, policy: &Policy, now: DateTime<Utc>) -> Vec<RunId> {
    index.expired(policy, now).unwrap().runs
}

fn prune(
    index: &Index,
    campaigns: &CampaignStore,
    policy: &Policy,
    now: DateTime<Utc>,
) -> Vec<RunId> {
    let pruned = perjury_campaign::prune(index, campaigns, policy, now).unwrap();
    assert!(pruned.failures.is_empty(), "{pruned:?}");
    pruned.gone
}

fn place(store: &Store, name: &str, at: DateTime<Utc>, verdict: &str) -> RunId {
    let dir = store.create_run(name, at).unwrap();
    let found = if verdict == "invalid" { "violation" } else { "allowed" };
    dir.write_report(&json!({
        "schema": "perjury.report/1", "verdict": verdict,
        "anomalies": {"lost-write": {"count": 1, "judgement": found}},
    }))
    .unwrap();
    fs::write(dir.history_path(), "{\"perjury\":\"history\",\"format\":\"1.0\"}\n").unwrap();
    dir.mark_running(at).unwrap();
    dir.mark_complete(at).unwrap();
    dir.id().clone()
}

#[test]
fn violations_pins_and_unfinished_campaigns_stay_and_plans_have_their_own_rules() {
    let (_root, store, index, campaigns) = opened();
    let now = Utc::now();
    let old = |days: i64| now - TimeDelta::days(days);
    let gone = place(&store, "night", old(9), "valid");
    let lost = place(&store, "night", old(8), "invalid");
    let pinned = place(&store, "night", old(7), "valid");
    let young = place(&store, "night", old(1), "valid");
    let own = place(&store, "release", old(6), "valid");
    store.run_dir(&pinned).unwrap().pin(true).unwrap();
    let rules = Retention { days: Some(5), newest: None };

    let none = expired(&index, &policy(&campaigns, Retention::default()), now);
    assert_eq!(none, []);
    assert_eq!(expired(&index, &policy(&campaigns, rules), now), [gone.clone(), own.clone()]);

    let toml = "name = \"release\"\n[keep]\nnewest = 3\n";
    // The rules of a stored plan file hold even if today's release would refuse the file.
    let stored = format!("{toml}[run]\nof_an_earlier_release = 1\n");
    let campaign = created(&campaigns, toml, &stored, now);
    let kept = policy(&campaigns, rules);
    assert_eq!(kept.of_names["release"], Retention { days: None, newest: Some(3) });
    assert_eq!(prune(&index, &campaigns, &kept, now), std::slice::from_ref(&gone));
    assert!(!store.run_dir(&gone).is_ok_and(|d| d.path().exists()));

    let mut under_way = campaign.clone();
    under_way.runs[0].run = Some(own.to_string());
    save(&campaigns, &under_way);
    let none_of_it = Retention { days: Some(0), newest: None };
    let mut all = policy(&campaigns, none_of_it);
    all.of_names.clear();
    assert_eq!(expired(&index, &all, now), [young], "{lost} broke a promise, {own} is wanted");
}

/// Deleting runs must not make violations look more likely, whether the runs belong to a campaign or not.
#[test]
fn retention_does_not_raise_the_probability_of_a_violation() {
    let (_root, store, index, campaigns) = opened();
    let now = Utc::now();
    let day = |n: i64| now - TimeDelta::days(n);
    for (name, count) in [("single", 3), ("night-acks-1", 2)] {
        (0..count).for_each(|n| drop(place(&store, name, day(20 + n), "valid")));
        place(&store, name, day(10), "invalid");
        place(&store, name, day(9), "unknown");
    }
    let counted = |name: &str| {
        index.refresh_all().unwrap();
        let t = trend(&index, &campaigns, name).unwrap();
        (t.judged.violations, t.judged.judged, t.flakes)
    };
    assert_eq!((counted("single"), counted("night-acks-1")), ((1, 4, 1), (1, 3, 1)));
    let policy = Policy::from(Retention { days: Some(5), newest: None });
    assert_eq!(prune(&index, &campaigns, &policy, now).len(), 7);
    assert_eq!(index.all().unwrap().len(), 2, "the violations");
    assert_eq!((counted("single"), counted("night-acks-1")), ((1, 4, 1), (1, 3, 1)));
    let gone = trend(&index, &campaigns, "single").unwrap();
    assert_eq!(gone.points.iter().filter(|p| p.is_gone).count(), 4);
    for name in ["../.campaigns/gone/single", "/etc/passwd", ""] {
        assert_eq!(counted(name), (0, 0, 0), "{name}");
    }
}

/// Somebody removed a folder by hand: the campaign still knows its result.
#[test]
fn a_campaign_remembers_runs_whose_directories_are_gone() {
    let (root, store, index, campaigns) = opened();
    let now = Utc::now();
    let mut campaign = created(&campaigns, NIGHT, NIGHT, now);
    let states = [RunState::Done, RunState::Done, RunState::Interrupted, RunState::Running];
    let verdicts = [Some("valid"), Some("invalid"), None, None];
    for ((run, state), verdict) in campaign.runs.iter_mut().zip(states).zip(verdicts) {
        let id = place(
            &store,
            "night",
            now - TimeDelta::days(i64::try_from(run.seed).unwrap()),
            "valid",
        );
        (run.run, run.state) = (Some(id.to_string()), state);
        run.verdict = verdict.map(str::to_owned);
    }
    save(&campaigns, &campaign);
    fs::remove_dir_all(root.path().join("night")).unwrap();
    index.refresh_all().unwrap();
    let t = trend(&index, &campaigns, "night").unwrap();
    assert_eq!((t.judged.violations, t.judged.judged, t.flakes), (1, 2, 1));
    assert!(t.points.iter().all(|p| p.is_gone && p.started_ms > 0), "{:?}", t.points);
}

#[test]
fn a_size_limit_keeps_examples_decisions_pins_and_all_counts() {
    let (root, store, index, campaigns) = opened();
    let now = Utc::now();
    let runs = Vec::from_iter((0..12).map(|night| {
        let verdict = if night < 8 { "invalid" } else { "valid" };
        let id = place(&store, "night", now - TimeDelta::days(12 - night), verdict);
        fs::write(store.run_dir(&id).unwrap().path().join("wire.pcapng"), vec![1; 1 << 20])
            .unwrap();
        id
    }));
    let subject = store.load(&runs[0]).unwrap().summary.subject();
    let ticket = "https://bugs.example/7";
    Triages::of(&store)
        .mark_reported(&subject, "lost-write", ticket, Some(runs[2].to_string()))
        .unwrap();
    store.run_dir(&runs[4]).unwrap().pin(true).unwrap();
    let counts = || {
        index.refresh_all().unwrap();
        let finding = index.findings().unwrap().remove(0);
        (
            finding.runs,
            finding.of,
            finding.history,
            trend(&index, &campaigns, "night").unwrap().judged,
        )
    };
    let before = counts();
    assert_eq!(prune(&index, &campaigns, &Policy::default(), now), []);

    let limited = |bytes| Policy { max_bytes: Some(bytes), ..Policy::default() };
    let nights = |ids: Vec<RunId>| {
        Vec::from_iter(ids.iter().map(|id| runs.iter().position(|own| own == id).unwrap()))
    };
    assert_eq!(nights(prune(&index, &campaigns, &limited(8 << 20), now)), [1, 3, 5, 6, 8]);
    assert!(disk_usage(root.path()) <= 8 << 20);
    assert_eq!(nights(prune(&index, &campaigns, &limited(1 << 20), now)), [9, 10, 11]);
    assert_eq!((counts(), before.0, before.1), (before.clone(), 8, 12));
}

#[test]
fn every_rule_keeps_what_people_refer_to() {
    let now = Utc::now();
    let by_number = Policy::from(Retention { days: None, newest: Some(0) });
    let by_age = Policy::from(Retention { days: Some(0), newest: None });
    let by_size = Policy { max_bytes: Some(1), ..Policy::default() };
    for policy in [by_number, by_age, by_size] {
        let (root, store, index, campaigns) = opened();
        let [plain, ticket, decided, shared, once_shared] =
            [5, 4, 3, 2, 1].map(|days| place(&store, "a", now - TimeDelta::days(days), "valid"));
        store.run_dir(&ticket).unwrap().record_ticket("https://bugs.example/1").unwrap();
        let subject = store.load(&decided).unwrap().summary.subject().allowing();
        Triages::of(&store)
            .mark_reported(&subject, "x", "https://bugs.example/2", Some(decided.to_string()))
            .unwrap();
        let links = json!([
            {"name": "admin"},
            {"run": shared, "expires": now + TimeDelta::hours(1)},
            {"run": once_shared, "expires": now - TimeDelta::hours(1)},
        ]);
        fs::create_dir(root.path().join(".access")).unwrap();
        fs::write(root.path().join(".access/tokens.json"), "[").unwrap();
        assert!(index.expired(&policy, now).is_err(), "nothing is known to be free");
        fs::write(root.path().join(".access/tokens.json"), links.to_string()).unwrap();
        assert_eq!(prune(&index, &campaigns, &policy, now), [plain, once_shared], "{policy:?}");
    }
}

#[test]
fn a_campaign_has_the_same_totals_after_its_runs_were_deleted() {
    let (root, store, index, campaigns) = opened();
    let now = Utc::now();
    let mut campaign = created(&campaigns, NIGHT, NIGHT, now);
    for (run, days) in campaign.runs.iter_mut().zip(1..) {
        let id = place(&store, "night", now - TimeDelta::days(days), "invalid");
        let dir = store.run_dir(&id).unwrap();
        let mut report: serde_json::Value = dir.report().unwrap().unwrap();
        report["ledger"] = json!({"acknowledged": 100, "present": 100, "duplicated": days});
        dir.write_report(&report).unwrap();
        (run.run, run.state) = (Some(id.to_string()), RunState::Done);
        run.verdict = Some("invalid".into());
    }
    campaign.state = CampaignState::Done;
    save(&campaigns, &campaign);
    let before = Overview::read(&campaign, &campaigns, &index).unwrap();
    assert!(before.conclusion.contains("4 runs duplicated 10"), "{}", before.conclusion);
    // A full disk has cut an earlier record within a character.
    fs::create_dir(root.path().join(".campaigns/gone")).unwrap();
    fs::write(root.path().join(".campaigns/gone/night.jsonl"), b"{\"id\":\"\xc3").unwrap();
    let limited = Policy { max_bytes: Some(1), ..policy(&campaigns, Retention::default()) };
    assert_eq!(prune(&index, &campaigns, &limited, now).len(), 2);
    assert_eq!(Overview::read(&campaign, &campaigns, &index).unwrap(), before);
}
