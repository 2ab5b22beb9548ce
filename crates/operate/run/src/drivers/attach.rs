//! A cluster that is already running, named by its addresses.

use super::{Capabilities, DriverKind, Means, external, missing, refuse_foreground};
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use async_trait::async_trait;
use perjury_cluster::drivers::attach::ExternalDriver;
use perjury_cluster::drivers::command::CommandLayout;
use perjury_cluster::{Driver, DriverError};
use perjury_worker::options::require;
use std::path::Path;
use std::sync::Arc;

/// How long a cluster that is already running may take to answer, in milliseconds.
pub(super) const FORMATION_LIMIT_MS: u64 = 15_000;

pub(super) struct Attach;

#[async_trait]
impl DriverKind for Attach {
    fn capabilities(&self, _: &ClusterPlan) -> Capabilities {
        Capabilities {
            is_found: true,
            outlives_runs: true,
            takes_addresses: true,
            takes_layout: true,
            has_own_size: true,
            fails_over_slowly: true,
            formation_limit_ms: FORMATION_LIMIT_MS,
            overhead_ms: 10_000,
            ..Capabilities::USUAL
        }
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        require(
            plan.bootstrap.is_some(),
            "--cluster attach needs the cluster's addresses: -b host:port,…",
        )
    }

    fn check_layout(&self, _: &ClusterPlan, path: &Path) -> Result<(), DriverError> {
        refuse_foreground(path)?;
        CommandLayout::read(path).map(drop)
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        let layout =
            plan.layout.as_deref().map(CommandLayout::read).transpose().map_err(missing)?;
        let (bootstrap, is_watched) =
            (plan.bootstrap.as_deref().unwrap_or_default(), means.context.answer_limit.is_some());
        external(
            ExternalDriver::attach(bootstrap, layout.as_ref(), plan.own, means.context).await,
            is_watched,
        )
    }
}
