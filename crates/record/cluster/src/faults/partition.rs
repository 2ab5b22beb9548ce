//! The fault `partition`. Connections on the blocked paths witness it.

use super::{Description, Fault, Needs, Odds, Sides, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use crate::net::BlockedPath;
use async_trait::async_trait;
use std::collections::BTreeSet;

pub(super) struct Partition;

#[async_trait]
impl Fault for Partition {
    fn describe(&self) -> Description {
        Description {
            needs_peers: true,
            overlaps_itself: true,
            odds: Some(Odds::new(60, 8)),
            ..Description::new(FaultType::Partition, Needs::PeerLinks)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.partition(blocked_paths).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.end_partition().await
    }
}

pub(super) fn blocked_paths(sides: &Sides) -> BTreeSet<BlockedPath> {
    BlockedPath::both_ways(&sides.victims, &sides.others)
}
