//! The promises: what each means, which anomalies break it, and what counts as an occasion to break it.

use crate::catalogue::{self, Clause};
use perjury_history::Configuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A promise of a Kafka cluster.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "ClusterPromise")]
#[expect(missing_docs, reason = "`Promise::meaning` describes each")]
pub enum Promise {
    Durability,
    NoDuplicates,
    Order,
    AtomicTransactions,
    Isolation,
    Fencing,
    GroupOwnership,
    CommittedOffsets,
    Compaction,
    Offsets,
    RecoveryTime,
    ExactlyOnce,
    Deletion,
    ShareDelivery,
    StableBrokers,
    Recovery,
    TieredStorage,
    ValidResponses,
    CorrectAnswers,
}

impl Promise {
    /// All of them.
    pub const ALL: [Promise; 19] = [
        Promise::Durability,
        Promise::NoDuplicates,
        Promise::Order,
        Promise::AtomicTransactions,
        Promise::Isolation,
        Promise::Fencing,
        Promise::GroupOwnership,
        Promise::CommittedOffsets,
        Promise::Compaction,
        Promise::Offsets,
        Promise::RecoveryTime,
        Promise::ExactlyOnce,
        Promise::Deletion,
        Promise::ShareDelivery,
        Promise::StableBrokers,
        Promise::Recovery,
        Promise::TieredStorage,
        Promise::ValidResponses,
        Promise::CorrectAnswers,
    ];

