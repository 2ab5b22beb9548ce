//! What exploring costs: the steps a second of the workload `protocol`, against a loop that only sends the same steps again. Each side
//! gets a new cluster of one node, without restarts, in alternating rounds.
//!
//! The argument is the driver, `testbed` or `kafka`.

#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark is run and read by hand"
)]

use futures::StreamExt;
use perjury_cluster::{Cluster, GuardCommand, RunContext};
use perjury_history::{Kind, Process};
use perjury_run::{ClusterPlan, driver, options};
use perjury_sequences::{STEP_FUNCTION, Step};
use perjury_worker::plan::ClientSettings;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

const PROGRAM: &str = env!("CARGO_BIN_EXE_perjury");
const ROUNDS: usize = 3;
/// How many sequences run at a time, on both sides.
const CONCURRENCY: usize = 16;

/// What one run of the workload has sent.
struct Explored {
    sequences: Vec<Vec<Step>>,
    /// From its first step to its last.
    took: Duration,
}

fn main() {
    let name = std::env::args().nth(1).filter(|name| !name.starts_with("--"));
    let name = name.unwrap_or_else(|| "testbed".into());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    println!(
        "{:>6} {:>8} {:>14} {:>14} {:>7}",
        "round", "steps", "replayed /s", "explored /s", "ratio"
    );
    let mut ratios = Vec::new();
    for round in 1..=ROUNDS {
        let explored = explore(&name, round);
        let replayed = runtime.block_on(replay(&name, &explored.sequences));
        let steps: u32 = explored.sequences.iter().map(Vec::len).sum::<usize>().try_into().unwrap();
        let [plain, exploring] =
            [replayed, explored.took].map(|took| f64::from(steps) / took.as_secs_f64());
        println!(
            "{round:>6} {steps:>8} {plain:>14.0} {exploring:>14.0} {:>7.2}",
            exploring / plain
        );
        ratios.push(exploring / plain);
    }
    ratios.sort_by(f64::total_cmp);
    println!("median of the ratios: {:.2}", ratios[ROUNDS / 2]);
}

fn explore(cluster: &str, seed: usize) -> Explored {
    let store = tempfile::tempdir().unwrap();
    let mut run = Command::new(PROGRAM);
    run.args(["run", "--workload", "protocol", "--faults", "none", "--time-limit", "15s"]);
    run.args(["--cluster", cluster, "--seed", &seed.to_string()]);
    run.args(["--concurrency", &CONCURRENCY.to_string(), "--store"]).arg(store.path());
    let output = run.output().unwrap();
    let path = store.path().join("latest/history.jsonl");
    assert!(path.exists(), "{}", String::from_utf8_lossy(&output.stderr));
    let history = perjury_formats::read_run(&path, "the run").unwrap();
    let (mut sequences, mut times) = (BTreeMap::<u32, Vec<Step>>::new(), Vec::new());
    for row in (0..history.len()).filter(|row| history.f(*row).as_str() == STEP_FUNCTION) {
        times.extend(history.time(row));
        if let (Some(Process::Client(number)), Kind::Invoke) =
            (history.process(row), history.kind(row))
        {
            let step = Step::deserialize(history.json(row).unwrap()).unwrap();
            sequences.entry(number).or_default().push(step);
        }
    }
    let nanoseconds = times.last().unwrap() - times.first().unwrap();
    Explored {
        sequences: sequences.into_values().collect(),
        took: Duration::from_nanos(nanoseconds.try_into().unwrap()),
    }
}

async fn replay(name: &str, sequences: &[Vec<Step>]) -> Duration {
    let (dir, program) = (tempfile::tempdir().unwrap(), PathBuf::from(PROGRAM));
    let guard = GuardCommand { program: program.clone(), args: vec!["guard".into()] };
    let context = RunContext::new(dir.path().into(), Instant::now()).with_guard(guard);
    let (plan, settings) = (ClusterPlan::new(name, 1), ClientSettings::default());
    let driver = driver(&plan, &settings, &program, context).await.unwrap();
    let cluster = Cluster::new(driver, options(&plan, &settings).unwrap());
    cluster.form(Duration::from_secs(120)).await.unwrap();
    // A run waits for the coordinators before its first step, so this side must not pay for their start either.
    send_all(&cluster, "warm", &sequences[..CONCURRENCY]).await;
    let began = Instant::now();
    send_all(&cluster, "again", sequences).await;
    let took = began.elapsed();
    cluster.shutdown().await;
    took
}

async fn send_all(cluster: &Cluster, prefix: &str, sequences: &[Vec<Step>]) {
    futures::stream::iter(sequences.iter().enumerate())
        .for_each_concurrent(CONCURRENCY, |(number, steps)| {
            perjury_explorer::send_again(cluster, format!("{prefix}-{number}-"), steps)
        })
        .await;
}
