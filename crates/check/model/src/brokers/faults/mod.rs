//! Which faults there were at a given time. A run of days has thousands of them.

mod fault;

pub use fault::{Effect, ElectionTime, Fault, ForeignFault, Nature, ShareFetchEffect};

use super::leaders::ELECTION_DELAY_NS;
use crate::period::Period;
use crate::points::{Among, Points, figure};
use perjury_history::note::{Election, FaultNote};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

/// The axes of a fault. One without a start has always been, and one without an end goes on for ever.
const START: usize = 0;
const END: usize = 1;
const PLACE: usize = 2;

/// How far from a moment a fault may begin and still be named beside it.
const NEAR_NS: u64 = 60_000_000_000;

/// The faults of a history.
#[derive(Debug, Default)]
pub struct Faults {
    /// In the order of their beginning.
    pub(super) all: Vec<Fault>,
    /// The position of each by its id.
    places: BTreeMap<u64, usize>,
    /// The positions by time; empty until the whole history is read.
    by_time: Points<usize, 3>,
    /// The positions of the faults that held requests back, and delivered them when they were healed.
    delaying: Vec<usize>,
    pub(super) foreign: Vec<ForeignFault>,
    /// When another tool's nemesis was active.
    foreign_period: Option<Period>,
    /// When another tool's nemesis wrote rows of unknown names.
    opaque_period: Option<Period>,
    first_opaque: Option<usize>,
    /// Whether a rule has let something pass that only a fault of an unknown name explains.
    rests_on_opaque: AtomicBool,
}

/// A fault, and how long after its beginning something happened. That is negative if the fault began later.
#[derive(Debug, Clone, Copy)]
pub struct Nearby<'f> {
    /// The fault.
    pub fault: &'f Fault,
    /// In nanoseconds.
    pub after: i64,
}

impl Faults {
    /// Applies a step of a fault, and returns the fault.
    pub(crate) fn see(
        &mut self,
        row: usize,
        time: Option<i64>,
        note: FaultNote,
        nature: Nature,
        leading: &BTreeMap<String, i32>,
    ) -> &Fault {
        let at = *self.places.entry(note.fault).or_insert_with(|| {
            self.all.push(Fault::beginning(&note, nature, row, time));
            self.all.len() - 1
        });
        if self.all[at].nature.effect == Effect::Opaque {
            self.first_opaque.get_or_insert(row);
        }
        self.all[at].apply(note, row, time, leading);
        &self.all[at]
    }

    /// Applies a row of another tool's nemesis. Its fault lasts until a row undoes it.
    pub(crate) fn see_foreign(&mut self, fault: ForeignFault) {
        let to = fault.time.filter(|_| fault.effect == Effect::Heals).unwrap_or(i64::MAX);
        let period = if fault.effect == Effect::Opaque {
            self.first_opaque.get_or_insert(fault.row);
            &mut self.opaque_period
        } else {
            &mut self.foreign_period
        };
        let from = period.map_or(fault.time.unwrap_or(i64::MIN), |period| period.from);
        *period = Some(Period { from, to });
        self.foreign.push(fault);
    }

    pub(crate) fn see_election(&mut self, election: &Election) {
        let Some(&at) = election.fault.and_then(|id| self.places.get(&id)) else { return };
        let time = |ns: Option<u64>| ns.and_then(|ns| i64::try_from(ns).ok());
        let times = time(election.fault_ns).zip(time(election.elected_ns));
        let own =
            ElectionTime { ms: election.ms, period: times.map(|(from, to)| Period { from, to }) };
        self.all[at].election = self.all[at].election.max(Some(own));
    }

    pub(crate) fn finish(&mut self, may_hold_replica: impl Fn(i32) -> bool) {
        for fault in &mut self.all {
            let misses_replicas = !fault.is_aimed_at_role()
                && !fault.nodes.is_empty()
                && !fault.nodes.iter().any(|node| may_hold_replica(*node));
            fault.is_harmless = misses_replicas || fault.hits_only_descriptions();
        }
        let point = |(at, fault): (usize, &Fault)| {
            let Period { from, to } = fault.period();
            ([from, to, figure(at)], at)
        };
        self.by_time = self.all.iter().enumerate().map(point).collect();
        let delays = |at: &usize| {
            self.all[*at].witnessed && self.all[*at].cost().is_some_and(|cost| cost.delays_requests)
        };
        self.delaying = (0..self.all.len()).filter(delays).collect();
    }

