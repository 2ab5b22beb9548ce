//! When the cluster's metadata named another leader.

use std::collections::BTreeMap;

/// The times at which partitions got another broker as their leader.
#[derive(Debug, Default)]
pub struct LeaderChanges {
    /// Ascending, by partition.
    of_partitions: BTreeMap<String, Vec<i64>>,
    of_all: Vec<i64>,
    count: u64,
}

impl LeaderChanges {
    pub(crate) fn add(&mut self, key: String, time: Option<i64>) {
        self.of_partitions.entry(key).or_default().extend(time);
        self.of_all.extend(time);
        self.count += 1;
    }

    pub(crate) fn finish(&mut self) {
        self.of_partitions
            .values_mut()
            .chain([&mut self.of_all])
            .for_each(|times| times.sort_unstable());
    }

    /// How many there were.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// When the leader of this partition, or of any, changed next, from this time on.
    #[must_use]
    pub fn next(&self, key: Option<&str>, from: i64) -> Option<i64> {
        let times = key.map_or(Some(&self.of_all), |key| self.of_partitions.get(key))?;
        times.get(times.partition_point(|time| *time < from)).copied()
    }
}
