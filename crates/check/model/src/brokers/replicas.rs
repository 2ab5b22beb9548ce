//! What each version of a partition's log held, from the cluster's metadata and the brokers' own logs: which broker led from which
//! offset, which replicas were truncated, and which were in sync.

use super::leaders::{Leadership, ObservedPartition};
use crate::brokers::leaders::InSync;
use perjury_history::note::{ClusterNote, Observation};
use perjury_history::{ReplicaNote, ReplicaStep};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// One broker's time as the leader of a partition. Each has its own version of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderEpoch {
    /// Its number, where the cluster reports it.
    pub epoch: Option<i32>,
    /// The leader.
    pub node: i32,
    /// When it was first seen.
    pub time: i64,
    /// The row that shows it; the broker's own if there is one.
    pub row: usize,
    /// The end of the leader's log when it began, where the broker logged it.
    pub start: Option<i64>,
    /// The high watermark that it knew then.
    pub watermark: Option<i64>,
    /// How many idempotent producers it had sequence numbers for at that time.
    pub producers: Option<u64>,
}

impl LeaderEpoch {
    /// Whether the leader began with a log that ended at or below this offset.
    #[must_use]
    pub fn began_without(&self, offset: i64) -> bool {
        self.start.is_some_and(|start| start <= offset)
    }
}

/// Something that happened to one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaEvent {
    /// The broker.
    pub node: i32,
    /// When it was seen.
    pub time: i64,
    /// The row that says it.
    pub row: usize,
    /// What happened.
    pub step: ReplicaStep,
}

impl ReplicaEvent {
    /// Whether it cut the replica's log to this offset or below.
    pub(crate) fn truncates_to(&self, offset: i64) -> bool {
        matches!(self.step, ReplicaStep::Truncated { to, .. } if to <= offset)
    }

    /// Whether it is the truncation of a log that is known to have reached beyond this offset.
    #[must_use]
    pub fn had(&self, offset: i64) -> bool {
        matches!(self.step, ReplicaStep::Truncated { from: Some(from), .. } if from > offset)
    }
}

/// A broker deleted its replica, because the topic was missing from its metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Discard {
    /// The broker.
    pub node: i32,
    /// When it was seen.
    pub time: i64,
    /// The row that says it.
    pub row: usize,
}

/// A change of the broker that leads a partition of an internal topic.
#[derive(Debug, Clone, Copy)]
pub struct CoordinatorChange<'l> {
    /// The partition.
    pub key: &'l str,
    /// The coordinator before.
    pub old: &'l LeaderEpoch,
    /// The coordinator afterwards.
    pub new: &'l LeaderEpoch,
}

/// The versions of one partition's log.
#[derive(Debug, Clone, Default)]
pub struct PartitionLog {
    /// In the order of their numbers.
    pub(crate) epochs: Vec<LeaderEpoch>,
    /// What brokers logged about their replicas, in order.
    pub(crate) events: Vec<ReplicaEvent>,
    discards: Vec<Discard>,
    /// In the order of time.
    pub(crate) in_sync: Vec<InSync>,
    /// The highest number of an epoch, and whether one had none.
    newest: Option<i32>,
    pub(crate) has_unnumbered: bool,
    /// For each epoch, the earliest time of it and all later ones.
    earliest: Vec<i64>,
}

impl PartitionLog {
    /// The last leader that had begun by this time.
    #[must_use]
    pub fn leader_at(&self, time: i64) -> Option<&LeaderEpoch> {
        self.epochs[..self.earliest.partition_point(|earliest| *earliest <= time)].last()
    }

    /// The leaders from the one at the first time to the one at the second.
    #[must_use]
    pub fn leaders_between(&self, from: i64, to: i64) -> &[LeaderEpoch] {
        let [from, to] =
            [from, to].map(|time| self.earliest.partition_point(|earliest| *earliest <= time));
        &self.epochs[from.saturating_sub(1).min(to)..to]
    }

    /// All leaders, in the order of their epochs.
    #[must_use]
    pub fn leaders(&self) -> &[LeaderEpoch] {
        &self.epochs
    }

    /// The leader that gave out this offset in the version of the log at this time.
    #[must_use]
    pub fn writer_of(&self, offset: i64, time: i64) -> Option<&LeaderEpoch> {
        Some(&self.epochs[self.position_of_writer(offset, time)?])
    }

