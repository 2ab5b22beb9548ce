//! The bug switches, with one method for each place that checks one.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Bug;

/// How long a follower waits before each fetch under the bugs that need a window between a leader's
/// append and its replication. On a loopback without it the window is well under a millisecond and
/// a kill would almost never fall into it.
const REPLICATION_DELAY: Duration = Duration::from_millis(50);

/// Every how many produce requests a node swallows an answer under [`Bug::DuplicateOnRetry`]. Prime,
/// so that it does not lock onto a client's round over partitions.
const WITHHELD_ANSWER_PERIOD: u64 = 97;

/// Time between two real fsyncs under [`Bug::ForgetUnsynced`].
const LAZY_SYNC_PERIOD: Duration = Duration::from_secs(2);

/// How rarely the lagging replica of [`Bug::UncleanFailover`] fetches; longer than
/// `replica_lag_ms`, so that it leaves the in-sync set.
const LAGGARD_DELAY: Duration = Duration::from_secs(3);

/// How long answers wait after the commit under [`Bug::SequenceTableLost`].
const LATE_ANSWER: Duration = Duration::from_millis(30);

/// How late a change of leaders is applied under [`Bug::StaleLeader`].
const LATE_METADATA: Duration = Duration::from_secs(2);

/// How long a new leader's high watermark stands still under [`Bug::ListOffsetsRegression`].
const STILL_WATERMARK: Duration = Duration::from_secs(1);

/// Most bytes of a fetch under [`Bug::IndexMixup`].
const SMALL_FETCH: usize = 16 * 1024;

/// Which transactions with several partitions are torn, see [`Bug::TornEndTxn`].
const TORN_PERIOD: i64 = 3;

/// From which of a producer's transactions on they hang, see [`Bug::HangingTransaction`].
const HANGING_FROM: i64 = 4;

/// How long records wait at their leader under [`Bug::DivergentLogs`].
const HELD_RECORDS: Duration = Duration::from_millis(100);

/// Which EndTxn requests of a node are late, see [`Bug::UnorderedEndTxn`].
const LATE_END_PERIOD: u64 = 5;

/// How late they are: longer than a client needs to connect again and to retry.
const LATE_END: Duration = Duration::from_millis(400);

/// How long an empty answer is kept under [`Bug::EmptyAnswerKept`].
const EMPTY_KEPT: Duration = Duration::from_secs(8);

/// Which produce requests of a node are late or refused, see [`Bug::RequestsOvertake`] and [`Bug::SequenceGap`]. Prime, so
/// that it does not lock onto a client's round over partitions.
const ODD_REQUEST_PERIOD: u64 = 7;

/// How late those are that others overtake: longer than a client needs for the next ones.
const OVERTAKEN: Duration = Duration::from_millis(20);

/// Records of a batch from which on one is lost under [`Bug::BatchCut`].
const LONG_BATCH: i32 = 5;

/// How long a follower waits before it fetches from a new leader under [`Bug::TruncateBeforeFetch`].
const REFETCH_DELAY: Duration = Duration::from_millis(300);

/// The same under the bugs of a leader whose high watermark has not caught up.
const CATCH_UP_DELAY: Duration = Duration::from_millis(100);

/// How long a follower that joins the in-sync set is overlooked under [`Bug::IsrJoinsBehind`].
const OVERLOOKED: Duration = Duration::from_millis(250);

/// How long a start goes on after the node's first lease under [`Bug::RecoverySkipped`].
const SLOW_START: Duration = Duration::from_millis(300);

/// How late followers hear of a high watermark under [`Bug::LoadStopsAtWatermark`].
const LATE_WATERMARK: Duration = Duration::from_millis(15);

/// What is switched on.
#[derive(Debug, Clone, Default)]
pub(crate) struct Switches(BTreeSet<Bug>);

impl Switches {
    /// Turns on the given bugs.
    pub(crate) fn new(bugs: &BTreeSet<Bug>) -> Self {
        Self(bugs.clone())
    }

    fn on(&self, bug: Bug) -> bool {
        self.0.contains(&bug)
    }

    /// Whether `acks=all` is answered without waiting for the high watermark.
    pub(crate) fn ack_without_replication(&self) -> bool {
        self.on(Bug::AckBeforeReplication)
    }

