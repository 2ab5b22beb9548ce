//! Asks the model about leaders in the time between two rows.

use super::FaultTimeline;
use perjury_history::History;
use perjury_model::Period;
use perjury_model::leaders::{ELECTION_DELAY_NS, Failover};

/// A request to the leader of a topic-partition.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Request {
    /// The rows in which it began and ended.
    pub(crate) asked: usize,
    pub(crate) answered: usize,
    /// The leader epoch in its answer.
    pub(crate) epoch: Option<i64>,
}

impl Request {
    /// One whose answer has no leader epoch.
    pub(crate) fn between(asked: usize, answered: usize) -> Request {
        Request { asked, answered, epoch: None }
    }
}

impl FaultTimeline {
    /// The event through which a topic-partition may have had two leaders between two rows, or shortly before them.
    pub(crate) fn failover(
        &self,
        history: &History,
        key: &str,
        from: usize,
        to: usize,
    ) -> Option<Failover> {
        self.model.failover(key, period(history, from, to))
    }

    /// The event after which a deposed or restarted leader can have answered a request without what was known in the row `since`.
    pub(crate) fn former_leader(
        &self,
        history: &History,
        key: &str,
        since: usize,
        Request { asked, answered, epoch }: Request,
    ) -> Option<Failover> {
        let since = history.time(since).unwrap_or(i64::MIN);
        self.model.former_leader(key, since, period(history, asked, answered), epoch)
    }

    /// Whether there is such an event during the request itself. A fault of an unknown name is none.
    pub(crate) fn shows_former_leader(
        &self,
        history: &History,
        key: &str,
        request: Request,
    ) -> bool {
        let Request { asked, answered, epoch } = request;
        self.model
            .exposures
            .of(key)
            .former_leader(period(history, asked, answered), epoch)
            .is_some()
    }

    /// Whether every replica worked and the topic-partition kept its leader between two rows, or shortly before them.
    pub(crate) fn is_steady(
        &self,
        history: &History,
        key: &str,
        first: usize,
        last: usize,
    ) -> bool {
        let Period { from, to } = period(history, first, last);
        self.model
            .exposures
            .is_steady(key, Period { from: from.saturating_sub(ELECTION_DELAY_NS), to })
    }

    /// Whether every replica worked and the topic-partition kept its leader during the final read.
    pub(crate) fn is_final_read_calm(&self, history: &History, key: &str) -> bool {
        let Some(read) = &self.final_read else { return false };
        // A read that has not ended has no row for its end.
        let end = history.time(read.end).filter(|_| read.end > read.begin).unwrap_or(i64::MAX);
        history
            .time(read.begin)
            .is_some_and(|from| self.model.exposures.is_steady(key, Period { from, to: end }))
    }
}

/// The time from one row to another.
pub(crate) fn period(history: &History, from: usize, to: usize) -> Period {
    history
        .time(from)
        .zip(history.time(to))
        .map_or(Period::ALWAYS, |(from, to)| Period { from, to })
}
