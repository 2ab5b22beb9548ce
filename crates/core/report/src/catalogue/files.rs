//! Anomalies that only files show: dumps of segments, what readers printed, and two sides that are compared by id.

use super::{Clause, Entry, Origin};

/// The model in the report of two sides.
pub const SIDES_MODEL: &str = "sides";

/// Two replicas with different committed records.
pub const DIVERGED_REPLICAS: Entry = Entry {
    name: "diverged-replicas",
    counted: ("batch differs between replicas", "batches differ between replicas"),
    title: "replicas hold different records",
    origin: Origin::Perjury,
    clause: Clause::StableOffsets,
    meaning: "The dumps of two replicas have different batches at one offset, and neither batch is in a stale tail of the log that a \
          truncation would remove.",
    impact: "What a consumer reads there depends on which replica leads, and one of the two versions will be lost.",
    how: "Perjury compares the batches of the dumps of a topic-partition. A difference is reported in two cases: both logs contain an \
          identical later batch with the same leader epoch, or both contain an identical earlier batch and the differing batches have \
          the same leader epoch.",
    causes: &[
        "a follower that did not truncate its log after an election",
        "two leaders in one epoch",
    ],
    advice: "Keep copies of both logs and of their leader-epoch-checkpoint files, then rebuild the wrong replica from the right one.",
    legal_if: "unclean leader election",
    source: "KIP-101; KIP-279.",
};

/// A log whose offsets go back.
pub const NONMONOTONIC_LOG: Entry = Entry {
    name: "nonmonotonic-log",
    counted: ("step back in a log's offsets", "steps back in a log's offsets"),
    title: "the offsets in a log go back",
    origin: Origin::Perjury,
    clause: Clause::LogOrder,
    meaning: "A batch in a dump begins at or below the last offset of the batch before it.",
    impact: "Consumers and followers drop or refuse the records whose offsets they have passed.",
    how: "Perjury follows each replica's segments in their order. Everything after the point where the offsets go back is left out of \
          all comparisons with clients.",
    causes: &[
        "a log end offset that was recovered wrongly after a crash",
        "a follower that appended without truncating",
    ],
    advice: "Keep a copy of the segment, and rebuild the replica from one whose log is intact.",
    legal_if: "",
    source: "Kafka's documentation, Implementation: Log.",
};

/// A sequence number that is stored twice.
pub const DUPLICATE_SEQUENCE: Entry = Entry {
    name: "duplicate-sequence",
    counted: ("batch repeats a sequence number", "batches repeat a sequence number"),
    title: "a producer's sequence number is stored twice",
    origin: Origin::Perjury,
    clause: Clause::Once,
    meaning: "Two batches in one log have the same producer id, the same producer epoch and a common sequence number.",
    impact: "A retry of an idempotent producer was written again, so consumers receive its records twice.",
    how: "Perjury follows the sequence numbers of each producer through a dump. Brokers use record timestamps to decide when to forget a \
          producer. A repeat is therefore legal if the surrounding records are newer than the producer's records by \
          producer.id.expiration.ms.",
    causes: &[
        "producer state that a new leader or a restarted broker did not rebuild",
        "records with old timestamps, whose producer brokers forget at once",
    ],
    advice: "Compare the leader epochs of the two batches. If the application sets timestamps itself, check again with --assume no-one-clock.",
    legal_if: "a producer.id.expiration.ms below the age of the records' timestamps",
    source: "KIP-98; Kafka broker configuration, producer.id.expiration.ms.",
};

/// A marker that was handed on as a record.
pub const CONTROL_RECORD_READ: Entry = Entry {
    name: "control-record-read",
    counted: ("transaction marker read as a record", "transaction markers read as records"),
    title: "a client returned a transaction marker as a record",
    origin: Origin::Perjury,
    clause: Clause::Integrity,
    meaning: "A reader printed a record at an offset where a dump contains a control batch.",
    impact: "The application gets six bytes that nobody sent, and usually cannot deserialise them.",
    how: "Perjury looks up each printed offset in the dumps. The output of rpk does not count, since it prints markers on request.",
    causes: &[
        "a client library that does not support transactions",
        "a broker or proxy that drops the control flag of a batch",
    ],
    advice: "Read the same offsets with kcat: if it shows no such record, upgrade the client library.",
    legal_if: "",
    source: "KIP-98.",
};

/// A record that a reader went past.
pub const SKIPPED_RECORD: Entry = Entry {
    name: "skipped-record",
    counted: ("record skipped by a consumer", "records skipped by a consumer"),
    title: "a reader skipped a record",
    origin: Origin::Perjury,
    clause: Clause::NoSkipBetweenPolls,
    meaning: "The output of a reader, or of a whole group, lacks a record that was written, although it contains the records before and \
          after it. No logged seek explains the gap.",
    impact: "The record may still be in Kafka, but this reader never processed it.",
    how: "Perjury compares the offsets in the reader's files with those in dumps, acknowledgements and other readers' output. It is a violation \
          only if the files are known to contain every record that was received.",
    causes: &[
        "an application that drops a record that it cannot handle",
        "offsets that are committed before the work is done",
        "a fetch that was answered from a later offset",
    ],
    advice: "Look at the reader's log between the two records for an error, a restart or a commit.",
    legal_if: "",
    source: "Kafka consumer, offsets and consumer position.",
};

