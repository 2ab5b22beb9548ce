//! The service is killed at random moments of a campaign: no run is lost, none counts twice, and the index matches the directories.
//!
//! The service is this test binary, started again as a child that executes campaigns whose runs are simulated.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use async_trait::async_trait;
use chrono::Utc;
use perjury_campaign::{
    Campaign, CampaignState, CampaignStore, Executor, Queue, RequestedState, RunState, Until,
    parse_plan,
};
use perjury_history::jsonl;
use perjury_run::{Author, CheckConfig, Clusters};
use perjury_store::{Index, RunDir, Store};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const STORE: &str = "PERJURY_TEST_STORE";
const KILLS: usize = 20;

/// Writes a simulated history in parts, checks it and marks it as complete.
struct Simulated {
    pause: Duration,
}

#[async_trait]
impl Executor for Simulated {
    async fn execute(&self, dir: &RunDir, stop: &CancellationToken) -> Result<(), String> {
        let options = perjury_sim::Options::sized(120, 7);
        let (history, _) = perjury_sim::generate(&options);
        let mut text = Vec::new();
        jsonl::write(&history, &mut text).map_err(|e| e.to_string())?;
        let mut file = std::fs::File::create(dir.history_path()).map_err(|e| e.to_string())?;
        for part in text.chunks(text.len() / 8 + 1) {
            file.write_all(part).map_err(|e| e.to_string())?;
            tokio::time::sleep(self.pause).await;
            if stop.is_cancelled() {
                return Ok(());
            }
        }
        let (_, report) =
            CheckConfig::default().check_file(&dir.history_path()).map_err(|e| e.to_string())?;
        dir.write_report(&report).map_err(|e| e.to_string())?;
        dir.mark_complete(Utc::now()).map_err(|e| e.to_string())
    }
}

fn queue(root: &Path, pause_ms: u64) -> Queue {
    let store = Arc::new(Store::open(root).unwrap());
    let executor = Simulated { pause: Duration::from_millis(pause_ms) };
    Queue::new(CampaignStore::open(store).unwrap(), Arc::new(executor), CheckConfig::default())
}

/// Submits a campaign of simulated runs.
fn submit(campaigns: &CampaignStore, toml: &str) -> Campaign {
    let plan = parse_plan(toml).unwrap();
    let runs = plan
        .expand(Clusters::default().for_author(Author::User), &|id| Err(id.to_owned()))
        .unwrap();
    campaigns.create(&plan.name, toml, plan.rerun_interrupted, &runs, Utc::now()).unwrap()
}

/// The service that the test below starts and kills.
#[tokio::test]
#[ignore = "another test starts it as a process"]
async fn service() {
    let root = std::env::var_os(STORE).expect("the store of the test that starts this");
    let queue = queue(Path::new(&root), 4);
    queue.work(&CancellationToken::new(), &Until::Stopped).await.unwrap();
}

/// Every directory belongs to exactly one run of the campaign, and the index shows just the directories.
fn nothing_lost_nothing_twice(root: &Path, campaign: &Campaign) {
    let store = Arc::new(Store::open(root).unwrap());
    let mut named: Vec<String> = Vec::new();
    for run in &campaign.runs {
        named.extend(run.run.iter().chain(&run.earlier).cloned());
    }
    let unique: BTreeSet<&String> = named.iter().collect();
    assert_eq!(unique.len(), named.len(), "a directory counts for two runs");
    let index = Index::open(Arc::clone(&store)).unwrap();
    index.refresh().unwrap();
    let listed = index.all().unwrap();
    let on_disk: BTreeSet<&String> = listed.iter().map(|r| &r.id).collect();
    assert!(on_disk.is_subset(&unique), "a directory belongs to no run");
    index.reindex().unwrap();
    assert_eq!(index.all().unwrap(), listed, "the index equals the directories");
}

