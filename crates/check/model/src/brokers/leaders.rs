//! Who can have led a partition at a given time.

use crate::answer::Answer;
use crate::period::Period;
use crate::points::{Points, figure};
use std::collections::BTreeMap;

/// By how many nanoseconds an election may be seen late, and a deposed leader may hear of it late.
pub const ELECTION_DELAY_NS: i64 = 10_000_000_000;

/// The axes by which faults are found.
const START: usize = 0;
const END: usize = 1;
const ROW: usize = 2;

/// How a fault can cost a partition its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impact {
    /// It may end the processes of its brokers. A leader that restarts may have forgotten something, even if it keeps its epoch.
    EndsProcess,
    /// It keeps its brokers from working, and they remember everything afterwards.
    Stalls,
    /// It may get any broker deposed, as a network partition does that cuts off the controller.
    AnyBroker,
}

/// A fault that reaches brokers.
#[derive(Debug, Clone)]
pub struct BrokerFault {
    /// The row in which it began.
    pub row: usize,
    /// When it lasted.
    pub period: Period,
    /// Whether the history shows its end.
    pub is_healed: bool,
    /// The brokers that it hit; empty if they are not known.
    pub nodes: Vec<i32>,
    /// What it does to them.
    pub impact: Impact,
}

/// A broker that was seen to lead a partition.
#[derive(Debug, Clone, Copy)]
pub struct Leadership {
    /// The broker.
    pub node: i32,
    /// Its leader epoch, if the cluster reports one.
    pub epoch: Option<i32>,
    /// When it was first seen.
    pub time: i64,
    /// The row that shows it.
    pub row: usize,
}

/// A sign that a partition got a new leader or a new leader epoch.
#[derive(Debug, Clone, Copy)]
pub struct Election {
    /// When it was seen, if the row has a time.
    pub time: Option<i64>,
    /// The row that shows it.
    pub row: usize,
    /// The new leader, if the row names it.
    pub leader: Option<i32>,
}

/// What a history shows of one partition's leaders.
#[derive(Debug, Clone, Default)]
pub struct ObservedPartition {
    /// Its leaders, in the order of their epochs.
    pub leaders: Vec<Leadership>,
    /// The elections that do not follow from that list, such as a newer epoch in the answer to a client.
    pub elections: Vec<Election>,
}

/// What a history shows of leaders and of the faults that may depose them.
#[derive(Debug, Clone, Default)]
pub struct Observations {
    /// By the names of the partitions.
    pub partitions: BTreeMap<String, ObservedPartition>,
    /// The faults that reach brokers.
    pub faults: Vec<BrokerFault>,
    /// When another tool's nemesis was active. Its rows do not say which brokers it hit.
    pub foreign_faults: Option<Period>,
    /// Whether the recorder watched the leaders of the partitions whose leaders it names.
    pub watches_leaders: bool,
    /// Whether the recorder says that there were no further faults.
    pub has_all_faults: bool,
}

/// An event through which a partition can have lost its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failover {
    /// A fault that can depose the leader.
    Fault {
        /// The row in which it began.
        row: usize,
    },
    /// An election that was seen.
    Election {
        /// The row that shows it.
        row: usize,
        /// The new leader, if the row names it.
        leader: Option<i32>,
    },
    /// Something that another tool's nemesis did.
    ForeignFault,
}

/// Elections, ascending by time. Those without a time come first.
#[derive(Debug, Clone, Default)]
struct Elections(Vec<Election>);

impl Elections {
    fn new(mut all: Vec<Election>) -> Elections {
        all.sort_by_key(|election| (election.time, election.row));
        Elections(all)
    }

    /// Those that may have been seen in this period.
    fn seen_in(&self, period: Period) -> impl Iterator<Item = &Election> {
        let before = |time: Option<i64>| self.0.partition_point(|election| election.time < time);
        let timed = self.0[before(Some(period.from))..].iter();
        self.0[..before(Some(i64::MIN))]
            .iter()
            .chain(timed.take_while(move |one| one.time <= Some(period.to)))
    }
}

#[derive(Debug, Clone, Default)]
struct Partition {
    /// Ascending by time.
    leaders: Vec<Leadership>,
    elections: Elections,
    /// Whether every leader has an epoch, so that an election which nobody saw would show in the next one.
    has_epochs: bool,
    /// Whether no epoch is missing between them.
    has_every_epoch: bool,
}

