//! Plans, campaigns and events over the API.

use crate::described::check_as;
use crate::support::{RUN, Served};
use axum::body::Body;
use axum::http::{Request, StatusCode};
use futures::StreamExt;
use perjury_run::{Author, Clusters, Settings};
use serde_json::{Value, json};
use std::time::Duration;
use tower::ServiceExt;

async fn post(served: &Served, path: &str, body: impl Into<Body>) -> (StatusCode, Value) {
    let answer = served.send(Request::post(path).body(body.into()).unwrap()).await;
    (answer.status, answer.json())
}

#[tokio::test]
async fn a_plan_is_validated_and_becomes_a_campaign() {
    let served = Served::new();
    let toml =
        "name = \"c\"\nseeds = [1, 2]\n[matrix]\nclient = [{acks = \"all\"}, {acks = \"1\"}]";
    let (_, checked) =
        post(&served, "/api/v1/plans/validate", json!({"toml": toml}).to_string()).await;
    assert_eq!((&checked["ok"], &checked["total"]), (&json!(true), &json!(4)));
    assert_eq!(checked["runs"][1]["name"], "c-acks-1");
    let bad = json!({"toml": "name = \"c\"\n\nspeed = 3"}).to_string();
    let (status, checked) = post(&served, "/api/v1/plans/validate", bad.clone()).await;
    assert_eq!((status, &checked["ok"]), (StatusCode::OK, &json!(false)));
    assert_eq!(checked["errors"][0]["line"], 3);
    assert_eq!(post(&served, "/api/v1/campaigns", bad).await.0, StatusCode::UNPROCESSABLE_ENTITY);

    let ask = json!({"toml": toml, "name": "renamed"}).to_string();
    let (status, made) = post(&served, "/api/v1/campaigns", ask).await;
    assert_eq!(status, StatusCode::CREATED, "{made}");
    let path = format!("/api/v1/campaigns/{}", made["id"].as_str().unwrap());
    let campaign = served.ok(&path).await;
    assert_eq!((&campaign["state"], &campaign["name"]), (&json!("queued"), &json!("renamed")));
    assert_eq!(campaign["runs"].as_array().unwrap().len(), 4);
    assert_eq!((&campaign["toml"], &campaign["estimate"]), (&json!(toml), &Value::Null));
    let overview = &campaign["overview"];
    assert_eq!(overview["columns"], json!([{"seed": 1, "repeat": 1}, {"seed": 2, "repeat": 1}]));
    assert_eq!(overview["settings"][1]["name"], "testbed queue · acks-1");
    assert_eq!(
        overview["settings"][1]["cells"][1],
        json!({"run": 3, "finding": null, "ledger": null})
    );
    assert_eq!(overview["remaining_ms"], 4 * 38_000);
    for (verb, state) in [("pause", "paused"), ("resume", "queued"), ("cancel", "cancelled")] {
        let (status, answer) = post(&served, &format!("{path}/{verb}"), Body::empty()).await;
        assert_eq!((status, &answer["state"]), (StatusCode::OK, &json!(state)), "{verb}");
    }
    let list = served.ok("/api/v1/campaigns").await;
    assert_eq!((&list["total"], &list["items"][0]["counts"]["cancelled"]), (&json!(1), &json!(4)));
    assert_eq!(list["items"][0]["conclusion"], "No run was conclusive; 4 runs were cancelled.");
}

/// Anybody who reaches the server may start runs, but no other programs.
#[tokio::test]
async fn no_plan_from_the_network_starts_a_program_or_reads_a_file() {
    let served = Served::with_runs();
    let plans = [
        "cluster = \"chronik\"\nbinary = \"/bin/bash\"\ncluster_set = { BASH_ENV = \"/tmp/x\" }",
        "cluster = \"chronik\"\nlayout = \"layout.toml\"",
        "cluster = \"command\"\nlayout = \"layout.toml\"",
        "cluster = \"kafka\"\ncluster_set = { \"metric.reporters\" = \"a.B\" }",
        "cluster = \"attach\"\nbootstrap_server = \"10.0.0.1:22\"",
        "binary = \"/bin/bash\"",
        "command_config = \"/etc/shadow\"",
        "properties = { \"client.id\" = \"file:/etc/shadow\" }",
        "properties = { \"plugin.library.paths\" = \"x\" }",
    ];
    for plan in plans {
        let ask = json!({"toml": format!("name = \"a\"\n[run]\n{plan}")}).to_string();
        let (status, refused) = post(&served, "/api/v1/campaigns", ask).await;
        let said = refused["error"]["message"].as_str().unwrap_or_default();
        assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY, "{plan}: {refused}");
        assert!(said.contains("only the configuration of the machine"), "{plan}: {refused}");
    }
    // Nor does a plan that a run of the store brings along, whoever put it there.
    let settings = Settings { binary: Some("/bin/bash".into()), ..Settings::default() };
    let clusters = Clusters::default();
    let plan = settings.resolve(None, 1, clusters.for_author(Author::User)).unwrap();
    let place = served.place("lost/20261123T120431.207Z");
    std::fs::write(place.join("plan.json"), json!(plan).to_string()).unwrap();
    let (status, refused) = post(&served, &format!("{RUN}/replay"), Body::empty()).await;
    assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY, "{refused}");
    assert_eq!(served.ok("/api/v1/campaigns").await["total"], 0);
}

