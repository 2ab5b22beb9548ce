//! Whether a log can have changed its leader. `acks=1` and `unclean.leader.election.enable` permit a loss only through that event.

use super::Context;
use super::events::Event;
use super::risks::Rows;
use crate::observations::{Effect, Fault, Replicas, Term};
use perjury_history::{Acks, Claim, FaultDomain, FaultType, KeyId};

/// By how many nanoseconds an election may be seen late, and a deposed leader may hear of it late.
pub(super) const DELAY: i64 = 10_000_000_000;

/// What a history shows of the elections in some period.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Election<'c> {
    /// It does not record leaders or faults.
    Unshown,
    /// There was none.
    Absent,
    /// This fault may have deposed a leader.
    After(&'c Fault),
    /// This leader took over.
    Of(&'c Term),
    /// Some partition, perhaps a coordinator's, got a new leader at this time.
    Elsewhere(i64),
}

/// Which elections can have led to a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    /// Its record is gone, and only one in its own rows can have taken that.
    Record,
    /// Any before its end.
    Log,
    /// It takes none, since its record may only be beyond the high watermark.
    Unreplicated,
}

impl Reach {
    /// The same, unless the record that is missing was not replicated.
    pub(crate) fn if_replicated(self, was_replicated: bool) -> Reach {
        if was_replicated { self } else { Reach::Unreplicated }
    }
}

impl Context<'_> {
    /// The leaders of a topic-partition, if the history shows them and all faults from this time on.
    fn shown_replicas(&self, key: &str, from: i64) -> Option<&Replicas> {
        let is_shown =
            self.history.claims.has(Claim::AllFaults) && !self.around.has_known_foreign_faults();
        self.around.nodes.of(key).filter(|replicas| is_shown && replicas.term_at(from).is_some())
    }

    /// What may have given a topic-partition a new or a deposed leader between two times.
    pub(crate) fn election(&self, key: &str, from: i64, to: i64) -> Election<'_> {
        let Some(replicas) = self.shown_replicas(key, from) else { return Election::Unshown };
        let deposes = |fault: &Fault| self.may_depose(fault, replicas);
        let (around, from) = (self.around, from.saturating_sub(DELAY));
        let has_changed = |[old, new]: &&[Term; 2]| {
            // A leader that is back after two epochs may have had a successor that nobody saw.
            let is_other = old.node != new.node
                || old.epoch.zip(new.epoch).is_none_or(|(old, new)| old.abs_diff(new) > 1);
            // An election does not precede the fault that caused it.
            is_other && (new.time <= to || around.last_during(to, new.time, deposes).is_none())
        };
        let successor = || {
            let terms = replicas.terms_between(from, to.saturating_add(DELAY));
            terms.array_windows().find(has_changed).map(|[_, new]| Election::Of(new))
        };
        let fault = around.last_during(from, to, deposes);
        fault.map(Election::After).or_else(successor).unwrap_or(Election::Absent)
    }

    /// Whether the history shows that a topic-partition had one undisputed leader between two rows.
    pub(crate) fn kept_its_leader(&self, key: &str, from: usize, to: usize) -> bool {
        let times = self.history.time(from).zip(self.history.time(to));
        times
            .filter(|_| self.clock_doubt.is_none())
            .is_some_and(|(from, to)| matches!(self.election(key, from, to), Election::Absent))
    }

    /// What may have cut a log on which a case in these rows rests.
    pub(crate) fn election_for(&self, id: KeyId, rows: Rows, reach: Reach) -> Election<'_> {
        let (history, around, key) = (self.history, self.around, self.key(id));
        let first =
            if reach == Reach::Record { rows.first } else { self.first_use(id).min(rows.first) };
        let to = if rows.last < history.len() { history.time(rows.last) } else { around.end };
        let times = (first < history.len()).then(|| history.time(first)).flatten().zip(to);
        let Some((from, to)) = times.filter(|_| self.clock_doubt.is_none()) else {
            return Election::Unshown;
        };
        // Transactions and committed offsets rest on the logs of their coordinators too, which may be on any broker.
        let has_coordinator = self.index.key(id).producers.has_transactions
            || (reach != Reach::Record
                && (self.promises.subscribes()
                    || self.promises.shares
                    || history.has_deliveries()
                    || !self.observed().commits.is_empty()));
        match self.election(&key, from, to) {
            Election::Absent if has_coordinator => {
                let hits_brokers =
                    |fault: &Fault| fault.effect == Effect::Opaque || fault.stops_replication();
                let changed = || around.first_change().filter(|at| *at <= to.saturating_add(DELAY));
                let fault = around.last_during(i64::MIN, to, hits_brokers).map(Election::After);
                fault.or_else(|| changed().map(Election::Elsewhere)).unwrap_or(Election::Absent)
            }
            own => own,
        }
    }

    fn may_depose(&self, fault: &Fault, replicas: &Replicas) -> bool {
        if fault.f.parse().map(FaultType::domain) == Ok(FaultDomain::Network) {
            return self.promises.config.replication_factor != Some(1);
        }
        let terms = replicas.terms_between(
            fault.start.unwrap_or(i64::MIN),
            self.around.end_of(fault).unwrap_or(i64::MAX),
        );
        let hits_leader = fault.nodes.is_empty()
            || terms.is_empty()
            || terms.iter().any(|term| fault.nodes.contains(&term.node));
        hits_leader && fault.stops_replication()
    }

    /// Why an answer about a topic-partition between two rows may be that of a deposed leader. A single replica has none.
    pub(crate) fn deposed(&self, key: &str, from: usize, to: usize) -> Option<Event> {
        let may_have_moved = || self.around.may_have_moved(self.history, from, to);
        (!self.has_one_replica(key) && may_have_moved()).then_some(Event::Failover(from, to))
    }

    /// The same, unless the history shows that there was none.
    pub(crate) fn perhaps_deposed(&self, key: &str, from: usize, to: usize) -> Option<Event> {
        let is_shown =
            self.history.time(from).is_some_and(|from| self.shown_replicas(key, from).is_some());
        let unshown = || (!is_shown && !self.has_one_replica(key)).then_some(Event::Election);
        self.deposed(key, from, to).or_else(unshown)
    }

    fn has_one_replica(&self, key: &str) -> bool {
        self.promises.config.replication_factor == Some(1)
            && self.around.next_leader(Some(key), i64::MIN).is_none()
    }

    /// Whether every in-sync replica had the record that was acknowledged in this row. Otherwise it may only be beyond the high watermark.
    pub(crate) fn was_replicated(&self, writer: usize, was_read: bool) -> bool {
        was_read
            || self.acks(writer).or(self.promises.config.acks).is_none_or(|acks| acks == Acks::All)
    }

    /// Whether some setting or request lets an election cut logs.
    pub(crate) fn permits_cuts(&self) -> bool {
        self.may_lose || self.promises.topics_differ || !self.around.unclean_elections.is_empty()
    }

    /// Whether no election can have led to a case in these rows: there was none, or the log has a hole at the offset of its record.
    pub(crate) fn is_uncut(
        &self,
        id: KeyId,
        offset: Option<i64>,
        rows: Rows,
        reach: Reach,
    ) -> bool {
        let (around, key) = (self.around, self.index.key(id));
        let takes_one = match reach {
            Reach::Record => true,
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
                && around.is_final_read_calm(self.history)
                && seen.came_by(offset)
                && (place as usize) < key.len()
                && !key.values_at(place).into_iter().any(|slot| seen.returned(slot))
        };
        is_asked
            && (offset.is_some_and(is_hole)
                || matches!(self.election_for(id, rows, reach), Election::Absent))
    }
}
