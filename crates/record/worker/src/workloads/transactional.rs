//! What the transactional workloads have in common: the roles of their clients and the pace of their threads.

use super::{Clients, txn_final};
use crate::client::Transactional;
use crate::plan::{ClientSettings, TopicSettings, WorkerPlan};
use crate::session::Role;
use perjury_history::{Acks, Configuration, IsolationLevel, SubVia};

/// What the workloads share whose producers are all transactional.
pub(super) const CLIENTS: Clients = Clients {
    final_phase: |run| Box::pin(txn_final::final_phase(run.shared, run.stop)),
    configure,
    ..Clients::PLAIN
};

/// What all of them add to the configuration by which a run is judged.
pub(super) fn configure(configuration: &mut Configuration) {
    configuration.transactional = Some(true);
    configuration.acks = Some(Acks::All);
    configuration.idempotence = Some(true);
    configuration.sub_via = vec![SubVia::Assign];
}

/// A consumer of a topic that reads committed, whatever the plan's clients do.
pub(super) fn reader(plan: &WorkerPlan, topic: &TopicSettings) -> Role {
    let settings =
        ClientSettings { isolation_level: IsolationLevel::ReadCommitted, ..plan.client.clone() };
    Role { topic: topic.clone(), settings, transactional: None, resumes: true }
}

/// A producer with a transactional id, with a consumer of a group.
pub(super) fn writer(plan: &WorkerPlan, topic: &TopicSettings, id: &str, group: &str) -> Role {
    let transactional = Transactional {
        id: id.to_owned(),
        timeout_ms: plan.transaction_timeout_ms,
        group: group.to_owned(),
    };
    let settings = plan.client.clone();
    Role { settings, transactional: Some(transactional), ..reader(plan, topic) }
}
