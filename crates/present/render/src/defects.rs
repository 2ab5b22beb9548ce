//! The title of a ticket for each cause in a cluster. It states the defect, and the ticket's first sentence states the damage.

const TITLES: &[(&str, &str)] = &[
    ("aborted-position-kept", "Offsets that an aborted transaction sent stay committed"),
    ("aborted-records-served", "A Fetch response does not list an aborted transaction"),
    ("acknowledged-early", "A leader acknowledges acks=all before the record is replicated"),
    ("acknowledgement-dropped", "A share consumer drops an acknowledgement"),
    ("batch-written-in-part", "A broker acknowledges a batch that it wrote only in part"),
    ("batches-reordered", "A broker appends the batches of one producer out of order"),
    ("beginning-deleted", "A leader deletes records from the start of its log"),
    ("beginning-kept", "DeleteRecords deletes fewer records than it acknowledges"),
    ("commit-taken-for-last", "A group resumes one record after its committed offset"),
    ("commits-lost-with-coordinator", "A new group coordinator loses committed offsets"),
    ("compaction-kept-older", "Compaction keeps an older value of a key and removes the latest"),
    ("deposed-leader-answers", "A deposed leader keeps responding to requests"),
    ("divergent-log-kept", "A replica keeps records that its new leader does not have"),
    (
        "end-of-log-committed",
        "OffsetCommit stores the log end offset instead of the requested offset",
    ),
    (
        "expired-batch-overwritten",
        "A producer overwrites an expired batch that it is still sending",
    ),
    ("fetch-begins-too-late", "A Fetch response begins after the requested offset"),
    ("fetched-batch-damaged", "A Fetch response contains a damaged batch"),
    ("fetched-batches-disordered", "A Fetch response contains batches out of order"),
    (
        "largest-timestamp-misplaced",
        "ListOffsets returns the wrong offset for the largest timestamp",
    ),
    ("last-replica-lost-tail", "The last in-sync replica loses data and becomes leader again"),
    ("late-end-of-transaction", "A delayed EndTxn ends the producer's next transaction"),
    ("late-offset-commit", "A delayed TxnOffsetCommit is accepted after its transaction has ended"),
    (
        "late-offsets-overwrote",
        "A delayed TxnOffsetCommit replaces the offsets of the next transaction",
    ),
    ("late-write-accepted", "A delayed Produce is accepted after its transaction has ended"),
    ("leader-cut-its-log", "A new leader truncates its own log"),
    ("marker-missing", "A partition never receives the marker of an ended transaction"),
    ("markers-differ", "A transaction is committed on some partitions and aborted on others"),
    ("missing-batch-accepted", "A broker accepts a batch after a gap in the sequence numbers"),
    ("new-coordinator-behind", "A new group coordinator returns an outdated committed offset"),
    ("new-leader-behind", "A new leader responds before its high watermark has caught up"),
    ("new-records-withheld", "Fetch responses stay empty although the log has new records"),
    ("not-on-disk", "A broker acknowledges records before they reach its disk"),
    ("offsets-acknowledged-twice", "A broker acknowledges two batches at the same offset"),
    ("old-generation-accepted", "The group coordinator accepts commits from an earlier generation"),
    ("old-producer-accepted", "A replaced transactional producer is not fenced"),
    ("older-commit-answered", "OffsetFetch returns an older commit"),
    ("open-transaction-served", "read_committed consumers receive records of open transactions"),
    ("producer-epoch-raised", "A producer retries an unacknowledged batch in a new epoch"),
    ("producers-forgotten", "A new leader forgets the sequence numbers of its producers"),
    ("rebalance-did-not-wait", "A rebalance does not wait for members that still own partitions"),
    ("record-changed-by-leader", "A leader changes the contents of a record"),
    (
        "replica-missed-marker",
        "A returning replica misses an abort marker that compaction has removed",
    ),
    (
        "replica-missed-tombstone",
        "A returning replica misses a tombstone and brings back a deleted key",
    ),
    ("response-mismatches-request", "A response does not match its request"),
    ("response-undecodable", "A broker sends a response that cannot be decoded"),
    ("retention", "Retention deletes records before they are read"),
    ("retry-appended-again", "A broker appends the retry of an idempotent producer a second time"),
    ("retry-refused", "A restarted broker refuses the retry of a batch that it has stored"),
    ("retry-without-idempotence", "A producer without idempotence writes its retries twice"),
    ("served-uncommitted", "A leader serves records above its high watermark"),
    ("success-without-offset", "A Produce response reports success without an offset"),
    ("taken-for-retry", "A broker mistakes a new batch for a retry and does not write it"),
    ("time-search-passes-over", "ListOffsets by timestamp skips records"),
    ("topic-forgotten", "A leader forgets a topic and deletes its log"),
    ("unclean-election", "A replica that is not in sync becomes leader"),
    ("waiting-fetch-skips", "A waiting Fetch receives only the newest records"),
];

pub(crate) fn title(cause: &str) -> Option<&'static str> {
    TITLES.iter().find(|(name, _)| *name == cause).map(|(_, title)| *title)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subject::TITLE_CHARS_MAX;
    use perjury_report::catalogue::brief::BRIEF;

    #[test]
    fn every_cause_in_a_cluster_has_a_title_that_fits() {
        for (cause, _) in BRIEF {
            assert!(title(cause).is_some_and(|title| title.len() <= TITLE_CHARS_MAX), "{cause}");
        }
        assert_eq!(TITLES.len(), BRIEF.len());
    }
}
