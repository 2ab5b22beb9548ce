//! Anomalies of the order of sends and polls.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::Clause;
use super::{Entry, Origin};

pub const NONMONOTONIC_POLL: Entry = Entry {
    name: "nonmonotonic-poll",
    counted: (
        "a consumer went back to records that it had passed",
        "a consumer went back to records that it had passed, {n} times",
    ),
    title: "a consumer went back in the log",
    origin: Origin::Jepsen,
    clause: Clause::PositionBetweenPolls,
    meaning: "A consumer received records at or before an offset that it had already read.",
    impact: "Records are processed twice; state built from them may go back in time.",
    how: "Perjury compares the first record that a consumer reads in an operation with the last one that it read from the same partition. \
         It reports the same or a lower offset. This is a violation only if neither a seek nor a rebalance moved the consumer. After a \
         seek, it compares the record with the offset that was sought.",
    causes: &[
        "the end of the log moved back below the consumer's position",
        "offsets that were reused after a leader change",
        "a position reset after an offset out of range",
    ],
    advice: "Check whether the values at the repeated offsets are the same: if not, the log was truncated and rewritten.",
    legal_if: "a rebalance between the polls, or unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const INT_NONMONOTONIC_POLL: Entry = Entry {
    name: "int-nonmonotonic-poll",
    counted: (
        "a poll returned records out of order",
        "a poll returned records out of order, {n} times",
    ),
    title: "records out of order within one poll",
    origin: Origin::Jepsen,
    clause: Clause::PositionWithinPoll,
    meaning: "One poll returned the records of a partition out of log order.",
    impact: "Consumers that apply records in the order received end in a wrong state.",
    how: "Perjury compares neighbouring records of one partition within an operation. It reports a record whose offset is not above the \
          previous record's offset.",
    causes: &[
        "a log that was truncated and rewritten between two fetches",
        "a fetch that returns a batch twice",
        "a client that mixes up buffered fetches",
    ],
    advice: "Compare the offsets in the example: a repeat of the same offset points to the client, and a different value points to the \
          log.",
    legal_if: "unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const POLL_SKIP: Entry = Entry {
    name: "poll-skip",
    counted: (
        "a consumer skipped records between two polls",
        "a consumer skipped records between two polls, {n} times",
    ),
    title: "records skipped between two polls",
    origin: Origin::Jepsen,
    clause: Clause::NoSkipBetweenPolls,
    meaning: "A consumer's next poll did not continue where its last one ended, but further on.",
    impact: "A consumer misses records without any error, and commits past them.",
    how: "Perjury compares the first record that a consumer reads in an operation with the last one that it read from the same partition. \
         It reports a gap if other records are known to lie between them. This is a violation only if neither a seek nor a rebalance \
         moved the consumer. After a seek, it compares the record with the offset that was sought.",
    causes: &[
        "records that were lost and whose offsets stay empty",
        "a position reset after an offset out of range",
        "a high watermark that moved back and forth across a change of leader",
    ],
    advice: "Look for an offset reset in the client's log near the fault; read the partition again from the start.",
    legal_if: "a rebalance between the polls, or unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const INT_POLL_SKIP: Entry = Entry {
    name: "int-poll-skip",
    counted: ("a poll omitted records", "polls omitted records {n} times"),
    title: "records skipped within one poll",
    origin: Origin::Jepsen,
    clause: Clause::PositionWithinPoll,
    meaning: "One poll returned records of a partition but skipped others between them.",
    impact: "A consumer misses records without any error, and commits past them.",
    how: "Perjury compares neighbouring records of one partition within an operation. It reports a gap if other records are known to lie \
         between them.",
    causes: &[
        "records that were lost and whose offsets stay empty",
        "a fetch served by a replica that lacks part of the log",
        "a client that drops a fetched batch",
    ],
    advice: "Read the partition again from the start: if the records are there, suspect the fetch path or the client, \
         otherwise the log.",
    legal_if: "unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const NONMONOTONIC_SEND: Entry = Entry {
    name: "nonmonotonic-send",
    counted: (
        "a producer's records were written out of order",
        "a producer's records were written out of order, {n} times",
    ),
    title: "a producer's records are out of order",
    origin: Origin::Jepsen,
    clause: Clause::SendOrderBetween,
    meaning: "One client sent records in two consecutive operations, and the log holds them in the opposite order.",
    impact: "Consumers see the producer's records in the wrong order.",
    how: "Perjury compares the first record that a client sends to a partition in an operation with the last one that it sent there in its \
         previous operation, even if that one was still in flight. It reports the pair if the later record does not have the higher \
         offset.",
    causes: &[
        "offsets that were reused after a leader change",
        "a record of a timed-out operation that was written much later",
    ],
    advice: "Compare with realtime-order and inconsistent-offsets: together they point to a truncated log.",
    legal_if: "unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const INT_NONMONOTONIC_SEND: Entry = Entry {
    name: "int-nonmonotonic-send",
    counted: (
        "records that were sent together were written out of order",
        "records that were sent together were written out of order, {n} times",
    ),
    title: "sends of one operation out of order",
    origin: Origin::Jepsen,
    clause: Clause::SendOrderWithin,
    meaning: "The log holds the records of one operation in the opposite order to that in which they were sent.",
    impact: "Consumers see the producer's records in the wrong order.",
    how: "Perjury compares neighbouring sends to one partition within an operation. It reports the pair if the later record does not have \
         the higher offset.",
    causes: &[
        "a retry that overtook a later batch",
        "sequence numbers that are not checked after a change of leader",
    ],
    advice: "Switch idempotence on; if it is on, look at how the broker restores producer state after a change of \
         leader.",
    legal_if: "enable.idempotence=false",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const INT_SEND_SKIP: Entry = Entry {
    name: "int-send-skip",
    counted: ("interleaved send", "interleaved sends"),
    title: "other records between the sends of one operation",
    origin: Origin::Jepsen,
    clause: Clause::Interleaving,
    meaning: "Other records lie between two records of one operation.",
    impact: "None: Kafka does not isolate writes.",
    how: "Perjury compares neighbouring sends to one partition within an operation. It counts the pair if other records lie between them.",
    causes: &["another producer wrote to the same partition at the same time"],
    advice: "Nothing to do.",
    legal_if: "every configuration",
    source: "Jepsen's tests.kafka, under the same name.",
};
