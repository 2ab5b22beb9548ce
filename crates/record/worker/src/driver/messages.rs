//! The lines of the protocol.

use crate::seam::{Polled, Positions, Received};
use perjury_history::OpError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const PROTOCOL: u32 = 1;

/// A driver's first line.
#[derive(Debug, Deserialize)]
pub(super) struct Greeting {
    pub(super) protocol: u32,
    #[serde(flatten)]
    pub(super) offer: super::Offer,
}

/// Offsets by partition, and by `accept`, `release` or `reject`.
pub(crate) type Acknowledgements = BTreeMap<i32, BTreeMap<&'static str, Vec<i64>>>;

#[derive(Debug, Serialize)]
#[serde(tag = "op", rename_all = "kebab-case")]
pub(super) enum Request<'a> {
    Ping,
    Stack,
    Open { kind: &'a str, properties: &'a BTreeMap<String, String> },
    Close,
    Send { topic: &'a str, partition: i32, records: Vec<Outgoing> },
    InitTransactions,
    BeginTransaction,
    SendOffsets { group: &'a str, topic: &'a str, offsets: &'a BTreeMap<i32, i64> },
    CommitTransaction,
    AbortTransaction,
    Assign { topic: &'a str, offsets: &'a Positions },
    Subscribe { topic: &'a str },
    Poll,
    Pause { topic: &'a str, partitions: &'a [i32] },
    Resume { topic: &'a str, partitions: &'a [i32] },
    Seek { topic: &'a str, offsets: &'a BTreeMap<i32, i64> },
    Commit { topic: &'a str, offsets: &'a BTreeMap<i32, i64> },
    Committed { topic: &'a str, partitions: &'a [i32] },
    Watermarks { topic: &'a str, partition: i32 },
    OffsetForTime { topic: &'a str, partition: i32, timestamp: i64 },
    Acknowledge { offsets: &'a Acknowledgements },
}

#[derive(Debug, Serialize)]
pub(super) struct Envelope<'a> {
    pub(super) id: u64,
    pub(super) client: u64,
    pub(super) timeout_ms: u64,
    #[serde(flatten)]
    pub(super) request: Request<'a>,
}

#[derive(Debug, Serialize)]
pub(super) struct Outgoing {
    pub(super) key: String,
    pub(super) value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) header: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) timestamp: Option<i64>,
}

/// The answer to any request. A misspelt `error` must not pass for a success, so no other field is allowed.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Reply {
    pub(super) id: u64,
    pub(super) error: Option<Failure>,
    /// The properties of an `open` that have no effect.
    pub(super) ignored: Option<Vec<String>>,
    pub(super) stack: Option<Vec<String>>,
    pub(super) results: Option<Vec<Sent>>,
    pub(super) records: Option<Vec<Incoming>>,
    pub(super) events: Option<Vec<Rebalance>>,
    pub(super) member: Option<String>,
    pub(super) generation: Option<i32>,
    pub(super) offsets: Option<Positions>,
    pub(super) watermarks: Option<(i64, i64)>,
    pub(super) partitions: Option<BTreeMap<i32, Option<Failure>>>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Failure {
    pub(super) code: String,
    #[serde(default)]
    pub(super) message: String,
    #[serde(default)]
    pub(super) retriable: bool,
    #[serde(default)]
    pub(super) fatal: bool,
    /// Whether a commit never left the client.
    #[serde(default)]
    pub(super) unsent: bool,
}

impl From<Failure> for OpError {
    fn from(failure: Failure) -> Self {
        OpError { code: failure.code, message: failure.message }
    }
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(super) enum Sent {
    At(i64),
    Not(Failure),
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Incoming {
    pub(super) partition: i32,
    pub(super) offset: i64,
    timestamp: Option<i64>,
    // These may be null, but not missing: that would look like a corrupt record.
    #[serde(deserialize_with = "Option::deserialize")]
    key: Option<String>,
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<String>,
    header: Option<String>,
    pub(super) deliveries: Option<u32>,
}

pub(super) fn polled(topic: &str, records: impl IntoIterator<Item = Incoming>) -> Polled {
    let mut polled = Polled::default();
    for Incoming { partition, offset, timestamp, key, value, header, .. } in records {
        let (key, payload) = (
            key.as_ref().map(String::as_bytes),
            value.as_ref().or(header.as_ref()).map(String::as_bytes),
        );
        polled.take(topic, Received { partition, offset, timestamp, key, payload });
    }
    polled
}

#[derive(Debug, Deserialize)]
pub(super) struct Rebalance {
    #[serde(rename = "type")]
    pub(super) change: Change,
    pub(super) partitions: Vec<i32>,
    pub(super) generation: Option<i32>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Change {
    Assigned,
    Revoked,
    Lost,
}
