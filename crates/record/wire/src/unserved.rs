//! Counts the responses that have left a client without progress, so that a stall can be held against the broker.

use perjury_history::responses::Unserved;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

/// Consumers that wait at the end of a log and then go away leave their entries behind.
const ENTRIES_MAX: usize = 10_000;

/// What a request wants of a topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Demand {
    /// To append to it.
    Write {
        /// The topic-partition.
        key: String,
    },
    /// Its records.
    Read {
        /// The topic-partition.
        key: String,
        /// The offset of the Fetch request.
        offset: i64,
    },
}

/// The responses to each demand since the last one that met it.
#[derive(Debug, Default)]
pub(crate) struct UnservedDemands(Mutex<HashMap<Demand, Unserved>>);

impl UnservedDemands {
    /// Takes in a response. One that has no error may still lack records.
    pub(crate) fn add(&self, demand: Demand, is_served: bool, error_code: i16) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if is_served {
            all.remove(&demand);
            return;
        }
        if all.len() >= ENTRIES_MAX {
            all.clear();
        }
        let one = all.entry(demand).or_default();
        one.responses += 1;
        one.last_error = (error_code != 0).then(|| crate::error_name(error_code));
    }

    pub(crate) fn get(&self, demand: &Demand) -> Option<Unserved> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(demand).cloned()
    }
}
