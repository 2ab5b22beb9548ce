//! The brokers: replication, elections, markers, retention and compaction.

use super::World;
use crate::trace::{Datum, Offset, Outcome, Record, Row, Transaction};
use perjury_history::IsolationLevel;
use serde_json::json;
use std::collections::BTreeMap;

/// A record in the leader's log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stored {
    /// Its send, by the row of the invocation and its place there.
    pub(super) send: (Row, usize),
    pub(super) value: Datum,
    pub(super) key: Datum,
    pub(super) transaction: Option<Transaction>,
    pub(super) is_compacted: bool,
}

/// One partition.
#[derive(Debug, Clone, Default)]
pub(super) struct Replicas {
    /// The leader's log. A marker is `None`.
    pub(super) log: Vec<Option<Stored>>,
    /// How much of it every in-sync replica has.
    pub(super) high_watermark: usize,
    pub(super) start: usize,
    /// The transactions that have records here and no marker.
    pub(super) open: Vec<Transaction>,
}

/// The outcomes that the coordinator has decided.
pub(super) type Transactions = BTreeMap<Transaction, Outcome>;

pub(super) fn offset(place: usize) -> Offset {
    Offset::try_from(place).unwrap_or(Offset::MAX)
}

impl Replicas {
    /// Where the log ends for clients of this isolation level.
    pub(super) fn end(&self, isolation: IsolationLevel) -> usize {
        let is_open = |stored: &Option<Stored>| {
            stored.and_then(|stored| stored.transaction).is_some_and(|id| self.open.contains(&id))
        };
        let first = self
            .log
            .iter()
            .position(is_open)
            .filter(|_| isolation == IsolationLevel::ReadCommitted);
        first.map_or(self.high_watermark, |first| first.min(self.high_watermark)).max(self.start)
    }

    /// The records from one position to another that a consumer receives.
    pub(super) fn fetch(
        &self,
        range: std::ops::Range<usize>,
        isolation: IsolationLevel,
        decided: &Transactions,
    ) -> Vec<Record> {
        let is_hidden = |stored: &Stored| {
            let is_aborted =
                stored.transaction.is_some_and(|id| decided.get(&id) != Some(&Outcome::Ok));
            stored.is_compacted || (is_aborted && isolation == IsolationLevel::ReadCommitted)
        };
        let record = |at: usize| {
            let stored = self.log[at].filter(|stored| !is_hidden(stored))?;
            Some(Record { offset: offset(at), value: stored.value })
        };
        range.filter_map(record).collect()
    }
}

impl World {
    /// One step of the brokers.
    pub(super) fn serve(&mut self) {
        let at = self.below(self.partitions.len());
        match self.below(12) {
            0..3 => {
                let behind = self.partitions[at].log.len() - self.partitions[at].high_watermark;
                self.partitions[at].high_watermark += self.below(behind + 1);
            }
            3..6 => self.write_markers(at),
            6 => self.elect(at),
            7..9 => self.expire(at),
            9 => self.coordinate(),
            _ => self.compact(at),
        }
    }

    /// Writes the markers of the transactions that have ended, and waits until they are replicated.
    pub(super) fn write_markers(&mut self, at: usize) {
        let partition = &mut self.partitions[at];
        let before = partition.open.len();
        partition.open.retain(|id| !self.transactions.contains_key(id));
        if partition.open.len() < before {
            partition.log.extend(std::iter::repeat_n(None, before - partition.open.len()));
            partition.high_watermark = partition.log.len();
        }
    }

    /// Kills a leader. Its successor has all committed records, unless the election is unclean.
    pub(super) fn elect(&mut self, at: usize) {
        let fault = self.faults;
        self.faults += 1;
        let note = |phase| json!({"fault": fault, "phase": phase, "target": "leader", "nodes": [1], "key": format!("t-{at}"), "witnessed": true});
        self.note("kill", note("inject"));
        self.note("kill", note("injected"));
        let partition = &self.partitions[at];
        let least = if self.features.unclean { partition.start } else { partition.high_watermark };
        let kept = least + self.below(partition.log.len() - least + 1);
        let partition = &mut self.partitions[at];
        partition.log.truncate(kept);
        partition.high_watermark = partition.high_watermark.min(kept);
        self.note("kill", note("healed"));
    }

    fn expire(&mut self, at: usize) {
        let partition = &self.partitions[at];
        let is_due = |stored: &&Option<Stored>| match (stored, self.features.retention) {
            _ if self.features.tiny => true,
            (Some(stored), Some(rows)) => stored.send.0 + rows <= self.row,
            (None, rows) => rows.is_some(),
            (Some(_), None) => false,
        };
        // The segment that is being written stays.
        let stable =
            partition.end(IsolationLevel::ReadCommitted).saturating_sub(1).max(partition.start);
        let due = partition.log[partition.start..stable].iter().take_while(is_due).count();
        self.partitions[at].start += self.below(due + 1);
    }

    fn compact(&mut self, at: usize) {
        if !self.features.compacted {
            return;
        }
        let stable = self.partitions[at].end(IsolationLevel::ReadCommitted);
        let cleaned = self.below(stable + 1);
        let log = &mut self.partitions[at].log;
        let is_aborted = |stored: &Stored| {
            stored.transaction.is_some_and(|id| self.transactions.get(&id) != Some(&Outcome::Ok))
        };
        for place in 0..cleaned {
            let (this, later) = log[place..stable].split_at_mut(1);
            let Some(stored) = &mut this[0] else { continue };
            let mut later = later.iter().flatten();
            // A tombstone goes only long after what it deletes; a history is too short for that.
            stored.is_compacted |= is_aborted(stored)
                || later.any(|other| other.key == stored.key && !is_aborted(other));
        }
    }
}
