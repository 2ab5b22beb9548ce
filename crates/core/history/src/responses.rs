//! Responses of brokers that break Kafka's protocol, as the proxy saw them.

use serde::{Deserialize, Serialize};

/// The rule of the protocol that a response breaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Defect {
    /// It cannot be decoded in the version of its request.
    Undecodable,
    /// It lacks a partition that was asked for, has another one, or answers no request that is due.
    WrongAnswer,
    /// It reports success, but has no offset.
    MissingOffset,
    /// The offsets of its record batches do not ascend.
    DisorderedBatches,
    /// A record batch fails its checksum, or has an impossible header.
    DamagedBatch,
    /// It acknowledges offsets that an earlier response gave to another batch.
    OverlappingOffsets,
    /// Bytes follow the end of the message. Clients ignore them.
    TrailingBytes,
}

impl Defect {
    /// Whether clients work correctly in spite of it.
    #[must_use]
    pub fn is_harmless(self) -> bool {
        self == Defect::TrailingBytes
    }
}

/// One or more responses with the same defect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvalidResponse {
    /// What is wrong.
    pub defect: Defect,
    /// The request that it answers.
    #[serde(flatten)]
    pub call: Call,
    /// The topic-partition, unless the defect is in the response as a whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// What the first of them said. It completes the sentence "The response …".
    pub detail: String,
    /// The offsets that they concern, as ranges that include both ends.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offsets: Vec<[i64; 2]>,
    /// When the earlier response that it contradicts was sent, in nanoseconds of the history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contradicts: Option<i64>,
    /// When the first of them was sent, in nanoseconds of the history.
    pub time: i64,
    /// How many there were.
    pub count: u64,
}

impl InvalidResponse {
    /// One response that concerns no offsets yet.
    #[must_use]
    pub fn new(defect: Defect, call: Call, time: i64, key: Option<String>, detail: String) -> Self {
        let (offsets, contradicts) = Default::default();
        InvalidResponse { defect, call, key, detail, offsets, contradicts, time, count: 1 }
    }
}

/// A sentence without its full stop.
impl std::fmt::Display for InvalidResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.call, self.detail)
    }
}

/// Which request a broker answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// The broker's id.
    pub broker: i32,
    /// The name of the API, such as `Produce`.
    pub api: String,
    /// The version of the request.
    pub version: i16,
}

/// Names the response, as in "the Produce v9 response of broker 1".
impl std::fmt::Display for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the {} v{} response of broker {}", self.api, self.version, self.broker)
    }
}

/// The responses in a row that refused to write to a topic-partition, or that had no record for a fetch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unserved {
    /// How many there were, to all clients together.
    pub responses: u64,
    /// The error of the last one, if it had any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
}