impl Partition {
    fn new(
        ObservedPartition { mut leaders, mut elections }: ObservedPartition,
        has_all_faults: bool,
    ) -> Partition {
        // A leader began no later than the leader of any higher epoch was seen.
        for at in (1..leaders.len()).rev() {
            leaders[at - 1].time = leaders[at - 1].time.min(leaders[at].time);
        }
        let mut has_every_epoch = true;
        for [old, new] in leaders.array_windows() {
            let is_next = old.epoch.zip(new.epoch).is_some_and(|(old, new)| old.abs_diff(new) <= 1);
            has_every_epoch &= is_next;
            // A leader gets the next epoch when its replicas change, but also when it restarts without a recorded fault.
            if old.node != new.node || !is_next || !has_all_faults {
                elections.push(Election {
                    time: Some(new.time),
                    row: new.row,
                    leader: Some(new.node),
                });
            }
        }
        let has_epochs = leaders.iter().all(|leader| leader.epoch.is_some());
        Partition {
            leaders,
            elections: Elections::new(elections),
            has_epochs,
            has_every_epoch: has_epochs && has_every_epoch,
        }
    }

    /// Its leaders in a period, if one is known for the beginning.
    fn leaders_in(&self, period: Period) -> Option<&[Leadership]> {
        let seen_by = |time: i64| self.leaders.partition_point(|leader| leader.time <= time);
        let first = seen_by(period.from).checked_sub(1)?;
        Some(&self.leaders[first..seen_by(period.to).max(first + 1)])
    }
}

/// The leaders of all partitions over time.
#[derive(Debug, Clone, Default)]
pub struct Leaders {
    partitions: BTreeMap<String, Partition>,
    /// The elections that may have moved a coordinator.
    of_coordinators: Elections,
    faults: Points<BrokerFault, 3>,
    foreign_faults: Option<Period>,
    watches_leaders: bool,
    has_all_faults: bool,
}

impl Leaders {
    /// Reconstructs them.
    #[must_use]
    pub fn new(observed: Observations) -> Leaders {
        let Observations { partitions, faults, foreign_faults, watches_leaders, has_all_faults } =
            observed;
        let partition = |(name, observed)| (name, Partition::new(observed, has_all_faults));
        let partitions = BTreeMap::<String, _>::from_iter(partitions.into_iter().map(partition));
        // A coordinator leads a partition of an internal topic. Where none is recorded, any election may be the sign that it moved.
        let is_internal = |name: &String| name.starts_with("__");
        let has_internal = partitions.keys().any(is_internal);
        let of_coordinators =
            partitions.iter().filter(|(name, _)| is_internal(name) || !has_internal);
        let of_coordinators = of_coordinators.flat_map(|(_, one)| one.elections.0.iter().copied());
        let point =
            |fault: BrokerFault| ([fault.period.from, fault.period.to, figure(fault.row)], fault);
        Leaders {
            of_coordinators: Elections::new(of_coordinators.collect()),
            partitions,
            faults: faults.into_iter().map(point).collect(),
            foreign_faults,
            watches_leaders,
            has_all_faults,
        }
    }

    /// Whether a partition can have had more than one leader in a period: one after the other or, as far as they knew, at once.
    #[must_use]
    pub fn failover(&self, partition: &str, period: Period) -> Answer<Failover> {
        let known = self.partitions.get(partition);
        let watched = known.filter(|_| self.watches_leaders);
        let near = with_aftermath(period);
        let deposes = |fault: &BrokerFault| {
            watched.is_none_or(|partition| may_depose(fault, partition, near.from))
        };
        let event = self.event(known.map(|one| &one.elections), near, deposes);
        self.answer(event, partition, period)
    }

    /// Whether any broker that a partition depends on can have failed in a period: its leader, a follower, or a coordinator of its
    /// transactions and groups.
    #[must_use]
    pub fn any_failover(&self, partition: &str, period: Period) -> Answer<Failover> {
        let own = self.partitions.get(partition).map(|one| &one.elections);
        let event = self.event(
            own.into_iter().chain([&self.of_coordinators]),
            with_aftermath(period),
            |_| true,
        );
        self.answer(event, partition, period)
    }

    /// The event through which its leader or a follower can have failed in a period.
    pub(crate) fn replica_failure(&self, partition: &str, period: Period) -> Option<Failover> {
        let own = self.partitions.get(partition).map(|one| &one.elections);
        self.event(own, with_aftermath(period), |_| true)
    }

    /// The election of a partition that was seen near enough to a period for both leaders to have answered in it.
    #[must_use]
    pub fn election(&self, partition: &str, period: Period) -> Option<Election> {
        let seen =
            Period { to: period.to.saturating_add(ELECTION_DELAY_NS), ..with_aftermath(period) };
        self.failover(partition, period).event()?;
        self.partitions.get(partition)?.elections.seen_in(seen).next().copied()
    }

