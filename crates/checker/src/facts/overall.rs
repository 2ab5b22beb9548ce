//! Facts across all topic-partitions that the per-partition rules depend on.

use crate::facts::index::{Index, KeyIndex, Sign, Slot};
use crate::facts::removals;
use crate::peers::Peers;
use perjury_history::{Claim, KeyId, Scalar};
use serde::{Deserialize, Serialize};

/// The same in every shard of a history.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Overall {
    /// Whether an ok operation read any record.
    pub(crate) has_reads: bool,
    /// Whether a record that nobody sent may be older than the history.
    pub(crate) has_unsent: bool,
    /// Whether any record has a key.
    pub(crate) names_keys: bool,
    /// The greatest timestamp of a record, in milliseconds.
    pub(crate) newest: Option<i64>,
    /// The first value that several operations sent.
    pub(crate) repeated: Option<(KeyId, Scalar)>,
    /// The first value that is at one offset both as a number and as text.
    pub(crate) retyped: Option<(KeyId, i64)>,
}

impl Overall {
    pub(super) fn find(index: &Index<'_>, peers: &Peers<'_>) -> Self {
        let history = index.history;
        let repeated = |(id, key): (KeyId, &KeyIndex)| {
            let slot = key.slots_with(Sign::Repeated).find(|slot| !key.is_tombstone(*slot))?;
            Some((id, history.value(key.value(slot))))
        };
        let retyped = |(id, key): (KeyId, &KeyIndex)| {
            key.conflicts().find_map(|(_, slots)| {
                let values = || slots.iter().map(|slot| history.value(key.value(Slot(*slot))));
                let number = values().find_map(|value| value.as_int())?;
                let text = Scalar::from(number.to_string());
                values().any(|value| value == text).then_some((id, number))
            })
        };
        let own = Overall {
            has_reads: index.keys().any(|(_, key)| key.totals.read > 0),
            has_unsent: !history.claims.states(Claim::StartedEmpty)
                && index.keys().any(|(_, key)| key.slots_with(Sign::Unsent).len() > 0),
            names_keys: removals::names_keys(history),
            newest: history.record_metas().filter_map(|meta| meta.ts).max(),
            repeated: index.keys().find_map(repeated),
            retyped: index.keys().find_map(retyped),
        };
        peers.gather(own).into_iter().fold(Overall::default(), |all, one| Overall {
            has_reads: all.has_reads || one.has_reads,
            has_unsent: all.has_unsent || one.has_unsent,
            names_keys: all.names_keys || one.names_keys,
            newest: all.newest.max(one.newest),
            repeated: all.repeated.into_iter().chain(one.repeated).min(),
            retyped: all.retyped.into_iter().chain(one.retyped).min(),
        })
    }
}