    /// The leader that gave out this offset in the last version of the log.
    #[must_use]
    pub fn last_writer_of(&self, offset: i64) -> Option<&LeaderEpoch> {
        self.writer_of(offset, i64::MAX)
    }

    /// The leader that had given out this offset by this time, if every later version of the log has kept it.
    #[must_use]
    pub fn lasting_writer_of(&self, offset: i64, time: i64) -> Option<&LeaderEpoch> {
        self.writer_of(offset, time).filter(|writer| self.last_writer_of(offset) == Some(writer))
    }

    pub(crate) fn position_of_writer(&self, offset: i64, time: i64) -> Option<usize> {
        self.epochs.iter().rposition(|one| one.time <= time && one.began_without(offset))
    }

    /// The first leader between two times that began without this offset.
    #[must_use]
    pub fn first_without(&self, offset: i64, after: i64, until: i64) -> Option<&LeaderEpoch> {
        self.epochs
            .iter()
            .find(|one| after < one.time && one.time <= until && one.began_without(offset))
    }

    /// Whether a replica logged in these rows that it had cut this offset off.
    #[must_use]
    pub fn has_truncated(&self, offset: i64, rows: Range<usize>) -> bool {
        self.events.iter().any(|one| rows.contains(&one.row) && one.truncates_to(offset))
    }

    /// The leader that had given out this offset by this time, if no replica has lost or deleted the offset since.
    #[must_use]
    pub fn kept_by_all(&self, offset: i64, time: i64) -> Option<&LeaderEpoch> {
        let writer = self.writer_of(offset, time)?;
        let removes = |one: &ReplicaEvent| match one.step {
            ReplicaStep::Leads { epoch, start, .. } => {
                Some(epoch) > writer.epoch && start <= offset
            }
            ReplicaStep::Truncated { to, .. } => to <= offset,
            ReplicaStep::BeginningMoved { to } => to > offset,
            ReplicaStep::Recovered { .. } | ReplicaStep::Follows { .. } => false,
        };
        (!self.events.iter().any(|one| one.time > time && removes(one))).then_some(writer)
    }

    /// Whether no replica was seen to lose or delete this offset between two times.
    #[must_use]
    pub fn kept_between(&self, offset: i64, after: i64, until: i64) -> bool {
        let removes = |one: &ReplicaEvent| match one.step {
            ReplicaStep::BeginningMoved { to } => to > offset,
            _ => one.truncates_to(offset) && one.had(offset),
        };
        // A broker's log is read a little after its answers.
        let until = until.saturating_add(super::leaders::ELECTION_DELAY_NS);
        !self.events.iter().any(|one| after < one.time && one.time <= until && removes(one))
    }

    /// The event after this time in which a broker moved its log start offset to exactly this offset.
    #[must_use]
    pub fn start_moved_to(&self, node: i32, offset: i64, after: i64) -> Option<&ReplicaEvent> {
        self.events_of(node, after)
            .find(|one| one.step == ReplicaStep::BeginningMoved { to: offset })
    }

    /// The restarts of a broker between two times, each with the end of the log that it found.
    pub fn restarts(
        &self,
        node: i32,
        after: i64,
        until: i64,
    ) -> impl Iterator<Item = &ReplicaEvent> {
        self.events_of(node, after).filter(move |one| {
            one.time <= until && matches!(one.step, ReplicaStep::Recovered { .. })
        })
    }

    /// The first time that a broker deleted its replica after this time.
    #[must_use]
    pub fn discard_after(&self, node: i32, after: i64) -> Option<Discard> {
        self.discards.iter().copied().find(|one| one.node == node && one.time > after)
    }

    /// What a broker last logged about its replica between two times.
    #[must_use]
    pub fn last_event(&self, node: i32, after: i64, until: i64) -> Option<&ReplicaEvent> {
        self.events_of(node, after).take_while(|one| one.time <= until).last()
    }

    pub(crate) fn events_of(&self, node: i32, after: i64) -> impl Iterator<Item = &ReplicaEvent> {
        self.events.iter().filter(move |one| one.node == node && one.time > after)
    }

    /// Whether a broker was in sync the last time before `time` that `leader` was so, too: what follows the leader's end says
    /// nothing of what it had to wait for. Nothing if no in-sync set is known.
    #[must_use]
    pub fn was_in_sync(&self, node: i32, leader: i32, time: i64) -> Option<bool> {
        self.in_sync_with(leader, time).next().map(|set| set.nodes.contains(&node))
    }