    /// Whether consumers are bounded by the log end instead of the high watermark.
    pub(crate) fn read_uncommitted_tail(&self) -> bool {
        self.on(Bug::ExposeUncommitted)
    }

    /// Whether sequence numbers of idempotent producers are ignored.
    pub(crate) fn skip_sequence_check(&self) -> bool {
        self.on(Bug::DuplicateOnRetry)
    }

    /// Whether the answer to this node's `ordinal`-th produce request (from 1) is swallowed.
    pub(crate) fn withhold_answer(&self, ordinal: u64) -> bool {
        self.skip_sequence_check() && ordinal.is_multiple_of(WITHHELD_ANSWER_PERIOD)
    }

    /// How late this node's `ordinal`-th produce request (from 1) is appended, if it is.
    pub(crate) fn overtaken(&self, ordinal: u64) -> Option<Duration> {
        let odd = ordinal.is_multiple_of(ODD_REQUEST_PERIOD);
        (odd && self.on(Bug::RequestsOvertake)).then_some(OVERTAKEN)
    }

    /// Whether it is refused.
    pub(crate) fn refuse(&self, ordinal: u64) -> bool {
        self.on(Bug::SequenceGap) && ordinal.is_multiple_of(ODD_REQUEST_PERIOD)
    }

    /// Whether a batch is taken when its predecessor is missing.
    pub(crate) fn accept_gaps(&self) -> bool {
        self.on(Bug::RequestsOvertake) || self.on(Bug::SequenceGap)
    }

    /// Whether a batch of this many records loses its last one.
    pub(crate) fn cut_batch(&self, records: i32) -> bool {
        self.on(Bug::BatchCut) && records >= LONG_BATCH
    }

    /// The pause before each replica fetch of a node, if any. `last` says that no node of the cluster
    /// has a higher id.
    pub(crate) fn replication_delay(&self, last: bool) -> Option<Duration> {
        if last && self.ignore_in_sync_set() {
            return Some(LAGGARD_DELAY);
        }
        let windowed =
            self.ack_without_replication() || self.read_uncommitted_tail() || self.late_watermark();
        windowed.then_some(REPLICATION_DELAY)
    }

    /// The period of real fsyncs when records count as synced without one.
    pub(crate) fn lazy_sync_period(&self) -> Option<Duration> {
        self.on(Bug::ForgetUnsynced).then_some(LAZY_SYNC_PERIOD)
    }

    /// Whether records count as synced although they never are.
    pub(crate) fn skip_fsync(&self) -> bool {
        self.on(Bug::SkipFsync)
    }

    /// Whether elections after a fencing prefer replicas that are not in sync.
    pub(crate) fn ignore_in_sync_set(&self) -> bool {
        self.on(Bug::UncleanFailover)
    }

    /// Whether followers keep what diverges from their leader.
    pub(crate) fn keep_divergent_tail(&self) -> bool {
        self.on(Bug::DivergentLogs)
    }

    /// How long a leader holds back an answer with records to a follower, if it does. What is sent meanwhile has to wait for the
    /// next one, so that the leader is ahead at every moment, however slow the clients are.
    pub(crate) fn held_records(&self) -> Option<Duration> {
        self.keep_divergent_tail().then_some(HELD_RECORDS)
    }

    /// Whether a new leader cuts its log to its high watermark.
    pub(crate) fn lead_from_watermark(&self) -> bool {
        self.on(Bug::OffsetReuse)
    }

    /// Whether followers learn of a high watermark one fetch late, as Kafka's do.
    pub(crate) fn late_watermark(&self) -> bool {
        self.lead_from_watermark() || self.reports_any_end() || self.first_fetch_delay().is_some()
    }

    /// Whether a new leader forgets the producers.
    pub(crate) fn forget_producers(&self) -> bool {
        self.on(Bug::SequenceTableLost)
    }

    /// The pause between commit and answer of a produce request, if any.
    pub(crate) fn answer_delay(&self) -> Option<Duration> {
        self.forget_producers().then_some(LATE_ANSWER)
    }

