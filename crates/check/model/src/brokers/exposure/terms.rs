//! Who can have led one partition, and until when, from rows that come late and may miss a leader.

use crate::brokers::faults::Fault;
use crate::brokers::leaders::{
    ELECTION_DELAY_NS, Election, Failover, Impact, Leadership, ObservedPartition,
};
use crate::period::Period;
use crate::points::{Among, Points, figure};
use std::collections::BTreeMap;

/// The axes by which faults are found.
const START: usize = 0;
const END: usize = 1;
const ROW: usize = 2;

/// The faults that reach brokers.
#[derive(Debug, Default)]
pub(super) struct BrokerFaults(Points<Fault, 3>);

impl FromIterator<Fault> for BrokerFaults {
    fn from_iter<I: IntoIterator<Item = Fault>>(all: I) -> Self {
        let point = |one: Fault| ([one.period().from, one.period().to, figure(one.row)], one);
        BrokerFaults(all.into_iter().map(point).collect())
    }
}

impl BrokerFaults {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Fault> {
        self.0.iter()
    }

    /// The faults that lasted into this time, or ended so shortly before it that their effect may be seen only then.
    fn leading_to(&self, from: i64, to: i64) -> Among<'_, Fault, 3> {
        self.0.all().at_most(START, to).at_least(END, from.saturating_sub(ELECTION_DELAY_NS))
    }
}

/// One change of the leader.
#[derive(Debug, Clone, Copy)]
pub(super) struct Handover {
    /// The last fault that can have caused it, or else the row that shows it.
    pub(super) event: Failover,
    /// When it was seen.
    pub(super) seen: Option<i64>,
    /// From when the new leader can have led, until when the old one can have believed that it did.
    pub(super) period: Period,
    /// When the election and the faults that caused it were over.
    pub(super) ended: i64,
    /// The new leader epoch.
    pub(super) epoch: Option<i32>,
    /// The new leader has the records below this offset.
    pub(super) lowest: i64,
    /// Whether the new leader was seen to be in sync.
    pub(super) is_clean: bool,
}

/// The time in which one broker led, whatever its epochs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Term {
    /// `None` for any replica: epochs are missing, or the history ends before the next leader is seen.
    pub(super) node: Option<i32>,
    /// When it was first seen.
    pub(super) seen: i64,
    /// How it began, if that was seen.
    pub(super) began: Option<Handover>,
    /// How it ended, unless it is the last.
    pub(super) ended: Option<Handover>,
}

impl Term {
    pub(super) fn period(&self) -> Period {
        Period {
            from: self.began.map_or(self.seen, |one| one.period.from),
            to: self.ended.map_or(i64::MAX, |one| one.period.to),
        }
    }

    pub(super) fn is_hit_by(&self, fault: &Fault) -> bool {
        self.node.is_none_or(|node| fault.hits(node))
    }

    /// Whether a fault killed its broker, and another one had taken over before that was started again.
    pub(super) fn was_ended_by(&self, fault: &Fault) -> bool {
        let next = self.ended.and_then(|one| one.seen);
        self.node.zip(next).is_some_and(|(node, next)| fault.keeps_dead(node, next))
    }
}

/// The leaders and replicas of one partition over time.
pub(super) struct Terms<'o> {
    observed: &'o ObservedPartition,
    faults: &'o BrokerFaults,
    /// Ascending. Empty if nobody watched the leaders.
    all: Vec<Term>,
    pub(super) handovers: Vec<Handover>,
    /// When each broker was seen to return to the in-sync replicas, ascending.
    returns: BTreeMap<i32, Vec<i64>>,
    /// Whether every leader has an epoch, so that an election which nobody saw would show in the next one.
    pub(super) has_epochs: bool,
}

