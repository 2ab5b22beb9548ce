//! The promises of a cluster as its users ask about them, and the result that a check gives each.

mod result;
mod results;

pub use result::{Breach, Damage, Lack, Occasions, PromiseResult};
pub use results::Results;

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

    /// Its name, what it means, and the anomaly whose rule says whether a configuration makes it.
    #[expect(clippy::too_many_lines, reason = "a table")]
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
            Promise::Recovery => [
                "recovery",
                "Clients, groups and replicas work again once faults are healed.",
                "stuck-producer",
            ],
            Promise::TieredStorage => [
                "tiered storage",
                "Records that are only in remote storage can be read, unchanged.",
                "unreadable-log",
            ],
            Promise::ValidResponses => {
                ["valid responses", "Each response follows Kafka's protocol.", "invalid-response"]
            }
            Promise::CorrectAnswers => [
                "correct answers",
                "Legal requests in any order get the answers that Kafka's protocol demands.",
                "wrong-answer",
            ],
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

    /// What an occasion to break it is, for one and for several. At an occasion it could have broken, and the history would show that.
    #[must_use]
    pub fn occasion(self) -> (&'static str, &'static str) {
        ("occasion", "occasions")
    }
}
