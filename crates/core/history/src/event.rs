//! One row of a history: the operation model in its readable form.
//!
//! # Groups, transactional ids and ends of logs
//! Besides sends and polls, Kafka clients have other functions, whose values are JSON. Operations also carry additional fields
//! ([`Event::ext`]), on the completion or else on the invocation:
//!
//! | `f` | value | beside |
//! |---|---|---|
//! | `list-offsets` | ok: `{key: end}` or `{key: {"beginning", "end", "high_watermark", "last_stable", "leader_epoch"}}` | |
//! | `offsets-for-times` | invoked: `{key: milliseconds}`; ok: `{key: {"offset", "ts"}}` or `{key: null}`, the first record from that time on | |
//! | `peek` | ok: `{key: [[offset, value], …]}`: what a `read_uncommitted` consumer received in a `read_committed` run | |
//! | `commit` | invoked: `{key: offset}` or `{key: {"offset"}}`, the offset of the next record to read; nothing for the consumer's position | `group`, `member`, `generation` |
//! | `committed` | ok: `{key: offset or null}` | `group` |
//! | `assigned`, `revoked`, `lost` | `{"keys": […]}` | `group`, `member`, `generation` |
//! | `init-transactions` | | `transactional_id` |
//! | `seek` | `{key: offset}`: the client moves its consumer; an assign that moves it to the beginning says `seek_to_beginning` | |
//! | `pause`, `resume` | `[key, …]`: the application pauses or resumes these keys of its consumer | |
//! | `delete-records` | `{key: offset}`, deletes all records below it; -1 for all records; ok: where the log begins now | |
//! | `alter-consumer-group-offsets` | `{key: offset}` | `group` |
//! | `unsubscribe`, `close` | the consumer forgets its positions | |
//! | `create-topics`, `delete-topics`, `delete-groups` | names | |
//! | `subscribe` | keys | `group`, `member` |
//! | `send`, `txn` | micro-operations | `acks` and `idempotence` of a producer that differs from the configuration |
//! | `send`, `txn` | micro-operations | `record_ts`: the timestamp that the producer gave its records, in milliseconds |
//! | `send` | micro-operations | `producer`: the process whose producer sent it, where one has several operations in flight |
//! | any | | `host`: the machine whose clock timed the process, where clients ran on several |
//! | `assign`, `poll` | | `offset` from which the client asked to read |
//! | `assign`, `subscribe`, `poll` | | `isolation_level` of a consumer that has another one than the configuration says |
//! | `poll`, `txn` | micro-operations | `rebalance_log`: `[{"type": "assigned", "keys": […], "generation": 3}]`, in order |
//! | `send`, `txn` | micro-operations | `transactional_id`; `commit_at`: when the commit was invoked, in nanoseconds since the start of the run; `offsets`: `{key: offset}` that the transaction commits for `group`; `derived`: `[[input key, input value, output key, output value], …]` |
//!
//! An unnamed member is identified by its process. Static members must be named, since a new process continues as the same member. All
//! unnamed groups count as one group. `lost` is a `revoked` that the group decided without the member. Automatic offset commits are not
//! recorded, so they must be disabled if groups are checked.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A key or a value: an integer or a string.
///
/// A key stands for one topic-partition (`"orders-2"` in histories of our own, usually an integer in Jepsen's). EDN
/// keywords are strings that begin with a colon; any other datum is a string that holds its EDN text.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Scalar {
    /// A signed 64-bit integer.
    Int(i64),
    /// Any other scalar, as text.
    Str(Box<str>),
}

impl Scalar {
    /// The value of a tombstone, which is `null` in JSON and `nil` in EDN. Unlike other values it does not identify its record.
    pub const TOMBSTONE: &'static str = "nil";

    /// The integer, if it is one.
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Scalar::Int(i) => Some(*i),
            Scalar::Str(_) => None,
        }
    }
}

/// A derived implementation would create an error for every string before it tries the second variant.
impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let scalar = match serde_json::Value::deserialize(from)? {
            serde_json::Value::String(text) => Some(text.into()),
            other => other.as_i64().map(Scalar::Int),
        };
        scalar.ok_or_else(|| serde::de::Error::custom("expected a 64-bit integer or a string"))
    }
}

impl From<i64> for Scalar {
    fn from(value: i64) -> Self {
        Scalar::Int(value)
    }
}

impl From<&str> for Scalar {
    fn from(value: &str) -> Self {
        Scalar::Str(value.into())
    }
}

impl From<String> for Scalar {
    fn from(value: String) -> Self {
        Scalar::Str(value.into_boxed_str())
    }
}

impl std::fmt::Display for Scalar {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Scalar::Int(i) => write!(f, "{i}"),
            Scalar::Str(s) => f.write_str(s),
        }
    }
}

/// The process of an event: a logical single-threaded client, the nemesis that injects faults, or the observed cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Process {
    /// A client, numbered from 0. A process whose operation ended in info is retired and its number is never reused.
    Client(u32),
    /// The process that injects faults. Its events are always info.
    Nemesis,
    /// Observations of the cluster: formation, leader changes, log lines. Its events are always info.
    Cluster,
}

impl Process {
    /// Whether this is a client, whose operations are analysed.
    pub fn is_client(self) -> bool {
        matches!(self, Process::Client(_))
    }
}

impl std::fmt::Display for Process {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Process::Client(n) => write!(f, "{n}"),
            Process::Nemesis => f.write_str("nemesis"),
            Process::Cluster => f.write_str("cluster"),
        }
    }
}

