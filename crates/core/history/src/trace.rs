//! What the wire, the segments and the brokers' logs hold about one case. A run looks that up for each of its findings and appends it to
//! its history. No verdict depends on it: it puts a proof into the order in which things happened, in terms that Kafka's tools can confirm.
//!
//! Times are nanoseconds of the history. Fields without a description have Kafka's names.

#![expect(missing_docs, reason = "Kafka's protocol guide and message format describe the fields")]

use crate::Scalar;
use serde::{Deserialize, Serialize};

/// All that was found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trace {
    pub case: Case,
    /// The topic-partition of the batches. For an input that was processed twice, it is that of the outputs.
    pub key: String,
    /// The offsets that the case is about.
    pub offsets: Vec<i64>,
    /// In the order in which they were sent.
    pub requests: Vec<Request>,
    pub replicas: Vec<Replica>,
    pub logged: Vec<Logged>,
}

/// Which case of which finding.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Case {
    pub finding: String,
    pub key: Option<String>,
    pub offset: Option<i64>,
    pub value: Option<Scalar>,
}

/// What a request and its response say of one topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The process that opened the client.
    pub client: u32,
    pub broker: i32,
    pub api: String,
    pub correlation_id: i32,
    pub sent: i64,
    /// When it reached the broker, if the proxy held it back.
    pub arrived: Option<i64>,
    /// When the proxy had the response, unless the client got none.
    pub answered: Option<i64>,
    /// Whether the proxy made or changed that.
    pub is_forged: bool,
    /// The name of its error.
    pub error: Option<String>,
    pub body: Body,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Body {
    Produce(Produce),
    EndTxn {
        transactional_id: String,
        producer_id: i64,
        producer_epoch: i16,
        committed: bool,
    },
    Fetch(Fetch),
    /// Of an offset for a group, also in a transaction.
    Commit {
        offset: i64,
    },
    /// The offset that OffsetFetch or ListOffsets returned.
    Answer {
        offset: i64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Produce {
    pub key: String,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub base_sequence: i32,
    pub count: u32,
    pub is_transactional: bool,
    /// That of a response without an error.
    pub base_offset: Option<i64>,
    /// Those that the case is about. Their offsets count from the batch's first.
    pub records: Vec<Record>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    pub fetch_offset: i64,
    /// The offset after the last whole batch.
    pub end: i64,
    /// None unless it was read_committed.
    pub aborted: Option<Vec<Aborted>>,
    /// Those that the case is about.
    pub records: Vec<Record>,
}

/// A transaction that a Fetch response lists as aborted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aborted {
    pub producer_id: i64,
    pub first_offset: i64,
    /// That of its marker, if the response has it.
    pub last_offset: Option<i64>,
}

impl Aborted {
    /// Whether this record of the same response is a part of it.
    #[must_use]
    pub fn has(&self, record: &Record) -> bool {
        self.producer_id == record.producer_id
            && (self.first_offset..self.last_offset.unwrap_or(i64::MAX)).contains(&record.offset)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub offset: i64,
    pub producer_id: i64,
    /// Its value in the history. A record that the run did not write, or that is damaged, has neither that nor a key.
    pub value: Option<i64>,
    pub record_key: Option<String>,
    pub is_tombstone: bool,
}

/// What one broker had stored when the run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    pub broker: i32,
    /// Those at the offsets of the case and its requests, and the markers that end their transactions.
    pub batches: Vec<Batch>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    pub base_offset: i64,
    pub last_offset: i64,
    pub count: i32,
    pub base_sequence: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub partition_leader_epoch: i32,
    pub is_transactional: bool,
    pub marker: Option<Marker>,
    /// Those that the case is about.
    pub records: Vec<Record>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marker {
    pub is_commit: bool,
    /// The end of the millisecond in its timestamp, so that the request which caused the marker is earlier.
    pub time: i64,
}

/// A line in a broker's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logged {
    pub broker: i32,
    pub time: i64,
    pub about: About,
    pub line: String,
}

/// What such a line says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum About {
    /// The in-sync replicas have shrunk to these.
    InSync(Vec<i32>),
    /// The log cleaner has begun with the topic-partition.
    Cleaning,
    /// A warning that names the transactional id.
    Transaction,
}

impl Request {
    /// Whether it was answered without an error.
    #[must_use]
    pub fn succeeded(&self) -> bool {
        self.answered.is_some() && self.error.is_none()
    }

    /// Whether consumers send it, and not producers.
    #[must_use]
    pub fn is_of_consumer(&self) -> bool {
        matches!(self.body, Body::Fetch(_) | Body::Answer { .. }) || self.api == "OffsetCommit"
    }

    /// Its body, if it is a Produce.
    #[must_use]
    pub fn produce(&self) -> Option<&Produce> {
        if let Body::Produce(body) = &self.body { Some(body) } else { None }
    }
}
