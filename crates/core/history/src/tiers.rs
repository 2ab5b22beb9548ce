//! The row that says which records of tiered topics were only in remote storage when the final reads began (KIP-405).

use crate::{History, Process};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// The function of the row. Its process is the cluster.
pub const FUNCTION: &str = "remote-offsets";

/// The offsets from the start of each log up to the start of its leader's local log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct RemoteOffsets {
    /// By topic-partition. Those without a remote record are left out.
    pub offsets: BTreeMap<String, Range<i64>>,
}

impl RemoteOffsets {
    /// Those of this history, if it has the row.
    #[must_use]
    pub fn of(history: &History) -> Option<RemoteOffsets> {
        let row = (0..history.len()).rev().find(|row| {
            history.process(*row) == Some(Process::Cluster) && history.f(*row).as_str() == FUNCTION
        })?;
        RemoteOffsets::deserialize(history.json(row)?).ok()
    }

    /// Whether this offset of a topic-partition is among them.
    #[must_use]
    pub fn has(&self, key: &str, offset: i64) -> bool {
        self.offsets.get(key).is_some_and(|remote| remote.contains(&offset))
    }
}
