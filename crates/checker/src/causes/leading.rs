//! Which anomaly of a finding gives it its title.

use crate::catalogue::brief::Cause;
use crate::names::{self, cause};

/// The anomalies whose promise a cause breaks itself, the most telling first. Worse ones may follow from them: a torn transaction
/// also loses a record. Otherwise the worst anomaly leads.
pub(super) fn broken_by(cause: Cause) -> &'static [&'static str] {
    match cause {
        cause::MARKERS_DIFFER | cause::LATE_END_OF_TRANSACTION => {
            &[names::EXACTLY_ONCE_VIOLATION, names::TORN_TRANSACTION, names::G1A]
        }
        cause::MARKER_MISSING => &[names::HANGING_TRANSACTION, names::TORN_TRANSACTION, names::G1A],
        cause::OLD_PRODUCER_ACCEPTED => &[names::ZOMBIE_WRITE],
        cause::OPEN_TRANSACTION_SERVED => {
            &[names::EARLY_READ, names::PRECOMMITTED_READ, names::G1A]
        }
        cause::ABORTED_RECORDS_SERVED | cause::REPLICA_MISSED_MARKER => &[names::G1A],
        cause::ABORTED_POSITION_KEPT | cause::LATE_OFFSETS_OVERWROTE => {
            &[names::EXACTLY_ONCE_VIOLATION, names::PHANTOM_COMMIT]
        }
        cause::COMPACTION_KEPT_OLDER | cause::REPLICA_MISSED_TOMBSTONE => &[names::LOST_LAST_VALUE],
        cause::BEGINNING_DELETED | cause::RETENTION => &[names::LOST_HEAD],
        cause::BEGINNING_KEPT => &[names::DELETED_RECORD_READ],
        cause::RECORD_CHANGED_BY_LEADER | cause::EXPIRED_BATCH_OVERWRITTEN => {
            &[names::CORRUPT_RECORD]
        }
        cause::BATCHES_REORDERED => &[names::INT_NONMONOTONIC_SEND, names::NONMONOTONIC_SEND],
        cause::NEW_LEADER_BEHIND | cause::DEPOSED_LEADER_ANSWERS => &[names::OFFSET_REGRESSION],
        cause::FETCH_BEGINS_TOO_LATE | cause::WAITING_FETCH_SKIPS => {
            &[names::POLL_SKIP, names::INT_POLL_SKIP]
        }
        cause::COMMIT_TAKEN_FOR_LAST | cause::END_OF_LOG_COMMITTED => &[names::SKIPPED_PAST_COMMIT],
        cause::OLDER_COMMIT_ANSWERED
        | cause::COMMITS_LOST_WITH_COORDINATOR
        | cause::NEW_COORDINATOR_BEHIND => &[names::COMMIT_REGRESSION],
        cause::REBALANCE_DID_NOT_WAIT => &[names::DOUBLE_OWNERSHIP, names::ZOMBIE_COMMIT],
        cause::OLD_GENERATION_ACCEPTED => &[names::ZOMBIE_COMMIT],
        cause::RETRY_APPENDED_AGAIN
        | cause::PRODUCERS_FORGOTTEN
        | cause::PRODUCER_EPOCH_RAISED
        | cause::RETRY_WITHOUT_IDEMPOTENCE => &[names::DUPLICATE],
        _ => &[],
    }
}
