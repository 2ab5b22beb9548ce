//! No route serves the private text of a plan.

use crate::support::{RUN, Served};
use axum::body::Body;
use axum::http::{Request, StatusCode};
use perjury_campaign::{CampaignStore, Timetables, resolve_plan};
use perjury_run::{Author, Clusters};
use perjury_server::Role;
use perjury_store::Store;
use serde_json::{Value, json};
use std::fs;
use std::sync::Arc;

const PLAN: &str = r#"name = "a" # -p hush-comment
[run]
client_command = "driver -p hush-command"
properties = { "client.id" = "hush-property" }
topic_set = { "vendor.licence" = "hush-topic" }
"#;

/// Queues [`PLAN`] as the command line does, gives its plan to the stored run, and returns the campaign's identifier.
fn plant(served: &Served) -> String {
    let store = Arc::new(Store::open(served.dir.path()).unwrap());
    let (clusters, now) = (Clusters::default(), chrono::Utc::now());
    let (_, runs) = resolve_plan(PLAN, None, clusters.for_author(Author::User), &store).unwrap();
    let campaigns = CampaignStore::open(store).unwrap();
    let id = campaigns.create("a", PLAN, false, &runs, now).unwrap().id;
    assert!(
        campaigns.plan(&id, 0).unwrap().to_string().contains("hush-command"),
        "the executor needs it"
    );
    let timetable = PLAN.replace("client_command", "#");
    Timetables::of(&campaigns)
        .set("a", Some(timetable), "0 2 * * *", false, &clusters, now)
        .unwrap();

    let (run, plan) =
        (served.place(RUN.strip_prefix("/api/v1/runs/").unwrap()), json!(runs[0].plan));
    let history = fs::read_to_string(run.join("history.jsonl")).unwrap();
    let (header, rows) = history.split_once('\n').unwrap();
    let mut header: Value = header.parse().unwrap();
    header["plan"] = plan.clone();
    fs::write(run.join("history.jsonl"), format!("{header}\n{rows}")).unwrap();
    fs::write(run.join("plan.json"), plan.to_string()).unwrap();
    fs::write(run.join("nodes/2/server.properties"), "vendor.licence=hush-topic\n").unwrap();
    id
}

async fn ask(served: &Served, token: &str, method: &str, path: &str) -> (StatusCode, String) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("authorization", format!("Bearer {token}"));
    let answer = served.send(request.body(Body::empty()).unwrap()).await;
    (answer.status, String::from_utf8_lossy(&answer.bytes).into_owned())
}

#[tokio::test]
async fn no_role_gets_the_private_text_of_a_plan_from_any_route() {
    let served = Served::closed();
    let (id, api) = (plant(&served), perjury_server::openapi().unwrap());
    let run = RUN.strip_prefix("/api/v1/runs/").unwrap();
    let routes = api["paths"].as_object().unwrap().iter();
    // Streams have no end.
    let routes =
        routes.filter(|(path, methods)| methods.get("get").is_some() && !path.ends_with("events"));
    let routes = routes.map(|(path, _)| path.replace("{name}/{time}", run).replace("{id}", &id));
    let needed = [
        format!("/api/v1/campaigns/{id}"),
        "/api/v1/timetables".to_owned(),
        format!("/api/v1/compare?a={run}&b=clean/20261121T000000.000Z"),
        RUN.to_owned(),
        format!("{RUN}/files/plan.json"),
        format!("{RUN}/files/history.jsonl"),
        format!("{RUN}/files/nodes/2/server.properties"),
    ];
    let routes = Vec::from_iter(routes.filter(|path| !path.contains('{')).chain(needed.clone()));
    for role in [Role::Read, Role::Admin] {
        let token = served.token(role);
        for path in &routes {
            let (status, text) = ask(&served, &token, "GET", path).await;
            assert!(!text.contains("hush"), "{path}: {text}");
            assert!(
                !needed.contains(path) || text.contains("[left out]"),
                "{path}: {status} {text}"
            );
        }
    }
    let (status, refusal) =
        ask(&served, &served.token(Role::Run), "POST", &format!("{RUN}/replay")).await;
    assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY);
    assert!(refusal.contains("client's command") && !refusal.contains("hush"), "{refusal}");
}

#[tokio::test]
async fn only_who_may_start_runs_can_ask_for_it() {
    let served = Served::closed();
    plant(&served);
    let (reader, runner) = (served.token(Role::Read), served.token(Role::Run));
    let whole = |part: &str| format!("{RUN}/{part}?include_private=true");
    for part in ["files/plan.json", "evidence", "ticket"] {
        assert_eq!(
            ask(&served, &reader, "GET", &whole(part)).await.0,
            StatusCode::FORBIDDEN,
            "{part}"
        );
    }
    assert!(
        ask(&served, &runner, "GET", &whole("files/plan.json")).await.1.contains("hush-command")
    );
}