    /// Whether no fault reached any broker during a period, and the partition was not seen to get another leader. Unlike a failover,
    /// what ended before the period does not count.
    #[must_use]
    pub fn is_steady(&self, partition: &str, period: Period) -> bool {
        let elections = self.partitions.get(partition).map(|one| &one.elections);
        self.foreign_faults.is_none() && self.event(elections, period, |_| true).is_none()
    }

    /// Whether the history would show every failover of a partition from this time on.
    #[must_use]
    pub fn records_failovers(&self, partition: &str, from: i64) -> bool {
        let has_leader = |one: &Partition| one.leaders_in(Period { from, to: from }).is_some();
        self.has_all_faults
            && self.foreign_faults.is_none()
            && self.partitions.get(partition).is_some_and(has_leader)
    }

    /// Whether a broker can have led a partition at any time.
    #[must_use]
    pub fn may_have_led(&self, partition: &str, node: i32) -> bool {
        let is_complete = |one: &&Partition| {
            self.watches_leaders && one.has_every_epoch && !one.leaders.is_empty()
        };
        let complete = self.partitions.get(partition).filter(is_complete);
        complete.is_none_or(|one| one.leaders.iter().any(|leader| leader.node == node))
    }

    fn answer(&self, event: Option<Failover>, partition: &str, period: Period) -> Answer<Failover> {
        match event {
            Some(event) => Answer::Shown(event),
            None if self.records_failovers(partition, period.from) => Answer::RuledOut,
            None => Answer::NotRecorded,
        }
    }

    /// The last fault that `deposes` a leader in time for a period, or else the first such election.
    fn event<'e>(
        &self,
        elections: impl IntoIterator<Item = &'e Elections>,
        period: Period,
        deposes: impl Fn(&BrokerFault) -> bool,
    ) -> Option<Failover> {
        let Period { from, to } = period;
        let during = self.faults.all().at_most(START, to).at_least(END, from);
        if let Some(fault) = during.greatest_that(ROW, &deposes) {
            return Some(Failover::Fault { row: fault.row });
        }
        // An election does not precede the fault that caused it.
        let follows_later_fault =
            |time: i64| self.faults.all().above(START, to).at_most(START, time).any(&deposes);
        let seen = Period { from, to: to.saturating_add(ELECTION_DELAY_NS) };
        let first_of = |all: &'e Elections| {
            all.seen_in(seen).next().filter(|one| !one.time.is_some_and(follows_later_fault))
        };
        let election = elections.into_iter().find_map(first_of);
        let election = election.map(|one| Failover::Election { row: one.row, leader: one.leader });
        // Another tool may write the row of a fault only after the fault has taken effect.
        election.or_else(|| {
            self.foreign_faults
                .filter(|faults| faults.overlaps(seen))
                .map(|_| Failover::ForeignFault)
        })
    }
}

/// The period together with the time before it from which a deposed leader may not have heard yet.
fn with_aftermath(period: Period) -> Period {
    Period { from: period.from.saturating_sub(ELECTION_DELAY_NS), ..period }
}

