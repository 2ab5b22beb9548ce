//! The run of the workload `protocol` with which an audit of a broker starts.

use super::rounds::Round;
use super::{Audit, Turn};
use perjury_run::{Clients, ResolveContext, RunPlan, Settings, Span};
use perjury_worker::plan::{Action, FaultType, Workload};

/// It takes one part in this many of the audit's time.
const ONE_IN: u64 = 10;
/// Less time would not do for the sequences that a verdict needs.
const LEAST_MS: u64 = 3_000;
/// The settings that may demand several nodes.
const OF_CLUSTER_SIZE: [&str; 4] =
    ["cluster_set", "min_insync_replicas", "replication_factor", "separate_controller"];
/// How many sequences run at a time on a cluster that was there before. Each creates and deletes topics.
const ON_RUNNING_CLUSTER: u32 = 4;

impl Audit {
    /// Plans that run, unless the user has narrowed the audit to one workload, a library or an upgrade.
    pub(super) fn plan_sequences(&mut self, settings: &Settings, asked: ResolveContext<'_>) {
        let is_narrowed =
            settings.workload.is_some() || self.is_of_library() || settings.upgrade_to.is_some();
        let Some(cluster) = self.bases.first().filter(|_| !is_narrowed).map(|base| &base.cluster)
        else {
            return;
        };
        let is_restart =
            |action: &&Action| **action == FaultType::Kill || **action == FaultType::Stop;
        let restarts =
            |all: &Vec<Action>| all.iter().filter(is_restart).map(ToString::to_string).collect();
        let keeps_size =
            cluster.is_known() && OF_CLUSTER_SIZE.iter().any(|name| self.is_given(name));
        let time_ms = (self.time_limit_ms / ONE_IN).max(LEAST_MS);
        let own = Settings {
            workload: Some(Workload::Protocol),
            time_limit: Some(Span::of_millis(time_ms)),
            nemesis: self.faults.as_ref().map(restarts),
            fail_fast: Some(self.fail_fast),
            nodes: settings.nodes.or(keeps_size.then_some(cluster.nodes)),
            concurrency: settings
                .concurrency
                .or(cluster.is_found().then_some(Clients::Number(ON_RUNNING_CLUSTER))),
            ..settings.clone()
        };
        let name = Workload::Protocol.as_str();
        match own.resolve(Some(&format!("{}-{name}", self.name)), self.seed, asked) {
            Ok(plan) => self.sequences = Some(plan),
            Err(why) => drop(self.ruled_out.insert(name.to_owned(), why)),
        }
    }

    /// That run as a round, unless it has had its turn.
    pub(super) fn round_of_sequences(&self) -> Option<Round> {
        let mut plan: RunPlan =
            self.sequences.clone().filter(|_| self.turns.iter().all(|turn| turn.is_survey))?;
        if let Some(survey) = &self.survey {
            plan.worker.nemesis.retain(|action| survey.possible.contains(action));
        }
        Some(vec![(Turn { ends_cluster: true, ..Turn::of(&plan) }, plan)])
    }
}
