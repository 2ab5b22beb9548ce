//! Defaults that depend on the kind of cluster and on the faults.

use crate::plan::ClusterPlan;
use perjury_cluster::privileges::namespaces;
use perjury_cluster::{FaultDomain, Placement};
use perjury_worker::plan::{Trigger, WorkerPlan};
use std::time::Duration;

/// How quickly faults may follow each other: a node that is started again has to be back, and a cluster that notices a
/// dead leader late has to have elected another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Timing {
    /// The mean time from a heal to the next fault.
    pub(crate) interval: Duration,
    /// How long a fault lasts.
    pub(crate) fault: Duration,
    /// How long the cluster has to come back after the last fault.
    pub(crate) recovery: Duration,
    /// How long the final reads may take.
    pub(crate) last_reads: Duration,
}

impl Timing {
    /// The timing of a cluster.
    #[must_use]
    pub(crate) fn of(cluster: &ClusterPlan) -> Self {
        let seconds = Duration::from_secs;
        let last_reads = seconds(60);
        if cluster.capabilities().fails_over_slowly {
            Timing { interval: seconds(12), fault: seconds(10), recovery: seconds(60), last_reads }
        } else {
            Timing {
                interval: seconds(3),
                fault: Duration::from_millis(2_500),
                recovery: seconds(20),
                last_reads,
            }
        }
    }

    /// The timing for a long run: a few thousand faults prove as much as more would, and days of writes take longer to read
    /// back.
    #[must_use]
    pub(crate) fn over(self, time_limit: Duration) -> Self {
        Timing {
            interval: self.interval.max(time_limit / 10_000),
            last_reads: self.last_reads.max(time_limit / 20),
            ..self
        }
    }
}

/// Where the nodes live unless the user says: as the faults need, and behind the proxy wherever that can capture the clients' traffic.
pub(crate) fn placement(cluster: &ClusterPlan, plan: &WorkerPlan) -> Placement {
    let properties = plan.client.properties.expose();
    // Behind the proxy, clients would not speak TLS themselves. It tells clients apart by their ids, and does not follow share groups.
    let uses_tls =
        properties.get("security.protocol").is_some_and(|name| name.to_uppercase().contains("SSL"));
    let proxy = !uses_tls
        && !properties.contains_key("client.id")
        && !plan.workload.needs_share_groups()
        && !plan.workload.sends_raw_requests();
    placement_for_faults(cluster, plan).joined(Placement {
        proxy,
        only_clients: true,
        ..Placement::default()
    })
}

/// Where the nodes have to live for these faults: on the host where that will do, else in network namespaces where root
/// allows them, else behind the proxy.
/// Nodes with fixed ports get a network each wherever root allows it.
#[must_use]
pub(crate) fn placement_for_faults(cluster: &ClusterPlan, plan: &WorkerPlan) -> Placement {
    let (kinds, is_tapped) = (plan.fault_kinds(), plan.triggers().any(Trigger::is_on_the_wire));
    if cluster.outlives_runs() || cluster.is_found() {
        // Their nodes are cut off where they run.
        return Placement {
            proxy: is_tapped || kinds.iter().any(|kind| kind.domain() == FaultDomain::Frames),
            ..Placement::default()
        };
    }
    // Asking tries it out, so it is asked only where it matters.
    let root = Placement::for_faults(&kinds, true).namespaces && namespaces().is_ok();
    let mut placement = Placement::for_faults(&kinds, root);
    if cluster.capabilities().has_fixed_ports && !placement.proxy && !placement.namespaces {
        placement.namespaces = namespaces().is_ok();
    }
    placement.proxy |= is_tapped;
    placement
}
