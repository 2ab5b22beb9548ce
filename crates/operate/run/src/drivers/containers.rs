//! Brokers in the containers of Docker or Podman.

use super::{Capabilities, DriverKind, Means, Program, external};
use crate::console::Console;
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use async_trait::async_trait;
use perjury_cluster::Driver;
use perjury_cluster::drivers::attach::ExternalDriver;
use perjury_cluster::drivers::containers::Selection;
use perjury_worker::options::require;
use std::sync::Arc;
use std::time::Duration;

pub(super) struct Containers;

#[async_trait]
impl DriverKind for Containers {
    fn capabilities(&self, plan: &ClusterPlan) -> Capabilities {
        let are_running = !plan.containers.is_empty();
        Capabilities {
            is_found: true,
            outlives_runs: are_running,
            takes_containers: true,
            takes_layout: true,
            has_own_size: true,
            formation_limit_ms: if are_running {
                super::attach::FORMATION_LIMIT_MS
            } else {
                Capabilities::SLOW.formation_limit_ms
            },
            program: Program::Unused("runs what its images hold"),
            ..Capabilities::SLOW
        }
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        require(
            plan.compose.is_some() == plan.containers.is_empty(),
            "for containers give either --compose FILE or --container NAME",
        )?;
        // A name becomes part of a URL, and an empty label selects every container.
        let is_name = |word: &str| {
            !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
        };
        let is_label = |word: &str| {
            word.split_once('=').is_some_and(|(key, value)| !key.is_empty() && !value.is_empty())
        };
        if let Some(word) = plan.containers.iter().find(|word| !is_name(word) && !is_label(word)) {
            return Err(format!("--container takes a name, or a label as KEY=VALUE, not {word:?}"));
        }
        let unused = [
            ("--layout", plan.layout.is_some()),
            ("--cluster-set", !plan.settings.is_empty()),
            ("--cluster-version", plan.version.is_some()),
        ];
        match unused.into_iter().find(|(_, is_given)| *is_given) {
            Some((option, _)) => Err(format!(
                "{option} does not work with containers, which have their own configuration"
            )),
            None => Ok(()),
        }
    }

    async fn fetch(&self, plan: &ClusterPlan, console: &dyn Console) -> Result<(), RunError> {
        if let Some(file) = &plan.compose {
            console.print(&format!(
                "compose {}: starting its containers, and waiting for their brokers",
                file.display()
            ));
        }
        Ok(())
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        check_compose(plan)?;
        let running = || Selection::Running(plan.containers.clone());
        let selection = plan.compose.clone().map_or_else(running, Selection::Compose);
        let (limit, is_watched) =
            (Duration::from_millis(plan.formation_limit_ms), means.context.answer_limit.is_some());
        let found = ExternalDriver::in_containers(
            &selection,
            (plan.bootstrap.as_deref(), limit),
            plan.own,
            means.context,
        );
        external(found.await, is_watched)
    }
}

pub(super) fn check_compose(plan: &ClusterPlan) -> Result<(), RunError> {
    let Some(file) = &plan.compose else { return Ok(()) };
    let why = match file.metadata() {
        Ok(meta) if !meta.is_dir() => return Ok(()),
        Ok(_) => "it is a directory".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(RunError::Preflight(format!("the compose file {} cannot be used: {why}", file.display())))
}
