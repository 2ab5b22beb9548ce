//! What happened in a cluster, reconstructed once from the observations of a history.
#![warn(clippy::disallowed_methods)]

pub mod brokers;
pub mod commits;
pub mod exposure;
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

use self::exposure::{Coordinator, Risk};
use self::leaders::{ELECTION_DELAY_NS, Failover};
use perjury_history::stored::LateEnd;

/// What the rows of the nemesis and the cluster show. The rows themselves stay private; each part answers questions.
#[derive(Debug, Default)]
pub struct Model {
    /// What each fault and each election put at risk.
    pub exposures: exposure::Exposures,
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
    /// The event through which a partition may have had two leaders in a period or shortly before, which may be a fault of an unknown
    /// name.
    #[must_use]
    pub fn failover(&self, partition: &str, period: Period) -> Option<Failover> {
        let own = self.exposures.of(partition).recent(Risk::Leader, period, |_| true);
        own.map(|one| one.event).or_else(|| self.opaque_fault(period))
    }

    /// The event after which a deposed or restarted leader can have answered a request, with this leader epoch if the answer has one.
    /// If the history does not show the leaders, any failover `since` the time of what the answer lacks counts.
    #[must_use]
    pub fn former_leader(
        &self,
        partition: &str,
        since: i64,
        request: Period,
        epoch: Option<i64>,
    ) -> Option<Failover> {
        let (exposed, since) = (self.exposures.of(partition), since.min(request.from));
        let period = Period { from: since, ..request };
        if !exposed.is_recorded(since) {
            return self.failover(partition, period);
        }
        exposed.former_leader(request, epoch).or_else(|| self.opaque_fault(period))
    }

    /// The event through which a partition's leader, a follower, or a coordinator of its transactions and groups may have failed in a period.
    #[must_use]
    pub fn any_failover(&self, partition: &str, period: Period) -> Option<Failover> {
        let of_coordinator = |one| {
            Some(
                self.exposures
                    .of_coordinator(one)
                    .recent(Risk::Availability, period, |_| true)?
                    .event,
            )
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
