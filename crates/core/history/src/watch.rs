//! The parts of the observations that only a watch records.

use serde::{Deserialize, Serialize};

/// The function of [`crate::note::Observation::TopicLost`].
pub const TOPIC_LOST: &str = "topic-lost";
/// The field of an outage's first row that says for how many milliseconds the broker had been silent by then.
pub const SILENT_MS: &str = "silent_ms";

/// Ids, as far as a cluster reports them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ids {
    /// The cluster's.
    pub cluster_id: Option<String>,
    /// The topic's.
    pub topic_id: Option<String>,
}

/// What shows that a topic is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TopicLoss {
    /// No broker knows a topic of its name.
    Vanished,
    /// The topic of its name has another id.
    NewTopicId,
    /// The cluster has another id.
    NewClusterId,
}

/// Why a restart may do harm to a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Risk {
    /// Its partitions have one replica.
    OneReplica,
    /// Some of its replicas are not in sync.
    OutOfSync,
    /// Its `min.insync.replicas` asks for all replicas.
    NoSpareReplica,
}