    /// Whether sequence numbers wrap early.
    pub(crate) fn small_sequence_ring(&self) -> bool {
        self.on(Bug::SequenceWrap)
    }

    /// Whether reads are answered without a lease.
    pub(crate) fn read_without_lease(&self) -> bool {
        self.on(Bug::StaleLeader)
    }

    /// How late metadata is applied, if it is.
    pub(crate) fn metadata_delay(&self) -> Option<Duration> {
        self.read_without_lease().then_some(LATE_METADATA)
    }

    /// Whether fetches keep silent about aborted transactions.
    pub(crate) fn hide_aborts(&self) -> bool {
        self.on(Bug::AbortedVisible)
    }

    /// Whether the last stable offset is the high watermark.
    pub(crate) fn ignore_open_transactions(&self) -> bool {
        self.on(Bug::LsoTooFar)
    }

    /// Whether the last of a committing transaction's `partitions` gets an abort marker.
    pub(crate) fn tear(&self, ordinal: i64, partitions: usize) -> bool {
        self.on(Bug::TornEndTxn) && partitions > 1 && ordinal % TORN_PERIOD == 0
    }

    /// Whether the last partition of a transaction gets no marker.
    pub(crate) fn hang(&self, ordinal: i64) -> bool {
        self.on(Bug::HangingTransaction) && ordinal >= HANGING_FROM
    }

    /// Whether requests on abandoned connections take effect.
    pub(crate) fn accept_late_requests(&self) -> bool {
        self.on(Bug::UnorderedEndTxn)
    }

    /// How late this node's `ordinal`-th EndTxn (from 1) takes effect, if it does.
    pub(crate) fn late_end(&self, ordinal: u64) -> Option<Duration> {
        (self.accept_late_requests() && ordinal.is_multiple_of(LATE_END_PERIOD)).then_some(LATE_END)
    }

    /// Whether producer epochs fence nobody.
    pub(crate) fn ignore_fencing(&self) -> bool {
        self.on(Bug::FencingIgnored)
    }

    /// Whether committed offsets stay in memory.
    pub(crate) fn commit_in_memory(&self) -> bool {
        self.on(Bug::CommitLost)
    }

    /// Whether offsets that a transaction commits count before it ends.
    pub(crate) fn commit_before_marker(&self) -> bool {
        self.on(Bug::OffsetsOutsideTxn)
    }

    /// Whether every second commit misses the cache.
    pub(crate) fn stale_commit_cache(&self) -> bool {
        self.on(Bug::CommitRegression)
    }

    /// Whether a rebalance leaves the other members where they are.
    pub(crate) fn rebalance_alone(&self) -> bool {
        self.on(Bug::DoubleAssignment)
    }

    /// Added to the committed offsets that a group of this generation receives.
    pub(crate) fn commit_skew(&self, generation: i32) -> i64 {
        i64::from(self.on(Bug::SkipAfterRebalance) && generation > 1)
    }

    /// Whether a new leader deletes the first half of its log.
    pub(crate) fn lose_beginning(&self) -> bool {
        self.on(Bug::BeginningLost)
    }

    /// How many of the records that are to be deleted stay.
    pub(crate) fn spared_records(&self) -> i64 {
        self.on(Bug::LogStartTooLow).into()
    }

    /// Whether a record of the time that was asked for is skipped.
    pub(crate) fn search_too_late(&self) -> bool {
        self.on(Bug::LateOffsetForTime)
    }

    /// Whether a consumer that waited is given the newest batch only.
    pub(crate) fn answer_with_newest(&self) -> bool {
        self.on(Bug::SkipOnWakeup)
    }

    /// Whether a commit is stored as the end of the log.
    pub(crate) fn commit_the_end(&self) -> bool {
        self.on(Bug::CommitAhead)
    }

    /// How long an empty answer is given again, if it is.
    pub(crate) fn empty_kept(&self) -> Option<Duration> {
        self.on(Bug::EmptyAnswerKept).then_some(EMPTY_KEPT)
    }

    /// Whether a new leader reports its end offset at once.
    pub(crate) fn reports_any_end(&self) -> bool {
        self.on(Bug::ListOffsetsRegression)
    }

