//! chronik-server, which Perjury starts from its program.

use super::{Capabilities, DriverKind, Means, NodeSettings, Program, missing, program};
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use async_trait::async_trait;
use perjury_cluster::drivers::LocalDriver;
use perjury_cluster::drivers::chronik::{Chronik, ChronikOptions, Layout, Profile};
use perjury_cluster::{Driver, DriverError};
use std::path::Path;
use std::sync::Arc;

pub(super) struct ChronikServer;

#[async_trait]
impl DriverKind for ChronikServer {
    fn capabilities(&self, plan: &ClusterPlan) -> Capabilities {
        Capabilities {
            takes_layout: true,
            has_own_size: plan.layout.is_some(),
            has_profiles: plan.layout.is_none(),
            has_fixed_ports: true,
            program: Program::Needed { variable: "CHRONIK_SERVER" },
            node_settings: NodeSettings::Environment,
            ..Capabilities::USUAL
        }
    }

    fn check_layout(&self, _: &ClusterPlan, path: &Path) -> Result<(), DriverError> {
        Layout::read(path).map(drop)
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        let profile = match (&plan.layout, plan.profile.as_deref()) {
            (Some(layout), _) => Profile::Given(Layout::read(layout).map_err(missing)?),
            (None, Some("variables")) => Profile::Variables,
            (None, _) => Profile::Files,
        };
        let options = ChronikOptions {
            program: program(plan)?,
            nodes: plan.nodes as usize,
            profile,
            env: means.settings,
        };
        Ok(Arc::new(LocalDriver::new(Arc::new(Chronik::new(options).await), means.context)))
    }
}
