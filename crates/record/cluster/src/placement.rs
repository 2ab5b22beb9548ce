//! Where the nodes of a local cluster run, which determines the possible faults.

use serde::{Deserialize, Serialize};

/// The default size of a node's own disk, in MiB.
pub const DISK_MIB: u32 = 512;

/// What a kind of node supports for faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeCapabilities {
    /// It reaches the other nodes through proxy links, so the proxy can partition them.
    pub peer_links: bool,
    /// It has a built-in adjustable wall clock. Other nodes need libfaketime.
    pub own_clock: bool,
    /// It reaches an external store through a link of the proxy.
    pub has_store: bool,
    /// It cannot live in a network namespace.
    pub needs_loopback: bool,
    /// How it keeps its logs, if it is Apache Kafka.
    pub kafka: Option<KafkaStorage>,
}

/// How the Apache Kafka that Perjury starts keeps its logs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KafkaStorage {
    /// Its brokers share a folder as their remote storage.
    pub is_tiered: bool,
    /// Each broker has more than one log directory.
    pub has_several_dirs: bool,
}

impl KafkaStorage {
    /// Why no log directory may fail and no replica may move to another, if that is so.
    #[must_use]
    pub fn why_logs_stay_in_place(self) -> Option<&'static str> {
        if self.is_tiered {
            // The segment would be lost by the plugin, which is only one of Kafka's test fixtures, and not by the broker.
            Some(
                "Kafka's LocalTieredStorage reports a segment as copied if its files have moved away: leave out --tiered-storage",
            )
        } else {
            (!self.has_several_dirs)
                .then_some("a broker needs another log directory: give --log-dirs 2")
        }
    }
}

impl NodeCapabilities {
    /// Those of the embedded cluster's nodes.
    pub const EMBEDDED: Self = Self {
        peer_links: true,
        own_clock: true,
        has_store: false,
        needs_loopback: false,
        kafka: None,
    };

    /// Whether such nodes can live in network namespaces, or the reason why not.
    pub(crate) fn allow_namespaces(self) -> Result<(), &'static str> {
        if self.has_store {
            Err("the proxy of its store is out of reach from a network namespace")
        } else if self.needs_loopback {
            Err(
                "its nodes listen only on loopback: put {host} or {address} into the layout's command `run`",
            )
        } else {
            Ok(())
        }
    }
}

/// Where nodes run. By default on the host: one network, one disk, one clock for all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Placement {
    /// Each node has a network namespace of its own. Needs root.
    pub namespaces: bool,
    /// Clients, and other nodes where the driver can arrange that, reach each node through a proxy.
    pub proxy: bool,
    /// The proxy is there only to capture the clients' traffic, so nodes reach each other directly.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_clients: bool,
    /// Each node's data is on its own disk of this size in MiB. Needs root.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_mib: Option<u32>,
    /// Each node's wall clock can be moved.
    pub clock: bool,
}
