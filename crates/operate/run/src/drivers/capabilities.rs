//! What a kind of cluster can do.

use crate::plan::ClusterPlan;
use std::path::PathBuf;

/// What a driver and its cluster can do.
#[derive(Debug, Clone, Copy)]
pub struct Capabilities {
    /// Whether it is the cluster inside this program. That has bugs to switch on, and lacks share groups, tiered storage and the
    /// requests with which operators move replicas and change settings.
    pub is_embedded: bool,
    /// Whether Perjury knows its features without a survey. Applications are tested only on such a cluster.
    pub is_known: bool,
    /// Whether it tells its own size, and its own settings are under test.
    pub is_found: bool,
    /// Whether it was there before the run, and stays after it with all of its topics.
    pub outlives_runs: bool,
    /// Whether it is named by the addresses of its brokers.
    pub takes_addresses: bool,
    /// Whether it is named by a compose file or by containers.
    pub takes_containers: bool,
    /// Whether a layout file may describe its nodes.
    pub takes_layout: bool,
    /// Whether the number of its nodes is given by the cluster or its layout, whatever `--nodes` says.
    pub has_own_size: bool,
    /// Whether `--profile` chooses how its nodes are configured.
    pub has_profiles: bool,
    /// Whether Perjury fetches any release of it, and can upgrade from one to another.
    pub has_releases: bool,
    /// Whether Perjury configures and reads its brokers as those of Apache Kafka: their properties, controller, log directories, remote
    /// storage and internal topics.
    pub has_kafka_internals: bool,
    /// Whether its nodes reach each other through the proxy.
    pub has_peer_links: bool,
    /// Whether some ports of its nodes follow from their numbers, so that a second cluster needs network namespaces.
    pub has_fixed_ports: bool,
    /// Whether a node may take most of a minute to answer after its start, as a JVM on a busy machine does.
    pub starts_slowly: bool,
    /// Whether it may take several seconds to notice a dead leader.
    pub fails_over_slowly: bool,
    /// Whether a record is on the disk before it is acknowledged, if that is known.
    pub fsync_before_ack: Option<bool>,
    /// The number of its nodes unless `--nodes` is given.
    pub usual_nodes: u32,
    /// How long it may take to form by default, in milliseconds.
    pub formation_limit_ms: u64,
    /// How long a run takes besides the work of its clients, in milliseconds.
    pub overhead_ms: u64,
    pub(crate) program: Program,
    pub(crate) node_settings: NodeSettings,
}

/// Where the program of a node comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    /// It is this program, unless `--binary` names another.
    Embedded,
    /// `--binary` or this environment variable has to name it.
    Needed { variable: &'static str },
    /// `--binary` is refused. The text completes "the cluster NAME …".
    Unused(&'static str),
}

impl Program {
    /// The program that the environment names.
    pub(crate) fn of_environment(self) -> Option<PathBuf> {
        let Program::Needed { variable } = self else { return None };
        std::env::var_os(variable).filter(|value| !value.is_empty()).map(PathBuf::from)
    }
}

/// What `--cluster-set` becomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeSettings {
    /// Properties of the brokers.
    Properties,
    /// Environment variables of the nodes.
    Environment,
    /// Only these keys reach the nodes.
    Only(&'static [&'static str]),
}

impl Capabilities {
    /// Those of a product whose processes Perjury starts, and of which it knows nothing.
    pub(super) const USUAL: Capabilities = Capabilities {
        is_embedded: false,
        is_known: false,
        is_found: false,
        outlives_runs: false,
        takes_addresses: false,
        takes_containers: false,
        takes_layout: false,
        has_own_size: false,
        has_profiles: false,
        has_releases: false,
        has_kafka_internals: false,
        has_peer_links: false,
        has_fixed_ports: false,
        starts_slowly: false,
        fails_over_slowly: false,
        fsync_before_ack: None,
        usual_nodes: 3,
        formation_limit_ms: 30_000,
        overhead_ms: 8_000,
        program: Program::Unused("starts no nodes"),
        node_settings: NodeSettings::Only(&[]),
    };

    /// Those of nodes that may be JVMs. Three of them take most of half a minute to form a cluster on a busy machine with two cores.
    pub(super) const SLOW: Capabilities = Capabilities {
        starts_slowly: true,
        fails_over_slowly: true,
        formation_limit_ms: 120_000,
        overhead_ms: 60_000,
        ..Capabilities::USUAL
    };

    /// Those of the driver with this name, before anything else is known of its cluster.
    #[must_use]
    pub fn of(driver: &str) -> Capabilities {
        ClusterPlan { driver: driver.to_owned(), ..ClusterPlan::default() }.capabilities()
    }
}
