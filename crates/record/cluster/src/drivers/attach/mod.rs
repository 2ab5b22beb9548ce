//! External clusters: their nodes are broken by the user's commands or as containers, and their clients' traffic by the proxy.
//!
//! A node is broken only if the user owns the cluster. The effect is observed from outside, at the node's Kafka port.

mod logs;

use crate::diagnosis::LikelyCause;
use crate::doctor::{Finding, Severity};
use crate::driver::Driver;
use crate::driver_error::DriverError;
use crate::drivers::command::{self, Action, CommandLayout, ExternalNode};
use crate::drivers::containers::{Containers, Selection};
use crate::error::about;
use crate::events::{EventBus, Observation};
use crate::fault::{FaultDomain, FaultObservation, FaultType};
use crate::identity::ProcessIdentity;
use crate::local::RunContext;
use crate::logs::LogCapture;
use crate::node::NodeId;
use crate::probe::{ProbeError, explain};
use crate::proxy::Proxy;
use crate::undo::{self, UndoJournal};
use crate::witness::{FaultWitness, PortObservation, PortState};
use async_trait::async_trait;
use parking_lot::Mutex;
use perjury_history::note::Exit;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// How long the effect of a command is waited for.
const EFFECT_LIMIT: Duration = Duration::from_secs(20);
/// How long one request to a node takes at most.
const QUESTION: Duration = Duration::from_millis(500);
/// How long a cluster that is attached to may take to name its brokers.
const BROKERS_LIMIT: Duration = Duration::from_secs(10);
/// The polling interval.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The driver of a cluster whose processes are not children of this one.
pub struct ExternalDriver {
    name: &'static str,
    version: String,
    /// Opened at its first use. Two writers would give their entries the same numbers.
    journal: Mutex<Option<Arc<UndoJournal>>>,
    nodes: Vec<ExternalNode>,
    /// Whether each node was down when it was first to be started.
    was_down: Mutex<BTreeMap<NodeId, bool>>,
    own: bool,
    /// The clients' configuration, without secrets.
    described: Value,
    context: RunContext,
    /// What acts on the nodes in place of their commands.
    containers: Option<Arc<Containers>>,
    proxy: Option<Arc<Proxy>>,
    captures: BTreeMap<NodeId, LogCapture>,
    /// The tasks that capture logs.
    followers: Mutex<JoinSet<()>>,
}

impl std::fmt::Debug for ExternalDriver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ExternalDriver").field("nodes", &self.nodes).finish_non_exhaustive()
    }
}

impl ExternalDriver {
    fn new(name: &'static str, nodes: Vec<ExternalNode>, own: bool, context: RunContext) -> Self {
        let capture = |node: &ExternalNode| {
            let capture =
                LogCapture::new(node.id, context.node_dir(node.id), context.events.clone());
            (node.id, capture.with_reader(Some(super::kafka::read_line)))
        };
        let (captures, proxy) =
            (nodes.iter().map(capture).collect(), context.proxy().map(Arc::new));
        Self {
            name,
            version: "unknown".to_owned(),
            journal: Mutex::default(),
            nodes,
            was_down: Mutex::default(),
            own,
            described: json!({}),
            context,
            containers: None,
            proxy,
            captures,
            followers: Mutex::default(),
        }
    }

    /// A cluster in containers, whose brokers must appear within `limit`. `bootstrap` chooses among their listeners. `own` allows faults in
    /// containers that were running before.
    ///
    /// # Errors
    /// [`DriverError::Settings`] when there is no engine, a container fails, or no usable listener is found.
    pub async fn in_containers(
        selection: &Selection,
        (bootstrap, limit): (Option<&str>, Duration),
        own: bool,
        mut context: RunContext,
    ) -> Result<Self, DriverError> {
        let journal = journal(&context)?;
        let found = Containers::find(selection, (bootstrap, limit), &context, &journal).await;
        let (containers, nodes) = found.map_err(DriverError::Settings)?;
        let own = own || containers.are_disposable();
        // Clients know no routes, so the proxy gives them addresses that they reach.
        context.placement.proxy |= !context.probe.security().routes.lock().is_empty();
        Ok(Self {
            containers: Some(Arc::new(containers)),
            journal: Mutex::new(Some(journal)),
            ..Self::new("containers", nodes, own, context)
        })
    }