/// The type of an event: the invocation of an operation, or its outcome.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The operation was invoked; its outcome is not known yet.
    Invoke,
    /// It definitely happened.
    Ok,
    /// It definitely did not happen.
    Fail,
    /// Unknown: it may have happened, or may still happen at any later time.
    Info,
}

impl Kind {
    /// The word used in every format.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }

    /// Whether this ends an operation.
    pub fn is_completion(self) -> bool {
        self != Kind::Invoke
    }
}

/// The function of an operation (Jepsen's `:f`).
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum F {
    /// Only sends.
    Send,
    /// Only polls.
    Poll,
    /// Sends and polls mixed; also any transaction of a general history.
    Txn,
    /// Assigns exactly these topic-partitions to the consumer.
    Assign,
    /// The consumer joins a group for the topics of these keys.
    Subscribe,
    /// The client is torn down; completes as info.
    Crash,
    /// Dumps the broker's state of topic-partitions; not analysed.
    DebugTopicPartitions,
    /// Anything else: a fault (`kill`, `pause`, …), a cluster event (`leader`, `formation`, …), or the function of a
    /// general history (`read`, `write`, `cas`, …).
    Other(Box<str>),
}

impl F {
    /// The name used in every format.
    pub fn as_str(&self) -> &str {
        match self {
            F::Send => "send",
            F::Poll => "poll",
            F::Txn => "txn",
            F::Assign => "assign",
            F::Subscribe => "subscribe",
            F::Crash => "crash",
            F::DebugTopicPartitions => "debug-topic-partitions",
            F::Other(s) => s,
        }
    }

    /// The function of that name; unknown names are [`F::Other`].
    pub fn parse(name: &str) -> F {
        match name {
            "send" => F::Send,
            "poll" => F::Poll,
            "txn" => F::Txn,
            "assign" => F::Assign,
            "subscribe" => F::Subscribe,
            "crash" => F::Crash,
            "debug-topic-partitions" => F::DebugTopicPartitions,
            other => F::Other(other.into()),
        }
    }
}

/// What a record carried besides its offset and value. Every field is absent when it is not known.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RecordMeta {
    /// The record's timestamp in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ts: Option<i64>,
    /// The record's key.
    #[serde(default, deserialize_with = "as_text", skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The leader epoch under which the record was appended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i32>,
    /// What differs from what was sent (`"checksum"`, `"key"`, `"partition"`, …). Absent when intact.
    #[serde(default, deserialize_with = "as_text", skip_serializing_if = "Option::is_none")]
    pub corrupt: Option<String>,
}

/// Any JSON value as its text; `null` and `false` say that there is none.
fn as_text<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    Ok(match serde_json::Value::deserialize(from)? {
        serde_json::Value::Null | serde_json::Value::Bool(false) => None,
        serde_json::Value::String(text) => Some(text),
        other => Some(other.to_string()),
    })
}

impl RecordMeta {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        matches!(self, RecordMeta { ts: None, key: None, epoch: None, corrupt: None })
    }
}

/// One polled record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Its offset in the topic-partition, if the client received one.
    pub offset: Option<i64>,
    /// Its unique value.
    pub value: Scalar,
    /// What else it carried.
    pub meta: Option<Box<RecordMeta>>,
}

/// The records that one poll returned for one key, in the order received.
pub type PolledKey = (Scalar, Vec<Record>);

/// A micro-operation of a send, poll or txn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mop {
    /// `["send", k, v]` when invoked or never attempted; `["send", k, [offset, v]]` once acknowledged. The offset is null if the
    /// acknowledgement had none.
    Send {
        /// The topic-partition.
        key: Scalar,
        /// The unique value.
        value: Scalar,
        /// Outer `None`: not answered. Inner `None`: answered without an offset.
        offset: Option<Option<i64>>,
    },
    /// `["poll"]` when invoked or never attempted; `["poll", {k: [[offset, v], …]}]` once it has returned.
    Poll(Option<Vec<PolledKey>>),
}

/// Why an operation failed or has an unknown outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OpError {
    /// A short stable code, for instance librdkafka's `_MSG_TIMED_OUT` or Kafka's `NOT_ENOUGH_REPLICAS`.
    pub code: String,
    /// A human-readable message. Empty when the code is enough.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

/// The value of an event.
#[derive(Debug, Clone, PartialEq, Default)]
pub enum Payload {
    /// Nothing.
    #[default]
    None,
    /// The micro-operations of a send, poll or txn.
    Mops(Vec<Mop>),
    /// The keys of an assign, subscribe or debug-topic-partitions.
    Keys(Vec<Scalar>),
    /// Any other value: faults, cluster events, operations of general histories.
    Json(serde_json::Value),
}

/// One row of a history.
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// The position in the history, numbered consecutively from 0.
    pub index: u64,
    /// Monotonic nanoseconds since the start of the run. Absent in some imported histories.
    pub time: Option<i64>,
    /// The process. Absent in some imported histories.
    pub process: Option<Process>,
    /// The event type: invoke, ok, fail or info.
    pub kind: Kind,
    /// The function (Jepsen's `:f`).
    pub f: F,
    /// The argument, or the result.
    pub value: Payload,
    /// Why it failed or is unknown.
    pub error: Option<OpError>,
    /// Everything else, for instance `seek_to_beginning`, `rebalance_log`, `broker`. Empty when there is nothing.
    pub ext: serde_json::Map<String, serde_json::Value>,
}