#[tokio::test]
async fn what_a_plan_may_name_is_told_and_its_cluster_is_looked_at() {
    let served = Served::new();
    let choices = served.ok("/api/v1/plans/choices").await;
    assert_eq!(
        (&choices["clusters"], &choices["workloads"][0]["name"]),
        (&json!([]), &json!("queue"))
    );
    let looked = async |run: &str| {
        let ask = json!({"toml": format!("name = \"a\"\n[run]\n{run}")}).to_string();
        post(&served, "/api/v1/plans/doctor", ask).await
    };
    // The stand-in for our program gives this result for everything.
    let (status, doctor) = looked("nodes = 1\nreplication_factor = 1").await;
    assert_eq!((status, &doctor["healthy"]), (StatusCode::OK, &json!(false)), "{doctor}");
    assert_eq!(doctor["findings"][0]["what"], "it is none");
    let (status, refused) =
        looked("cluster = \"attach\"\nbootstrap_server = \"10.0.0.1:22\"").await;
    assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY, "{refused}");
}

#[tokio::test]
async fn a_look_at_the_machine_comes_to_its_end_when_nobody_waits_for_it_any_more() {
    let served = Served::new();
    let program = served.dir.path().join(".judge");
    let mark = |name: &str| served.dir.path().join(format!(".judge.{name}"));
    let script =
        "#!/bin/sh\ntouch $0.began\nuntil [ -e $0.go ]; do sleep 0.02; done\ntouch $0.ended\n";
    std::fs::write(program, script).unwrap();
    let seen = async |name: &str| {
        for _ in 0..3_000 {
            if mark(name).exists() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        panic!("it has not {name}");
    };
    let ask = json!({"toml": "name = \"a\""}).to_string();
    let request = Request::post("/api/v1/plans/doctor").body(Body::from(ask)).unwrap();
    let asking = tokio::spawn(served.app.clone().oneshot(request));
    seen("began").await;
    asking.abort();
    assert!(asking.await.unwrap_err().is_cancelled());
    std::fs::write(mark("go"), "").unwrap();
    seen("ended").await;
}

#[tokio::test]
async fn runs_are_filtered_grouped_compared_and_deleted() {
    let served = Served::with_runs();
    let total =
        async |query: &str| served.ok(&format!("/api/v1/runs?{query}")).await["total"].clone();
    assert_eq!(total("anomaly=lost-write").await, 2);
    assert_eq!(total("workload=queue&nemesis=kill&cluster=TESTBED").await, 3);
    assert_eq!(total("since=2026-11-22&until=2026-11-22").await, 1);
    assert_eq!(total("since=2026-11-23T00:00:00Z").await, 1);
    let sorted = served.ok("/api/v1/runs?sort=name&group=name").await;
    assert_eq!(sorted["runs"][0]["name"], "broken");
    assert_eq!(sorted["groups"][0]["latest"]["name"], "lost");
    for bad in ["sort=colour", "since=yesterday", "group=day"] {
        assert_eq!(
            served.get(&format!("/api/v1/runs?{bad}")).await.status,
            StatusCode::BAD_REQUEST
        );
    }
    let trend = served.ok("/api/v1/trends?name=lost").await;
    assert_eq!((&trend["violations"], &trend["judged"]), (&json!(1), &json!(1)));
    let (a, b) = ("lost/20261123T120431.207Z", "clean/20261121T000000.000Z");
    let compared = served.ok(&format!("/api/v1/compare?a={a}&b={b}")).await;
    assert_eq!(compared["settings"][0], json!({"path": "plan.seed", "a": 7, "b": null}));
    assert_eq!(compared["anomalies"][0]["name"], "lost-write");
    assert_eq!(compared["figures"][0]["a"], 5.0);

    let delete = async |path: &str| {
        served.send(Request::delete(path).body(Body::empty()).unwrap()).await.status
    };
    assert_eq!(delete(RUN).await, StatusCode::CONFLICT);
    assert_eq!(delete(&format!("{RUN}?violation=yes")).await, StatusCode::NO_CONTENT);
    assert_eq!(served.get(RUN).await.status, StatusCode::NOT_FOUND);
    assert_eq!(total("name=lost").await, 0);
}

#[tokio::test]
async fn an_answer_that_is_known_already_is_not_sent_again() {
    let served = Served::with_runs();
    let first = served.get("/api/v1/runs").await;
    let tag = first.header("etag").to_owned();
    let again = Request::get("/api/v1/runs").header("if-none-match", &tag);
    let again = served.send(again.body(Body::empty()).unwrap()).await;
    assert_eq!((again.status, again.bytes.len()), (StatusCode::NOT_MODIFIED, 0));
    std::fs::remove_dir_all(served.dir.path().join("clean")).unwrap();
    assert_ne!(served.get("/api/v1/runs").await.header("etag"), tag);
}

#[tokio::test]
async fn events_of_a_run_end_with_its_state() {
    let served = Served::with_runs();
    let request = Request::get(format!("{RUN}/events")).body(Body::empty()).unwrap();
    let response = tower::ServiceExt::oneshot(served.app.clone(), request).await.unwrap();
    let mut body = response.into_body().into_data_stream();
    let mut text = String::new();
    // The run is over, so the stream ends by itself.
    while let Some(chunk) = body.next().await {
        text.push_str(&String::from_utf8_lossy(&chunk.unwrap()));
        assert!(text.len() < 100_000);
    }
    let progress = text.lines().find_map(|l| l.strip_prefix("data: ")).unwrap();
    let progress: Value = serde_json::from_str(progress).unwrap();
    check_as("Progress", &progress);
    assert_eq!(
        (&progress["operations"], &progress["ok"], &progress["info"]),
        (&json!(5), &json!(3), &json!(1))
    );
    assert_eq!(progress["leaders"]["orders-2"], 3);
    assert!(text.contains("event: state") && text.contains("\"complete\""), "{text}");
}

#[tokio::test]
async fn metrics_are_openmetrics() {
    let served = Served::with_runs();
    let answer = served.get("/metrics").await;
    assert!(answer.header("content-type").starts_with("application/openmetrics-text"));
    let text = String::from_utf8(answer.bytes).unwrap();
    assert!(text.contains("perjury_runs{verdict=\"invalid\"} 1"), "{text}");
    assert!(text.contains("perjury_build_info{version=") && text.ends_with("# EOF\n"), "{text}");
    let again = String::from_utf8(served.get("/metrics").await.bytes).unwrap();
    assert!(again.contains("perjury_http_requests_total{"), "{again}");
}

#[tokio::test]
async fn loss_in_a_valid_run_reaches_list_trend_comparison_and_metrics() {
    let served = Served::with_runs();
    let (old, id) = ("lost/20261123T120431.207Z", "clean/20261121T000000.000Z");
    let report = json!({
        "schema": "perjury.report/1", "verdict": "valid",
        "answer": {"tone": "warning", "records": "18 records lost, which acks=1 allows."},
        "ledger": {"acknowledged": 100, "present": 82, "lost": 18, "lost_after_read": 5},
        "anomalies": {"int-send-skip": {"count": 9, "judgement": "allowed", "harmless": true}},
    });
    std::fs::write(served.dir.path().join(id).join("report.json"), report.to_string()).unwrap();
    let run = &served.ok("/api/v1/runs?name=clean").await["runs"][0];
    assert_eq!((&run["answer"], &run["anomalies"]), (&report["answer"], &json!({})));
    let trend = served.ok("/api/v1/trends?name=clean").await;
    assert_eq!(trend["points"][0]["ledger"], run["ledger"]);
    assert_eq!(trend["ledger"]["records"]["lost"], 18);
    let compared = served.ok(&format!("/api/v1/compare?a={old}&b={id}")).await;
    let lost = json!({"name": "ledger.lost", "unit": null, "a": null, "b": 18.0});
    assert!(compared["figures"].as_array().unwrap().contains(&lost), "{compared}");
    assert_eq!(compared["anomalies"][0]["harmless"], true);
    let text = String::from_utf8(served.get("/metrics").await.bytes).unwrap();
    for line in ["records{fate=\"lost\"} 18", "records_lost_after_read 5", "runs_with_loss 1"] {
        assert!(text.contains(&format!("perjury_{line}\n")), "{text}");
    }
}
