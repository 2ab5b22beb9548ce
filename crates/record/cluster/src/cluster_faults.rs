//! Injects and heals faults in a supervised cluster.

use crate::cluster::Cluster;
use crate::driver_error::{DriverError, Outcomes};
use crate::fault::{FaultDomain, FaultSpec, FaultType};
use crate::faults::{self, Victims};
use crate::node::NodeId;
use crate::witness::FaultWitness;

impl Cluster {
    /// Whether the driver can inject this fault.
    ///
    /// # Errors
    /// The reason why not, as a fragment that fits after "cannot inject …:".
    pub fn supports(&self, fault: FaultType) -> Result<(), String> {
        self.driver().supports(fault)
    }

    /// Injects a fault with its default settings; see [`Cluster::apply`].
    pub async fn inject(&self, fault: FaultType, nodes: &[NodeId]) -> Outcomes {
        self.apply(&fault.into(), nodes).await
    }

    /// Injects a fault into all `nodes` at the same time, and measures the elections that follow where it takes down
    /// leaders. Waits for started, restarted and resumed nodes to respond, within
    /// [`ClusterOptions::ready_timeout`](crate::ClusterOptions::ready_timeout). The results come in the order of `nodes`.
    pub async fn apply(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Outcomes {
        if let Err(why) = self.supports(fault.kind) {
            let refused = || DriverError::Unsupported { fault: fault.kind, why: why.clone() };
            return nodes.iter().map(|node| (*node, Err(refused()))).collect();
        }
        let victims = Victims::new(self, fault, nodes);
        match faults::find(fault.kind) {
            Some(fault) => fault.inject(&victims).await,
            // A start and a resumption heal other faults, and have no file of their own.
            None => victims.control(fault.kind).await,
        }
    }

    /// Heals a fault: undoes it, and starts the nodes that it may have stopped. The results come in the order of
    /// `nodes`; a fault that heals itself has none.
    pub async fn heal(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Outcomes {
        let Some(injected) = faults::find(fault.kind) else { return Vec::new() };
        let healed = injected.heal(&Victims::new(self, fault, nodes)).await;
        match fault.kind.domain() {
            // These have started their nodes, or have stopped none: a node that is down has crashed or belongs to another fault.
            FaultDomain::Process | FaultDomain::Files | FaultDomain::Frames => healed,
            FaultDomain::Network | FaultDomain::Disk | FaultDomain::Clock => {
                self.start_stopped(healed).await
            }
        }
    }

    /// Starts the healed nodes that do not run.
    async fn start_stopped(&self, healed: Outcomes) -> Outcomes {
        let nodes = healed.iter().map(|(node, _)| *node);
        let down = Vec::from_iter(nodes.filter(|node| self.driver().exit_of(*node).is_some()));
        let mut started = self.inject(FaultType::Start, &down).await;
        let mut outcomes = Outcomes::new();
        for (node, outcome) in healed {
            let at = started.iter().position(|(other, _)| *other == node);
            let start = at.map(|at| started.swap_remove(at).1);
            outcomes.push((node, both(outcome, start)));
        }
        outcomes
    }
}

/// The combined result of healing a node and then starting it.
fn both(
    healed: Result<FaultWitness, DriverError>,
    started: Option<Result<FaultWitness, DriverError>>,
) -> Result<FaultWitness, DriverError> {
    let healed = healed?;
    let Some(started) = started else { return Ok(healed) };
    let mut started = started?;
    started.witnessed &= healed.witnessed;
    started.why = format!("{}; {}", healed.why, started.why);
    started.sights = healed.sights;
    Ok(started)
}
