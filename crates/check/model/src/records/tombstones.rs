//! Records without a value. All tombstones of a topic-partition share one slot, so only their offsets tell them apart.

use super::key::KeyIndex;
use crate::options::Contract;
use crate::rows::Recording;
use perjury_history::Scalar;

/// Marks the slot of tombstones in each table. The reference checker takes them for an ordinary value.
pub(crate) fn mark_tombstones(
    history: &Recording<'_>,
    tables: &mut [KeyIndex],
    contract: Contract,
) {
    let value = history.value_id(&Scalar::TOMBSTONE.into());
    if let Some(value) = value.filter(|_| contract == Contract::Kafka) {
        tables.iter_mut().for_each(|table| table.mark_tombstone(value));
    }
}
