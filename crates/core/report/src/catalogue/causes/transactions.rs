//! The causes in transactions.

use super::Blame::Wire;
use super::{Accepted, Cause, Example, Prover, Remedy, Source};
use crate::catalogue::durability::{LOST_TAIL, LOST_WRITE, TRUNCATED_LOG};
use crate::catalogue::groups::{COMMIT_REGRESSION, PHANTOM_COMMIT, SKIPPED_PAST_COMMIT};
use crate::catalogue::log::{DUPLICATE, EARLY_READ, OFFSET_REGRESSION};
use crate::catalogue::order::{INT_NONMONOTONIC_SEND, NONMONOTONIC_SEND};
use crate::catalogue::published::{Published, Scope};
use crate::catalogue::transactions::{
    EXACTLY_ONCE_VIOLATION, G1A, HANGING_TRANSACTION, PRECOMMITTED_READ, TORN_TRANSACTION,
    ZOMBIE_WRITE,
};
use crate::party::Party::{Broker, Protocol};

const BY_MARKERS: Accepted = (
    Prover::Markers,
    &[
        EARLY_READ,
        EXACTLY_ONCE_VIOLATION,
        G1A,
        LOST_TAIL,
        LOST_WRITE,
        OFFSET_REGRESSION,
        PRECOMMITTED_READ,
        TORN_TRANSACTION,
        TRUNCATED_LOG,
    ],
);

/// A request does not say to which transaction it belongs.
const LATE_REQUEST: Published = Published {
    cause: "late-end-of-transaction",
    owner: "Kafka's transaction protocol",
    link: "https://issues.apache.org/jira/browse/KAFKA-17754",
    affected: Some("4.4.0"),
    client: None,
    is_fixed: false,
    scope: Scope::OldTransactions,
    remedy: "The fix needs Kafka 4.0 or newer and a client that supports KIP-890, such as the Java client 4.0. librdkafka does not support KIP-890.",
};

pub const ABORTED_POSITION_KEPT: &Cause = &Cause {
    name: "aborted-position-kept",
    brief: "offsets of aborted transactions stayed committed",
    harm: "The inputs of an aborted transaction count as consumed, so an exactly-once application never processes them.",
    remedy: Remedy::Advice(
        "The group coordinator has to hold offsets from TxnOffsetCommit as pending, and apply them only at the commit \
        marker.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/offsets-outside-txn.jsonl.zst"),
    source: Source::Cluster {
        title: "Offsets that an aborted transaction sent stay committed",
        blame: Wire(Broker),
        leading: &[EXACTLY_ONCE_VIOLATION, PHANTOM_COMMIT],
        accepts: &[(
            Prover::OffsetsKept,
            &[EXACTLY_ONCE_VIOLATION, PHANTOM_COMMIT, SKIPPED_PAST_COMMIT],
        )],
    },
};

pub const ABORTED_RECORDS_SERVED: &Cause = &Cause {
    name: "aborted-records-served",
    brief: "consumers were not told of aborted transactions",
    harm: "read_committed consumers process records of transactions that were aborted.",
    remedy: Remedy::Advice(
        "A Fetch response has to list every aborted transaction that overlaps its records.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/aborted-visible.jsonl.zst"),
    source: Source::Cluster {
        title: "A Fetch response does not list an aborted transaction",
        blame: Wire(Broker),
        leading: &[G1A],
        accepts: &[BY_MARKERS],
    },
};

pub const LATE_END_OF_TRANSACTION: &Cause = &Cause {
    name: "late-end-of-transaction",
    brief: "a delayed EndTxn ended the next transaction",
    harm: "read_committed consumers receive aborted records or miss committed ones, and exactly-once applications \
        process inputs twice.",
    remedy: Remedy::Published(LATE_REQUEST),
    example: Example::Recorded("cli/tests/recordings/late-end-of-transaction.jsonl.gz"),
    source: Source::Cluster {
        title: "A delayed EndTxn ends the producer's next transaction",
        blame: Wire(Protocol),
        leading: &[EXACTLY_ONCE_VIOLATION, TORN_TRANSACTION, G1A],
        accepts: &[
            BY_MARKERS,
            (Prover::OffsetsKept, &[EXACTLY_ONCE_VIOLATION, PHANTOM_COMMIT, SKIPPED_PAST_COMMIT]),
        ],
    },
};

pub const LATE_OFFSET_COMMIT: &Cause = &Cause {
    name: "late-offset-commit",
    brief: "an offset commit was accepted after its transaction had ended",
    harm: "A transaction stays open in __consumer_offsets, so its group cannot fetch its offsets.",
    remedy: Remedy::Published(Published {
        cause: "late-offset-commit",
        owner: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-15449",
        affected: Some("3.6.0"),
        client: None,
        is_fixed: true,
        scope: Scope::Brokers([3, 7, 0]),
        remedy: "Kafka 3.7.0 has the fix.",
    }),
    example: Example::Recorded("cli/tests/recordings/late-offset-commit.jsonl.gz"),
    source: Source::Cluster {
        title: "A delayed TxnOffsetCommit is accepted after its transaction has ended",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Hanging, &[HANGING_TRANSACTION])],
    },
};

