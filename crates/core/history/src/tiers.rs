//! The row that says which records of tiered topics were only in remote storage when the final reads began (KIP-405).

use crate::note::{ClusterNote, Observation};
use crate::{History, Note};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// The offsets from the start of each log up to the start of its leader's local log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RemoteOffsets {
    /// By topic-partition. Those without a remote record are left out.
    pub offsets: BTreeMap<String, Range<i64>>,
}

impl RemoteOffsets {
    /// Those of this history, if it has the row.
    #[must_use]
    pub fn of(history: &History) -> Option<RemoteOffsets> {
        (0..history.len()).rev().find_map(|row| match history.note(row)? {
            Note::Cluster(ClusterNote { seen: Observation::RemoteOffsets(all), .. }) => Some(all),
            _ => None,
        })
    }

    /// Whether this offset of a topic-partition is among them.
    #[must_use]
    pub fn has(&self, key: &str, offset: i64) -> bool {
        self.offsets.get(key).is_some_and(|remote| remote.contains(&offset))
    }
}
