//! Network partitions as sets of blocked directed paths.

use crate::node::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// A sender or receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Member {
    /// A node.
    Node(NodeId),
    /// All clients together, the observer included.
    Clients,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "node {node}"),
            Self::Clients => f.write_str("clients"),
        }
    }
}

/// A direction in which nothing gets through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BlockedPath {
    /// The sender that is blocked.
    pub from: Member,
    /// The receiver that does not get its packets.
    pub to: Member,
}

impl fmt::Display for BlockedPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", self.from, self.to)
    }
}

impl BlockedPath {
    /// The paths from each of the senders to each of the receivers.
    pub(crate) fn one_way(senders: &[NodeId], receivers: &[NodeId]) -> BTreeSet<BlockedPath> {
        let path = |from: &NodeId, to: &NodeId| BlockedPath {
            from: Member::Node(*from),
            to: Member::Node(*to),
        };
        senders.iter().flat_map(|from| receivers.iter().map(move |to| path(from, to))).collect()
    }

    /// The paths between two sides, in both directions.
    pub(crate) fn both_ways(one: &[NodeId], other: &[NodeId]) -> BTreeSet<BlockedPath> {
        &Self::one_way(one, other) | &Self::one_way(other, one)
    }
}