    pub(crate) fn foreign(&self) -> &[ForeignFault] {
        &self.foreign
    }

    pub(crate) fn foreign_period(&self) -> Option<Period> {
        self.foreign_period
    }

    fn overlapping(&self, from: i64, to: i64) -> Among<'_, usize, 3> {
        self.by_time.all().at_most(START, to).at_least(END, from)
    }

    /// All faults in the order of their beginning, for a report's timeline and its figures about each fault. An excuse or a cause asks
    /// a question instead, which `cargo xtask tidy` enforces.
    #[must_use]
    pub fn timeline(&self) -> &[Fault] {
        &self.all
    }

    /// The fault with this number in the plan.
    #[must_use]
    pub fn with_id(&self, id: u64) -> Option<&Fault> {
        Some(&self.all[*self.places.get(&id)?])
    }

    /// The fault that began in this row.
    #[must_use]
    pub fn begun_in(&self, row: usize) -> Option<&Fault> {
        self.all.binary_search_by_key(&row, |fault| fault.row).ok().map(|at| &self.all[at])
    }

    /// The first fault that began after this row.
    #[must_use]
    pub fn next_after(&self, row: usize) -> Option<&Fault> {
        self.all.get(self.all.partition_point(|fault| fault.row <= row))
    }

    /// When the last of the faults that had begun by this time was healed, if there were any and all were. Harmless faults do not count.
    #[must_use]
    pub fn all_healed(&self, begun_by: i64) -> Option<i64> {
        let counts = |fault: &&Fault| !fault.is_harmless && fault.period().from <= begun_by;
        let mut faults = self.all.iter().filter(counts);
        faults.try_fold(None, |last, fault| Some(last.max(Some(fault.healed?))))?
    }

    /// The faults that put the cluster to a test while clients worked in this period: they took effect, and were not harmless.
    pub fn tests(&self, clients: Period) -> impl Iterator<Item = &Fault> + Clone {
        let is_test = move |fault: &&Fault| {
            fault.witnessed && !fault.is_harmless && fault.period().overlaps(clients)
        };
        self.all.iter().filter(is_test)
    }

    /// Whether some fault was never healed.
    #[must_use]
    pub fn has_unhealed(&self) -> bool {
        self.all.iter().any(|fault| fault.healed_in.is_none())
    }

    /// Whether a fault that damaged files, which its healing does not undo, had begun by this row.
    #[must_use]
    pub fn has_left_damage(&self, by: usize) -> bool {
        self.all.iter().any(|one| one.nature.leaves_damage && !one.is_harmless && one.row <= by)
    }

    /// The faults that kept requests of this API from the brokers, and delivered them when they were healed.
    pub fn delaying(&self, api: &str) -> impl DoubleEndedIterator<Item = &Fault> {
        self.delaying.iter().map(|at| &self.all[*at]).filter(move |fault| fault.hits_api(api))
    }

    /// The faults that can cost the members of a share group a response or a session.
    pub fn disrupting_share_fetches(&self) -> impl Iterator<Item = (&Fault, ShareFetchEffect)> {
        self.all.iter().filter_map(|fault| Some((fault, fault.effect_on_share_fetches()?)))
    }

    /// The faults that began between two times and were seen to take effect. Harmless ones do not count.
    pub fn injected_between(&self, from: i64, to: i64) -> impl DoubleEndedIterator<Item = &Fault> {
        let is_between = move |start: i64| (from..=to).contains(&start);
        self.all.iter().filter(move |fault| {
            fault.witnessed && !fault.is_harmless && fault.start.is_some_and(is_between)
        })
    }

    /// The last such fault that was in progress at some time between these two. Harmless ones do not count.
    pub fn last_during(
        &self,
        from: i64,
        to: i64,
        is_it: impl Fn(&Fault) -> bool,
    ) -> Option<&Fault> {
        let counts = |one: &Fault| one.start.is_some() && !one.is_harmless && is_it(one);
        self.overlapping(from, to)
            .greatest_that(PLACE, |at| counts(&self.all[*at]))
            .map(|at| &self.all[*at])
    }

    /// Whether a fault reached a broker's process, disk or links to other brokers at any moment from one time to another.
    #[must_use]
    pub fn disturbed(&self, node: i32, from: i64, to: i64) -> bool {
        let reaches = |fault: &Fault| fault.nodes.contains(&node) && fault.nature.impact.is_some();
        self.last_during(from, to, reaches).is_some()
    }

    /// The first row of a fault of an unknown name.
    #[must_use]
    pub fn first_opaque(&self) -> Option<usize> {
        self.first_opaque
    }

    /// Whether another tool's nemesis, whose rows need not say when a fault ends, may have disturbed the cluster.
    #[must_use]
    pub fn may_have_foreign(&self) -> bool {
        self.foreign_period.is_some() || (self.opaque_period.is_some() && self.rest_on_opaque())
    }

    /// Whether a fault of an unknown name was near enough to a period to have deposed a leader.
    pub(crate) fn may_have_opaque(&self, Period { from, to }: Period) -> bool {
        let near = Period {
            from: from.saturating_sub(ELECTION_DELAY_NS),
            to: to.saturating_add(ELECTION_DELAY_NS),
        };
        self.opaque_period.is_some_and(|period| near.overlaps(period)) && self.rest_on_opaque()
    }

    /// Whether a fault with this effect may have stopped its brokers.
    pub(super) fn may_take_down(&self, effect: Effect) -> bool {
        matches!(effect, Effect::TakesDown | Effect::TakesData)
            || (effect == Effect::Opaque && self.rest_on_opaque())
    }

    /// A fault of an unknown name may have done anything to leaders, so nobody is accused; but the verdict cannot be valid then.
    fn rest_on_opaque(&self) -> bool {
        self.rests_on_opaque.store(true, Ordering::Relaxed);
        true
    }

    /// Whether an answer so far has rested on a fault of an unknown name.
    #[must_use]
    pub fn has_rested_on_opaque(&self) -> bool {
        self.rests_on_opaque.load(Ordering::Relaxed)
    }

    /// The fault that was in progress at this time, or else the nearest one. Faults that begin after `until` are left out.
    #[must_use]
    pub fn around(&self, time: i64, until: i64) -> Option<Nearby<'_>> {
        let in_progress = || self.overlapping(time, time.min(until));
        self.nearest(time, in_progress, |_| true).or_else(|| self.near(time, until))
    }

    /// The fault whose beginning is nearest to this time, witnessed ones first. An acknowledgement is endangered by the
    /// fault that follows it at once, not by the one during which it was given. Faults that begin after `until` are left out.
    #[must_use]
    pub fn beginning_near(&self, time: i64, until: i64) -> Option<Nearby<'_>> {
        let begun = || self.overlapping(i64::MIN, until);
        self.nearest(time, begun, |fault| fault.witnessed).or_else(|| self.near(time, until))
    }

    /// The fault that began nearest to this time and by `until`, unless that is far.
    fn near(&self, time: i64, until: i64) -> Option<Nearby<'_>> {
        let nearest = self.nearest(time, || self.overlapping(i64::MIN, until), |_| true);
        nearest.filter(|one| one.after.unsigned_abs() <= NEAR_NS)
    }

    /// Of such faults, the first that began nearest to this time.
    fn nearest<'a>(
        &'a self,
        time: i64,
        among: impl Fn() -> Among<'a, usize, 3>,
        is_it: impl Fn(&Fault) -> bool,
    ) -> Option<Nearby<'a>> {
        let is_it = |at: &usize| self.all[*at].start.is_some() && is_it(&self.all[*at]);
        let before = among().at_most(START, time).greatest_that(START, is_it);
        let after = among().above(START, time).least_that(START, is_it);
        let firsts = before.into_iter().chain(after).filter_map(|at| {
            let start = self.all[*at].start?;
            let first = among().exactly(START, start).least_that(PLACE, is_it)?;
            Some(Nearby { fault: &self.all[*first], after: time.saturating_sub(start) })
        });
        firsts.min_by_key(|one| (one.after.unsigned_abs(), one.fault.row))
    }
}
