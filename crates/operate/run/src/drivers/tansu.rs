//! Tansu, which Perjury starts from its program.

use super::{Capabilities, DriverKind, Means, NodeSettings, Program, program};
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use async_trait::async_trait;
use perjury_cluster::Driver;
use perjury_cluster::drivers::LocalDriver;
use perjury_cluster::drivers::tansu::Tansu;
use perjury_worker::options::require;
use std::sync::Arc;

pub(super) struct TansuServer;

#[async_trait]
impl DriverKind for TansuServer {
    fn capabilities(&self, _: &ClusterPlan) -> Capabilities {
        Capabilities {
            usual_nodes: 1,
            program: Program::Needed { variable: "TANSU_SERVER" },
            node_settings: NodeSettings::Only(&["storage"]),
            ..Capabilities::USUAL
        }
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        require(plan.nodes == 1, "Tansu runs as one node here: give --nodes 1")
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        let tansu =
            Tansu { program: program(plan)?, storage: means.settings.get("storage").cloned() };
        Ok(Arc::new(LocalDriver::new(Arc::new(tansu), means.context)))
    }
}
