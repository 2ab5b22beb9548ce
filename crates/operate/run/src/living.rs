//! A cluster that outlives the runs on it, as long as they leave it whole.

use crate::console::Console;
use crate::execute::{self, Finished, Means, RunError};
use crate::judge::CheckConfig;
use crate::plan::{ClusterPlan, RunPlan};
use crate::stop::Stop;
use chrono::{DateTime, SubsecRound, Utc};
use perjury_cluster::{Cluster, MetadataProbe};
use perjury_store::{RunDir, RunId, Store};
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;
use std::{fs, io};

/// The moment at which the time of every history on a cluster is zero.
#[derive(Clone, Copy)]
pub(crate) struct Start {
    pub(crate) origin: Instant,
    pub(crate) at: DateTime<Utc>,
}

impl Start {
    pub(crate) fn now() -> Start {
        let (now, exact) = (Instant::now(), Utc::now());
        // A header has whole milliseconds, and lines of logs, markers and frames are placed in the history by that.
        let at = exact.trunc_subsecs(3);
        Start { origin: now - (exact - at).to_std().unwrap_or_default(), at }
    }
}

/// A cluster with its driver.
pub(crate) struct Living {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) probe: Arc<dyn MetadataProbe>,
    pub(crate) wire: Arc<perjury_cluster::proxy::wire::Wire>,
    pub(crate) plan: ClusterPlan,
    /// The run in whose directory its nodes live.
    pub(crate) host: RunDir,
    pub(crate) start: Start,
    /// What the cluster offers, once it has formed. A watch makes no first contact.
    pub(crate) contact: Option<perjury_cluster::contact::Contact>,
}

impl Living {
    /// Whether a further run can use it.
    pub(crate) fn serves(&self, plan: &RunPlan) -> bool {
        let driver = self.cluster.driver();
        plan.round.as_ref().is_some_and(|round| round.after > 0)
            && plan.cluster == self.plan
            && driver.nodes().into_iter().all(|node| driver.exit_of(node).is_none())
    }

    /// Gives another run the logs and settings of the nodes. As hard links they go on growing, and outlast the host's deletion.
    pub(crate) fn share_files(&self, with: &RunDir) -> io::Result<()> {
        let Ok(nodes) = fs::read_dir(self.host.nodes_path()) else { return Ok(()) };
        for node in nodes {
            let node = node?;
            let to = with.nodes_path().join(node.file_name());
            fs::create_dir_all(&to)?;
            for file in fs::read_dir(node.path())? {
                let file = file?;
                let (from, to) = (file.path(), to.join(file.file_name()));
                if file.file_type()?.is_file() && !to.exists() {
                    fs::hard_link(&from, &to).or_else(|_| fs::copy(&from, &to).map(drop))?;
                }
            }
        }
        Ok(())
    }
}

/// What became of each run of a round.
type Results = Vec<Result<Finished, RunError>>;

/// Executes one round after the other. A cluster is formed anew only if the plans ask for that, or if a round was cut short.
///
/// Call [`Rounds::end`] after the last; dropping it only kills the nodes.
pub struct Rounds<'a> {
    store: &'a Store,
    means: Means<'a>,
    living: Option<Living>,
}

impl std::fmt::Debug for Rounds<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rounds").finish_non_exhaustive()
    }
}

impl<'a> Rounds<'a> {
    /// Nothing runs yet. The arguments are those of [`run`](crate::run).
    #[must_use]
    pub fn new(
        store: &'a Store,
        this: &'a Path,
        check_config: &'a CheckConfig,
        stop: &'a Stop,
        console: &'a dyn Console,
    ) -> Self {
        Rounds {
            store,
            means: Means { this, check_config, stop, console, watcher: None },
            living: None,
        }
    }

    /// Runs these plans side by side, each in the directory that was made for it or in a new one.
    ///
    /// # Errors
    /// As [`run`](crate::run), when none of them has anything to report. A run whose client cannot start has its own error, and the others go on.
    pub fn run<'r>(
        &'r mut self,
        plans: &'r [(RunPlan, Option<RunId>)],
    ) -> Pin<Box<dyn Future<Output = Result<Results, RunError>> + 'r>> {
        Box::pin(async move {
            let first = plans.first().map(|(plan, _)| plan);
            if plans.iter().any(|(plan, _)| {
                plan.application.is_some()
                    || Some(&plan.cluster) != first.map(|first| &first.cluster)
            }) {
                return Err(RunError::Plan("the runs of a round must test one cluster".into()));
            }
            if !self.living.as_ref().zip(first).is_some_and(|(living, plan)| living.serves(plan)) {
                self.end().await;
            }
            // A request to stop one run ends its round, and no later one.
            let stop = self.means.stop.child();
            let means = Means { stop: &stop, ..self.means };
            let start = self.living.as_ref().map_or_else(Start::now, |living| living.start);
            let begun = plans
                .iter()
                .map(|(plan, into)| execute::begin(plan, self.store, into.as_ref(), means));
            execute::test_cluster(
                begun.collect::<Result<_, _>>()?,
                start,
                Some(&mut self.living),
                means,
            )
            .await
        })
    }

    /// Shuts the cluster down, if there is one.
    pub async fn end(&mut self) {
        if let Some(living) = self.living.take() {
            living.cluster.shutdown().await;
        }
    }
}
