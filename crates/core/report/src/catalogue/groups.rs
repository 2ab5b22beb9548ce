//! Anomalies of consumer groups and their offsets.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::Clause;
use super::{Entry, Origin};

pub const DOUBLE_OWNERSHIP: Entry = Entry {
    name: "double-ownership",
    counted: (
        "two members of a group owned the same partition",
        "two members of a group owned the same partition, {n} times",
    ),
    title: "a partition was assigned to two members of a group",
    origin: Origin::Perjury,
    clause: Clause::GroupOwnership,
    meaning: "Two members of a group were assigned the same partition in the same generation.",
    impact: "Records are processed twice at the same time, and commits overwrite each other.",
    how: "Each assignment names its group generation. Perjury reports a partition that two members own in the same generation. It also \
          reports a member that still reads a partition more than 3 seconds after the partition was assigned to another member.",
    causes: &[
        "two coordinators of one group at the same time",
        "an assignor that assigns a partition twice",
        "a member that keeps what a cooperative rebalance revoked",
    ],
    advice: "Look at the assignment that the coordinator handed out in this generation.",
    legal_if: "",
    source: "Perjury's own definition, after Kafka's protocol guide (group membership) and KIP-848.",
};

pub const UNASSIGNED_READ: Entry = Entry {
    name: "unassigned-read",
    counted: (
        "a consumer received records of a partition that it was not assigned",
        "a consumer received records of a partition that it was not assigned, {n} times",
    ),
    title: "records of a partition that was not assigned",
    origin: Origin::Perjury,
    clause: Clause::Assignment,
    meaning: "A poll returned records of a partition that was never assigned to its consumer, was no longer assigned to it, or was paused.",
    impact: "The application processes records that are not its own, perhaps while their owner does too.",
    how: "Perjury tracks each consumer's assignment: the partitions of its last assign call, or the partitions that its group assigned \
          and has not \
         revoked. It reports the first poll that returns records of a partition outside that assignment, or of a partition that the \
          consumer has paused and not resumed.",
    causes: &[
        "a client that hands out records which it had fetched before its assignment changed",
        "a fetch response that is attributed to the wrong partition",
        "an assignment that the history lacks",
    ],
    advice: "Look at what the client does with buffered records when its assignment changes.",
    legal_if: "",
    source: "Perjury's own definition, after Kafka's consumer (assign, poll).",
};

pub const ZOMBIE_COMMIT: Entry = Entry {
    name: "zombie-commit",
    counted: (
        "the coordinator accepted a commit from a replaced member",
        "the coordinator accepted a commit from a replaced member, {n} times",
    ),
    title: "a commit by a replaced member was accepted",
    origin: Origin::Perjury,
    clause: Clause::GroupFencing,
    meaning: "A member committed an offset for a partition that a later generation had assigned to another member.",
    impact: "The group processes records twice or skips them.",
    how: "Each accepted offset commit names its member and generation. It is reported if the partition had already \
         been assigned to another member in a later generation when the commit was sent.",
    causes: &[
        "a coordinator that does not check member and generation of a commit",
        "a coordinator that moved without the newest generation",
        "two coordinators of one group at the same time",
    ],
    advice: "Compare the generation in the commit with the coordinator's log of rebalances.",
    legal_if: "",
    source: "Perjury's own definition, after Kafka's protocol guide (group membership) and KIP-848.",
};

pub const SKIPPED_PAST_COMMIT: Entry = Entry {
    name: "skipped-past-commit",
    counted: (
        "a consumer skipped records after a rebalance",
        "a consumer skipped records after a rebalance, {n} times",
    ),
    title: "a group skipped records at a rebalance",
    origin: Origin::Perjury,
    clause: Clause::GroupPosition,
    meaning: "After an assignment, a member started reading beyond its group's committed offset.",
    impact: "The group never processes some records.",
    how: "Perjury compares the first record that a member reads after an assignment with the offsets that the group may have committed by \
         then. It reports a start above all of them, if there are readable records in between.",
    causes: &[
        "a fetch of the committed offset that failed and fell back to the end of the log",
        "an old owner's commit that was let through after the rebalance",
        "a client that resumes at its own old position",
    ],
    advice: "Compare the committed offset that the member fetched with the offset where it started. Check auto.offset.reset.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition, after Kafka's documentation of consumer positions.",
};

