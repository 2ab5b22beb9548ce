//! The events that excuses rest on.

use crate::brokers::leaders::Failover;

/// What makes the moves of an excuse possible. The least says most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    /// The operation of this row, such as a deletion.
    Operation(usize),
    /// The fault that began in this row.
    Fault(usize),
    /// The event through which the partition of the case may have lost its leader.
    Failover(Failover),
    /// A fault between these rows that may have cost a share group a delivery.
    OfShareGroup(usize, usize),
    /// A new leader that lacks the end of the log. The judge looks for one in each case, and refuses the excuse if there was none.
    Election,
    /// A fault that destroyed stored data. The terms of each case have those that can reach it.
    LostStorage,
    /// A record, a lock or an id has reached the age, the size or the successor at which brokers drop it. They tell no client.
    Limit,
    /// What the clients of the case did themselves, such as a seek, an abort or a send without an answer.
    Clients,
    /// Something that this history does not record.
    Unrecorded,
}
