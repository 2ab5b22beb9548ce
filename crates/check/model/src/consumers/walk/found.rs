//! What the walk finds, and its settings.

use super::lag::Lag;
use crate::excuses::excuse::Excuse;
use crate::excuses::jumps::Meanwhile;
use crate::records::Slot;
use perjury_history::KeyId;

/// Two consecutive reads or sends of one key that are not next to each other in the version order.
#[derive(Debug, Clone, Copy)]
pub struct Jump {
    /// The topic-partition.
    pub key: KeyId,
    /// The row that holds the first of the two: the same as `row` within one operation.
    pub before: u32,
    /// The row that holds the second of the two.
    pub row: u32,
    /// The first value with its offset, if the row names one.
    pub from: (Slot, Option<i64>),
    /// The second value with its offset, if the row names one.
    pub to: (Slot, Option<i64>),
    /// The difference of the indices.
    pub delta: i64,
    /// The seeks and rebalances between the two.
    pub meanwhile: Meanwhile,
    /// What explains it.
    pub excuse: Option<Excuse>,
}

impl Jump {
    /// One with nothing between its rows.
    pub fn new(key: KeyId, (before, row): (u32, u32), (from, to): (At, At), delta: i64) -> Self {
        Jump { key, before, row, from, to, delta, meanwhile: Meanwhile::default(), excuse: None }
    }
}

/// Two adjacent records in the result of one poll, with places between their offsets: the poll saw nothing at those places.
/// Operations that polled the key out of order have no gaps.
#[derive(Debug, Clone, Copy)]
pub struct Gap {
    /// The completion of the poll.
    pub row: u32,
    /// The first skipped place.
    pub first: u32,
    /// The first place after the skipped ones.
    pub end: u32,
}

/// A consumer's first record of a key, where the history does not record where the consumer started.
#[derive(Debug, Clone, Copy)]
pub struct Start {
    /// The places before that record.
    pub(crate) gap: Gap,
    /// The completion of its assign; absent if the history does not say how it got the key.
    pub assigned: Option<usize>,
}

/// The settings of the walk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Keep {
    /// Whether consumers without a recorded assignment or subscription started at the beginning of their logs.
    pub(crate) from_beginning: bool,
    /// Whether records may be removed from logs legally.
    pub(crate) is_removing: bool,
    /// Whether logs may be truncated past a consumer, which then continues somewhere other than the new beginning.
    pub(crate) may_be_moved: bool,
    /// Whether brokers check the sequence numbers of producers' batches.
    pub(crate) is_idempotent: bool,
    /// Why acknowledged records need not stay at their acknowledged offsets.
    pub(crate) loss: Option<Excuse>,
    /// Whether groups may have moved their members without the history saying so.
    pub(crate) silent_groups: bool,
    /// Whether the importer has checked for members that are missing from the history, as it does for the logs of Kafka's tools.
    /// Otherwise another member may have received the records that such a group skipped.
    pub(crate) has_all_members: bool,
    /// Whether every rebalance excuses what is read in the same operation, as in Jepsen's definitions.
    pub(crate) as_reference: bool,
}

/// What the walk found for one key, or for all keys once merged.
#[derive(Debug, Default)]
pub struct Walk {
    /// Skips within one operation's polls.
    pub int_poll_skip: Vec<Jump>,
    /// Steps back within one operation's polls.
    pub int_poll_back: Vec<Jump>,
    /// Skips from a process's last ok poll to its next.
    pub poll_skip: Vec<Jump>,
    /// Steps back from a process's last ok poll to its next.
    pub poll_back: Vec<Jump>,
    /// Skips within one operation's sends.
    pub int_send_skip: Vec<Jump>,
    /// Steps back within one operation's sends.
    pub int_send_back: Vec<Jump>,
    /// Steps back from one operation's sends to the next operation's.
    pub send_back: Vec<Jump>,
    /// What single polls skipped, by key.
    pub gaps: Vec<Vec<Gap>>,
    /// What consumers skipped as they read the log, by key: within a poll, between two polls, or between their start and their
    /// first record.
    pub passages: Vec<Vec<Gap>>,
    /// Where consumers were first seen beyond the first place, by key.
    pub starts: Vec<Vec<Start>>,
    /// By key and place, whether a consumer reached it directly from the previous place, or from the beginning of the log, across
    /// offsets at which it saw nothing. Empty if no consumer did.
    pub bridges: Vec<Vec<bool>>,
    /// Whether a process polled a key that its last ok assign does not name.
    pub has_strays: bool,
    /// The longest lag.
    pub lag: Option<Lag>,
}

/// A record, with its offset if its row names one.
pub type At = (Slot, Option<i64>);