pub const LATE_OFFSETS_OVERWROTE: &Cause = &Cause {
    name: "late-offsets-overwrote",
    brief: "a late request replaced the offsets of the next transaction",
    harm: "After a restart, an exactly-once application processes records again.",
    remedy: Remedy::Published(Published {
        cause: "late-offsets-overwrote",
        affected: None,
        ..LATE_REQUEST
    }),
    example: Example::Told(
        "A TxnOffsetCommit with offset 119 is delayed, and its retry succeeds. The next transaction sends offset 131, \
        and then the delayed request arrives. __consumer_offsets has 131 and then 119 before one commit marker, so 12 \
        records are processed again.",
    ),
    source: Source::Cluster {
        title: "A delayed TxnOffsetCommit replaces the offsets of the next transaction",
        blame: Wire(Protocol),
        leading: &[EXACTLY_ONCE_VIOLATION, PHANTOM_COMMIT],
        accepts: &[(Prover::OffsetsOverwritten, &[COMMIT_REGRESSION, EXACTLY_ONCE_VIOLATION])],
    },
};

pub const LATE_WRITE_ACCEPTED: &Cause = &Cause {
    name: "late-write-accepted",
    brief: "a write was accepted after its transaction had ended",
    harm: "A transaction stays open in the partition, and read_committed consumers cannot read past it.",
    remedy: Remedy::Published(Published {
        cause: "late-write-accepted",
        owner: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-14561",
        affected: Some("3.5.1"),
        client: Some("java"),
        is_fixed: true,
        scope: Scope::Brokers([3, 6, 0]),
        remedy: "Kafka 3.6.0 has the fix, unless transaction.partition.verification.enable is false. kafka-transactions.sh can abort the transaction.",
    }),
    example: Example::Recorded("cli/tests/recordings/late-write-accepted.jsonl.gz"),
    source: Source::Cluster {
        title: "A delayed Produce is accepted after its transaction has ended",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Hanging, &[HANGING_TRANSACTION])],
    },
};

pub const MARKER_MISSING: &Cause = &Cause {
    name: "marker-missing",
    brief: "a partition was not told that its transaction had ended",
    harm: "A transaction hangs in a partition and stops its read_committed consumers, or is ended there by a later \
        transaction's marker.",
    remedy: Remedy::Advice(
        "The coordinator, and any successor, has to write markers until every partition has one. kafka-transactions.sh \
        can abort a hanging transaction.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/hanging-transaction.jsonl.zst"),
    source: Source::Cluster {
        title: "A partition never receives the marker of an ended transaction",
        blame: Wire(Broker),
        leading: &[HANGING_TRANSACTION, TORN_TRANSACTION, G1A],
        accepts: &[(Prover::Hanging, &[HANGING_TRANSACTION]), BY_MARKERS],
    },
};

pub const MARKERS_DIFFER: &Cause = &Cause {
    name: "markers-differ",
    brief: "committed on some partitions, aborted on others",
    harm: "Consumers see a part of a transaction.",
    remedy: Remedy::Advice(
        "The coordinator has to store its decision first, and then write that one decision to every partition.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/torn-end-txn.jsonl.zst"),
    source: Source::Cluster {
        title: "A transaction is committed on some partitions and aborted on others",
        blame: Wire(Broker),
        leading: &[EXACTLY_ONCE_VIOLATION, TORN_TRANSACTION, G1A],
        accepts: &[BY_MARKERS],
    },
};

pub const OLD_PRODUCER_ACCEPTED: &Cause = &Cause {
    name: "old-producer-accepted",
    brief: "a replaced producer was not fenced",
    harm: "Two instances with one transactional id both write, which breaks exactly-once.",
    remedy: Remedy::Advice(
        "Coordinator and leaders have to refuse requests with an earlier producer epoch.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/fencing-ignored.jsonl.zst"),
    source: Source::Cluster {
        title: "A replaced transactional producer is not fenced",
        blame: Wire(Broker),
        leading: &[ZOMBIE_WRITE],
        accepts: &[
            (Prover::Fencing, &[ZOMBIE_WRITE]),
            BY_MARKERS,
            (Prover::BatchOrder, &[INT_NONMONOTONIC_SEND, NONMONOTONIC_SEND]),
            (Prover::Retry, &[DUPLICATE]),
        ],
    },
};

pub const OPEN_TRANSACTION_SERVED: &Cause = &Cause {
    name: "open-transaction-served",
    brief: "consumers received records of open transactions",
    harm: "read_committed consumers process records whose transaction may still abort.",
    remedy: Remedy::Advice(
        "The leader has to serve such consumers only up to the last stable offset.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/lso-too-far.jsonl.zst"),
    source: Source::Cluster {
        title: "read_committed consumers receive records of open transactions",
        blame: Wire(Broker),
        leading: &[EARLY_READ, PRECOMMITTED_READ, G1A],
        accepts: &[BY_MARKERS],
    },
};
