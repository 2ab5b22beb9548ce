//! Waiting for a cluster to become ready, and saying what went wrong when it does not.

use crate::diagnosis::{LikelyCause, PortEvidence, Symptoms, explain_exit};
use crate::driver::Driver;
use crate::driver_error::DriverError;
use crate::formation::FormationError;
use crate::identity::{ProcessIdentity, group_members, port_owners};
use crate::node::NodeId;
use crate::probe::{ClusterMetadata, MetadataProbe, ProbeError};
use crate::process::SpawnError;
use crate::witness::{PortState, connect_state};
use perjury_history::note::{Exit, FormationStep, NodeProgress};
use perjury_platform::sockets::{listening_ports, ports_of};
use std::collections::BTreeSet;
use std::time::Duration;

/// How many log lines a failure report has.
const TAIL_LINES: usize = 20;
/// How many log lines are searched for the cause. The two streams of a node come in through two pipes,
/// so what it complained of on one may lie before much chatter on the other.
const SEARCHED_LINES: usize = 200;
/// How long a connection to a node's Kafka port is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// A node whose process was started and that was not looked at yet.
pub(crate) fn just_started(node: NodeId, process: Option<ProcessIdentity>) -> NodeProgress {
    NodeProgress {
        node: node.0,
        waiting_for: FormationStep::Listen,
        process: process.map(Into::into),
        listening: Vec::new(),
        peers: None,
        accepts: false,
        brokers: None,
        controller: None,
        detail: None,
    }
}

/// Why a node has not come further than this.
fn cause(of: &NodeProgress, driver: &dyn Driver) -> LikelyCause {
    match of.waiting_for {
        FormationStep::Listen => {
            let address = driver.direct_address(NodeId(of.node)).unwrap_or_default();
            LikelyCause::NotListening { address }
        }
        FormationStep::Answer => {
            LikelyCause::NotAnswering { text: of.detail.clone().unwrap_or_default() }
        }
        FormationStep::KnowAllBrokers => {
            let known = of.brokers.clone().unwrap_or_default();
            let mut missing = driver.nodes();
            missing.retain(|node| !known.contains(&node.0));
            match (&missing[..], &known[..]) {
                ([node], [other]) if driver.nodes().len() == 1 => LikelyCause::known(
                    "other-broker-id",
                    format!("its Metadata response calls it broker {other}, not {node}"),
                    format!("write id = {other} into the layout, or pass {{node}} to the broker"),
                ),
                _ => LikelyCause::BrokersMissing { missing },
            }
        }
        FormationStep::KnowController => LikelyCause::NoController,
        _ => LikelyCause::Unclear,
    }
}

impl FormationError {
    /// The failure to start a node's process.
    pub(crate) fn not_started(node: NodeId, elapsed_ms: u64, error: &DriverError) -> Self {
        let cause = match error {
            DriverError::Spawn(error) => spawn_cause(error),
            other => LikelyCause::Setup { text: other.to_string() },
        };
        let step = FormationStep::Start;
        Self { node: Some(node), elapsed_ms, ..Self::before_start(step, cause) }
    }

    /// The early end of a node's process.
    pub(crate) fn ended(
        driver: &dyn Driver,
        node: NodeId,
        exit: Exit,
        elapsed_ms: u64,
        nodes: Vec<NodeProgress>,
    ) -> Self {
        let log_tail = driver.log_tail(node, TAIL_LINES);
        let searched = driver.log_tail(node, SEARCHED_LINES);
        let symptoms = Symptoms {
            node,
            exit: Some(exit),
            waiting_for: FormationStep::StayAlive,
            log: &searched,
            brokers: None,
        };
        let cause = driver
            .explain(&symptoms)
            .unwrap_or_else(|| explain_exit(exit, &searched, &port_evidence(driver, node)));
        Self {
            node: Some(node),
            step: FormationStep::StayAlive,
            elapsed_ms,
            timed_out: false,
            exit: Some(exit),
            cause,
            log_tail,
            nodes,
        }
    }

    /// A timeout. It is attributed to the node with the least progress, the first on a tie.
    pub(crate) fn too_late(driver: &dyn Driver, elapsed_ms: u64, nodes: Vec<NodeProgress>) -> Self {
        let Some(last) = nodes.iter().min_by_key(|p| (p.waiting_for, p.node)).cloned() else {
            return Self::before_start(FormationStep::Start, LikelyCause::Unclear);
        };
        let node = NodeId(last.node);
        let taken = port_evidence(driver, node)
            .into_iter()
            .find(|evidence| evidence.taken && last.waiting_for <= FormationStep::Answer);
        let cause = match taken {
            Some(evidence) => LikelyCause::PortTaken { port: evidence.port, owner: evidence.owner },
            None => known(driver, &last)
                .or_else(|| nodes.iter().find_map(|progress| known(driver, progress)))
                .unwrap_or_else(|| cause(&last, driver)),
        };
        Self {
            node: Some(node),
            step: last.waiting_for,
            elapsed_ms,
            timed_out: true,
            exit: None,
            cause,
            log_tail: driver.log_tail(node, TAIL_LINES),
            nodes,
        }
    }
}

