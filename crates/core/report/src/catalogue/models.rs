//! Anomalies that consistency models exclude: dependency cycles, Elle's other anomalies of transactions, and objects that
//! are not linearizable.

use super::clause::Clause::{
    self, NoCircularReads, ReferenceOnly, Serializability, WriteIsolation,
};
use super::{Entry, Origin};

const CAUSES: &[&str] = &[
    "consumers that see records of open transactions",
    "a last stable offset that moves too early",
    "two leaders of one partition at the same time",
];
const ADVICE: &str = "Follow the steps of the shortest cycle; its first write-read step names the record that was \
 visible too early.";

const HOW: &str = "Perjury records which operation must come before which. One operation follows another if it read what the other wrote, \
 overwrote what the other wrote or read, or began after the other had returned. If these dependencies form a cycle, no order is possible. \
 Perjury reports the shortest cycle.";

const fn cycle(name: &'static str, title: &'static str, clause: Clause) -> Entry {
    let (meaning, impact, legal_if) = match clause {
        Clause::ReferenceOnly => (
            "This result describes the search for cycles in Jepsen's checker. It does not describe the cluster.",
            "This has no consequence for an application.",
            "every configuration of Kafka",
        ),
        Clause::WriteIsolation => (
            "Records of several operations interleave so that no order of the operations explains the log.",
            "None beyond Kafka's documented behaviour.",
            "every configuration",
        ),
        Clause::NoCircularReads => (
            "Operations read from each other in a cycle.",
            "Transactions acted on each other's uncommitted data.",
            "operations outside of transactions, or isolation.level=read_uncommitted",
        ),
        _ => (
            "Operations depend on each other in a cycle in which at least one operation missed another's write.",
            "No serial order of the operations explains the results.",
            "every configuration of Kafka",
        ),
    };
    Entry {
        name,
        counted: ("cycle of operations", "cycles of operations"),
        title,
        origin: Origin::Jepsen,
        clause,
        meaning,
        impact,
        how: HOW,
        causes: CAUSES,
        advice: ADVICE,
        legal_if,
        source: "Jepsen's tests.kafka and Elle, under the same name; Adya, \"Weak Consistency\" (1999).",
    }
}

/// The cycles that the search names by their dependencies.
pub const CYCLES: [Entry; 15] = [
    cycle("G1c", "circular reads", NoCircularReads),
    cycle("G1c-process", "circular reads against a process's order", NoCircularReads),
    cycle("G1c-realtime", "circular reads against real time", NoCircularReads),
    cycle("G-single", "one missed write in a cycle", Serializability),
    cycle("G-single-process", "one missed write, with processes", Serializability),
    cycle("G-single-realtime", "one missed write, with real time", Serializability),
    cycle("G-nonadjacent", "non-adjacent missed writes in a cycle", Serializability),
    cycle("G-nonadjacent-process", "missed writes apart, with processes", Serializability),
    cycle("G-nonadjacent-realtime", "non-adjacent missed writes, with real time", Serializability),
    cycle("G2-item", "several missed writes in a cycle", Serializability),
    cycle("G2-item-process", "several missed writes, with processes", Serializability),
    cycle("G2-item-realtime", "several missed writes, with real time", Serializability),
    cycle("G0", "interleaved writes", WriteIsolation),
    cycle("G0-process", "interleaved writes against a process's order", WriteIsolation),
    cycle("G0-realtime", "interleaved writes against real time", WriteIsolation),
];

/// Results about a whole class of cycles, or about the search itself. They are less specific than any cycle.
pub const CYCLE_CLASSES: [Entry; 14] = [
    cycle("PL-2-cycle-exists", "a cycle of reads and writes", NoCircularReads),
    cycle("strong-session-PL-2-cycle-exists", "a cycle with a process's order", NoCircularReads),
    cycle("strong-PL-2-cycle-exists", "a cycle with real time", NoCircularReads),
    cycle("PL-SI-cycle-exists", "a cycle that snapshots exclude", Serializability),
    cycle("PL-3-cycle-exists", "a cycle that serializability excludes", Serializability),
    cycle(
        "strong-session-snapshot-isolation-cycle-exists",
        "a cycle that snapshots and processes exclude",
        Serializability,
    ),
    cycle(
        "strong-session-serializable-cycle-exists",
        "a cycle that serializable sessions exclude",
        Serializability,
    ),
    cycle(
        "strong-snapshot-isolation-cycle-exists",
        "a cycle that snapshots in real time exclude",
        Serializability,
    ),
    cycle("PL-SS-cycle-exists", "a cycle that strict serializability excludes", Serializability),
    cycle("PL-1-cycle-exists", "a cycle of writes", WriteIsolation),
    cycle("strong-session-PL-1-cycle-exists", "a cycle of writes with processes", WriteIsolation),
    cycle("strong-PL-1-cycle-exists", "a cycle of writes with real time", WriteIsolation),
    cycle("empty-transaction-graph", "no operation depends on another", ReferenceOnly),
    cycle("cycle-search-timeout", "the search for cycles gave up", ReferenceOnly),
];

