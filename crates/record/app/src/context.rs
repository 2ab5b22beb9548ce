//! What all trials of a sweep share.

use crate::ids::Ids;
use crate::input::Feed;
use crate::log::{Journal, TrialLog};
use crate::plan::AppPlan;
use crate::schemas::{Schemas, Server};
use crate::trouble::{self, Trouble};
use async_trait::async_trait;
use perjury_app_checker::Application;
use perjury_cluster::Cluster;
use perjury_cluster::guard::{Guard, GuardCommand};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// What a sweep needs of its surroundings.
#[async_trait(?Send)]
pub trait Host {
    /// A new cluster of one node that has formed, with its data in this directory.
    ///
    /// # Errors
    /// Why it did not form.
    async fn cluster(&self, dir: &Path) -> Result<Cluster, String>;

    /// How much processor time such a cluster takes.
    fn cluster_cost(&self) -> Duration;

    /// How to start the guard that ends the application if this process is killed.
    fn guard(&self) -> GuardCommand;

    /// Prints one line.
    fn print(&self, text: &str);

    /// Says what is being done.
    fn progress(&self, text: &str);
}

/// What all trials share.
pub(crate) struct Context<'a> {
    pub(crate) plan: &'a AppPlan,
    pub(crate) application: Application,
    pub(crate) host: &'a dyn Host,
    pub(crate) stop: &'a CancellationToken,
    pub(crate) journal: Arc<Journal>,
    pub(crate) guard: Arc<Guard>,
    pub(crate) feed: Arc<Feed>,
    pub(crate) schemas: Arc<Schemas>,
    pub(crate) registry: Option<Server>,
    /// How long trials wait for a missing result.
    pub(crate) wait: Cell<Duration>,
    /// How long the application may idle.
    pub(crate) patience: Cell<Duration>,
    pub(crate) ids: Ids,
    /// The topic-partitions of the input.
    pub(crate) partitions: BTreeSet<String>,
    /// Where the application's output goes, in a directory for each trial.
    pub(crate) logs: PathBuf,
}

impl Context<'_> {
    pub(crate) fn go_on(&self, log: &TrialLog) -> Result<(), Trouble> {
        match &log.error {
            Some(error) => Err(trouble::harness(error)),
            None if self.stop.is_cancelled() => Err(trouble::interrupted()),
            None => Ok(()),
        }
    }
}
