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
    how: "Perjury follows every delivery and acknowledgement, and asks for the group's start offsets twice a second. It allows for \
          retention, and for deliveries that it could not observe because of faults or departing members.",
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
    how: "Perjury looks for two deliveries of a record with no acknowledgement between them, which have the same count or occur within \
          one lock duration. A new leader or a lost connection excuses them, unless the broker confirmed that one member still held the \
          record after the other had settled it.",
    causes: &[
        "two fetches that acquire a record at once",
        "a session that is released while its member lives",
    ],
    advice: "Look in the leader's log for the end of the first member's share session.",
    legal_if: "",
    source: SOURCE,
};

/// A record that is delivered too often.
pub const EXCESS_DELIVERY: Entry = Entry {
    name: "excess-delivery",
    counted: (
        "record delivered more often than allowed or counted",
        "records delivered more often than allowed or counted",
    ),
    title: "a share group delivered a record more often than allowed or counted",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "A share group delivered a record again after the record had reached group.share.delivery.count.limit, or without raising its delivery count.",
    impact: "A record that no worker can process comes back for ever.",
    how: "Perjury compares the limit with the broker's delivery count, and with the number of releases that the broker confirmed. After such a release, the count must rise.",
    causes: &[
        "a delivery count that is not raised, or not stored",
        "a release that does not check the limit",
    ],
    advice: "Compare the delivery counts of the record with the changes of its leader.",
    legal_if: "",
    source: SOURCE,
};

/// An acknowledgement that failed without an error.
pub const LOST_ACKNOWLEDGEMENT: Entry = Entry {
    name: "lost-acknowledgement",
    counted: (
        "share acknowledgement lost without an error",
        "share acknowledgements lost without an error",
    ),
    title: "a share consumer lost an acknowledgement without an error",
    origin: Origin::Perjury,
    clause: Clause::ShareDelivery,
    meaning: "A member of a share group accepted or rejected a record, its client reported neither success nor an error, and the record \
          was delivered again.",
    impact: "The application sees no error, and another worker repeats its work.",
    how: "Perjury commits acknowledgements synchronously, and records the partitions for which the client reports neither a confirmation \
          nor an error.",
    causes: &["a client that drops acknowledgements for a broker or a share session that is gone"],
    advice: "Treat a partition that is missing from the result of a commit as failed.",
    legal_if: "",
    source: "KafkaShareConsumer, the result of commitSync.",
};
