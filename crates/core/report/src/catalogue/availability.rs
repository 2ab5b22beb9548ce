//! Anomalies of progress.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::{Budget, Clause};
use super::{Entry, Origin};

pub const NEVER_RECOVERED: Entry = Entry {
    name: "never-recovered",
    counted: ("failure to recover", "failures to recover"),
    title: "no successful send after everything was healed",
    origin: Origin::Perjury,
    clause: Clause::Budget(Budget::Recovery),
    meaning: "All faults were healed, producers kept trying, and none succeeded for a long time or ever.",
    impact: "The cluster does not recover without an operator.",
    how: "Perjury measures the time from the end of the last fault to the next successful send. It reports a time above the declared \
         budget, or above 60 seconds if there is none.",
    causes: &[
        "replicas that never rejoin",
        "an election that cannot complete",
        "clients that are stuck",
    ],
    advice: "Look at the brokers' logs after the last heal: which partition has no leader, or too few in-sync replicas?",
    legal_if: "a larger declared budget",
    source: "Perjury's own definition.",
};

pub const STUCK_CLIENT: Entry = Entry {
    name: "stuck-client",
    counted: ("stuck operation", "stuck operations"),
    title: "an operation stayed open",
    origin: Origin::Perjury,
    clause: Clause::Budget(Budget::Stuck),
    meaning: "A client's operation took very long or never returned.",
    impact: "The application hangs.",
    how: "Perjury measures how long each operation stayed open. It reports a time above the declared budget, or above 60 seconds if there \
         is none.",
    causes: &[
        "a request that was never answered",
        "a deadlock in the client library",
        "timeouts that are too long",
    ],
    advice: "Look for the request in the broker's log, and take a stack trace of the client.",
    legal_if: "a larger declared budget",
    source: "Perjury's own definition.",
};

pub const AVAILABILITY_GAP: Entry = Entry {
    name: "availability-gap",
    counted: ("long gap without a successful send", "long gaps without a successful send"),
    title: "a long time without a successful send",
    origin: Origin::Perjury,
    clause: Clause::Budget(Budget::Gap),
    meaning: "Producers kept trying, and for a long time a partition acknowledged no write.",
    impact: "Producers wait or time out.",
    how: "Perjury measures for each partition the longest time during which clients kept sending and no record was acknowledged. It \
         reports the worst if it is above the declared budget, or above 30 seconds if there is none.",
    causes: &[
        "a slow election",
        "in-sync replicas below min.insync.replicas",
        "clients with stale metadata",
    ],
    advice: "Compare the gap with the leader changes and the fault next to it.",
    legal_if: "a larger declared budget",
    source: "Perjury's own definition.",
};

pub const SLOW_ELECTION: Entry = Entry {
    name: "slow-election",
    counted: ("slow election", "slow elections"),
    title: "a slow election",
    origin: Origin::Perjury,
    clause: Clause::Budget(Budget::Election),
    meaning: "After a fault, the partition had no leader for a long time.",
    impact: "Clients can neither write to nor read from the partition during that time.",
    how: "Perjury measures the time from a fault to the election of the partition's next leader. It reports a time above the declared \
         budget, or above 10 seconds if there is none.",
    causes: &["long session or election timeouts", "a controller that was hit as well"],
    advice: "Look at the controller's log between the fault and the new leader.",
    legal_if: "a larger declared budget",
    source: "Perjury's own definition.",
};

pub const STARVED_PARTITION: Entry = Entry {
    name: "starved-partition",
    counted: (
        "a consumer was starved of available records",
        "a consumer was starved of available records, {n} times",
    ),
    title: "a consumer gets no records from a partition",
    origin: Origin::Perjury,
    clause: Clause::Budget(Budget::Delivery),
    meaning: "A consumer kept polling one of its partitions. Records were available, but it received none of them for a long time.",
    impact: "Some data is not processed, although everything seems to work.",
    how: "For each consumer and partition, Perjury measures how long acknowledged records waited after the consumer's position while its \
         polls returned none of them. It reports a time above the declared budget, or above 60 seconds if there is none.",
    causes: &[
        "a fetch that returns the same busy partitions first, every time",
        "a partition that stays paused after a rebalance",
        "a consumer that never starts to fetch what it was assigned",
    ],
    advice: "Look at the fetch requests of this consumer: is the partition among them, and from which offset?",
    legal_if: "a larger declared budget",
    source: "Perjury's own definition.",
};
