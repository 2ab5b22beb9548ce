//! Anomalies of applications: what they made of their input, compared with a rehearsal without faults.

use super::{Clause, Entry, Origin};

/// The model in the report of an application.
pub const MODEL: &str = "application";

const SOURCE: &str = "Kafka's documentation, Message Delivery Semantics.";

/// An input without its effects.
pub const LOST_EFFECT: Entry = Entry {
    name: "lost-effect",
    counted: ("record lost by the application", "records lost by the application"),
    title: "the application lost a record",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "A record had fewer effects than in the rehearsal, and the application has moved past it for good.",
    impact: "The record is still in Kafka, but what it should have caused never happens.",
    how: "After the fault, Perjury feeds further records and waits for their effects. A record is lost if its own are still missing when no \
          transaction is open, the application is quiet, and its position is beyond the record.",
    causes: &[
        "offsets that are committed before the work is done, by the application or by enable.auto.commit",
        "a producer that is not flushed before the commit",
        "output or offsets outside the transaction",
    ],
    advice: "Commit an offset only after the effects of all earlier records are safe.",
    legal_if: "the promise at-most-once",
    source: SOURCE,
};

/// An input with too many effects.
pub const REPEATED_EFFECT: Entry = Entry {
    name: "repeated-effect",
    counted: ("record repeated by the application", "records repeated by the application"),
    title: "the application repeated an effect",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "A record had more effects than in the rehearsal.",
    impact: "What the record causes happens twice, such as an invoice.",
    how: "Perjury counts the effects that carry each record's id. It reads topics with read_committed.",
    causes: &[
        "work that is done again after a crash, and is neither idempotent nor in a transaction with its offsets",
        "retries of a producer that is not idempotent",
    ],
    advice: "Write output and offsets in one transaction, or make the effect idempotent.",
    legal_if: "the promise at-least-once",
    source: SOURCE,
};

/// An effect that overtook an earlier one.
pub const REORDERED_EFFECT: Entry = Entry {
    name: "reordered-effect",
    counted: ("record reordered by the application", "records reordered by the application"),
    title: "the application reordered the records of a key",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "The first effect of a record came after that of a later record with the same key.",
    impact: "An older state of the key may overwrite a newer one.",
    how: "Perjury compares the order of the first effects of each key's records with the order of these records, in each file, query and \
          topic-partition.",
    causes: &[
        "records of one key that are processed by several threads",
        "retries of a producer that is not idempotent",
    ],
    advice: "Process the records of a key one after the other, and set enable.idempotence=true.",
    legal_if: "any promise without order",
    source: SOURCE,
};

/// All of them, the worst first.
pub const EFFECTS: [&Entry; 3] = [&LOST_EFFECT, &REPEATED_EFFECT, &REORDERED_EFFECT];
