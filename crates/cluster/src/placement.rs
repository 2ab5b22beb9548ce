//! Where the nodes of a local cluster run, which determines the possible faults.

use crate::fault::{FaultDomain, FaultKind};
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

    /// Whether such nodes can meet this fault in any placement.
    ///
    /// # Errors
    /// The reason why not, and what to do.
    pub fn allow(self, fault: FaultKind) -> Result<(), String> {
        let storage = self.kafka.unwrap_or_default();
        let is_of_tiers = matches!(fault, FaultKind::StoreOutage | FaultKind::StoreShortRead);
        let is_of_files =
            FaultKind::OF_KAFKA.contains(&fault) || fault == FaultKind::StoreShortRead;
        let why = match fault.domain() {
            _ if is_of_files && self.kafka.is_none() => {
                "Perjury knows only Apache Kafka's files: give --cluster kafka"
            }
            _ if fault == FaultKind::LogDirFailure
                && let Some(why) = storage.why_logs_stay_in_place() =>
            {
                why
            }
            _ if is_of_tiers && storage.is_tiered => return Ok(()),
            _ if is_of_tiers && self.kafka.is_some() => {
                "it has no remote storage: give --tiered-storage"
            }
            _ if fault.is_of_store() && self.has_store => return Ok(()),
            _ if fault.is_of_store() => {
                "it has no store: name one in a --layout that has the command `run`"
            }
            FaultDomain::Network if self.has_store => {
                "the proxy of its store is out of reach from a network namespace"
            }
            FaultDomain::Network if self.needs_loopback => {
                "its nodes listen only on loopback: put {host} or {address} into the layout's command `run`"
            }
            _ => return Ok(()),
        };
        Err(why.to_owned())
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
    /// Each node's data is on its own disk of this size in MiB. Needs root.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk_mib: Option<u32>,
    /// Each node's wall clock can be moved.
    pub clock: bool,
}

impl Placement {
    /// The minimal placement for these faults. Network partitions use namespaces if `root` allows them, and otherwise
    /// the proxy.
    #[must_use]
    pub fn for_faults(faults: &[FaultKind], root: bool) -> Self {
        let any = |domain: FaultDomain| faults.iter().any(|fault| fault.domain() == domain);
        let network = faults
            .iter()
            .any(|fault| fault.domain() == FaultDomain::Network && !fault.is_of_store());
        let needs_disk = |fault: &FaultKind| {
            fault.domain() == FaultDomain::Disk && *fault != FaultKind::LogDirFailure
        };
        let loss = faults.contains(&FaultKind::Loss);
        let namespaces = network && (root || loss);
        Self {
            namespaces,
            proxy: any(FaultDomain::Frames) || (network && !namespaces),
            disk_mib: faults.iter().any(needs_disk).then_some(DISK_MIB),
            clock: any(FaultDomain::Clock),
        }
    }

    /// Whether this placement supports this fault. `peer_links` says whether the driver can put the proxy between its
    /// nodes.
    ///
    /// # Errors
    /// The reason why not, and what to do.
    pub fn supports(&self, fault: FaultKind, peer_links: bool) -> Result<(), String> {
        let when = |possible: bool, why: &str| if possible { Ok(()) } else { Err(why.to_owned()) };
        match fault.domain() {
            FaultDomain::Process | FaultDomain::Files => Ok(()),
            FaultDomain::Network if fault.is_of_store() => Ok(()),
            FaultDomain::Network if fault == FaultKind::Loss => when(
                self.namespaces,
                "packet loss needs network namespaces: give --network namespaces, which needs root and nftables",
            ),
            FaultDomain::Network => when(
                self.namespaces || (self.proxy && peer_links),
                if self.proxy {
                    "its nodes bypass the proxy when they talk to each other: give --network namespaces, which needs root and nftables"
                } else {
                    "it runs on the host's network: give --network namespaces (as root) or --network proxy"
                },
            ),
            FaultDomain::Frames => {
                when(self.proxy, "there is no Kafka proxy in front of it: give --network proxy")
            }
            FaultDomain::Disk if fault == FaultKind::LogDirFailure => Ok(()),
            FaultDomain::Disk => when(
                self.disk_mib.is_some(),
                "its data is on the host's disk: run as root with --own-disk",
            ),
            FaultDomain::Clock => when(self.clock, "its clock is the host's: give --own-clock"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_chosen_for_faults_supports_them() {
        for &fault in FaultKind::BREAKING {
            for root in [true, false] {
                let placement = Placement::for_faults(&[fault], root);
                assert_eq!(placement.supports(fault, true), Ok(()), "{fault}");
            }
        }
        assert_eq!(Placement::for_faults(&[FaultKind::Kill], true), Placement::default());
        assert!(!Placement::for_faults(&[FaultKind::Partition], false).namespaces);
    }

    #[test]
    fn the_host_refuses_what_it_cannot_do_and_says_what_to_do() {
        let host = Placement::default();
        for &fault in FaultKind::BREAKING {
            let refused = host.supports(fault, true);
            let possible = matches!(fault.domain(), FaultDomain::Process | FaultDomain::Files);
            assert_eq!(refused.is_ok(), possible, "{fault}");
            assert!(refused.err().is_none_or(|why| why.contains("--")));
        }
        let proxied = Placement { proxy: true, ..host };
        assert!(
            proxied.supports(FaultKind::Partition, false).unwrap_err().contains("bypass the proxy")
        );
    }
}
