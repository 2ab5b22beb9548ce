//! What a case rests on, and which faults and elections put that at risk. Every excuse for a log that lost records asks here.

use super::layer::Logs;
use crate::brokers::exposure::{Coordinator, Exposed, Exposure, Risk, Span};
use crate::settings::risks::Rows;
use perjury_history::KeyId;

/// How far back the cases of a rule reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Since {
    /// To the first of their operations: they rest on nothing older.
    Operations,
    /// To the sends of the records at their offsets, at most to the first use of the topic-partition: positions and committed offsets
    /// outlast the records that they point to.
    FirstUse,
}

/// What an election would have to take to lead to a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// The record at its offset, in its own rows.
    Record,
    /// Anything of its log, or of a coordinator's.
    Log,
    /// None can: the log start offset has passed its record, and an election cuts off only the end of a log.
    Start,
    /// It takes none, since its record may only be beyond the high watermark.
    Unreplicated,
}

impl Reach {
    /// The same, unless the record that is missing was not replicated.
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
    /// How far back it reaches.
    pub since: Since,
    /// What an election would have to take.
    pub reach: Reach,
}

impl Scope {
    /// All that a log and its coordinators held in these rows.
    pub fn whole(id: Option<KeyId>, rows: Rows) -> Scope {
        Scope { id, rows, offset: None, since: Since::Operations, reach: Reach::Log }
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

    /// The last such event that put at risk what a case rests on in its own topic-partition.
    pub(super) fn own_exposure(
        &self,
        scope: Scope,
        risk: Risk,
        is_it: &dyn Fn(&Exposure) -> bool,
    ) -> Option<&Exposure> {
        let (id, span) = (scope.id?, self.span(scope.rows));
        let (exposed, has_markers) =
            (self.exposed(id), self.index.key(id).producers.has_transactions);
        if !self.reaches_back(scope, risk) {
            // A record also rests on its marker, and its removal on later records.
            let is_alone = scope.reach == Reach::Record && !has_markers && !self.is_removing;
            let offset = scope.offset.filter(|_| is_alone).unwrap_or(i64::MAX);
            return exposed.find(risk, span, |one| one.lowest <= offset && is_it(one));
        }
        let whole = self.whole_span(scope);
        // A marker that is lost leaves its transaction open, for any time and for any later marker to end.
        if has_markers || !exposed.is_recorded(whole.period.from) {
            return exposed.find(risk, whole, is_it);
        }
        // An earlier event counts if it can have taken a record at these offsets, or the one before them, to which a position points.
        let lowest = scope.offset.map_or(i64::MIN, |offset| offset.saturating_sub(1));
        let since_sent = |offset: i64| {
            Some(self.span(Rows { first: self.first_sent_from(id, offset)?, ..scope.rows }))
        };
        let took_one = |one: &Exposure| {
            since_sent(one.lowest.max(lowest)).is_some_and(|sent| one.lasts_into(sent))
                && is_it(one)
        };
        exposed
            .find(risk, span, is_it)
            .or_else(|| exposed.find(risk, since_sent(lowest)?, took_one))
    }

    /// The same in the other logs that it rests on: those of its coordinators, and with transactions every log, since what one
    /// partition shows of a transaction decides what the others must have.
    pub(super) fn other_exposure(
        &self,
        scope: Scope,
        risk: Risk,
        is_it: &dyn Fn(&Exposure) -> bool,
    ) -> Option<&Exposure> {
        let (span, whole) = (self.span(scope.rows), self.whole_span(scope));
        let has_markers = scope.id.is_some_and(|id| self.index.key(id).producers.has_transactions);
        let is_of_clients = scope.reach != Reach::Record;
        let is_transactional = has_markers || (is_of_clients && self.feeds_transactions(scope.id));
        let earliest = if risk == Risk::UncleanElection || scope.since == Since::FirstUse {
            whole
        } else {
            span
        };
        let of_coordinator = |coordinator: Coordinator| {
            let exposed = self.cluster.exposures.of_coordinator(coordinator);
            // The commits that a case rests on are among its operations, unless transactions made them.
            let is_plain = coordinator == Coordinator::Group && !is_transactional;
            let is_exact = is_plain && exposed.is_recorded(whole.period.from);
            exposed.find(risk, if is_exact { span } else { earliest }, is_it)
        };
        let shares = self.promises.shares || self.history.has_deliveries();
        let has_groups =
            shares || self.promises.subscribes() || !self.observed().commits.is_empty();
        let used = [
            (is_of_clients && (has_groups || scope.id.is_none())).then_some(Coordinator::Group),
            (is_of_clients && shares).then_some(Coordinator::Share),
            is_transactional.then_some(Coordinator::Transaction),
        ];
        used.into_iter().flatten().find_map(of_coordinator).or_else(|| {
            let every_log =
                (is_transactional || scope.id.is_none()).then(|| self.promises.risks.every_log());
            every_log?.find(risk, earliest, is_it)
        })
    }

    /// Whether the positions in a topic-partition, or in any, may depend on how a transaction ended.
    fn feeds_transactions(&self, id: Option<KeyId>) -> bool {
        self.promises.has_transactions
            && (id.is_none_or(|id| self.index.key(id).producers.is_read_in_transactions)
                || !self.observed().transactional.is_empty())
    }

    /// Whether an event before the rows of a case can have led to it.
    pub(super) fn reaches_back(&self, scope: Scope, risk: Risk) -> bool {
        let has_markers =
            || scope.id.is_some_and(|id| self.index.key(id).producers.has_transactions);
        match risk {
            Risk::Storage | Risk::RequestedElection => scope.since == Since::FirstUse,
            _ => scope.reach != Reach::Record && (scope.since == Since::FirstUse || has_markers()),
        }
    }
}
