//! The nodes that a fault hits, and the means with which it acts on them.

use crate::cluster::Cluster;
use crate::driver_error::{DriverError, Outcomes, to_each, unsupported};
use crate::environment::Split;
use crate::fault::{FaultObservation, FaultSettings, FaultSpec, FaultType};
use crate::local::{LocalProcesses, NodeFiles, Seen};
use crate::net::BlockedPath;
use crate::node::NodeId;
use crate::proxy::{FrameFaults, FrameRule, StoreFailure};
use crate::witness::FaultWitness;
use std::collections::BTreeSet;
use std::io;

/// The nodes that one fault hits. The methods that return [`Outcomes`] act on all of them at the same time.
pub(crate) struct Victims<'a> {
    cluster: &'a Cluster,
    kind: FaultType,
    pub(super) settings: &'a FaultSettings,
    pub(super) nodes: &'a [NodeId],
}

/// The nodes of a cluster, as a network partition divides them.
pub(super) struct Sides {
    pub(super) victims: Vec<NodeId>,
    pub(super) others: Vec<NodeId>,
    pub(super) all: Vec<NodeId>,
}

impl Sides {
    pub(super) fn new(victims: &[NodeId], all: Vec<NodeId>) -> Sides {
        let others = all.iter().copied().filter(|node| !victims.contains(node)).collect();
        Sides { victims: victims.to_vec(), others, all }
    }
}

impl<'a> Victims<'a> {
    pub(crate) fn new(cluster: &'a Cluster, fault: &'a FaultSpec, nodes: &'a [NodeId]) -> Self {
        Victims { cluster, kind: fault.kind, settings: &fault.settings, nodes }
    }

    /// The time on the run's clock.
    pub(super) fn now_ns(&self) -> u64 {
        self.cluster.driver().events().clock().now_ns()
    }

    /// The processes of the cluster, for a fault that needs them on this machine.
    pub(super) fn processes(&self) -> Result<&'a LocalProcesses, DriverError> {
        let elsewhere = || unsupported(self.kind, "Perjury did not start its processes".to_owned());
        self.cluster.driver().processes().ok_or_else(elsewhere)
    }

    /// The proxy between the clients and the nodes.
    pub(super) fn frames(&self) -> FrameFaults {
        let driver = self.cluster.driver();
        FrameFaults { proxy: driver.proxy(), clock: driver.events().clock() }
    }

    /// Acts on each node. The fault is witnessed on a node if there is an observation, and all of them show the fault.
    pub(super) async fn each<F>(&self, act: impl Fn(NodeId) -> F) -> Outcomes
    where
        F: Future<Output = Result<Vec<FaultObservation>, DriverError>>,
    {
        let witnessed = |node| {
            let (witness, sights) = (FaultWitness::new(self.kind, node, self.now_ns()), act(node));
            async move { Ok(FaultWitness { sights: sights.await?, ..witness }.judge()) }
        };
        to_each(self.nodes, witnessed).await
    }

    /// Makes one change for all nodes. Each gets the observations that are about it, or about no victim, as in a ring.
    pub(super) async fn together(
        &self,
        change: impl Future<Output = Result<Seen, DriverError>>,
    ) -> Outcomes {
        let asked_ns = self.now_ns();
        let seen = change.await.map_err(|error| error.to_string());
        let outcome = |node: &NodeId| {
            let seen = seen.as_ref().map_err(|why| unsupported(self.kind, why.clone()))?;
            let mut witness = FaultWitness::new(self.kind, *node, asked_ns);
            let about = |involved: &[NodeId]| {
                involved.contains(node) || !involved.iter().any(|other| self.nodes.contains(other))
            };
            let sights = seen.iter().filter(|(involved, _)| about(involved));
            witness.sights = sights.map(|(_, sight)| sight.clone()).collect();
            Ok(witness.judge())
        };
        self.nodes.iter().map(|node| (*node, outcome(node))).collect()
    }

    /// Starts, stops, kills, pauses, resumes or restarts their processes.
    pub(crate) async fn control(&self, action: FaultType) -> Outcomes {
        let cluster = self.cluster;
        let control = |node| async move {
            cluster.supports(action).map_err(|why| unsupported(action, why))?;
            cluster.change_process(action, node, cluster.driver().control(action, node)).await
        };
        to_each(self.nodes, control).await
    }

    /// Kills their processes, and lets `damage` change the files of each and say what shows that.
    pub(super) async fn kill_and_damage(
        &self,
        damage: impl FnOnce(&NodeFiles) -> io::Result<Vec<FaultObservation>> + Clone + Send + 'static,
    ) -> Outcomes {
        let hit = |node| {
            let damage = damage.clone();
            let action =
                async move { self.processes()?.kill_and_damage(self.kind, node, damage).await };
            self.cluster.change_process(self.kind, node, action)
        };
        to_each(self.nodes, hit).await
    }

    /// Blocks paths between the nodes. Nodes that run elsewhere are cut off by the means of their driver.
    pub(super) async fn partition(
        &self,
        blocked_paths: fn(&Sides) -> BTreeSet<BlockedPath>,
    ) -> Outcomes {
        let driver = self.cluster.driver();
        let Some(processes) = driver.processes() else {
            return to_each(self.nodes, |node| driver.cut_off(self.kind, node)).await;
        };
        let split = async {
            let cuts = blocked_paths(&Sides::new(self.nodes, processes.nodes()));
            if cuts.is_empty() {
                let why = "all nodes are targets, so no node is left on the other side";
                return Err(unsupported(self.kind, why.to_owned()));
            }
            processes.split(Split { kind: self.kind, victims: self.nodes.to_vec(), cuts }).await
        };
        self.together(split).await
    }

    /// Undoes [`Victims::partition`].
    pub(super) async fn end_partition(&self) -> Outcomes {
        let driver = self.cluster.driver();
        match driver.processes() {
            Some(processes) => self.together(processes.rejoin(self.kind, self.nodes)).await,
            None => to_each(self.nodes, |node| driver.reconnect(self.kind, node)).await,
        }
    }

    /// Adds a rule to the proxy's links in front of them, unless the settings give no rule.
    pub(super) async fn add_rule(&self, rule: Result<FrameRule, String>) -> Outcomes {
        let (frames, rule) = (&self.frames(), &rule);
        self.each(|node| async move {
            frames.add_rule(node, rule.clone().map_err(DriverError::Settings)?).await
        })
        .await
    }

    /// Undoes [`Victims::add_rule`].
    pub(super) async fn remove_rule(&self, rule: Result<FrameRule, String>) -> Outcomes {
        let (frames, rule) = (&self.frames(), &rule);
        self.each(|node| async move {
            frames.remove_rule(node, rule.clone().map_err(DriverError::Settings)?).await
        })
        .await
    }

    /// Begins or ends a failure of the link between a node and the store of its layout.
    pub(super) async fn set_store_link(
        &self,
        failure: StoreFailure,
        node: NodeId,
        is_on: bool,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let processes = self.processes()?;
        let (environment, clock) = (processes.environment()?, processes.context().clock());
        Ok(vec![environment.store.set(failure, node, is_on, clock).await?])
    }
}