    /// Finds the nodes of a running cluster by the first of `bootstrap` (`host:port,…`) that answers. `layout` supplies
    /// commands for faults. A cluster that has just been started may answer before it knows its brokers, so this waits
    /// for them.
    ///
    /// # Errors
    /// [`DriverError::Unreachable`] when none responds or lists a broker in time, with the result for each, and
    /// [`DriverError::Settings`] when a login is refused.
    pub async fn attach(
        bootstrap: &str,
        layout: Option<&CommandLayout>,
        own: bool,
        context: RunContext,
    ) -> Result<Self, DriverError> {
        let (deadline, security) = (Instant::now() + BROKERS_LIMIT, context.probe.security());
        loop {
            let mut failures = Vec::new();
            let mut may_come = context.answer_limit.is_some();
            for address in bootstrap.split(',').map(str::trim).filter(|text| !text.is_empty()) {
                match context.probe.metadata(address).await {
                    Ok(metadata) if metadata.brokers.is_empty() => {
                        may_come = true;
                        failures.push(format!("{address} answers, but lists no broker yet"));
                    }
                    Ok(metadata) => {
                        let node = |broker: &crate::probe::Broker| ExternalNode {
                            id: broker.id,
                            address: format!("{}:{}", broker.host, broker.port),
                            commands: layout.map(|l| l.commands(broker.id)).unwrap_or_default(),
                        };
                        let nodes = metadata.brokers.iter().map(node).collect();
                        let described = json!({ "bootstrap": bootstrap });
                        return Ok(Self { described, ..Self::new("attach", nodes, own, context) });
                    }
                    // The other brokers would say the same, and repeated attempts may lock the account.
                    Err(error @ ProbeError::Authentication { .. }) => {
                        return Err(DriverError::Settings(explain(&error, &security)));
                    }
                    Err(error) => failures.push(explain(&error, &security)),
                }
            }
            if !may_come || Instant::now() >= deadline {
                let stated = failures.join("; ");
                let text = format!("cannot use the cluster at {bootstrap}: {stated}");
                return Err(DriverError::Unreachable(text));
            }
            tokio::time::sleep(5 * LOOK_EVERY).await;
        }
    }

    /// A cluster whose nodes are described by a layout file and started by commands.
    ///
    /// # Errors
    /// [`DriverError::Settings`] when the layout has no usable nodes.
    pub fn with_commands(layout: &CommandLayout, context: RunContext) -> Result<Self, DriverError> {
        Ok(Self {
            version: layout.name().to_owned(),
            ..Self::new("command", layout.addressed()?, true, context)
        })
    }

    fn open_journal(&self) -> std::io::Result<Arc<UndoJournal>> {
        let mut open = self.journal.lock();
        let journal = open.clone().map_or_else(|| journal(&self.context), Ok)?;
        Ok(Arc::clone(open.insert(journal)))
    }

    fn node(&self, node: NodeId) -> Result<&ExternalNode, DriverError> {
        self.nodes.iter().find(|known| known.id == node).ok_or(DriverError::UnknownNode(node))
    }

    /// Whether a node takes connections, and whether it answers.
    async fn port(&self, address: &str) -> (PortState, bool) {
        self.context.probe.port(address, QUESTION).await
    }

    fn now(&self) -> u64 {
        self.context.events.clock().now_ns()
    }

    async fn inject(&self, fault: FaultType, node: &ExternalNode) -> Result<(), DriverError> {
        if fault == FaultType::Start
            && self.containers.is_none()
            && node.commands.has_only(&[Action::Logs])
        {
            return Err(DriverError::NotRunning(node.id));
        }
        let action = self
            .supports(fault)
            .and_then(|()| Action::of(fault).ok_or("it is no fault of a node".into()));
        self.act(fault, node, action.map_err(|why| DriverError::Unsupported { fault, why })?).await
    }

