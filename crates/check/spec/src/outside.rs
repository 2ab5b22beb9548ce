//! Moves in what the model leaves out: checkpoints, followers' copies, fencing and share groups.
//!
//! A trace cannot show them, so no search makes them. Whoever cites one has to establish the precondition that stands beside it.

use crate::moves::{Ground, Move};

/// If every replica stops within a minute of the deletion.
pub static DELETION_UNDONE: Move = Move {
    name: "deletion-undone",
    what: "Brokers checkpoint log start offsets once a minute, so a deletion is undone if every replica stops before that",
    ground: Ground::Source(
        "Kafka broker configuration, log.flush.start.offset.checkpoint.interval.ms",
    ),
};

/// With `replica.selector.class`, if a replica may have been cut off during the deletion.
pub static FOLLOWER_BEHIND: Move = Move {
    name: "follower-behind",
    what: "A deletion waits only for live replicas, so a follower that is cut off may still serve the records",
    ground: Ground::Source("Kafka, Partition.lowWatermarkIfLeader"),
};

/// If no other producer has used the id for that long.
pub static TRANSACTIONAL_ID_EXPIRY: Move = Move {
    name: "transactional-id-expiry",
    what: "A transactional id that nobody uses for transactional.id.expiration.ms, seven days by default, is forgotten with its epoch, and a \
           former owner may take it again",
    ground: Ground::Source("Kafka broker configuration, transactional.id.expiration.ms"),
};

/// At every poll of a share consumer.
pub static ACQUISITION: Move = Move {
    name: "acquisition",
    what: "A member of a share group has no position: each poll returns records that no other member holds",
    ground: Ground::Source("KafkaShareConsumer, record delivery and acknowledgement"),
};

/// For a member whose acknowledgement is refused.
pub static LOCK_EXPIRY: Move = Move {
    name: "lock-expiry",
    what: "Once the lock on a record expires, another member of the share group may receive and acknowledge it before the first has \
           processed it",
    ground: Ground::Source("KafkaShareConsumer, record delivery and acknowledgement"),
};