    /// The in-sync set that a broker left when it was in sync with `leader` the last time before `time`.
    #[must_use]
    pub fn left_in_sync(&self, node: i32, leader: i32, time: i64) -> Option<&InSync> {
        self.in_sync_with(leader, time).take_while(|set| !set.nodes.contains(&node)).last()
    }

    /// The in-sync sets up to `time` that held `leader`, the last one first.
    pub(crate) fn in_sync_with(&self, leader: i32, time: i64) -> impl Iterator<Item = &InSync> {
        let with = move |set: &&InSync| set.time <= time && set.nodes.contains(&leader);
        self.in_sync.iter().rev().filter(with)
    }

    /// The brokers that were seen to hold a replica.
    fn holders(&self) -> impl Iterator<Item = i32> {
        let in_sync = self.in_sync.iter().flat_map(|one| one.nodes.iter().copied());
        let leaders = self.epochs.iter().map(|leader| leader.node);
        in_sync.chain(leaders).chain(self.events.iter().map(|event| event.node))
    }

    fn observed(&self) -> ObservedPartition {
        // A leader began no later than the leader of any higher epoch was seen.
        let leader = |(&LeaderEpoch { node, epoch, row, start, .. }, &time): (&_, &_)| Leadership {
            node,
            epoch,
            time,
            row,
            start,
        };
        let mut follows = BTreeMap::<i32, Vec<_>>::new();
        for one in &self.events {
            if let ReplicaStep::Follows { epoch, .. } = one.step {
                follows.entry(one.node).or_default().push((one.time, epoch));
            }
        }
        ObservedPartition {
            leaders: self.epochs.iter().zip(&self.earliest).map(leader).collect(),
            in_sync: self.in_sync.clone(),
            follows,
            replicas: (!self.in_sync.is_empty()).then(|| self.holders().collect()),
            ..ObservedPartition::default()
        }
    }

    fn add_leader(&mut self, new: LeaderEpoch) {
        let is_new = new.epoch > self.newest && !self.has_unnumbered;
        self.newest = self.newest.max(new.epoch);
        self.has_unnumbered |= new.epoch.is_none();
        if is_new {
            return self.epochs.push(new);
        }
        let known = self.epochs.iter_mut().rev().find(|one| match (one.epoch, new.epoch) {
            (Some(a), Some(b)) => a == b,
            _ => one.node == new.node,
        });
        match known {
            // A leader that restarts may resume its epoch, which still began where it did.
            Some(old) if old.start.is_some() && old.start < new.start => {}
            // If it has lost what it had then, it leads with another log from now on.
            Some(old) if new.start.is_some() && new.start < old.start => self.epochs.push(new),
            Some(old) if new.start.is_some() => {
                *old = LeaderEpoch { time: old.time.min(new.time), ..new };
            }
            Some(_) => {}
            None => self.epochs.push(new),
        }
    }
}

/// The logs of all partitions.
#[derive(Debug, Clone, Default)]
pub struct PartitionLogs {
    pub(crate) partitions: BTreeMap<String, PartitionLog>,
    has_replica_logs: bool,
}

impl PartitionLogs {
    pub(crate) fn see(&mut self, row: usize, time: i64, note: &ClusterNote) {
        match (&note.seen, note.node) {
            (Observation::Leader(change), _) => {
                let Some(node) = change.to else { return };
                let (epoch, start, watermark, producers) = (change.epoch, None, None, None);
                let leader = LeaderEpoch { epoch, node, time, row, start, watermark, producers };
                self.partitions.entry(change.key()).or_default().add_leader(leader);
            }
            (Observation::Isr { topic, partition, isr }, _) => {
                let log = self.partitions.entry(format!("{topic}-{partition}")).or_default();
                log.in_sync.push(InSync { time, row, nodes: isr.clone() });
            }
            (Observation::Replica(logged), Some(node)) => self.see_replica(node, time, row, logged),
            (Observation::TopicDiscarded { topic, .. }, Some(node)) => {
                for (key, log) in &mut self.partitions {
                    if key.rsplit_once('-').is_some_and(|(own, _)| own == topic) {
                        log.discards.push(Discard { node, time, row });
                    }
                }
            }
            _ => {}
        }
    }

