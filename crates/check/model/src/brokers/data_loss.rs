//! The faults that can take from brokers what they had written or remembered.

use super::faults::{Effect, Fault, Faults};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The brokers that may lack what a fault destroyed.
#[derive(Debug, Clone)]
pub struct DataLoss {
    /// The replicas that lost data at that time, or had not recovered from an earlier loss.
    pub(crate) lost: BTreeSet<i32>,
    /// The replicas that lost data, and those that another fault may have kept out of sync.
    pub(crate) lost_or_behind: BTreeSet<i32>,
}

impl Faults {
    /// The faults that destroyed stored data, by their rows. `stays_out_of_sync` says whether a broker left the in-sync replicas after
    /// one time, and had not returned by another.
    pub(crate) fn data_losses(
        &self,
        stays_out_of_sync: impl Fn(i32, i64, i64) -> bool,
    ) -> BTreeMap<usize, DataLoss> {
        self.taking_data().map(|one| (one.row, self.data_loss(one, &stays_out_of_sync))).collect()
    }

    fn data_loss(
        &self,
        one: &Fault,
        stays_out_of_sync: impl Fn(i32, i64, i64) -> bool,
    ) -> DataLoss {
        let (end, mut lost) = (one.healed, BTreeSet::<i32>::new());
        // Faults that began while this one lasted hit their brokers at the same time.
        let is_meanwhile =
            |other: &&Fault| other.start >= one.start && (end.is_none() || other.start <= end);
        lost.extend(self.taking_data().filter(is_meanwhile).flat_map(|other| &other.nodes));
        // A replica that has lost data earlier lacks it until it is in sync again.
        let mut last_loss = BTreeMap::<i32, i64>::new();
        for other in self.taking_data() {
            let began = other.start.filter(|_| other.start < one.start);
            last_loss.extend(other.nodes.iter().filter_map(|node| Some((*node, began?))));
        }
        let still_lacks_data =
            |(node, began): (i32, i64)| stays_out_of_sync(node, began, one.start?).then_some(node);
        lost.extend(last_loss.into_iter().filter_map(still_lacks_data));
        // Replicas with another fault at that time may have been out of sync. A wrong clock does not make a follower lag.
        let is_on = |other: &&Fault| {
            other.start <= one.start
                && other.nature.effect != Effect::MovesClocks
                && other.nature.impact.is_some()
                && other.healed.is_none_or(|end| Some(end) >= one.start)
        };
        let behind = self.all.iter().filter(is_on).flat_map(|other| &other.nodes);
        DataLoss { lost_or_behind: lost.iter().chain(behind).copied().collect(), lost }
    }

    fn taking_data(&self) -> impl Iterator<Item = &Fault> {
        self.all.iter().filter(|fault| fault.takes_data())
    }

    /// Whether a fault that began between two times destroyed data that a broker had written. Killing a process does not.
    pub(crate) fn took_data(&self, node: i32, from: i64, to: i64) -> bool {
        self.taking_data().any(|fault| {
            fault.nodes.contains(&node)
                && fault.start.is_some_and(|start| (from..=to).contains(&start))
        })
    }

    /// The row of the fault by which so many brokers had been taken down, counting the faults that began in these rows and by this time.
    pub(crate) fn took_down(&self, brokers: usize, rows: Range<usize>, by: i64) -> Option<usize> {
        let is_soon = |row: usize, time: Option<i64>| rows.contains(&row) && time <= Some(by);
        let own = self.all.iter().filter(|fault| is_soon(fault.row, fault.start));
        let own = Vec::from_iter(own.filter(|fault| self.may_take_down(fault.nature.effect)));
        let nodes = BTreeSet::from_iter(own.iter().flat_map(|fault| &fault.nodes));
        // A paused broker may miss a change, but the one that made it forgets it only with its process.
        let last = own.iter().rfind(|fault| !fault.only_pauses());
        let last = last.filter(|_| nodes.len().max(1) >= brokers).map(|fault| fault.row);
        last.or_else(|| {
            let mut foreign = self.foreign.iter().filter(|fault| is_soon(fault.row, fault.time));
            Some(foreign.find(|one| one.nodes >= brokers && self.may_take_down(one.effect))?.row)
        })
    }
}
