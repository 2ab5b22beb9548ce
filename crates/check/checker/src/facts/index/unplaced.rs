//! Values that were sent both to a partition and to its topic without a partition.
//!
//! The partitioner may have chosen that same partition, so a record with such a value may come from either send.

use super::KeyIndex;
use crate::observations::{Recording, unplaced_keys};
use crate::options::Contract;
use perjury_history::{KeyId, Scalar};

/// Marks these values in the tables of their partitions.
pub(crate) fn mark_unplaced(history: &Recording<'_>, tables: &mut [KeyIndex], contract: Contract) {
    let ids = (0u32..).map(KeyId).take(tables.len());
    let pairs: Vec<(KeyId, KeyId)> = ids
        .flat_map(|id| unplaced_keys(history, id).into_iter().map(move |other| (id, other)))
        .collect();
    if pairs.is_empty() || contract != Contract::Kafka {
        return;
    }
    let mut sent = Vec::new();
    for (id, other) in pairs {
        let table = &tables[id.index()];
        let slots =
            table.slots().filter(|slot| table.writer(*slot).or(table.open_writer(*slot)).is_some());
        sent.extend(slots.map(|slot| (id, slot, (other, history.value(table.value(slot))))));
    }
    let questions = sent.iter().map(|(_, _, record)| record.clone()).collect();
    let senders = history.looked_up(
        "sent without a partition",
        questions,
        |(id, value): &(KeyId, Scalar)| {
            let table = &tables[id.index()];
            let slot = table.slot_of(history.value_id(value)?)?;
            table.writer(slot).or(table.open_writer(slot)).map(|_| true)
        },
    );
    for (id, slot, record) in sent {
        if senders.contains_key(&record) {
            tables[id.index()].send_unplaced(slot);
        }
    }
}
