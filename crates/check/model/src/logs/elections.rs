//! Whether a log can have changed its leader. `acks=1` and `unclean.leader.election.enable` permit a loss only through that event.

use super::layer::Logs;
use super::starts::{Beginning, Shown};
use crate::answer::Answer;
use crate::brokers::leaders::Failover;
use crate::excuses::event::Event;
use crate::period::Period;
use crate::records::KeyIndex;
use crate::settings::risks::Rows;
use perjury_history::{Acks, KeyId};

/// Which elections can have led to a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// Its record is gone, and only one in its own rows can have taken that.
    Record,
    /// Any before its end.
    Log,
    /// None: the log start offset has passed its record, and an election cuts off only the end of a log.
    Start,
    /// It takes none, since its record may only be beyond the high watermark.
    Unreplicated,
}

impl Reach {
    /// For a record below the start of its log. A read may also begin later because an election has moved its consumer, or has cost a
    /// transaction its commit.
    pub fn of_start(ctx: &Logs<'_>, key: &KeyIndex, seen: Beginning) -> Reach {
        let is_final = ctx.around.final_read.as_ref().is_some_and(|read| read.begin < seen.since);
        let is_certain =
            seen.shown == Shown::Reported || (is_final && !key.producers.has_transactions);
        if is_certain { Reach::Start } else { Reach::Log }
    }

    /// The same, unless the record that is missing was not replicated.
    pub fn if_replicated(self, was_replicated: bool) -> Reach {
        if was_replicated { self } else { Reach::Unreplicated }
    }
}

impl Logs<'_> {
    /// Whether the history shows that a topic-partition had one undisputed leader between two rows.
    pub fn kept_its_leader(&self, key: &str, from: usize, to: usize) -> bool {
        let times = self.history.time(from).zip(self.history.time(to));
        let period =
            times.filter(|_| self.clock_doubt.is_none()).map(|(from, to)| Period { from, to });
        period.is_some_and(|period| self.cluster.leaders.failover(key, period) == Answer::RuledOut)
    }

    /// What may have cut a log on which a case in these rows rests.
    pub fn election_for(&self, id: KeyId, rows: Rows, reach: Reach) -> Answer<Failover> {
        let (history, around, key) = (self.history, self.around, self.key(id));
        let first =
            if reach == Reach::Record { rows.first } else { self.first_use(id).min(rows.first) };
        let to = if rows.last < history.len() { history.time(rows.last) } else { around.end };
        let times = (first < history.len()).then(|| history.time(first)).flatten().zip(to);
        let Some((from, to)) = times.filter(|_| self.clock_doubt.is_none()) else {
            return Answer::NotRecorded;
        };
        match around.cluster.leaders.failover(&key, Period { from, to }) {
            _ if !around.cluster.leaders.records_failovers(&key, from) => Answer::NotRecorded,
            Answer::RuledOut if self.rests_on_coordinator(id, reach) => {
                let ever = around.cluster.leaders.any_failover(&key, Period { from: i64::MIN, to });
                ever.event().map_or(Answer::RuledOut, Answer::Shown)
            }
            own => own,
        }
    }

    /// Whether a case rests on the log of a coordinator too, as transactions and committed offsets do. That may be on any broker.
    pub(crate) fn rests_on_coordinator(&self, id: KeyId, reach: Reach) -> bool {
        let has_groups = || {
            self.promises.subscribes()
                || self.promises.shares
                || self.history.has_deliveries()
                || !self.observed().commits.is_empty()
        };
        self.index.key(id).producers.has_transactions || (reach != Reach::Record && has_groups())
    }

    /// Why an answer about a topic-partition between two rows may be that of a deposed leader. A single replica has none.
    pub fn deposed(&self, key: &str, from: usize, to: usize) -> Option<Event> {
        if self.has_one_replica(key) {
            return None;
        }
        self.around.failover(self.history, key, from, to).map(Event::Failover)
    }

    /// The same, unless the history shows that there was none.
    pub fn perhaps_deposed(&self, key: &str, from: usize, to: usize) -> Option<Event> {
        let is_shown = self
            .history
            .time(from)
            .is_some_and(|from| self.cluster.leaders.records_failovers(key, from));
        let unshown = || (!is_shown && !self.has_one_replica(key)).then_some(Event::Election);
        self.deposed(key, from, to).or_else(unshown)
    }

    fn has_one_replica(&self, key: &str) -> bool {
        self.promises.config.replication_factor == Some(1)
            && self.cluster.leader_changes.next(Some(key), i64::MIN).is_none()
    }

    /// Whether every in-sync replica had the record that was acknowledged in this row. Otherwise it may only be beyond the high watermark.
    pub fn was_replicated(&self, writer: usize, was_read: bool) -> bool {
        was_read
            || self.acks(writer).or(self.promises.config.acks).is_none_or(|acks| acks == Acks::All)
    }

    /// Whether some setting or request lets an election cut logs.
    pub fn permits_cuts(&self) -> bool {
        self.may_lose || self.promises.topics_differ || !self.around.unclean_elections.is_empty()
    }

    /// Whether no election can have led to a case in these rows: there was none, or the log has a hole at the offset of its record.
    pub fn is_uncut(&self, id: KeyId, offset: Option<i64>, rows: Rows, reach: Reach) -> bool {
        let (around, key) = (self.around, self.index.key(id));
        let takes_one = match reach {
            Reach::Record | Reach::Start => true,
            // A send without an acknowledgement may get lost on its way.
            Reach::Log => self.promises.config.acks != Some(Acks::None),
            Reach::Unreplicated => false,
        };
        // Until the history has ended, the row of an election may be yet to come.
        let is_asked = takes_one
            && self.permits_cuts()
            && around
                .final_read
                .as_ref()
                .is_some_and(|read| read.completed && (around.is_done || !around.is_watch))
            && self.clock_doubt.is_none();
        // An election cuts off the end of a log, and the new leader gives out those offsets again. But a coordinator that has lost the
        // end of its own log may abort what it had committed.
        let is_hole = |offset: i64| {
            let (seen, place) = (self.sightings(id), key.index_from(offset));
            reach == Reach::Record
                && !key.producers.has_transactions
                && !self.is_removing
                && around.is_final_read_calm(self.history, &self.key(id))
                && seen.came_by(offset)
                && (place as usize) < key.len()
                && !key.values_at(place).into_iter().any(|slot| seen.returned(slot))
        };
        is_asked
            && ((reach == Reach::Start && !self.promises.removes_records())
                || offset.is_some_and(is_hole)
                || self.election_for(id, rows, reach) == Answer::RuledOut)
    }
}
