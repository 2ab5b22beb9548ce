//! Observations of the replicas of topic-partitions: the leader according to metadata, and from the nodes' logs, which node
//! became leader at which offset and which log was truncated to which offset. They explain why a record is gone.

use serde::{Deserialize, Serialize};

/// A node's log message about its replica of one topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaNote {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// What happened to the replica.
    #[serde(flatten)]
    pub step: ReplicaStep,
    /// The logged line.
    pub line: String,
}

impl ReplicaNote {
    /// The topic-partition as a key of the history, `topic-partition`.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

/// The batches of one producer epoch in a log, according to their headers. Batches of other producers may lie between them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEpoch {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// Kafka's producer id.
    pub producer_id: i64,
    /// The producer's epoch.
    pub epoch: i16,
    /// The offsets of the first and the last record.
    pub offsets: (i64, i64),
    /// Their sequence numbers.
    pub sequences: (i64, i64),
}

/// What happened to a replica. Offsets are those of the topic-partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case")]
pub enum ReplicaStep {
    /// It became the leader.
    Leads {
        /// The leader epoch.
        epoch: i32,
        /// The end of its log when it began: the first offset that it assigns itself.
        start: i64,
        /// The high watermark that it knew, where it says so.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        watermark: Option<i64>,
        /// How many idempotent producers it had sequence numbers for, if it logs that.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        producers: Option<u64>,
    },
    /// It became a follower of another leader.
    Follows {
        /// The leader epoch.
        epoch: i32,
        /// The end of its log at that time.
        end: i64,
    },
    /// Its log was truncated to an offset.
    Truncated {
        /// The end of the log before, where it says so.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<i64>,
        /// The end of the log now.
        to: i64,
    },
    /// Its log was recovered when the node started.
    Recovered {
        /// The end of the log that was found on disk.
        end: i64,
    },
    /// Its log start offset advanced.
    BeginningMoved {
        /// The offset of the first record that is left.
        to: i64,
    },
}

/// A change of a topic-partition's leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderChange {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The previous leader, if any.
    pub from: Option<i32>,
    /// The new leader, if any.
    pub to: Option<i32>,
    /// The leader epoch now, if the cluster reports it.
    pub epoch: Option<i32>,
}

impl LeaderChange {
    /// The topic-partition as a key of the history, `topic-partition`.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

/// An election that a fault on a leader caused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Election {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The leader that the fault hit.
    pub from: Option<i32>,
    /// The new leader.
    pub to: Option<i32>,
    /// The new leader epoch, if the cluster reports it.
    pub epoch: Option<i32>,
    /// When the fault hit the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault_ns: Option<u64>,
    /// When the new leader was first seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elected_ns: Option<u64>,
    /// The whole milliseconds between the two.
    pub ms: u64,
    /// The number of the fault.
    pub fault: Option<u64>,
}
