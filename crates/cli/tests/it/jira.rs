//! A server files its preview in a Jira that stands behind a gateway and requires fields.

use crate::support::service::Service;
use crate::support::{binary, latest, perjury};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::Uri;
use axum::{Json, Router};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::Arc;

const LOST: &str = "../../histories/lost-write/passed-over.jsonl";

async fn gateway(State(issue): State<Arc<Mutex<Value>>>, uri: Uri, body: Bytes) -> Json<Value> {
    Json(match uri.path() {
        "/ex/jira/7/rest/api/2/serverInfo" => json!({"baseUrl": "https://team.example"}),
        "/ex/jira/7/rest/api/2/issue" => {
            *issue.lock() = serde_json::from_slice(&body).unwrap();
            json!({"key": "K-1"})
        }
        _ => json!([]),
    })
}

#[test]
fn the_preview_is_filed_with_type_and_fields_and_linked_at_the_site() {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("--tracker-url=http://{}/ex/jira/7", listener.local_addr().unwrap());
    let issue = Arc::new(Mutex::new(Value::Null));
    let app: Router = Router::new().fallback(gateway).with_state(Arc::clone(&issue));
    runtime.spawn(async move { axum::serve(listener, app).await });

    let store = tempfile::tempdir().unwrap();
    perjury(&["check", LOST, "--keep", "a", "--store", store.path().to_str().unwrap()]);
    let args = [
        "--tracker=jira",
        url.as_str(),
        "--tracker-project=K",
        "--tracker-issue-type=Defect",
        "--tracker-field=components=core",
    ];
    let service = Service::of(binary().env("PERJURY_JIRA_TOKEN", "made-up"), store.path(), &args);
    let run = latest(store.path());
    let route = format!("/api/v1/runs/a/{}/ticket?anomaly=", run.file_name().unwrap().display());
    assert_eq!(service.get(&format!("{route}G2")).0, 422);
    let (status, preview) = service.get(&format!("{route}lost-write"));
    assert_eq!(status, 200, "{preview}");
    assert!(issue.lock().is_null(), "a preview files nothing");

    let (_, filed) = service.post(&format!("{route}lost-write"), b"");
    assert_eq!(filed["url"], "https://team.example/browse/K-1", "{filed}");
    let fields = issue.lock()["fields"].clone();
    assert_eq!(fields["issuetype"], json!({"name": "Defect"}));
    assert_eq!(fields["components"], json!([{"name": "core"}]));
    assert_eq!(fields["summary"], preview["title"]);
    let (_heading, body) = preview["text"].as_str().unwrap().split_once("\n\n").unwrap();
    assert_eq!(fields["description"], body);
}
