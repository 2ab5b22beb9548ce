//! A year of nightly campaigns under a size limit: how large the store gets, and how long the requests of the first page take after one
//! month and after twelve.
//!
//! Every night is a copy of one of two real campaigns, with and without a bug. The argument is a folder in which the stores `month` and
//! `year` are kept.

#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark is run and read by hand"
)]

use chrono::{DateTime, TimeDelta, Utc};
use perjury_campaign::{Campaign, CampaignStore, policy, prune};
use perjury_store::{Index, Policy, Provenance, Retention, Store, disk_usage, write_json};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

const PROGRAM: &str = env!("CARGO_BIN_EXE_perjury");
const LIMIT_BYTES: u64 = 200 << 20;
const ROUNDS: usize = 200;
const PLAN: &str = "name = 'nightly'\nseeds = { from = 1, count = 8 }\n[run]\nnodes = 1\ntime_limit = '2s'\nfaults = ['none']\nrate = 300\n";
/// What the first page asks for.
const REQUESTS: [&str; 3] = ["session", "runs?limit=50", "changes"];

/// A campaign that was really executed, in its own store.
struct Recorded {
    campaigns: CampaignStore,
    campaign: Campaign,
}

fn main() {
    let scratch = tempfile::tempdir().unwrap();
    let kept = std::env::args().nth(1).filter(|word| !word.starts_with("--"));
    let folder = kept.map_or(scratch.path().to_owned(), PathBuf::from);
    let good = record(&folder.join("good"), "");
    let buggy = record(&folder.join("buggy"), "bugs = ['duplicate-on-retry']");
    println!(
        "{:>6} {:>6} {:>8} {:>12} {:>12} {:>10}",
        "nights", "runs", "stored", "largest MiB", "first ms", "again ms"
    );
    let times = [("month", 30), ("year", 365)].map(|(name, nights)| {
        let campaigns = open(&folder.join(name));
        let (index, mut largest) = (Index::open(Arc::clone(campaigns.store())).unwrap(), 0);
        for night in 0..nights {
            // The bug is present for five nights in twenty.
            let source = if (10..15).contains(&(night % 20)) { &buggy } else { &good };
            copy(source, &campaigns, night, Utc::now() - TimeDelta::days(nights - night));
            let limited =
                Policy { max_bytes: Some(LIMIT_BYTES), ..policy(&campaigns, Retention::default()) };
            prune(&index, &campaigns, &limited, Utc::now()).unwrap();
            largest = largest.max(disk_usage(campaigns.store().root()));
        }
        assert!(largest <= LIMIT_BYTES, "{largest} bytes");
        let (runs, stored) = (index.history().unwrap().records.len(), index.all().unwrap().len());
        let times = first_page(campaigns.store().root());
        let [first, again] = times.map(|time| time.as_secs_f64() * 1000.0);
        println!(
            "{nights:>6} {runs:>6} {stored:>8} {:>12} {first:>12.1} {again:>10.1}",
            largest >> 20
        );
        times
    });
    let [first, again] = [0, 1].map(|at| times[1][at].div_duration_f64(times[0][at]));
    println!(
        "year by month: {first:.2} for the first request after a start, {again:.2} for later ones"
    );
}

fn open(root: &Path) -> CampaignStore {
    CampaignStore::open(Arc::new(Store::open(root).unwrap())).unwrap()
}

fn record(root: &Path, more: &str) -> Recorded {
    let (campaigns, plan) = (open(root), root.join("plan.toml"));
    fs::write(&plan, format!("{PLAN}{more}")).unwrap();
    Command::new(PROGRAM)
        .args(["campaign", "run", "--store"])
        .arg(root)
        .arg(plan)
        .output()
        .unwrap();
    Recorded { campaign: campaigns.list().remove(0), campaigns }
}

/// Adds a campaign with its runs to a store, as the one of this night. Files are hard links, which count in full towards the limit.
fn copy(source: &Recorded, to: &CampaignStore, night: i64, at: DateTime<Utc>) {
    let id = format!("nightly-{}", at.format("%Y%m%dT%H%M%S%.3fZ"));
    let provenance = Provenance {
        build: Some((night + 1).to_string()),
        campaign: Some(id.clone()),
        ..Provenance::default()
    };
    let mut campaign = Campaign { id, created: at, ..source.campaign.clone() };
    for run in &mut campaign.runs {
        let started = at + TimeDelta::minutes(run.index.try_into().unwrap());
        let dir = to.store().create_run(&run.name, started).unwrap();
        link(
            &source.campaigns.store().root().join(run.run.replace(dir.id().to_string()).unwrap()),
            dir.path(),
        );
        dir.write_provenance(&provenance).unwrap();
        dir.mark_complete(started + TimeDelta::seconds(3)).unwrap();
    }
    let folder = |campaigns: &CampaignStore, id: &str| {
        campaigns.plan_file(id).unwrap().parent().unwrap().to_owned()
    };
    link(&folder(&source.campaigns, &source.campaign.id), &folder(to, &campaign.id));
    write_json(&folder(to, &campaign.id).join("campaign.json"), &campaign).unwrap();
}

fn link(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            link(&entry.path(), &target);
        } else if !target.exists() {
            fs::hard_link(entry.path(), target).unwrap();
        }
    }
}

/// How long the requests of the first page take at once after a server has started, and the median of later rounds.
fn first_page(store: &Path) -> [Duration; 2] {
    // The index reads runs again for as long as their files are new.
    std::thread::sleep(Duration::from_secs(3));
    Command::new(PROGRAM).args(["reindex", "--store"]).arg(store).output().unwrap();
    let mut serve = Command::new(PROGRAM);
    serve.args(["serve", "--no-token", "--bind", "127.0.0.1:0", "--store"]).arg(store);
    let (mut server, mut line) = (serve.stdout(Stdio::piped()).spawn().unwrap(), String::new());
    BufReader::new(server.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let url = line.split(' ').find(|word| word.starts_with("http://")).unwrap();
    let agent = ureq::Agent::new_with_defaults();
    let round = |_| {
        let began = Instant::now();
        for path in REQUESTS {
            agent
                .get(format!("{url}api/v1/{path}"))
                .call()
                .unwrap()
                .body_mut()
                .read_to_vec()
                .unwrap();
        }
        began.elapsed()
    };
    let mut times = Vec::from_iter((0..ROUNDS).map(round));
    server.kill().unwrap();
    server.wait().unwrap();
    let first = times[0];
    times.sort();
    [first, times[ROUNDS / 2]]
}
