//! What each cause says of itself. Nothing has a default: a cause that is not listed here has no findings.

use crate::catalogue::brief::Cause;
use crate::names::{self, cause};

pub(super) struct Descriptor {
    pub(super) name: Cause,
    /// The anomalies that may give its finding the title, the most telling first. Worse ones may follow from them: a torn transaction
    /// also loses a record.
    pub(super) leading: &'static [&'static str],
}

/// No anomaly tells more of the cause than the worst one.
const WORST: &[&str] = &[];

/// A case that the proofs of several causes reach belongs to the first.
pub(super) static CAUSES: [Descriptor; 49] = [
    // Some cases of these look like those of later ones, but not the other way round.
    Descriptor { name: cause::OLD_PRODUCER_ACCEPTED, leading: &[names::ZOMBIE_WRITE] },
    Descriptor {
        name: cause::LATE_END_OF_TRANSACTION,
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::TORN_TRANSACTION, names::G1A],
    },
    Descriptor {
        name: cause::LATE_OFFSETS_OVERWROTE,
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::PHANTOM_COMMIT],
    },
    Descriptor {
        name: cause::MARKER_MISSING,
        leading: &[names::HANGING_TRANSACTION, names::TORN_TRANSACTION, names::G1A],
    },
    Descriptor { name: cause::ABORTED_RECORDS_SERVED, leading: &[names::G1A] },
    Descriptor { name: cause::PRODUCER_EPOCH_RAISED, leading: &[names::DUPLICATE] },
    Descriptor { name: cause::RETRY_APPENDED_AGAIN, leading: &[names::DUPLICATE] },
    Descriptor { name: cause::DEPOSED_LEADER_ANSWERS, leading: &[names::OFFSET_REGRESSION] },
    Descriptor { name: cause::OLDER_COMMIT_ANSWERED, leading: &[names::COMMIT_REGRESSION] },
    Descriptor { name: cause::END_OF_LOG_COMMITTED, leading: &[names::SKIPPED_PAST_COMMIT] },
    Descriptor {
        name: cause::REBALANCE_DID_NOT_WAIT,
        leading: &[names::DOUBLE_OWNERSHIP, names::ZOMBIE_COMMIT],
    },
    // The rest are in alphabetical order.
    Descriptor {
        name: cause::ABORTED_POSITION_KEPT,
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::PHANTOM_COMMIT],
    },
    Descriptor { name: cause::ACKNOWLEDGED_EARLY, leading: WORST },
    Descriptor { name: cause::ACKNOWLEDGEMENT_DROPPED, leading: WORST },
    Descriptor { name: cause::BATCH_WRITTEN_IN_PART, leading: WORST },
    Descriptor {
        name: cause::BATCHES_REORDERED,
        leading: &[names::INT_NONMONOTONIC_SEND, names::NONMONOTONIC_SEND],
    },
    Descriptor { name: cause::BEGINNING_DELETED, leading: &[names::LOST_HEAD] },
    Descriptor { name: cause::BEGINNING_KEPT, leading: &[names::DELETED_RECORD_READ] },
    Descriptor { name: cause::COMMIT_TAKEN_FOR_LAST, leading: &[names::SKIPPED_PAST_COMMIT] },
    Descriptor { name: cause::COMMITS_LOST_WITH_COORDINATOR, leading: &[names::COMMIT_REGRESSION] },
    Descriptor { name: cause::COMPACTION_KEPT_OLDER, leading: &[names::LOST_LAST_VALUE] },
    Descriptor { name: cause::DIVERGENT_LOG_KEPT, leading: WORST },
    Descriptor { name: cause::EXPIRED_BATCH_OVERWRITTEN, leading: &[names::CORRUPT_RECORD] },
    Descriptor {
        name: cause::FETCH_BEGINS_TOO_LATE,
        leading: &[names::POLL_SKIP, names::INT_POLL_SKIP],
    },
    Descriptor { name: cause::LARGEST_TIMESTAMP_MISPLACED, leading: WORST },
    Descriptor { name: cause::LAST_REPLICA_LOST_TAIL, leading: WORST },
    Descriptor { name: cause::LATE_OFFSET_COMMIT, leading: WORST },
    Descriptor { name: cause::LATE_WRITE_ACCEPTED, leading: WORST },
    Descriptor { name: cause::LEADER_CUT_ITS_LOG, leading: WORST },
    Descriptor {
        name: cause::MARKERS_DIFFER,
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::TORN_TRANSACTION, names::G1A],
    },
    Descriptor { name: cause::MISSING_BATCH_ACCEPTED, leading: WORST },
    Descriptor { name: cause::NEW_COORDINATOR_BEHIND, leading: &[names::COMMIT_REGRESSION] },
    Descriptor { name: cause::NEW_LEADER_BEHIND, leading: &[names::OFFSET_REGRESSION] },
    Descriptor { name: cause::NEW_RECORDS_WITHHELD, leading: WORST },
    Descriptor { name: cause::NOT_ON_DISK, leading: WORST },
    Descriptor { name: cause::OLD_GENERATION_ACCEPTED, leading: &[names::ZOMBIE_COMMIT] },
    Descriptor {
        name: cause::OPEN_TRANSACTION_SERVED,
        leading: &[names::EARLY_READ, names::PRECOMMITTED_READ, names::G1A],
    },
    Descriptor { name: cause::PRODUCERS_FORGOTTEN, leading: &[names::DUPLICATE] },
    Descriptor { name: cause::RECORD_CHANGED_BY_LEADER, leading: &[names::CORRUPT_RECORD] },
    Descriptor { name: cause::REPLICA_MISSED_MARKER, leading: &[names::G1A] },
    Descriptor { name: cause::REPLICA_MISSED_TOMBSTONE, leading: &[names::LOST_LAST_VALUE] },
    Descriptor { name: cause::RETENTION, leading: &[names::LOST_HEAD] },
    Descriptor { name: cause::RETRY_WITHOUT_IDEMPOTENCE, leading: &[names::DUPLICATE] },
    Descriptor { name: cause::SERVED_UNCOMMITTED, leading: WORST },
    Descriptor { name: cause::TAKEN_FOR_RETRY, leading: WORST },
    Descriptor { name: cause::TIME_SEARCH_PASSES_OVER, leading: WORST },
    Descriptor { name: cause::TOPIC_FORGOTTEN, leading: WORST },
    Descriptor { name: cause::UNCLEAN_ELECTION, leading: WORST },
    Descriptor {
        name: cause::WAITING_FETCH_SKIPS,
        leading: &[names::POLL_SKIP, names::INT_POLL_SKIP],
    },
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::brief;
    use std::collections::BTreeSet;

    #[test]
    fn every_cause_in_a_cluster_has_a_descriptor() {
        let described = BTreeSet::from_iter(CAUSES.iter().map(|one| one.name));
        assert_eq!(described, brief::BRIEF.map(|(name, _)| name).into());
    }
}
