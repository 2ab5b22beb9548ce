//! Leaders that can have begun without records which had been committed.

use super::versions::{Fate, Promised};
use crate::brokers::cluster::Cluster;
use crate::brokers::leaders::ELECTION_DELAY_NS;
use crate::brokers::replicas::{LeaderEpoch, PartitionLog};
use crate::period::Period;
use perjury_history::ReplicaStep;

/// A leader began with a log that may lack committed records. That is more than a failover, which loses only what was not committed.
#[derive(Debug, Clone, Copy)]
pub struct Rollback<'l> {
    /// The leader.
    pub leader: &'l LeaderEpoch,
    /// Why it lacks them.
    pub fate: Fate<'l>,
}

impl Cluster {
    /// The first rollback of a partition in a period.
    #[must_use]
    pub fn rollback(&self, key: &str, period: Period) -> Option<Rollback<'_>> {
        self.rollback_of(self.logs.of(key)?, period)
    }

    /// The first rollback in a period of any partition of an internal topic. The history does not say which of them has a given group
    /// or transactional id.
    #[must_use]
    pub fn coordinator_rollback(&self, topic: &str, period: Period) -> Option<Rollback<'_>> {
        self.logs.of_topic(topic).find_map(|(_, log)| {
            self.rollback_of(log, period).or_else(|| self.lagging_coordinator(log, period))
        })
    }

    /// The in-sync replicas of internal topics are rarely recorded. A new coordinator for which other replicas had to cut off records
    /// still counts as out of sync if the same election made its broker the leader of another partition in which it was out of sync.
    fn lagging_coordinator<'l>(
        &self,
        log: &'l PartitionLog,
        period: Period,
    ) -> Option<Rollback<'l>> {
        let was_lagging = |leader: &&LeaderEpoch| {
            let around = Period {
                from: leader.time.saturating_sub(ELECTION_DELAY_NS),
                to: leader.time.saturating_add(ELECTION_DELAY_NS),
            };
            let mut others =
                self.logs.partitions.values().filter_map(|other| self.rollback_of(other, around));
            (period.from..=period.to).contains(&leader.time)
                && leader
                    .start
                    .is_some_and(|start| log.lost_records(start, Period { to: i64::MAX, ..around }))
                && others.any(|one| {
                    one.leader.node == leader.node && matches!(one.fate, Fate::UncleanElection)
                })
        };
        let leader =
            log.epochs.iter().skip(1).find(was_lagging).filter(|_| log.in_sync.is_empty())?;
        Some(Rollback { leader, fate: Fate::UncleanElection })
    }

    /// Whether a coordinator's log lost any record in a period, committed or not.
    #[must_use]
    pub fn coordinator_truncated(&self, topic: &str, period: Period) -> bool {
        self.logs.of_topic(topic).any(|(_, log)| log.lost_records(0, period))
    }

    fn rollback_of<'l>(&self, log: &'l PartitionLog, period: Period) -> Option<Rollback<'l>> {
        let is_inside = |time: i64| (period.from..=period.to).contains(&time);
        log.epochs.array_windows().filter(|[_, new]| is_inside(new.time)).find_map(
            |[old, leader]| {
                let (offset, since) = (leader.start?, old.time.max(period.from).min(leader.time));
                let record = Promised { offset, sent: None, time: since, is_acknowledged: true };
                let fate = log.why_lacking(record, since, old, leader, &self.faults)?;
                let is_rollback = match fate {
                    // Every restart finds a log that ends where the next one begins.
                    Fate::LostAtRestart(restart) | Fate::LostWithLastReplica { restart, .. } => {
                        restart.had(offset)
                            || self.faults.took_data(restart.node, since, leader.time)
                    }
                    Fate::TruncatedBySuccessor(_) | Fate::UncleanElection => true,
                    Fate::NotReplicated
                    | Fate::StartMoved(_)
                    | Fate::DivergentTail { .. }
                    | Fate::Kept => false,
                };
                is_rollback.then_some(Rollback { leader, fate })
            },
        )
    }
}

impl PartitionLog {
    /// Whether some replica logged in a period that it cut off records at or beyond this offset.
    #[must_use]
    pub fn lost_records(&self, offset: i64, Period { from, to }: Period) -> bool {
        self.events.iter().filter(|one| (from..=to).contains(&one.time)).any(|one| {
            matches!(one.step, ReplicaStep::Truncated { from: Some(end), to: kept } if end > kept.max(offset))
        })
    }
}
