//! What one task has of a history that is checked in [stages](crate::stages): some rows, and the records of some topic-partitions.

use super::Recording;
use super::letters::Letter;
use super::pool::Fact;
use perjury_history::{History, KeyId, MopRef};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How a history is divided. Shards count from 0, and the join has the number after the last.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Division {
    pub(crate) shards: u32,
    /// The shard of each topic-partition, by its id.
    pub(crate) owners: Vec<u32>,
    /// Whether these ascend, and each row keeps its lowest and its highest topic-partition in every shard.
    pub(crate) is_ordered: bool,
    /// How many rows the whole history has.
    pub(crate) events: usize,
    pub(crate) details: Details,
}

/// What polled records show besides their offsets and values.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Details {
    /// Whether any has a key.
    pub(crate) have_keys: bool,
    /// The greatest timestamp, in milliseconds.
    pub(crate) newest: Option<i64>,
}

impl Details {
    pub(crate) fn of(history: &History) -> Self {
        history.record_metas().map(Details::from).fold(Details::default(), Details::and)
    }

    pub(crate) fn and(self, other: Details) -> Self {
        Details {
            have_keys: self.have_keys || other.have_keys,
            newest: self.newest.max(other.newest),
        }
    }
}

impl From<&perjury_history::RecordMeta> for Details {
    fn from(meta: &perjury_history::RecordMeta) -> Self {
        Details { have_keys: meta.key.is_some(), newest: meta.ts }
    }
}

/// A question of the join to a shard.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Asked {
    pub(crate) name: String,
    pub(crate) about: Letter,
}

/// The answer to a question, or the message of a panic.
pub(crate) type Reply = Result<Letter, String>;

/// The place of one task in a division, and its correspondence.
#[derive(Debug)]
pub(crate) struct Share<'d> {
    pub(crate) division: &'d Division,
    pub(crate) own: u32,
    /// For each row, its row in the whole history.
    pub(crate) numbers: &'d [u32],
    /// What other shards have found, and what this one has found for them.
    pub(crate) heard: Vec<&'d Fact>,
    pub(crate) told: Mutex<BTreeSet<Fact>>,
    /// What each shard has answered the join, and what it has yet to answer.
    pub(crate) replies: Vec<BTreeMap<&'d Asked, &'d Reply>>,
    pub(crate) pending: Mutex<BTreeSet<(u32, Asked)>>,
}

/// An analysis that panics leaves these collections whole.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The topic-partitions that a row sends to or polls.
pub(crate) fn each_key(history: &History, row: usize, mut each: impl FnMut(KeyId)) {
    for mop in history.mops(row) {
        match mop {
            MopRef::Send { key, .. } => each(key),
            MopRef::Poll(Some(poll)) => poll.groups().for_each(|group| each(group.key)),
            MopRef::Poll(None) => {}
        }
    }
}

/// The least range that has both.
pub(crate) fn hull(one: &Range<u32>, other: &Range<u32>) -> Range<u32> {
    match (one.is_empty(), other.is_empty()) {
        (true, _) => other.clone(),
        (_, true) => one.clone(),
        _ => one.start.min(other.start)..one.end.max(other.end),
    }
}

impl Recording<'_> {
    /// The row of the whole history that this one is.
    #[inline]
    pub(crate) fn number(&self, row: usize) -> usize {
        self.share.map_or(row, |share| share.numbers[row] as usize)
    }

    /// This row of the whole history, if it is here.
    pub(crate) fn row_of(&self, number: usize) -> Option<usize> {
        let Some(share) = self.share else { return Some(number) };
        share.numbers.binary_search(&u32::try_from(number).ok()?).ok()
    }

    /// The index of the event in this row, as sentences name it.
    #[inline]
    pub(crate) fn index(&self, row: usize) -> u64 {
        self.first() + self.number(row) as u64
    }

    /// The row of the event with this index, if it is here.
    pub(crate) fn row_at(&self, index: u64) -> Option<usize> {
        self.row_of(usize::try_from(index.checked_sub(self.first())?).ok()?)
    }

    /// How many rows the whole history has.
    pub(crate) fn whole_len(&self) -> usize {
        self.share.map_or(self.len(), |share| share.division.events)
    }

    /// What the polled records of the whole history show.
    pub(crate) fn details(&self) -> Details {
        self.share.map_or_else(|| Details::of(self), |share| share.division.details)
    }

    /// Whether the records of this topic-partition are here. What is about none belongs to the join.
    pub(crate) fn owns(&self, key: Option<KeyId>) -> bool {
        self.share.is_none_or(|share| self.shard_of(key) == share.own)
    }

    /// The shard that has the records of this topic-partition.
    pub(crate) fn shard_of(&self, key: Option<KeyId>) -> u32 {
        let Some(Share { division, .. }) = self.share else { return 0 };
        key.map_or(division.shards, |key| division.owners[key.index()])
    }

    /// All shards.
    pub(crate) fn every_shard(&self) -> Range<u32> {
        0..self.share.map_or(0, |share| share.division.shards)
    }

    /// The shards that may have records of this row.
    pub(crate) fn shards_at(&self, row: usize) -> Range<u32> {
        let Some(share) = self.share.filter(|share| share.division.is_ordered) else {
            return self.every_shard();
        };
        let mut all = 0..0;
        each_key(self, row, |key| {
            let owner = share.division.owners[key.index()];
            all = hull(&all, &(owner..owner + 1));
        });
        all
    }
}
