//! What an upload says about itself is compared with its campaign.

use crate::support::Served;
use axum::body::Body;
use axum::http::{Request, StatusCode};
use perjury_campaign::shards::{Place, UploadError, Uploads};
use perjury_campaign::{CampaignStore, UNFINISHED_MAX};
use perjury_store::Store;
use serde_json::{Value, json};
use std::fs;
use std::sync::Arc;
use std::time::Duration;

/// The runs have the seeds 7, 7, 8, 8, 7, 7, 8, 8, so each of two shards has 7, 8, 7, 8.
const PLAN: &str =
    "name = 'a'\nseeds = [7, 8]\nrepeats = 2\n[matrix]\nworkload = ['queue', 'txn']\n";

/// Reports the first of two shards of build 3.
async fn report(served: &Served, key: &str) -> (StatusCode, Value) {
    let report = json!({"name": "a", "toml": PLAN, "shards": 2, "total_runs": 8, "provenance": {"build": "3"}});
    let request =
        Request::put(format!("/api/v1/shards/{key}/1")).body(Body::from(report.to_string()));
    let answer = served.send(request.unwrap()).await;
    (answer.status, answer.json())
}

/// Adds a run with this seed and build, whose one event is at this time.
fn add(
    served: &Served,
    key: &str,
    position: usize,
    (seed, build, time): (u64, &str, u64),
) -> Result<usize, String> {
    let scratch = Store::open(served.dir.path().join(".scratch")).unwrap();
    let dir = scratch.create_run("uploaded", chrono::Utc::now()).unwrap();
    let header = json!({"perjury": "history", "format": "1.0", "seed": seed});
    let event = json!({"index": 0, "time": time, "process": 0, "type": "invoke", "f": "poll", "value": [["poll"]]});
    // The entry always claims what the position needs.
    let claimed = 7 + position % 2;
    let entry =
        json!({"name": "a", "summary": "a", "seed": claimed, "expected_ms": 1, "turn": null});
    fs::write(dir.history_path(), format!("{header}\n{event}\n")).unwrap();
    fs::write(dir.path().join("upload.json"), entry.to_string()).unwrap();
    fs::write(dir.path().join("provenance.json"), json!({"build": build}).to_string()).unwrap();
    dir.mark_complete(chrono::Utc::now()).unwrap();
    let campaigns = CampaignStore::open(Arc::new(Store::open(served.dir.path()).unwrap())).unwrap();
    let added = Uploads::new(&campaigns, Duration::from_secs(3600)).add(
        key,
        Place { position, shard: 1 },
        &dir,
    );
    added.map(|receipt| receipt.positions.len()).map_err(|error: UploadError| error.to_string())
}

#[tokio::test]
async fn a_run_counts_only_with_its_seed_and_its_build_and_only_once() {
    let served = Served::new();
    for key in ["one", "two"] {
        assert_eq!(report(&served, key).await.0, StatusCode::OK);
    }
    assert_eq!(add(&served, "one", 0, (7, "3", 1)), Ok(1));
    assert_eq!(add(&served, "one", 0, (7, "3", 1)), Ok(1), "a request may be repeated");
    for (key, position, run, why) in [
        ("one", 1, (7, "3", 2), "seed of its position, which is 8"),
        ("one", 1, (8, "2", 2), "another build"),
        ("one", 2, (7, "3", 1), "has this run already"),
        ("one", 1, (8, "3", 1), "has this run already"),
        ("two", 0, (7, "3", 1), "has this run already"),
    ] {
        let refused = add(&served, key, position, run).unwrap_err();
        assert!(refused.contains(why), "{refused}");
    }
    assert_eq!(add(&served, "one", 1, (8, "3", 2)), Ok(2));
    assert_eq!(add(&served, "one", 2, (7, "3", 3)), Ok(3));
    assert_eq!(served.ok("/api/v1/runs").await["total"], 3);
}

#[tokio::test]
async fn cancelling_an_abandoned_upload_frees_its_place_and_is_final() {
    let served = Served::new();
    let id = report(&served, "first").await.1["campaign"].as_str().unwrap().to_owned();
    for number in 1..UNFINISHED_MAX {
        assert_eq!(report(&served, &format!("k{number}")).await.0, StatusCode::OK);
    }
    assert_eq!(report(&served, "next").await.0, StatusCode::CONFLICT);
    let steer = async |verb: &str| {
        let request = Request::post(format!("/api/v1/campaigns/{id}/{verb}"));
        served.send(request.body(Body::empty()).unwrap()).await
    };
    assert_eq!(steer("pause").await.status, StatusCode::CONFLICT);
    assert_eq!(steer("cancel").await.json()["state"], "cancelled");
    assert_eq!(report(&served, "next").await.0, StatusCode::OK);
    assert_eq!(report(&served, "first").await.0, StatusCode::GONE);
    assert!(add(&served, "first", 0, (7, "3", 1)).unwrap_err().contains("was cancelled"));
}
