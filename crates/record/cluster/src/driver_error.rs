//! The results of a driver's actions.

use crate::fault::FaultType;
use crate::identity::ProcessIdentity;
use crate::node::NodeId;
use crate::process::SpawnError;
use crate::witness::FaultWitness;

/// Why a driver operation failed.
#[derive(Debug, thiserror::Error)]
pub enum DriverError {
    /// There is no such node.
    #[error("there is no node {0}")]
    UnknownNode(NodeId),
    /// The node must be running for this.
    #[error("node {0} is not running")]
    NotRunning(NodeId),
    /// The node must be stopped for this.
    #[error("node {node} is already running as {process}")]
    AlreadyRunning {
        /// The node.
        node: NodeId,
        /// Its process.
        process: ProcessIdentity,
    },
    /// `Driver::prepare` has not been called.
    #[error("the cluster is not prepared")]
    NotPrepared,
    /// The cluster was shut down.
    #[error("the cluster is shut down")]
    Closed,
    /// This driver cannot inject this fault.
    #[error("cannot inject {fault}: {why}")]
    Unsupported {
        /// The fault.
        fault: FaultType,
        /// The reason.
        why: String,
    },
    /// A process could not be started.
    #[error(transparent)]
    Spawn(#[from] SpawnError),
    /// A system operation for a fault or for setting up the nodes failed.
    #[error(transparent)]
    System(#[from] std::io::Error),
    /// The driver's settings are invalid.
    #[error("{0}")]
    Settings(String),
    /// No broker of a running cluster answers.
    #[error("{0}")]
    Unreachable(String),
}

pub(crate) fn unsupported(fault: FaultType, why: String) -> DriverError {
    DriverError::Unsupported { fault, why }
}

pub(crate) fn no_upgrade() -> DriverError {
    DriverError::Settings("there is no version to upgrade to".to_owned())
}

/// The result of a fault on each of its nodes.
pub type Outcomes = Vec<(NodeId, Result<FaultWitness, DriverError>)>;

/// Runs an action on all these nodes concurrently.
pub(crate) async fn to_each<F>(nodes: &[NodeId], action: impl Fn(NodeId) -> F) -> Outcomes
where
    F: Future<Output = Result<FaultWitness, DriverError>>,
{
    let each = nodes.iter().map(|node| {
        let done = action(*node);
        async move { (*node, done.await) }
    });
    futures::future::join_all(each).await
}
