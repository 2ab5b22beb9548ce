//! The rows that only a watch records. Their process is the cluster.

use crate::note::Observed;
use crate::{History, Process};
use serde::{Deserialize, Serialize};

/// The function of [`WatchNote::TopicLost`].
pub const TOPIC_LOST: &str = "topic-lost";
/// The field of an outage's first row that says for how many milliseconds the broker had been silent by then.
pub const SILENT_MS: &str = "silent_ms";

/// What a watch has observed. The variant's name is the row's function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum WatchNote {
    /// The ids of the cluster and of the topic that hold the history's records.
    Ids(Ids),
    /// That topic is no longer there, although no client of the history has deleted it.
    TopicLost {
        /// Its name.
        topic: String,
        /// What shows that.
        how: TopicLoss,
    },
    /// The verdict leaves something out.
    NotWatched {
        /// Such as "committed offsets".
        what: String,
        /// The reason, as the end of a sentence.
        why: String,
    },
    /// The cluster was at risk before it was operated.
    Risk {
        /// The topic that is at risk.
        topic: String,
        /// In which way.
        kind: Risk,
        /// The same as a sentence.
        text: String,
    },
    /// A setting of the topic or of brokers differs from that at the start, and is not known to be weaker.
    SettingChanged {
        /// Kafka's name for it.
        name: String,
        /// Its two values and its place, as a clause.
        text: String,
    },
}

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
#[non_exhaustive]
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
#[non_exhaustive]
pub enum Risk {
    /// Its partitions have one replica.
    OneReplica,
    /// Some of its replicas are not in sync.
    OutOfSync,
    /// Its `min.insync.replicas` asks for all replicas.
    NoSpareReplica,
}

impl WatchNote {
    /// The content of this row, if it is such a note.
    #[must_use]
    pub fn at(history: &History, row: usize) -> Option<WatchNote> {
        let value = history.json(row).filter(|_| history.process(row) == Some(Process::Cluster))?;
        Observed::of_row(history.f(row).as_str(), value).map(|row| row.seen)
    }
}