    #[expect(clippy::too_many_lines, reason = "a table")]
    fn entry(self) -> Entry {
        match self {
            Promise::Durability => Entry {
                name: "durability",
                meaning: "Acknowledged records stay, unchanged.",
                occasion: (
                    "acknowledged record that was read back",
                    "acknowledged records that were read back",
                ),
                anomalies: &[
                    "lost-write",
                    "lost-tail",
                    "lost-head",
                    "lost-topic",
                    "inconsistent-offsets",
                    "truncated-log",
                    "diverged-replicas",
                    "phantom-read",
                    "control-record-read",
                    "corrupt-record",
                    "resurrected-write",
                    "early-read",
                    "impossible-answer",
                    "unseen",
                ],
            },
            Promise::NoDuplicates => Entry {
                name: "no duplicates",
                meaning: "A retry writes no second copy.",
                occasion: (
                    "record that was read back after its send met a fault or had an unknown outcome",
                    "records that were read back after their sends met a fault or had an unknown outcome",
                ),
                anomalies: &["duplicate", "duplicate-sequence"],
            },
            Promise::Order => Entry {
                name: "order",
                meaning: "Records are written and read in order, without gaps.",
                occasion: (
                    "record that was read from a partition with more than one record",
                    "records that were read from partitions with more than one record",
                ),
                anomalies: &[
                    "nonmonotonic-log",
                    "realtime-order",
                    "skipped-record",
                    "nonmonotonic-poll",
                    "int-nonmonotonic-poll",
                    "poll-skip",
                    "int-poll-skip",
                    "nonmonotonic-send",
                    "int-nonmonotonic-send",
                ],
            },
            Promise::AtomicTransactions => Entry {
                name: "atomic transactions",
                meaning: "A transaction takes effect whole or not at all.",
                occasion: (
                    "committed transaction of several records that was read back",
                    "committed transactions of several records that were read back",
                ),
                anomalies: &["torn-transaction", "hanging-transaction"],
            },
            Promise::Isolation => Entry {
                name: "isolation",
                meaning: "read_committed consumers see no open or aborted transaction.",
                occasion: (
                    "aborted transaction that a consumer read past",
                    "aborted transactions that a consumer read past",
                ),
                anomalies: &["G1a", "early-read", "precommitted-read", "int-send-skip"],
            },
            Promise::Fencing => Entry {
                name: "fencing",
                meaning: "A producer that was replaced cannot write.",
                occasion: (
                    "write or commit that a replaced producer tried",
                    "writes or commits that a replaced producer tried",
                ),
                anomalies: &["zombie-write"],
            },
            Promise::GroupOwnership => Entry {
                name: "group ownership",
                meaning: "A partition has one owner in a group.",
                occasion: (
                    "handover of a partition from one member to another",
                    "handovers of a partition from one member to another",
                ),
                anomalies: &["double-ownership", "zombie-commit", "unassigned-read"],
            },
            Promise::CommittedOffsets => Entry {
                name: "committed offsets",
                meaning: "A group resumes where it committed.",
                occasion: (
                    "committed offset that was fetched or resumed from",
                    "committed offsets that were fetched or resumed from",
                ),
                anomalies: &[
                    "skipped-past-commit",
                    "commit-regression",
                    "phantom-commit",
                    "redelivery-outside-window",
                    "misplaced-commit",
                ],
            },
            Promise::Compaction => Entry {
                name: "compaction",
                meaning: "The last value of each key stays.",
                occasion: (
                    "last value that was read back from a partition after its compaction",
                    "last values that were read back from a partition after its compaction",
                ),
                anomalies: &["lost-last-value", "stale-read"],
            },
            Promise::Offsets => Entry {
                name: "offsets",
                meaning: "End offsets and lookups by time are right.",
                occasion: (
                    "answer about the end of a log or the offset of a time",
                    "answers about the end of a log or the offset of a time",
                ),
                anomalies: &[
                    "wrong-acknowledged-offset",
                    "stale-read",
                    "offset-regression",
                    "wrong-offset-for-time",
                ],
            },
            Promise::RecoveryTime => Entry {
                name: "recovery time",
                meaning: "Writes and reads resume in time after a fault.",
                occasion: (
                    "witnessed fault whose outage was measured against a budget",
                    "witnessed faults whose outages were measured against a budget",
                ),
                anomalies: &[
                    "never-recovered",
                    "stuck-client",
                    "starved-partition",
                    "availability-gap",
                    "slow-election",
                ],
            },
            Promise::ExactlyOnce => Entry {
                name: "exactly-once",
                meaning: "Each input has one committed output.",
                occasion: (
                    "transaction with inputs whose outputs were read back",
                    "transactions with inputs whose outputs were read back",
                ),
                anomalies: &["exactly-once-violation"],
            },
            Promise::Deletion => Entry {
                name: "deletion",
                meaning: "Deleted records are not served again.",
                occasion: (
                    "deletion after which the start of the log was queried or read",
                    "deletions after which the start of the log was queried or read",
                ),
                anomalies: &["deleted-record-read"],
            },
            Promise::ShareDelivery => Entry {
                name: "share groups",
                meaning: "A share group gets each record until it has settled it, one member at a time.",
                occasion: (
                    "record that a share group received",
                    "records that a share group received",
                ),
                anomalies: &[
                    "undelivered-record",
                    "redelivery-after-acknowledgement",
                    "double-acquisition",
                    "excess-delivery",
                    "lost-acknowledgement",
                    "nonmonotonic-share-poll",
                ],
            },
            Promise::StableBrokers => Entry {
                name: "stable brokers",
                meaning: "No broker ends unless it is stopped.",
                occasion: (
                    "broker process that Perjury started and watched",
                    "broker processes that Perjury started and watched",
                ),
                anomalies: &["broker-crash", "stuck-broker", "broker-exception"],
            },
            Promise::Recovery => Entry {
                name: "recovery",
                meaning: "Clients, groups and replicas work again once faults are healed.",
                occasion: (
                    "witnessed fault after which clients were seen to work again",
                    "witnessed faults after which clients were seen to work again",
                ),
                anomalies: &[
                    "client-crash",
                    "client-freeze",
                    "missed-failover",
                    "unreadable-log",
                    "stuck-producer",
                    "stuck-consumer",
                    "stuck-group",
                    "stuck-quorum",
                    "stuck-replica",
                ],
            },
            Promise::TieredStorage => Entry {
                name: "tiered storage",
                meaning: "Records that are only in remote storage can be read, unchanged.",
                occasion: (
                    "offset that was read while it was only in remote storage",
                    "offsets that were read while they were only in remote storage",
                ),
                anomalies: &[],
            },
            Promise::ValidResponses => Entry {
                name: "valid responses",
                meaning: "Each response follows Kafka's protocol.",
                occasion: ("response that the proxy checked", "responses that the proxy checked"),
                anomalies: &["invalid-response"],
            },
            Promise::CorrectAnswers => Entry {
                name: "correct answers",
                meaning: "Legal requests in any order get the answers that Kafka's protocol demands.",
                occasion: (
                    "raw request that was carried out and compared with the model",
                    "raw requests that were carried out and compared with the model",
                ),
                anomalies: &[],
            },
        }
    }

