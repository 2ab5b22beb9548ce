//! Works out what each election and each fault put at risk in one partition.

use super::risk::{Exposed, Exposure, Lacking, Risk, Span};
use super::terms::{BrokerFaults, Handover, Term, Terms};
use crate::brokers::data_loss::DataLoss;
use crate::brokers::faults::{Effect, Fault};
use crate::brokers::leaders::{ELECTION_DELAY_NS, Failover, Impact, ObservedPartition};
use crate::period::Period;
use std::collections::{BTreeMap, BTreeSet};

/// Kafka writes its log start offsets to disk this often (`log.flush.start.offset.checkpoint.interval.ms`).
pub(super) const CHECKPOINT_NS: i64 = 60_000_000_000;

/// The faults of a history, as every partition has to consider them.
#[derive(Debug, Default)]
pub(super) struct Events {
    pub(super) faults: BrokerFaults,
    /// What those that destroyed data did, by their rows.
    pub(super) losses: BTreeMap<usize, DataLoss>,
    /// What another tool's nemesis put at risk. Its rows do not say which brokers it hit, so that is the same in every partition.
    pub(super) foreign: Vec<Exposure>,
    /// The requests for unclean elections, by the partition that they name; `None` for those that may mean any.
    pub(super) requests: BTreeMap<Option<String>, Vec<Exposure>>,
}

impl Events {
    pub(super) fn exposed(&self, name: Option<&str>, partition: &ObservedPartition) -> Exposed {
        let terms = Terms::new(partition, &self.faults);
        let mut all = self.foreign.clone();
        let names = [None, name.map(str::to_owned)];
        all.extend(names.iter().filter_map(|name| self.requests.get(name)).flatten());
        all.extend(terms.handovers.iter().flat_map(of_handover));
        for fault in self.faults.iter() {
            let is_own = terms.hits_replica(fault);
            if !is_own && !terms.reaches_others(fault) {
                continue;
            }
            let event = Failover::Fault { row: fault.row };
            all.push(Exposure::new(Risk::Availability, event, fault.period()));
            all.extend(without_election(&terms, fault));
            if !is_own {
                continue;
            }
            if let Some(loss) = self.losses.get(&fault.row) {
                all.extend(of_storage(&terms, partition, fault, loss));
            }
            if fault.nature.effect == Effect::MovesClocks {
                all.extend(of_clock(&terms, fault));
            }
            all.extend(of_log_start(&terms, fault));
        }
        Exposed::from_iter(all)
    }
}

pub(super) fn of_handover(one: &Handover) -> impl Iterator<Item = Exposure> + use<> {
    let leader = Exposure {
        lowest: one.lowest,
        epoch: one.epoch,
        elected: one.seen,
        ended: one.ended,
        ..Exposure::new(Risk::Leader, one.event, one.period)
    };
    let unclean = (!one.is_clean).then_some(Exposure { risk: Risk::UncleanElection, ..leader });
    let until_seen = Period { to: one.seen.unwrap_or(i64::MAX), ..one.period };
    [leader, Exposure::new(Risk::Availability, one.event, until_seen)].into_iter().chain(unclean)
}

/// What a fault can have cost although no election shows it: a leader that restarts may have forgotten something even if it keeps its
/// epoch, and not every history would show an election.
fn without_election(terms: &Terms<'_>, fault: &Fault) -> impl Iterator<Item = Exposure> + use<> {
    let period = fault.period();
    let during = terms
        .since(period.from)
        .map(|all| &all[..all.partition_point(|term| term.seen <= period.to)]);
    let stays = |term: &Term| term.is_hit_by(fault) && !term.was_ended_by(fault);
    let hit_leader = during.is_none_or(|all| all.iter().any(stays));
    let is_shown = during.is_some() && terms.has_epochs && fault.healed.is_some();
    let may_depose = hit_leader || terms.reaches_others(fault);
    let has_restarted = hit_leader && fault.nature.impact == Some(Impact::EndsProcess);
    let is_unshown = may_depose && !is_shown;
    // A leader that comes back is not known to be in sync if it has lost data, or if no in-sync replicas are recorded.
    let may_be_behind = fault.takes_data() || !terms.has_in_sync();
    let risks = [
        (has_restarted || is_unshown).then_some(Risk::Leader),
        (is_unshown || (has_restarted && may_be_behind)).then_some(Risk::UncleanElection),
    ];
    let (event, ended) = (Failover::Fault { row: fault.row }, period.to);
    // A deposed leader may go on for a while, but a restart cannot cost what is sent after it.
    let delay = if is_unshown { ELECTION_DELAY_NS } else { 0 };
    let period = Period { to: ended.saturating_add(delay), ..period };
    let exposure = move |risk| Exposure {
        ended,
        is_restart: !is_unshown,
        ..Exposure::new(risk, event, period)
    };
    risks.into_iter().flatten().map(exposure)
}

