//! What a case rests on, and which faults and elections put that at risk. Every excuse for a log that lost records asks here.

use super::layer::Logs;
use crate::brokers::exposure::{Coordinator, Exposed, Exposure, Risk, Span};
use crate::settings::risks::Rows;
use perjury_history::KeyId;

/// The logs that the cases of a rule rest on, besides those that decide their transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    /// The log of their topic-partition, from the first of their operations on.
    Operations,
    /// That log, from the sends of the records at their offsets on.
    Log,
    /// That log and, if consumers subscribe, the log of their coordinator. A position outlasts the record that it points to.
    Position,
    /// That log, and the log of their group's coordinator.
    Group,
}

/// What an election would have to take to lead to a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// The record at its offset, in its own rows.
    Record,
    /// Anything of the logs that its rule rests on.
    Log,
    /// A commit. All of its group's commits are recorded, so its topic-partition has no part in it.
    Commit,
    /// None can: the log start offset has passed its record, and an election cuts off only the end of a log.
    Start,
    /// It takes none, since its record may only be beyond the high watermark.
    Unreplicated,
}

impl Reach {
    /// This reach, unless the record that is missing was not replicated.
    pub fn if_replicated(self, was_replicated: bool) -> Reach {
        if was_replicated { self } else { Reach::Unreplicated }
    }
}

/// The part of a history that a case rests on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope {
    /// Its topic-partition; `None` for any.
    pub id: Option<KeyId>,
    /// The rows in which it came about.
    pub rows: Rows,
    /// The lowest offset that it is about.
    pub offset: Option<i64>,
    /// The logs that its rule rests on.
    pub basis: Basis,
    /// What an election would have to take.
    pub reach: Reach,
}

impl Scope {
    /// All that a log and its coordinators held in these rows.
    pub fn whole(id: Option<KeyId>, rows: Rows) -> Scope {
        Scope { id, rows, offset: None, basis: Basis::Operations, reach: Reach::Log }
    }

    /// The offset of the record before those that it is about.
    fn lowest(self) -> i64 {
        self.offset.map_or(i64::MIN, |offset| offset.saturating_sub(1))
    }
}