    /// Its name in sentences.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.entry().name
    }

    /// What it means, as a sentence.
    #[must_use]
    pub fn meaning(self) -> &'static str {
        self.entry().meaning
    }

    /// What an occasion to break it is, for one and for several. At an occasion it could have broken, and the history would show that.
    #[must_use]
    pub fn occasion(self) -> (&'static str, &'static str) {
        self.entry().occasion
    }

    /// Whether this anomaly bears on it under some configuration.
    #[must_use]
    pub fn concerns(self, anomaly: &str) -> bool {
        self.entry().anomalies.contains(&anomaly) || Promise::of_unlisted(anomaly) == Some(self)
    }

    /// The promise that a violation of this anomaly breaks by itself; none if the anomaly is not one of clusters.
    #[must_use]
    pub fn of_anomaly(anomaly: &str, config: &Configuration) -> Option<Promise> {
        match anomaly {
            "early-read" if config.transactional == Some(true) => Some(Promise::Isolation),
            "stale-read" if config.compacted != Some(true) => Some(Promise::Offsets),
            _ => Promise::ALL
                .into_iter()
                .find(|promise| promise.entry().anomalies.contains(&anomaly))
                .or_else(|| Promise::of_unlisted(anomaly)),
        }
    }

    /// The promise of the families of anomalies that the table does not list: those of raw requests, and dependency cycles.
    fn of_unlisted(anomaly: &str) -> Option<Promise> {
        if catalogue::sequences::ANOMALIES.iter().any(|entry| entry.name == anomaly) {
            return Some(Promise::CorrectAnswers);
        }
        let mut cycles = catalogue::models::CYCLES.iter().chain(&catalogue::models::CYCLE_CLASSES);
        let cycle = cycles.find(|entry| entry.name == anomaly)?;
        Some(if cycle.clause == Clause::RealTimeOrder {
            Promise::Order
        } else {
            Promise::Isolation
        })
    }
}

/// A row of the table of promises.
struct Entry {
    name: &'static str,
    meaning: &'static str,
    occasion: (&'static str, &'static str),
    anomalies: &'static [&'static str],
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_only_anomalies_of_the_catalogue() {
        for name in Promise::ALL.into_iter().flat_map(|promise| promise.entry().anomalies) {
            assert!(catalogue::entry(name).is_some(), "{name}");
        }
    }

    #[test]
    fn the_configuration_decides_between_two_promises() {
        let plain = Configuration::default();
        let other =
            Configuration { compacted: Some(true), transactional: Some(true), ..plain.clone() };
        for (anomaly, promises) in [
            ("stale-read", [Promise::Offsets, Promise::Compaction]),
            ("early-read", [Promise::Durability, Promise::Isolation]),
            ("G1c", [Promise::Isolation; 2]),
        ] {
            let broken = [&plain, &other].map(|config| Promise::of_anomaly(anomaly, config));
            assert_eq!(broken, promises.map(Some), "{anomaly}");
        }
    }
}
