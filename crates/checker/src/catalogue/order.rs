use super::clause::Clause;
use super::{Entry, Origin};

pub(crate) const NONMONOTONIC_POLL: Entry = Entry {
    name: "nonmonotonic-poll",
    counted: ("step back of a consumer", "steps back of consumers"),
    title: "a consumer went back in the log",
    origin: Origin::Jepsen,
    clause: Clause::PositionBetweenPolls,
    meaning: "A consumer was given records that stand at or before what it had read already.",
    impact: "Records are processed twice; state built from them may go back in time.",
    how: "The first record that a consumer reads in an operation is compared with the last one that it read before in \
         the same partition. The same or a lower offset is reported. It counts as a violation only if neither a seek \
         nor a rebalance moved the consumer.",
    causes: &[
        "the end of the log moved back below the consumer's position",
        "offsets that were given out again after a change of leader",
        "a position reset after an offset out of range",
    ],
    advice: "Check whether the values at the repeated offsets are the same: if not, the log was cut and written anew.",
    legal_if: "a rebalance between the polls, or unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub(crate) const INT_NONMONOTONIC_POLL: Entry = Entry {
    name: "int-nonmonotonic-poll",
    counted: ("step back within a poll", "steps back within a poll"),
    title: "records out of order within one poll",
    origin: Origin::Jepsen,
    clause: Clause::PositionWithinPoll,
    meaning: "One poll returned records of a partition in an order that is not the log's.",
    impact: "Consumers that apply records in the order received end in a wrong state.",
    how: "Neighbouring records of one partition within a single operation are compared. A record whose offset is not \
         above that of the record before it is reported.",
    causes: &[
        "a log that was cut and written anew between two fetches",
        "a fetch that returns a batch twice",
        "a client that mixes up buffered fetches",
    ],
    advice: "Compare the offsets in the witness: a repeat of the same offset points to the client, a different value \
         to the log.",
    legal_if: "unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub(crate) const POLL_SKIP: Entry = Entry {
    name: "poll-skip",
    counted: ("skip between polls", "skips between polls"),
    title: "records left out between two polls",
    origin: Origin::Jepsen,
    clause: Clause::NoSkipBetweenPolls,
    meaning: "A consumer's next poll went on further than right behind its last one.",
    impact: "A consumer misses records without any error, and commits past them.",
    how: "The first record that a consumer reads in an operation is compared with the last one that it read before in \
         the same partition. If other records are known to stand between the two, the gap is reported. It counts as a \
         violation only if neither a seek nor a rebalance moved the consumer.",
    causes: &[
        "records that were lost and whose offsets stay empty",
        "a position reset after an offset out of range",
        "a high watermark that moved back and forth across a change of leader",
    ],
    advice: "Look for an offset reset in the client's log near the fault; read the partition again from the start.",
    legal_if: "a rebalance between the polls, or unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub(crate) const INT_POLL_SKIP: Entry = Entry {
    name: "int-poll-skip",
    counted: ("skip within a poll", "skips within a poll"),
    title: "records left out within one poll",
    origin: Origin::Jepsen,
    clause: Clause::PositionWithinPoll,
    meaning: "One poll returned records of a partition and left out others that stand between them.",
    impact: "A consumer misses records without any error, and commits past them.",
    how: "Neighbouring records of one partition within a single operation are compared. If other records are known to \
         stand between the two, the gap is reported.",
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

pub(crate) const NONMONOTONIC_SEND: Entry = Entry {
    name: "nonmonotonic-send",
    counted: ("send out of order", "sends out of order"),
    title: "a process sends backwards",
    origin: Origin::Jepsen,
    clause: Clause::SendOrderBetween,
    meaning: "Records that one process sent in two operations, one after the other, stand in the log the other way \
         round.",
    impact: "Consumers see the producer's records in the wrong order.",
    how: "The first record that a client sends to a partition in an operation is compared with the last one that it \
         sent there in its previous operation, also where that was still in flight. If the later record does not have the \
         higher offset, the pair is reported.",
    causes: &[
        "offsets that were given out again after a change of leader",
        "a record of a timed-out operation that was written much later",
    ],
    advice: "Compare with realtime-order and inconsistent-offsets: together they point to a log that was cut.",
    legal_if: "unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub(crate) const INT_NONMONOTONIC_SEND: Entry = Entry {
    name: "int-nonmonotonic-send",
    counted: ("send out of order within an operation", "sends out of order within an operation"),
    title: "sends of one operation out of order",
    origin: Origin::Jepsen,
    clause: Clause::SendOrderWithin,
    meaning: "Records that one operation sent one after the other stand in the log the other way round.",
    impact: "Consumers see the producer's records in the wrong order.",
    how: "Neighbouring sends to one partition within a single operation are compared. If the later record does not \
         have the higher offset, the pair is reported.",
    causes: &[
        "a retry that overtook a later batch",
        "sequence numbers that are not checked after a change of leader",
    ],
    advice: "Switch idempotence on; if it is on, look at how the broker restores producer state after a change of \
         leader.",
    legal_if: "enable.idempotence=false",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub(crate) const INT_SEND_SKIP: Entry = Entry {
    name: "int-send-skip",
    counted: ("interleaved send", "interleaved sends"),
    title: "other records between the sends of one operation",
    origin: Origin::Jepsen,
    clause: Clause::Interleaving,
    meaning: "Records of others stand between two records of one operation.",
    impact: "None: Kafka does not isolate writes.",
    how: "Neighbouring sends to one partition within a single operation are compared. If other records stand between \
         the two, the pair is counted.",
    causes: &["another producer wrote to the same partition at the same time"],
    advice: "Nothing to do.",
    legal_if: "every configuration",
    source: "Jepsen's tests.kafka, under the same name.",
};
