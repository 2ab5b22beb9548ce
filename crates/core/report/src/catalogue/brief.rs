//! Short descriptions of causes, for headlines.

/// The name of a cause.
pub type Cause = &'static str;

/// Each cause in a cluster, as the end of "33 acknowledged records lost: …".
pub const BRIEF: [(&str, &str); 56] = [
    ("aborted-position-kept", "offsets of aborted transactions stayed committed"),
    ("aborted-records-served", "consumers were not told of aborted transactions"),
    ("acknowledged-early", "acknowledged before replication"),
    ("acknowledgement-dropped", "dropped by the client"),
    ("batch-written-in-part", "batches were only partly written"),
    ("batches-reordered", "batches of one producer overtook each other"),
    ("beginning-deleted", "a leader deleted the start of its log"),
    ("beginning-kept", "a leader deleted less than it acknowledged"),
    ("commit-taken-for-last", "groups resume one record too late"),
    ("commits-lost-with-coordinator", "a new coordinator did not know what was committed"),
    ("compaction-kept-older", "compaction kept older values"),
    ("deposed-leader-answers", "a deposed leader kept answering"),
    ("divergent-log-kept", "a replica kept what its leader did not have"),
    ("end-of-log-committed", "the log end was stored instead of the committed offset"),
    (
        "expired-batch-overwritten",
        "the producer overwrote an expired batch that it was still sending",
    ),
    ("fetch-begins-too-late", "fetches were answered from a later offset"),
    ("fetched-batch-damaged", "a Fetch response had a damaged batch"),
    ("fetched-batches-disordered", "a Fetch response had its batches out of order"),
    ("largest-timestamp-misplaced", "the largest timestamp came with the offset of a later record"),
    ("last-replica-lost-tail", "the last in-sync replica lost data and became leader again"),
    ("late-end-of-transaction", "a delayed EndTxn ended the next transaction"),
    ("late-offset-commit", "an offset commit was accepted after its transaction had ended"),
    ("late-offsets-overwrote", "a late request replaced the offsets of the next transaction"),
    ("late-write-accepted", "a write was accepted after its transaction had ended"),
    ("leader-cut-its-log", "a new leader truncated its own log"),
    ("marker-missing", "a partition was not told that its transaction had ended"),
    ("markers-differ", "committed on some partitions, aborted on others"),
    ("missing-batch-accepted", "batches were accepted after a missing one"),
    ("new-coordinator-behind", "a new coordinator answered before it had caught up"),
    ("new-leader-behind", "a new leader answered before it had caught up"),
    ("new-records-withheld", "consumers were told that there was nothing new"),
    ("not-on-disk", "acknowledged before reaching the disk"),
    ("offsets-acknowledged-twice", "two batches were acknowledged at the same offset"),
    ("old-generation-accepted", "the coordinator accepts members of earlier generations"),
    ("old-producer-accepted", "a replaced producer was not fenced"),
    ("older-commit-answered", "the coordinator returned an older commit"),
    ("open-transaction-served", "consumers received records of open transactions"),
    ("producer-epoch-raised", "the client retried in a new producer epoch"),
    ("producers-forgotten", "a new leader had forgotten the producers' sequence numbers"),
    ("rebalance-did-not-wait", "a rebalance did not wait for the previous members"),
    ("record-changed-by-leader", "changed by the leader"),
    ("replica-missed-marker", "a replica was away until an abort marker had been removed"),
    ("replica-missed-tombstone", "a replica was away until its tombstones had been removed"),
    ("response-mismatches-request", "a response did not answer its request"),
    ("response-undecodable", "a response could not be decoded"),
    ("retention", "deleted by retention"),
    ("retry-appended-again", "retried batches were appended again"),
    ("retry-refused", "a restarted broker refused the retry of a batch that it had"),
    ("retry-without-idempotence", "retries of producers that are not idempotent"),
    ("served-uncommitted", "consumers were served before replication"),
    ("success-without-offset", "a response reported success without an offset"),
    ("taken-for-retry", "new batches were mistaken for retries"),
    ("time-search-passes-over", "the lookup by time skips records"),
    ("topic-forgotten", "the leader forgot the topic and deleted its log"),
    ("unclean-election", "a replica that was not in sync became leader"),
    ("waiting-fetch-skips", "waiting consumers received only the newest records"),
];

/// The same for the causes in applications.
const OF_APPLICATIONS: [(&str, &str); 26] = [
    ("abort-without-rewind", "read on after an abort"),
    ("commit-before-flush", "committed before a flush"),
    ("commit-before-output", "committed before their output"),
    ("commit-before-work", "committed before the work"),
    ("commit-beyond-end", "committed beyond the end of the log"),
    ("commit-on-shutdown", "committed during shutdown"),
    ("effect-not-idempotent", "the effect is not idempotent"),
    ("ends-at-every-start", "it ends at every start"),
    ("failed-call-ignored", "a failed call was ignored"),
    ("failed-write-ignored", "a failed write was ignored"),
    ("forgotten-before-acknowledged", "forgotten before Kafka had them"),
    ("idle-after-restart", "it does no work even after a restart"),
    ("idle-until-restart", "it does no work until it is restarted"),
    ("join-state-lost", "waiting records were committed and not stored"),
    ("last-offset-committed", "commits are one too low"),
    ("no-transaction", "output without a transaction"),
    ("offsets-outside-transaction", "offsets outside the transaction"),
    ("output-not-acknowledged", "output with acks=0"),
    ("output-outside-transaction", "output outside the transaction"),
    ("position-outside-transaction", "position and effects are stored apart"),
    ("producer-not-idempotent", "retries without idempotence"),
    ("read-again-and-skipped", "read again, and skipped"),
    ("reads-aborted-input", "aborted transactions are read"),
    ("resumed-beyond-commit", "resumed beyond its commit"),
    ("unordered-work", "work out of order"),
    ("work-before-commit", "work before the commit"),
];

/// Every cause with what a headline says of it: those in clusters, in client libraries and in applications.
pub fn all() -> impl Iterator<Item = (Cause, &'static str)> {
    let of_clients = super::clients::CAUSES.iter().map(|one| (one.name, one.brief));
    BRIEF.into_iter().chain(of_clients).chain(OF_APPLICATIONS)
}

/// What a headline says of this cause.
pub fn brief(cause: &str) -> Option<&'static str> {
    all().find(|(name, _)| *name == cause).map(|(_, brief)| brief)
}
