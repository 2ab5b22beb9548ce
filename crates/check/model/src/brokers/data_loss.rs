//! The faults that can take from brokers what they had written or remembered.

use super::cluster::Cluster;
use super::faults::{Effect, Fault, Faults};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Kafka writes its log start offsets to disk this often (`log.flush.start.offset.checkpoint.interval.ms`).
const CHECKPOINT_NS: i64 = 60_000_000_000;

/// A fault that destroys stored data.
#[derive(Debug, Clone)]
pub struct DataLoss {
    /// The row in which it began.
    pub row: usize,
    /// The row after which it can cost no further record; `None` if there is none.
    pub ended_in: Option<usize>,
    /// Its brokers; empty if they are not known.
    pub nodes: Vec<i32>,
    /// How many replicas may lack what it destroyed; `usize::MAX` for all.
    pub replicas: usize,
}

impl Cluster {
    /// All faults that destroyed stored data, in a cluster with this `min.insync.replicas`.
    #[must_use]
    pub fn data_losses(&self, min_in_sync: usize) -> Vec<DataLoss> {
        let own = self.faults.taking_data().map(|fault| DataLoss {
            row: fault.row,
            ended_in: fault.healed_in.filter(|_| !fault.nature.leaves_damage),
            nodes: fault.nodes.clone(),
            replicas: self.replicas_hit(fault, min_in_sync),
        });
        let (mut all, mut healed_in) = (Vec::from_iter(own), None);
        for one in self.faults.foreign.iter().rev() {
            if one.effect == Effect::Heals {
                healed_in = Some(one.row);
            } else if one.effect == Effect::TakesData {
                let ended_in = healed_in.filter(|_| !one.leaves_damage);
                all.push(DataLoss {
                    row: one.row,
                    ended_in,
                    nodes: Vec::new(),
                    replicas: one.nodes,
                });
            }
        }
        all
    }

    /// How many replicas may lack what this fault destroyed.
    fn replicas_hit(&self, one: &Fault, min_in_sync: usize) -> usize {
        let faults = &self.faults;
        let (end, mut hit) = (one.healed, BTreeSet::<i32>::new());
        // Faults that began while this one lasted hit their brokers at the same time.
        let is_meanwhile =
            |other: &&Fault| other.start >= one.start && (end.is_none() || other.start <= end);
        hit.extend(faults.taking_data().filter(is_meanwhile).flat_map(|other| &other.nodes));
        // A replica that has lost data earlier lacks it until it is in sync again.
        let mut last_loss = BTreeMap::<i32, i64>::new();
        for other in faults.taking_data() {
            let began = other.start.filter(|_| other.start < one.start);
            last_loss.extend(other.nodes.iter().filter_map(|node| Some((*node, began?))));
        }
        let still_lacks_data = |(node, began): (i32, i64)| {
            self.logs.stays_out_of_sync(node, began, one.start?).then_some(node)
        };
        hit.extend(last_loss.into_iter().filter_map(still_lacks_data));
        // Replicas with another fault at that time may have been out of sync. A wrong clock does not make a follower lag.
        let is_on = |other: &&Fault| {
            other.start <= one.start
                && other.nature.effect != Effect::MovesClocks
                && other.nature.impact.is_some()
                && other.healed.is_none_or(|end| Some(end) >= one.start)
        };
        if hit.len() >= min_in_sync.max(2) {
            hit.extend(faults.all.iter().filter(is_on).flat_map(|other| &other.nodes));
        }
        hit.len()
    }
}

impl Faults {
    fn taking_data(&self) -> impl Iterator<Item = &Fault> {
        self.all.iter().filter(|fault| fault.nature.effect == Effect::TakesData)
    }

    /// Whether a fault that began between two times destroyed data that a broker had written. Killing a process does not.
    pub(crate) fn took_data(&self, node: i32, from: i64, to: i64) -> bool {
        self.taking_data().any(|fault| {
            fault.nodes.contains(&node)
                && fault.start.is_some_and(|start| (from..=to).contains(&start))
        })
    }

    /// The row of the fault by which this many replicas can have forgotten a new log start offset, which was set at this time and
    /// before these rows.
    #[must_use]
    pub fn start_offset_forgotten(
        &self,
        set_at: Option<i64>,
        rows: Range<usize>,
        replicas: usize,
    ) -> Option<usize> {
        let is_soon = |row: usize, time: Option<i64>| {
            let after = time.zip(set_at).map(|(time, set_at)| time.saturating_sub(set_at));
            rows.contains(&row) && after.is_none_or(|after| after <= CHECKPOINT_NS)
        };
        let own = self.all.iter().filter(|fault| is_soon(fault.row, fault.start));
        let own = Vec::from_iter(own.filter(|fault| self.may_take_down(fault.nature.effect)));
        let nodes = BTreeSet::from_iter(own.iter().flat_map(|fault| &fault.nodes));
        // A paused replica may never hear of the new offset, but the leader that set it forgets it only with its process.
        let last = own.iter().rfind(|fault| !fault.only_pauses());
        let last = last.filter(|_| nodes.len().max(1) >= replicas).map(|fault| fault.row);
        last.or_else(|| {
            let mut foreign = self.foreign.iter().filter(|fault| is_soon(fault.row, fault.time));
            Some(foreign.find(|one| one.nodes >= replicas && self.may_take_down(one.effect))?.row)
        })
    }
}