/// One poll of a share consumer that goes back.
pub const NONMONOTONIC_SHARE_POLL: Entry = Entry {
    name: "nonmonotonic-share-poll",
    counted: (
        "step back within a share consumer's poll",
        "steps back within a share consumer's polls",
    ),
    title: "offsets went back within one poll of a share consumer",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "One poll returned a record of a partition at or below the offset of the record before it.",
    impact: "The application processes a record twice or out of order, although it has not released any.",
    how: "VerifiableShareConsumer prints the records of a poll and then their number. Perjury compares the offsets of these records.",
    causes: &[
        "a client that merges two fetch responses",
        "overlapping ranges of acquired records in one response",
    ],
    advice: "Run the client with debug logs, and compare the acquired ranges in its ShareFetch responses.",
    legal_if: "",
    source: "KIP-932; KafkaShareConsumer.",
};

/// A settled record that came again.
pub const REDELIVERY_AFTER_ACKNOWLEDGEMENT: Entry = Entry {
    name: "redelivery-after-acknowledgement",
    counted: (
        "record delivered again after its acknowledgement",
        "records delivered again after their acknowledgement",
    ),
    title: "a share group received a record that it had acknowledged",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "A member of a share group received a record after the broker had confirmed that it was accepted or rejected.",
    impact: "Work that was confirmed as done is done again.",
    how: "Perjury follows the polls and the confirmed acknowledgements of the workload share, or in the logs of \
          VerifiableShareConsumer. A release, a renewal or a failed \
          acknowledgement does not settle the record. The logs do not name the group, so Perjury treats two consumers as members of one \
          group only \
          if you declare that.",
    causes: &[
        "share state that was lost with a leader or a share coordinator",
        "an acknowledgement that was confirmed before it was stored",
    ],
    advice: "Look for a change of the partition's leader or of the share coordinator between the acknowledgement and the delivery.",
    legal_if: "",
    source: "KIP-932; KafkaShareConsumer.",
};

const DELIVERY: &str = "Kafka's documentation, Message Delivery Semantics.";

/// An id that was sent and not received.
pub const MISSING_RECORD: Entry = Entry {
    name: "missing-record",
    counted: ("record missing", "records missing"),
    title: "a record that was sent did not arrive",
    origin: Origin::Perjury,
    clause: Clause::Transfer,
    meaning: "An id occurs less often on the receiving side than on the sending side.",
    impact: "Whoever uses the receiving side never sees the record.",
    how: "Perjury counts each id on both sides. A send of unknown outcome and an aborted record need not arrive.",
    causes: &[
        "a broker that lost acknowledged records",
        "a mirror or a sink that commits before it has written",
        "a receiving side that was exported before it had caught up",
    ],
    advice: "Look for the id in each topic on its way, to find the step that lost it.",
    legal_if: "the promise at-most-once",
    source: DELIVERY,
};

/// An id that was received too often.
pub const REPEATED_RECORD: Entry = Entry {
    name: "repeated-record",
    counted: ("record repeated", "records repeated"),
    title: "a record arrived more often than it was sent",
    origin: Origin::Perjury,
    clause: Clause::Transfer,
    meaning: "An id occurs more often on the receiving side than on the sending side.",
    impact: "Whoever uses the receiving side processes the record twice.",
    how: "Perjury counts each id on both sides. A record that tools printed twice at one offset counts once.",
    causes: &[
        "a mirror or a sink that resumed at its last commit",
        "retries of a producer that is not idempotent",
    ],
    advice: "Make the write idempotent or transactional. If repetitions are acceptable, check with --promise at-least-once.",
    legal_if: "the promise at-least-once",
    source: DELIVERY,
};

/// An id that was received although its transaction was aborted.
pub const ABORTED_RECORD: Entry = Entry {
    name: "aborted-record",
    counted: ("aborted record received", "aborted records received"),
    title: "a record of an aborted transaction arrived",
    origin: Origin::Perjury,
    clause: Clause::Transfer,
    meaning: "The receiving side has an id that a dump of the sending side shows only in aborted transactions.",
    impact: "Whoever uses the receiving side acts on a write that was taken back.",
    how: "Perjury takes the outcome of each transaction from its marker. If the id also occurs in a committed transaction, an extra \
          arrival counts as a repeated record instead.",
    causes: &["a mirror or a sink that reads with read_uncommitted"],
    advice: "Set isolation.level=read_committed for the consumer of the mirror or the sink.",
    legal_if: "any promise but exactly-once",
    source: DELIVERY,
};

/// An id that was received out of order.
pub const REORDERED_RECORD: Entry = Entry {
    name: "reordered-record",
    counted: ("record reordered", "records reordered"),
    title: "a record arrived out of order",
    origin: Origin::Perjury,
    clause: Clause::Transfer,
    meaning: "Records that share a partition or a file on both sides arrived in another order than they were sent in.",
    impact: "An older state may overwrite a newer one.",
    how: "Perjury takes the first arrival of each id that was sent once, and counts the fewest records that would have to move.",
    causes: &[
        "retries of a producer that is not idempotent",
        "several threads that write the records of one partition",
        "an export that is sorted in a different order",
    ],
    advice: "Set enable.idempotence=true, and export both sides in the order in which they were written.",
    legal_if: "any promise without order",
    source: DELIVERY,
};

/// Those of two sides, the worst first.
pub const OF_SIDES: [&Entry; 3] = [&MISSING_RECORD, &REPEATED_RECORD, &REORDERED_RECORD];
