//! What the rows of the nemesis and of the cluster show, all together.

use crate::brokers::exposure::{Coordinator, Exposures, Risk};
use crate::brokers::leader_changes::LeaderChanges;
use crate::brokers::leaders::{self, ELECTION_DELAY_NS, Failover};
use crate::brokers::{faults, processes, replicas, stored};
use crate::period::Period;
use perjury_history::stored::LateEnd;

/// What the rows of the nemesis and the cluster show. The rows themselves stay private; each part answers questions.
#[derive(Debug, Default)]
pub struct Cluster {
    /// What each fault and each election put at risk.
    pub exposures: Exposures,
    /// When the metadata named another leader.
    pub leader_changes: LeaderChanges,
    /// What each version of a log held.
    pub logs: replicas::PartitionLogs,
    /// What the last version held, batch by batch.
    pub stored: stored::StoredLogs,
    /// Which broker crashed or did not come back, and with which error.
    pub brokers: processes::Brokers,
    /// Which faults there were at a given time.
    pub faults: faults::Faults,
    /// `None` unless the proxy has recorded them all.
    pub(crate) late_ends: Option<Vec<LateEnd>>,
}

impl Cluster {
    /// The event through which a partition may have had two leaders in a period or shortly before, which may be a fault of an unknown
    /// name.
    #[must_use]
    pub fn failover(&self, partition: &str, period: Period) -> Option<Failover> {
        let own = self.exposures.of(partition).recent(Risk::Leader, period, |_| true);
        own.map(|one| one.event).or_else(|| self.opaque_fault(period))
    }

    /// The event after which a deposed or restarted leader can have answered a request, with this leader epoch if the answer has one.
    /// What the answer lacks was `sent` at one time, and known `since` another. If the history does not show the leaders, any failover
    /// since then counts.
    #[must_use]
    pub fn former_leader(
        &self,
        partition: &str,
        (since, sent): (i64, i64),
        request: Period,
        epoch: Option<i64>,
    ) -> Option<Failover> {
        let (exposed, since) = (self.exposures.of(partition), since.min(request.from));
        let period = Period { from: since, ..request };
        if !exposed.is_recorded(since) {
            return self.failover(partition, period);
        }
        exposed.former_leader(sent.min(since), request, epoch).or_else(|| self.opaque_fault(period))
    }

    /// The event through which a partition's leader, a follower, or a coordinator of its transactions and groups may have failed in a period.
    #[must_use]
    pub fn any_failover(&self, partition: &str, period: Period) -> Option<Failover> {
        let of_coordinator = |one| {
            let exposed = self.exposures.of_coordinator(one);
            exposed.recent(Risk::Availability, period, |_| true).map(|one| one.event)
        };
        let coordinators = [Coordinator::Transaction, Coordinator::Group];
        coordinators
            .into_iter()
            .find_map(of_coordinator)
            .or_else(|| self.replica_failure(partition, period))
    }

    /// The event through which a partition's leader or a follower may have failed in a period.
    #[must_use]
    pub fn replica_failure(&self, partition: &str, period: Period) -> Option<Failover> {
        let own = self.exposures.of(partition).recent(Risk::Availability, period, |_| true);
        own.map(|one| one.event).or_else(|| self.opaque_fault(period))
    }

    /// Whether one of these brokers can have led a partition of an internal topic in a period.
    #[must_use]
    pub fn may_coordinate(&self, nodes: &[i32], Period { from, to }: Period) -> bool {
        let internal = self.logs.partitions.iter().filter(|(key, _)| key.starts_with("__"));
        let mut leaders = internal.flat_map(|(_, log)| log.leaders_between(from, to)).peekable();
        leaders.peek().is_none() || leaders.any(|leader| nodes.contains(&leader.node))
    }

    /// Whether a fault reached a broker that can have been a coordinator in a period.
    #[must_use]
    pub fn disturbed_coordinator(&self, topic: &str, Period { from, to }: Period) -> bool {
        let leaders = self.logs.of_topic(topic).flat_map(|(_, log)| log.leaders_between(from, to));
        let coordinators = Vec::from_iter(leaders.map(|leader| leader.node));
        let is_coordinator = |node: &i32| coordinators.is_empty() || coordinators.contains(node);
        let hit = self.faults.last_during(from, to, |fault| {
            fault.nature.impact.is_some() && fault.nodes.iter().any(is_coordinator)
        });
        hit.is_some()
    }

    fn opaque_fault(&self, period: Period) -> Option<Failover> {
        self.faults.may_have_opaque(period).then_some(Failover::ForeignFault)
    }

    /// Whether a coordinator can have lost its memory in a period.
    #[must_use]
    pub fn may_have_restarted(&self, Period { from, to }: Period) -> bool {
        // Its election may be seen late.
        let near = Period {
            from: from.saturating_sub(ELECTION_DELAY_NS),
            to: to.saturating_add(ELECTION_DELAY_NS),
        };
        let ends_process = |fault: &faults::Fault| {
            fault.nature.impact == Some(leaders::Impact::EndsProcess)
                && (fault.nodes.is_empty()
                    || fault.is_aimed_at_all()
                    || self.may_coordinate(&fault.nodes, near))
        };
        self.faults.last_during(from, to, ends_process).is_some()
            || self.brokers.started_between(from, to).any(|node| self.may_coordinate(&[node], near))
            || self.faults.foreign_period().is_some_and(|own| own.overlaps(Period { from, to }))
    }
}
