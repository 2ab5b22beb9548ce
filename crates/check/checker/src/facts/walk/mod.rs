//! The walk along every process and every operation: jumps between consecutive reads and sends.
//!
//! One pass in row order serves seven analyses (`poll-skip`, `nonmonotonic-poll`, their internal forms,
//! `nonmonotonic-send`, `int-nonmonotonic-send`, `int-send-skip`), collects the [`Gap`]s from which the analyses of
//! vanished and resurrected records start, and measures the real-time lag. Keys are distributed among threads; each thread walks
//! all rows and looks at its own keys.
//!
//! # Jumps as Jepsen counts them
//! A jump's *delta* is the difference of the two values' indices in the version order, and 1 if either is unknown. Above
//! 1 is a skip, under 1 a step back (0: the same record again).
//!
//! # Sound jumps
//! The version order places a value that is at several offsets at the last of them, so a duplicate causes spurious jumps. Under the Kafka
//! contract the offsets count instead, where they are known. A jump is *sound* if they confirm it.
//! For reads, a place lies strictly between the two offsets, or the second offset is not above the first; and nothing moved the consumer
//! meanwhile (a seek, a rebalance). For sends, the acknowledged offsets decide, or every place of the later value is at or below every
//! place of the earlier. Every other jump has an excuse.

mod answers;
mod excuses;
mod key;
mod lag;
mod pass;

pub(crate) use lag::Lag;

use crate::facts::excuse::Excuse;
use crate::facts::index::{Index, Slot};
use crate::facts::suspicions::jumps::Meanwhile;
use crate::par;
use perjury_history::KeyId;

/// Two consecutive reads or sends of one key that are not next to each other in the version order.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Jump {
    /// The topic-partition.
    pub(crate) key: KeyId,
    /// The row that holds the first of the two: the same as `row` within one operation.
    pub(crate) before: u32,
    /// The row that holds the second of the two.
    pub(crate) row: u32,
    /// The first value with its offset, if the row names one.
    pub(crate) from: (Slot, Option<i64>),
    /// The second value with its offset, if the row names one.
    pub(crate) to: (Slot, Option<i64>),
    /// The difference of the indices.
    pub(crate) delta: i64,
    /// The seeks and rebalances between the two.
    pub(crate) meanwhile: Meanwhile,
    /// What explains it.
    pub(crate) excuse: Option<Excuse>,
}

impl Jump {
    /// One with nothing between its rows.
    pub(crate) fn new(
        key: KeyId,
        (before, row): (u32, u32),
        (from, to): (key::At, key::At),
        delta: i64,
    ) -> Self {
        Jump { key, before, row, from, to, delta, meanwhile: Meanwhile::default(), excuse: None }
    }
}

/// Two adjacent records in the result of one poll, with places between their offsets: the poll saw nothing at those places.
/// Operations that polled the key out of order have no gaps.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gap {
    /// The completion of the poll.
    pub(crate) row: u32,
    /// The first skipped place.
    pub(crate) first: u32,
    /// The first place after the skipped ones.
    pub(crate) end: u32,
}

/// A consumer's first record of a key, where the history does not record where the consumer started.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Start {
    /// The places before that record.
    pub(crate) gap: Gap,
    /// The completion of its assign; absent if the history does not say how it got the key.
    pub(crate) assigned: Option<usize>,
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
pub(crate) struct Walk {
    /// Skips within one operation's polls.
    pub(crate) int_poll_skip: Vec<Jump>,
    /// Steps back within one operation's polls.
    pub(crate) int_poll_back: Vec<Jump>,
    /// Skips from a process's last ok poll to its next.
    pub(crate) poll_skip: Vec<Jump>,
    /// Steps back from a process's last ok poll to its next.
    pub(crate) poll_back: Vec<Jump>,
    /// Skips within one operation's sends.
    pub(crate) int_send_skip: Vec<Jump>,
    /// Steps back within one operation's sends.
    pub(crate) int_send_back: Vec<Jump>,
    /// Steps back from one operation's sends to the next operation's.
    pub(crate) send_back: Vec<Jump>,
    /// What single polls skipped, by key.
    pub(crate) gaps: Vec<Vec<Gap>>,
    /// What consumers skipped as they read the log, by key: within a poll, between two polls, or between their start and their
    /// first record.
    pub(crate) passages: Vec<Vec<Gap>>,
    /// Where consumers were first seen beyond the first place, by key.
    pub(crate) starts: Vec<Vec<Start>>,
    /// By key and place, whether a consumer reached it directly from the previous place, or from the beginning of the log, across
    /// offsets at which it saw nothing. Empty if no consumer did.
    pub(crate) bridges: Vec<Vec<bool>>,
    /// Whether a process polled a key that its last ok assign does not name.
    pub(crate) has_strays: bool,
    /// The longest lag.
    pub(crate) lag: Option<Lag>,
}

impl Walk {
    /// Walks the whole history.
    pub(crate) fn run(index: &Index<'_>, threads: usize, keep: Keep) -> Self {
        let walk = |mine: &par::Keys| pass::walk(index, mine, keep).into_iter().map(Some).collect();
        let mut all = Walk::default();
        for part in par::by_key(&vec![true; index.keys_len()], threads, walk) {
            let mut part: Walk = Option::unwrap_or_default(part);
            all.int_poll_skip.extend(part.int_poll_skip);
            all.int_poll_back.extend(part.int_poll_back);
            all.poll_skip.extend(part.poll_skip);
            all.poll_back.extend(part.poll_back);
            all.int_send_skip.extend(part.int_send_skip);
            all.int_send_back.extend(part.int_send_back);
            all.send_back.extend(part.send_back);
            all.gaps.push(part.gaps.pop().unwrap_or_default());
            all.passages.push(part.passages.pop().unwrap_or_default());
            all.starts.push(part.starts.pop().unwrap_or_default());
            all.bridges.push(part.bridges.pop().unwrap_or_default());
            all.has_strays |= part.has_strays;
            all.lag = Lag::longer(all.lag, part.lag);
        }
        all
    }
}
