//! Questions about leaders in the time between two rows.

use super::bounds::Request;
use super::recording::Recording;
use super::timeline::FaultTimeline;
use crate::brokers::leaders::{ELECTION_DELAY_NS, Failover};
use crate::period::Period;

impl FaultTimeline {
    /// The event through which a topic-partition may have had two leaders between two rows, or shortly before them.
    pub fn failover(
        &self,
        history: &Recording<'_>,
        key: &str,
        from: usize,
        to: usize,
    ) -> Option<Failover> {
        self.cluster.failover(key, period(history, from, to))
    }

    /// The event after which a deposed or restarted leader can have answered a request without what was known in the row `since`.
    pub(crate) fn former_leader(
        &self,
        history: &Recording<'_>,
        key: &str,
        since: usize,
        Request { asked, answered, epoch, sent }: Request,
    ) -> Option<Failover> {
        let [since, sent] = [since, sent].map(|row| history.time(row).unwrap_or(i64::MIN));
        self.cluster.former_leader(key, (since, sent), period(history, asked, answered), epoch)
    }

    /// Such an event during the request itself. A fault of an unknown name is none.
    pub(crate) fn shown_former_leader(
        &self,
        history: &Recording<'_>,
        key: &str,
        Request { asked, answered, epoch, sent }: Request,
    ) -> Option<Failover> {
        let sent = history.time(sent).unwrap_or(i64::MIN);
        self.cluster.exposures.of(key).former_leader(sent, period(history, asked, answered), epoch)
    }

    /// Whether every replica worked and the topic-partition kept its leader between two rows, or shortly before them.
    pub(crate) fn is_steady(
        &self,
        history: &Recording<'_>,
        key: &str,
        first: usize,
        last: usize,
    ) -> bool {
        let Period { from, to } = period(history, first, last);
        self.cluster
            .exposures
            .is_steady(key, Period { from: from.saturating_sub(ELECTION_DELAY_NS), to })
    }

    /// Whether every replica worked and the topic-partition kept its leader during the final read.
    pub(crate) fn is_final_read_calm(&self, history: &Recording<'_>, key: &str) -> bool {
        let Some(read) = &self.final_read else { return false };
        // A read that has not ended has no row for its end.
        let end = history.time(read.end).filter(|_| read.end > read.begin).unwrap_or(i64::MAX);
        history
            .time(read.begin)
            .is_some_and(|from| self.cluster.exposures.is_steady(key, Period { from, to: end }))
    }
}

/// The time from one row to another.
pub fn period(history: &Recording<'_>, from: usize, to: usize) -> Period {
    history
        .time(from)
        .zip(history.time(to))
        .map_or(Period::ALWAYS, |(from, to)| Period { from, to })
}
