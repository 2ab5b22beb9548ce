//! The driver of any cluster whose nodes are processes of this machine, given how they are configured.

use crate::diagnosis::{LikelyCause, Symptoms};
use crate::doctor::{self, Finding};
use crate::driver::Driver;
use crate::driver_error::{DriverError, no_upgrade, to_each};
use crate::drivers::ports;
use crate::error::about;
use crate::events::EventBus;
use crate::fault::FaultType;
use crate::identity::ProcessIdentity;
use crate::local::{LocalProcesses, RunContext};
use crate::logs::LineReader;
use crate::node::NodeId;
use crate::placement::NodeCapabilities;
use crate::process::ProcessSpec;
use crate::proxy::Proxy;
use crate::witness::FaultWitness;
use async_trait::async_trait;
use parking_lot::Mutex;
use perjury_history::note::Exit;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpSocket;

/// How much disk space a run needs at least, in MiB.
const LEAST_SPACE_MIB: u64 = 256;

/// A node that is ready to be started.
#[derive(Clone, Debug)]
pub struct PreparedNode {
    /// Its number, which is its Kafka broker id.
    pub node: NodeId,
    /// Where clients reach it: `host:port`.
    pub address: String,
    /// All TCP ports that it is going to listen on.
    pub ports: Vec<u16>,
    /// Its process.
    pub spec: ProcessSpec,
    /// Its configuration without secrets, for the history.
    pub config: Value,
}

/// The state that is kept from one preparation to the next.
#[derive(Debug, Default)]
struct Kept {
    /// The folders that were made here, which may be emptied again.
    made: Mutex<Vec<PathBuf>>,
    /// The sockets that reserve the chosen ports for this cluster.
    locks: Mutex<Vec<TcpSocket>>,
}

/// Provides the files and addresses of a cluster's nodes.
#[derive(Clone, Copy, Debug)]
pub struct Place<'a> {
    local: &'a LocalProcesses,
    kept: &'a Kept,
}

impl Place<'_> {
    /// The folder of a node: `<run>/nodes/<n>`, as an absolute path.
    ///
    /// # Errors
    /// [`DriverError::System`].
    pub fn node_dir(&self, node: NodeId) -> Result<PathBuf, DriverError> {
        let dir = self.local.context().node_dir(node);
        let failed = about(format!("cannot write {}", dir.display()));
        std::fs::create_dir_all(&dir).map_err(&failed)?;
        Ok(std::path::absolute(&dir).map_err(failed)?)
    }

    /// The data folder of a node. If an earlier preparation of this run created it, it holds a cluster with other ports
    /// and is emptied. A folder that existed before is left as it is.
    ///
    /// # Errors
    /// [`DriverError::System`].
    pub fn data_dir(&self, node: NodeId) -> Result<PathBuf, DriverError> {
        let dir = self.local.data_dir(node);
        let failed = about(format!("cannot write {}", dir.display()));
        let mut made = self.kept.made.lock();
        if made.contains(&dir) {
            std::fs::remove_dir_all(&dir).map_err(&failed)?;
        } else if !dir.exists() {
            made.push(dir.clone());
        }
        std::fs::create_dir_all(&dir).map_err(&failed)?;
        Ok(std::path::absolute(&dir).map_err(failed)?)
    }

    /// Writes a file of a node into its folder and returns its absolute path.
    ///
    /// # Errors
    /// [`DriverError::System`].
    pub fn write(&self, node: NodeId, name: &str, text: &str) -> Result<PathBuf, DriverError> {
        let path = self.node_dir(node)?.join(name);
        let failed = about(format!("cannot write {}", path.display()));
        std::fs::write(&path, text).map_err(failed)?;
        Ok(path)
    }

    /// The address that a node has to bind its listeners to.
    #[must_use]
    pub fn host(&self, node: NodeId) -> IpAddr {
        self.local.bind_address(node)
    }

    /// The address at which node `from` reaches a listener of node `to`: the listener's own, or that of the proxy link in
    /// front of it.
    ///
    /// # Errors
    /// [`DriverError::System`] when no port is available.
    pub fn peer_address(
        &self,
        from: NodeId,
        to: NodeId,
        listener: SocketAddr,
    ) -> Result<SocketAddr, DriverError> {
        self.local.peer_address(from, to, listener)
    }

    /// The address of the link through which a node reaches the store at `host:port`.
    pub(super) fn store_address(
        &self,
        node: NodeId,
        store: &str,
    ) -> Result<SocketAddr, DriverError> {
        Ok(self
            .local
            .environment()?
            .store
            .open(node, store)
            .map_err(about("the proxy in front of the store"))?)
    }

    /// An address for each of several listeners of every node. A node with its own network gets `ports` there; on the host
    /// all get free ports of 127.0.0.1 that stay reserved for this cluster until it is shut down.
    ///
    /// # Errors
    /// [`DriverError::System`].
    pub fn addresses(
        &self,
        nodes: &[NodeId],
        ports: &[u16],
    ) -> Result<Vec<(NodeId, Vec<SocketAddr>)>, DriverError> {
        if self.local.has_own_ports() {
            let at = |node| ports.iter().map(|port| (self.host(node), *port).into()).collect();
            return Ok(nodes.iter().map(|node| (*node, at(*node))).collect());
        }
        let reserved =
            ports::reserve(nodes.len() * ports.len()).map_err(about("cannot find free ports"))?;
        *self.kept.locks.lock() = reserved.locks;
        let chunks = reserved.addresses.chunks_exact(ports.len().max(1)).map(<[_]>::to_vec);
        Ok(nodes.iter().copied().zip(chunks).collect())
    }
}

