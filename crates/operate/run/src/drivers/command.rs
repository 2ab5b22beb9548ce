//! A cluster whose nodes are started and broken by the commands of the user's layout.

use super::{Capabilities, DriverKind, Means, Program, external, missing, refuse_foreground};
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use crate::settings::Settings;
use async_trait::async_trait;
use perjury_cluster::drivers::LocalDriver;
use perjury_cluster::drivers::attach::ExternalDriver;
use perjury_cluster::drivers::command::CommandLayout;
use perjury_cluster::drivers::foreground::Foreground;
use perjury_cluster::{Driver, DriverError};
use perjury_worker::options::require;
use std::path::Path;
use std::sync::Arc;

pub(super) struct Commands;

#[async_trait]
impl DriverKind for Commands {
    fn capabilities(&self, plan: &ClusterPlan) -> Capabilities {
        Capabilities {
            outlives_runs: !plan.foreground,
            takes_layout: true,
            // A single process has no failover to wait for.
            fails_over_slowly: !(plan.foreground && plan.nodes == 1),
            program: Program::Unused("starts nodes by the commands of its --layout"),
            ..Capabilities::SLOW
        }
    }

    /// Takes the size and the kind of the cluster from its layout. One that cannot be read is reported when the plan's files are checked.
    fn complete(&self, settings: &Settings, plan: &mut ClusterPlan) -> Result<(), String> {
        let path = plan.layout.as_deref().filter(|path| path.is_file());
        let Some(layout) = path.and_then(|path| CommandLayout::read(path).ok()) else {
            return Ok(());
        };
        let size = u32::try_from(layout.size()).unwrap_or(u32::MAX);
        plan.foreground = layout.is_foreground();
        match settings.nodes {
            Some(asked) if plan.foreground && asked != size => {
                return Err(format!("nodes: the layout has {size}, not {asked}"));
            }
            // Remote nodes count only for the number of replicas, and may be more than one machine can run.
            None if size > 0 && (plan.foreground || size < plan.nodes) => plan.nodes = size,
            _ => {}
        }
        Ok(())
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        require(plan.layout.is_some(), "--cluster command needs the nodes' commands: --layout FILE")
    }

    fn check_layout(&self, plan: &ClusterPlan, path: &Path) -> Result<(), DriverError> {
        if plan.foreground {
            return Foreground::of(&CommandLayout::read(path)?).map(drop);
        }
        refuse_foreground(path)?;
        CommandLayout::read(path)?.addressed().map(drop)
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        let layout = plan
            .layout
            .as_deref()
            .map(CommandLayout::read)
            .transpose()
            .map_err(missing)?
            .unwrap_or_default();
        if plan.foreground {
            let nodes = Foreground::of(&layout).map_err(missing)?;
            return Ok(Arc::new(LocalDriver::new(Arc::new(nodes), means.context)));
        }
        let is_watched = means.context.answer_limit.is_some();
        external(ExternalDriver::with_commands(&layout, means.context), is_watched)
    }
}
