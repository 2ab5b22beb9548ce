//! Progress counters of a run, for display.

use perjury_history::Kind;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

/// Offsets that acknowledgements of one partition carried; impossible ones before the first.
#[derive(Debug)]
struct Offsets {
    lowest: AtomicI64,
    highest: AtomicI64,
    last: AtomicI64,
}

/// Counters that only grow.
#[derive(Debug, Default)]
pub struct Progress {
    /// Acknowledged sends.
    pub sends_ok: AtomicU64,
    /// Sends that definitely failed.
    pub sends_failed: AtomicU64,
    /// Sends of unknown outcome.
    pub sends_unknown: AtomicU64,
    /// Polled records.
    pub polled: AtomicU64,
    /// Faults that were injected.
    pub faults: AtomicU64,
    /// Clean stops that became kills.
    pub stops_killed: AtomicU64,
    /// New epochs that idempotent producers began.
    pub epochs_raised: AtomicU64,
    /// By partition, in tables of 1, 2, 4, … of them that are made when needed, so that nobody needs a lock.
    offsets: [OnceLock<Box<[Offsets]>>; 32],
}

impl Progress {
    /// Records of one partition were acknowledged with these offsets, in this order.
    pub(crate) fn acknowledged(
        &self,
        partition: i32,
        offsets: impl IntoIterator<Item = Option<i64>>,
    ) {
        let (mut count, mut lowest, mut highest, mut last) = (0, i64::MAX, None, None);
        for offset in offsets {
            lowest = lowest.min(offset.unwrap_or(i64::MAX));
            (count, highest, last) = (count + 1, highest.max(offset), offset.or(last));
        }
        self.sends_ok.fetch_add(count, Ordering::Relaxed);
        if let Some((highest, last)) = highest.zip(last) {
            let known = self.offsets_of(partition);
            known.lowest.fetch_min(lowest, Ordering::Relaxed);
            known.highest.fetch_max(highest, Ordering::Relaxed);
            known.last.store(last, Ordering::Relaxed);
        }
    }

    pub(crate) fn not_acknowledged(&self, kind: Kind) {
        let counter = if kind == Kind::Fail { &self.sends_failed } else { &self.sends_unknown };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn lowest_acknowledged(&self, partition: i32) -> Option<i64> {
        Some(self.offsets_of(partition).lowest.load(Ordering::Relaxed)).filter(|at| *at < i64::MAX)
    }

    /// The highest offset of a partition that any acknowledgement carried.
    pub fn highest_acknowledged(&self, partition: i32) -> Option<i64> {
        Some(self.offsets_of(partition).highest.load(Ordering::Relaxed)).filter(|at| *at >= 0)
    }

    /// The offset of a partition that the newest acknowledgement carried: near the end of the log, also after the log
    /// lost its tail.
    pub fn last_acknowledged(&self, partition: i32) -> Option<i64> {
        Some(self.offsets_of(partition).last.load(Ordering::Relaxed)).filter(|at| *at >= 0)
    }

    fn offsets_of(&self, partition: i32) -> &Offsets {
        let place = partition.unsigned_abs() as usize + 1;
        let size = 1 << place.ilog2();
        let none = |_| Offsets {
            lowest: AtomicI64::new(i64::MAX),
            highest: AtomicI64::new(-1),
            last: AtomicI64::new(-1),
        };
        let table = &self.offsets[place.ilog2() as usize];
        &table.get_or_init(|| (0..size).map(none).collect())[place - size]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_has_its_highest_and_its_last_offset() {
        let progress = Progress::default();
        for p in 0..9 {
            assert_eq!(progress.highest_acknowledged(p), None);
            progress.acknowledged(p, [Some(20 + i64::from(p)), Some(p.into()), None]);
        }
        for p in 0..9 {
            assert_eq!(progress.highest_acknowledged(p), Some(20 + i64::from(p)));
            assert_eq!(progress.last_acknowledged(p), Some(p.into()));
        }
        assert_eq!(progress.sends_ok.load(Ordering::Relaxed), 27);
    }
}