/// How one kind of cluster is configured, started and diagnosed.
#[async_trait]
pub trait NodeSpec: Send + Sync + fmt::Debug {
    /// The kind of cluster, such as `kafka`.
    fn name(&self) -> &'static str;

    /// The version of the cluster's software, as far as it is known.
    fn version(&self) -> String;

    /// The numbers of the nodes, ascending.
    fn nodes(&self) -> Vec<NodeId>;

    /// A further process that keeps the metadata and serves no clients. It starts with the preparation, and no fault hits it.
    fn controller(&self) -> Option<NodeId> {
        None
    }

    /// Whether nodes are killed at the end, since stopping all at once would only make them wait for each other.
    fn ends_by_kill(&self) -> bool {
        false
    }

    /// Whether another preparation chooses other ports.
    fn can_move_ports(&self) -> bool;

    /// What the nodes support for faults. With links they are given the addresses of [`Place::peer_address`] for each
    /// other.
    fn abilities(&self) -> NodeCapabilities {
        NodeCapabilities::default()
    }

    /// Whether the controller in a node's metadata means anything.
    fn names_controller(&self) -> bool {
        true
    }

    /// Looks for what would keep the cluster from forming. Changes nothing. The folder of the run is looked at by the
    /// driver itself. `own_ports` says that every node has all ports for itself.
    async fn preflight(&self, own_ports: bool) -> Vec<Finding>;

    /// Writes the nodes' configuration and data folders.
    ///
    /// # Errors
    /// [`DriverError`]; then no node can be started.
    async fn prepare(&self, place: Place<'_>) -> Result<Vec<PreparedNode>, DriverError>;

    /// Changes a node's process to the version to upgrade to, and returns that version, if there is one.
    fn upgrade(&self, _process: &mut ProcessSpec) -> Option<String> {
        None
    }

    /// Whether a node is a command of the user's, which may print secrets from its environment.
    fn masks_environment(&self) -> bool {
        false
    }

    /// Extracts facts from the nodes' logs.
    fn line_reader(&self) -> Option<LineReader> {
        None
    }

    /// What this kind of cluster is known for: symptoms → cause.
    fn explain(&self, _symptoms: &Symptoms<'_>) -> Option<LikelyCause> {
        None
    }

    /// What a line of a node's log complains of that does not keep the cluster from forming.
    fn complaint(&self, _node: NodeId, _log: &[String]) -> Vec<Finding> {
        Vec::new()
    }

    /// The leader of the metadata's Raft group, if the nodes report it. The argument lists the running nodes with their
    /// hosts.
    async fn raft_leader(&self, _alive: &[(NodeId, IpAddr)]) -> Option<NodeId> {
        None
    }

    /// Further fields of [`Driver::describe`].
    fn describe(&self) -> Value;
}

/// A [`Driver`] for the processes of a [`NodeSpec`].
#[derive(Debug)]
pub struct LocalDriver {
    spec: Arc<dyn NodeSpec>,
    local: LocalProcesses,
    kept: Kept,
    prepared: Mutex<BTreeMap<NodeId, PreparedNode>>,
}

impl LocalDriver {
    /// Creates a driver for these nodes. Starts nothing.
    #[must_use]
    pub fn new(spec: Arc<dyn NodeSpec>, mut context: RunContext) -> Self {
        context.line_reader = spec.line_reader();
        context.masks_environment = spec.masks_environment();
        context.abilities = spec.abilities();
        let local = LocalProcesses::new(context, spec.nodes().into_iter().chain(spec.controller()));
        Self { spec, local, kept: Kept::default(), prepared: Mutex::default() }
    }

    /// The nodes' processes.
    #[must_use]
    pub fn local(&self) -> &LocalProcesses {
        &self.local
    }

    /// Kills those of the nodes that run.
    async fn kill(&self, nodes: &[NodeId]) {
        to_each(nodes, |node| self.local.control(FaultType::Kill, node, None)).await;
    }

