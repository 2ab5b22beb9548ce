//! What one event put at risk in one partition, and how to find such events.

use crate::answer::Answer;
use crate::brokers::leaders::{ELECTION_DELAY_NS, Failover};
use crate::period::Period;
use crate::points::{Points, figure};

/// The axes by which exposures are found.
const FIRST_ROW: usize = 0;
const LAST_ROW: usize = 1;
const FROM: usize = 2;
const TO: usize = 3;

/// What an event can cost a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// What only its leader knew: records that were not replicated, and its state in memory. A deposed leader may still answer.
    Leader,
    /// Committed records, if the settings allow it: the new leader was not seen to be in sync.
    UncleanElection,
    /// Committed records, whatever the settings are: somebody asked for an unclean election.
    RequestedElection,
    /// Records that a replica had stored.
    Storage,
    /// A new log start offset, which a broker had not yet written to disk.
    LogStart,
    /// The age of records, by which retention deletes them.
    Clock,
    /// Its availability: a replica did not work.
    Availability,
}

const RISKS: usize = Risk::Availability as usize + 1;

/// A part of a history, by rows and by times, all included. Histories need not have times, and elections are seen in later rows than
/// they happen, so an exposure may be bounded by either.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span {
    /// The first row.
    pub first: usize,
    /// The last row.
    pub last: usize,
    /// The times.
    pub period: Period,
}

impl From<Period> for Span {
    fn from(period: Period) -> Span {
        Span { first: 0, last: usize::MAX, period }
    }
}

/// How many of a partition's replicas lack what a fault destroyed; `usize::MAX` for all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lacking {
    /// The replicas that lost data at that time, or had not recovered from an earlier loss.
    pub lost: usize,
    /// The replicas that lost data, and those that another fault may have kept out of sync.
    pub lost_or_behind: usize,
}

/// What one event put at risk in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Exposure {
    /// The kind of damage.
    pub risk: Risk,
    /// The fault or the election.
    pub event: Failover,
    /// No damage shows before its beginning, and nothing that was sent or asked after its end is at risk.
    pub span: Span,
    /// Nor is anything that was sent before this time.
    pub oldest: i64,
    /// Nor is any record below this offset.
    pub lowest: i64,
    /// Nor is an answer in this leader epoch, or in a later one.
    pub epoch: Option<i32>,
    /// When the election was seen, if there was one.
    pub elected: Option<i64>,
    /// Whether it is about a broker that leads the partition. Otherwise only consumers that read from followers meet the damage.
    pub reaches_leader: bool,
    /// The replicas that lack data.
    pub lacking: Lacking,
    /// Whether it is the restart of a leader that no other broker can have replaced unseen.
    pub(super) is_restart: bool,
    /// When the event itself was over.
    pub(super) ended: i64,
}

impl Exposure {
    /// The exposure of all offsets and epochs in a span.
    pub(super) fn new(risk: Risk, event: Failover, span: impl Into<Span>) -> Exposure {
        let span = span.into();
        Exposure {
            risk,
            event,
            span,
            oldest: i64::MIN,
            lowest: i64::MIN,
            epoch: None,
            elected: None,
            reaches_leader: true,
            lacking: Lacking::default(),
            is_restart: false,
            ended: span.period.to,
        }
    }

    /// Whether it reaches what was sent at the beginning of this span.
    #[must_use]
    pub fn lasts_into(&self, span: Span) -> bool {
        span.first <= self.span.last && span.period.from <= self.span.period.to
    }
}

/// The exposures of one partition, or of several together.
#[derive(Debug, Default)]
pub struct Exposed {
    by_risk: [Points<Exposure, 4>; RISKS],
    /// From when on the history shows every failover.
    pub(super) recorded_from: Option<i64>,
    /// Whether it also shows the in-sync replicas.
    pub(super) has_replicas: bool,
}

impl FromIterator<Exposure> for Exposed {
    fn from_iter<I: IntoIterator<Item = Exposure>>(all: I) -> Exposed {
        let mut all = Vec::from_iter(all);
        all.sort_unstable();
        all.dedup();
        let point = |one: &Exposure| {
            let Span { first, last, period } = one.span;
            ([figure(first), figure(last), period.from, period.to], *one)
        };
        let mut exposed = Exposed::default();
        for same in all.chunk_by(|a, b| a.risk == b.risk) {
            exposed.by_risk[same[0].risk as usize] = same.iter().map(point).collect();
        }
        exposed
    }
}

impl Exposed {
    /// All of one kind, in no particular order.
    pub fn all(&self, risk: Risk) -> impl Iterator<Item = &Exposure> {
        self.by_risk[risk as usize].iter()
    }

    pub(super) fn every(&self) -> impl Iterator<Item = &Exposure> {
        self.by_risk.iter().flat_map(Points::iter)
    }

    /// The last such event that can have damaged what was sent at the beginning of a span, by its end.
    pub fn find(
        &self,
        risk: Risk,
        span: impl Into<Span>,
        is_it: impl Fn(&Exposure) -> bool,
    ) -> Option<&Exposure> {
        let Span { first, last, period } = span.into();
        let all = self.by_risk[risk as usize].all();
        let in_rows = all.at_most(FIRST_ROW, last).at_least(LAST_ROW, first);
        let in_time = in_rows.at_most(FROM, period.to).at_least(TO, period.from);
        // The events that destroy data are bounded by rows, and all others by times.
        let order = if risk == Risk::Storage { FIRST_ROW } else { FROM };
        in_time.greatest_that(order, |one| one.oldest <= period.from && is_it(one))
    }

    /// The last such event in a period, or so shortly before it that brokers and clients may not have dealt with it yet.
    pub fn recent(
        &self,
        risk: Risk,
        period: Period,
        is_it: impl Fn(&Exposure) -> bool,
    ) -> Option<&Exposure> {
        let from = period.from.saturating_sub(ELECTION_DELAY_NS);
        self.find(risk, Period { from, ..period }, |one| one.ended >= from && is_it(one))
    }

    /// Whether the partition can have had more than one leader in a period: one after the other or, as far as they knew, at once.
    #[must_use]
    pub fn failover(&self, period: Period) -> Answer<Failover> {
        match self.find(Risk::Leader, period, |_| true) {
            Some(one) => Answer::Shown(one.event),
            None if self.is_recorded(period.from) => Answer::RuledOut,
            None => Answer::NotRecorded,
        }
    }

    /// The event after which a deposed or restarted leader can have answered a request, with this leader epoch if the answer has one,
    /// and without what was `sent` at some time.
    #[must_use]
    pub fn former_leader(
        &self,
        sent: i64,
        request: Period,
        epoch: Option<i64>,
    ) -> Option<Failover> {
        let older = |one: &Exposure| one.epoch.zip(epoch).map(|(new, own)| own < new.into());
        let running = self.find(Risk::Leader, request, |one| older(one) != Some(false));
        // An older epoch shows by itself that the leader before was still at work.
        let shown = || self.recent(Risk::Leader, request, |one| older(one) == Some(true));
        // A leader that has restarted may not know yet how much it had committed before.
        let restarted =
            || self.recent(Risk::Leader, request, |one| one.is_restart && sent <= one.ended);
        Some(running.or_else(shown).or_else(restarted)?.event)
    }

    /// Whether the history would show every failover from this time on.
    #[must_use]
    pub fn is_recorded(&self, from: i64) -> bool {
        self.recorded_from.is_some_and(|recorded| recorded <= from)
    }

    /// Whether it also shows which replicas were in sync.
    #[must_use]
    pub fn records_replicas(&self, from: i64) -> bool {
        self.has_replicas && self.is_recorded(from)
    }
}