/// What the driver knows of a node that is not ready.
fn known(driver: &dyn Driver, progress: &NodeProgress) -> Option<LikelyCause> {
    let node = NodeId(progress.node);
    driver.explain(&Symptoms {
        node,
        exit: driver.exit_of(node),
        waiting_for: progress.waiting_for,
        log: &driver.log_tail(node, SEARCHED_LINES),
        brokers: progress.brokers.as_deref(),
    })
}

fn spawn_cause(error: &SpawnError) -> LikelyCause {
    let path = error.program.display().to_string();
    match crate::doctor::check_program(&error.program) {
        Some(finding) => finding.cause,
        // The program exists, so the missing file is the interpreter in its first line.
        None if error.source.kind() == std::io::ErrorKind::NotFound => {
            LikelyCause::Setup { text: format!("the interpreter that {path} names does not exist") }
        }
        None => LikelyCause::Setup { text: error.to_string() },
    }
}

/// Which of the node's ports other processes listen on.
fn port_evidence(driver: &dyn Driver, node: NodeId) -> Vec<PortEvidence> {
    // A node that a shell starts is a child in the shell's process group.
    let process = driver.process_of(node);
    let own = process.into_iter().flat_map(|own| group_members(own.pid)).chain(process);
    let (own, listening) = (Vec::from_iter(own), listening_ports());
    let look = |port| {
        if !listening.contains(&port) {
            return PortEvidence { port, taken: false, owner: None };
        }
        let owners = port_owners(port);
        let owner = owners.iter().find(|owner| !own.contains(&owner.process)).cloned();
        let taken = owner.is_some() || (owners.is_empty() && listening_ports().contains(&port));
        PortEvidence { port, taken, owner }
    };
    driver.ports(node).into_iter().map(look).collect()
}

/// How many other nodes have a port that the process is connected to.
fn peers_connected(driver: &dyn Driver, node: NodeId, connected: &BTreeSet<u16>) -> usize {
    let others = driver.nodes().into_iter().filter(|other| *other != node);
    others.filter(|other| driver.ports(*other).iter().any(|port| connected.contains(port))).count()
}

/// Adds the ports and peers of each running node. The kernel goes through all its sockets for that, so it is done only for a report.
pub(crate) fn with_ports(driver: &dyn Driver, mut nodes: Vec<NodeProgress>) -> Vec<NodeProgress> {
    for progress in &mut nodes {
        let node = NodeId(progress.node);
        if let Some(process) = driver.process_of(node).filter(|_| driver.exit_of(node).is_none()) {
            let ports = ports_of(process.pid);
            progress.peers =
                ports.connected.map(|connected| peers_connected(driver, node, &connected));
            progress.listening = ports.listening.into_iter().collect();
        }
    }
    nodes
}

/// What one look at a starting node shows.
pub(crate) struct Look {
    pub(crate) progress: NodeProgress,
    pub(crate) metadata: Option<ClusterMetadata>,
    /// Whether it answers in a way that waiting does not mend.
    pub(crate) is_hopeless: bool,
}

/// Probes the progress of a started node, and its metadata once it has any.
pub(crate) async fn look_at(driver: &dyn Driver, probe: &dyn MetadataProbe, node: NodeId) -> Look {
    let process = driver.process_of(node);
    let mut progress = just_started(node, process);
    let waiting = |progress| Look { progress, metadata: None, is_hopeless: false };
    if driver.exit_of(node).is_some() {
        progress.waiting_for = FormationStep::StayAlive;
        return waiting(progress);
    }
    let Some(address) = driver.direct_address(node) else { return waiting(progress) };
    progress.accepts = connect_state(&address, CONNECT_TIMEOUT).await == PortState::Accepted;
    if !progress.accepts {
        return waiting(progress);
    }
    let metadata = match probe.metadata(&address).await {
        Ok(metadata) => metadata,
        Err(error) => {
            progress.waiting_for = FormationStep::Answer;
            progress.detail = Some(error.to_string());
            // The published port of a container accepts connections and closes them until its broker listens.
            let is_closed =
                matches!(error, ProbeError::Closed { .. }) && driver.local_nodes().is_some();
            let is_hopeless = is_closed
                || matches!(error, ProbeError::Malformed { .. } | ProbeError::Version { .. });
            return Look { is_hopeless, ..waiting(progress) };
        }
    };
    let known = metadata.broker_ids();
    let is_hopeless = driver.nodes().len() == 1 && known.len() == 1 && !known.contains(&node);
    progress.waiting_for = if !driver.nodes().iter().all(|node| known.contains(node)) {
        FormationStep::KnowAllBrokers
    } else if metadata.controller.is_none() && driver.names_controller() {
        FormationStep::KnowController
    } else {
        FormationStep::Ready
    };
    progress.brokers = Some(known.into_iter().map(|node| node.0).collect());
    progress.controller = metadata.controller.map(|node| node.0);
    Look { progress, metadata: Some(metadata), is_hopeless }
}
