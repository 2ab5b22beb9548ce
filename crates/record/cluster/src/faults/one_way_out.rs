//! The fault `one-way-out`. Connections on the blocked paths witness it.

use super::{Description, Fault, Needs, Odds, Sides, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use crate::net::BlockedPath;
use async_trait::async_trait;
use std::collections::BTreeSet;

pub(super) struct OneWayOut;

#[async_trait]
impl Fault for OneWayOut {
    fn describe(&self) -> Description {
        Description {
            needs_peers: true,
            overlaps_itself: true,
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::OneWayOut, Needs::PeerLinks)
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
    BlockedPath::one_way(&sides.victims, &sides.others)
}
