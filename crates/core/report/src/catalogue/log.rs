//! Anomalies that contradict a single consistent log.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::Clause;
use super::{Entry, Origin};

pub const INCONSISTENT_OFFSETS: Entry = Entry {
    name: "inconsistent-offsets",
    counted: ("offset given to two records", "offsets given to two or more records"),
    title: "two records at one offset",
    origin: Origin::Jepsen,
    clause: Clause::StableOffsets,
    meaning: "Different records were acknowledged or read at the same offset of a partition.",
    impact: "Copies of the data disagree: what a consumer knows depends on when and where it read.",
    how: "Perjury collects which value each acknowledgement and each read reported at an offset. An offset with two \
         different values is reported.",
    causes: &[
        "a leader that lacks records and reuses their offsets",
        "reads above the high watermark",
        "a former leader that did not truncate its log to where the new leader began",
    ],
    advice: "Compare the replicas' logs at this offset, with their leader epochs.",
    legal_if: "unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const PHANTOM_READ: Entry = Entry {
    name: "phantom-read",
    counted: ("record read that nobody sent", "records read that nobody sent"),
    title: "a record that nobody sent",
    origin: Origin::Perjury,
    clause: Clause::Integrity,
    meaning: "A consumer received a value that no operation sent to that partition.",
    impact: "Consumers process data that does not exist, or that belongs elsewhere.",
    how: "Perjury looks up every value that a consumer read among the values sent to that partition. It reports a value that nobody sent.",
    causes: &[
        "records of another topic-partition, or of a deleted topic of the same name",
        "a payload that was damaged",
        "a producer outside the test, or an incomplete history",
    ],
    advice: "Make sure that the topic was new and that nobody else wrote to it; then look for the value in other \
         partitions.",
    legal_if: "",
    source: "Perjury's own definition. Jepsen's tests.kafka stops with an error on such a history.",
};

pub const CORRUPT_RECORD: Entry = Entry {
    name: "corrupt-record",
    counted: (
        "a consumer received a corrupt record",
        "consumers received corrupt records {n} times",
    ),
    title: "a record differs from what was sent",
    origin: Origin::Perjury,
    clause: Clause::Integrity,
    meaning: "A consumer received a record whose payload, key, partition or headers differ from what was sent.",
    impact: "Consumers process damaged data.",
    how: "During the run, Perjury compares the checksum, key, partition and headers of each received record with what was sent. It reports \
         every difference.",
    causes: &[
        "a payload that was damaged on disk or in memory after its checksum was computed",
        "a record that was routed to the wrong partition",
        "a broker that converts record formats",
    ],
    advice: "Fetch the record from each replica and compare; check the disks.",
    legal_if: "",
    source: "Perjury's own definition.",
};

