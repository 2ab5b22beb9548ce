//! The guarantees that a cluster can make, each with its description.

/// The promise that an anomaly would break.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Clause {
    /// An acknowledged record stays in the log.
    Durability,
    /// Each send writes at most one record.
    Once,
    /// The record at an offset never changes.
    StableOffsets,
    /// Failed or aborted writes are never read.
    NoAbortedReads,
    /// A transaction does not see its own records before it commits.
    NoOwnUncommitted,
    /// A consumer's position never moves backwards on its own between polls.
    PositionBetweenPolls,
    /// A consumer skips no records between polls.
    NoSkipBetweenPolls,
    /// What one poll returns is in order and without gaps.
    PositionWithinPoll,
    /// A producer's records appear in the order of its operations.
    SendOrderBetween,
    /// The sends of one operation appear in their order.
    SendOrderWithin,
    /// Other producers' records may be interleaved.
    Interleaving,
    /// Every acknowledged record is eventually read.
    EventuallyRead,
    /// The log's order agrees with real time.
    RealTimeOrder,
    /// A visible record stays visible at its offset, and no record appears in a gap.
    StableLog,
    /// A record is visible only after it was sent, and only as it was sent.
    Integrity,
    /// A transaction writes all of its records or none.
    Atomicity,
    /// Transactions do not see each other's records in a cycle.
    NoCircularReads,
    /// Writes of transactions do not interleave.
    WriteIsolation,
    /// Transactions are serializable.
    Serializability,
    /// Operations seem to take effect one after the other.
    Linearizability,
    /// A group resumes at what it committed.
    GroupPosition,
    /// A group's committed offset is one that was committed.
    GroupCommits,
    /// A group receives every record.
    GroupDelivery,
    /// A topic-partition has one owner in a group.
    GroupOwnership,
    /// A member that was replaced does not commit.
    GroupFencing,
    /// A consumer receives records only of the topic-partitions that it is assigned.
    Assignment,
    /// Some execution of Kafka gives all the answers.
    Specification,
    /// An acknowledgement has the correct offset of its record.
    AcknowledgedOffset,
    /// A lookup by time returns the first record at or after that time.
    TimeLookup,
    /// The last value of a key of a compacted topic stays.
    LastValue,
    /// What was deleted stays deleted.
    Deletion,
    /// A producer that lost its transactional id can no longer write.
    Fencing,
    /// Consume, transform and produce exactly once.
    ExactlyOnce,
    /// A transaction that is open for too long is aborted.
    TransactionTimeout,
    /// What an application promises of the effects of its input.
    Processing,
    /// Offsets increase along a log.
    LogOrder,
    /// A share group's polls are in order, and what it has settled does not come again.
    ShareDelivery,
    /// What is promised of the way from one side to the other.
    Transfer,
    /// A broker runs until it is stopped.
    BrokerRuns,
    /// A broker's assumptions about its own state hold.
    BrokerAssertions,
    /// A response follows Kafka's protocol.
    Protocol,
    /// A client library does not end its process.
    ClientRuns,
    /// Once all faults are healed, clients and replicas make progress.
    Progress,
    /// An availability budget, if one is declared.
    Budget(Budget),
    /// An artefact of the reference checker that says nothing about the cluster.
    ReferenceOnly,
}

impl Clause {
    /// Whether clusters and their clients make it, and not what is built on them.
    pub fn is_of_clusters(self) -> bool {
        !matches!(self, Clause::Processing | Clause::Transfer)
    }

    /// Whether it says where a consumer's next record is.
    pub fn is_of_positions(self) -> bool {
        matches!(
            self,
            Clause::PositionBetweenPolls | Clause::NoSkipBetweenPolls | Clause::PositionWithinPoll
        )
    }

    /// Whether correct Kafka clusters break it all the time, and nobody is the worse for it.
    pub fn is_harmless(self) -> bool {
        matches!(
            self,
            Clause::Interleaving
                | Clause::WriteIsolation
                | Clause::Serializability
                | Clause::EventuallyRead
                | Clause::ReferenceOnly
        )
    }

    /// The promise as the object of "violates".
    pub fn promise(self) -> &'static str {
        match self {
            Clause::Durability => "durability of acknowledged writes",
            Clause::Once => "one record per send",
            Clause::StableOffsets => "one record per offset",
            Clause::NoAbortedReads => "the promise that failed writes are never read",
            Clause::NoOwnUncommitted => "the promise that uncommitted records are not read",
            Clause::PositionBetweenPolls
            | Clause::NoSkipBetweenPolls
            | Clause::PositionWithinPoll => "ordered delivery without gaps",
            Clause::SendOrderBetween | Clause::SendOrderWithin => "the order of a producer's sends",
            Clause::Interleaving | Clause::WriteIsolation => "isolation of writes",
            Clause::EventuallyRead => "eventual delivery of acknowledged records",
            Clause::RealTimeOrder => "the real-time order of the log",
            Clause::StableLog => "the immutability of the visible log",
            Clause::Integrity => "the integrity of records",
            Clause::Atomicity => "the atomicity of transactions",
            Clause::NoCircularReads => "the absence of circular reads",
            Clause::Serializability => "serializability",
            Clause::Linearizability => "linearizability",
            Clause::GroupPosition => "resumption at the committed offset",
            Clause::GroupCommits => "the integrity of committed offsets",
            Clause::GroupDelivery => "delivery of every record to a group",
            Clause::AcknowledgedOffset => "correct offsets in acknowledgements",
            Clause::TimeLookup => "correct offset lookup by time",
            Clause::GroupOwnership => "exclusive ownership of a partition in a group",
            Clause::GroupFencing => "the fencing of replaced members",
            Clause::Assignment => "delivery from assigned partitions only",
            Clause::Specification => "the consistency of all answers about a partition",
            Clause::LastValue => "the durability of a key's last value",
            Clause::Deletion => "the permanence of deletions",
            Clause::Fencing => "the fencing of replaced producers",
            Clause::ExactlyOnce => "exactly-once processing",
            Clause::TransactionTimeout => "the transaction timeout",
            Clause::Processing => "the application's own guarantee of processing",
            Clause::LogOrder => "increasing offsets in a log",
            Clause::ShareDelivery => "the delivery guarantees of a share group",
            Clause::Transfer => "the stated delivery from one side to the other",
            Clause::BrokerRuns => "the stability of brokers",
            Clause::BrokerAssertions => "the internal consistency of a broker",
            Clause::Protocol => "Kafka's protocol",
            Clause::ClientRuns => "the stability of the client",
            Clause::Progress => "recovery from faults",
            Clause::Budget(_) => "the declared availability budget",
            Clause::ReferenceOnly => "the rules of the reference checker",
        }
    }
}

/// A budget of availability.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Budget {
    /// The longest time without an ok send.
    Gap,
    /// The longest election.
    Election,
    /// The time from the last heal to the next ok send.
    Recovery,
    /// The time for which an operation may stay open.
    Stuck,
    /// The time in which a consumer receives nothing from a topic-partition that has records for it.
    Delivery,
}
