//! What the rows of the nemesis and of the cluster show, all together.

use crate::brokers::leader_changes::LeaderChanges;
use crate::brokers::leaders::{self, ELECTION_DELAY_NS, Failover};
use crate::brokers::{faults, processes, replicas, stored};
use crate::period::Period;
use perjury_history::stored::LateEnd;

/// What the rows of the nemesis and the cluster show. The rows themselves stay private; each part answers questions.
#[derive(Debug, Default)]
pub struct Cluster {
    /// Who can have led a partition at a given time.
    pub leaders: leaders::Leaders,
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
    /// The event through which a partition may have had two leaders in a period, which may be a fault of an unknown name.
    #[must_use]
    pub fn failover(&self, partition: &str, period: Period) -> Option<Failover> {
        self.leaders.failover(partition, period).event().or_else(|| self.opaque_fault(period))
    }

    /// The event through which a partition's leader, a follower, or a coordinator of its transactions and groups may have failed in a period.
    #[must_use]
    pub fn any_failover(&self, partition: &str, period: Period) -> Option<Failover> {
        self.leaders.any_failover(partition, period).event().or_else(|| self.opaque_fault(period))
    }

    /// The event through which a partition's leader or a follower may have failed in a period.
    #[must_use]
    pub fn replica_failure(&self, partition: &str, period: Period) -> Option<Failover> {
        self.leaders.replica_failure(partition, period).or_else(|| self.opaque_fault(period))
    }

    /// Whether a partition was seen to change its leader, but no former leader can have answered a request with a record that was sent
    /// at `since`: it was deposed before that, its process had ended, or it led again in a later epoch.
    #[must_use]
    pub fn former_leaders_were_gone(&self, partition: &str, since: i64, request: Period) -> bool {
        // An election may be seen late, but it does not precede the fault that caused it.
        let seen_by = request.to.saturating_add(ELECTION_DELAY_NS);
        let next_fault =
            self.faults.injected_between(request.to, seen_by).find_map(|fault| fault.start);
        let (from, to) = (since.saturating_sub(ELECTION_DELAY_NS), next_fault.unwrap_or(seen_by));
        let leaders = self.logs.of(partition).map_or(&[][..], |log| log.leaders_between(from, to));
        let current = self.logs.of(partition).and_then(|log| log.leader_at(request.from));
        let is_gone = |[former, next]: &[replicas::LeaderEpoch; 2]| {
            next.time < since
                || current.is_some_and(|now| now.node == former.node && now.time > former.time)
                || self.brokers.has_ended_between(former.node, former.time, request.from)
        };
        self.leaders.records_failovers(partition, since)
            && leaders.len() > 1
            && leaders.array_windows().all(is_gone)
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

    /// Whether some broker can have lost its memory in a period.
    #[must_use]
    pub fn may_have_restarted(&self, Period { from, to }: Period) -> bool {
        let ends_process =
            |fault: &faults::Fault| fault.nature.impact == Some(leaders::Impact::EndsProcess);
        self.faults.last_during(from, to, ends_process).is_some()
            || self.brokers.has_started_between(from, to)
            || self.faults.foreign_period().is_some_and(|own| own.overlaps(Period { from, to }))
    }
}
