//! The fault `isolate`. Connections on the blocked paths witness it.

use super::{Description, Fault, Needs, Odds, Sides, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use crate::net::{BlockedPath, Member};
use async_trait::async_trait;
use std::collections::BTreeSet;

pub(super) struct Isolate;

#[async_trait]
impl Fault for Isolate {
    fn describe(&self) -> Description {
        Description {
            overlaps_itself: true,
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Isolate, Needs::PeerLinks)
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
    let mut paths = BlockedPath::both_ways(&sides.victims, &sides.others);
    for victim in sides.victims.iter().map(|node| Member::Node(*node)) {
        paths.insert(BlockedPath { from: victim, to: Member::Clients });
        paths.insert(BlockedPath { from: Member::Clients, to: victim });
    }
    paths
}
