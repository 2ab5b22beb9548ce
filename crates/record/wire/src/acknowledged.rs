//! Two batches must not be acknowledged at the same offset.

use crate::records::Header;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, PoisonError};

/// How many acknowledged batches of a partition are remembered.
const BATCHES_MAX: usize = 4_096;

/// The offsets that a response gave to a batch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Acknowledgement {
    pub(crate) first: i64,
    pub(crate) last: i64,
    pub(crate) time: i64,
    /// The header as the producer sent it.
    pub(crate) header: Header,
}

impl Acknowledgement {
    /// A broker answers the retry of an idempotent producer's batch with the offsets of the original.
    fn is_retry_of(&self, other: &Acknowledgement) -> bool {
        let identity = |one: &Header| (one.producer_id, one.producer_epoch, one.base_sequence);
        self.header.producer_id >= 0 && identity(&self.header) == identity(&other.header)
    }
}

/// The latest acknowledgements of each topic-partition, by their first offsets. They do not overlap.
#[derive(Debug, Default)]
pub(crate) struct Acknowledged(Mutex<HashMap<String, BTreeMap<i64, Acknowledgement>>>);

impl Acknowledged {
    /// Takes in an acknowledgement, and returns an earlier one of another batch that it overlaps.
    pub(crate) fn add(&self, key: String, new: Acknowledgement) -> Option<Acknowledgement> {
        let mut partitions = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = partitions.entry(key).or_default();
        let before = known.range(..=new.last).next_back().map(|(_, old)| *old);
        let overlapped = before.filter(|old| old.last >= new.first);
        if overlapped.is_some_and(|old| new.is_retry_of(&old)) {
            return None;
        }
        if overlapped.is_some() {
            // The log was cut or has gone wrong here. Every later offset would only repeat that.
            known.retain(|_, old| old.last < new.first);
        }
        known.insert(new.first, new);
        if known.len() > BATCHES_MAX {
            known.pop_first();
        }
        overlapped
    }

    pub(crate) fn forget(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}
