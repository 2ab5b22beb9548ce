//! The layer of the logs: where they begin and end, and what they may have dropped.

use super::removals::Removals;
use super::sightings::Sightings;
use super::starts::Beginnings;
use crate::consumers::Consumers;
use crate::records::Slot;
use perjury_history::KeyId;
use rustc_hash::FxHashSet;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::OnceLock;

/// What is known of the logs. Each table is built when it is first asked for.
pub struct Logs<'a> {
    consumers: Consumers<'a>,
    removals: OnceLock<Removals>,
    beginnings: OnceLock<Beginnings>,
    sightings: OnceLock<Vec<Sightings>>,
    pub(super) certain_ends: OnceLock<Vec<OnceLock<Option<i64>>>>,
    pub(super) first_uses: OnceLock<Vec<OnceLock<usize>>>,
    /// By topic-partition and place, the first row in which a record at that place or a later one was sent.
    pub(super) first_sends: OnceLock<Vec<OnceLock<Vec<usize>>>>,
    pub(super) stable: OnceLock<BTreeSet<KeyId>>,
    pub(super) stored: OnceLock<FxHashSet<(KeyId, Slot)>>,
}

impl<'a> Deref for Logs<'a> {
    type Target = Consumers<'a>;

    #[inline]
    fn deref(&self) -> &Consumers<'a> {
        &self.consumers
    }
}

impl<'a> Logs<'a> {
    pub(crate) fn new(consumers: Consumers<'a>) -> Self {
        let (removals, beginnings, sightings, certain_ends, first_uses, stable, stored) =
            Default::default();
        Logs {
            consumers,
            removals,
            beginnings,
            sightings,
            certain_ends,
            first_uses,
            first_sends: OnceLock::new(),
            stable,
            stored,
        }
    }

    /// What may be gone from logs because it was superseded or deleted.
    pub fn removals(&self) -> &Removals {
        self.removals.get_or_init(|| Removals::find(self))
    }

    /// Where logs begin.
    pub fn beginnings(&self) -> &Beginnings {
        self.beginnings.get_or_init(|| Beginnings::find(self, self.removals()))
    }

    /// The last looks at a topic-partition.
    pub fn sightings(&self, id: KeyId) -> &Sightings {
        &self.sightings.get_or_init(|| Sightings::find(self))[id.index()]
    }
}