/// Whether a fault can have cost a partition its leader from this time on, given the leaders that were seen.
fn may_depose(fault: &BrokerFault, partition: &Partition, since: i64) -> bool {
    // A leader whose process has ended does not return as a deposed one, however long it stays down.
    let is_over = fault.impact == Impact::EndsProcess && partition.has_every_epoch;
    let from =
        if is_over { since.min(fault.period.to).max(fault.period.from) } else { fault.period.from };
    let Some(leaders) = partition.leaders_in(Period { from, ..fault.period }) else { return true };
    let hit_leader =
        fault.nodes.is_empty() || leaders.iter().any(|leader| fault.nodes.contains(&leader.node));
    // While a fault lasts, the recorder may not see an election.
    let seen = Period { to: fault.period.to.saturating_add(ELECTION_DELAY_NS), ..fault.period };
    let kept_leader = fault.is_healed
        && partition.has_epochs
        && partition.elections.seen_in(seen).next().is_none();
    match fault.impact {
        Impact::EndsProcess => hit_leader,
        Impact::Stalls => hit_leader && !kept_leader,
        Impact::AnyBroker => !kept_leader,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000_000;

    fn seconds(from: i64, to: i64) -> Period {
        Period { from: from * SECOND, to: to * SECOND }
    }

    fn fault(impact: Impact, node: i32, period: Period) -> BrokerFault {
        BrokerFault { row: 50, period, is_healed: true, nodes: vec![node], impact }
    }

    /// Broker 1 leads `t-0` and `u-0` from the beginning, and broker 2 takes over these partitions at these seconds.
    fn observed(elections: &[(&str, i64)], faults: &[BrokerFault]) -> Observations {
        let first = Leadership { node: 1, epoch: Some(0), time: 0, row: 0 };
        let partition = |name: &str| {
            let own = elections.iter().filter(|(of, _)| *of == name);
            let later = own.map(|(_, at)| Leadership {
                node: 2,
                epoch: Some(1),
                time: at * SECOND,
                row: 60,
            });
            (
                name.to_owned(),
                ObservedPartition {
                    leaders: [first].into_iter().chain(later).collect(),
                    elections: Vec::new(),
                },
            )
        };
        let partitions = ["t-0", "u-0"].map(partition).into();
        Observations {
            partitions,
            faults: faults.to_vec(),
            foreign_faults: None,
            watches_leaders: true,
            has_all_faults: true,
        }
    }

    fn failover(observed: Observations) -> Answer<Failover> {
        Leaders::new(observed).failover("t-0", seconds(100, 110))
    }

    const BY_FAULT: Answer<Failover> = Answer::Shown(Failover::Fault { row: 50 });
    const BY_ELECTION: Answer<Failover> =
        Answer::Shown(Failover::Election { row: 60, leader: Some(2) });

    #[test]
    fn only_an_election_of_the_partition_near_the_period_counts() {
        assert_eq!(
            [95, 105, 115].map(|at| failover(observed(&[("t-0", at)], &[]))),
            [BY_ELECTION; 3]
        );
        for election in [("t-0", 80), ("t-0", 130), ("u-0", 105)] {
            assert_eq!(failover(observed(&[election], &[])), Answer::RuledOut, "{election:?}");
        }
    }

    #[test]
    fn a_fault_after_the_period_counts_no_more_than_the_election_that_it_caused() {
        let kill = fault(Impact::EndsProcess, 1, seconds(112, 114));
        assert_eq!(failover(observed(&[("t-0", 113)], &[kill])), Answer::RuledOut);
    }

    #[test]
    fn an_unchanged_epoch_overrules_every_fault_but_the_end_of_the_leaders_process() {
        let after =
            |impact, node| failover(observed(&[], &[fault(impact, node, seconds(101, 103))]));
        assert_eq!(after(Impact::EndsProcess, 1), BY_FAULT);
        for (impact, node) in
            [(Impact::EndsProcess, 3), (Impact::Stalls, 1), (Impact::AnyBroker, 3)]
        {
            assert_eq!(after(impact, node), Answer::RuledOut, "{impact:?}");
        }
    }

    #[test]
    fn an_election_that_is_seen_only_after_a_long_fault_may_have_been_at_its_beginning() {
        let partition = fault(Impact::AnyBroker, 3, seconds(101, 200));
        assert_eq!(failover(observed(&[("t-0", 205)], std::slice::from_ref(&partition))), BY_FAULT);
        assert_eq!(
            failover(observed(&[], &[BrokerFault { is_healed: false, ..partition }])),
            BY_FAULT
        );
    }

    #[test]
    fn a_recorder_that_does_not_watch_leaders_overrules_and_rules_out_nothing() {
        let foreign = |faults: &[BrokerFault]| Observations {
            watches_leaders: false,
            has_all_faults: false,
            ..observed(&[], faults)
        };
        assert_eq!(failover(foreign(&[fault(Impact::Stalls, 3, seconds(101, 103))])), BY_FAULT);
        assert_eq!(failover(foreign(&[])), Answer::NotRecorded);
        assert!(Leaders::new(foreign(&[])).may_have_led("t-0", 3));
        assert!(!Leaders::new(observed(&[], &[])).may_have_led("t-0", 3));
    }

    #[test]
    fn a_partition_is_steady_between_the_faults_and_elections_around_a_period() {
        let is_steady = |elections: &[(&str, i64)], faults: &[BrokerFault]| {
            Leaders::new(observed(elections, faults)).is_steady("t-0", seconds(100, 110))
        };
        let kill = |period| fault(Impact::EndsProcess, 3, period);
        assert!(is_steady(
            &[("t-0", 99), ("u-0", 105)],
            &[kill(seconds(95, 99)), kill(seconds(111, 112))]
        ));
        assert!(!is_steady(&[("t-0", 105)], &[]) && !is_steady(&[], &[kill(seconds(95, 101))]));
    }

    #[test]
    fn a_coordinator_moves_with_an_internal_topic_if_the_history_has_one() {
        let mut observed = observed(&[("u-0", 105)], &[]);
        let any = |observed: &Observations| {
            Leaders::new(observed.clone()).any_failover("t-0", seconds(100, 110))
        };
        assert_eq!(any(&observed), BY_ELECTION);
        observed
            .partitions
            .insert("__transaction_state-0".into(), observed.partitions["t-0"].clone());
        assert_eq!(any(&observed), Answer::RuledOut);
    }
}
