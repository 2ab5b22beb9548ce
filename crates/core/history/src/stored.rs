//! What a partition's log held when a run ended, and which EndTxn requests the proxy delivered late. A cause has to agree with both.
//! No verdict depends on them.

use crate::trace::Marker;
use serde::{Deserialize, Serialize};

/// Consecutive batches in the log of a partition's last leader, from its segments or from its Fetch responses. A long log takes several rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredLog {
    /// The topic-partition.
    pub key: String,
    /// The broker whose log it is.
    pub broker: i32,
    /// The batches, in the order of the log.
    pub batches: Vec<StoredBatch>,
    /// Whether the log may go on after its last row, as behind an open transaction that held back the final read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
}

/// One batch of a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredBatch {
    /// Its base offset.
    pub offset: i64,
    /// Its producer id, or -1.
    pub producer: i64,
    /// Its producer epoch, or -1.
    pub epoch: i16,
    /// Its base sequence, or -1.
    pub sequence: i32,
    /// The offset and the value of each intact record that the run wrote.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<[i64; 2]>,
    /// The transaction marker, if it is a control batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub marker: Option<Marker>,
}

/// An EndTxn request that the proxy held back and then delivered. Times are nanoseconds of the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LateEnd {
    /// The process whose producer sent it.
    pub process: u32,
    /// Whether it asks to commit.
    pub committed: bool,
    /// When the producer sent it.
    pub sent: i64,
    /// When it reached the broker.
    pub arrived: i64,
}
