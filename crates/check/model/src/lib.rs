//! What happened in a cluster, reconstructed once from the observations of a history.
#![warn(clippy::disallowed_methods)]

pub mod brokers;
pub mod commits;
pub mod faults;
pub mod groups;
pub mod leaders;
pub mod log;
pub mod points;
pub mod stored;
pub mod transactions;

mod builder;
mod leader_changes;
mod stack_traces;

pub use builder::{Builder, Recorded};
pub use leader_changes::LeaderChanges;

use self::leaders::{ELECTION_DELAY_NS, Failover};
use perjury_history::stored::LateEnd;

/// What the rows of the nemesis and the cluster show. The rows themselves stay private; each part answers questions.
#[derive(Debug, Default)]
pub struct Model {
    /// Who can have led a partition at a given time.
    pub leaders: leaders::Leaders,
    /// When the metadata named another leader.
    pub leader_changes: LeaderChanges,
    /// What each version of a log held.
    pub logs: log::Logs,
    /// What the last version held, batch by batch.
    pub stored: stored::StoredLogs,
    /// Which broker crashed or did not come back, and with which error.
    pub brokers: brokers::Brokers,
    /// Which faults there were at a given time.
    pub faults: faults::Faults,
    /// `None` unless the proxy has recorded them all.
    late_ends: Option<Vec<LateEnd>>,
}

impl Model {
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
        let is_gone = |[former, next]: &[log::LeaderEpoch; 2]| {
            next.time < since
                || current.is_some_and(|now| now.node == former.node && now.time > former.time)
                || self.brokers.has_ended_between(former.node, former.time, request.from)
        };
        self.leaders.records_failovers(partition, since)
            && leaders.len() > 1
            && leaders.array_windows().all(is_gone)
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

/// Whether something happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer<Event> {
    /// This event shows that it happened, or can have.
    Shown(Event),
    /// The history records all such events, and has none.
    RuledOut,
    /// The history has no such event, but might not record it.
    NotRecorded,
}

impl<Event> Answer<Event> {
    /// The event that shows it, if there is one.
    pub fn event(self) -> Option<Event> {
        match self {
            Answer::Shown(event) => Some(event),
            Answer::RuledOut | Answer::NotRecorded => None,
        }
    }
}

/// The time between two instants, both included, in nanoseconds on the history's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// Its beginning.
    pub from: i64,
    /// Its end.
    pub to: i64,
}

impl Period {
    /// The whole history, for events whose times are not known.
    pub const ALWAYS: Period = Period { from: i64::MIN, to: i64::MAX };

    /// Whether the two have an instant in common.
    #[must_use]
    pub fn overlaps(self, other: Period) -> bool {
        self.from <= other.to && other.from <= self.to
    }
}
