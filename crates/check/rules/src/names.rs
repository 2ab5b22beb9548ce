//! The names by which reports refer to anomalies and states, for code that compares them.

#![expect(
    missing_docs,
    reason = "each constant is the name of the catalogue's entry, which explains it"
)]

use perjury_report::catalogue::{
    availability, brokers, clients, durability, groups, log, order, transactions,
};

pub const CLIENT_CRASH: &str = clients::CLIENT_CRASH.name;
pub const CLIENT_FREEZE: &str = clients::CLIENT_FREEZE.name;
pub const MISSED_FAILOVER: &str = clients::MISSED_FAILOVER.name;
pub const COMMIT_REGRESSION: &str = groups::COMMIT_REGRESSION.name;
pub const CORRUPT_RECORD: &str = log::CORRUPT_RECORD.name;
pub const DELETED_RECORD_READ: &str = durability::DELETED_RECORD_READ.name;
pub const DOUBLE_OWNERSHIP: &str = groups::DOUBLE_OWNERSHIP.name;
pub const DUPLICATE: &str = log::DUPLICATE.name;
pub const EARLY_READ: &str = log::EARLY_READ.name;
pub const EXACTLY_ONCE_VIOLATION: &str = transactions::EXACTLY_ONCE_VIOLATION.name;
pub const G1A: &str = transactions::G1A.name;
pub const HANGING_TRANSACTION: &str = transactions::HANGING_TRANSACTION.name;
pub const INT_NONMONOTONIC_POLL: &str = order::INT_NONMONOTONIC_POLL.name;
pub const INT_NONMONOTONIC_SEND: &str = order::INT_NONMONOTONIC_SEND.name;
pub const INT_POLL_SKIP: &str = order::INT_POLL_SKIP.name;
pub const LOST_HEAD: &str = durability::LOST_HEAD.name;
pub const LOST_TOPIC: &str = durability::LOST_TOPIC.name;
pub const LOST_LAST_VALUE: &str = durability::LOST_LAST_VALUE.name;
pub const LOST_TAIL: &str = durability::LOST_TAIL.name;
pub const LOST_WRITE: &str = durability::LOST_WRITE.name;
pub const MISPLACED_COMMIT: &str = groups::MISPLACED_COMMIT.name;
pub const NONMONOTONIC_POLL: &str = order::NONMONOTONIC_POLL.name;
pub const NONMONOTONIC_SEND: &str = order::NONMONOTONIC_SEND.name;
pub const OFFSET_REGRESSION: &str = log::OFFSET_REGRESSION.name;
pub const PHANTOM_COMMIT: &str = groups::PHANTOM_COMMIT.name;
pub const PHANTOM_READ: &str = log::PHANTOM_READ.name;
pub const POLL_SKIP: &str = order::POLL_SKIP.name;
pub const PRECOMMITTED_READ: &str = transactions::PRECOMMITTED_READ.name;
pub const REALTIME_ORDER: &str = log::REALTIME_ORDER.name;
pub const REDELIVERY_OUTSIDE_WINDOW: &str = groups::REDELIVERY_OUTSIDE_WINDOW.name;
pub const RESURRECTED_WRITE: &str = durability::RESURRECTED_WRITE.name;
pub const SKIPPED_PAST_COMMIT: &str = groups::SKIPPED_PAST_COMMIT.name;
pub const STALE_READ: &str = log::STALE_READ.name;
pub const STARVED_PARTITION: &str = availability::STARVED_PARTITION.name;
pub const TORN_TRANSACTION: &str = transactions::TORN_TRANSACTION.name;
pub const TRUNCATED_LOG: &str = durability::TRUNCATED_LOG.name;
pub const UNSEEN: &str = durability::UNSEEN.name;
pub const UNASSIGNED_READ: &str = groups::UNASSIGNED_READ.name;
pub const WRONG_ACKNOWLEDGED_OFFSET: &str = log::WRONG_ACKNOWLEDGED_OFFSET.name;
pub const WRONG_OFFSET_FOR_TIME: &str = log::WRONG_OFFSET_FOR_TIME.name;
pub const ZOMBIE_COMMIT: &str = groups::ZOMBIE_COMMIT.name;
pub const ZOMBIE_WRITE: &str = transactions::ZOMBIE_WRITE.name;

/// The contract of a history that no model matches.
pub const NO_CONTRACT: &str = "none";
/// The contract of a workload that has an invariant.
pub const INVARIANT: &str = "invariant";

/// The weakest of the standard consistency models.
pub const WEAKEST_MODEL: &str = "read-uncommitted";

/// The reason of a verdict for which the final read did not get far enough.
pub const FINAL_READ_INCOMPLETE: &str = "final-read-incomplete";

/// The final read of a history that has none.
pub const READ_ABSENT: &str = "absent";
/// A final read that reached its targets.
pub const READ_COMPLETED: &str = "completed";

/// Whether this anomaly is about the process of a broker or of the clients.
pub fn is_of_process(anomaly: &str) -> bool {
    is_of_broker_process(anomaly) || [CLIENT_CRASH, CLIENT_FREEZE].contains(&anomaly)
}

/// Whether this anomaly is about the process of a broker.
pub fn is_of_broker_process(anomaly: &str) -> bool {
    [brokers::BROKER_CRASH.name, brokers::STUCK_BROKER.name].contains(&anomaly)
}

/// Whether this is a cycle, or a class of cycles, that needs the order of real time.
pub fn is_cycle_in_real_time(anomaly: &str) -> bool {
    anomaly.ends_with("-realtime") || anomaly.starts_with("strong-")
}
