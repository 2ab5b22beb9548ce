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
    meaning: "A record had fewer effects than in the rehearsal (a run without faults), and the application will not process it again.",
    impact: "The record's effects never happen.",
    how: "After the fault, Perjury feeds further records and waits for their effects. A record is lost if its effects are still missing \
          when no \
          transaction is open, the application has idled and been restarted, and its position is beyond the record.",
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
    impact: "An effect happens twice. For example, a customer receives two invoices.",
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
    meaning: "The first effect of a record came after the first effect of a later record with the same key.",
    impact: "An older state of the key may overwrite a newer one.",
    how: "For each key, Perjury compares the order of the input records with the order of their first effects. It does so separately for \
          each file, query and topic-partition.",
    causes: &[
        "records of one key that are processed by several threads",
        "retries of a producer that is not idempotent",
    ],
    advice: "Process the records of a key one after the other, and set enable.idempotence=true.",
    legal_if: "any promise without order",
    source: SOURCE,
};

/// An effect of an input that was taken back.
pub const ABORTED_EFFECT: Entry = Entry {
    name: "aborted-effect",
    counted: ("aborted record processed", "aborted records processed"),
    title: "the application processed an aborted record",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "A record of an aborted transaction had an effect.",
    impact: "The application acts on a write that was taken back.",
    how: "With --aborted, Perjury writes further records in transactions that it aborts, and looks for their ids among the effects.",
    causes: &["a consumer with read_uncommitted, which is the default of Java's client"],
    advice: "Set isolation.level=read_committed.",
    legal_if: "an application that does not make this promise",
    source: SOURCE,
};

/// An effect with other contents.
pub const ALTERED_EFFECT: Entry = Entry {
    name: "altered-effect",
    counted: ("record with a wrong result", "records with wrong results"),
    title: "the application computed a wrong result",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "A record had as many effects as without faults, but with other contents.",
    impact: "A result such as a balance is wrong, although no row is missing.",
    how: "Perjury compares the contents of a source's effects only if every rehearsal produced the same contents. After the first \
          difference, it runs one more rehearsal to rule out contents that depend on the time.",
    causes: &[
        "a record that is added to a sum again after a crash",
        "state that is kept only in memory",
    ],
    advice: "Store the state and the offsets in one transaction.",
    legal_if: "any promise but exactly-once",
    source: SOURCE,
};

/// A state that differs from that without faults.
pub const WRONG_STATE: Entry = Entry {
    name: "wrong-state",
    counted: ("wrong row of the state", "wrong rows of the state"),
    title: "the application ended in a wrong state",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "The application has moved past all of its input, and the state that --state names differs from the rehearsals.",
    impact: "A sum or a table stays wrong.",
    how: "Perjury compares the lines of a file or a command in any order, and each key's last value in a topic. It compares them both \
          before and after it feeds the last records, because those records might overwrite a wrong value.",
    causes: &[
        "a record that is added to a sum again after a crash",
        "offsets that are committed before the state is stored",
    ],
    advice: "Store the state and the offsets in one transaction.",
    legal_if: "an application that does not make this promise",
    source: SOURCE,
};

/// An application that does not go back to work.
pub const NO_RECOVERY: Entry = Entry {
    name: "no-recovery",
    counted: ("failure of the application to recover", "failures of the application to recover"),
    title: "the application did not recover",
    origin: Origin::Perjury,
    clause: Clause::Processing,
    meaning: "After a fault was over, the application did no work, or ended at every start.",
    impact: "Records wait until an operator steps in. A supervisor does not restart a process that still runs.",
    how: "Perjury starts an application again whenever it ends. If it still does not finish its input, the trial is repeated with no \
          other trial running, and Perjury waits for 60 s or for the time given by --patience.",
    causes: &[
        "an error that ends the consumer's thread, and not the process",
        "a lock file or a file that is half written, which a kill leaves behind",
    ],
    advice: "End the process when its work stops, and make the startup code handle whatever a crash leaves behind.",
    legal_if: "--liveness-probe, where a restart helps",
    source: SOURCE,
};

/// All of them, the worst first.
pub const EFFECTS: [&Entry; 7] = [
    &LOST_EFFECT,
    &ABORTED_EFFECT,
    &REPEATED_EFFECT,
    &WRONG_STATE,
    &ALTERED_EFFECT,
    &REORDERED_EFFECT,
    &NO_RECOVERY,
];
