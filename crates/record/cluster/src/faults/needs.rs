//! What faults need, and whether the nodes and their placement offer it.

use super::describe;
use crate::fault::FaultType;
use crate::placement::{DISK_MIB, NodeCapabilities, Placement};

/// What a fault needs of the cluster and of the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// Only the nodes' processes and files.
    Nothing,
    /// The proxy between the clients and the nodes.
    Proxy,
    /// Control of the links between the nodes: network namespaces, or the proxy where the nodes talk through it.
    PeerLinks,
    /// A network namespace for each node.
    Namespaces,
    /// A disk for each node.
    OwnDisk,
    /// A clock for each node.
    OwnClock,
    /// The files of the Apache Kafka that Perjury starts.
    KafkaFiles,
    /// Apache Kafka with more than one log directory on each broker.
    SeveralLogDirs,
    /// Apache Kafka with remote storage.
    RemoteStorage,
    /// A layout that names a store.
    LayoutStore,
    /// Either of those two kinds of stores.
    AnyStore,
}

impl Needs {
    /// How the manual's table of faults says it.
    #[must_use]
    pub fn in_words(self) -> &'static str {
        match self {
            Needs::Nothing => "",
            Needs::Proxy => "the proxy",
            Needs::PeerLinks => "namespaces, or the proxy if the cluster is the embedded one",
            Needs::Namespaces => "namespaces",
            Needs::OwnDisk => "Linux, root, e2fsprogs",
            Needs::OwnClock => "libfaketime on Linux, except for the embedded cluster",
            Needs::KafkaFiles => "`--cluster kafka`",
            Needs::SeveralLogDirs => "`--log-dirs 2`",
            Needs::RemoteStorage => "`--tiered-storage`",
            Needs::LayoutStore => "a layout with a store",
            Needs::AnyStore => "`--tiered-storage`, or a layout with a store",
        }
    }
}

impl NodeCapabilities {
    /// Whether such nodes can meet this fault in any placement.
    ///
    /// # Errors
    /// The reason why not, and what to do.
    pub fn allow(self, fault: FaultType) -> Result<(), String> {
        let allowed = match (describe(fault).needs, self.kafka) {
            (Needs::KafkaFiles | Needs::SeveralLogDirs | Needs::RemoteStorage, None) => {
                Err("Perjury knows only Apache Kafka's files: give --cluster kafka")
            }
            (Needs::SeveralLogDirs, Some(storage)) => {
                storage.why_logs_stay_in_place().map_or(Ok(()), Err)
            }
            (Needs::RemoteStorage | Needs::AnyStore, Some(storage)) => {
                require(storage.is_tiered, "it has no remote storage: give --tiered-storage")
            }
            (Needs::LayoutStore | Needs::AnyStore, _) => require(
                self.has_store,
                "it has no store: name one in a --layout that has the command `run`",
            ),
            (Needs::PeerLinks | Needs::Namespaces, _) => self.allow_namespaces(),
            (
                Needs::Nothing
                | Needs::Proxy
                | Needs::OwnDisk
                | Needs::OwnClock
                | Needs::KafkaFiles,
                _,
            ) => Ok(()),
        };
        allowed.map_err(str::to_owned)
    }
}

impl Placement {
    /// The minimal placement for these faults. Network partitions use namespaces if `root` allows them, and otherwise
    /// the proxy.
    #[must_use]
    pub fn for_faults(faults: &[FaultType], root: bool) -> Self {
        let any = |needs: Needs| faults.iter().any(|fault| describe(*fault).needs == needs);
        let namespaces = any(Needs::Namespaces) || (any(Needs::PeerLinks) && root);
        Self {
            namespaces,
            proxy: any(Needs::Proxy) || (any(Needs::PeerLinks) && !namespaces),
            only_clients: false,
            disk_mib: any(Needs::OwnDisk).then_some(DISK_MIB),
            clock: any(Needs::OwnClock),
        }
    }

    /// The placement that has all that either has.
    #[must_use]
    pub fn joined(self, other: Placement) -> Self {
        let proxy = self.proxy || other.proxy;
        Self {
            namespaces: self.namespaces || other.namespaces,
            proxy,
            only_clients: proxy
                && !self.has_proxy_between_nodes()
                && !other.has_proxy_between_nodes(),
            disk_mib: self.disk_mib.or(other.disk_mib),
            clock: self.clock || other.clock,
        }
    }

    /// Whether nodes reach each other through the proxy, where their driver can arrange that.
    #[must_use]
    pub fn has_proxy_between_nodes(self) -> bool {
        self.proxy && !self.only_clients
    }

    /// Whether this placement supports this fault. `peer_links` says whether the driver can put the proxy between its
    /// nodes.
    ///
    /// # Errors
    /// The reason why not, and what to do.
    pub fn supports(&self, fault: FaultType, peer_links: bool) -> Result<(), String> {
        let supported = match describe(fault).needs {
            Needs::Namespaces => require(
                self.namespaces,
                "packet loss needs network namespaces: give --network namespaces, which needs root and nftables",
            ),
            Needs::PeerLinks => require(
                self.namespaces || (self.has_proxy_between_nodes() && peer_links),
                if self.proxy {
                    "its nodes bypass the proxy when they talk to each other: give --network namespaces, which needs root and nftables"
                } else {
                    "it runs on the host's network: give --network namespaces (as root) or --network proxy"
                },
            ),
            Needs::Proxy => {
                require(self.proxy, "there is no Kafka proxy in front of it: give --network proxy")
            }
            Needs::OwnDisk => require(
                self.disk_mib.is_some(),
                "its data is on the host's disk: run as root with --own-disk",
            ),
            Needs::OwnClock => require(self.clock, "its clock is the host's: give --own-clock"),
            Needs::Nothing
            | Needs::KafkaFiles
            | Needs::SeveralLogDirs
            | Needs::RemoteStorage
            | Needs::LayoutStore
            | Needs::AnyStore => Ok(()),
        };
        supported.map_err(str::to_owned)
    }
}

fn require(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(otherwise) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::FaultDomain;

    #[test]
    fn what_is_chosen_for_faults_supports_them() {
        for &fault in FaultType::BREAKING {
            for root in [true, false] {
                let placement = Placement::for_faults(&[fault], root);
                assert_eq!(placement.supports(fault, true), Ok(()), "{fault}");
            }
        }
        assert_eq!(Placement::for_faults(&[FaultType::Kill], true), Placement::default());
        assert!(!Placement::for_faults(&[FaultType::Partition], false).namespaces);
    }

    #[test]
    fn the_host_refuses_what_it_cannot_do_and_says_what_to_do() {
        let host = Placement::default();
        for &fault in FaultType::BREAKING {
            let refused = host.supports(fault, true);
            let possible = matches!(fault.domain(), FaultDomain::Process | FaultDomain::Files);
            assert_eq!(refused.is_ok(), possible, "{fault}");
            assert!(refused.err().is_none_or(|why| why.contains("--")));
        }
        let proxied = Placement { proxy: true, ..host };
        assert!(
            proxied.supports(FaultType::Partition, false).unwrap_err().contains("bypass the proxy")
        );
    }
}
