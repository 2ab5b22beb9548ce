//! What does not work again once all faults are healed.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::{Clause, Entry, Origin};

const SOURCE: &str = "Perjury's own definition.";

pub const STUCK_PRODUCER: Entry = Entry {
    name: "stuck-producer",
    counted: ("producer stayed stuck", "producers stayed stuck"),
    title: "a producer cannot write at the end of the run",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "After all faults had ended, a producer could not write to some partition, or could not commit a transaction.",
    impact: "The application cannot write until somebody steps in.",
    how: "At the end of a run every producer writes to every partition. A producer is stuck if it fails for longer than its timeouts \
          explain, and either a separate control client can read from the cluster or the producer receives the same error every time. In \
          a watch, a new producer and each transactional id must succeed within \
          --recovery-time-limit, whether or not every broker is back.",
    causes: &[
        "a partition without a leader, or with too few in-sync replicas",
        "a producer whose sequence numbers or metadata stay wrong",
    ],
    advice: "If a new client works, look at the state of the producer. Otherwise look at the leader of the partition.",
    legal_if: "",
    source: SOURCE,
};

pub const STUCK_CONSUMER: Entry = Entry {
    name: "stuck-consumer",
    counted: ("consumer stayed stuck", "consumers stayed stuck"),
    title: "a consumer receives nothing new after all faults were healed",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "A consumer with assigned partitions did not reach a new record in one of them, although all faults had ended.",
    impact: "Records are in the log, but the application does not process them.",
    how: "At the end of a run every consumer must reach a record that was written after the faults were healed. A consumer is stuck if \
          it makes no progress for longer than its timeouts explain, and either a separate control client can read from the cluster or \
          the consumer receives the same error every time.",
    causes: &[
        "a consumer that has stopped fetching a partition",
        "a batch that the broker cannot serve, or the client cannot read",
    ],
    advice: "Look at the fetch requests of this consumer: is the partition among them, and what does the response contain?",
    legal_if: "",
    source: SOURCE,
};

pub const STUCK_GROUP: Entry = Entry {
    name: "stuck-group",
    counted: ("group stayed stuck", "groups stayed stuck"),
    title: "a group makes no progress at the end of the run",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "No member of a group received and committed a new record of some partition, although all faults had ended.",
    impact: "Part of the topic is not processed, while the members seem to work.",
    how: "At the end of a run a consumer group or share group has to receive a record from every partition, written after the faults \
          were healed. The group is \
          stuck if it makes no progress for longer than its timeouts explain, while a separate control client reads from the cluster. In \
          a watch, each group must commit an offset within --recovery-time-limit.",
    causes: &[
        "an assignment that leaves a partition out",
        "a rebalance that does not end",
        "a coordinator that cannot load the group",
    ],
    advice: "Describe the group: which member owns the partition, and in which state is the group?",
    legal_if: "",
    source: SOURCE,
};

pub const STUCK_REPLICA: Entry = Entry {
    name: "stuck-replica",
    counted: ("set of replicas stayed out of sync", "sets of replicas stayed out of sync"),
    title: "replicas stay out of sync at the end of the run",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "A partition that was fully replicated before the faults did not get all its in-sync replicas back.",
    impact: "The next failure of a broker may stop writes or lose records.",
    how: "At the end of a run Perjury waits until the metadata lists every replica as in sync, while a separate control client reads \
          from the cluster. A watch waits until \
          --recovery-time-limit, also for Kafka's internal topics and for replicas that were out of sync from the start.",
    causes: &[
        "a broker that did not come back",
        "a follower that has stopped fetching",
        "a change of the in-sync replicas that the controller keeps refusing",
    ],
    advice: "Read the follower's log from its last start on.",
    legal_if: "",
    source: SOURCE,
};

pub const STUCK_QUORUM: Entry = Entry {
    name: "stuck-quorum",
    counted: (
        "controller quorum stayed without a leader",
        "controller quorums stayed without a leader",
    ),
    title: "the controller quorum has no leader at the end of the watch",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "No broker could name an active controller at the end of a watch.",
    impact: "Clients may still work, but no topic can be created, and the next restart of a broker leaves its partitions without a leader.",
    how: "At the end of a watch Perjury sends DescribeQuorum until it names a leader, or until --recovery-time-limit.",
    causes: &[
        "a majority of the controllers did not come back",
        "controllers that cannot reach each other, or that the brokers cannot reach",
    ],
    advice: "Run kafka-metadata-quorum.sh describe --status, and read the controllers' logs.",
    legal_if: "",
    source: SOURCE,
};

pub const UNREADABLE_LOG: Entry = Entry {
    name: "unreadable-log",
    counted: ("log could not be read to its end", "logs could not be read to their ends"),
    title: "a log cannot be read from its start to its end after all faults were healed",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "A new consumer did not get past some offset of a partition, although the log continues and all faults had ended.",
    impact: "A consumer that has fallen behind, or starts at the beginning, stops there. It cannot read the records after that offset.",
    how: "At the end of a run a new consumer reads every partition from its start. It is stuck if it makes no progress for 30 s, or longer if its \
          timeouts explain that, while the partition keeps its leader and a separate control client reads the newest records of the topic.",
    causes: &[
        "a remote segment or its index that the broker cannot load",
        "a damaged batch or index in a local segment",
        "a log start offset at which no segment begins",
    ],
    advice: "Read the log of the partition's leader at the end of the run, and dump the segment that contains this offset.",
    legal_if: "",
    source: SOURCE,
};
