//! Anomalies of small workloads with their own invariants: ids, sets, counters, banks and queues.

use super::{Entry, Origin, models};

const fn entry(
    name: &'static str,
    counted: (&'static str, &'static str),
    title: &'static str,
    meaning: &'static str,
    impact: &'static str,
    how: &'static str,
) -> Entry {
    Entry {
        origin: Origin::Perjury,
        impact,
        causes: &[
            "a write that was confirmed before it was safe",
            "reads from a lagging or isolated replica",
            "transactions that do not exclude each other",
        ],
        advice: "Look at the operations of the example, and at what the store did with each of them.",
        legal_if: "",
        source: "The workloads and checkers of Jepsen and Maelstrom.",
        ..models::entry(name, counted, title, meaning, how)
    }
}

/// Anomalies of small workloads, the worst first. A headline is a title with the value of the first case.
pub const INVARIANTS: [Entry; 6] = [
    entry(
        "lost-element",
        ("element lost", "elements lost"),
        "an element is missing",
        "An element was acknowledged but is missing at the end.",
        "Data is gone although the store told the client that it was safe.",
        "Perjury looks for each acknowledged element in the last read that began after its acknowledgement. For a queue, it looks in \
         everything that was dequeued before and during the last drain.",
    ),
    entry(
        "wrong-total",
        ("read with a wrong total", "reads with a wrong total"),
        "account totals differ",
        "The balances that one read returned do not add up to the total of all accounts.",
        "Money appears or vanishes, and decisions based on such a read are wrong.",
        "Perjury adds up the balances that each read returned. It compares the sum with the total on which most of the first reads agree.",
    ),
    entry(
        "negative-value",
        ("read of a negative balance", "reads of negative balances"),
        "an account is overdrawn",
        "A balance is below 0, although no transfer may overdraw an account.",
        "Two transfers each saw enough money and together took too much.",
        "Perjury checks every balance of every read.",
    ),
    entry(
        "unexpected-element",
        ("element that nobody added", "elements that nobody added"),
        "an element that nobody added",
        "A read returned an element that nobody tried to add, or whose add had failed.",
        "Clients see data that does not exist.",
        "Perjury looks up each element that was read among those that clients tried to add.",
    ),
    entry(
        "duplicate-id",
        ("id given out twice", "ids given out twice"),
        "an id was given out twice",
        "Two operations received the same id.",
        "Whatever is stored under the id is mixed up or overwritten.",
        "Perjury compares all ids that the store returned.",
    ),
    entry(
        "out-of-bounds",
        ("wrong sum", "wrong sums"),
        "a counter has a wrong sum",
        "A read returned a number that no order of the additions explains.",
        "Additions were lost or counted twice.",
        "For each read, Perjury computes the sum of the additions that had certainly happened and the sum of the additions that may have \
          happened. The result must lie within these bounds.",
    ),
];