pub const DUPLICATE: Entry = Entry {
    name: "duplicate",
    counted: ("record written twice", "records written twice or more"),
    title: "one record written twice",
    origin: Origin::Jepsen,
    clause: Clause::Once,
    meaning: "One send wrote its record at several offsets of the partition.",
    impact: "Consumers process the record more than once.",
    how: "Perjury collects the offsets at which each value was acknowledged or read. It reports a value that appears at more than one \
         offset of a partition. This is a violation only if the value appears more often than it was sent.",
    causes: &[
        "a retry after a lost acknowledgement that the broker did not recognise",
        "producer state (sequence numbers) that was lost in a change of leader",
        "a producer that started a new session in the middle of a retry",
    ],
    advice: "Look for a retry of the batch in the client's log, and at how the broker restores sequence numbers after \
         a change of leader.",
    legal_if: "enable.idempotence=false",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const WRONG_ACKNOWLEDGED_OFFSET: Entry = Entry {
    name: "wrong-acknowledged-offset",
    counted: (
        "acknowledgement that named a wrong offset",
        "acknowledgements that named a wrong offset",
    ),
    title: "an acknowledgement named a wrong offset",
    origin: Origin::Perjury,
    clause: Clause::AcknowledgedOffset,
    meaning: "An acknowledgement named one offset, but the record is at another.",
    impact: "An application that uses the offset to find the record again finds something else.",
    how: "Perjury compares the offset in each acknowledgement with what polls returned. It reports the acknowledgement if polls returned \
         the record only at another offset, and returned a different record or no record at the acknowledged offset.",
    causes: &[
        "a response sent before the leader has assigned the offset",
        "a batch acknowledged with the offset of another batch in the same request",
        "a proxy or gateway that translates offsets",
        "librdkafka, which counts up from -1 through a batch that was answered with DUPLICATE_SEQUENCE_NUMBER",
    ],
    advice: "Compare the base offset in the produce response with the batch in the leader's log.",
    legal_if: "acks=0 or 1, or unclean leader election",
    source: "Perjury's own definition, after Kafka's protocol guide (Produce).",
};

pub const EARLY_READ: Entry = Entry {
    name: "early-read",
    counted: (
        "record read before it should have been visible",
        "records read before they should have been visible",
    ),
    title: "a record was read before it should have been visible",
    origin: Origin::Perjury,
    clause: Clause::Integrity,
    meaning: "A poll returned a record before it was sent, before its transaction's commit was requested, or above the last stable offset.",
    impact: "Consumers act on a write that may never take effect.",
    how: "Perjury compares the read of a record with the start of the operation that sent it. For read_committed consumers, it also \
         compares the read with the start of its commit, with the commits of records before it, and with the last stable offset that the \
         cluster reported.",
    causes: &[
        "a fetch with read_committed that is served beyond the last stable offset",
        "a last stable offset that moves before the transaction has ended",
        "if the record had not been sent yet: values that are not unique, a topic that was not empty, or a recorder that misorders events",
    ],
    advice: "Compare the record's offset with the last stable offset at the time of the fetch. If the send itself began later, check the \
         recording first: a broker is unlikely to be the cause.",
    legal_if: "",
    source: "Perjury's own definition; it is the shortest form of a cycle that contradicts real time.",
};

pub const STALE_READ: Entry = Entry {
    name: "stale-read",
    counted: (
        "a fetch or offset query missed an acknowledged record",
        "a fetch or offset query missed an acknowledged record, {n} times",
    ),
    title: "an acknowledged record was not visible",
    origin: Origin::Perjury,
    clause: Clause::StableLog,
    meaning: "A record was acknowledged and is in the log, but a later poll skipped it, or the reported end of the log was before it.",
    impact: "That consumer misses the record permanently.",
    how: "A record was acknowledged, and a poll that began later returned records from before and after it but not the record itself, \
         although other consumers did read it. A reported end of the log that is below an offset acknowledged earlier also counts; it is \
         a violation if no other leader can have answered.",
    causes: &[
        "a fetch served by a replica that lacks part of the log",
        "a broker that filters out a batch it should return",
        "a client that drops a fetched batch",
    ],
    advice: "Find out which replica served the fetch, and whether its log contains the record.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition.",
};

pub const REALTIME_ORDER: Entry = Entry {
    name: "realtime-order",
    counted: ("record out of real-time order", "records out of real-time order"),
    title: "log order contradicts real time",
    origin: Origin::Perjury,
    clause: Clause::RealTimeOrder,
    meaning: "A record was acknowledged before another was sent, but comes after it in the partition.",
    impact: "Consumers apply a later record first.",
    how: "Perjury compares two records of one partition if the first was acknowledged before the second was sent. It reports the pair if \
         the second has the lower offset.",
    causes: &[
        "two leaders of one partition at the same time",
        "a leader that reuses the offsets of records that it lacks",
        "acknowledging with an offset that is not final",
    ],
    advice: "Compare the leader epochs of both records, and which broker acknowledged each.",
    legal_if: "acks=0 or acks=1, or unclean leader election",
    source: "Perjury's own definition; it is what makes a log not linearizable (Herlihy and Wing, 1990).",
};

pub const OFFSET_REGRESSION: Entry = Entry {
    name: "offset-regression",
    counted: (
        "an offset query returned a wrong end offset",
        "an offset query returned a wrong end offset, {n} times",
    ),
    title: "an offset query returned a wrong end offset",
    origin: Origin::Perjury,
    clause: Clause::StableLog,
    meaning: "The reported end of a partition was lower than an earlier one, or beyond the real end of the log.",
    impact: "Consumers that stop at the end stop too early, and their lag is miscalculated.",
    how: "Perjury compares each reported end offset, high watermark, last stable offset and leader epoch with all responses that arrived \
         before the request. It reports a lower value, which is a violation only if an isolated former leader cannot explain it. It also \
          reports an end offset beyond a record that was sent or committed only later and, if all writes are known, an end offset beyond \
          the last write. Finally, it reports a start offset that compaction has moved, because Kafka's compaction never moves it.",
    causes: &[
        "a new leader that answers before it knows its own high watermark (KIP-207)",
        "a response from a replica that is no longer the leader",
        "a truncated log",
    ],
    advice: "Find out which broker sent each response, and whether it was the leader at that time.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition, after KIP-207.",
};

pub const WRONG_OFFSET_FOR_TIME: Entry = Entry {
    name: "wrong-offset-for-time",
    counted: (
        "a lookup by time returned a wrong offset",
        "a lookup by time returned a wrong offset, {n} times",
    ),
    title: "a wrong offset for a time",
    origin: Origin::Perjury,
    clause: Clause::TimeLookup,
    meaning: "A lookup by timestamp returned the wrong offset.",
    impact: "A consumer that starts there misses records or receives older ones.",
    how: "Polls return the timestamp of each record. A lookup by time must return the first offset whose record has that timestamp or a \
         later one. Perjury reports a lookup that skips such a record, or returns an older one, a wrong timestamp or an \
         offset that holds no record.",
    causes: &[
        "a time index that lacks entries after a restart or a truncation",
        "a search that begins in the wrong segment",
        "a replica that became leader without part of the log",
    ],
    advice: "Compare the segment's time index with its records (kafka-dump-log), on each replica.",
    legal_if: "",
    source: "Perjury's own definition, after KIP-79.",
};

pub const IMPOSSIBLE_ANSWER: Entry = Entry {
    name: "impossible-answer",
    counted: (
        "a partition gave an answer that its earlier answers rule out",
        "{n} partitions gave an answer that their earlier answers rule out",
    ),
    title: "an answer that no execution of Kafka gives",
    origin: Origin::Perjury,
    clause: Clause::Specification,
    meaning: "Each response about a partition may look legal by itself, but no correct execution of Kafka produces all of them.",
    impact: "A record was lost, skipped or repeated, or a committed offset is wrong, in a way that several legal behaviours disguise.",
    how: "If no other rule finds a violation, Perjury searches its specification of Kafka for an execution of each \
          partition, allowing every behaviour that the settings permit or leave unspecified. It reports the first response that no \
          execution can explain.",
    causes: &[
        "a consumer or a broker that passes over a record next to a rebalance, a seek or an aborted transaction",
        "a lost record whose acknowledgement was recorded without its offset",
        "an operation that the history lacks",
    ],
    advice: "Read the partition's operations up to the one that is named. Record offsets and unique values, so that another rule can say \
             more.",
    legal_if: "",
    source: "Perjury's own definition, after its executable specification of Kafka.",
};
