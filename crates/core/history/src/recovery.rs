//! The row that says whether everything worked again after the last fault. It holds what the recorder saw, and no judgement.

use crate::note::{ClusterNote, Observation};
use crate::{History, Note};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How often the control must have read during a stall, to show that the cluster worked. It tries about twice a second.
pub const CONTROL_READS_MIN: u64 = 10;

/// What the tested clients and the replicas did once all faults were healed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recovery {
    /// For how many milliseconds the configured timeouts may hold up a client that works.
    pub timeouts_ms: u64,
    /// The tasks that the recorder gave up on.
    pub stalls: Vec<Stall>,
    /// Whether an open transaction kept the clients from beginning.
    pub is_blocked: bool,
}

/// What has to work again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// A producer gets a write acknowledged, or a transaction committed.
    #[default]
    Write,
    /// A consumer with assigned partitions receives a new record.
    Read,
    /// A group receives a new record, and commits or accepts it.
    Group,
    /// All replicas are in sync.
    Replicate,
    /// A new consumer reads a log from its start to its end.
    ReadBack,
    /// In a watch, a transactional id commits a transaction.
    Transaction,
    /// In a watch, the quorum of controllers has a leader.
    Quorum,
}

/// A task that made no progress.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Stall {
    /// Which one.
    pub task: Task,
    /// The topic-partitions in which it was still to be done.
    pub keys: Vec<String>,
    /// The offset that a read of each did not get past, if it is known.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub offsets: BTreeMap<String, i64>,
    /// The process that tried it last, unless it is the task of a group or of replicas.
    pub process: Option<u32>,
    /// In a watch, the group or the transactional id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The time of its last progress, in nanoseconds of the history.
    pub since: i64,
    /// When the recorder gave up.
    pub until: i64,
    /// How many operations completed in between.
    pub tries: u64,
    /// Those of them that ended in an error, by its code.
    pub errors: BTreeMap<String, u64>,
    /// How often a consumer of the recorder's own read the topic in between.
    pub control_reads: u64,
    /// Whether such a task had ever succeeded in the run.
    pub has_worked: bool,
    /// Whether a new client succeeded afterwards, if one was tried.
    pub new_client_works: Option<bool>,
    /// How the brokers answered, if the proxy saw that they served none of its topic-partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unserved: Option<crate::responses::Unserved>,
    /// What the control client achieved when it did the same task in the same partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control: Option<ControlWork>,
    /// The stuck client's last requests. There is no list if its traffic did not pass the proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requests: Option<Vec<Requests>>,
    /// Whether the members of a stuck group said that they owned all the partitions in `keys`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_assigned: bool,
    /// Where the library's threads were during the stall, if its driver can tell.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<String>,
}

/// The attempts of the control client, which is a new client of librdkafka that works beside a stuck client.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ControlWork {
    /// When each successful attempt ended, in nanoseconds of the history.
    pub successes: Vec<i64>,
    /// When each failed attempt ended.
    pub failures: Vec<i64>,
}

/// The requests of one API that a stuck client sent to one broker, and that got the same reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requests {
    /// The name of the API, such as `Fetch`.
    pub api: String,
    /// The id of the broker.
    pub broker: i32,
    /// How the broker replied.
    pub reply: Reply,
    /// How many such requests there were.
    pub count: u64,
    /// When the client sent the last one, in nanoseconds of the history.
    pub last: i64,
}

/// How a broker replied to a request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// The response had no error. For a Fetch, it had records of a partition in which the client was stuck.
    Served,
    /// A Fetch asked for such a partition, and the response had neither records nor an error.
    NoRecords,
    /// A Fetch asked only for other partitions.
    OtherPartitions,
    /// The response had the error with this name.
    Error(String),
    /// No response came.
    Unanswered,
}

impl Recovery {
    /// That of this row, if it is one.
    #[must_use]
    pub fn at(history: &History, row: usize) -> Option<Recovery> {
        match history.note(row)? {
            Note::Cluster(ClusterNote { seen: Observation::Recovery(one), .. }) => Some(one),
            _ => None,
        }
    }
}
