//! The causes by which a log loses records that it had.

use super::Blame::{Logs, Wire};
use super::{Accepted, Cause, Example, Prover, Remedy, Source};
use crate::catalogue::durability::{
    DELETED_RECORD_READ, LOST_HEAD, LOST_LAST_VALUE, LOST_TAIL, LOST_WRITE, RESURRECTED_WRITE,
    TRUNCATED_LOG,
};
use crate::catalogue::groups::{
    COMMIT_REGRESSION, DOUBLE_OWNERSHIP, REDELIVERY_OUTSIDE_WINDOW, ZOMBIE_COMMIT,
};
use crate::catalogue::log::{
    DUPLICATE, EARLY_READ, INCONSISTENT_OFFSETS, OFFSET_REGRESSION, PHANTOM_READ, REALTIME_ORDER,
    STALE_READ, WRONG_OFFSET_FOR_TIME,
};
use crate::catalogue::published::{Published, Scope, UNFIXED};
use crate::catalogue::transactions::{
    EXACTLY_ONCE_VIOLATION, G1A, HANGING_TRANSACTION, TORN_TRANSACTION, ZOMBIE_WRITE,
};
use crate::party::Party::{Broker, Configuration, Protocol};

/// Whatever rests on a record can show its loss, and a coordinator keeps its state in a log too.
const OF_LOST_RECORDS: &[Accepted] = &[
    (
        Prover::Failover,
        &[
            INCONSISTENT_OFFSETS,
            LOST_HEAD,
            LOST_LAST_VALUE,
            LOST_TAIL,
            LOST_WRITE,
            PHANTOM_READ,
            TRUNCATED_LOG,
        ],
    ),
    (Prover::AnswerBeforeLoss, &[OFFSET_REGRESSION, WRONG_OFFSET_FOR_TIME]),
    (Prover::Rollback, &[EARLY_READ, HANGING_TRANSACTION, INCONSISTENT_OFFSETS, REALTIME_ORDER]),
    (
        Prover::CoordinatorLog,
        &[
            COMMIT_REGRESSION,
            DOUBLE_OWNERSHIP,
            EARLY_READ,
            EXACTLY_ONCE_VIOLATION,
            G1A,
            HANGING_TRANSACTION,
            REDELIVERY_OUTSIDE_WINDOW,
            TORN_TRANSACTION,
            ZOMBIE_COMMIT,
            ZOMBIE_WRITE,
        ],
    ),
    (Prover::Retry, &[DUPLICATE]),
    (Prover::CommitBehind, &[COMMIT_REGRESSION]),
    (Prover::Restart, &[REDELIVERY_OUTSIDE_WINDOW]),
];

const MISSED_TOMBSTONE: Published = Published {
    cause: "replica-missed-tombstone",
    owner: "Apache Kafka's brokers",
    link: "https://www.redpanda.com/blog/kafka-log-compaction-bug-fix-streaming",
    affected: Some("4.4.0"),
    client: None,
    is_fixed: false,
    scope: Scope::Brokers(UNFIXED),
    remedy: "Set delete.retention.ms (default: one day) higher than the longest time that a broker may be offline, or empty that broker's log directories before it rejoins.",
};

