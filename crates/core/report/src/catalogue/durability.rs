//! Anomalies of records that are lost, or that should be gone.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::Clause;
use super::{Entry, Origin};

pub const LOST_WRITE: Entry = Entry {
    name: "lost-write",
    counted: ("acknowledged record lost", "acknowledged records lost"),
    title: "acknowledged write lost",
    origin: Origin::Jepsen,
    clause: Clause::Durability,
    meaning: "A record was acknowledged but never read, although later records of its partition were read.",
    impact: "Data is gone although the cluster told the producer that it was safe.",
    how: "For each partition, Perjury takes the highest offset that any consumer reached. An acknowledged record below that offset is \
          lost if no successful read ever returned it. Records that compaction or a deletion may have removed are not counted. Records \
          that a \
          consumer received before they vanished are not counted here either, but the report's ledger counts all lost records.",
    causes: &[
        "acknowledging before the in-sync replicas have the record",
        "electing a leader that lacks acknowledged records",
        "truncating too much of the log when a former leader rejoins",
        "losing what was acknowledged but not yet on disk",
    ],
    advice: "Look at the broker's log around the fault: which replica became leader, at which offset, and where the old leader's log was \
         truncated.",
    legal_if: "acks=0 or acks=1, or unclean leader election",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const LOST_TAIL: Entry = Entry {
    name: "lost-tail",
    counted: ("acknowledged record missing at the end", "acknowledged records missing at the end"),
    title: "acknowledged write missing from the end of the log",
    origin: Origin::Perjury,
    clause: Clause::Durability,
    meaning: "A record was acknowledged, but a later read of the whole log ended before it.",
    impact: "Data is gone although the cluster told the producer that it was safe.",
    how: "After the run, a final read goes to the end of every partition. A record is missing from the end of the log if it was \
          acknowledged before the final read began and no read returned it. \
         Without a completed final read, Perjury does not look for this.",
    causes: &[
        "acknowledging before the in-sync replicas have the record",
        "electing a leader that lacks acknowledged records",
        "losing what was acknowledged but not yet on disk",
    ],
    advice: "Compare the end offsets of all replicas with the highest acknowledged offset.",
    legal_if: "acks=0 or acks=1, or unclean leader election",
    source: "Perjury's own definition.",
};

pub const LOST_HEAD: Entry = Entry {
    name: "lost-head",
    counted: ("record gone from the start of a log", "records gone from the start of a log"),
    title: "the start of a log is gone",
    origin: Origin::Perjury,
    clause: Clause::Durability,
    meaning: "A log starts after records that it once held, although nothing allowed their deletion.",
    impact: "A consumer that reads the topic from the start misses data that was safe.",
    how: "Perjury takes the highest start offset seen for each log: the one that the cluster reported, or the first record that a consumer \
         received after a seek to the start. It reports the acknowledged or read records below that offset. Records that were deleted on \
         request, that compaction removes, or that are old enough for retention to delete are not violations.",
    causes: &[
        "a replica with a higher log start offset that became leader",
        "segments that were deleted although retention does not allow it",
        "a topic that was deleted and recreated",
    ],
    advice: "Compare the log start offsets of all replicas, and look for deleted segments in the brokers' logs.",
    legal_if: "retention by age or size",
    source: "Perjury's own definition, after Kafka's topic configuration (retention.ms, retention.bytes).",
};

pub const LOST_TOPIC: Entry = Entry {
    name: "lost-topic",
    counted: ("record lost with its topic", "records lost with their topic"),
    title: "a topic is gone with its records",
    origin: Origin::Perjury,
    clause: Clause::Durability,
    meaning: "A topic that Perjury was watching has vanished or has a new id, or its cluster has a new id. Perjury had not deleted it.",
    impact: "Its records and the offsets that groups had committed for it are gone. Other topics may be gone too.",
    how: "A watch remembers the topic id and the cluster id, also from one run of a canary to the next. A topic has vanished if no \
          broker has known it for five \
         seconds. An acknowledged record is lost if the new topic of the same name does not return it. Offsets of two different logs \
          cannot be compared, so Perjury looks for no other anomaly.",
    causes: &[
        "nodes that were started with empty or wrong volumes",
        "a script or an operator that deleted the topic",
        "a bootstrap address that leads to another cluster",
    ],
    advice: "Stop before the old volumes are reused. Compare cluster.id in the nodes' meta.properties with the ids in the history.",
    legal_if: "",
    source: "Perjury's own definition; KIP-516 describes the ids of topics.",
};

pub const LOST_LAST_VALUE: Entry = Entry {
    name: "lost-last-value",
    counted: ("key with a wrong last value", "keys with a wrong last value"),
    title: "the last value of a key is gone",
    origin: Origin::Perjury,
    clause: Clause::LastValue,
    meaning: "Compaction removed the last value of a key, or removed a tombstone and kept the value that it deletes.",
    impact: "A table that is restored from the topic has old values, or keys that were deleted.",
    how: "The final read of a compacted topic must return the last acknowledged value of every record key. A key is \
         reported when that value is missing, or when an older value is still there although a tombstone deleted it.",
    causes: &[
        "compaction that orders the records of a key wrongly",
        "compaction of a part of the log that replicas do not agree on yet",
        "tombstones that are removed too early",
    ],
    advice: "Compare the replicas' logs before and after the cleaner's run, at the offsets of this key.",
    legal_if: "acks=0 or acks=1, or unclean leader election",
    source: "Perjury's own definition, after Kafka's documentation of log compaction.",
};

pub const TRUNCATED_LOG: Entry = Entry {
    name: "truncated-log",
    counted: ("record gone after it was read", "records gone after they were read"),
    title: "a record that was read is gone",
    origin: Origin::Perjury,
    clause: Clause::StableLog,
    meaning: "A record was read, but a later poll went past its offset without returning it.",
    impact: "Consumers have processed data that is no longer in the log.",
    how: "A consumer read a record. Later, a single poll response contained records from before and after its offset but not the record \
         itself, and nobody read it again. Retention cannot explain this, because it removes records only from the start of a log.",
    causes: &[
        "a leader that lacks records and continues the log after them",
        "reads above the high watermark before a change of leader",
        "a log that was truncated at the wrong offset",
    ],
    advice: "Compare the replicas' logs and leader epochs at this offset, and where each log was truncated.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition; KIP-101 and KIP-320 describe how logs diverge and are truncated.",
};

pub const RESURRECTED_WRITE: Entry = Entry {
    name: "resurrected-write",
    counted: (
        "record appeared at an offset that a poll had shown empty",
        "records appeared at offsets that polls had shown empty",
    ),
    title: "a record appeared where there was none",
    origin: Origin::Perjury,
    clause: Clause::StableLog,
    meaning: "A poll showed that an offset was empty, but later a record was read there.",
    impact: "Consumers permanently disagree about the log.",
    how: "A single poll response contained records from before and after an offset, but none at the offset itself. A poll that began later \
         returned a record there, although its send had not been acknowledged before.",
    causes: &[
        "records of an open transaction that were skipped as if aborted",
        "a former leader whose unreplicated records came back",
        "a fetch served by a replica that lacks part of the log",
    ],
    advice: "Look at the state of the record's transaction, and which replica served each of the two fetches.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition.",
};

pub const DELETED_RECORD_READ: Entry = Entry {
    name: "deleted-record-read",
    counted: (
        "a deleted record was still served or reported",
        "a deleted record was still served or reported, {n} times",
    ),
    title: "a deleted record was read",
    origin: Origin::Perjury,
    clause: Clause::Deletion,
    meaning: "Records were deleted, but a later consumer received one of them, or the cluster reported that they still exist.",
    impact: "The cluster still serves data that was deleted on purpose.",
    how: "After a successful deletion, a consumer that is assigned the partition must start at or above the deletion offset. The log start \
         offset must be at or above it too. Perjury reports any record or log start offset below it.",
    causes: &[
        "a replica that became leader without the new log start offset",
        "a log start offset that is lost in a restart",
        "a DeleteRecords response sent before all live replicas have deleted the records",
    ],
    advice: "Compare the log start offsets of all replicas, and their checkpoints.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition, after KIP-107.",
};

pub const UNSEEN: Entry = Entry {
    name: "unseen",
    counted: ("acknowledged record not read yet", "acknowledged records not read yet"),
    title: "acknowledged records not read yet",
    origin: Origin::Jepsen,
    clause: Clause::EventuallyRead,
    meaning: "Records were acknowledged, and no consumer had read them when the history ended.",
    impact: "None if consumers were only behind; otherwise the records are lost or stuck.",
    how: "Perjury counts the acknowledged records that no successful read had returned when the run ended. Records that the ledger lists \
          as lost or removed count only under Jepsen's contract.",
    causes: &[
        "the run ended before consumers had caught up",
        "records that are lost, at offsets that nobody read",
        "a last stable offset that is stuck behind an open transaction",
    ],
    advice: "Let the final read complete: it decides whether the records are there.",
    legal_if: "every configuration",
    source: "Jepsen's tests.kafka, under the same name.",
};
