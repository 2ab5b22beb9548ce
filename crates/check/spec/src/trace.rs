//! What clients observed, partition by partition, with the settings of each operation.

use perjury_history::{Acks, Claim, IsolationLevel};
use std::collections::BTreeSet;

/// A position in the history. Rows are in the order of real time.
pub type Row = usize;
/// An offset in a partition.
pub type Offset = i64;
/// A record's value or key. Only equality matters, and several records may have the same one.
pub type Datum = i64;
/// A consumer group.
pub type Group = u32;
/// A transaction. Its outcome is all that partitions have in common.
pub type Transaction = usize;

/// The operations on some partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trace {
    /// The partitions. One of a topic that was recreated is a new one.
    pub partitions: Vec<Partition>,
}

impl Trace {
    /// What was known when this row had been written.
    pub(crate) fn until(&self, row: Row) -> Trace {
        let cut = |partition: &Partition| Partition {
            topic: partition.topic,
            lacks: partition.lacks.clone(),
            operations: partition.operations.iter().filter_map(|one| one.until(row)).collect(),
        };
        Trace { partitions: self.partitions.iter().map(cut).collect() }
    }
}

/// One partition, and all that was observed of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Partition {
    /// What its topic allows.
    pub topic: Topic,
    /// What the recorder does not guarantee.
    pub lacks: BTreeSet<Claim>,
    /// Its share of each operation. Shares that complete in the same row take effect in this order.
    pub operations: Vec<Operation>,
}

impl Partition {
    /// The records that were sent, each with its operation.
    pub fn writes(&self) -> impl Iterator<Item = (&Operation, &Write)> {
        self.operations.iter().flat_map(|operation| {
            let writes =
                if let Request::Send(_, all) = &operation.request { &all[..] } else { &[] };
            writes.iter().map(move |write| (operation, write))
        })
    }

    /// The records that were received.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.operations.iter().flat_map(|operation| match &operation.request {
            Request::Poll(_, _, records) => &records[..],
            _ => &[],
        })
    }
}

/// The settings of a topic and of its cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Topic {
    /// Whether it is compacted.
    pub compacted: bool,
    /// Whether `retention.ms` is in force. Each [`Write`] says when it is old enough.
    pub ages: bool,
    /// How many records `retention.bytes` leaves at least, if it is in force.
    pub keeps: Option<i64>,
    /// The row from which a replica that lacks committed records may become leader, or all replicas may have lost data.
    pub lossy_from: Option<Row>,
    /// The row from which one replica serves all new clients. Each replica has a beginning of its own, and that only rises.
    pub steady_from: Option<Row>,
    /// Whether the offsets of groups may expire or be deleted.
    pub offsets_expire: bool,
    /// The offset beyond which the log never grew, if all that it holds is known.
    pub ends_by: Option<Offset>,
}

/// How an operation ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// It took effect; a transaction committed.
    Ok,
    /// It had no effect; a transaction aborted.
    Fail,
    /// It may have taken effect, or may do so at any later time.
    Unknown,
}

/// What one operation did on one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The client.
    pub process: u32,
    /// The row of its invocation.
    pub invoked: Row,
    /// The row of its completion, if it has one.
    pub completed: Option<Row>,
    /// How it ended.
    pub outcome: Outcome,
    /// The transaction that it is part of.
    pub transaction: Option<Transaction>,
    /// The request, with its answer.
    pub request: Request,
}

impl Operation {
    /// What was known of it when this row had been written.
    fn until(&self, row: Row) -> Option<Operation> {
        let mut known = (self.invoked <= row).then(|| self.clone())?;
        if self.completed.is_none_or(|completed| completed > row) {
            (known.completed, known.outcome) = (None, Outcome::Unknown);
            if let Request::Send(_, writes) = &mut known.request {
                writes.iter_mut().for_each(|write| write.ack = Ack::None);
            }
        }
        Some(known)
    }
}