pub const COMMIT_REGRESSION: Entry = Entry {
    name: "commit-regression",
    counted: ("a committed offset went back", "a committed offset went back, {n} times"),
    title: "a committed offset went back",
    origin: Origin::Perjury,
    clause: Clause::GroupPosition,
    meaning: "A group's committed offset is lower than what was committed before.",
    impact: "The group processes records again.",
    how: "Perjury compares each fetched committed offset with the group's earlier commits. It reports an offset that is lower than every \
          possible result of these commits. It also reports an offset that is lower than the previously fetched offset, unless a commit \
          explains the decrease.",
    causes: &[
        "a group coordinator that moved without the newest commits",
        "commits acknowledged before they are replicated",
        "commits applied out of order",
        "a new coordinator that answers from below a high watermark which lags after a failover, as Apache Kafka's \
         does \
         until followers have fetched (KAFKA-14499, KAFKA-15910)",
    ],
    advice: "Read the group's records in __consumer_offsets, on each replica.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition. Two known causes in Apache Kafka are KAFKA-14499 and KAFKA-15910.",
};

pub const PHANTOM_COMMIT: Entry = Entry {
    name: "phantom-commit",
    counted: (
        "the coordinator returned an offset that no member had committed",
        "the coordinator returned an offset that no member had committed, {n} times",
    ),
    title: "a committed offset was found that nobody committed",
    origin: Origin::Perjury,
    clause: Clause::GroupCommits,
    meaning: "The coordinator returned an offset that no member had committed, that was committed only in an aborted transaction, or \
          that a later commit had replaced.",
    impact: "The group skips records permanently, or processes them again.",
    how: "Perjury compares each fetched committed offset with all commits of the group. It reports an offset that cannot be the result \
          of any of these commits. With auto-commit, it reports an offset that no consumer can have reached. For a share group, it \
          reports a start \
          offset beyond the end of the log.",
    causes: &[
        "offsets of an aborted transaction that took effect",
        "a coordinator that mixes up groups or partitions",
        "a client outside the history that commits for the group",
    ],
    advice: "Read the group's records in __consumer_offsets, and the transaction markers that follow them.",
    legal_if: "",
    source: "Perjury's own definition, after Kafka's documentation of consumer positions and KIP-98.",
};

pub const REDELIVERY_OUTSIDE_WINDOW: Entry = Entry {
    name: "redelivery-outside-window",
    counted: (
        "a consumer received committed records again after a rebalance",
        "a consumer received committed records again after a rebalance, {n} times",
    ),
    title: "committed records were delivered to the group again",
    origin: Origin::Perjury,
    clause: Clause::GroupPosition,
    meaning: "After an assignment, a member received records that its group had already committed.",
    impact: "The group processes records again.",
    how: "Perjury compares the first record that a member reads after an assignment with the offsets that the group may have committed by \
         then. It reports a start below all of them, unless the consumer was moved on purpose.",
    causes: &[
        "a committed offset that was lost or went back",
        "a fetch of the committed offset that failed and fell back to the beginning of the log",
        "a coordinator that answers before it has loaded the newest commits",
    ],
    advice: "Compare the committed offset that the member fetched with the offset where it started. Check auto.offset.reset.",
    legal_if: "unclean leader election",
    source: "Perjury's own definition, after Kafka's documentation of consumer positions.",
};

pub const MISPLACED_COMMIT: Entry = Entry {
    name: "misplaced-commit",
    counted: (
        "a commit did not match what the group had received",
        "a commit did not match what the group had received, {n} times",
    ),
    title: "a commit ahead of or behind what the group received",
    origin: Origin::Perjury,
    clause: Clause::GroupDelivery,
    meaning: "A group member committed an offset beyond records that no member ever received, or below its own last commit.",
    impact: "The group skips records permanently, or processes them again.",
    how: "Perjury compares each accepted commit with the records that polls returned to the group's members. It reports a commit beyond \
          a record that no member received, if another consumer's read proves that the record exists. It also reports a commit below an \
          earlier one by the same \
         member.",
    causes: &[
        "a client that commits its position before the application has the records",
        "an application that commits the offset of another partition or of an old poll",
        "records that were fetched, thrown away in a rebalance, and counted as delivered",
    ],
    advice: "Look at how the member computes what it commits, and whether a rebalance happened between the poll and the commit.",
    legal_if: "enable.auto.commit=false, since applications may commit any offset",
    source: "Perjury's own definition, after Kafka's consumer (offsets and consumer position).",
};
