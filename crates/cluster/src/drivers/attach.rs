//! External clusters: found by their addresses, with faults only through user commands.
//!
//! Faults are refused unless the user declares ownership of the cluster and supplies a command for the fault. A
//! command's effect is observed only from outside, at the node's Kafka port.

use crate::diagnosis::LikelyCause;
use crate::doctor::{Finding, Severity};
use crate::driver::{Driver, DriverError, Outcomes, to_each};
use crate::drivers::command::{self, Action, CommandLayout, Commands, ExternalNode};
use crate::error::about;
use crate::events::EventBus;
use crate::fault::{FaultKind, FaultObservation, FaultSpec};
use crate::local::RunContext;
use crate::node::NodeId;
use crate::probe::{ProbeError, explain};
use crate::procfs::ProcessIdentity;
use crate::witness::{FaultWitness, PortObservation, PortState};
use async_trait::async_trait;
use perjury_history::note::Exit;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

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
    nodes: Vec<ExternalNode>,
    own: bool,
    /// The clients' configuration, without secrets.
    described: Value,
    context: RunContext,
}

impl std::fmt::Debug for ExternalDriver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ExternalDriver").field("nodes", &self.nodes).finish_non_exhaustive()
    }
}

impl ExternalDriver {
    /// Finds the nodes of a running cluster by the first of `bootstrap` (`host:port,…`) that answers. `layout` supplies
    /// commands for faults. A cluster that has just been started may answer before it knows its brokers, so this waits
    /// for them.
    ///
    /// # Errors
    /// [`DriverError::Settings`] when none responds or lists a broker in time, with the result for each.
    pub async fn attach(
        bootstrap: &str,
        layout: Option<&CommandLayout>,
        own: bool,
        context: RunContext,
    ) -> Result<Self, DriverError> {
        let (deadline, security) = (Instant::now() + BROKERS_LIMIT, context.probe.security());
        loop {
            let mut failures = Vec::new();
            let mut answered = false;
            for address in bootstrap.split(',').map(str::trim).filter(|text| !text.is_empty()) {
                match context.probe.metadata(address).await {
                    Ok(metadata) if metadata.brokers.is_empty() => {
                        answered = true;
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
                        return Ok(Self { name: "attach", nodes, own, described, context });
                    }
                    // The other brokers would say the same, and repeated attempts may lock the account.
                    Err(error @ ProbeError::Authentication { .. }) => {
                        return Err(DriverError::Settings(explain(&error, &security)));
                    }
                    Err(error) => failures.push(explain(&error, &security)),
                }
            }
            if !answered || Instant::now() >= deadline {
                let stated = failures.join("; ");
                let text = format!("cannot use the cluster at {bootstrap}: {stated}");
                return Err(DriverError::Settings(text));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// A cluster whose nodes are described by a layout file and started by commands.
    ///
    /// # Errors
    /// [`DriverError::Settings`] when the layout has no usable nodes.
    pub fn with_commands(layout: &CommandLayout, context: RunContext) -> Result<Self, DriverError> {
        let nodes = layout.addressed()?;
        Ok(Self { name: "command", nodes, own: true, described: json!({}), context })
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

    /// A node with its command for a fault.
    fn command(
        &self,
        fault: FaultKind,
        node: NodeId,
    ) -> Result<(&ExternalNode, &str), DriverError> {
        let known = self.node(node)?;
        if fault == FaultKind::Start && known.commands == Commands::default() {
            return Err(DriverError::NotRunning(node));
        }
        let command = self.supports(fault).and_then(|()| known.commands.of(fault));
        let command = command.map_err(|why| DriverError::Unsupported { fault, why })?;
        Ok((known, command))
    }

    /// Cuts a node off by its command, and polls until it no longer responds or the others have dropped it.
    async fn cut_off(&self, fault: FaultKind, node: NodeId) -> Result<FaultWitness, DriverError> {
        let (known, command) = self.command(fault, node)?;
        let mut witness = FaultWitness::new(fault, node, self.now());
        let before = self.given_up(known).await;
        witness.signal_ns = Some(self.now());
        command::run(command, known).await.map_err(DriverError::Settings)?;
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

    /// Runs the command that heals a node, and looks whether it answers.
    async fn heal_one(&self, fault: FaultKind, node: NodeId) -> Result<FaultWitness, DriverError> {
        let known = self.node(node)?;
        let command = known.commands.get(Action::Heal);
        let command = command.map_err(|why| DriverError::Unsupported { fault, why })?;
        let mut witness = FaultWitness::new(fault, node, self.now());
        command::run(command, known).await.map_err(DriverError::Settings)?;
        let (_, answers) = self.wait_for(&known.address, true).await;
        let after = if answers { "answers" } else { "does not answer" }.to_owned();
        let (what, at_ns) = (known.address.clone(), self.now());
        witness.sights.push(FaultObservation { what, before: None, after, at_ns, shows: answers });
        Ok(witness.judge())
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

/// Whether the node's answers before and after show the fault.
fn judge(fault: FaultKind, address: &str, before: bool, after: bool) -> (bool, String) {
    let takes_down = matches!(fault, FaultKind::Stop | FaultKind::Kill | FaultKind::Pause);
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
        "unknown".to_owned()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    fn address(&self, node: NodeId) -> Option<String> {
        self.node(node).ok().map(|node| node.address.clone())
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

    fn supports(&self, fault: FaultKind) -> Result<(), String> {
        if !self.own {
            let why = "Perjury did not start this cluster: give --i-own-this-cluster if you are allowed to break it";
            return Err(why.to_owned());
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
        let dir = &self.context.run_dir;
        let failed = about(format!("cannot write {}", dir.display()));
        Ok(std::fs::create_dir_all(dir).map_err(failed)?)
    }

    /// Runs the command for a fault and looks from the outside whether it had its effect.
    async fn control(&self, fault: FaultKind, node: NodeId) -> Result<FaultWitness, DriverError> {
        let address = self.node(node)?.address.clone();
        let mut witness = FaultWitness::new(fault, node, self.now());
        let (_, before) = self.port(&address).await;
        if fault == FaultKind::Start && before {
            witness.why = format!("{address} answered before anything was done");
            return Ok(witness);
        }
        let (known, command) = self.command(fault, node)?;
        witness.signal_ns = Some(self.now());
        command::run(command, known).await.map_err(DriverError::Settings)?;
        if fault == FaultKind::Restart {
            let (_, start) = self.command(FaultKind::Start, node)?;
            command::run(start, known).await.map_err(DriverError::Settings)?;
        }
        let wanted = !matches!(fault, FaultKind::Stop | FaultKind::Kill | FaultKind::Pause);
        let (state, answers) = self.wait_for(&address, wanted).await;
        (witness.witnessed, witness.why) = judge(fault, &address, before, answers);
        let (at_ns, answered) = (self.now(), Some(answers));
        witness.port = Some(PortObservation { address, at_ns, state, answered });
        Ok(witness)
    }

    async fn apply(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Outcomes {
        to_each(nodes, |node| self.cut_off(fault.kind, node)).await
    }

    async fn heal(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Outcomes {
        to_each(nodes, |node| self.heal_one(fault.kind, node)).await
    }

    fn process_of(&self, _node: NodeId) -> Option<ProcessIdentity> {
        None
    }

    fn exit_of(&self, _node: NodeId) -> Option<Exit> {
        None
    }

    fn log_tail(&self, _node: NodeId, _lines: usize) -> Vec<String> {
        Vec::new()
    }

    fn describe(&self) -> Value {
        json!({ "driver": self.name, "nodes": self.nodes, "clients": self.described })
    }

    /// Leaves the cluster as it is: it was there before.
    async fn shutdown(&self) {}
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::{Broker, ClusterMetadata, MetadataProbe};
    use std::sync::Arc;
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
