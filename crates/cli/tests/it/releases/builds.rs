//! What stores have held since 0.6.0: builds, counts of deleted runs, timetables, messages and shards.

use super::{Release, entries, json_in, name, releases, text};
use crate::support::{stderr, stdout};
use axum::Router;
use axum::routing::post;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::mpsc;
use std::time::Duration;

fn release() -> Release {
    releases("store").swap_remove(5)
}

#[test]
fn a_finding_keeps_its_history_of_builds_and_its_decision_although_its_runs_were_deleted() {
    let release = release();
    let findings = release.says(&["findings"]);
    let fixed = findings.lines().find(|line| line.starts_with("# mybroker")).expect(&findings);
    for words in [
        "It began with build 2",
        "Build 3 fixed it: 6 tries passed",
        "in 3 of",
        "https://tracker.example/1",
    ] {
        assert!(fixed.contains(words), "{fixed}");
    }
    let reported = findings.lines().find(|line| line.contains("last protocol/")).expect(&findings);
    assert!(
        reported.contains("# reported") && reported.contains("https://tracker.example/2"),
        "{reported}"
    );
    for (campaign, build) in
        release.campaigns().iter().filter(|one| name(one).starts_with("nightly-2")).zip(1..)
    {
        let shown: Value =
            release.says(&["campaign", "show", name(campaign), "-o", "json"]).parse().unwrap();
        let digest = &shown["digest"];
        assert_eq!(digest["builds"], json!([build.to_string()]), "{digest}");
        assert_eq!(digest["job_url"], format!("https://ci.example/jobs/{build}"));
        assert_eq!(
            digest["entries"][0]["kind"],
            [Value::Null, json!("new"), json!("fixed")][build - 1]
        );
    }
}

#[test]
fn the_ticket_of_a_sequence_still_has_its_script() {
    let release = release();
    let run = release.run("protocol");
    let ticket = stdout(&release.perjury(&["check", text(&run), "-o", "markdown"]));
    assert!(ticket.contains("python reproduce.py HOST:PORT"), "{ticket}");
}

#[test]
fn timetables_and_uploaded_campaigns_are_served_and_the_waiting_messages_are_delivered() {
    let release = release();
    let outbox = release.store().join(".outbox");
    let files = entries(&outbox).into_iter().flat_map(|folder| entries(&folder));
    let waiting = BTreeSet::from_iter(files.map(|file| json_in(&file).to_string()));
    let (runtime, (sender, posted)) = (tokio::runtime::Runtime::new().unwrap(), mpsc::channel());
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let take = move |body: String| async move {
        sender.send(body.parse::<Value>().unwrap().to_string()).unwrap()
    };
    runtime.spawn(axum::serve(listener, Router::new().route("/", post(take))).into_future());

    let service =
        release.served(&["--notify", &url, "--webhook", &url], &release.copy.path().join("log"));
    let received = (0..8).map(|_| posted.recv_timeout(Duration::from_secs(120)).unwrap());
    assert_eq!(BTreeSet::from_iter(received), waiting);

    let (_, listed) = service.get("/api/v1/timetables");
    for (at, file) in ["nightly.json", "weekly.json"].into_iter().enumerate() {
        let stored = json_in(&release.store().join(".timetables").join(file));
        for field in ["name", "toml", "cron", "paused"] {
            assert_eq!(listed["timetables"][at][field], stored[field]);
        }
    }
    let (_, campaigns) = service.get("/api/v1/campaigns");
    let uploaded =
        campaigns["items"].as_array().unwrap().iter().filter(|one| one["uploaded"] == true);
    let states = Vec::from_iter(
        uploaded.map(|one| json!([one["name"], one["state"], one["counts"]["valid"]])),
    );
    assert_eq!(
        json!(states),
        json!([["audit", "done", 1], ["incomplete", "incomplete", 1], ["divided", "done", 2]])
    );
}

#[test]
fn a_shard_that_starts_again_finds_its_campaign_on_the_server() {
    let release = release();
    let own = release.copy.path().join("shard-store");
    let listed = release.perjury(&["campaign", "list", "--store", text(&own)]);
    assert!(stdout(&listed).contains("done\t1 of 1"), "{}", stderr(&listed));

    let campaign = entries(&own.join(".campaigns")).remove(0);
    let key = json_in(&campaign.join("campaign.json"))["shard"]["key"].take();
    let toml = std::fs::read_to_string(campaign.join("plan.toml")).unwrap();
    let report = json!({"name": "divided", "toml": toml, "shards": 2, "total_runs": 2, "provenance": {"build": "4"}});
    let service = crate::support::service::Service::start(&release.store(), &[]);
    let request = ureq::put(service.at(&format!("/api/v1/shards/{}/1", key.as_str().unwrap())));
    let request = request.header("authorization", format!("Bearer {}", service.token()));
    let receipt = request.send(report.to_string()).unwrap().body_mut().read_to_string().unwrap();
    let receipt: Value = receipt.parse().unwrap();
    assert_eq!((&receipt["positions"], &receipt["is_finished"]), (&json!([0]), &json!(true)));
}
