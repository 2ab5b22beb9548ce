//! Blind calibration: audits of embedded clusters with a bug that the audit is not told about, and of correct ones.

use perjury_run::Console;
use perjury_testbed::Bug;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// The audits of a blind calibration.
#[derive(Debug, Clone)]
pub struct Blind {
    /// The program, usually this one.
    pub program: PathBuf,
    /// The folder in which each audit gets a store.
    pub stores: PathBuf,
    /// The bug and the seed of each audit.
    pub audits: Vec<(Option<Bug>, u64)>,
    /// Further options of `perjury audit`.
    pub options: Vec<String>,
    /// How many audits run at a time.
    pub parallel: usize,
    /// Whether to keep every store, not only those with an unexpected outcome.
    pub keep: bool,
}

/// What one audit found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Found {
    /// The bug; absent for a correct cluster.
    pub bug: Option<Bug>,
    /// The audit's seed.
    pub seed: u64,
    /// The worst violation of each broken promise.
    pub anomalies: Vec<String>,
    /// Whether one of them is expected of the bug.
    pub expected: bool,
    /// How long the audit took, in milliseconds. It stops at the first violation.
    pub spent_ms: u64,
    /// The CPU time of its clusters, clients and checks, in milliseconds.
    pub cpu_ms: u64,
    /// Why the audit says nothing.
    pub problem: Option<String>,
    /// Its store, if that was kept.
    pub store: Option<PathBuf>,
}

impl std::fmt::Display for Found {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let what = match &self.problem {
            Some(problem) => format!("failed: {problem}"),
            None if self.anomalies.is_empty() => "no violation".to_owned(),
            None => self.anomalies.join(", "),
        };
        let kept = self
            .store
            .as_ref()
            .map(|store| format!(" · kept in {}", store.display()))
            .unwrap_or_default();
        let (name, seconds, cpu) =
            (self.bug.map_or("correct", Bug::name), self.spent_ms / 1000, self.cpu_ms / 1000);
        write!(f, "{name:<28}seed {} · {seconds} s, {cpu} CPU s · {what}{kept}", self.seed)
    }
}

/// What is read of a scorecard.
#[derive(Deserialize)]
struct Card {
    spent_ms: u64,
    cpu_ms: u64,
    answer: String,
    effort: Tried,
    rows: Vec<CardRow>,
}

#[derive(Deserialize)]
struct Tried {
    faults: u64,
}

#[derive(Deserialize)]
struct CardRow {
    breach: Option<super::Breach>,
}

impl Blind {
    /// Executes the audits, and prints each result as it comes. Dropping the future ends them.
    pub async fn run(&self, console: &dyn Console) -> Vec<Found> {
        let (turns, mut all) = (Arc::new(Semaphore::new(self.parallel.max(1))), JoinSet::new());
        let this = Arc::new(self.clone());
        for (bug, seed) in self.audits.clone() {
            let (this, turns) = (Arc::clone(&this), Arc::clone(&turns));
            all.spawn(async move {
                let _turn = turns.acquire().await;
                this.one(bug, seed).await
            });
        }
        let mut found = Vec::new();
        while let Some(joined) = all.join_next().await {
            let one = joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
            console.print(&format!("{:>3} of {}  {one}", found.len() + 1, self.audits.len()));
            found.push(one);
        }
        found.sort_by_key(|one| (one.bug.is_none(), one.bug, one.seed));
        found
    }

    async fn one(&self, bug: Option<Bug>, seed: u64) -> Found {
        let store = self.stores.join(format!("{}-{seed}", bug.map_or("correct", Bug::name)));
        let mut command = Command::new(&self.program);
        command
            .args([
                "--quiet",
                "audit",
                "--fail-fast",
                "--output",
                "json",
                "--seed",
                &seed.to_string(),
                "--store",
            ])
            .arg(&store);
        command.args(bug.iter().flat_map(|bug| ["--bug", bug.name()])).args(&self.options);
        let card = command
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await
            .map_err(|error| error.to_string())
            .and_then(|output| {
                serde_json::from_slice::<Card>(&output.stdout)
                    .map_err(|_| String::from_utf8_lossy(&output.stderr).trim().to_owned())
            });
        let mut found = Found {
            bug,
            seed,
            anomalies: Vec::new(),
            expected: false,
            spent_ms: 0,
            cpu_ms: 0,
            problem: None,
            store: None,
        };
        match card {
            Ok(card) => {
                found.anomalies =
                    card.rows.into_iter().filter_map(|row| Some(row.breach?.anomaly)).collect();
                found.expected = bug.is_some_and(|bug| {
                    let mut expected =
                        bug.anomalies().into_iter().chain(bug.anomalies_of_sequences());
                    expected.any(|name| found.anomalies.iter().any(|own| own == name))
                });
                (found.spent_ms, found.cpu_ms) = (card.spent_ms, card.cpu_ms);
                // An audit that tried nothing must not count as one without a false accusation.
                found.problem =
                    (found.anomalies.is_empty() && card.effort.faults == 0).then_some(card.answer);
            }
            Err(problem) => found.problem = Some(problem),
        }
        let is_usual = found.problem.is_none()
            && if bug.is_some() { found.expected } else { found.anomalies.is_empty() };
        if self.keep || !is_usual || tokio::fs::remove_dir_all(&store).await.is_err() {
            found.store = Some(store);
        }
        found
    }
}

/// The median of what the audits of bugs took to their first violation. A miss counts as for ever, so it is absent if half of them missed.
#[must_use]
pub fn median(all: &[Found], cost: fn(&Found) -> u64) -> Option<u64> {
    let of_bugs = all.iter().filter(|one| one.bug.is_some());
    let mut costs: Vec<u64> =
        of_bugs.clone().filter(|one| !one.anomalies.is_empty()).map(cost).collect();
    costs.sort_unstable();
    costs.get(of_bugs.count() / 2).copied()
}
