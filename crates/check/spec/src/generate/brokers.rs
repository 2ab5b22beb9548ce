//! The brokers: replication, elections, markers, retention and compaction.

use super::World;
use crate::trace::{Datum, Offset, Outcome, Record, Row, Transaction};
use perjury_history::IsolationLevel;
use serde_json::json;

/// A record in the leader's log. Long runs keep tens of millions, so it is small.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Stored {
    /// Its send, by the row of the invocation and its place there.
    pub(super) invoked: Row,
    pub(super) place: u32,
    pub(super) value: Datum,
    pub(super) key: u8,
    pub(super) is_transactional: bool,
    pub(super) is_compacted: bool,
}

impl Stored {
    fn transaction(&self) -> Option<Transaction> {
        self.is_transactional.then_some(self.invoked)
    }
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
    /// None of those has a record below this offset.
    settled: usize,
    /// How far successful polls have read without a gap. A consumer that may start anywhere starts here or just below.
    pub(super) read: usize,
    /// The group's member that owns it, by its place among the clients, and the group's offset.
    pub(super) owner: Option<usize>,
    pub(super) committed: Option<usize>,
}

/// The outcomes that the coordinator has decided.
#[derive(Debug, Default)]
pub(super) struct Transactions(Vec<Option<Outcome>>);

impl Transactions {
    /// The first decision stands.
    pub(super) fn decide(&mut self, id: Transaction, outcome: Outcome) {
        self.0.resize(self.0.len().max(id + 1), None);
        self.0[id].get_or_insert(outcome);
    }

    fn outcome(&self, id: Transaction) -> Option<Outcome> {
        *self.0.get(id)?
    }

    fn is_uncommitted(&self, stored: &Stored) -> bool {
        stored.transaction().is_some_and(|id| self.outcome(id) != Some(Outcome::Ok))
    }
}

pub(super) fn offset(place: usize) -> Offset {
    Offset::try_from(place).unwrap_or(Offset::MAX)
}

impl Replicas {
    /// Appends a record, which only the leader has so far.
    pub(super) fn append(&mut self, stored: Stored) {
        if self.open.is_empty() {
            self.settled = self.log.len();
        }
        self.open.extend(stored.transaction().filter(|id| !self.open.contains(id)));
        self.log.push(Some(stored));
    }

    /// Keeps only the offsets below this one.
    pub(super) fn truncate(&mut self, kept: usize) {
        self.log.truncate(kept);
        for mark in [&mut self.high_watermark, &mut self.settled, &mut self.read] {
            *mark = kept.min(*mark);
        }
    }

    /// The first record of a transaction that has no marker, or else the end of the log.
    fn first_open(&self) -> usize {
        let is_open = |at: &usize| {
            self.log[*at]
                .and_then(|one| one.transaction())
                .is_some_and(|id| self.open.contains(&id))
        };
        let end = self.log.len();
        if self.open.is_empty() { end } else { (self.settled..end).find(is_open).unwrap_or(end) }
    }

    /// Where the log ends for clients of this isolation level.
    pub(super) fn end(&self, isolation: IsolationLevel) -> usize {
        let waits = isolation == IsolationLevel::ReadCommitted;
        let end = if waits { self.first_open() } else { self.log.len() };
        end.min(self.high_watermark).max(self.start)
    }

    /// The records from one position to another that a consumer receives.
    pub(super) fn fetch(
        &self,
        range: std::ops::Range<usize>,
        isolation: IsolationLevel,
        decided: &Transactions,
    ) -> Vec<Record> {
        let is_hidden = |stored: &Stored| {
            stored.is_compacted
                || (decided.is_uncommitted(stored) && isolation == IsolationLevel::ReadCommitted)
        };
        let record = |at: usize| {
            let stored = self.log[at].filter(|stored| !is_hidden(stored))?;
            Some(Record { offset: offset(at), value: stored.value })
        };
        let mut records = Vec::with_capacity(range.len());
        records.extend(range.filter_map(record));
        records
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
        partition.open.retain(|id| self.transactions.outcome(*id).is_none());
        if partition.open.len() < before {
            partition.log.extend(std::iter::repeat_n(None, before - partition.open.len()));
            partition.high_watermark = partition.log.len();
            partition.settled = partition.first_open();
        }
    }

    /// Kills a leader.
    pub(super) fn elect(&mut self, at: usize) {
        let fault = self.faults;
        self.faults += 1;
        let note = |phase| json!({"fault": fault, "phase": phase, "target": "leader", "nodes": [1], "key": format!("t-{at}"), "witnessed": true});
        self.note("kill", note("inject"));
        self.note("kill", note("injected"));
        self.fail_over(at);
        self.note("kill", note("healed"));
    }

    /// A leader's successor has all committed records, unless the election is unclean.
    pub(super) fn fail_over(&mut self, at: usize) {
        let partition = &self.partitions[at];
        let least = if self.features.unclean { partition.start } else { partition.high_watermark };
        let kept = least + self.below(partition.log.len() - least + 1);
        self.partitions[at].truncate(kept);
    }

    fn expire(&mut self, at: usize) {
        let partition = &self.partitions[at];
        let is_due = |stored: &&Option<Stored>| match (stored, self.features.retention) {
            _ if self.features.tiny => true,
            (Some(stored), Some(rows)) => stored.invoked + rows <= self.row,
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
        let is_aborted = |stored: &Stored| self.transactions.is_uncommitted(stored);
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