    fn see_replica(&mut self, node: i32, time: i64, row: usize, logged: &ReplicaNote) {
        let (log, step) = (self.partitions.entry(logged.key()).or_default(), logged.step);
        if let ReplicaStep::Leads { epoch, start, watermark, producers } = step {
            let (epoch, start) = (Some(epoch), Some(start));
            log.add_leader(LeaderEpoch { epoch, node, time, row, start, watermark, producers });
            self.has_replica_logs = true;
        }
        // A newly created replica has recovered nothing.
        let is_known = || log.events.iter().any(|one| one.node == node);
        if !matches!(step, ReplicaStep::Recovered { end: 0 }) || is_known() {
            log.events.push(ReplicaEvent { node, time, row, step });
        }
    }

    /// Puts leaders in the order of their epochs.
    pub(crate) fn finish(&mut self) {
        for log in self.partitions.values_mut() {
            log.epochs.sort_by_key(|one| (one.epoch, one.time));
            log.earliest = log.epochs.iter().map(|one| one.time).collect();
            for at in (1..log.earliest.len()).rev() {
                log.earliest[at - 1] = log.earliest[at - 1].min(log.earliest[at]);
            }
        }
    }

    /// What is known of the leaders and replicas of each partition.
    pub(crate) fn observed(&self) -> impl Iterator<Item = (&String, ObservedPartition)> {
        self.partitions.iter().map(|(key, log)| (key, log.observed()))
    }

    /// The log of a topic-partition, if anything is known of it.
    #[must_use]
    pub fn of(&self, key: &str) -> Option<&PartitionLog> {
        self.partitions.get(key)
    }

    pub(crate) fn of_topic<'l>(
        &'l self,
        topic: &str,
    ) -> impl Iterator<Item = (&'l String, &'l PartitionLog)> + use<'l> {
        let prefix = format!("{topic}-");
        self.partitions.range(prefix.clone()..).take_while(move |(key, _)| key.starts_with(&prefix))
    }

    /// A change of the coordinator between two times, in a partition of this internal topic.
    #[must_use]
    pub fn coordinator_change(
        &self,
        topic: &str,
        from: i64,
        to: i64,
    ) -> Option<CoordinatorChange<'_>> {
        let changes = self.of_topic(topic).flat_map(|(key, log)| {
            log.epochs.array_windows().map(move |[old, new]| CoordinatorChange { key, old, new })
        });
        changes
            .filter(|one| one.old.node != one.new.node && one.new.time > from && one.new.time <= to)
            // Nobody depended on a partition that was empty.
            .min_by_key(|one| one.new.start == Some(0))
    }

    /// Whether a broker became the leader of a partition of this internal topic between two times, and had led it before another broker.
    #[must_use]
    pub fn has_returning_coordinator(&self, topic: &str, from: i64, to: i64) -> bool {
        self.of_topic(topic).any(|(_, log)| {
            log.epochs.array_windows().enumerate().any(|(at, [old, new])| {
                (from..=to).contains(&new.time)
                    && old.node != new.node
                    && log.epochs[..at].iter().any(|earlier| earlier.node == new.node)
            })
        })
    }

    /// Whether a broker left the in-sync replicas of a partition after one time, and had not returned by another.
    pub(crate) fn stays_out_of_sync(&self, node: i32, from: i64, to: i64) -> bool {
        self.partitions.values().any(|log| {
            let seen_by = |time: i64| log.in_sync.partition_point(|set| set.time <= time);
            let first = seen_by(from).saturating_sub(1);
            let sets = log.in_sync.get(first..seen_by(to)).unwrap_or_default();
            let has_node = |set: &InSync| set.nodes.contains(&node);
            let stayed = sets.iter().take_while(|set| has_node(set)).count();
            (1..sets.len()).contains(&stayed) && !sets[stayed..].iter().any(has_node)
        })
    }

    /// The brokers that were seen to hold a replica; `None` if no in-sync replicas are recorded, since then followers are unknown.
    pub(crate) fn brokers_with_replicas(&self) -> Option<BTreeSet<i32>> {
        let logs = || self.partitions.values();
        let has_followers = logs().any(|log| !log.in_sync.is_empty());
        has_followers.then(|| logs().flat_map(PartitionLog::holders).collect())
    }

    /// Whether any broker logged from which offset it began to lead.
    #[must_use]
    pub fn has_replica_logs(&self) -> bool {
        self.has_replica_logs
    }

    /// Whether any broker deleted the logs of a topic that it did not know.
    #[must_use]
    pub fn has_discards(&self) -> bool {
        self.partitions.values().any(|log| !log.discards.is_empty())
    }
}
