//! The fault `ring`. Connections on the blocked paths witness it.

use super::{Description, Fault, Needs, Odds, Sides, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use crate::net::BlockedPath;
use async_trait::async_trait;
use std::collections::BTreeSet;

pub(super) struct Ring;

#[async_trait]
impl Fault for Ring {
    fn describe(&self) -> Description {
        Description {
            needs_peers: true,
            overlaps_itself: true,
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Ring, Needs::PeerLinks)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.partition(blocked_paths).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.end_partition().await
    }
}

/// Each node receives from the majority that starts with itself in a ring. With three nodes, every link is cut one way.
pub(super) fn blocked_paths(sides: &Sides) -> BTreeSet<BlockedPath> {
    let (nodes, mut paths) = (&sides.all, BTreeSet::new());
    let heard = nodes.len() / 2 + 1;
    for (at, to) in nodes.iter().enumerate() {
        let ring = nodes.iter().cycle().skip(at).take(nodes.len());
        paths.extend(BlockedPath::one_way(&Vec::from_iter(ring.skip(heard).copied()), &[*to]));
    }
    paths
}