/// When the brokers of a fault can have led with what it did to them.
struct Affected {
    /// When the first of these terms can have begun.
    from: i64,
    /// Until when the predecessor of the last can have answered.
    taken_over: i64,
    /// When the last was over.
    to: i64,
}

/// The terms in which the brokers of a fault led before they had recovered from it, if there were any. A follower recovers by catching
/// up with its leader, unless the effect `lasts`.
fn affected(terms: &Terms<'_>, fault: &Fault, lasts: bool) -> Option<Affected> {
    let period = fault.period();
    let Some(later) = terms.since(period.from).filter(|_| terms.has_epochs) else {
        return Some(Affected { from: i64::MIN, taken_over: i64::MIN, to: i64::MAX });
    };
    let restarted = fault.released.unwrap_or(period.to);
    let recovered = |node: i32| terms.caught_up(node, restarted).filter(|_| !lasts);
    let all_recovered = fault.nodes.iter().map(|node| recovered(*node).unwrap_or(i64::MAX)).max();
    let all_recovered = all_recovered.unwrap_or(i64::MAX);
    let is_affected = |term: &&Term| {
        // A successor that was in sync has all that was committed.
        let is_replaced = term.was_ended_by(fault) && term.ended.is_some_and(|one| one.is_clean);
        let has_recovered = term.node.and_then(recovered).is_some_and(|time| time < term.seen);
        term.is_hit_by(fault) && !is_replaced && !has_recovered
    };
    // Both ends are searched from outside, since a broker that is never seen to recover has all later terms.
    let is_before = |term: &&Term| term.period().from <= all_recovered;
    let count = match all_recovered {
        i64::MAX => later.len(),
        _ => later.iter().take_while(is_before).count(),
    };
    let mut own = later[..count].iter().filter(is_affected);
    let first = own.next()?;
    let last = own.next_back().unwrap_or(first);
    let taken_over = last.began.filter(|_| last.seen > period.from).map(|one| one.period.to);
    Some(Affected {
        from: first.period().from,
        taken_over: taken_over.unwrap_or(i64::MIN),
        to: last.period().to,
    })
}

/// What a fault put at risk on its own replicas, whether they lead or not: all that was sent by this row.
fn on_replicas(risk: Risk, fault: &Fault, last: Option<usize>) -> Exposure {
    let span = Span { first: fault.row, last: last.unwrap_or(usize::MAX), period: Period::ALWAYS };
    Exposure {
        reaches_leader: false,
        ..Exposure::new(risk, Failover::Fault { row: fault.row }, span)
    }
}

/// The exposure from the time at which a broker that the fault hit leads.
fn on_leader(mut own: Exposure, fault: &Fault, led: &Affected) -> Exposure {
    if led.from > fault.period().from {
        own.span.period.from = led.from;
    }
    Exposure { reaches_leader: true, ..own }
}

/// A power loss takes what was not flushed, however old that is. Damaged files can cost any record for as long as their broker leads.
fn of_storage(
    terms: &Terms<'_>,
    partition: &ObservedPartition,
    fault: &Fault,
    loss: &DataLoss,
) -> impl Iterator<Item = Exposure> + use<> {
    let count = |nodes: &BTreeSet<i32>| match &partition.replicas {
        Some(replicas) => nodes.intersection(replicas).count(),
        None => nodes.len(),
    };
    let lasts = fault.nature.leaves_damage;
    let own = Exposure {
        lacking: Lacking { lost: count(&loss.lost), lost_or_behind: count(&loss.lost_or_behind) },
        ..on_replicas(Risk::Storage, fault, fault.healed_in.filter(|_| !lasts))
    };
    let led = affected(terms, fault, lasts).map(|led| {
        let mut own = on_leader(own, fault, &led);
        if lasts {
            own.span.period.to = led.to;
        } else if led.taken_over > fault.period().to {
            // Until then the leader before it has shown clients what it lacks.
            (own.span.last, own.span.period.to) = (usize::MAX, led.taken_over);
        }
        own
    });
    [own].into_iter().chain(led)
}

/// A broker that restarts has the log start offset of its last checkpoint, until a leader tells it the current one.
fn of_log_start(terms: &Terms<'_>, fault: &Fault) -> Option<Exposure> {
    (fault.nature.impact == Some(Impact::EndsProcess)).then_some(())?;
    let (period, led) = (fault.period(), affected(terms, fault, false)?);
    let span = Period { from: period.from.max(led.from), to: period.to.max(led.taken_over) };
    Some(Exposure {
        oldest: period.from.saturating_sub(CHECKPOINT_NS),
        ..Exposure::new(Risk::LogStart, Failover::Fault { row: fault.row }, span)
    })
}

/// Each replica applies retention by its own clock, and does not fetch again what it has deleted.
fn of_clock(terms: &Terms<'_>, fault: &Fault) -> impl Iterator<Item = Exposure> + use<> {
    let own = on_replicas(Risk::Clock, fault, fault.healed_in);
    [own].into_iter().chain(affected(terms, fault, true).map(|led| on_leader(own, fault, &led)))
}
