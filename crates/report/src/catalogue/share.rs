//! Anomalies of share groups that only a recorded run can show.

use super::{Clause, Entry, Origin};

const SOURCE: &str = "KIP-932; KafkaShareConsumer, record delivery and acknowledgement.";

/// A record that a share group has passed over.
pub const UNDELIVERED_RECORD: Entry = Entry {
    name: "undelivered-record",
    counted: ("record passed over by a share group", "records passed over by a share group"),
    title: "a share group passed over a record",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "The start offset of a share group is beyond a record that no member accepted or rejected, and that is below its delivery limit.",
    impact: "The record is in the log, but its work is never done.",
    how: "Perjury follows every delivery and acknowledgement, and asks for the group's start offsets twice a second. It allows for deliveries \
          that no member saw, since these count towards the limit too.",
    causes: &[
        "share state that was restored wrongly after a failover",
        "a client that reports records as gaps, or drops them",
    ],
    advice: "Look for a change of the partition's leader or of the share coordinator after the send.",
    legal_if: "",
    source: SOURCE,
};

/// A record with two holders.
pub const DOUBLE_ACQUISITION: Entry = Entry {
    name: "double-acquisition",
    counted: ("record held by two members", "records held by two members"),
    title: "two members of a share group held one record",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "A member of a share group received a record that was locked for another.",
    impact: "Two workers do the same work at the same time.",
    how: "Perjury looks for two deliveries within one lock duration of the send, with no acknowledgement between them. Near a fault or an \
          election nothing is promised, since locks are not stored.",
    causes: &[
        "two fetches that acquire a record at once",
        "a session that is released while its member lives",
    ],
    advice: "Look in the leader's log for the end of the first member's share session.",
    legal_if: "",
    source: SOURCE,
};

/// An acknowledgement that failed without an error.
pub const LOST_ACKNOWLEDGEMENT: Entry = Entry {
    name: "lost-acknowledgement",
    counted: ("acknowledgement lost without an error", "acknowledgements lost without an error"),
    title: "a share consumer lost an acknowledgement without an error",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "A member of a share group accepted or rejected a record, its client reported no outcome for that, and the record was delivered again.",
    impact: "The application sees no error, and another worker repeats its work.",
    how: "Perjury commits acknowledgements synchronously, and records the partitions for which the client reports neither a confirmation \
          nor an error.",
    causes: &["a client that drops acknowledgements for a broker or a share session that is gone"],
    advice: "Treat a partition that is missing from the result of a commit as failed.",
    legal_if: "",
    source: "KafkaShareConsumer, the result of commitSync.",
};
