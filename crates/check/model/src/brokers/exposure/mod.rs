//! What each fault and each election put at risk: which partition, which offsets and times of sending, and which epochs.
//!
//! That follows from the partition's leader and replicas at the moment of the event. Whatever the history does not show of them counts
//! in favour of the cluster, so without such rows every fault exposes every partition.

mod events;
mod risk;
mod terms;
#[cfg(test)]
mod tests;

pub use risk::{Exposed, Exposure, Lacking, Risk, Span};

use self::events::{CHECKPOINT_NS, Events, of_handover};
use self::terms::{Handover, Terms};
use crate::brokers::faults::{Effect, Faults, ForeignFault};
use crate::brokers::leaders::{ELECTION_DELAY_NS, ElectionRequest, Failover, ObservedPartition};
use crate::brokers::replicas::PartitionLogs;
use crate::period::Period;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

/// What keeps its state in the partitions of an internal topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Coordinator {
    /// The coordinator of groups and their offsets.
    Group,
    /// The coordinator of transactions.
    Transaction,
    /// The coordinator of the records of share groups.
    Share,
}

impl Coordinator {
    /// All of them.
    pub const ALL: [Coordinator; 3] = [Self::Group, Self::Transaction, Self::Share];

    /// What the names of its partitions begin with.
    fn prefix(self) -> &'static str {
        match self {
            Coordinator::Group => "__consumer_offsets-",
            Coordinator::Transaction => "__transaction_state-",
            Coordinator::Share => "__share_group_state-",
        }
    }
}

/// The exposures of all partitions. Those of each are worked out when they are first asked for.
#[derive(Debug, Default)]
pub struct Exposures {
    events: Events,
    partitions: BTreeMap<String, (ObservedPartition, OnceLock<Arc<Exposed>>)>,
    unrecorded: OnceLock<Arc<Exposed>>,
    coordinators: [OnceLock<Arc<Exposed>>; Coordinator::ALL.len()],
    /// The brokers that hold any replica, if that is known.
    holders: Option<BTreeSet<i32>>,
    has_foreign_faults: bool,
}

impl Exposures {
    pub(crate) fn new(
        partitions: BTreeMap<String, ObservedPartition>,
        holders: Option<BTreeSet<i32>>,
        requests: Vec<ElectionRequest>,
        (faults, logs): (&Faults, &PartitionLogs),
    ) -> Exposures {
        let of_brokers = faults.timeline().iter().filter(|one| one.nature.impact.is_some());
        let events = Events {
            faults: of_brokers.cloned().collect(),
            losses: faults.data_losses(|node, from, to| logs.stays_out_of_sync(node, from, to)),
            foreign: of_foreign_faults(faults),
            requests: of_requests(requests, |name| partitions.contains_key(name)),
        };
        let partitions = partitions.into_iter().map(|(name, one)| (name, (one, OnceLock::new())));
        Exposures {
            events,
            partitions: partitions.collect(),
            holders,
            has_foreign_faults: faults.foreign_period().is_some(),
            ..Exposures::default()
        }
    }

    /// The exposures of one partition.
    #[must_use]
    pub fn of(&self, partition: &str) -> &Arc<Exposed> {
        let Some((observed, exposed)) = self.partitions.get(partition) else {
            return self.anywhere();
        };
        exposed.get_or_init(|| {
            let mut exposed = self.events.exposed(Some(partition), observed);
            let is_complete = observed.has_all_faults && !self.has_foreign_faults;
            exposed.recorded_from =
                observed.leaders.first().filter(|_| is_complete).map(|one| one.time);
            exposed.has_replicas = !observed.in_sync.is_empty();
            Arc::new(exposed)
        })
    }

    /// The exposures of all partitions of a coordinator's topic. A history does not say which one has a group or transactional id.
    #[must_use]
    pub fn of_coordinator(&self, coordinator: Coordinator) -> &Arc<Exposed> {
        self.coordinators[coordinator as usize].get_or_init(|| {
            let own = self.partitions.keys().filter(|name| name.starts_with(coordinator.prefix()));
            let own = Vec::from_iter(own.map(|name| &**self.of(name)));
            if own.is_empty() {
                return Arc::new(self.of_unrecorded_coordinator());
            }
            let mut all = Exposed::from_iter(own.iter().flat_map(|one| one.every().copied()));
            // Internal topics are created when they are first needed, and every earlier fault counts.
            let is_recorded = own.iter().all(|one| one.recorded_from.is_some());
            all.recorded_from = is_recorded.then_some(i64::MIN);
            Arc::new(all)
        })
    }

