//! Questions about leaders in the time between two rows.

use super::recording::Recording;
use super::timeline::FaultTimeline;
use crate::brokers::leaders::{ELECTION_DELAY_NS, Failover};
use crate::period::Period;

impl FaultTimeline {
    /// The event through which a topic-partition may have had two leaders between two rows.
    pub fn failover(
        &self,
        history: &Recording<'_>,
        key: &str,
        from: usize,
        to: usize,
    ) -> Option<Failover> {
        self.cluster.failover(key, period(history, from, to))
    }

    /// The event through which its leader, a follower or a coordinator may have failed between two rows.
    pub fn any_failover(
        &self,
        history: &Recording<'_>,
        key: &str,
        from: usize,
        to: usize,
    ) -> Option<Failover> {
        self.cluster.any_failover(key, period(history, from, to))
    }

    /// As [`Self::failover`], except that a fault of an unknown name deposes no leader.
    pub(crate) fn shows_failover(
        &self,
        history: &Recording<'_>,
        key: &str,
        from: usize,
        to: usize,
    ) -> bool {
        self.cluster.leaders.failover(key, period(history, from, to)).event().is_some()
    }

    /// Whether no fault reached a broker and the topic-partition kept its leader between two rows, or shortly before them.
    pub(crate) fn is_steady(
        &self,
        history: &Recording<'_>,
        key: &str,
        first: usize,
        last: usize,
    ) -> bool {
        let Period { from, to } = period(history, first, last);
        self.cluster
            .leaders
            .is_steady(key, Period { from: from.saturating_sub(ELECTION_DELAY_NS), to })
    }

    /// Whether no fault reached a broker and the topic-partition kept its leader during the final read.
    pub(crate) fn is_final_read_calm(&self, history: &Recording<'_>, key: &str) -> bool {
        let Some(read) = &self.final_read else { return false };
        // A read that has not ended has no row for its end.
        let end = history.time(read.end).filter(|_| read.end > read.begin).unwrap_or(i64::MAX);
        history
            .time(read.begin)
            .is_some_and(|from| self.cluster.leaders.is_steady(key, Period { from, to: end }))
    }
}

/// The time from one row to another.
pub fn period(history: &Recording<'_>, from: usize, to: usize) -> Period {
    history
        .time(from)
        .zip(history.time(to))
        .map_or(Period::ALWAYS, |(from, to)| Period { from, to })
}
