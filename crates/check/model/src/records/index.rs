//! The tables of all topic-partitions, built once.
//!
//! # What is in it
//! For every key (topic-partition), a [`KeyIndex`]:
//! - **Slots.** Every value that a key was asked to hold, or that was read from it, has a [`Slot`], dense from 0 in
//!   order of first appearance. All per-value facts are arrays by slot. A repeated value has one for each record that its offset
//!   identifies (see `identity`).
//! - **The log.** Which values were seen at which offset. An offset that anybody saw is a *place*; places are
//!   numbered densely in offset order, so that holes (transaction markers, compaction) vanish. That number is the
//!   *index* of JEPSEN's definitions. Each place has one *picked* value: the only one, or with conflicting values the
//!   one that appeared first in the history.
//! - **The version order.** [`KeyIndex::picked`] by index. [`KeyIndex::index`] is the inverse: the highest index at
//!   which the value was picked, and nothing for a value that was never picked (or never placed).
//! - **Writers and readers.** [`KeyIndex::writer`]: the row of the last completion that sent the value.
//!   [`KeyIndex::first_read`]: the row of the first *ok* operation that polled it.
//! - **Signs.** Which signs of trouble any of its values has. A rule visits only the keys that have its sign, so the tables of
//!   all others can stay on disk.
//!
//! # What counts (Jepsen `tests.kafka`)
//! The log takes the polls of *every* completion, whatever its type, and the sends with a known offset of operations
//! that *must have committed*: those that are ok, and those that are info with at least one of their sends read by an
//! ok operation. Sends count in rows of `send` and `txn`, polls in rows of `poll` and `txn`. Rows of the nemesis and of
//! the cluster never count.
//!
//! # How to walk the reads of an operation
//! ```text
//! for group in index.history.polled(row) {                   // a key may repeat
//!     let key = index.key(group.key);
//!     for (offset, value) in group.iter() {
//!         let slot = key.slot_of_record(offset, value);      // never None for rows that count
//!     }
//! }
//! ```
//! [`Index::for_each_read`] and [`Index::for_each_write`] do this.
//!
//! # Cost
//! One pass over the rows; three loads per polled record. About 45 bytes for each distinct value, nothing for each record. Keys are
//! distributed among threads. One thread builds each key in row order, so the tables do not depend on the number of threads.

use super::key::KeyIndex;
use super::slot::Slot;
use crate::par;
use crate::rows::{Op, Recording, is_client};
use perjury_history::{KeyId, Kind, MopRef};
use std::collections::BTreeMap;

/// The shared tables of one history.
#[derive(Debug)]
pub struct Index<'h> {
    /// The history that was indexed.
    pub history: &'h Recording<'h>,
    pub(super) keys: Vec<KeyIndex>,
    pub(super) named: Vec<Option<Box<[KeyId]>>>,
    /// The info completions that must have committed, each with the first read of one of its sends.
    pub(super) proved: BTreeMap<usize, usize>,
    /// Whether consumers may see records of aborted transactions, so that not every read proves a commit.
    pub(crate) shows_uncommitted: bool,
}

impl<'h> Index<'h> {
    /// The keys of the assignment or subscription that completed at row `i`, ascending.
    pub fn named(&self, i: usize) -> &[KeyId] {
        let named = self.history.extra_id(i).and_then(|id| self.named.get(id as usize));
        named.and_then(Option::as_deref).unwrap_or_default()
    }

    /// How many keys there are. Their ids are dense from 0.
    pub fn keys_len(&self) -> usize {
        self.keys.len()
    }

    /// The tables of one key.
    pub fn key(&self, key: KeyId) -> &KeyIndex {
        &self.keys[key.index()]
    }

    /// All keys with their tables, in order of their ids.
    pub fn keys(&self) -> impl Iterator<Item = (KeyId, &KeyIndex)> {
        (0u32..).map(KeyId).zip(self.keys.iter())
    }

    /// Whether row `i` belongs to a client and is a send, poll or txn, in whatever state.
    pub fn is_data(&self, i: usize) -> bool {
        self.history.op(i).has_data() && is_client(self.history, i)
    }

    /// Whether row `i` is the completion of a client's send, poll or txn.
    pub fn is_data_completion(&self, i: usize) -> bool {
        self.history.kind(i).is_completion() && self.is_data(i)
    }

    /// The rows of completions of clients' sends, polls and txns, in order.
    pub fn data_completions(&self) -> impl Iterator<Item = usize> + '_ {
        self.history.client_ops(Op::has_data, Kind::is_completion)
    }

    /// Whether the operation that completed at row `i` definitely took effect: it is ok, or it is info and an ok
    /// operation read at least one of its sends.
    pub fn must_have_committed(&self, i: usize) -> bool {
        match self.history.kind(i) {
            Kind::Ok => true,
            Kind::Info => self.proved.contains_key(&i),
            Kind::Fail | Kind::Invoke => false,
        }
    }

    /// The row by which the operation that completed at row `i` had certainly taken effect: its own if it is ok, or that of the
    /// first read of one of its sends.
    pub fn taken_by(&self, i: usize) -> Option<usize> {
        if self.history.kind(i) == Kind::Ok {
            return Some(i);
        }
        self.proved.get(&i).copied()
    }

    /// A record that the operation at row `i` sent and an ok operation read, with the row of the read: the first of the lowest key.
    pub fn read_of(&self, i: usize) -> Option<(KeyId, Slot, usize)> {
        let mut found = None;
        self.for_each_write(i, |key, slot, offset| {
            let table = self.key(key);
            let is_own = !(table.was_sent_again(slot) || table.has_older(slot))
                || offset.is_some_and(|at| {
                    table.slot_at_offset(at) == Some(slot) && table.senders_at(slot, at).len() < 2
                });
            let read = table.first_read(slot).filter(|_| is_own).map(|row| (key, slot, row));
            found = found.into_iter().chain(read).min_by_key(|(key, ..)| *key);
        });
        found
    }

    /// Calls `each` with key, slot and offset for every record that the operation at row `i` polled, in order. Does nothing for a
    /// row whose polls do not count.
    pub fn for_each_read(&self, i: usize, mut each: impl FnMut(KeyId, Slot, Option<i64>)) {
        if !self.history.op(i).reads() || !self.is_data_completion(i) {
            return;
        }
        for group in self.history.polled(i) {
            let key = self.key(group.key);
            for (offset, value) in group.iter() {
                if let Some(slot) = key.slot_of_record(offset, value) {
                    each(group.key, slot, offset);
                }
            }
        }
    }

    /// Calls `each` with key, slot and acknowledged offset for every send of the operation at row `i`, in order. Does nothing for a
    /// row whose sends do not count.
    pub fn for_each_write(&self, i: usize, mut each: impl FnMut(KeyId, Slot, Option<i64>)) {
        if !self.history.op(i).writes() || !self.is_data_completion(i) {
            return;
        }
        for mop in self.history.mops(i) {
            let MopRef::Send { key, value, offset, .. } = mop else { continue };
            let table = self.key(key);
            if let Some(slot) = table.slot_of_record(offset, value) {
                each(key, slot, table.own_offset(slot, offset));
            }
        }
    }

    /// Runs `work` for every key on at most `threads` threads; the results are in order of the key ids.
    pub(crate) fn map_keys<T: Send>(
        &self,
        threads: usize,
        work: impl Fn(KeyId, &KeyIndex) -> T + Sync,
    ) -> Vec<T> {
        let all: Vec<_> = self.keys().collect();
        par::map(all.len(), threads, |at| work(all[at].0, all[at].1))
    }
}