    fn of_unrecorded_coordinator(&self) -> Exposed {
        // A recorder that names some internal topics would have named this one, so the cluster keeps that state in another way.
        if self.partitions.keys().any(|name| name.starts_with("__")) {
            let replicas = self.holders.clone();
            return self
                .events
                .exposed(None, &ObservedPartition { replicas, ..Default::default() });
        }
        // Otherwise any election may be the sign that the coordinator's log got another leader too.
        let mut all = Vec::from_iter(self.anywhere().every().copied());
        for (observed, _) in self.partitions.values() {
            for one in Terms::new(observed, &self.events.faults).handovers {
                let one = Handover { is_clean: false, lowest: i64::MIN, ..one };
                all.extend(of_handover(&one).filter(|one| one.risk == Risk::UncleanElection));
            }
        }
        Exposed::from_iter(all)
    }

    /// The exposures of a partition about which the history says nothing.
    #[must_use]
    pub fn anywhere(&self) -> &Arc<Exposed> {
        self.unrecorded
            .get_or_init(|| Arc::new(self.events.exposed(None, &ObservedPartition::default())))
    }

    /// Whether any fault has such a risk, in whichever partition.
    #[must_use]
    pub fn has_fault(&self, risk: Risk) -> bool {
        self.anywhere().all(risk).next().is_some()
    }

    /// Whether anybody asked for an unclean election.
    #[must_use]
    pub fn has_requests(&self) -> bool {
        !self.events.requests.is_empty()
    }

    /// Whether every replica of a partition worked during a period, and it was not seen to get another leader.
    #[must_use]
    pub fn is_steady(&self, partition: &str, period: Period) -> bool {
        !self.has_foreign_faults
            && self.of(partition).find(Risk::Availability, period, |_| true).is_none()
    }

    /// The row of the fault through which a partition with so many replicas can have forgotten a log start offset that was set at the
    /// beginning of a span.
    #[must_use]
    pub fn lost_log_start(
        &self,
        partition: &str,
        span: Span,
        (faults, replicas): (&Faults, usize),
    ) -> Option<usize> {
        let exposed = self.of(partition);
        if exposed.records_replicas(span.period.from) && faults.first_opaque().is_none() {
            return exposed.find(Risk::LogStart, span, |_| true)?.event.row();
        }
        let checkpoint = Some(span.period.from).filter(|set| *set > i64::MIN);
        let checkpoint = checkpoint.map_or(i64::MAX, |set| set.saturating_add(CHECKPOINT_NS));
        faults.took_down(replicas, span.first..span.last, checkpoint)
    }
}

/// What requests for unclean elections put at risk. A name that no row about leaders has may stand for any partition.
fn of_requests(
    requests: Vec<ElectionRequest>,
    is_known: impl Fn(&str) -> bool,
) -> BTreeMap<Option<String>, Vec<Exposure>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for ElectionRequest { asked, done, partitions } in requests {
        let span = Span { first: asked, last: done.unwrap_or(usize::MAX), period: Period::ALWAYS };
        let event = Failover::Election { row: asked, leader: None };
        let is_exact = !partitions.is_empty() && partitions.iter().all(|name| is_known(name));
        let names = if is_exact { partitions.into_iter().map(Some).collect() } else { vec![None] };
        for name in names {
            all.entry(name).or_default().push(Exposure::new(Risk::RequestedElection, event, span));
        }
    }
    all
}

/// What the rows of another tool's nemesis put at risk.
fn of_foreign_faults(faults: &Faults) -> Vec<Exposure> {
    let mut all = Vec::new();
    if let Some(active) = faults.foreign_period() {
        // It may write the row of a fault only after the fault has taken effect.
        let from = active.from.saturating_sub(ELECTION_DELAY_NS);
        let period = Period { from, to: active.to.saturating_add(ELECTION_DELAY_NS) };
        let exposure = |risk| Exposure::new(risk, Failover::ForeignFault, period);
        let risks = [Risk::Leader, Risk::UncleanElection, Risk::Availability];
        all.extend(risks.map(|risk| Exposure { ended: active.to, ..exposure(risk) }));
    }
    let mut healed_in = usize::MAX;
    for &ForeignFault { row, effect, leaves_damage, nodes, .. } in faults.foreign().iter().rev() {
        let exposure = |risk, last| {
            let span = Span { first: row, last, period: Period::ALWAYS };
            Exposure::new(risk, Failover::Fault { row }, span)
        };
        match effect {
            Effect::Heals => healed_in = row,
            Effect::MovesClocks => all.push(exposure(Risk::Clock, usize::MAX)),
            Effect::TakesData => all.push(Exposure {
                lacking: Lacking { lost: nodes, lost_or_behind: nodes },
                ..exposure(Risk::Storage, if leaves_damage { usize::MAX } else { healed_in })
            }),
            Effect::TakesDown | Effect::Disturbs | Effect::Opaque => {}
        }
    }
    all
}
