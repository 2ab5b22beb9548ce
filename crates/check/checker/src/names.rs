//! The names by which reports refer to anomalies, causes and states, for code that compares them.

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
pub(crate) const INVALID_RESPONSE: &str = brokers::INVALID_RESPONSE.name;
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

/// The causes that the checker can prove.
pub(crate) mod cause {
    pub(crate) const ABORTED_POSITION_KEPT: &str = "aborted-position-kept";
    pub(crate) const ABORTED_RECORDS_SERVED: &str = "aborted-records-served";
    pub(crate) const ACKNOWLEDGED_EARLY: &str = "acknowledged-early";
    pub(crate) const ACKNOWLEDGEMENT_DROPPED: &str = "acknowledgement-dropped";
    pub(crate) const BATCH_WRITTEN_IN_PART: &str = "batch-written-in-part";
    pub(crate) const BATCHES_REORDERED: &str = "batches-reordered";
    pub(crate) const BEGINNING_DELETED: &str = "beginning-deleted";
    pub(crate) const BEGINNING_KEPT: &str = "beginning-kept";
    pub(crate) const COMMIT_TAKEN_FOR_LAST: &str = "commit-taken-for-last";
    pub(crate) const COMMITS_LOST_WITH_COORDINATOR: &str = "commits-lost-with-coordinator";
    pub(crate) const COMPACTION_KEPT_OLDER: &str = "compaction-kept-older";
    pub(crate) const DEPOSED_LEADER_ANSWERS: &str = "deposed-leader-answers";
    pub(crate) const DIVERGENT_LOG_KEPT: &str = "divergent-log-kept";
    pub(crate) const END_OF_LOG_COMMITTED: &str = "end-of-log-committed";
    pub(crate) const EXPIRED_BATCH_OVERWRITTEN: &str = "expired-batch-overwritten";
    pub(crate) const FETCH_BEGINS_TOO_LATE: &str = "fetch-begins-too-late";
    pub(crate) const LATE_END_OF_TRANSACTION: &str = "late-end-of-transaction";
    pub(crate) const LATE_OFFSETS_OVERWROTE: &str = "late-offsets-overwrote";
    pub(crate) const LATE_WRITE_ACCEPTED: &str = "late-write-accepted";
    pub(crate) const LEADER_CUT_ITS_LOG: &str = "leader-cut-its-log";
    pub(crate) const LATE_OFFSET_COMMIT: &str = "late-offset-commit";
    pub(crate) const REPLICA_MISSED_TOMBSTONE: &str = "replica-missed-tombstone";
    pub(crate) const REPLICA_MISSED_MARKER: &str = "replica-missed-marker";
    pub(crate) const LAST_REPLICA_LOST_TAIL: &str = "last-replica-lost-tail";
    pub(crate) const FETCHED_BATCH_DAMAGED: &str = "fetched-batch-damaged";
    pub(crate) const FETCHED_BATCHES_DISORDERED: &str = "fetched-batches-disordered";
    pub(crate) const LARGEST_TIMESTAMP_MISPLACED: &str = "largest-timestamp-misplaced";
    pub(crate) const MARKER_MISSING: &str = "marker-missing";
    pub(crate) const MARKERS_DIFFER: &str = "markers-differ";
    pub(crate) const MISSING_BATCH_ACCEPTED: &str = "missing-batch-accepted";
    pub(crate) const NEW_COORDINATOR_BEHIND: &str = "new-coordinator-behind";
    pub(crate) const NEW_LEADER_BEHIND: &str = "new-leader-behind";
    pub(crate) const NEW_RECORDS_WITHHELD: &str = "new-records-withheld";
    pub(crate) const NOT_ON_DISK: &str = "not-on-disk";
    pub(crate) const OFFSETS_ACKNOWLEDGED_TWICE: &str = "offsets-acknowledged-twice";
    pub(crate) const OLD_GENERATION_ACCEPTED: &str = "old-generation-accepted";
    pub(crate) const OLD_PRODUCER_ACCEPTED: &str = "old-producer-accepted";
    pub(crate) const OLDER_COMMIT_ANSWERED: &str = "older-commit-answered";
    pub(crate) const OPEN_TRANSACTION_SERVED: &str = "open-transaction-served";
    pub(crate) const PRODUCER_EPOCH_RAISED: &str = "producer-epoch-raised";
    pub(crate) const PRODUCERS_FORGOTTEN: &str = "producers-forgotten";
    pub(crate) const REBALANCE_DID_NOT_WAIT: &str = "rebalance-did-not-wait";
    pub(crate) const RECORD_CHANGED_BY_LEADER: &str = "record-changed-by-leader";
    pub(crate) const RESPONSE_MISMATCHES_REQUEST: &str = "response-mismatches-request";
    pub(crate) const RESPONSE_UNDECODABLE: &str = "response-undecodable";
    pub(crate) const RETENTION: &str = "retention";
    pub(crate) const RETRY_APPENDED_AGAIN: &str = "retry-appended-again";
    pub(crate) const RETRY_REFUSED: &str = "retry-refused";
    pub(crate) const RETRY_WITHOUT_IDEMPOTENCE: &str = "retry-without-idempotence";
    pub(crate) const SERVED_UNCOMMITTED: &str = "served-uncommitted";
    pub(crate) const SUCCESS_WITHOUT_OFFSET: &str = "success-without-offset";
    pub(crate) const TAKEN_FOR_RETRY: &str = "taken-for-retry";
    pub(crate) const TIME_SEARCH_PASSES_OVER: &str = "time-search-passes-over";
    pub(crate) const TOPIC_FORGOTTEN: &str = "topic-forgotten";
    pub(crate) const UNCLEAN_ELECTION: &str = "unclean-election";
    pub(crate) const WAITING_FETCH_SKIPS: &str = "waiting-fetch-skips";
}