pub const ACKNOWLEDGED_EARLY: &Cause = &Cause {
    name: "acknowledged-early",
    brief: "acknowledged before replication",
    harm: "When the leader fails, its successor lacks records that producers believe to be safe.",
    remedy: Remedy::Advice(
        "Use acks=all with min.insync.replicas of 2 or more. If you already do, the broker acknowledges before all \
        in-sync replicas have the record. Perjury can report this cause wrongly in one known case: a paused leader \
        resumes and acknowledges a record, and the last replica then loses that record.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/ack-before-replication.jsonl.zst"),
    source: Source::Cluster {
        title: "A leader acknowledges acks=all before the record is replicated",
        blame: Logs(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const BEGINNING_DELETED: &Cause = &Cause {
    name: "beginning-deleted",
    brief: "a leader deleted the start of its log",
    harm: "The oldest records of a partition are gone, although retention did not allow that.",
    remedy: Remedy::Advice(
        "Only retention and DeleteRecords may move the log start offset. Look at what the leader logged when it moved \
        it.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/beginning-lost.jsonl.zst"),
    source: Source::Cluster {
        title: "A leader deletes records from the start of its log",
        blame: Logs(Broker),
        leading: &[LOST_HEAD],
        accepts: OF_LOST_RECORDS,
    },
};

pub const BEGINNING_KEPT: &Cause = &Cause {
    name: "beginning-kept",
    brief: "a leader deleted less than it acknowledged",
    harm: "Consumers still receive records whose deletion was acknowledged.",
    remedy: Remedy::Advice(
        "The leader has to move the log start offset as far as its DeleteRecords response says.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/log-start-too-low.jsonl.zst"),
    source: Source::Cluster {
        title: "DeleteRecords deletes fewer records than it acknowledges",
        blame: Wire(Broker),
        leading: &[DELETED_RECORD_READ],
        accepts: &[(Prover::Deletion, &[DELETED_RECORD_READ])],
    },
};

pub const COMPACTION_KEPT_OLDER: &Cause = &Cause {
    name: "compaction-kept-older",
    brief: "compaction kept older values",
    harm: "A key's newest value is gone, and consumers that rebuild their state get an older one.",
    remedy: Remedy::Advice(
        "The cleaner has to keep the record with the highest offset of each key.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/compaction-keeps-wrong.jsonl.zst"),
    source: Source::Cluster {
        title: "Compaction keeps an older value of a key and removes the latest",
        blame: Wire(Broker),
        leading: &[LOST_LAST_VALUE],
        accepts: &[(Prover::Compaction, &[LOST_LAST_VALUE])],
    },
};

pub const DIVERGENT_LOG_KEPT: &Cause = &Cause {
    name: "divergent-log-kept",
    brief: "a replica kept what its leader did not have",
    harm: "Replicas have different records at one offset, so what consumers read depends on which replica is the \
        leader.",
    remedy: Remedy::Advice(
        "A follower has to truncate its log to where it agrees with the new leader's (KIP-101, KIP-279).",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/divergent-logs.jsonl.zst"),
    source: Source::Cluster {
        title: "A replica keeps records that its new leader does not have",
        blame: Logs(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const LAST_REPLICA_LOST_TAIL: &Cause = &Cause {
    name: "last-replica-lost-tail",
    brief: "the last in-sync replica lost data and became leader again",
    harm: "One broker's power loss destroys records that were acknowledged with acks=all and fully replicated.",
    remedy: Remedy::Published(Published {
        cause: "last-replica-lost-tail",
        owner: "Kafka's replication protocol",
        link: "https://kafka.apache.org/42/operations/eligible-leader-replicas",
        affected: Some("4.0.0"),
        client: None,
        is_fixed: true,
        scope: Scope::Brokers([4, 1, 0]),
        remedy: "KIP-966 fixes it. From Kafka 4.1 on, new clusters have this fix enabled by default.",
    }),
    example: Example::Recorded("cli/tests/recordings/last-replica-lost-tail.jsonl.gz"),
    source: Source::Cluster {
        title: "The last in-sync replica loses data and becomes leader again",
        blame: Logs(Protocol),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const LEADER_CUT_ITS_LOG: &Cause = &Cause {
    name: "leader-cut-its-log",
    brief: "a new leader truncated its own log",
    harm: "Acknowledged records are lost, and other records take their offsets.",
    remedy: Remedy::Advice(
        "A new leader has to keep its whole log. Its own high watermark may lag behind what was committed (KIP-101).",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/offset-reuse.jsonl.zst"),
    source: Source::Cluster {
        title: "A new leader truncates its own log",
        blame: Logs(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const NOT_ON_DISK: &Cause = &Cause {
    name: "not-on-disk",
    brief: "acknowledged before reaching the disk",
    harm: "When all replicas lose power together, acknowledged records are gone.",
    remedy: Remedy::Advice(
        "Kafka promises to keep a record only while one in-sync replica stays alive. Put replicas into different \
        racks, or set flush.messages=1. A broker that claims to flush before it acknowledges has a bug.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/forget-unsynced.jsonl.zst"),
    source: Source::Cluster {
        title: "A broker acknowledges records before they reach its disk",
        blame: Logs(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const REPLICA_MISSED_MARKER: &Cause = &Cause {
    name: "replica-missed-marker",
    brief: "a replica was away until an abort marker had been removed",
    harm: "Aborted records become committed when the replica becomes leader. If an aborted record is a tombstone, that \
        replica's cleaner also deletes the key's committed value.",
    remedy: Remedy::Published(Published { cause: "replica-missed-marker", ..MISSED_TOMBSTONE }),
    example: Example::Recorded("cli/tests/recordings/aborted-record-committed.jsonl.gz"),
    source: Source::Cluster {
        title: "A returning replica misses an abort marker that compaction has removed",
        blame: Wire(Broker),
        leading: &[G1A],
        accepts: &[(Prover::MissedMarker, &[G1A, RESURRECTED_WRITE, STALE_READ, TRUNCATED_LOG])],
    },
};

pub const REPLICA_MISSED_TOMBSTONE: &Cause = &Cause {
    name: "replica-missed-tombstone",
    brief: "a replica was away until its tombstones had been removed",
    harm: "Deleted keys come back when the replica becomes leader. After a run, Perjury also inspects the segments. It \
        does not report this cause if every replica contains the deleted value without its tombstone.",
    remedy: Remedy::Published(MISSED_TOMBSTONE),
    example: Example::Recorded("cli/tests/recordings/k44-compacted.jsonl.gz"),
    source: Source::Cluster {
        title: "A returning replica misses a tombstone and brings back a deleted key",
        blame: Wire(Broker),
        leading: &[LOST_LAST_VALUE],
        accepts: &[(Prover::Compaction, &[LOST_LAST_VALUE])],
    },
};

pub const RETENTION: &Cause = &Cause {
    name: "retention",
    brief: "deleted by retention",
    harm: "Records were deleted before a consumer had read them. The settings allow that.",
    remedy: Remedy::Advice(
        "Raise retention.ms or retention.bytes above what your slowest consumer needs.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/legal-retention.jsonl.zst"),
    source: Source::Cluster {
        title: "Retention deletes records before they are read",
        blame: Logs(Configuration),
        leading: &[LOST_HEAD],
        accepts: OF_LOST_RECORDS,
    },
};

pub const SERVED_UNCOMMITTED: &Cause = &Cause {
    name: "served-uncommitted",
    brief: "consumers were served before replication",
    harm: "Consumers process records that a failover then removes or replaces.",
    remedy: Remedy::Advice("The leader has to serve consumers only up to the high watermark."),
    example: Example::Recorded("operate/campaign/tests/recorded/expose-uncommitted.jsonl.zst"),
    source: Source::Cluster {
        title: "A leader serves records above its high watermark",
        blame: Logs(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const TAKEN_FOR_RETRY: &Cause = &Cause {
    name: "taken-for-retry",
    brief: "new batches were mistaken for retries",
    harm: "New records are acknowledged and never written.",
    remedy: Remedy::Advice(
        "The leader may treat a batch as a retry only if its sequence numbers equal those of a stored one. Look at how \
        sequence numbers wrap around.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/sequence-wrap.jsonl.zst"),
    source: Source::Cluster {
        title: "A broker mistakes a new batch for a retry and does not write it",
        blame: Wire(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};

pub const TOPIC_FORGOTTEN: &Cause = &Cause {
    name: "topic-forgotten",
    brief: "the leader forgot the topic and deleted its log",
    harm: "All records of a partition are lost when its leader restarts.",
    remedy: Remedy::Advice(
        "A broker must catch up with the cluster's metadata before it deletes the log of a topic that it does not \
        know.",
    ),
    example: Example::Told(
        "A killed leader comes back with its records, does not find the topic in its metadata, and logs that it \
        deletes the topic's log.",
    ),
    source: Source::Cluster {
        title: "A leader forgets a topic and deletes its log",
        blame: Logs(Broker),
        leading: &[],
        accepts: &[(Prover::DiscardedTopic, &[LOST_HEAD, LOST_LAST_VALUE, LOST_TAIL, LOST_WRITE])],
    },
};

pub const UNCLEAN_ELECTION: &Cause = &Cause {
    name: "unclean-election",
    brief: "a replica that was not in sync became leader",
    harm: "Records that were stored only on the in-sync replicas are lost.",
    remedy: Remedy::Advice(
        "Set unclean.leader.election.enable=false. If it already is, the controller elects replicas that it must not.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/unclean-failover.jsonl.zst"),
    source: Source::Cluster {
        title: "A replica that is not in sync becomes leader",
        blame: Logs(Broker),
        leading: &[],
        accepts: OF_LOST_RECORDS,
    },
};
