//! Rebuilds logs from the Fetch responses of a run's final reads, for brokers whose segments Perjury cannot read.

use super::segments::stored_batch;
use perjury_cluster::proxy::wire::Fetched;
use perjury_history::stored::{StoredBatch, StoredLog};
use std::collections::BTreeMap;

/// What the responses have shown of one log.
#[derive(Debug, Default)]
pub(super) struct FetchedLog {
    /// By their base offsets.
    batches: BTreeMap<i64, StoredBatch>,
    /// The broker that answered last.
    pub(super) broker: i32,
    /// Where the first request began, and up to which offset the responses follow each other without a gap.
    covered: Option<[i64; 2]>,
    /// Whether responses differ about an offset, or have their batches out of order.
    is_inconsistent: bool,
}

impl FetchedLog {
    /// Takes in a response. The history began `started_ms` after 1970.
    pub(super) fn add(&mut self, fetched: &Fetched, started_ms: i64) {
        let (headers, mut records) = (&fetched.batches.headers, &fetched.batches.records[..]);
        self.is_inconsistent |=
            !headers.is_sorted_by(|one, next| one.last_offset < next.base_offset);
        for header in headers {
            let count = usize::try_from(header.count).unwrap_or(0).min(records.len());
            let batch = stored_batch(*header, &records[..count], &fetched.key, started_ms);
            records = &records[count..];
            self.is_inconsistent |=
                *self.batches.entry(batch.offset).or_insert_with(|| batch.clone()) != batch;
        }
        let Some(end) = fetched.batches.end else { return };
        let [start, covered] = self.covered.get_or_insert([fetched.fetch_offset, end]);
        if fetched.fetch_offset <= *covered && end >= *start {
            (*start, *covered) = (fetched.fetch_offset.min(*start), end.max(*covered));
        }
    }

    /// The log of a topic-partition that spans these offsets, as far as the responses show it from its start.
    pub(super) fn into_log(self, key: &str, [from, to]: [i64; 2]) -> Option<StoredLog> {
        let [_, end] = self.covered.filter(|[start, _]| *start <= from && !self.is_inconsistent)?;
        let batches = self.batches.into_values().take_while(|batch| batch.offset < end).collect();
        Some(StoredLog { key: key.to_owned(), broker: self.broker, batches, is_partial: end < to })
    }
}
