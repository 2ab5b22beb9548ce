//! Whether a log can have changed its leader. `acks=1` and `unclean.leader.election.enable` permit a loss only through that event.

use super::layer::Logs;
use super::scope::{Reach, Scope};
use super::starts::{Beginning, Shown};
use crate::answer::Answer;
use crate::brokers::exposure::{Exposure, Risk};
use crate::brokers::leaders::Failover;
use crate::excuses::event::Event;
use crate::records::KeyIndex;
use crate::rows::{Request, period};
use perjury_history::Acks;

impl Reach {
    /// For a record below the start of its log. A read may also begin later because an election has moved its consumer, or has cost a
    /// transaction its commit.
    pub fn of_start(ctx: &Logs<'_>, key: &KeyIndex, seen: Beginning) -> Reach {
        let is_final = ctx.around.final_read.as_ref().is_some_and(|read| read.begin < seen.since);
        let is_certain =
            seen.shown == Shown::Reported || (is_final && !key.producers.has_transactions);
        if is_certain { Reach::Start } else { Reach::Log }
    }
}

impl Logs<'_> {
    /// The election that may have cut a log on which a case rests.
    pub fn election_for(&self, scope: Scope) -> Answer<Failover> {
        // A replica that is in sync has all that was acknowledged with acks=all.
        let is_replicated = self.promises.config.acks.is_none_or(|acks| acks == Acks::All)
            && !self.promises.asks_for_less;
        self.election(scope, if is_replicated { Risk::UncleanElection } else { Risk::Leader })
    }

    /// The election with this risk that may have cut a log on which a case rests.
    pub(crate) fn election(&self, scope: Scope, risk: Risk) -> Answer<Failover> {
        let is_back = self.reaches_back(scope, risk);
        let span = if is_back { self.whole_span(scope) } else { self.span(scope.rows) };
        if !scope.id.is_some_and(|id| self.exposed(id).is_recorded(span.period.from)) {
            return Answer::NotRecorded;
        }
        // Coordinators and transactions write with acks=all.
        let of_others = || {
            let may_be_unclean = self.promises.unclean()
                || self.promises.topics_differ
                || self.other_exposure(scope, Risk::RequestedElection, &|_| true).is_some();
            may_be_unclean.then(|| self.other_exposure(scope, Risk::UncleanElection, &|_| true))?
        };
        match self.own_exposure(scope, risk, &|_| true).or_else(of_others) {
            Some(one) => Answer::Shown(one.event),
            None if self.promises.risks.is_complete => Answer::RuledOut,
            None => Answer::NotRecorded,
        }
    }

    /// Why the answer to a request, which lacks what was known in the row `since`, may be that of a deposed leader. A single replica
    /// has none.
    pub fn deposed(&self, key: &str, since: usize, request: Request) -> Option<Event> {
        if self.has_one_replica(key) {
            return None;
        }
        let event = match self.clock_doubt {
            Some(_) => {
                self.around.failover(self.history, key, since.min(request.sent), request.answered)
            }
            None => self.around.former_leader(self.history, key, since, request),
        };
        event.map(Event::Failover)
    }

    /// Why the answer may be that of a deposed leader, also where the history does not show its leaders.
    pub fn perhaps_deposed(&self, key: &str, since: usize, request: Request) -> Option<Event> {
        let is_open = !self.shows_leaders(key, since) && !self.has_one_replica(key);
        self.deposed(key, since, request).or(is_open.then_some(Event::Election))
    }

    /// Whether the history would show every failover of a topic-partition from this row on.
    fn shows_leaders(&self, key: &str, since: usize) -> bool {
        let time = self.history.time(since);
        time.is_some_and(|time| self.cluster.exposures.of(key).is_recorded(time))
    }

    /// Why the leader that answered a request may lack what its predecessor did in the row `since`: it was deposed itself, or it was
    /// elected when it was not in sync.
    pub fn behind(&self, key: &str, since: usize, request: Request) -> Option<Event> {
        let elected = || {
            let meanwhile = period(self.history, self.began(since), request.answered);
            let is_seen = |one: &Exposure| one.elected.is_some();
            let one =
                self.cluster.exposures.of(key).find(Risk::UncleanElection, meanwhile, is_seen)?;
            Some(Event::Failover(one.event))
        };
        self.deposed(key, since, request).or_else(elected)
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
        self.may_lose || self.promises.topics_differ || self.cluster.exposures.has_requests()
    }

    /// Whether no election can have led to a case: none put at risk what it rests on, or the log has a hole at the offset of its record.
    pub(super) fn is_uncut(&self, scope: Scope) -> bool {
        let Scope { id: Some(id), offset, reach, .. } = scope else { return false };
        let (around, key) = (self.around, self.index.key(id));
        let takes_one = match reach {
            Reach::Record | Reach::Start | Reach::Commit => true,
            // A send without an acknowledgement may get lost on its way.
            Reach::Log => self.promises.config.acks != Some(Acks::None),
            Reach::Unreplicated => false,
        };
        let is_asked = takes_one
            && self.permits_cuts()
            && self.promises.risks.is_complete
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
                || self.election_for(scope) == Answer::RuledOut)
    }
}
