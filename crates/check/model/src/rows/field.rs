//! The further fields that an operation may have, and their names in histories.

/// What an operation may say besides its value.
#[derive(Debug, Clone, Copy)]
pub enum Field {
    /// The `acks` of its producer.
    Acks,
    /// Whether its producer is idempotent.
    Idempotence,
    /// The `retries` of its producer.
    Retries,
    /// The `isolation.level` of its consumer.
    Isolation,
    /// The `transactional.id` of its producer.
    TransactionalId,
    /// The process whose producer it used.
    Producer,
    /// When its transaction's commit was invoked.
    CommitAt,
    /// That a request to end its transaction got no answer, and was sent again.
    UnansweredEnd,
    /// The offsets that its transaction commits.
    Offsets,
    /// From which inputs its outputs were derived.
    Derived,
    /// The key of its records.
    RecordKey,
    /// The timestamp that its producer gave its records.
    RecordTs,
    /// That it sends a tombstone.
    Tombstone,
    /// The group of its consumer.
    Group,
    /// The name of its consumer in that group.
    Member,
    /// The generation, or the epoch of the member.
    Generation,
    /// Which consumer of its process it used.
    Consumer,
    /// From which offset it asked to read.
    Start,
    /// That an assign moves the consumer to the beginning.
    Rewinds,
    /// The rebalances during it.
    RebalanceLog,
    /// That a poll is one of a share consumer.
    Share,
    /// That a commit returned before its answer.
    Async,
    /// The machine whose clock timed it.
    Host,
}

impl Field {
    pub(super) const ALL: [Field; 23] = [
        Field::Acks,
        Field::Idempotence,
        Field::Retries,
        Field::Isolation,
        Field::TransactionalId,
        Field::Producer,
        Field::CommitAt,
        Field::UnansweredEnd,
        Field::Offsets,
        Field::Derived,
        Field::RecordKey,
        Field::RecordTs,
        Field::Tombstone,
        Field::Group,
        Field::Member,
        Field::Generation,
        Field::Consumer,
        Field::Start,
        Field::Rewinds,
        Field::RebalanceLog,
        Field::Share,
        Field::Async,
        Field::Host,
    ];

    pub(super) fn names(self) -> &'static [&'static str] {
        match self {
            Field::Acks => &["acks"],
            Field::Idempotence => &["idempotence"],
            Field::Retries => &["retries"],
            Field::Isolation => {
                &["isolation_level", "isolation-level", "isolation.level", "isolationLevel"]
            }
            Field::TransactionalId => &["transactional_id"],
            Field::Producer => &["producer"],
            Field::CommitAt => &["commit_at"],
            Field::UnansweredEnd => &["unanswered_end"],
            Field::Offsets => &["offsets"],
            Field::Derived => &["derived"],
            Field::RecordKey => &["record_key"],
            Field::RecordTs => &["record_ts"],
            Field::Tombstone => &["tombstone"],
            Field::Group => &[
                "group",
                "group_id",
                "group-id",
                "group.id",
                "groupId",
                "consumer_group",
                "consumer-group",
            ],
            Field::Member => &["member"],
            Field::Generation => &["generation"],
            Field::Consumer => &[
                "member",
                "consumer",
                "consumer_id",
                "client_id",
                "client-id",
                "client.id",
                "clientId",
            ],
            Field::Start => &["offset", "fetch_offset", "start_offset", "from_offset"],
            Field::Rewinds => &["seek_to_beginning", "seek-to-beginning?", "seek-to-beginning"],
            Field::RebalanceLog => &["rebalance_log", "rebalance-log"],
            Field::Share => &["share"],
            Field::Async => &["async", "asynchronous"],
            Field::Host => &["host", "hostname", "machine", "pod"],
        }
    }
}