impl<'o> Terms<'o> {
    pub(super) fn new(observed: &'o ObservedPartition, faults: &'o BrokerFaults) -> Self {
        let mut returns = BTreeMap::<i32, Vec<i64>>::new();
        for [old, new] in observed.in_sync.array_windows() {
            let back = new.nodes.iter().filter(|node| !old.nodes.contains(node));
            back.for_each(|node| returns.entry(*node).or_default().push(new.time));
        }
        let has_epochs = observed.leaders.iter().all(|leader| leader.epoch.is_some());
        let mut terms =
            Terms { observed, faults, all: Vec::new(), handovers: Vec::new(), returns, has_epochs };
        terms.follow_leaders();
        let others = Vec::from_iter(observed.elections.iter().map(|one| terms.handover(one, None)));
        terms.handovers.extend(others);
        terms
    }

    /// The terms from the one that was current at this time on; `None` if that is not known.
    pub(super) fn since(&self, time: i64) -> Option<&[Term]> {
        let current = self.all.partition_point(|term| term.seen <= time).checked_sub(1)?;
        Some(&self.all[current..])
    }

    /// When a broker was next seen to return to the in-sync replicas. It has fetched all that the leader has by then.
    pub(super) fn caught_up(&self, node: i32, after: i64) -> Option<i64> {
        let returns = self.returns.get(&node)?;
        returns.get(returns.partition_point(|time| *time <= after)).copied()
    }

    pub(super) fn has_in_sync(&self) -> bool {
        !self.observed.in_sync.is_empty()
    }

    /// Whether a fault hit a broker that can have held a replica.
    pub(super) fn hits_replica(&self, fault: &Fault) -> bool {
        self.observed.replicas.as_ref().is_none_or(|all| all.iter().any(|node| fault.hits(*node)))
    }

    /// Whether a fault can get a leader deposed that it does not hit, as a network partition does that cuts off the controller.
    pub(super) fn reaches_others(&self, fault: &Fault) -> bool {
        fault.nature.impact == Some(Impact::AnyBroker)
            && !(fault.is_harmless && self.observed.replicas.is_some())
    }

    fn may_depose(&self, fault: &Fault, leader: Option<i32>) -> bool {
        leader.map_or_else(|| self.hits_replica(fault), |node| fault.hits(node))
            || self.reaches_others(fault)
    }

    fn follow_leaders(&mut self) {
        let ObservedPartition { leaders, is_watched, has_all_faults, .. } = self.observed;
        let term = |node, seen, began| Term { node, seen, began, ended: None };
        self.all.extend(leaders.first().map(|first| term(Some(first.node), first.time, None)));
        let takes_data =
            self.faults.iter().filter(|one| one.takes_data() && self.hits_replica(one));
        let first_loss = takes_data.map(|one| one.period().from).min();
        // The lowest offset at which the logs of replicas may have diverged so far.
        let mut diverged = i64::MAX;
        for [old, new] in leaders.array_windows() {
            let is_next = old.epoch.zip(new.epoch).is_some_and(|(old, new)| old.abs_diff(new) <= 1);
            // A leader gets the next epoch when its replicas change, but also when it restarts without a recorded fault.
            if old.node == new.node && is_next && *has_all_faults {
                continue;
            }
            let is_direct = *is_watched && (is_next || !self.has_epochs);
            let election = Election { time: Some(new.time), row: new.row, leader: Some(new.node) };
            let mut own = self.handover(&election, is_direct.then_some(old));
            // An election does not precede the one before it, even if a fault had hit the old leader before it led.
            let previous = self.handovers.last().map_or(i64::MIN, |last| last.period.from);
            own.period.from = own.period.from.max(previous);
            own.epoch = new.epoch.filter(|_| *is_watched && old.epoch < new.epoch);
            own.is_clean = is_direct && is_next && self.was_in_sync(new, own.period.from);
            let has_lost_data = first_loss.is_some_and(|began| began <= new.time);
            let start = new.start.filter(|_| is_direct && is_next).unwrap_or(i64::MIN);
            diverged = if has_lost_data { i64::MIN } else { diverged.min(start) };
            // Until it has truncated its log, a replica has other records than the leader at offsets below its own end.
            let settled = self.handovers.last().map(|last| last.period.to);
            let has_truncated = settled
                .is_none_or(|settled| settled.saturating_add(ELECTION_DELAY_NS) < own.period.from);
            own.lowest = if own.is_clean && has_truncated { start } else { diverged };
            self.all.last_mut().into_iter().for_each(|last| last.ended = Some(own));
            if !is_next {
                self.all.push(Term { ended: Some(own), ..term(None, new.time, Some(own)) });
            }
            self.all.push(term(Some(new.node), new.time, Some(own)));
            self.handovers.push(own);
        }
        if let Some(last) = self.all.last().copied() {
            let lasting = self.faults.leading_to(i64::MAX, i64::MAX);
            let fault = lasting.least_that(START, |one| self.may_depose(one, last.node));
            let seen = fault.map(|one| one.period().from.max(last.seen));
            self.all.extend(seen.map(|seen| term(None, seen, None)));
        }
        if !is_watched {
            self.all.clear();
        }
    }

