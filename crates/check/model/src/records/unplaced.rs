//! Values that were sent both to a partition and to its topic without a partition.
//!
//! The partitioner may have chosen that same partition, so a record with such a value may come from either send.

use super::key::KeyIndex;
use super::slot::Slot;
use crate::options::Contract;
use crate::rows::{Recording, unplaced_keys};
use perjury_history::KeyId;

/// Marks these values in the tables of their partitions.
pub(crate) fn mark_unplaced(history: &Recording<'_>, tables: &mut [KeyIndex], contract: Contract) {
    let ids = (0u32..).map(KeyId).take(tables.len());
    let pairs: Vec<(KeyId, KeyId)> = ids
        .flat_map(|id| unplaced_keys(history, id).into_iter().map(move |other| (id, other)))
        .collect();
    if pairs.is_empty() || contract != Contract::Kafka {
        return;
    }
    let is_sent =
        |table: &KeyIndex, slot: Slot| table.writer(slot).or(table.open_writer(slot)).is_some();
    let mut both = Vec::new();
    for (id, other) in pairs {
        let (table, of_topic) = (&tables[id.index()], &tables[other.index()]);
        let is_both = |slot: &Slot| {
            is_sent(table, *slot)
                && of_topic.slot_of(table.value(*slot)).is_some_and(|same| is_sent(of_topic, same))
        };
        both.extend(table.slots().filter(is_both).map(|slot| (id, slot)));
    }
    for (id, slot) in both {
        tables[id.index()].send_unplaced(slot);
    }
}
