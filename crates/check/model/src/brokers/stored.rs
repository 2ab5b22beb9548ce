//! What the last version of each log held, according to its leader's segments.

use crate::answer::Answer;
use perjury_history::stored::{StoredBatch, StoredLog};
use perjury_history::trace::Marker;
use std::collections::BTreeMap;

/// One copy of a record in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredRecord {
    /// Its offset.
    pub offset: i64,
    /// What a broker recognises a retry of its batch by.
    pub batch: BatchIdentity,
    /// The first marker of its producer after it.
    pub marker: Option<StoredMarker>,
}

/// The fields of a batch's header that stay the same in a retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchIdentity {
    /// The producer id, or -1.
    pub producer: i64,
    /// The producer epoch.
    pub epoch: i16,
    /// The base sequence.
    pub sequence: i32,
}

/// A transaction marker in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredMarker {
    /// Its offset.
    pub offset: i64,
    /// Whether it commits.
    pub is_commit: bool,
    /// Its timestamp, rounded up to a millisecond, on the history's clock.
    pub time: i64,
    /// Its producer epoch.
    pub epoch: i16,
    /// The offset of the last record that it decides.
    pub last_record: i64,
}

#[derive(Debug, Default)]
struct Partition {
    /// The last row that shows it.
    read_in: usize,
    records: Vec<StoredRecord>,
    /// The positions of the copies of each value.
    by_value: BTreeMap<i64, Vec<usize>>,
    /// By producer id, the positions of the records that no marker has followed yet.
    open: BTreeMap<i64, Vec<usize>>,
    is_partial: bool,
}

/// The logs that a run has read from segments.
#[derive(Debug, Default)]
pub struct StoredLogs(BTreeMap<String, Partition>);

impl StoredLogs {
    /// The row by which the log of a partition had been read.
    pub(crate) fn read_in(&self, key: &str) -> Option<usize> {
        Some(self.0.get(key)?.read_in)
    }

    pub(crate) fn see(
        &mut self,
        row: usize,
        StoredLog { key, batches, is_partial, .. }: StoredLog,
    ) {
        let partition = self.0.entry(key).or_default();
        partition.is_partial |= is_partial;
        partition.read_in = row;
        let Partition { records, by_value, open, .. } = partition;
        for StoredBatch { offset, producer, epoch, sequence, records: own, marker } in batches {
            if let Some(Marker { is_commit, time }) = marker {
                let decided = open.remove(&producer).unwrap_or_default();
                let last_record = decided.last().map_or(offset, |at| records[*at].offset);
                for at in decided {
                    records[at].marker =
                        Some(StoredMarker { offset, is_commit, time, epoch, last_record });
                }
            }
            for [offset, value] in own {
                by_value.entry(value).or_default().push(records.len());
                open.entry(producer).or_default().push(records.len());
                let batch = BatchIdentity { producer, epoch, sequence };
                records.push(StoredRecord { offset, batch, marker: None });
            }
        }
    }

    /// Whether the history has no log at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether only the beginning of this log is known.
    pub(crate) fn is_partial(&self, key: &str) -> bool {
        self.0.get(key).is_some_and(|partition| partition.is_partial)
    }

    /// The copies of the record with this value that a topic-partition held in the end, in the order of their offsets.
    #[must_use]
    pub fn copies(&self, key: &str, value: i64) -> Answer<Vec<StoredRecord>> {
        let Some(partition) = self.0.get(key) else { return Answer::NotRecorded };
        match partition.by_value.get(&value) {
            Some(all) => Answer::Shown(all.iter().map(|at| partition.records[*at]).collect()),
            None if partition.is_partial => Answer::NotRecorded,
            None => Answer::RuledOut,
        }
    }
}