    /// What an election says by itself. `old` is the leader before it, if no other can have come between.
    fn handover(&self, election: &Election, old: Option<&Leadership>) -> Handover {
        let mut own = Handover {
            event: Failover::Election { row: election.row, leader: election.leader },
            seen: election.time,
            period: Period::ALWAYS,
            ended: i64::MAX,
            epoch: None,
            lowest: i64::MIN,
            is_clean: false,
        };
        let Some(seen) = election.time else { return own };
        let faults = self.faults.leading_to(seen, seen);
        let is_cause = |fault: &Fault| self.may_depose(fault, old.map(|old| old.node));
        if let Some(last) = faults.greatest_that(ROW, is_cause) {
            own.event = Failover::Fault { row: last.row };
        }
        // An election does not precede the fault that caused it, and while a fault lasts the recorder may not see it.
        let first = faults.least_that(START, is_cause).map(|fault| fault.period().from);
        let from = first.unwrap_or(seen.saturating_sub(ELECTION_DELAY_NS));
        let healed = faults.greatest_that(END, is_cause).map(|fault| fault.period().to);
        let ended = healed.map_or(seen, |healed| healed.max(seen));
        let is_dead = |old: &Leadership| faults.any(|fault| fault.keeps_dead(old.node, seen));
        let gone =
            old.and_then(|old| if is_dead(old) { Some(seen) } else { self.resigned(old, from) });
        let to = ended.saturating_add(ELECTION_DELAY_NS).min(gone.unwrap_or(i64::MAX)).max(seen);
        Handover { period: Period { from, to }, ended: ended.min(to), ..own }
    }

    /// By when a leader had heard that it was deposed: it logged that it follows, or it was in sync with another leader. It still
    /// led at the time `leading`.
    fn resigned(&self, old: &Leadership, leading: i64) -> Option<i64> {
        let logged = self.observed.follows.get(&old.node).and_then(|all| {
            let later = &all[all.partition_point(|(time, _)| *time < old.time)..];
            let is_newer = |epoch: i32| old.epoch.is_some_and(|own| own < epoch);
            Some(later.iter().find(|(_, epoch)| is_newer(*epoch))?.0)
        });
        // A leader never leaves its own in-sync replicas, but those from before its election may still be the last that were seen.
        let sets = &self.observed.in_sync;
        let current = sets[..sets.partition_point(|set| set.time <= leading)].last();
        let was_in_sync = current.is_some_and(|set| set.nodes.contains(&old.node));
        let returned =
            self.caught_up(old.node, leading).filter(|_| was_in_sync && old.time <= leading);
        logged.into_iter().chain(returned).min()
    }

    /// Whether a new leader was in sync when it was elected, which was at this time or later. The recorder may have missed that it
    /// fell behind. But then a fault had hit it, or it is alone in sync afterwards, as every leader of an unclean election is.
    fn was_in_sync(&self, new: &Leadership, from: i64) -> bool {
        let sets = &self.observed.in_sync;
        let seen_by = |time: i64| sets.partition_point(|set| set.time <= time);
        let first = seen_by(from).saturating_sub(1);
        let around = &sets[first..seen_by(new.time.saturating_add(ELECTION_DELAY_NS)).max(first)];
        around.first().is_some_and(|set| set.time < new.time)
            && around.iter().all(|set| set.nodes.len() > 1 && set.nodes.contains(&new.node))
            && !self.faults.leading_to(from, new.time).any(|fault| fault.hits(new.node))
    }
}
