//! Anomalies of Kafka's transactions.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::Clause;
use super::{Entry, Origin};

pub const TORN_TRANSACTION: Entry = Entry {
    name: "torn-transaction",
    counted: ("transaction took effect only in part", "transactions took effect only in part"),
    title: "a transaction took effect only in part",
    origin: Origin::Perjury,
    clause: Clause::Atomicity,
    meaning: "Some records of a committed transaction were read, and others are lost.",
    impact: "Only some of the writes that belong together took effect.",
    how: "For each committed transaction, Perjury compares the records that were read with those that are lost. It reports a transaction \
         that has both.",
    causes: &[
        "a commit marker that did not reach every partition of the transaction",
        "a late abort or commit of an earlier transaction that ended this one (KIP-890)",
        "acknowledged records that were lost in one of the partitions",
    ],
    advice: "Compare the markers of the transaction in all of its partitions, and the producer epochs they carry.",
    legal_if: "sends outside a transaction",
    source: "Perjury's own definition; KIP-98 defines atomic writes to several partitions, and KIP-890 closes a hole \
         in the protocol that broke them.",
};

pub const G1A: Entry = Entry {
    name: "G1a",
    counted: ("read of an aborted record", "reads of aborted records"),
    title: "aborted write was read",
    origin: Origin::Jepsen,
    clause: Clause::NoAbortedReads,
    meaning: "A consumer received a record whose send had definitely failed or whose transaction was aborted.",
    impact: "Consumers act on data that the producer believes was never written.",
    how: "Perjury looks up every record that a consumer read. It reports the read if the operation that sent the record had failed.",
    causes: &[
        "a transaction coordinator that lets a record through although it aborts the transaction",
        "an error that the client reports as definite although the record was written",
        "reading above the last stable offset",
    ],
    advice: "Find the error of the failed send in the example. Could the broker still have written the record after this error?",
    legal_if: "transactional producers with isolation.level=read_uncommitted",
    source: "Jepsen's tests.kafka, under the same name; Adya, \"Weak Consistency\" (1999).",
};

pub const ZOMBIE_WRITE: Entry = Entry {
    name: "zombie-write",
    counted: ("write by a fenced producer", "writes by fenced producers"),
    title: "a fenced producer wrote",
    origin: Origin::Perjury,
    clause: Clause::Fencing,
    meaning: "A producer wrote although another one had taken over its transactional id.",
    impact: "Two instances of an application write at the same time.",
    how: "When a second producer initialises the same transactional id, the first one is fenced. Perjury reports an operation that the \
         first producer starts or commits after that, if it is acknowledged or its records are read.",
    causes: &[
        "a coordinator that does not raise the producer epoch",
        "a leader that does not check the producer epoch",
        "a coordinator that moved without the newest epoch",
    ],
    advice: "Compare the producer epochs in the partition's batches with those of the transaction state.",
    legal_if: "",
    source: "Perjury's own definition, after KIP-98 and KIP-360.",
};

pub const EXACTLY_ONCE_VIOLATION: Entry = Entry {
    name: "exactly-once-violation",
    counted: ("input not processed exactly once", "inputs not processed exactly once"),
    title: "an input was not processed exactly once",
    origin: Origin::Perjury,
    clause: Clause::ExactlyOnce,
    meaning: "The application's output holds two results for one input record, or none.",
    impact: "An effect happens twice, or never.",
    how: "The application records which output it produced from which input. Perjury reports an input with two outputs that consumers \
         could read. It also reports an input that has no output although the application has committed past it, and a transaction whose \
          offsets were committed without its records.",
    causes: &[
        "offsets that were not committed with the transaction's records, or not at all",
        "a fenced instance that kept running",
        "an aborted transaction whose records were visible",
    ],
    advice: "Look at both transactions: which offsets did each send with its records, and under which producer epoch?",
    legal_if: "processing outside of transactions, or isolation.level=read_uncommitted",
    source: "Perjury's own definition, after KIP-98 and KIP-447.",
};

pub const PRECOMMITTED_READ: Entry = Entry {
    name: "precommitted-read",
    counted: (
        "transaction read its own uncommitted record",
        "transactions read their own uncommitted records",
    ),
    title: "transaction read its own uncommitted record",
    origin: Origin::Jepsen,
    clause: Clause::NoOwnUncommitted,
    meaning: "A transaction polled a record that it had sent itself and not committed yet.",
    impact: "Uncommitted data leaks; a transaction that aborts has already been acted upon.",
    how: "Perjury compares the records that each transaction read with those that it sent. It reports a transaction that read one of its \
         own records.",
    causes: &[
        "serving reads above the last stable offset",
        "a last stable offset that moves too early",
    ],
    advice: "Check the isolation.level that the fetch request carried, and the last stable offset in its response.",
    legal_if: "operations outside of transactions, or isolation.level=read_uncommitted",
    source: "Jepsen's tests.kafka, under the same name.",
};

pub const HANGING_TRANSACTION: Entry = Entry {
    name: "hanging-transaction",
    counted: ("hanging transaction", "hanging transactions"),
    title: "a transaction never ends",
    origin: Origin::Perjury,
    clause: Clause::TransactionTimeout,
    meaning: "A transaction stayed open for longer than its timeout, so nothing after it can be read.",
    impact: "Consumers with read_committed make no progress.",
    how: "The last stable offset stops at the first open transaction. Perjury reports a last stable offset that stays at one offset \
          below the high \
         watermark for longer than the transaction timeout plus 20 seconds. The timeout is 60 seconds unless the history names another. \
          In a dump, Perjury looks for a transaction without a marker, and uses the timestamps of later batches to measure how long it \
          stayed open. It also reports a group whose stable offsets \
          cannot be fetched for the same length of time, although nobody is committing offsets.",
    causes: &[
        "a late produce request that reopened an ended transaction (KIP-890)",
        "a marker that never reached the partition",
        "a coordinator that forgot the transaction",
    ],
    advice: "Run kafka-transactions.sh find-hanging, and describe the producers of the partition.",
    legal_if: "a longer transaction timeout",
    source: "Perjury's own definition, after KIP-664 and KIP-890.",
};
