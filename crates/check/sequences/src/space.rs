//! What a broker offers, and therefore what sequences are drawn from.

use crate::operations::RestartKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The values of the settings that are words (Kafka's documentation, topic-level configs). A setting's present value shows its list.
const WORDS: [&[&str]; 4] = [
    &["true", "false"],
    &["delete", "compact", "compact,delete", ""],
    &["CreateTime", "LogAppendTime"],
    &["producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"],
];
/// Counts, times and sizes that a short sequence can reach.
const NUMBERS: [&str; 2] = ["1000", "1048576"];
/// The ends of their ranges. Kafka takes -1 for "no limit".
const EXTREMES: [&str; 4] = ["-1", "0", "1", "100"];
/// Only a time is drawn so large, since a broker may allocate a size in advance.
const FOR_EVER: &str = "9223372036854775807";
const RATIOS: [&str; 2] = ["0.01", "0.99"];
/// A value above the number of replicas legally stops writes and transactions for good.
const NOT_DRAWN: &str = "min.insync.replicas";

/// The versions of a request that both the broker and Perjury have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The lowest.
    pub oldest: i16,
    /// The highest.
    pub newest: i16,
}

/// What a broker offers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Space {
    /// By the name of each request that it serves.
    pub versions: BTreeMap<String, Versions>,
    /// The versions of all APIs that the broker lists, whether Perjury can send them or not.
    pub listed: BTreeMap<String, Versions>,
    /// The settings of a topic that has none of its own, as DescribeConfigs lists them.
    pub defaults: BTreeMap<String, String>,
    /// The other values that it accepts for these settings.
    pub settings: BTreeMap<String, Vec<String>>,
    /// Whether it has the transaction protocol of KIP-890.
    pub has_new_transactions: bool,
    /// Whether a Metadata request creates a missing topic.
    pub creates_topics: bool,
    /// How many replicas the topics of sequences have.
    pub replication_factor: i16,
    /// How it may be restarted.
    pub restarts: Vec<RestartKind>,
    /// Whether it may get malformed requests. They would alarm the operators of a cluster that others use.
    pub takes_malformed: bool,
}

impl Space {
    /// The values that are worth offering to a broker for a setting that has this value now. A cluster that `is_shared` with others gets no
    /// extreme numbers.
    #[must_use]
    pub fn candidates(name: &str, present: &str, is_shared: bool) -> Vec<&'static str> {
        let extremes = EXTREMES.into_iter().chain(name.ends_with(".ms").then_some(FOR_EVER));
        let mut all = match WORDS.iter().find(|words| words.contains(&present)) {
            _ if name == NOT_DRAWN || present.is_empty() => Vec::new(),
            Some(words) => words.to_vec(),
            None if present.parse::<i64>().is_ok() => {
                extremes.filter(|_| !is_shared).chain(NUMBERS).collect()
            }
            None if present.parse::<f64>().is_ok() => RATIOS.to_vec(),
            None => Vec::new(),
        };
        all.retain(|value| *value != present);
        all
    }

    /// Whether it serves all these requests.
    #[must_use]
    pub fn serves(&self, apis: &[&str]) -> bool {
        apis.iter().all(|api| self.versions.contains_key(*api))
    }

    /// Whether a sequence may give a setting this value. One that was kept from another cluster may have others.
    pub(crate) fn accepts(&self, name: &str, value: &str) -> bool {
        self.settings.get(name).is_some_and(|values| values.iter().any(|one| one == value))
    }

    /// The default of a setting that is a number.
    pub(crate) fn limit(&self, name: &str) -> Option<i64> {
        self.defaults.get(name)?.parse().ok()
    }
}