    /// Does something to a node's container, or runs its command for that.
    async fn act(
        &self,
        fault: FaultType,
        node: &ExternalNode,
        action: Action,
    ) -> Result<(), DriverError> {
        if let Some(containers) = &self.containers {
            return containers.act(node.id, action).await.map_err(DriverError::Settings);
        }
        let command =
            node.commands.get(action).map_err(|why| DriverError::Unsupported { fault, why })?;
        command::run(command, node).await.map(drop).map_err(DriverError::Settings)
    }

    /// Stops a node that was started here, and waits until the next run can start it.
    async fn end(&self, node: &ExternalNode) {
        let ended =
            match node.commands.get(Action::Stop).or_else(|_| node.commands.get(Action::Kill)) {
                Ok(text) => command::run(text, node).await,
                Err(_) => Err("the layout has neither `stop` nor `kill`".to_owned()),
            };
        match ended {
            Ok(_) => drop(self.wait_for(&node.address, false).await),
            Err(why) => tracing::warn!("node {} may still be running: {why}", node.id),
        }
    }

    /// Marks the beginning of a node's life, from which diagrams tell when it was away.
    fn runs(&self, node: NodeId) {
        self.context.events.emit(Some(node), Observation::NodeStarted { process: None });
    }

    /// The evidence that a node is cut off: it does not respond, or another node's metadata has it neither among the
    /// brokers nor in sync where it is a replica. `None` if there is none.
    async fn given_up(&self, node: &ExternalNode) -> Option<String> {
        let (_, answers) = self.port(&node.address).await;
        if !answers {
            return Some(format!("{} does not answer", node.address));
        }
        for other in self.nodes.iter().filter(|other| other.id != node.id) {
            let Ok(metadata) = self.context.probe.metadata(&other.address).await else { continue };
            if !metadata.broker_ids().contains(&node.id) {
                return Some(format!("node {} does not list it", other.id));
            }
            let mut replicas = metadata.partitions.iter().filter(|p| p.replicas.contains(&node.id));
            if replicas.clone().next().is_some() && replicas.all(|p| !p.isr.contains(&node.id)) {
                return Some(format!(
                    "node {} does not list it as in sync for any partition",
                    other.id
                ));
            }
        }
        None
    }