/// An anomaly of serializability.
pub(super) const fn entry(
    name: &'static str,
    counted: (&'static str, &'static str),
    title: &'static str,
    meaning: &'static str,
    how: &'static str,
) -> Entry {
    Entry {
        name,
        counted,
        title,
        origin: Origin::Elle,
        clause: Clause::Serializability,
        meaning,
        impact: "Transactions acted on values that no order of committed transactions explains.",
        how,
        causes: &[
            "reads from a replica that lags",
            "an isolation level weaker than the one requested",
            "a conflict between transactions that was not noticed",
        ],
        advice: "Look at the transactions of the example, and at what the store did with each of them.",
        legal_if: "a weaker consistency model",
        source: "Elle (Kingsbury and Alvaro, 2020), under the same name; Adya, \"Weak Consistency\" (1999).",
    }
}

/// Anomalies of list-append and rw-register histories.
pub const TRANSACTIONS: [Entry; 9] = [
    entry(
        "G1b",
        ("intermediate read", "intermediate reads"),
        "intermediate value was read",
        "A transaction read a value that another transaction overwrote before it committed.",
        "Every value is written only once, so each read leads to the transaction that wrote it. Perjury reports a read of a value that its \
         writer overwrote before committing.",
    ),
    entry(
        "internal",
        ("internal contradiction", "internal contradictions"),
        "a transaction contradicts itself",
        "A transaction read a value that contradicts its own earlier reads or writes.",
        "Perjury compares each read with the same transaction's earlier reads and writes of the key.",
    ),
    entry(
        "incompatible-order",
        ("incompatible order", "incompatible orders"),
        "two reads disagree about the order",
        "Two reads of one list disagree: neither result is a prefix of the other.",
        "Perjury compares all reads of one list. Of any two, one must be a prefix of the other.",
    ),
    entry(
        "duplicate-elements",
        ("read with repeated elements", "reads with repeated elements"),
        "an element appears twice in a list",
        "A list holds one element more than once.",
        "Perjury searches each list that was read for elements that occur more than once.",
    ),
    entry(
        "dirty-update",
        ("update of an aborted value", "updates of aborted values"),
        "a committed write builds on an aborted one",
        "A committed transaction wrote on top of what an aborted transaction had written.",
        "Perjury traces each committed write back to the version that it replaced. It reports the write if an aborted transaction wrote \
         that version.",
    ),
    entry(
        "lost-update",
        ("lost update", "lost updates"),
        "an update was lost",
        "Several transactions read one version of a key and each wrote the next one.",
        "Perjury looks for transactions that read the same version of a key and then wrote that key. It reports them if there is more than \
         one.",
    ),
    entry(
        "future-read",
        ("read of a later write", "reads of later writes"),
        "a transaction read its own later write",
        "A transaction read a value that it wrote only later.",
        "Perjury compares each read with the same transaction's later writes. It reports a value that was read before it was written.",
    ),
    Entry {
        origin: Origin::Perjury,
        source: "Bailis and others, \"Scalable Atomic Visibility with RAMP Transactions\" (2014).",
        ..entry(
            "fractured-read",
            ("fractured read", "fractured reads"),
            "a transaction saw only part of another",
            "A transaction read one write of another transaction and missed a second one.",
            "Perjury compares each read with all writes of the transactions that the reader read from. It checks this only for levels \
             between read committed and snapshot isolation.",
        )
    },
    Entry {
        origin: Origin::Perjury,
        source: "Cerone, Bernardi and Gotsman, \"A Framework for Transactional Consistency Models with Atomic Visibility\" \
                 (2015).",
        ..entry(
            "causality-violation",
            ("violation of causality", "violations of causality"),
            "a transaction missed the cause of what it saw",
            "A transaction saw a second transaction, but missed a write that the second one had seen.",
            "Perjury compares each read with all writes of the transactions that the reader saw, directly or through others. It checks \
             this only for levels between read committed and snapshot isolation.",
        )
    },
];

/// No order of an object's operations explains all of their answers.
pub const NONLINEARIZABLE: Entry = Entry {
    name: "nonlinearizable",
    counted: ("object that is not linearizable", "objects that are not linearizable"),
    title: "no order explains the results",
    origin: Origin::Perjury,
    clause: Clause::Linearizability,
    meaning: "No order of the operations that respects real time explains what they returned.",
    impact: "Clients see stale values, lost updates, or values that nobody wrote.",
    how: "Perjury searches for an order of the operations that explains every result and respects real time: an operation that returned \
          before another began must come first. It reports an object without such an order. If the search reaches its limit, the result is \
         unknown.",
    causes: &[
        "reads from a replica that lags",
        "two leaders at the same time",
        "an update that was lost",
    ],
    advice: "Start at the operation that cannot be placed; the attempts show what each order contradicts.",
    legal_if: "a weaker consistency model",
    source: "Herlihy and Wing, \"Linearizability\" (1990).",
};
