//! When an audit of Apache Kafka draws what clusters meet in production.

use super::settings::{DEFAULT, VARIABLES, Values, Variable, has_failed};
use super::written::WRITTEN;
use super::{Audit, Turn, rounds};
use perjury_history::Maintenance;
use perjury_run::{ClusterPlan, Promise, REMOTE_STORAGE};
use perjury_worker::plan::{Action, FaultType, When, Workload};

/// With less time left, no cluster is formed just for the settings of later rounds.
const WORTH_A_CLUSTER_MS: u64 = 300_000;

/// The faults that only the Apache Kafka that Perjury starts can meet, in [later rounds](Audit::is_in_later_rounds).
pub(super) fn faults() -> impl Iterator<Item = Action> {
    Action::all().filter(|action| action.is_drawn(When::Later) || action.is_drawn(When::Named))
}

impl Audit {
    /// Whether it is of the Apache Kafka that Perjury starts.
    pub(super) fn starts_kafka(&self) -> bool {
        self.bases.iter().all(|base| base.cluster.capabilities().has_kafka_internals)
    }

    /// Whether it is of Apache Kafka, and each workload has had a turn. Until then its time goes into the promises that every cluster makes.
    pub(super) fn is_in_later_rounds(&self) -> bool {
        self.starts_kafka() && rounds::waiting(self) == 0
    }

    /// Whether the later rounds have begun, and no cluster has had their settings. An audit with little time left forms none for that.
    pub(super) fn awaits_later_cluster(&self) -> bool {
        let is_later = |one: &&Variable| one.draw.is_later && one.setting.is_of_brokers;
        let mut settings = VARIABLES.iter().filter(is_later);
        self.is_in_later_rounds()
            && self.left_ms() > WORTH_A_CLUSTER_MS
            && !settings.any(|one| self.turns.iter().any(|turn| turn.drawn.contains_key(&one.name)))
    }

    /// What is not left to the draw in the storage of a new cluster.
    pub(super) fn storage_of_new_cluster(&self, loses_power: bool) -> Values {
        let is_first = !self.turns.iter().any(|turn| turn.drawn.contains_key(REMOTE_STORAGE))
            && !self.is_given("tiered_storage");
        let is_needed = WRITTEN.iter().any(|one| one.needs_remote_storage(self))
            && !has_failed(self, REMOTE_STORAGE, "true");
        let wanted: &[(&str, &str)] = match () {
            // It would cut the log that says what is stored remotely.
            () if loses_power => &[(REMOTE_STORAGE, DEFAULT)],
            // Kafka's first releases with remote storage refuse several log directories, and then neither would be drawn again.
            () if is_first || is_needed => &[(REMOTE_STORAGE, "true"), ("log_dirs", DEFAULT)],
            () => &[],
        };
        wanted.iter().map(|&(name, value)| (name.into(), value.into())).collect()
    }

    /// Whether a round on this cluster ends with a move of the coordinators for the sake of this workload.
    pub(super) fn moves_coordinators(&self, cluster: &ClusterPlan, workload: Workload) -> bool {
        self.is_in_later_rounds()
            && cluster.can_move_coordinators()
            && cluster.upgrade_to.is_none()
            && (workload == Workload::Group || workload.is_transactional())
            && self.wants(Maintenance::TransferLeadership.into())
    }

    /// The later [`faults`] that this cluster can take now. What the user has asked for need not wait.
    pub(super) fn later_faults(&self, cluster: &ClusterPlan) -> impl Iterator<Item = Action> {
        let plain = ClusterPlan::new(&cluster.driver, cluster.nodes);
        let is_asked =
            move |action: Action| self.faults.is_some() || !plain.has_storage_for(action);
        faults().filter(move |action| {
            cluster.has_storage_for(*action)
                && cluster.upgrade_to.is_none()
                && (self.is_in_later_rounds() || is_asked(*action))
                && !(*action == FaultType::LoseIndexes && self.has_failed_to_rebuild(cluster))
        })
    }

    /// Whether a broker has ended after it lost files, on a cluster with the same kinds of files. To repeat that would end every such
    /// cluster after one round.
    fn has_failed_to_rebuild(&self, cluster: &ClusterPlan) -> bool {
        let had_remote_storage = |turn: &Turn| {
            self.turns.iter().any(|other| other.round == turn.round && other.is_tiered)
        };
        self.outcomes().any(|(turn, outcome)| {
            outcome.broken.contains_key(&Promise::StableBrokers)
                && outcome.faults.iter().any(|kind| kind == FaultType::LoseIndexes.as_str())
                && had_remote_storage(turn) == cluster.is_tiered()
        })
    }
}