    async fn wait_for(&self, address: &str, wanted: bool) -> (PortState, bool) {
        let deadline = Instant::now() + EFFECT_LIMIT;
        loop {
            let (state, answers) = self.port(address).await;
            if answers == wanted || Instant::now() >= deadline {
                return (state, answers);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

fn make_folder(context: &RunContext) -> std::io::Result<()> {
    std::fs::create_dir_all(&context.run_dir)
        .map_err(about(format!("cannot write {}", context.run_dir.display())))
}

fn journal(context: &RunContext) -> std::io::Result<Arc<UndoJournal>> {
    make_folder(context)?;
    UndoJournal::open(&context.run_dir.join(undo::FILE_NAME)).map(Arc::new)
}

/// Whether the node's answers before and after show the fault.
fn judge(fault: FaultType, address: &str, before: bool, after: bool) -> (bool, String) {
    let takes_down = matches!(fault, FaultType::Stop | FaultType::Kill | FaultType::Pause);
    match (takes_down, before, after) {
        (true, true, false) => (true, format!("{address} answered before, but no longer does")),
        (true, false, _) => (false, format!("{address} did not answer before either")),
        (true, true, true) => (false, format!("{address} still answers")),
        (false, _, true) => (true, format!("{address} answers")),
        (false, _, false) => (false, format!("{address} does not answer")),
    }
}

#[async_trait]
impl Driver for ExternalDriver {
    fn name(&self) -> &str {
        self.name
    }

    fn version(&self) -> String {
        self.containers.as_ref().and_then(|all| all.version()).unwrap_or(&self.version).to_owned()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    fn routes(&self) -> BTreeMap<String, String> {
        self.context.probe.security().routes.lock().clone()
    }

    fn address(&self, node: NodeId) -> Option<String> {
        self.node(node).ok().map(|node| node.address.clone())
    }

    fn proxy_servers(&self) -> Option<String> {
        let proxy = self.proxy.as_ref()?;
        let links = self
            .nodes
            .iter()
            .filter_map(|node| Some(proxy.of_clients(node.id)?.address().to_string()));
        Some(links.collect::<Vec<_>>().join(","))
    }

    fn ports(&self, _node: NodeId) -> Vec<u16> {
        Vec::new()
    }

    fn events(&self) -> &EventBus {
        &self.context.events
    }

    fn names_controller(&self) -> bool {
        false
    }

    fn supports(&self, fault: FaultType) -> Result<(), String> {
        // These touch nothing but the run's own connections.
        if fault.domain() == FaultDomain::Frames {
            return self.context.placement.supports(fault, false);
        }
        if let Some(data) =
            self.containers.as_ref().and_then(|all| all.users_data()).filter(|_| !self.own)
        {
            return Err(format!(
                "a broker can write to {data}, which outlives the run: give --i-own-this-cluster if its data may be damaged"
            ));
        }
        if !self.own {
            let why = "Perjury did not start this cluster: give --i-own-this-cluster if you are allowed to break it";
            return Err(why.to_owned());
        }
        if let Some(containers) = &self.containers {
            return containers.supports(Action::of(fault));
        }
        let commands = |node: &ExternalNode| node.commands.of(fault).map(|_| ());
        self.nodes.iter().try_for_each(commands)
    }

    async fn preflight(&self) -> Vec<Finding> {
        let mut findings = super::local::check_run_dir(&self.context.run_dir);
        if self.name != "attach" {
            return findings;
        }
        for node in &self.nodes {
            if let Err(error) = self.context.probe.metadata(&node.address).await {
                let text = format!("node {} does not answer: {error}", node.id);
                let fix = "start it, or check that its advertised address is reachable from here";
                let cause = LikelyCause::known("node-silent", text, fix);
                findings.push(Finding::new(Severity::Error, cause));
            }
        }
        findings
    }

    async fn prepare(&self) -> Result<(), DriverError> {
        make_folder(&self.context)?;
        if let Some(proxy) = &self.proxy {
            let tls = self.context.probe.security().tls;
            for node in self.nodes.iter().filter(|node| proxy.of_clients(node.id).is_none()) {
                proxy.remote_link(node.id, &node.address, tls.clone())?;
            }
        }
        self.follow_logs().await
    }

    /// Injects a fault and looks from the outside whether it had its effect.
    async fn control(&self, fault: FaultType, node: NodeId) -> Result<FaultWitness, DriverError> {
        let address = self.node(node)?.address.clone();
        let mut witness = FaultWitness::new(fault, node, self.now());
        let (port, before) = self.port(&address).await;
        if self.name == "command" {
            self.was_down
                .lock()
                .entry(node)
                .or_insert(fault == FaultType::Start && port == PortState::Refused);
        }
        if fault == FaultType::Start && before {
            self.runs(node);
            witness.why = format!("{address} answered before anything was done");
            return Ok(witness);
        }
        witness.signal_ns = Some(self.now());
        self.inject(fault, self.node(node)?).await?;
        if let (FaultType::Stop | FaultType::Restart, Some(all)) = (fault, &self.containers) {
            witness.was_killed = before && all.was_killed(node).await;
        }
        let ended = || {
            self.context
                .events
                .emit(Some(node), Observation::NodeDown { process: None, exit: None })
        };
        if fault == FaultType::Restart {
            ended();
            self.inject(FaultType::Start, self.node(node)?).await?;
        }
        if matches!(fault, FaultType::Start | FaultType::Restart) {
            self.runs(node);
        }
        let wanted = !matches!(fault, FaultType::Stop | FaultType::Kill | FaultType::Pause);
        let (state, answers) = self.wait_for(&address, wanted).await;
        (witness.witnessed, witness.why) = judge(fault, &address, before, answers);
        if witness.witnessed && matches!(fault, FaultType::Kill | FaultType::Stop) {
            ended();
        }
        let (at_ns, answered) = (self.now(), Some(answers));
        witness.port = Some(PortObservation { address, at_ns, state, answered });
        Ok(if witness.was_killed { witness.judge() } else { witness })
    }

    /// Cuts a node off, and polls until it no longer responds or the others have dropped it.
    async fn cut_off(&self, fault: FaultType, node: NodeId) -> Result<FaultWitness, DriverError> {
        let known = self.node(node)?;
        let mut witness = FaultWitness::new(fault, node, self.now());
        let before = self.given_up(known).await;
        witness.signal_ns = Some(self.now());
        self.inject(fault, known).await?;
        let deadline = Instant::now() + EFFECT_LIMIT;
        let mut after = self.given_up(known).await;
        while after.is_none() && Instant::now() < deadline {
            tokio::time::sleep(LOOK_EVERY).await;
            after = self.given_up(known).await;
        }
        let stated = |seen: Option<String>| seen.unwrap_or_else(|| "in touch with all".to_owned());
        witness.sights.push(FaultObservation {
            what: format!("node {node}"),
            shows: before.is_none() && after.is_some(),
            before: Some(stated(before)),
            after: stated(after),
            at_ns: self.now(),
        });
        Ok(witness.judge())
    }

    /// Heals a partition of a node, and looks whether it answers.
    async fn reconnect(&self, fault: FaultType, node: NodeId) -> Result<FaultWitness, DriverError> {
        let known = self.node(node)?;
        let mut witness = FaultWitness::new(fault, node, self.now());
        self.act(fault, known, Action::Heal).await?;
        let (_, answers) = self.wait_for(&known.address, true).await;
        let after = if answers { "answers" } else { "does not answer" }.to_owned();
        let (what, at_ns) = (known.address.clone(), self.now());
        witness.sights.push(FaultObservation { what, before: None, after, at_ns, shows: answers });
        Ok(witness.judge())
    }

    fn proxy(&self) -> Option<Arc<Proxy>> {
        self.proxy.clone()
    }

    fn addresses_may_change(&self) -> bool {
        self.name == "attach"
    }

    fn process_of(&self, _node: NodeId) -> Option<ProcessIdentity> {
        None
    }

    fn exit_of(&self, _node: NodeId) -> Option<Exit> {
        None
    }

    fn log_tail(&self, node: NodeId, lines: usize) -> Vec<String> {
        self.captures.get(&node).map(|capture| capture.ring().tail(lines)).unwrap_or_default()
    }

    fn journal(&self) -> std::io::Result<Option<Arc<UndoJournal>>> {
        let ends_with_run = self.containers.as_ref().is_some_and(|all| all.are_disposable());
        (!ends_with_run).then(|| self.open_journal()).transpose()
    }

    fn describe(&self) -> Value {
        let mut all =
            json!({ "driver": self.name, "nodes": self.nodes, "clients": self.described });
        if let Some(containers) = &self.containers {
            all["containers"] = containers.described();
        }
        all
    }

    /// Leaves the nodes that were there before.
    async fn shutdown(&self) {
        let was_down = std::mem::take(&mut *self.was_down.lock());
        let started = self.nodes.iter().filter(|node| was_down.get(&node.id) == Some(&true));
        futures::future::join_all(started.map(|node| self.end(node))).await;
        let mut followers = std::mem::take(&mut *self.followers.lock());
        followers.shutdown().await;
        if let Some(containers) = self.containers.clone() {
            let _ = tokio::task::spawn_blocking(move || containers.release()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::{Broker, ClusterMetadata, MetadataProbe};
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// Names its broker from the third question on.
    #[derive(Default)]
    struct Waking(AtomicUsize);

    #[async_trait]
    impl MetadataProbe for Waking {
        async fn metadata(&self, _address: &str) -> Result<ClusterMetadata, ProbeError> {
            let mut metadata = ClusterMetadata::default();
            if self.0.fetch_add(1, Ordering::Relaxed) >= 2 {
                let host = "127.0.0.1".to_owned();
                metadata.brokers = vec![Broker { id: NodeId(1), host, port: 9092 }];
            }
            Ok(metadata)
        }
    }

    #[tokio::test]
    async fn a_cluster_that_names_no_broker_yet_is_waited_for() {
        let mut context = RunContext::new(std::env::temp_dir(), Instant::now());
        context.probe = Arc::new(Waking::default());
        let found = ExternalDriver::attach("127.0.0.1:9092", None, false, context).await.unwrap();
        assert_eq!(found.nodes(), [NodeId(1)]);
        assert_eq!(found.address(NodeId(1)).as_deref(), Some("127.0.0.1:9092"));
    }
}
