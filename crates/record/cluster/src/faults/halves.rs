//! The fault `halves`. Connections on the blocked paths witness it.

use super::{Description, Fault, Needs, Odds, Sides, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use crate::net::BlockedPath;
use async_trait::async_trait;
use std::collections::BTreeSet;

pub(super) struct Halves;

#[async_trait]
impl Fault for Halves {
    fn describe(&self) -> Description {
        Description {
            needs_peers: true,
            overlaps_itself: true,
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Halves, Needs::PeerLinks)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.partition(blocked_paths).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.end_partition().await
    }
}

/// The first victim is in a minority of ⌊(n−1)/2⌋ nodes, or of one.
pub(super) fn blocked_paths(sides: &Sides) -> BTreeSet<BlockedPath> {
    let size = (sides.all.len().saturating_sub(1) / 2).max(1);
    let first = sides.victims.first();
    let rest = sides.all.iter().filter(|node| Some(*node) != first);
    let nodes = Vec::from_iter(first.into_iter().chain(rest).copied());
    let (minority, majority) = nodes.split_at(size.min(nodes.len()));
    BlockedPath::both_ways(minority, majority)
}