#[tokio::test]
async fn killed_at_twenty_random_moments_the_service_loses_no_run_and_counts_none_twice() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("store");
    let campaigns = CampaignStore::open(Arc::new(Store::open(&root).unwrap())).unwrap();
    let toml = "name = \"killed\"\nrepeats = 3\nseeds = { from = 1, count = 16 }\nrerun_interrupted = true\n";
    let id = submit(&campaigns, toml).id;
    let mut rng = ChaCha8Rng::seed_from_u64(0x5eed);
    for kill in 0..KILLS {
        let mut service = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "kill::service", "--ignored", "--nocapture"])
            .env(STORE, &root)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        tokio::time::sleep(Duration::from_millis(rng.random_range(20..260))).await;
        service.kill().unwrap();
        service.wait().unwrap();
        let campaign = campaigns.load(&id).unwrap();
        assert_eq!(campaign.runs.len(), 48, "kill {kill}");
        nothing_lost_nothing_twice(&root, &campaign);
    }
    let queue = queue(&root, 0);
    queue.work(&CancellationToken::new(), &Until::Over(id.clone())).await.unwrap();
    let campaign = campaigns.load(&id).unwrap();
    nothing_lost_nothing_twice(&root, &campaign);
    let counts = campaign.counts();
    assert_eq!((counts.total, counts.done + counts.interrupted), (48, 48), "{counts:?}");
    assert!(counts.done >= 40, "{counts:?}");
    assert!(
        campaign
            .runs
            .iter()
            .all(|r| r.run.is_some() && (r.verdict.is_some() || r.state == RunState::Interrupted))
    );
    // Every run that a kill interrupted is marked, and checked if it has a history.
    for line in Index::open(Arc::clone(campaigns.store())).unwrap().all().unwrap() {
        let is_current = campaign.runs.iter().any(|r| r.run.as_ref() == Some(&line.id));
        if is_current && line.status.as_str() != "complete" {
            assert_eq!(line.status.as_str(), "interrupted", "{line:?}");
        }
        assert!(line.verdict.is_some() || line.operations.is_none(), "{line:?}");
    }
}

#[tokio::test]
async fn a_campaign_is_paused_resumed_and_cancelled() {
    let dir = tempfile::tempdir().unwrap();
    let queue = Arc::new(queue(dir.path(), 3));
    let campaigns = queue.campaigns().clone();
    let first = submit(&campaigns, "name = \"first\"\nrepeats = 3").id;
    let second = submit(&campaigns, "name = \"second\"\nrepeats = 500").id;
    assert_eq!(
        campaigns.request(&first, RequestedState::Pause).unwrap().state,
        CampaignState::Paused
    );
    let (stop, worker) = (CancellationToken::new(), Arc::clone(&queue));
    let halt = stop.clone();
    let working = tokio::spawn(async move { worker.work(&halt, &Until::Stopped).await });
    let reached = async |id: &str, what: &dyn Fn(&Campaign) -> bool| {
        for _ in 0..1500 {
            if what(&campaigns.load(id).unwrap()) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        panic!("{:?}", campaigns.load(id).unwrap().counts());
    };
    // The second continues while the first is paused; a cancel interrupts the run in progress.
    reached(&second, &|c| c.counts().done >= 2).await;
    campaigns.request(&second, RequestedState::Cancel).unwrap();
    reached(&second, &|c| c.state == CampaignState::Cancelled).await;
    assert_eq!(
        campaigns.request(&second, RequestedState::Run).unwrap().state,
        CampaignState::Cancelled
    );
    assert_eq!(campaigns.load(&first).unwrap().counts().queued, 3);
    campaigns.request(&first, RequestedState::Run).unwrap();
    queue.wake(&first);
    reached(&first, &|c| c.state == CampaignState::Done).await;
    // One executor at a time.
    assert!(campaigns.lock().unwrap().is_none());
    stop.cancel();
    working.await.unwrap().unwrap();
    assert!(campaigns.lock().unwrap().is_some());
}

#[tokio::test]
async fn an_executor_that_makes_nothing_leaves_an_interrupted_run_with_its_reason() {
    struct Broken;
    #[async_trait]
    impl Executor for Broken {
        async fn execute(&self, _: &RunDir, _: &CancellationToken) -> Result<(), String> {
            Err("no cluster today".into())
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let campaigns = CampaignStore::open(Arc::new(Store::open(dir.path()).unwrap())).unwrap();
    let queue = Queue::new(campaigns.clone(), Arc::new(Broken), CheckConfig::default());
    let id = submit(&campaigns, "name = \"broken\"\nrerun_interrupted = true").id;
    queue.work(&CancellationToken::new(), &Until::Over(id.clone())).await.unwrap();
    let campaign = campaigns.load(&id).unwrap();
    assert_eq!(campaign.state, CampaignState::Interrupted);
    assert_eq!(campaign.runs[0].problem.as_deref(), Some("no cluster today"));
    assert_eq!(campaign.estimate().unwrap().judged, 0);
}

#[test]
fn the_queue_is_bounded_and_identifiers_lead_nowhere_else() {
    let dir = tempfile::tempdir().unwrap();
    let campaigns = CampaignStore::open(Arc::new(Store::open(dir.path()).unwrap())).unwrap();
    for _ in 0..perjury_campaign::UNFINISHED_MAX {
        submit(&campaigns, "name = \"a\"");
    }
    let plan = parse_plan("name = \"a\"").unwrap();
    let runs = plan
        .expand(Clusters::default().for_author(Author::User), &|id| Err(id.to_owned()))
        .unwrap();
    let full = campaigns.create("a", "", false, &runs, Utc::now()).unwrap_err();
    assert!(full.to_string().contains("cancel some"), "{full}");
    for bad in ["", "..", "../x", ".making-x", "a/b", "executor.lock"] {
        assert!(campaigns.load(bad).is_err(), "{bad}");
    }
}
