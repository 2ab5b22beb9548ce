//! The environment of a local cluster's nodes, and the faults that affect it.

pub(crate) mod clock;
mod disk;
pub(crate) mod files;
pub(crate) mod folders;
pub(crate) mod indexes;
pub(crate) mod power_loss;
pub(crate) mod short_reads;

pub use disk::Disk;
pub use folders::LOG_DIRS_MAX;
pub use power_loss::{UnknownSyncs, check_file_system};

pub(crate) use clock::{SkewedClock, library};

use crate::error::about;
use crate::fault::FaultType;
use crate::identity::ProcessIdentity;
use crate::net::{BlockedPath, Namespaces};
use crate::node::NodeId;
use crate::placement::{NodeCapabilities, Placement};
use crate::process::ProcessSpec;
use crate::proxy::{Proxy, StoreLinks};
use crate::undo::UndoJournal;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::Arc;

/// What an error is about.
pub(crate) const NETWORK: &str = "the nodes' network";
pub(crate) const PROXY: &str = "the proxy in front of the nodes";
pub(crate) const DISK: &str = "a node's disk";
pub(crate) const CLOCK: &str = "a node's clock";

/// The environment of one cluster's nodes. Dropping it removes all of it.
#[derive(Debug)]
pub(crate) struct FaultEnvironment {
    pub(crate) namespaces: Option<Arc<Namespaces>>,
    pub(crate) proxy: Option<Arc<Proxy>>,
    pub(crate) store: StoreLinks,
    disks: BTreeMap<NodeId, Arc<Disk>>,
    pub(crate) clocks: BTreeMap<NodeId, Arc<SkewedClock>>,
    /// The network partitions in force, in the order of their injection.
    pub(crate) splits: Mutex<Vec<Split>>,
    /// A counter that names the copies kept before files are damaged.
    pub(crate) damages: Mutex<u32>,
}

/// A network partition in force. There can be several at once.
#[derive(Clone, Debug)]
pub(crate) struct Split {
    pub(crate) kind: FaultType,
    pub(crate) victims: Vec<NodeId>,
    pub(crate) cuts: BTreeSet<BlockedPath>,
}

impl FaultEnvironment {
    /// Sets up what `placement` asks for. Blocks.
    pub(crate) fn set_up(
        placement: Placement,
        abilities: NodeCapabilities,
        nodes: &[(NodeId, PathBuf)],
        proxy: Option<Proxy>,
        journal: &Arc<UndoJournal>,
    ) -> io::Result<Self> {
        let ids: Vec<NodeId> = nodes.iter().map(|(node, _)| *node).collect();
        let namespaces = if placement.namespaces {
            abilities.allow_namespaces().map_err(io::Error::other).map_err(about(NETWORK))?;
            Some(Arc::new(Namespaces::create(&ids, Arc::clone(journal)).map_err(about(NETWORK))?))
        } else {
            None
        };
        let (mut disks, mut clocks) = (BTreeMap::new(), BTreeMap::new());
        for (node, dir) in nodes {
            if let Some(mib) = placement.disk_mib {
                let disk =
                    Disk::create(*node, dir, mib, Arc::clone(journal)).map_err(about(DISK))?;
                disks.insert(*node, Arc::new(disk));
            }
            if placement.clock {
                let own = abilities.own_clock;
                let clock = SkewedClock::create(*node, dir, own, Arc::clone(journal));
                clocks.insert(*node, Arc::new(clock.map_err(about(CLOCK))?));
            }
        }
        let proxy = proxy.map(Arc::new);
        let (splits, damages) = (Mutex::default(), Mutex::default());
        Ok(Self { namespaces, proxy, store: StoreLinks::default(), disks, clocks, splits, damages })
    }

    /// The address that a node binds to.
    pub(crate) fn bind_address(&self, node: NodeId) -> IpAddr {
        let own = self.namespaces.as_ref().and_then(|namespaces| namespaces.address(node));
        own.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST))
    }

    /// Where a node's data belongs, if it has a disk of its own.
    pub(crate) fn data_dir(&self, node: NodeId) -> Option<PathBuf> {
        self.disks.get(&node).map(|disk| disk.data_dir())
    }

    /// How to start a node's process in its place.
    pub(crate) fn place(&self, node: NodeId, spec: ProcessSpec) -> ProcessSpec {
        let spec = match self.clocks.get(&node) {
            Some(clock) => clock.apply_to(spec),
            None => spec,
        };
        match &self.namespaces {
            Some(namespaces) => namespaces.enter(node, spec),
            None => spec,
        }
    }

    /// Records what a node's process leaves on the machine when it is killed.
    pub(crate) fn started(&self, node: NodeId, process: ProcessIdentity) -> io::Result<()> {
        self.clocks.get(&node).map_or(Ok(()), |clock| clock.started(process))
    }

    /// The cuts of all splits that are in force.
    pub(crate) fn cuts(&self) -> BTreeSet<BlockedPath> {
        self.splits.lock().iter().flat_map(|split| split.cuts.iter().copied()).collect()
    }

    /// Ends one partition and returns its blocked paths.
    pub(crate) fn end_split(&self, kind: FaultType, victims: &[NodeId]) -> BTreeSet<BlockedPath> {
        let mut splits = self.splits.lock();
        let at = splits.iter().position(|s| s.kind == kind && s.victims == victims);
        at.map(|at| splits.remove(at).cuts).unwrap_or_default()
    }

    /// Undoes all faults in force and removes the rest. Blocks.
    pub(crate) fn tear_down(&self) {
        self.splits.lock().clear();
        self.disks.values().for_each(|disk| disk.remove());
        self.clocks.values().for_each(|clock| clock.remove());
        if let Some(namespaces) = &self.namespaces {
            namespaces.remove();
        }
    }

    pub(crate) fn disk(&self, node: NodeId) -> Option<Arc<Disk>> {
        self.disks.get(&node).map(Arc::clone)
    }
}
