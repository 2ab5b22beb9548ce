//! The promises of a cluster as its users ask about them, with the anomalies that break each and the workloads that try it.

use perjury_report::catalogue::{self, Clause};
use perjury_worker::plan::Workload;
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
}

impl Promise {
    /// All of them.
    pub const ALL: [Promise; 15] = [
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
    ];

    /// Its name, what it means, and the anomaly whose rule says whether a configuration makes it.
    fn entry(self) -> [&'static str; 3] {
        match self {
            Promise::Durability => {
                ["durability", "Acknowledged records stay, unchanged.", "lost-write"]
            }
            Promise::NoDuplicates => {
                ["no duplicates", "A retry writes no second copy.", "duplicate"]
            }
            Promise::Order => [
                "order",
                "Records are written and read in order, without gaps.",
                "nonmonotonic-send",
            ],
            Promise::AtomicTransactions => [
                "atomic transactions",
                "A transaction takes effect whole or not at all.",
                "torn-transaction",
            ],
            Promise::Isolation => {
                ["isolation", "read_committed consumers see no open or aborted transaction.", "G1a"]
            }
            Promise::Fencing => {
                ["fencing", "A producer that was replaced cannot write.", "zombie-write"]
            }
            Promise::GroupOwnership => {
                ["group ownership", "A partition has one owner in a group.", "double-ownership"]
            }
            Promise::CommittedOffsets => {
                ["committed offsets", "A group resumes where it committed.", "commit-regression"]
            }
            Promise::Compaction => {
                ["compaction", "The last value of each key stays.", "lost-last-value"]
            }
            Promise::Offsets => {
                ["offsets", "End offsets and lookups by time are right.", "offset-regression"]
            }
            Promise::ExactlyOnce => {
                ["exactly-once", "Each input has one committed output.", "exactly-once-violation"]
            }
            Promise::Deletion => {
                ["deletion", "Deleted records are not served again.", "deleted-record-read"]
            }
            Promise::ShareDelivery => [
                "share groups",
                "A share group gets each record until it has settled it, one member at a time.",
                "undelivered-record",
            ],
            Promise::StableBrokers => {
                ["stable brokers", "No broker ends unless it is stopped.", "broker-crash"]
            }
            Promise::RecoveryTime => [
                "recovery time",
                "Writes and reads resume in time after a fault.",
                "availability-gap",
            ],
        }
    }

    /// Its name in sentences.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.entry()[0]
    }

    /// What it means, as a sentence.
    #[must_use]
    pub fn meaning(self) -> &'static str {
        self.entry()[1]
    }

    /// The anomaly whose rule says whether a configuration makes this promise.
    #[must_use]
    pub fn deciding_anomaly(self) -> &'static str {
        self.entry()[2]
    }

    /// Whether this workload tries it.
    #[must_use]
    pub fn is_tried_by(self, workload: Workload) -> bool {
        match self {
            Promise::Durability
            | Promise::NoDuplicates
            | Promise::Order
            | Promise::RecoveryTime
            | Promise::StableBrokers => true,
            Promise::AtomicTransactions | Promise::Isolation => workload.is_transactional(),
            Promise::Fencing => workload == Workload::Fencing,
            Promise::GroupOwnership => workload == Workload::Group,
            Promise::CommittedOffsets => {
                matches!(workload, Workload::Group | Workload::ExactlyOnce)
            }
            Promise::Compaction => workload == Workload::Compacted,
            Promise::Offsets => workload == Workload::ListOffsets,
            Promise::ExactlyOnce => workload == Workload::ExactlyOnce,
            Promise::Deletion => workload == Workload::Admin,
            Promise::ShareDelivery => workload == Workload::Share,
        }
    }

    /// The promise that a violation of this name breaks under this workload. Every violation breaks one.
    #[must_use]
    pub fn broken_by(anomaly: &str, workload: Workload) -> Promise {
        let Some(entry) = catalogue::entry(anomaly) else { return Promise::Durability };
        match (entry.clause, anomaly) {
            // These share their clause with anomalies of durability.
            (_, "stale-read") if workload == Workload::Compacted => Promise::Compaction,
            (_, "offset-regression" | "stale-read") => Promise::Offsets,
            (_, "early-read") if workload.is_transactional() => Promise::Isolation,
            (Clause::Once, _) => Promise::NoDuplicates,
            (
                Clause::PositionBetweenPolls
                | Clause::NoSkipBetweenPolls
                | Clause::PositionWithinPoll
                | Clause::LogOrder,
                _,
            ) => Promise::Order,
            (Clause::SendOrderBetween | Clause::SendOrderWithin | Clause::RealTimeOrder, _) => {
                Promise::Order
            }
            (Clause::ExactlyOnce, _) => Promise::ExactlyOnce,
            (Clause::ShareDelivery, _) => Promise::ShareDelivery,
            (Clause::Deletion, _) => Promise::Deletion,
            (Clause::Atomicity | Clause::TransactionTimeout, _) => Promise::AtomicTransactions,
            (Clause::NoAbortedReads | Clause::NoOwnUncommitted | Clause::NoCircularReads, _) => {
                Promise::Isolation
            }
            (Clause::Fencing, _) => Promise::Fencing,
            (Clause::GroupOwnership | Clause::GroupFencing | Clause::Assignment, _) => {
                Promise::GroupOwnership
            }
            (Clause::GroupPosition | Clause::GroupCommits | Clause::GroupDelivery, _) => {
                Promise::CommittedOffsets
            }
            (Clause::LastValue, _) => Promise::Compaction,
            (Clause::AcknowledgedOffset | Clause::TimeLookup, _) => Promise::Offsets,
            (Clause::Budget(_), _) => Promise::RecoveryTime,
            (Clause::BrokerRuns | Clause::BrokerAssertions, _) => Promise::StableBrokers,
            (
                Clause::Interleaving
                | Clause::WriteIsolation
                | Clause::Serializability
                | Clause::Linearizability
                | Clause::ReferenceOnly,
                _,
            ) => Promise::Isolation,
            (Clause::Processing | Clause::Transfer, _) => Promise::ExactlyOnce,
            (
                Clause::Durability
                | Clause::StableOffsets
                | Clause::StableLog
                | Clause::EventuallyRead
                | Clause::Integrity
                | Clause::Specification,
                _,
            ) => Promise::Durability,
        }
    }

    /// The names of the promises that a run of this workload leaves untested.
    #[must_use]
    pub fn untested_by(workload: Workload) -> Vec<&'static str> {
        Promise::ALL
            .into_iter()
            .filter(|one| {
                !one.is_tried_by(workload)
                    && Workload::embedded().any(|other| one.is_tried_by(other))
            })
            .map(Promise::name)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_promise_is_broken_by_its_deciding_anomaly_under_a_workload_that_tries_it() {
        for promise in Promise::ALL {
            let workload = Workload::ALL.into_iter().find(|one| promise.is_tried_by(*one)).unwrap();
            assert!(catalogue::entry(promise.deciding_anomaly()).is_some(), "{promise:?}");
            assert_eq!(Promise::broken_by(promise.deciding_anomaly(), workload), promise);
        }
    }
}