    /// The nodes whose process runs, with the hosts that they listen on.
    fn alive(&self) -> Vec<(NodeId, IpAddr)> {
        let running = |node: &NodeId| {
            self.local.process_of(*node).is_some() && self.local.exit_of(*node).is_none()
        };
        let nodes = self.local.nodes().into_iter().filter(running);
        nodes.map(|node| (node, self.local.bind_address(node))).collect()
    }
}

/// What is checked of the folder of a run before every start.
pub(crate) fn check_run_dir(run_dir: &Path) -> Vec<Finding> {
    let checks = [doctor::check_writable(run_dir), doctor::check_space(run_dir, LEAST_SPACE_MIB)];
    checks.into_iter().flatten().collect()
}

#[async_trait]
impl Driver for LocalDriver {
    fn name(&self) -> &str {
        self.spec.name()
    }

    fn version(&self) -> String {
        self.spec.version()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.spec.nodes()
    }

    fn address(&self, node: NodeId) -> Option<String> {
        self.local.address(node)
    }

    fn direct_address(&self, node: NodeId) -> Option<String> {
        self.local.direct_address(node)
    }

    fn ports(&self, node: NodeId) -> Vec<u16> {
        self.prepared.lock().get(&node).map(|p| p.ports.clone()).unwrap_or_default()
    }

    fn events(&self) -> &EventBus {
        &self.local.context().events
    }

    fn supports(&self, fault: FaultType) -> Result<(), String> {
        let context = self.local.context();
        self.local.may_signal(fault)?;
        context.abilities.allow(fault)?;
        context.placement.supports(fault, context.abilities.peer_links)
    }

    fn local_nodes(&self) -> Option<NodeCapabilities> {
        Some(self.local.context().abilities)
    }

    fn data_dir(&self, node: NodeId) -> Option<PathBuf> {
        Some(self.local.data_dir(node))
    }

    fn processes(&self) -> Option<&LocalProcesses> {
        Some(&self.local)
    }

    fn proxy(&self) -> Option<Arc<Proxy>> {
        self.local.proxy()
    }

    fn can_move_ports(&self) -> bool {
        self.spec.can_move_ports()
    }

    fn names_controller(&self) -> bool {
        self.spec.names_controller()
    }

    fn explain(&self, symptoms: &Symptoms<'_>) -> Option<LikelyCause> {
        self.spec.explain(symptoms)
    }

    fn complaints(&self) -> Vec<Finding> {
        let of_node = |node| self.spec.complaint(node, &self.local.log_tail(node, usize::MAX));
        self.local.nodes().into_iter().flat_map(of_node).collect()
    }

    async fn raft_leader(&self) -> Option<NodeId> {
        self.spec.raft_leader(&self.alive()).await
    }

    async fn preflight(&self) -> Vec<Finding> {
        let mut findings = check_run_dir(&self.local.context().run_dir);
        findings.extend(self.spec.preflight(self.local.has_own_ports()).await);
        findings
    }

    async fn prepare(&self) -> Result<(), DriverError> {
        self.local.arm().await?;
        let controller = self.spec.controller();
        // That of an earlier attempt has the old ports.
        self.kill(controller.as_slice()).await;
        let place = Place { local: &self.local, kept: &self.kept };
        let nodes = self.spec.prepare(place).await?;
        for node in nodes.iter().filter(|one| Some(one.node) != controller) {
            self.local.set_address(node.node, node.address.clone());
        }
        *self.prepared.lock() = nodes.into_iter().map(|node| (node.node, node)).collect();
        if let Some(controller) = controller {
            self.control(FaultType::Start, controller).await?;
        }
        Ok(())
    }

    async fn control(&self, fault: FaultType, node: NodeId) -> Result<FaultWitness, DriverError> {
        let spec = self.prepared.lock().get(&node).map(|prepared| prepared.spec.clone());
        self.local.control(fault, node, spec.as_ref()).await
    }

    fn upgrade(&self, node: NodeId) -> Result<String, DriverError> {
        let mut prepared = self.prepared.lock();
        let prepared = prepared.get_mut(&node).ok_or(DriverError::UnknownNode(node))?;
        self.spec.upgrade(&mut prepared.spec).ok_or_else(no_upgrade)
    }

    fn process_of(&self, node: NodeId) -> Option<ProcessIdentity> {
        self.local.process_of(node)
    }

    fn exit_of(&self, node: NodeId) -> Option<Exit> {
        self.local.exit_of(node)
    }

    fn log_tail(&self, node: NodeId, lines: usize) -> Vec<String> {
        self.local.log_tail(node, lines)
    }

    fn describe(&self) -> Value {
        let prepared = self.prepared.lock();
        let nodes: Vec<_> = prepared
            .values()
            .map(|p| {
                json!({ "id": p.node, "kafka": p.address, "ports": p.ports,
                        "program": p.spec.program, "config": p.config })
            })
            .collect();
        let mut described = json!({ "driver": self.name(), "version": self.version() });
        if let (Some(described), Value::Object(more)) =
            (described.as_object_mut(), self.spec.describe())
        {
            described.extend(more);
            described.insert("nodes".into(), nodes.into());
        }
        described
    }

    async fn shutdown(&self) {
        if self.spec.ends_by_kill() {
            self.kill(&self.local.nodes()).await;
        }
        self.local.shutdown().await;
        self.kept.locks.lock().clear();
    }
}
