//! Finds the nodes that have the role at which a fault is aimed.

use crate::plan::{PlannedFault, Target};
use crate::session::Shared;
use perjury_cluster::probe::{Connection, ProbeError};
use perjury_cluster::{Cluster, NodeId};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How long a role may have no holder, as after the fault before, until the fault is given up.
const ROLE_LIMIT: Duration = Duration::from_secs(3);

/// The nodes that have the fault's role now, or why there is none.
pub(crate) async fn resolve(
    cluster: &Cluster,
    shared: &Shared,
    fault: &PlannedFault,
    involved: Option<NodeId>,
    stop: &CancellationToken,
) -> Result<Vec<NodeId>, String> {
    let question = match fault.target {
        // Only one node coordinates what the workload is about; the others may do nothing of the kind.
        Target::Coordinator => shared.plan.workload.group(&shared.plan).map(Question::Coordinator),
        Target::Controller => {
            (!cluster.driver().names_controller()).then_some(Question::Controller)
        }
        _ => None,
    };
    let named = match question {
        Some(question) => question.put(shared, stop).await,
        None => involved.filter(|_| fault.target == Target::Involved),
    };
    let target = named.map_or(fault.target, Target::Node);
    let partition = (shared.plan.topic.topic.as_str(), fault.partition);
    let limit = Instant::now() + ROLE_LIMIT;
    loop {
        match cluster.resolve(target, partition, fault.pick) {
            Err(_) if Instant::now() < limit && !stop.is_cancelled() => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            resolved => return resolved,
        }
    }
}

/// A role that the metadata does not show.
#[derive(Debug)]
enum Question {
    /// The coordinator of this group.
    Coordinator(String),
    Controller,
}

impl Question {
    async fn ask(&self, mut broker: Connection, deadline: Instant) -> Result<NodeId, ProbeError> {
        match self {
            Question::Coordinator(group) => Ok(broker.group_coordinator(group, deadline).await?.0),
            Question::Controller => broker.quorum(deadline).await.map(|quorum| quorum.leader),
        }
    }

    /// The node that has the role, if a broker names it in time.
    async fn put(&self, shared: &Shared, stop: &CancellationToken) -> Option<NodeId> {
        let limit = Instant::now() + ROLE_LIMIT;
        while Instant::now() < limit && !stop.is_cancelled() {
            for address in shared.bootstrap.split(',') {
                let soon = limit.min(Instant::now() + ROLE_LIMIT / 4);
                let answer =
                    async { self.ask(shared.security.connect(address, soon).await?, soon).await };
                match answer.await {
                    Ok(node) => return Some(node),
                    Err(error) => tracing::debug!(%error, role = ?self, "nobody has the role"),
                }
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        None
    }
}
