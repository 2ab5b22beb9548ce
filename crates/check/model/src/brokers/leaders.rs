//! What a history shows of the leaders of a partition, and the events through which it can lose one.

use std::collections::{BTreeMap, BTreeSet};

/// By how many nanoseconds an election may be seen late, and a deposed leader may hear of it late.
pub const ELECTION_DELAY_NS: i64 = 10_000_000_000;

/// How a fault can cost a partition its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Impact {
    /// It may end the processes of its brokers. A leader that restarts may have forgotten something, even if it keeps its epoch.
    EndsProcess,
    /// It keeps its brokers from working, and they remember everything afterwards.
    Stalls,
    /// It may get any broker deposed, as a network partition does that cuts off the controller.
    AnyBroker,
}

/// A broker that was seen to lead a partition.
#[derive(Debug, Clone, Copy)]
pub struct Leadership {
    /// The broker.
    pub node: i32,
    /// Its leader epoch, if the cluster reports one.
    pub epoch: Option<i32>,
    /// When it was first seen.
    pub time: i64,
    /// The row that shows it.
    pub row: usize,
    /// The end of its log when it began, if it logged that.
    pub(crate) start: Option<i64>,
}

/// The in-sync replicas of a partition from some time on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InSync {
    /// Since when.
    pub time: i64,
    /// The row that says it.
    pub row: usize,
    /// The brokers.
    pub nodes: Vec<i32>,
}

/// A sign that a partition got a new leader or a new leader epoch.
#[derive(Debug, Clone, Copy)]
pub struct Election {
    /// When it was seen, if the row has a time.
    pub time: Option<i64>,
    /// The row that shows it.
    pub row: usize,
    /// The new leader, if the row names it.
    pub leader: Option<i32>,
}

/// A request for the election of a leader that need not be in sync.
#[derive(Debug, Clone)]
pub struct ElectionRequest {
    /// The row in which it was made.
    pub asked: usize,
    /// The row by which it had been carried out, if that is known.
    pub done: Option<usize>,
    /// The partitions that it names; empty for all.
    pub partitions: Vec<String>,
}

/// What a history shows of one partition's leaders and replicas.
#[derive(Debug, Clone, Default)]
pub struct ObservedPartition {
    /// Its leaders, ascending by epoch and by time.
    pub leaders: Vec<Leadership>,
    /// The elections that do not follow from that list, such as a newer epoch in the answer to a client.
    pub elections: Vec<Election>,
    /// In the order of time.
    pub(crate) in_sync: Vec<InSync>,
    /// When each broker logged that it follows, and in which leader epoch.
    pub(crate) follows: BTreeMap<i32, Vec<(i64, i32)>>,
    /// The brokers that can have held a replica, if that is known.
    pub(crate) replicas: Option<BTreeSet<i32>>,
    /// Whether the recorder watched its leaders.
    pub(crate) is_watched: bool,
    /// Whether the recorder says that there were no further faults.
    pub has_all_faults: bool,
}

/// An event through which a partition can have lost its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failover {
    /// A fault that can depose the leader.
    Fault {
        /// The row in which it began.
        row: usize,
    },
    /// An election that was seen.
    Election {
        /// The row that shows it.
        row: usize,
        /// The new leader, if the row names it.
        leader: Option<i32>,
    },
    /// Something that another tool's nemesis did.
    ForeignFault,
}

impl Failover {
    /// The row that shows it, or in which it began.
    #[must_use]
    pub fn row(self) -> Option<usize> {
        match self {
            Failover::Fault { row } | Failover::Election { row, .. } => Some(row),
            Failover::ForeignFault => None,
        }
    }
}
