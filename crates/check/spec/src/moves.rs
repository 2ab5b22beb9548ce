//! The moves: all that Kafka and its clients may do between the operations of a trace.
//!
//! Each is defined in the part of the model that it changes, next to its precondition and its effect. Sources are Apache Kafka's
//! documentation and source code, and librdkafka's.

pub use crate::model::consumer::{
    ANOTHER_CONSUMER, NEW_POSITION, POSITION_KEPT, REBALANCE, RESET, REWIND, SEEK, UNANSWERED_POLL,
    UNCOMMITTED_READ, UNRECORDED_POLL, UNRECORDED_SEEK,
};
pub use crate::model::group::{
    AUTO_COMMIT, LATE_COMMIT, OFFSETS_EXPIRE, OLDER_COMMIT, PENDING_OFFSETS, UNRECORDED_COMMIT,
    UNRECORDED_MEMBER,
};
pub use crate::model::log::{
    CONTROL_RECORD, LATE_WRITE, LEADER_LOST, OLDER_RECORD, OVERTAKING, PARTIAL_SEND,
    PRODUCER_EXPIRY, RETRY, UNRECORDED_SEND,
};
pub use crate::model::removal::{ABORT, COMPACTION, DELETION, RETENTION_BY_AGE, RETENTION_BY_SIZE};
pub use crate::model::{FORMER_LEADER, HIGH_WATERMARK, LAST_STABLE_OFFSET, UNCLEAN_ELECTION};
pub use crate::outside::{
    ACQUISITION, DELETION_UNDONE, FOLLOWER_BEHIND, LOCK_EXPIRY, TRANSACTIONAL_ID_EXPIRY,
};
pub use crate::share::{LOCK_LOST, UNSEEN_DELIVERY};
use perjury_history::Claim;

/// Something that may happen although no operation shows it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Move {
    /// Its name.
    pub name: &'static str,
    /// What happens, as a sentence without its full stop.
    pub what: &'static str,
    /// Why it may happen.
    pub ground: Ground,
}

/// Why a move may happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ground {
    /// Kafka does so, as this source says.
    Source(&'static str),
    /// The recorder may have left it out, unless it makes this claim.
    Unless(Claim),
}

impl Move {
    /// What happens, as a sentence with its source.
    pub fn rule(&self) -> String {
        match self.ground {
            Ground::Source(source) => format!("{} ({source}).", self.what),
            Ground::Unless(_) => format!("{}.", self.what),
        }
    }

    /// The claim that rules the move out, if it stands for something that was not recorded.
    pub fn unless(&self) -> Option<Claim> {
        match self.ground {
            Ground::Source(_) => None,
            Ground::Unless(claim) => Some(claim),
        }
    }
}

/// Every move.
pub static ALL: [&Move; 43] = [
    &LATE_WRITE,
    &PARTIAL_SEND,
    &RETRY,
    &OVERTAKING,
    &PRODUCER_EXPIRY,
    &HIGH_WATERMARK,
    &LEADER_LOST,
    &UNCLEAN_ELECTION,
    &FORMER_LEADER,
    &CONTROL_RECORD,
    &ABORT,
    &UNCOMMITTED_READ,
    &LAST_STABLE_OFFSET,
    &COMPACTION,
    &RETENTION_BY_AGE,
    &RETENTION_BY_SIZE,
    &DELETION,
    &RESET,
    &REBALANCE,
    &SEEK,
    &NEW_POSITION,
    &REWIND,
    &POSITION_KEPT,
    &UNANSWERED_POLL,
    &AUTO_COMMIT,
    &LATE_COMMIT,
    &PENDING_OFFSETS,
    &OFFSETS_EXPIRE,
    &OLDER_RECORD,
    &OLDER_COMMIT,
    &UNRECORDED_SEND,
    &UNRECORDED_POLL,
    &UNRECORDED_MEMBER,
    &UNRECORDED_SEEK,
    &ANOTHER_CONSUMER,
    &UNRECORDED_COMMIT,
    &DELETION_UNDONE,
    &FOLLOWER_BEHIND,
    &TRANSACTIONAL_ID_EXPIRY,
    &ACQUISITION,
    &LOCK_EXPIRY,
    &UNSEEN_DELIVERY,
    &LOCK_LOST,
];
