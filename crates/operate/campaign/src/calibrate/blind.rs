//! Blind calibration: audits of embedded clusters with a bug that the audit is not told about, and of correct ones.
//!
//! Each audit is an ordinary campaign in a store of its own. The bug is only a setting of its cluster, and the search never reads it.

use crate::audit::{AuditPlan, Scorecard};
use crate::campaign_store::CampaignStore;
use crate::executor::ProcessExecutor;
use crate::matrix::resolve;
use crate::queue::{Queue, Until};
use chrono::Utc;
use futures::stream::{self, StreamExt};
use perjury_run::{Author, CheckConfig, Clusters, Console};
use perjury_store::Store;
use perjury_testbed::Bug;
use serde::Serialize;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// The audits of a blind calibration.
#[derive(Debug, Clone)]
pub struct Blind {
    /// The program, usually this one.
    pub program: PathBuf,
    /// The folder in which each audit gets a store.
    pub stores: PathBuf,
    /// The bug and the seed of each audit.
    pub audits: Vec<(Option<Bug>, u64)>,
    /// The table `[audit]` of each.
    pub plan: AuditPlan,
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

impl Blind {
    /// Executes the audits until `stop` is cancelled, and prints each result as it comes.
    pub async fn run(&self, stop: &CancellationToken, console: &dyn Console) -> Vec<Found> {
        let this = Arc::new(self.clone());
        // Each has a thread, so that reading the logs of one does not count as the time of another.
        let start = |(bug, seed): (Option<Bug>, u64)| {
            let (this, stop, runtime) = (Arc::clone(&this), stop.clone(), Handle::current());
            tokio::task::spawn_blocking(move || runtime.block_on(this.one(bug, seed, &stop)))
        };
        let due = self.audits.iter().copied().take_while(|_| !stop.is_cancelled());
        let mut all = stream::iter(due.map(start)).buffer_unordered(self.parallel.max(1));
        let mut found = Vec::new();
        while let Some(joined) = all.next().await {
            let one = joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
            if !stop.is_cancelled() {
                console.print(&format!("{:>3} of {}  {one}", found.len() + 1, self.audits.len()));
                found.push(one);
            }
        }
        found.sort_by_key(|one| (one.bug.is_none(), one.bug, one.seed));
        found
    }

    /// Executes one audit, and returns its scorecard and its CPU time in milliseconds.
    async fn audit(
        &self,
        store: &Path,
        (bug, seed): (Option<Bug>, u64),
        stop: &CancellationToken,
    ) -> Result<(Scorecard, u64), Box<dyn Error>> {
        let audit = toml::to_string(&self.plan)?;
        let run = bug.map(|bug| format!("bugs = [\"{}\"]\n", bug.name())).unwrap_or_default();
        let toml = format!("name = \"audit\"\nseeds = [{seed}]\n\n[audit]\n{audit}\n[run]\n{run}");
        let (campaigns, clusters) =
            (CampaignStore::open(Arc::new(Store::open(store)?))?, Clusters::default());
        let (plan, runs) =
            resolve(&toml, None, clusters.for_author(Author::User), campaigns.store()).map_err(
                |errors| Vec::from_iter(errors.into_iter().map(|one| one.message)).join("; "),
            )?;
        let id = campaigns.create(&plan.name, &toml, true, &runs, Utc::now())?.id;
        let (program, agreed) =
            (self.program.clone(), runs.iter().flat_map(|run| run.plan.accesses()));
        let executor = Arc::new(ProcessExecutor::new(
            program,
            store.to_owned(),
            Arc::default(),
            agreed.collect(),
        ));
        let queue = Queue::new(campaigns.clone(), executor.clone(), CheckConfig::default());
        queue.work(stop, &Until::Over(id.clone())).await?;
        let card = Scorecard::of(&campaigns.load(&id)?).ok_or("the campaign is not an audit")?;
        Ok((card, executor.cpu_ms()))
    }

    async fn one(&self, bug: Option<Bug>, seed: u64, stop: &CancellationToken) -> Found {
        let store = self.stores.join(format!("{}-{seed}", bug.map_or("correct", Bug::name)));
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
        match self.audit(&store, (bug, seed), stop).await {
            Ok((card, cpu_ms)) => {
                found.anomalies =
                    card.rows.into_iter().filter_map(|row| Some(row.breach?.anomaly)).collect();
                found.expected = bug.is_some_and(|bug| {
                    let mut expected =
                        bug.anomalies().into_iter().chain(bug.anomalies_of_sequences());
                    expected.any(|name| found.anomalies.iter().any(|own| own == name))
                });
                (found.spent_ms, found.cpu_ms) = (card.spent_ms, cpu_ms);
                // An audit that tried nothing must not count as one without a false accusation.
                found.problem =
                    (found.anomalies.is_empty() && card.effort.faults == 0).then_some(card.answer);
            }
            Err(problem) => found.problem = Some(problem.to_string()),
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