/// A request and its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// A producer sends records, in this order.
    Send(Producer, Vec<Write>),
    /// A consumer receives records, in this order, while its group makes these changes.
    Poll(Consumer, Vec<Change>, Vec<Record>),
    /// A consumer is moved.
    Place(Consumer, Destination),
    /// A consumer says that it has read up to this offset.
    Position(Consumer, Offset),
    /// An offset is committed for a group.
    Commit(Group, Offset),
    /// A client is told a group's committed offset.
    Committed(Group, IsolationLevel, Option<Offset>),
    /// A client is told where the log begins.
    Beginning(Offset),
    /// A client is told where the log ends for consumers of this isolation level.
    End(IsolationLevel, Leader, Offset),
    /// The records below this offset are deleted; all of them, if there is none.
    Delete(Option<Offset>),
}

/// The settings of a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Producer {
    /// Its `acks`.
    pub acks: Acks,
    /// Whether it may send a record again that brokers do not recognise.
    pub repeats: bool,
    /// Whether records that it has in flight together keep their order.
    pub ordered: bool,
    /// Whether it repeats only because brokers may have forgotten it.
    pub is_forgotten: bool,
}

impl Producer {
    /// One with Kafka's defaults.
    pub const IDEMPOTENT: Producer =
        Producer { acks: Acks::All, repeats: false, ordered: true, is_forgotten: false };

    /// The same one, if brokers may have forgotten its sequence numbers.
    #[must_use]
    pub fn forgotten(self) -> Self {
        Producer {
            repeats: true,
            ordered: false,
            is_forgotten: self.is_forgotten || !self.repeats,
            ..self
        }
    }
}

/// One record that was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Write {
    /// Its value.
    pub value: Datum,
    /// Its key, if that is known.
    pub key: Option<Datum>,
    /// Whether it deletes its key.
    pub is_tombstone: bool,
    /// The row from which it is older than `retention.ms`.
    pub expires: Option<Row>,
    /// What its producer was told.
    pub ack: Ack,
}

/// The answer for one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ack {
    /// It was not acknowledged.
    None,
    /// It was acknowledged, and the offset was not recorded.
    Somewhere,
    /// It was acknowledged at this offset.
    At(Offset),
}

/// A record as a consumer received it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Record {
    /// Its offset.
    pub offset: Offset,
    /// Its value.
    pub value: Datum,
}

/// The settings of a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Consumer {
    /// Its group.
    pub group: Group,
    /// Its `isolation.level`.
    pub isolation: IsolationLevel,
    /// Its `auto.offset.reset`.
    pub reset: Reset,
    /// Whether it commits its position without an operation that names the offset.
    pub commits_itself: bool,
    /// Whether it is a member whose rebalances are not recorded.
    pub is_silent: bool,
    /// Whether it may use `read_committed` after all.
    pub may_hide: bool,
    /// Whether it may keep its position when its group gives it the partition, as one does that seeks in its rebalance listener.
    pub may_stay: bool,
}

impl Consumer {
    /// One that records its rebalances and commits, and whose settings are certain.
    pub fn new(group: Group, isolation: IsolationLevel, reset: Reset) -> Self {
        let (commits_itself, is_silent, may_hide, may_stay) = (false, false, false, false);
        Consumer { group, isolation, reset, commits_itself, is_silent, may_hide, may_stay }
    }

    /// The level with which it may pass most.
    pub(crate) fn passes(&self) -> IsolationLevel {
        if self.may_hide { IsolationLevel::ReadCommitted } else { self.isolation }
    }
}

/// Where a consumer without a valid position starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reset {
    /// At the beginning of the log.
    Earliest,
    /// At its end.
    Latest,
    /// At either.
    Either,
    /// At any record, such as the first of some age.
    Anywhere,
}

/// What a group does to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// The member gets the partition.
    Assigned,
    /// It gives the partition up, or loses it.
    Revoked,
}

/// Where an application moves its consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Destination {
    /// The partition is among those that it assigns. The consumer may keep a position that it has.
    Partition,
    /// It subscribes to the partition's topic. The consumer may keep a position too.
    Group,
    /// The partition is not among those that it assigns.
    Elsewhere,
    /// To the beginning of the log.
    Beginning,
    /// To this offset.
    Offset(Offset),
    /// Back by any distance, or not at all.
    Earlier,
    /// Forwards by any distance, or not at all: by a poll whose answer is not known.
    Later,
    /// To a place that was not recorded.
    Anywhere,
}

/// Which broker may have answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leader {
    /// The leader.
    Current,
    /// Also one that does not know yet that it was deposed.
    Any,
}
