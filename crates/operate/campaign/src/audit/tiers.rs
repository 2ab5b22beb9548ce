//! The fault of remote storage that an audit is sure to try.

use super::Turn;
use super::strike::Strike;
use super::swarm::Swarm;
use super::threats::Threat;

/// An outage of the store, until a tiered topic has met one. Which topics are tiered is drawn later, so no workload owns this threat.
pub(super) fn outage(swarm: &Swarm<'_>) -> Option<Strike> {
    let has_come = |(turn, one): (&Turn, _)| turn.is_tiered && Threat::StoreOutage.came_in(one);
    let is_due = swarm.audit.starts_kafka() && !swarm.audit.outcomes().any(has_come);
    Threat::StoreOutage.strike().filter(|strike| is_due && swarm.allows(*strike))
}
