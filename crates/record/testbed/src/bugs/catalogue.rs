//! What each bug does, where its switch is, and what shows it.

use serde::{Deserialize, Serialize};
use strum::{EnumMessage, EnumProperty, IntoStaticStr, VariantArray};

/// A defect that can be switched on in a node. `message` says what it does, `detailed_message` which real bug it imitates;
/// each of its `workloads` shows it, under each of its `faults` if it needs one, if all that `clients` lists holds.
/// A bug with a narrow window has the `schedule` that hits it. `replicas` marks one that needs a second replica.
/// A run with it should show one of its `anomalies`, and may prove its `causes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[derive(strum::Display, EnumMessage, EnumProperty, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Bug {
    /// `acks=all` is answered after the leader's own append, before any follower has the record.
    /// When the leader dies, the new leader lacks the tail and the old one truncates it on return:
    /// acknowledged records are lost.
    ///
    /// Switch: the acknowledgement rule in `broker/produce.rs`. Followers also wait 50 ms before
    /// each fetch, so that the window exists on a loopback.
    #[strum(message = "acknowledges acks=all when only the leader has the record")]
    #[strum(
        detailed_message = "Kafka 0.8 beta as Jepsen found it: the in-sync set shrank to the leader and acknowledged writes vanished with it"
    )]
    #[strum(props(workloads = "queue", faults = "kill", clients = "acks-all", replicas = true))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets truncated-log"))]
    #[strum(props(causes = "acknowledged-early"))]
    AckBeforeReplication,
    /// The duplicate and sequence check of idempotent producers is skipped, so a retried batch is
    /// appended again at another offset.
    ///
    /// Switch: the sequence check in `log/producers.rs`. Every 97th produce request of a node is
    /// appended and replicated, then its connection is closed without an answer, so that retries
    /// happen.
    #[strum(message = "appends a retried batch again at another offset")]
    #[strum(
        detailed_message = "brokers that accept idempotent producers without keeping their sequence numbers (KIP-98 describes the duplicates)"
    )]
    #[strum(props(workloads = "queue", clients = "idempotence"))]
    #[strum(props(anomalies = "duplicate", causes = "retry-appended-again"))]
    #[strum(props(sequences = "unexpected-data wrong-answer"))]
    DuplicateOnRetry,
    /// Consumers are served up to the log end instead of the high watermark. After a leader dies,
    /// records that were read vanish or are replaced by others at the same offsets.
    ///
    /// Switch: the consumer's read bound in `replica/partition.rs`. Followers also wait 50 ms before
    /// each fetch, so that uncommitted records stay visible for a while.
    #[strum(message = "serves consumers records above the high watermark")]
    #[strum(
        detailed_message = "Redpanda 21.10.1 as Jepsen found it: clients that disagree about what an offset holds"
    )]
    #[strum(props(workloads = "queue", faults = "kill pause", replicas = true))]
    #[strum(props(anomalies = "inconsistent-offsets truncated-log duplicate phantom-read"))]
    #[strum(props(causes = "served-uncommitted"))]
    ExposeUncommitted,
    /// Replicas count a record as synced before `fdatasync`, which happens every 2 s only. A durable
    /// marker keeps the synced length, and a start-up drops what lies beyond it, as a power loss
    /// would drop the page cache.
    ///
    /// A crash of all nodes loses up to 2 s of acknowledged records. A crash of one node loses some
    /// only when that node leads again before it has fetched what it forgot, above all as the last
    /// in-sync replica; otherwise the survivors still hold everything.
    ///
    /// Switch: the group commit in `replica/flush.rs`; its other half is the truncation at start.
    #[strum(message = "acknowledges before the fsync, and forgets the unsynced tail at a crash")]
    #[strum(
        detailed_message = "Kafka's default of acknowledging without fsync when all replicas lose power together; sync calls that do nothing"
    )]
    #[strum(props(workloads = "queue", faults = "kill-all"))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets truncated-log"))]
    #[strum(props(causes = "not-on-disk", sequences = "missing-data"))]
    ForgetUnsynced,
    /// A dead leader's successor is chosen from all live replicas, in sync or not, those that lag
    /// first. What only the in-sync replicas have is truncated away.
    ///
    /// Switch: the election that follows fencing in `control/image.rs`. The node with the highest id
    /// also fetches only every 3 s, so that there is a replica that lags.
    #[strum(message = "elects an out-of-sync replica")]
    #[strum(
        detailed_message = "Kafka with unclean.leader.election.enable (KIP-106 turned it off by default); Raft without the rule that a leader's log must be up to date"
    )]
    #[strum(props(workloads = "queue", faults = "kill", replicas = true))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets truncated-log"))]
    #[strum(props(causes = "unclean-election"))]
    UncleanFailover,
    /// A follower does not compare its log with that of a new leader and keeps the tail that the
    /// leader does not have; replicas then hold different records at the same offsets.
    ///
    /// Switch: the truncation in `replica/partition.rs`. Leaders also wait 100 ms before they give records to
    /// a follower (`broker/fetch.rs`), so that they die with a tail of their own.
    #[strum(message = "a follower keeps the tail that its new leader does not have")]
    #[strum(detailed_message = "KAFKA-6361 (KIP-279): logs diverge after fast failovers")]
    #[strum(props(workloads = "queue", faults = "kill", replicas = true))]
    #[strum(props(anomalies = "inconsistent-offsets lost-write", causes = "divergent-log-kept"))]
    DivergentLogs,
    /// A new leader begins at its own high watermark, which lags behind what its predecessor
    /// committed, and gives the offsets behind it to other records.
    ///
    /// Switch: the change of role in `replica/partition.rs`. Followers also wait 50 ms before each
    /// fetch and learn of a high watermark one fetch late, as Kafka's do, so that theirs lags.
    #[strum(
        message = "a new leader cuts its log to its own high watermark and reuses the offsets for other records"
    )]
    #[strum(
        detailed_message = "KAFKA-1211 (KIP-101): truncation to the high watermark loses acknowledged records"
    )]
    #[strum(props(workloads = "queue", faults = "kill"))]
    #[strum(props(anomalies = "inconsistent-offsets lost-write", causes = "leader-cut-its-log"))]
    OffsetReuse,
    /// A new leader knows nothing of the sequence numbers of idempotent producers, so a batch that was
    /// replicated but not acknowledged when the old leader died is appended again by its retry.
    ///
    /// Switch: the change of role in `replica/partition.rs`. Answers to produce requests also wait
    /// 30 ms behind the commit, so that a leader dies between both.
    #[strum(message = "a new leader forgets the sequence numbers of idempotent producers")]
    #[strum(
        detailed_message = "brokers that keep producer state in the leader's memory only, against KIP-98"
    )]
    #[strum(props(workloads = "queue", faults = "kill", clients = "idempotence"))]
    #[strum(props(anomalies = "duplicate", causes = "producers-forgotten"))]
    SequenceTableLost,
    /// Sequence numbers wrap far too early, at 128: the batch that crosses the end of the ring is taken
    /// for an old one and acknowledged at that one's offset, and is never written.
    ///
    /// Switch: the sequence check in `log/producers.rs`.
    #[strum(
        message = "mistakes every batch that crosses sequence 128 for a retry and does not write it"
    )]
    #[strum(
        detailed_message = "sequence arithmetic that does not wrap after 2147483647, as KIP-98 requires"
    )]
    #[strum(props(workloads = "queue", clients = "idempotence"))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets"))]
    #[strum(props(causes = "taken-for-retry", sequences = "wrong-answer"))]
    SequenceWrap,
    /// A leader answers reads without a lease, and a node that was deposed leads on for readers until 2 s
    /// after it heard of that. As brokers before leader epochs were told to clients (KIP-320), it names
    /// itself the leader, and no client can know better: whoever asks it after its successor is told an
    /// old state as if it were current. Consumers alone only lag by that, which nothing forbids; the end
    /// of a log that goes back for one client does not fit with KIP-207.
    ///
    /// Switch: the lease check of reads in `broker/fetch.rs` and `broker/offsets.rs`, through
    /// `Context::may_read`; the delay is in `replica/manager.rs`. Metadata and ListOffsets tell no
    /// leader epochs, and those of consumers' fetches are not looked at.
    #[strum(message = "a deposed leader keeps serving reads")]
    #[strum(
        detailed_message = "Raft's reads without a quorum (section 8 of the Raft paper), for Kafka the zombie leader of KIP-320"
    )]
    #[strum(props(workloads = "list-offsets", faults = "pause isolate-leader", replicas = true))]
    #[strum(props(anomalies = "stale-read offset-regression", causes = "deposed-leader-answers"))]
    StaleLeader,
    /// Fetches of `read_committed` consumers do not name the aborted transactions, so their records
    /// are handed to the application.
    ///
    /// Switch: the list of aborted transactions in `broker/fetch.rs`.
    #[strum(message = "does not tell read_committed consumers which transactions were aborted")]
    #[strum(
        detailed_message = "Redpanda 21.10.1 as Jepsen found it: aborted reads; librdkafka's mock cluster does the same"
    )]
    #[strum(props(workloads = "txn fencing exactly-once", clients = "read-committed"))]
    #[strum(props(anomalies = "G1a", causes = "aborted-records-served"))]
    #[strum(props(sequences = "unexpected-data"))]
    AbortedVisible,
    /// The last stable offset is the high watermark: `read_committed` consumers get records of
    /// transactions that are still open and may be aborted.
    ///
    /// Switch: the consumer's read bound in `replica/reading.rs`.
    #[strum(message = "serves read_committed consumers up to the high watermark")]
    #[strum(
        detailed_message = "KAFKA-9807: a race lets read_committed consumers read above the last stable offset"
    )]
    #[strum(props(workloads = "txn fencing exactly-once", clients = "read-committed"))]
    #[strum(props(anomalies = "G1a early-read", causes = "open-transaction-served"))]
    #[strum(props(sequences = "unexpected-data"))]
    LsoTooFar,
    /// Every third transaction with more than one partition that commits is aborted on the last of
    /// them.
    ///
    /// Switch: the choice of markers in `coordinator/completion.rs`.
    #[strum(message = "commits a transaction on some partitions and aborts it on another")]
    #[strum(
        detailed_message = "the torn transactions of Jepsen's Bufstream 0.1.0 report (KAFKA-17754)"
    )]
    #[strum(props(workloads = "txn"))]
    #[strum(props(anomalies = "torn-transaction lost-write lost-tail G1a"))]
    #[strum(props(causes = "markers-differ"))]
    TornEndTxn,
    /// A delayed EndTxn ends whatever transaction is open when it takes effect. Every fifth EndTxn of a
    /// node loses its connection and takes effect at least 400 ms later, once the producer has an open
    /// transaction with records: mostly a later one, since the client has retried meanwhile.
    ///
    /// Switch: the delay in `broker/transactions.rs`; the check that requests of an abandoned
    /// connection come too late, in `coordinator/transactions.rs`, is off.
    #[strum(message = "a delayed EndTxn ends the producer's next transaction")]
    #[strum(detailed_message = "KAFKA-17754, closed by the epoch bump of KIP-890")]
    #[strum(props(workloads = "txn"))]
    #[strum(props(anomalies = "torn-transaction lost-write lost-tail G1a"))]
    #[strum(props(causes = "late-end-of-transaction", sequences = "internal-error"))]
    UnorderedEndTxn,
    /// Two producers with one transactional id both stay valid: InitProducerId does not end the open
    /// transaction, and older epochs are accepted everywhere.
    ///
    /// Switch: the epochs in `coordinator/transactions.rs` and the epoch check in `log/producers.rs`.
    #[strum(message = "two producers with one transactional id both stay valid")]
    #[strum(detailed_message = "transactions without the zombie fencing of KIP-98")]
    #[strum(props(workloads = "fencing", faults = "pause"))]
    #[strum(props(anomalies = "zombie-write", causes = "old-producer-accepted"))]
    #[strum(props(sequences = "changed-data missing-data refused-request unexpected-data"))]
    FencingIgnored,
    /// OffsetCommit is acknowledged from memory; the committed offsets are gone when another
    /// coordinator takes over.
    ///
    /// Switch: the append in `coordinator/offsets.rs`.
    #[strum(message = "keeps committed offsets in the coordinator's memory only")]
    #[strum(
        detailed_message = "group coordinators that acknowledge before replication; Redpanda and Kafka both wait for it"
    )]
    #[strum(props(workloads = "group", faults = "kill"))]
    #[strum(props(anomalies = "commit-regression redelivery-outside-window"))]
    #[strum(props(causes = "commits-lost-with-coordinator", sequences = "missing-data"))]
    CommitLost,
    /// Every second commit of a group's offset for a partition does not reach the coordinator's cache,
    /// so OffsetFetch answers the one before.
    ///
    /// Switch: the cache in `coordinator/offsets.rs`.
    #[strum(message = "OffsetFetch answers an older commit")]
    #[strum(detailed_message = "KAFKA-5600: a group reload leaves a stale offset cache")]
    #[strum(props(workloads = "group"))]
    #[strum(props(anomalies = "commit-regression redelivery-outside-window"))]
    #[strum(props(causes = "older-commit-answered", sequences = "changed-data missing-data"))]
    CommitRegression,
    /// A rebalance does not wait for the other members: the one that joins gets a generation of its own
    /// with all partitions, and the others are told that all is well and keep theirs.
    ///
    /// Switch: the end of the join phase in `coordinator/membership.rs`; heartbeats and commits of the
    /// members left behind are accepted.
    #[strum(message = "a rebalance does not wait for members that still own partitions")]
    #[strum(
        detailed_message = "consumers that miss a rebalance and keep what they own, the case that generations exist for"
    )]
    #[strum(props(workloads = "group", clients = "classic-groups"))]
    #[strum(props(
        anomalies = "double-ownership zombie-commit",
        causes = "rebalance-did-not-wait"
    ))]
    DoubleAssignment,
    /// In a group's second generation and later OffsetFetch answers one more than was committed, so the
    /// new owner of a partition never sees the record there.
    ///
    /// Switch: the answer in `coordinator/offsets.rs`.
    #[strum(message = "after a rebalance consumers start one record too late")]
    #[strum(
        detailed_message = "off-by-one handling of committed offsets, which name the next record and not the last one"
    )]
    #[strum(props(workloads = "group"))]
    #[strum(props(anomalies = "skipped-past-commit poll-skip lost-write"))]
    #[strum(props(causes = "commit-taken-for-last", sequences = "changed-data"))]
    SkipAfterRebalance,
    /// A new leader tells its end offset before its high watermark has caught up with what its
    /// predecessor told.
    ///
    /// Switch: the check in `Partition::latest_offset`. Followers also wait 50 ms before each fetch and
    /// learn of a high watermark one fetch late, as Kafka's do, and a new leader's moves only 1 s
    /// after its election.
    #[strum(message = "a new leader reports a lower end offset than before")]
    #[strum(
        detailed_message = "KAFKA-2334 (KIP-207): the high watermark goes back during a failover"
    )]
    #[strum(props(workloads = "list-offsets", faults = "kill"))]
    #[strum(props(anomalies = "stale-read offset-regression", causes = "new-leader-behind"))]
    ListOffsetsRegression,
    /// About every 211th record has a bit of its value flipped by the leader, under a valid checksum.
    ///
    /// Switch: the append in `log/partition_log.rs`.
    #[strum(message = "flips a bit in a record's value under a valid checksum")]
    #[strum(
        detailed_message = "brokers that rewrite batches (recompression, down-conversion, tiered storage) and damage them"
    )]
    #[strum(props(workloads = "queue"))]
    #[strum(props(anomalies = "corrupt-record", causes = "record-changed-by-leader"))]
    CorruptRecord,
    /// The offset index is read one entry too far, so a consumer that reads from the middle of a log is
    /// given records behind those that it asked for. Fetches return 16 KiB at most, so that readers
    /// come to the middle of logs.
    ///
    /// Switch: the index lookup in `log/segment.rs`, asked for by `replica/reading.rs`.
    #[strum(message = "looks offsets up one index entry too far")]
    #[strum(
        detailed_message = "offset indexes that do not fit their segment after a crash, which Kafka's recovery rebuilds"
    )]
    #[strum(props(workloads = "queue"))]
    #[strum(props(anomalies = "int-poll-skip poll-skip stale-read"))]
    #[strum(props(causes = "fetch-begins-too-late", sequences = "missing-data"))]
    IndexMixup,
    /// Compaction keeps the first value of each key instead of the last.
    ///
    /// Switch: the choice in `log/compact.rs`.
    #[strum(message = "compaction keeps the first value of a key")]
    #[strum(detailed_message = "compaction that orders a key's records wrongly")]
    #[strum(props(workloads = "compacted"))]
    #[strum(props(anomalies = "lost-last-value lost-write lost-tail"))]
    #[strum(props(causes = "compaction-kept-older", sequences = "missing-data"))]
    CompactionKeepsWrong,
    /// From a producer's fourth transaction on, each gets no marker on one of its partitions: the last
    /// stable offset there stands still until that producer's next marker, and after its last for ever.
    ///
    /// Switch: the choice of markers in `coordinator/completion.rs`.
    #[strum(message = "leaves a transaction without its marker on one partition")]
    #[strum(
        detailed_message = "KAFKA-9777 and KIP-664: hanging transactions block the last stable offset"
    )]
    #[strum(props(workloads = "txn"))]
    #[strum(props(anomalies = "hanging-transaction", causes = "marker-missing"))]
    #[strum(props(sequences = "missing-data"))]
    HangingTransaction,
    /// OffsetCommit is accepted from members of older generations and from strangers, so a member that
    /// lost its partitions moves their committed offsets back.
    ///
    /// Switch: the member check in `coordinator/offsets.rs`.
    #[strum(message = "accepts offset commits of members that were replaced")]
    #[strum(
        detailed_message = "coordinators that do not check generation and member of OffsetCommit"
    )]
    #[strum(props(workloads = "group"))]
    #[strum(props(anomalies = "zombie-commit commit-regression redelivery-outside-window"))]
    #[strum(props(causes = "old-generation-accepted", sequences = "unexpected-data"))]
    ZombieCommit,
    /// Offsets that a transaction commits for a group count as soon as they are written, whatever
    /// becomes of the transaction: after an abort the group goes on behind inputs without outputs.
    ///
    /// Switch: TxnOffsetCommit in `coordinator/groups.rs`. A successor that replays the log waits for
    /// the markers again.
    #[strum(message = "offsets that a transaction commits stay when it is aborted")]
    #[strum(
        detailed_message = "coordinators that apply TxnOffsetCommit on arrival instead of with the commit's marker, against KIP-98 (KAFKA-5247 was about that moment)"
    )]
    #[strum(props(workloads = "exactly-once"))]
    #[strum(props(anomalies = "exactly-once-violation phantom-commit"))]
    #[strum(props(causes = "aborted-position-kept", sequences = "changed-data"))]
    OffsetsOutsideTxn,
    /// A new leader deletes the first half of its log, which no retention allows, and its followers do as it does.
    ///
    /// Switch: the change of role in `replica/partition.rs`.
    #[strum(message = "a new leader deletes the first half of its log")]
    #[strum(
        detailed_message = "segments that are deleted before their time, and logs whose beginning moves in a failover"
    )]
    #[strum(props(workloads = "queue", faults = "kill"))]
    #[strum(props(anomalies = "lost-head lost-write", causes = "beginning-deleted"))]
    #[strum(props(sequences = "missing-data"))]
    BeginningLost,
    /// A deletion of records is acknowledged, and the last of them is still there to be read.
    ///
    /// Switch: the deletion in `replica/reading.rs`.
    #[strum(message = "keeps the last of the records that it was told to delete")]
    #[strum(
        detailed_message = "servers that delete whole batches or segments and keep no log start offset of their own, against KIP-107"
    )]
    #[strum(props(workloads = "admin"))]
    #[strum(props(anomalies = "deleted-record-read", causes = "beginning-kept"))]
    #[strum(props(sequences = "wrong-answer"))]
    LogStartTooLow,
    /// Whoever asks for the first record at or after a time is told a later one.
    ///
    /// Switch: the lookup in `replica/reading.rs`.
    #[strum(message = "returns a later record than the first one at or after a time")]
    #[strum(
        detailed_message = "time indexes that lack entries after a restart, which Kafka's recovery rebuilds"
    )]
    #[strum(props(workloads = "list-offsets"))]
    #[strum(props(anomalies = "wrong-offset-for-time", causes = "time-search-passes-over"))]
    #[strum(props(sequences = "wrong-answer"))]
    LateOffsetForTime,
    /// A consumer that waits for records is answered with the batch that woke it up. Those that came before it, at the same
    /// moment, are never given to it.
    ///
    /// Switch: the answer in `broker/fetch.rs`.
    #[strum(
        message = "answers a waiting consumer with the batch that woke it up, not from its fetch offset"
    )]
    #[strum(
        detailed_message = "long polls that are completed with the event that ends them, against the fetch offset of Kafka's protocol"
    )]
    #[strum(props(workloads = "group"))]
    #[strum(props(anomalies = "poll-skip int-poll-skip", causes = "waiting-fetch-skips"))]
    SkipOnWakeup,
    /// OffsetCommit stores where the log ends, as the coordinator's replica has it, for the offset that the member names:
    /// the next owner of the partition begins behind records that nobody was given.
    ///
    /// Switch: the commit in `coordinator/groups.rs`.
    #[strum(message = "stores the end of the log for the offset that a member commits")]
    #[strum(
        detailed_message = "brokers that keep a group's position as a cursor and treat all that was sent as acknowledged"
    )]
    #[strum(props(workloads = "group"))]
    #[strum(props(anomalies = "skipped-past-commit", causes = "end-of-log-committed"))]
    #[strum(props(sequences = "changed-data"))]
    CommitAhead,
    /// A leader remembers for 8 s that there was nothing at an offset and tells that to everybody who asks again, whatever
    /// was written there meanwhile: consumers that have caught up starve.
    ///
    /// Switch: the read of consumers in `replica/reading.rs`.
    #[strum(message = "tells consumers that caught up for 8 s that there is nothing new")]
    #[strum(
        detailed_message = "caches of empty answers, and delayed fetches that new records do not complete"
    )]
    #[strum(props(workloads = "group"))]
    #[strum(props(anomalies = "starved-partition", causes = "new-records-withheld"))]
    #[strum(props(sequences = "missing-data"))]
    EmptyAnswerKept,
    /// Requests of one connection are worked on side by side, so that a batch can be appended before the one that was sent
    /// before it. Every seventh produce request of a node is 20 ms late.
    ///
    /// Switch: the order of appends in `broker/produce.rs`; the sequence check in `log/producers.rs` takes gaps.
    #[strum(message = "appends a pipelined batch before the one that was sent before it")]
    #[strum(
        detailed_message = "servers that process the requests of one connection concurrently, where Kafka's protocol keeps their order"
    )]
    #[strum(props(workloads = "queue", clients = "pipelining"))]
    #[strum(props(anomalies = "int-nonmonotonic-send lost-write", causes = "batches-reordered"))]
    #[strum(props(sequences = "wrong-answer"))]
    RequestsOvertake,
    /// A batch is taken although the one before it is missing. Every seventh produce request of a node is answered with a
    /// time-out and not written. What clients had sent behind it is, and they conclude that all before it was, too.
    ///
    /// Switch: the sequence check in `log/producers.rs`; the refusal is in `broker/produce.rs`.
    #[strum(
        message = "accepts a batch after a sequence gap, so clients believe the missing one was written"
    )]
    #[strum(
        detailed_message = "brokers that detect duplicates by their sequence numbers, but not gaps, against KIP-98"
    )]
    #[strum(props(workloads = "queue", clients = "idempotence pipelining"))]
    #[strum(props(anomalies = "lost-write lost-tail", causes = "missing-batch-accepted"))]
    #[strum(props(sequences = "internal-error wrong-answer"))]
    SequenceGap,
    /// Of a batch with more than four records the last one is not written.
    ///
    /// Switch: the append in `log/partition_log.rs`.
    #[strum(message = "does not write the last record of a batch with more than four")]
    #[strum(
        detailed_message = "servers that unpack batches and write them record by record, and stop one record too early"
    )]
    #[strum(props(workloads = "queue", clients = "pipelining"))]
    #[strum(props(anomalies = "lost-write lost-tail", causes = "batch-written-in-part"))]
    #[strum(props(sequences = "missing-data"))]
    BatchCut,
    /// A follower that hears of a new leader truncates its log to its own high watermark, and fetches the rest again.
    /// If that leader dies first, the follower is elected without records that were acknowledged.
    ///
    /// Switch: the change of role in `replica/partition.rs`. Followers learn of a high watermark one fetch late, and
    /// wait 300 ms before they fetch from a new leader.
    #[strum(
        message = "a follower truncates to its high watermark before it fetches from a new leader"
    )]
    #[strum(
        detailed_message = "KIP-101, first scenario: a fast leader change loses a committed record that a follower has truncated"
    )]
    #[strum(props(workloads = "queue", faults = "kill", replicas = true))]
    #[strum(props(schedule = "kill leader at 1s for 2500ms; kill at 1s on election for 3s"))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets truncated-log"))]
    #[strum(props(causes = "leader-cut-its-log"))]
    TruncateBeforeFetch,
    /// For 250 ms after it has proposed a follower for the in-sync set, a leader commits records without it. If the
    /// leader dies then, the controller may elect that follower.
    ///
    /// Switch: the proposal in `replica/partition.rs`. The follower is also sent no records during that time.
    #[strum(
        message = "a leader commits records without a follower that has just joined the in-sync set"
    )]
    #[strum(
        detailed_message = "the hazard of pending ISR expansions, for which Kafka advances the high watermark by the maximal ISR (apache/kafka#9100)"
    )]
    #[strum(props(workloads = "queue", faults = "kill", replicas = true))]
    #[strum(props(
        schedule = "kill follower at 1s for 1500ms; kill leader at 1s on isr-grow for 2200ms"
    ))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets truncated-log"))]
    #[strum(props(causes = "acknowledged-early"))]
    IsrJoinsBehind,
    /// A node that is killed while it starts skips the recovery of its logs at the next start. Their time indexes then
    /// make all records look expired, and they are deleted. Clients notice once that node leads.
    ///
    /// Switch: the start in `replica/startup.rs`, which lasts until 300 ms after the node's first lease.
    #[strum(
        message = "a crash during start-up makes the next start skip recovery and delete the old records"
    )]
    #[strum(
        detailed_message = "KAFKA-10471: a crash during log loading passes for a clean shutdown; KAFKA-10207: an untrimmed time index causes premature deletion"
    )]
    #[strum(props(workloads = "queue", faults = "kill"))]
    #[strum(props(
        schedule = "kill leader at 1200ms for 1500ms; kill at 1200ms on recovery for 300ms; kill leader at 5500ms for 2200ms"
    ))]
    #[strum(props(anomalies = "lost-head lost-write", causes = "beginning-deleted"))]
    RecoverySkipped,
    /// A follower that is elected takes writes at once, but knows only the batches below its high watermark until that
    /// has reached the start of its epoch. A retry that arrives before is appended again.
    ///
    /// Switch: the append in `replica/partition.rs`. Followers learn of a high watermark one fetch late, and wait 100
    /// ms before they fetch from a new leader.
    #[strum(
        message = "a new leader does not recognise retries until its high watermark has caught up"
    )]
    #[strum(
        detailed_message = "Redpanda pull request 5025: the state machine for idempotence took a leader's data for final as soon as it was elected"
    )]
    #[strum(props(workloads = "queue", faults = "kill", clients = "idempotence", replicas = true))]
    #[strum(props(
        schedule = "kill at 1s on lost-ack for 100ms; pause followers at 1s on election for 700ms"
    ))]
    #[strum(props(anomalies = "duplicate", causes = "retry-appended-again producers-forgotten"))]
    EarlyRetryDuplicated,
    /// A follower that is elected serves `read_committed` consumers as if no transaction were open, until its high
    /// watermark has reached the start of its epoch.
    ///
    /// Switch: the consumer's read bound in `replica/reading.rs`, with the delays of [`Bug::EarlyRetryDuplicated`].
    #[strum(
        message = "a new leader ignores open transactions until its high watermark has caught up"
    )]
    #[strum(
        detailed_message = "Redpanda issue 5090: aborted reads from a leader that was elected but had not replicated its predecessor's records yet"
    )]
    #[strum(props(
        workloads = "txn",
        faults = "kill",
        clients = "read-committed",
        replicas = true
    ))]
    #[strum(props(
        schedule = "kill leader at 1s on ack for 100ms; pause followers at 1s on election for 700ms"
    ))]
    #[strum(props(anomalies = "G1a early-read", causes = "open-transaction-served"))]
    EarlyStableOffset,
    /// A node that coordinates transactions again, without a restart in between, goes on from what it had in memory the
    /// first time.
    ///
    /// Switch: the loading in `coordinator/shard.rs`.
    #[strum(message = "a transaction coordinator that returns keeps the state of its earlier term")]
    #[strum(
        detailed_message = "KAFKA-9307: transaction metadata of an earlier coordinator epoch was not unloaded, and kept the current one from loading"
    )]
    #[strum(props(workloads = "txn", faults = "kill", replicas = true))]
    #[strum(props(
        schedule = "pause node:1 at 500ms for 1800ms; kill node:3 at 3500ms for 2200ms"
    ))]
    #[strum(props(anomalies = "hanging-transaction lost-write", causes = "marker-missing"))]
    StaleTransactionState,
    /// A node that coordinates a group again, without a restart in between, goes on from the members and offsets that
    /// it had in memory the first time.
    ///
    /// Switch: the loading in `coordinator/shard.rs`.
    #[strum(message = "a group coordinator that returns keeps the state of its earlier term")]
    #[strum(
        detailed_message = "Kafka's commit 2b04004de87: loading a group did not replace the one that was in the coordinator's cache"
    )]
    #[strum(props(workloads = "group", faults = "kill", replicas = true))]
    #[strum(props(
        schedule = "pause coordinator at 1500ms for 1800ms; kill coordinator at 5500ms for 2200ms"
    ))]
    #[strum(props(anomalies = "zombie-commit commit-regression redelivery-outside-window"))]
    #[strum(props(causes = "commits-lost-with-coordinator old-generation-accepted"))]
    StaleGroupState,
    /// A follower that becomes a group's coordinator loads only what was below its high watermark when it was elected, so the
    /// commits that were acknowledged last are forgotten.
    ///
    /// Switch: the loading in `coordinator/shard.rs`. Answers to followers, which carry the high watermark, also wait 15 ms.
    #[strum(message = "a new group coordinator loads commits only up to its high watermark")]
    #[strum(
        detailed_message = "Kafka's GroupMetadataManager as of KAFKA-2017, which loaded offsets up to the high watermark, not to the end of the log"
    )]
    #[strum(props(workloads = "group", faults = "kill", replicas = true))]
    #[strum(props(schedule = "kill at 1s on commit for 2200ms"))]
    #[strum(props(anomalies = "zombie-commit commit-regression redelivery-outside-window"))]
    #[strum(props(causes = "commits-lost-with-coordinator new-coordinator-behind"))]
    LoadStopsAtWatermark,
    /// A coordinator that loads a transaction which is decided but not complete never writes its markers.
    ///
    /// Switch: the start of the markers in `coordinator/transactions.rs`.
    #[strum(message = "a new coordinator writes no markers for what its predecessor decided")]
    #[strum(
        detailed_message = "KAFKA-16352: a transaction stays in PrepareCommit or PrepareAbort after its coordinator's partition is loaded again"
    )]
    #[strum(props(workloads = "txn", faults = "kill"))]
    #[strum(props(schedule = "kill at 1s on end-txn for 2200ms"))]
    #[strum(props(anomalies = "hanging-transaction", causes = "marker-missing"))]
    SuccessorSkipsMarkers,
    /// Replicas count a record as synced, and never call `fdatasync` for it. A killed process leaves its records in the page cache, so
    /// only a power loss shows the bug.
    ///
    /// Switch: the group commit in `replica/flush.rs`.
    #[strum(message = "promises to fsync before it acknowledges, and never does")]
    #[strum(detailed_message = "a broker that flushes its own buffers, but not the kernel's")]
    #[strum(props(workloads = "queue", faults = "lose-tail"))]
    #[strum(props(anomalies = "lost-write lost-tail inconsistent-offsets truncated-log"))]
    #[strum(props(causes = "not-on-disk"))]
    SkipFsync,
}
