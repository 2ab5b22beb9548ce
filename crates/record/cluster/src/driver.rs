//! The interface that every kind of cluster implements.

use crate::diagnosis::{LikelyCause, Symptoms};
use crate::doctor::Finding;
use crate::driver_error::{DriverError, no_upgrade, unsupported};
use crate::events::EventBus;
use crate::fault::FaultType;
use crate::identity::ProcessIdentity;
use crate::local::LocalProcesses;
use crate::node::NodeId;
use crate::placement::NodeCapabilities;
use crate::proxy::Proxy;
use crate::witness::FaultWitness;
use async_trait::async_trait;
use perjury_history::note::Exit;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Starts, watches, breaks and stops one cluster.
///
/// Every action on a process returns what was observed ([`FaultWitness`]); an action that was carried out but left no
/// trace comes back as not witnessed, not as an error. Actions on different nodes may run at the same time, those on
/// one node queue up. A driver reports starts, ends and warnings of its processes through [`Driver::events`].
#[async_trait]
pub trait Driver: Send + Sync {
    /// The kind of cluster, such as `testbed`.
    fn name(&self) -> &str;

    /// The version of the cluster's software, as far as it is known.
    fn version(&self) -> String;

    /// The nodes, ascending. A node's number is its Kafka broker id.
    fn nodes(&self) -> Vec<NodeId>;

    /// Where clients reach a node: `host:port`. Absent before [`Driver::prepare`].
    fn address(&self, node: NodeId) -> Option<String>;

    /// Where a node itself listens, if [`Driver::address`] is that of a proxy in front of it.
    fn direct_address(&self, node: NodeId) -> Option<String> {
        self.address(node)
    }

    /// For each advertised address that means nothing on this machine, such as a container's name, where it is reached.
    fn routes(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// The addresses of all nodes as clients take them: `host:port,host:port`.
    fn bootstrap_servers(&self) -> String {
        let addresses: Vec<_> =
            self.nodes().into_iter().filter_map(|node| self.address(node)).collect();
        addresses.join(",")
    }

    /// The addresses of a proxy that clients are to use instead, if it speaks TLS to the nodes on their behalf: clients then speak none.
    fn proxy_servers(&self) -> Option<String> {
        None
    }

    /// The TCP ports that a node is configured to listen on. Empty before [`Driver::prepare`].
    fn ports(&self, node: NodeId) -> Vec<u16>;

    /// Where this driver's events go.
    fn events(&self) -> &EventBus;

    /// Whether this driver can inject this fault.
    ///
    /// # Errors
    /// The reason why not, as a fragment that fits after "cannot inject …:".
    fn supports(&self, fault: FaultType) -> Result<(), String>;

    /// Whether another [`Driver::prepare`] chooses other ports, so that a port that was taken in the
    /// meantime is worth another attempt.
    fn can_move_ports(&self) -> bool {
        false
    }

    /// Looks for what would keep the cluster from forming. Changes nothing.
    async fn preflight(&self) -> Vec<Finding>;

    /// The journal for changes to the brokers themselves; none if the brokers end with the run.
    ///
    /// # Errors
    /// When it cannot be opened.
    fn journal(&self) -> std::io::Result<Option<Arc<crate::undo::UndoJournal>>> {
        Ok(None)
    }

    /// Chooses ports and writes the nodes' configuration, data folders and journal. Must be called
    /// while no node runs.
    ///
    /// # Errors
    /// [`DriverError`]; then no node can be started.
    async fn prepare(&self) -> Result<(), DriverError>;

    /// Starts, stops (SIGTERM, and SIGKILL when it does not end within a bound), kills (SIGKILL), pauses
    /// (SIGSTOP), resumes (SIGCONT) or restarts a node's process. Returns once a new process exists, not once it is
    /// ready.
    ///
    /// # Errors
    /// [`DriverError`], such as [`DriverError::Spawn`] or [`DriverError::AlreadyRunning`].
    async fn control(&self, fault: FaultType, node: NodeId) -> Result<FaultWitness, DriverError>;

    /// Makes the node's next start one of the version to upgrade to, and returns that version.
    ///
    /// # Errors
    /// [`DriverError::Settings`] if there is none.
    fn upgrade(&self, _node: NodeId) -> Result<String, DriverError> {
        Err(no_upgrade())
    }

    /// The nodes' built-in support for faults; absent if they are not processes that this driver starts on this
    /// machine.
    fn local_nodes(&self) -> Option<NodeCapabilities> {
        None
    }

    /// The folder with a node's logs of topics, where it is on this machine.
    fn data_dir(&self, _node: NodeId) -> Option<std::path::PathBuf> {
        None
    }

    /// The nodes, if they are processes that this driver starts on this machine.
    fn processes(&self) -> Option<&LocalProcesses> {
        None
    }

    /// The proxy between the clients and the nodes, if there is one.
    fn proxy(&self) -> Option<Arc<Proxy>>;

    /// Whether a node may come back with another address, as the replacement of a broker in a running cluster does.
    fn addresses_may_change(&self) -> bool {
        false
    }

    /// Cuts off a node that runs elsewhere, by the means that its owner has given.
    ///
    /// # Errors
    /// [`DriverError::Unsupported`] if there are none.
    async fn cut_off(&self, fault: FaultType, _node: NodeId) -> Result<FaultWitness, DriverError> {
        Err(unsupported(fault, "its driver cannot cut off a node".to_owned()))
    }

    /// Undoes [`Driver::cut_off`].
    ///
    /// # Errors
    /// [`DriverError::Unsupported`] if the driver cannot do that.
    async fn reconnect(
        &self,
        fault: FaultType,
        _node: NodeId,
    ) -> Result<FaultWitness, DriverError> {
        Err(unsupported(fault, "its driver cannot reconnect a node".to_owned()))
    }

    /// The node's process, also after its end; `None` before the first start. As cheap as
    /// [`Driver::exit_of`].
    fn process_of(&self, node: NodeId) -> Option<ProcessIdentity>;

    /// How the node's last process ended; `None` while it runs and before the first start. Cheap
    /// enough to be asked many times a second.
    fn exit_of(&self, node: NodeId) -> Option<Exit>;

    /// The last `lines` lines that the node logged, oldest first.
    fn log_tail(&self, node: NodeId, lines: usize) -> Vec<String>;

    /// The driver, its version and the whole configuration of every node, without secrets, for a
    /// history's header.
    fn describe(&self) -> serde_json::Value;

    /// Whether the controller in a node's metadata means anything. Brokers of Kafka in KRaft mode name any
    /// live broker there.
    fn names_controller(&self) -> bool {
        true
    }

    /// The likely cause of what is seen of a node that does not become ready, where this kind of cluster is
    /// known to behave so for one reason.
    fn explain(&self, _symptoms: &Symptoms<'_>) -> Option<LikelyCause> {
        None
    }

    /// Problems that a cluster reports although it has formed.
    fn complaints(&self) -> Vec<Finding> {
        Vec::new()
    }

    /// The leader of the Raft group that keeps the cluster's metadata, if the cluster reports it.
    async fn raft_leader(&self) -> Option<NodeId> {
        None
    }

    /// Resumes paused nodes, stops all, dismisses the guard. Bounded in time, idempotent, and refuses every later
    /// start.
    async fn shutdown(&self);
}
