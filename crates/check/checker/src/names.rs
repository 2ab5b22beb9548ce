//! The names by which reports refer to anomalies and states, for code that compares them.

use crate::catalogue::{
    availability, brokers, clients, durability, groups, log, order, transactions,
};

pub(crate) const CLIENT_CRASH: &str = clients::CLIENT_CRASH.name;
pub(crate) const CLIENT_FREEZE: &str = clients::CLIENT_FREEZE.name;
pub(crate) const MISSED_FAILOVER: &str = clients::MISSED_FAILOVER.name;
pub(crate) const COMMIT_REGRESSION: &str = groups::COMMIT_REGRESSION.name;
pub(crate) const CORRUPT_RECORD: &str = log::CORRUPT_RECORD.name;
pub(crate) const DELETED_RECORD_READ: &str = durability::DELETED_RECORD_READ.name;
pub(crate) const DOUBLE_OWNERSHIP: &str = groups::DOUBLE_OWNERSHIP.name;
pub(crate) const DUPLICATE: &str = log::DUPLICATE.name;
pub(crate) const EARLY_READ: &str = log::EARLY_READ.name;
pub(crate) const EXACTLY_ONCE_VIOLATION: &str = transactions::EXACTLY_ONCE_VIOLATION.name;
pub(crate) const G1A: &str = transactions::G1A.name;
pub(crate) const HANGING_TRANSACTION: &str = transactions::HANGING_TRANSACTION.name;
pub(crate) const INT_NONMONOTONIC_POLL: &str = order::INT_NONMONOTONIC_POLL.name;
pub(crate) const INT_NONMONOTONIC_SEND: &str = order::INT_NONMONOTONIC_SEND.name;
pub(crate) const INT_POLL_SKIP: &str = order::INT_POLL_SKIP.name;
pub(crate) const LOST_HEAD: &str = durability::LOST_HEAD.name;
pub(crate) const LOST_TOPIC: &str = durability::LOST_TOPIC.name;
pub(crate) const LOST_LAST_VALUE: &str = durability::LOST_LAST_VALUE.name;
pub(crate) const LOST_TAIL: &str = durability::LOST_TAIL.name;
pub(crate) const LOST_WRITE: &str = durability::LOST_WRITE.name;
pub(crate) const MISPLACED_COMMIT: &str = groups::MISPLACED_COMMIT.name;
pub(crate) const NONMONOTONIC_POLL: &str = order::NONMONOTONIC_POLL.name;
pub(crate) const NONMONOTONIC_SEND: &str = order::NONMONOTONIC_SEND.name;
pub(crate) const OFFSET_REGRESSION: &str = log::OFFSET_REGRESSION.name;
pub(crate) const PHANTOM_COMMIT: &str = groups::PHANTOM_COMMIT.name;
pub(crate) const PHANTOM_READ: &str = log::PHANTOM_READ.name;
pub(crate) const POLL_SKIP: &str = order::POLL_SKIP.name;
pub(crate) const PRECOMMITTED_READ: &str = transactions::PRECOMMITTED_READ.name;
pub(crate) const REALTIME_ORDER: &str = log::REALTIME_ORDER.name;
pub(crate) const REDELIVERY_OUTSIDE_WINDOW: &str = groups::REDELIVERY_OUTSIDE_WINDOW.name;
pub(crate) const RESURRECTED_WRITE: &str = durability::RESURRECTED_WRITE.name;
pub(crate) const SKIPPED_PAST_COMMIT: &str = groups::SKIPPED_PAST_COMMIT.name;
pub(crate) const STALE_READ: &str = log::STALE_READ.name;
pub(crate) const STARVED_PARTITION: &str = availability::STARVED_PARTITION.name;
pub(crate) const TORN_TRANSACTION: &str = transactions::TORN_TRANSACTION.name;
pub(crate) const TRUNCATED_LOG: &str = durability::TRUNCATED_LOG.name;
pub(crate) const UNSEEN: &str = durability::UNSEEN.name;
pub(crate) const UNASSIGNED_READ: &str = groups::UNASSIGNED_READ.name;
pub(crate) const WRONG_ACKNOWLEDGED_OFFSET: &str = log::WRONG_ACKNOWLEDGED_OFFSET.name;
pub(crate) const WRONG_OFFSET_FOR_TIME: &str = log::WRONG_OFFSET_FOR_TIME.name;
pub(crate) const ZOMBIE_COMMIT: &str = groups::ZOMBIE_COMMIT.name;
pub(crate) const ZOMBIE_WRITE: &str = transactions::ZOMBIE_WRITE.name;

/// The contract of a history that no model matches.
pub(crate) const NO_CONTRACT: &str = "none";
/// The contract of a workload that has an invariant.
pub(crate) const INVARIANT: &str = "invariant";

/// The weakest of the standard consistency models.
pub(crate) const WEAKEST_MODEL: &str = "read-uncommitted";

/// The reason of a verdict for which the final read did not get far enough.
pub(crate) const FINAL_READ_INCOMPLETE: &str = "final-read-incomplete";

/// The final read of a history that has none.
pub(crate) const READ_ABSENT: &str = "absent";
/// A final read that reached its targets.
pub(crate) const READ_COMPLETED: &str = "completed";

/// Whether this anomaly is about the process of a broker or of the clients.
pub(crate) fn is_of_process(anomaly: &str) -> bool {
    is_of_broker_process(anomaly) || [CLIENT_CRASH, CLIENT_FREEZE].contains(&anomaly)
}

/// Whether this anomaly is about the process of a broker.
pub(crate) fn is_of_broker_process(anomaly: &str) -> bool {
    [brokers::BROKER_CRASH.name, brokers::STUCK_BROKER.name].contains(&anomaly)
}

/// Whether this is a cycle, or a class of cycles, that needs the order of real time.
pub(crate) fn is_cycle_in_real_time(anomaly: &str) -> bool {
    anomaly.ends_with("-realtime") || anomaly.starts_with("strong-")
}