    /// How long a new leader's high watermark stands still, if it does.
    pub(crate) fn still_watermark(&self) -> Option<Duration> {
        self.reports_any_end().then_some(STILL_WATERMARK)
    }

    /// Whether leaders damage records now and then.
    pub(crate) fn corrupt_records(&self) -> bool {
        self.on(Bug::CorruptRecord)
    }

    /// Most bytes of a consumer's fetch through the mixed-up index; `None` if the index is sound.
    pub(crate) fn mixed_up_index(&self) -> Option<usize> {
        self.on(Bug::IndexMixup).then_some(SMALL_FETCH)
    }

    /// Whether compaction keeps the first value.
    pub(crate) fn compact_backwards(&self) -> bool {
        self.on(Bug::CompactionKeepsWrong)
    }

    /// Whether anybody may commit offsets.
    pub(crate) fn accept_any_committer(&self) -> bool {
        self.on(Bug::ZombieCommit)
    }

    /// Whether a follower of a new leader cuts its log to its high watermark.
    pub(crate) fn follow_from_watermark(&self) -> bool {
        self.on(Bug::TruncateBeforeFetch)
    }

    /// How long a follower waits before it fetches from a new leader, if it does.
    pub(crate) fn first_fetch_delay(&self) -> Option<Duration> {
        if self.follow_from_watermark() {
            return Some(REFETCH_DELAY);
        }
        (self.miss_early_retries() || self.miss_early_transactions()).then_some(CATCH_UP_DELAY)
    }

    /// How long a leader overlooks a follower that joins the in-sync set, if it does.
    pub(crate) fn overlooked(&self) -> Option<Duration> {
        self.on(Bug::IsrJoinsBehind).then_some(OVERLOOKED)
    }

    /// For how long after its first lease a crash makes a node skip the next recovery, if it does.
    pub(crate) fn slow_start(&self) -> Option<Duration> {
        self.on(Bug::RecoverySkipped).then_some(SLOW_START)
    }

    /// Whether a leader that is catching up takes retries for new batches.
    pub(crate) fn miss_early_retries(&self) -> bool {
        self.on(Bug::EarlyRetryDuplicated)
    }

    /// Whether a leader that is catching up knows of no open transaction.
    pub(crate) fn miss_early_transactions(&self) -> bool {
        self.on(Bug::EarlyStableOffset)
    }

    /// Whether a transaction coordinator prefers the state of its earlier term to the log.
    pub(crate) fn keep_old_transactions(&self) -> bool {
        self.on(Bug::StaleTransactionState)
    }

    /// Whether a group coordinator does.
    pub(crate) fn keep_old_groups(&self) -> bool {
        self.on(Bug::StaleGroupState)
    }

    /// Whether a group coordinator loads only what was below its high watermark as a follower.
    pub(crate) fn load_to_watermark(&self) -> bool {
        self.on(Bug::LoadStopsAtWatermark)
    }

    /// Whether a coordinator writes no markers for what its predecessor decided.
    pub(crate) fn skip_inherited_markers(&self) -> bool {
        self.on(Bug::SuccessorSkipsMarkers)
    }

    /// How long every answer to a follower waits, if it does.
    pub(crate) fn follower_answer_delay(&self) -> Option<Duration> {
        self.load_to_watermark().then_some(LATE_WATERMARK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everything_is_off_by_default() {
        let off = Switches::default();
        assert!(!off.ack_without_replication());
        assert!(!off.read_uncommitted_tail());
        assert!(!off.withhold_answer(WITHHELD_ANSWER_PERIOD));
        assert_eq!(off.replication_delay(true), None);
        assert_eq!(off.lazy_sync_period(), None);
        assert!(!off.tear(TORN_PERIOD, 2));
        assert!(!off.hang(HANGING_FROM));
        assert_eq!(off.late_end(LATE_END_PERIOD), None);
        assert_eq!(off.commit_skew(9), 0);
    }

    #[test]
    fn one_replica_lags_under_an_unclean_failover() {
        let on = Switches::new(&[Bug::UncleanFailover].into());
        assert_eq!(on.replication_delay(false), None);
        assert_eq!(on.replication_delay(true), Some(LAGGARD_DELAY));
    }
}
