//! The Kafka settings that topics and brokers support. Others are rejected, never silently ignored.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How many in-sync replicas `acks=all` needs.
pub(crate) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
/// Whether a replica outside the in-sync set may lead when no other is left.
pub(crate) const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
/// `delete` for retention, `compact` to keep each key's last value, or both.
pub(crate) const CLEANUP_POLICY: &str = "cleanup.policy";
/// How long compaction keeps tombstones, in milliseconds.
pub(crate) const DELETE_RETENTION: &str = "delete.retention.ms";
/// How long records are kept, in milliseconds; -1 is for ever.
pub(crate) const RETENTION_MS: &str = "retention.ms";
/// How many bytes of a log are kept; -1 is all.
pub(crate) const RETENTION_BYTES: &str = "retention.bytes";
/// How old a record must be before it may be compacted away, in milliseconds.
pub(crate) const COMPACTION_LAG: &str = "min.compaction.lag.ms";
/// The size of the largest batch that is taken, and its default.
pub(crate) const MESSAGE_BYTES: &str = "max.message.bytes";
pub(crate) const MESSAGE_BYTES_DEFAULT: i64 = 1_048_588;
/// Whether records keep their producer's time or get the broker's, and the value for the latter.
pub(crate) const TIMESTAMP_TYPE: &str = "message.timestamp.type";
pub(crate) const APPEND_TIME: &str = "LogAppendTime";
/// Whether a topic is created when a client asks for its metadata, and how many partitions one gets for which nobody says.
const AUTO_CREATE: &str = "auto.create.topics.enable";
const PARTITIONS: &str = "num.partitions";

/// What brokers call the defaults of topic settings.
const DEFAULTS: [(&str, &str); 9] = [
    (MIN_INSYNC_REPLICAS, MIN_INSYNC_REPLICAS),
    (UNCLEAN_ELECTION, UNCLEAN_ELECTION),
    ("log.cleanup.policy", CLEANUP_POLICY),
    ("log.cleaner.delete.retention.ms", DELETE_RETENTION),
    ("log.retention.ms", RETENTION_MS),
    ("log.retention.bytes", RETENTION_BYTES),
    ("log.cleaner.min.compaction.lag.ms", COMPACTION_LAG),
    ("log.message.timestamp.type", TIMESTAMP_TYPE),
    ("message.max.bytes", MESSAGE_BYTES),
];

/// The setting and its one value with which consumers fetch from the replica in their rack (KIP-392).
pub(crate) const SELECTOR: (&str, &str) =
    ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector");

/// Checks a setting of a topic.
///
/// # Errors
/// A sentence that names it.
pub(crate) fn check(name: &str, value: &str) -> Result<(), String> {
    let at_least = |least: i64| value.parse::<i64>().is_ok_and(|n| n >= least);
    let good = match name {
        MIN_INSYNC_REPLICAS => value.parse::<u16>().is_ok_and(|count| count > 0),
        UNCLEAN_ELECTION => matches!(value, "true" | "false"),
        CLEANUP_POLICY => value.split(',').all(|policy| matches!(policy, "delete" | "compact")),
        // Logs of compacted topics are rolled and compacted every second, which is as soon as these can ask for.
        "segment.ms" | "max.compaction.lag.ms" => at_least(1000),
        "min.cleanable.dirty.ratio" => {
            value.parse::<f64>().is_ok_and(|share| (0.0..=1.0).contains(&share))
        }
        DELETE_RETENTION | COMPACTION_LAG | MESSAGE_BYTES => at_least(0),
        TIMESTAMP_TYPE => matches!(value, "CreateTime" | APPEND_TIME),
        // These say how a log is stored, which changes no record that a client sees.
        "segment.bytes"
        | "segment.index.bytes"
        | "segment.jitter.ms"
        | "index.interval.bytes"
        | "file.delete.delay.ms"
        | "flush.messages"
        | "flush.ms" => at_least(0),
        "compression.type" => {
            matches!(value, "producer" | "uncompressed" | "gzip" | "snappy" | "lz4" | "zstd")
        }
        RETENTION_MS | RETENTION_BYTES => at_least(-1),
        _ => false,
    };
    if good { Ok(()) } else { Err(format!("setting {name}={value} is not supported")) }
}

/// The rack of a node: each has its own.
pub(crate) fn rack(node: u32) -> String {
    format!("r{node}")
}

/// Settings of a broker by the names of Kafka's `server.properties`, such as `log.retention.ms`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerProperties(pub BTreeMap<String, String>);

impl BrokerProperties {
    /// Splits settings into those whose names have dots, and the others, which are fields of a
    /// [`NodeConfig`](crate::NodeConfig).
    #[must_use]
    pub fn split_from(settings: BTreeMap<String, String>) -> (Self, BTreeMap<String, String>) {
        let (properties, fields) = settings.into_iter().partition(|(name, _)| name.contains('.'));
        (BrokerProperties(properties), fields)
    }

    /// Checks that this broker supports each of them.
    ///
    /// # Errors
    /// A message with the unsupported setting and the supported ones.
    pub fn check(&self) -> Result<(), String> {
        for (name, value) in &self.0 {
            match DEFAULTS.iter().find(|(of_broker, _)| of_broker == name) {
                Some((_, of_topic)) => check(of_topic, value)?,
                None if (name.as_str(), value.as_str()) == SELECTOR => {}
                None if name == AUTO_CREATE && value.parse::<bool>().is_ok() => {}
                None if name == PARTITIONS && value.parse::<u16>().is_ok_and(|count| count > 0) => {
                }
                None => {
                    let known = DEFAULTS.map(|(of_broker, _)| of_broker).join(", ");
                    let (selector, class) = SELECTOR;
                    return Err(format!(
                        "the embedded cluster does not take {name}={value}; it takes {known}, {AUTO_CREATE}, {PARTITIONS} and {selector}={class}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// The settings of topics that state none of their own.
    pub(crate) fn of_topics(&self) -> BTreeMap<String, String> {
        let set = |(of_broker, of_topic): &(&str, &str)| {
            Some(((*of_topic).to_owned(), self.0.get(*of_broker)?.clone()))
        };
        DEFAULTS.iter().filter_map(set).collect()
    }

    /// Whether asking for a topic's metadata creates it. Not by default: a run must notice a topic that has vanished.
    pub(crate) fn creates_topics(&self) -> bool {
        self.0.get(AUTO_CREATE).is_some_and(|value| value == "true")
    }

    /// The number of partitions of a topic for which nobody says.
    pub(crate) fn partitions(&self) -> i32 {
        self.0.get(PARTITIONS).and_then(|value| value.parse().ok()).unwrap_or(1)
    }

    /// Whether consumers fetch from the replica in their rack.
    pub(crate) fn selects_by_rack(&self) -> bool {
        self.0.contains_key(SELECTOR.0)
    }
}