impl Logs<'_> {
    /// The rows of a case from the first use of its topic-partition on.
    pub(super) fn whole_span(&self, Scope { id, rows, .. }: Scope) -> Span {
        self.span(Rows { first: id.map_or(0, |id| self.first_use(id)).min(rows.first), ..rows })
    }

    pub(super) fn exposed(&self, id: KeyId) -> &Exposed {
        self.cluster.exposures.of(&self.key(id))
    }

    /// The rows of a case from the first send of a record at this offset or beyond it, if there was one.
    fn since_sent(&self, scope: Scope, offset: i64) -> Option<Span> {
        let first = self.first_sent_from(scope.id?, offset)?.min(scope.rows.first);
        Some(self.span(Rows { first, ..scope.rows }))
    }

    /// The rows in which an event of this kind can have led to a case. An event before its operations counts if it can have taken a
    /// record at its offsets, or the one before them, to which a position points.
    fn earliest(&self, scope: Scope, risk: Risk) -> Span {
        let (own, whole) = (self.span(scope.rows), self.whole_span(scope));
        if !self.reaches_back(scope, risk) {
            return own;
        }
        match scope.id.is_some_and(|id| self.exposed(id).is_recorded(whole.period.from)) {
            true => self.since_sent(scope, scope.lowest()).unwrap_or(own),
            false => whole,
        }
    }

    /// The last such event that put at risk what a case rests on in its own topic-partition.
    pub(super) fn own_exposure(
        &self,
        scope: Scope,
        risk: Risk,
        is_it: &dyn Fn(&Exposure) -> bool,
    ) -> Option<&Exposure> {
        let exposed = self.exposed(scope.id.filter(|_| scope.reach != Reach::Commit)?);
        let (own, earliest) = (self.span(scope.rows), || self.earliest(scope, risk));
        // A record also rests on its marker, which is further on in the log.
        if self.has_markers(scope) {
            return exposed.find(risk, earliest(), is_it);
        }
        if !self.reaches_back(scope, risk) {
            // The removal of a record rests on later records.
            let is_alone = scope.reach == Reach::Record && !self.is_removing;
            let offset = scope.offset.filter(|_| is_alone).unwrap_or(i64::MAX);
            return exposed.find(risk, own, |one| one.lowest <= offset && is_it(one));
        }
        let is_recorded = exposed.is_recorded(self.whole_span(scope).period.from);
        let took_one = |one: &Exposure| {
            let sent = self.since_sent(scope, one.lowest.max(scope.lowest()));
            (!is_recorded || sent.is_some_and(|sent| one.lasts_into(sent))) && is_it(one)
        };
        exposed.find(risk, own, is_it).or_else(|| exposed.find(risk, earliest(), took_one))
    }

    /// The last such event in the other logs that a case rests on: those of its coordinators, and with transactions every log, since
    /// what one partition shows of a transaction decides what the others must have.
    pub(super) fn other_exposure(
        &self,
        scope: Scope,
        risk: Risk,
        is_it: &dyn Fn(&Exposure) -> bool,
    ) -> Option<&Exposure> {
        let shares = self.promises.shares || self.history.has_deliveries();
        let (is_anywhere, has_members) = (scope.id.is_none(), shares || self.promises.subscribes());
        let uses_group = match scope.basis {
            _ if is_anywhere => true,
            _ if scope.reach == Reach::Record => false,
            Basis::Operations | Basis::Log => false,
            Basis::Position => has_members,
            Basis::Group => has_members || !self.observed().commits.is_empty(),
        };
        let is_transactional = match scope.reach {
            Reach::Commit => !self.observed().transactional.is_empty(),
            _ => self.has_markers(scope) || self.rests_on_transactions(scope),
        };
        let earliest = self.earliest(scope, risk);
        let of_coordinator = |coordinator: Coordinator| {
            let exposed = self.cluster.exposures.of_coordinator(coordinator);
            let span = match coordinator {
                _ if !exposed.is_recorded(earliest.period.from)
                    && risk == Risk::UncleanElection =>
                {
                    self.whole_span(scope)
                }
                // The commits that a case rests on are among its operations, unless transactions made them.
                Coordinator::Group
                    if !is_transactional && exposed.is_recorded(earliest.period.from) =>
                {
                    self.span(scope.rows)
                }
                _ => earliest,
            };
            exposed.find(risk, span, is_it)
        };
        let used = [
            uses_group.then_some(Coordinator::Group),
            (uses_group && shares).then_some(Coordinator::Share),
            is_transactional.then_some(Coordinator::Transaction),
        ];
        let asks_all = is_anywhere || (is_transactional && !self.is_confirmed(scope));
        let of_any =
            || asks_all.then(|| self.promises.risks.every_log())?.find(risk, earliest, is_it);
        used.into_iter().flatten().find_map(of_coordinator).or_else(of_any)
    }

    fn has_markers(&self, scope: Scope) -> bool {
        scope.id.is_some_and(|id| self.index.key(id).producers.has_transactions)
    }

    /// Whether a case is about positions that may depend on how a transaction ended.
    fn rests_on_transactions(&self, Scope { id, basis, reach, .. }: Scope) -> bool {
        let feeds = |id: KeyId| {
            let is_read = self.index.key(id).producers.is_read_in_transactions;
            basis >= Basis::Position && (is_read || !self.observed().transactional.is_empty())
        };
        self.promises.has_transactions && reach != Reach::Record && id.is_none_or(feeds)
    }

    /// Whether a case is about a record whose commit was acknowledged, so that no other partition decides what became of it.
    fn is_confirmed(&self, scope: Scope) -> bool {
        let Scope { id: Some(id), offset: Some(offset), reach: Reach::Record, .. } = scope else {
            return false;
        };
        let key = self.index.key(id);
        let place = key.index_from(offset);
        (place as usize) < key.len()
            && key.offset_at(place) == offset
            && key.values_at(place).into_iter().all(|slot| key.was_always_acknowledged(slot))
    }

    /// Whether an event before the rows of a case can have led to it.
    pub(super) fn reaches_back(&self, scope: Scope, risk: Risk) -> bool {
        let is_older = scope.basis != Basis::Operations;
        match risk {
            Risk::Storage | Risk::RequestedElection => is_older,
            // A marker that is lost leaves its transaction open, for any time and for any later marker to end.
            _ => scope.reach != Reach::Record && (is_older || self.has_markers(scope)),
        }
    }
}
