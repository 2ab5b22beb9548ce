//! Looks up some records and calls in the capture of a run and in its brokers' segments.

mod fetched_logs;
mod requests;
mod segments;
mod traffic;

pub use segments::{copy_segments, stored_batches, stored_log};
pub use traffic::Traffic;

use crate::witness::value_of;
use perjury_history::trace::Record;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// What to look up. Times are nanoseconds of the history.
#[derive(Debug, Default)]
pub struct Wanted {
    /// The topic-partition.
    pub key: String,
    /// Further ones, of which only the segments are kept.
    pub other_keys: BTreeSet<String>,
    /// Records by their offsets.
    pub offsets: BTreeSet<i64>,
    /// Records by their values.
    pub values: BTreeSet<i64>,
    /// Operations by their processes and times.
    pub calls: Vec<(u32, RangeInclusive<i64>)>,
    /// Which processes had received, or passed over, such a record by when.
    pub reads: Vec<(u32, i64)>,
    /// Whether it matters how the transactions of the records ended.
    pub is_of_transactions: bool,
    /// When the proxy began to deliver the late requests that matter.
    pub released: Option<i64>,
}

fn record(one: &perjury_wire::records::Record, key: &str) -> Record {
    let value = value_of(one, key);
    let record_key = one
        .key
        .as_ref()
        .filter(|_| value.is_some())
        .map(|key| String::from_utf8_lossy(key).into_owned());
    Record {
        offset: one.offset,
        producer_id: one.producer_id,
        value,
        record_key,
        is_tombstone: one.value.is_none(),
    }
}
