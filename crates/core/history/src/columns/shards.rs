//! Shards a history by topic-partition, so that several machines can check it together.
//!
//! A shard has every row, so events keep their indices, and every record of its own topic-partitions. For other
//! topic-partitions it keeps only the shape of each operation: where it sent, what kinds of responses it got, and whether it
//! received any records. Keys have the same ids in all shards. Each part of a history is sharded separately.

use super::builder::HistoryBuilder;
use super::copy::Copier;
use super::{Extra, History, MopRef, PollRef};
use crate::event::Scalar;
use crate::header::Header;
use crate::intern::ValueId;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;

/// The field of a completion that says when its sends were answered: `[[how many, nanoseconds], …]`, in their order.
const ANSWERED_AT: &str = "answered_at";

/// Which shard of a history this is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// Its number, from 0.
    pub number: u32,
    /// The number of shards.
    pub of: NonZeroU32,
}

impl Shard {
    /// Whether it has the records of this topic-partition.
    #[must_use]
    pub fn owns(self, key: &Scalar) -> bool {
        owner(key, self.of) == self.number
    }
}

/// The partitions of a topic are assigned to the shards round-robin, starting at one derived from its name.
fn owner(key: &Scalar, of: NonZeroU32) -> u32 {
    let name = key.to_string();
    let topic = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let first =
        topic.bytes().fold(0u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    first.wrapping_add(name[topic.len()..].parse().unwrap_or(0)) % of
}

impl History {
    /// Splits the history into `of` shards, in order of their numbers.
    #[deprecated(
        since = "0.3.0",
        note = "use `perjury_checker::stages`, whose shards have only their own rows"
    )]
    pub fn shards(&self, of: NonZeroU32) -> Vec<History> {
        let begin = |number| {
            let header =
                Header { shard: Some(Shard { number, of }), ..self.marked_header().into_owned() };
            Copier::new(self, HistoryBuilder::new(header))
        };
        let mut dealer = Dealer {
            from: self,
            shards: (0..of.get()).map(begin).collect(),
            owners: self.keys.scalars().iter().map(|key| owner(key, of) as usize).collect(),
            sent: vec![[None; 3]; self.keys_len()],
            polled: vec![false; self.keys_len()],
        };
        (0..self.len()).for_each(|row| dealer.row(row));
        dealer.shards.into_iter().map(|shard| shard.into.finish()).collect()
    }

    /// When the sends of row `i` were acknowledged, if recorded: pairs of a count and a time, in the order of the sends.
    pub fn answered_at(&self, i: usize) -> Option<Vec<(usize, i64)>> {
        Deserialize::deserialize(self.extra(i)?.ext.get(ANSWERED_AT)?).ok()
    }

    /// The extra of row `i` if only some of its answered sends are kept, unless that changes nothing.
    pub fn extra_of_sends(&self, i: usize, mut kept: impl Iterator<Item = bool>) -> Option<Extra> {
        let runs = self.answered_at(i)?.into_iter();
        let runs = runs.map(|(sends, at)| (kept.by_ref().take(sends).filter(|is| *is).count(), at));
        let runs: Vec<(usize, i64)> = runs.filter(|(sends, _)| *sends > 0).collect();
        let mut extra = self.extra(i)?.clone();
        extra.ext.insert(ANSWERED_AT.into(), serde_json::json!(runs));
        Some(extra)
    }
}

struct Dealer<'a> {
    from: &'a History,
    shards: Vec<Copier<'a>>,
    owners: Vec<usize>,
    /// For each key, the last rows that sent to it without an answer, without an offset, and with one.
    sent: Vec<[Option<usize>; 3]>,
    /// For each key, whether a poll named it.
    polled: Vec<bool>,
}

impl Dealer<'_> {
    fn row(&mut self, row: usize) {
        let mops = || self.from.mops(row).enumerate();
        let unplaced = mops().filter(|(_, mop)| matches!(mop, MopRef::Send { offset: None, .. }));
        let last_unplaced = unplaced.last().map(|(n, _)| n);
        // The shard of each answered send; `None` if all shards have it.
        let mut answered = Vec::new();
        for (n, mop) in mops() {
            let only = match mop {
                MopRef::Send { key, done, offset, .. } => {
                    let answer = usize::from(done) + usize::from(offset.is_some());
                    let is_first = self.sent[key.index()][answer].replace(row) != Some(row);
                    // Several sends must not look like one, and the last without an offset hides those before it from the lag.
                    let is_shape = is_first || n < 2 || Some(n) == last_unplaced;
                    let only = (!is_shape).then(|| self.owners[key.index()]);
                    answered.extend(done.then_some(only));
                    only
                }
                MopRef::Poll(None) => None,
                MopRef::Poll(Some(poll)) => {
                    self.poll(poll);
                    continue;
                }
            };
            match only {
                Some(owner) => self.shards[owner].mop(mop),
                None => self.shards.iter_mut().for_each(|shard| shard.mop(mop)),
            }
        }
        self.finish_row(row, &answered);
    }

    fn poll(&mut self, poll: PollRef<'_>) {
        self.shards.iter_mut().for_each(|shard| shard.into.begin_poll());
        let first_given = poll.groups().position(|group| !group.is_empty());
        for (n, group) in poll.groups().enumerate() {
            let owner = self.owners[group.key.index()];
            self.shards[owner].group(group);
            if std::mem::replace(&mut self.polled[group.key.index()], true)
                && Some(n) != first_given
            {
                continue;
            }
            for (_, other) in self.shards.iter_mut().enumerate().filter(|(at, _)| *at != owner) {
                let key = other.key(group.key);
                other.into.begin_group(key);
                if !group.is_empty() {
                    other.into.record(None, ValueId(0), None);
                }
            }
        }
        self.shards.iter_mut().for_each(|shard| shard.into.end_poll());
    }

    /// Finishes a row. In each shard, the answer times count only the sends that it has.
    fn finish_row(&mut self, row: usize, answered: &[Option<usize>]) {
        for (number, shard) in self.shards.iter_mut().enumerate() {
            let kept = answered.iter().map(|only| only.is_none_or(|only| only == number));
            let own = self.from.extra_of_sends(row, kept).map(|extra| shard.into.share(extra));
            let extra = own.or_else(|| shard.extra(row));
            shard.finish_row(row, extra);
        }
    }
}
