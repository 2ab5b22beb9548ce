//! Records that may legally be gone from a log: superseded records of compacted topics, tombstones, and records that a client asked
//! to delete.
//!
//! On a compacted topic (`compacted` in the header's configuration), sends also carry their record key (`record_key`) and whether
//! they are a tombstone (`tombstone`), or polls show the record keys. If keys are known and the topics' configuration is not, the
//! topics may be compacted too. On a compacted topic, a record whose key nobody saw may supersede any record before it.

use crate::points::{Points, by_name, figure};
use crate::records::{Records, Slot};
use crate::rows::{Deletion, Op, RecordKey};
use perjury_history::{KeyId, Kind, MopRef};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// The axes of a deletion. An end or an offset that is not known counts as the greatest.
const INVOKED: usize = 0;
const ENDED: usize = 1;
const BELOW: usize = 2;

/// One send to a record key of a compacted topic.
#[derive(Debug, Clone, Copy)]
pub struct Keyed {
    /// The value.
    pub slot: Slot,
    /// Its last offset in the log, if anybody saw one.
    pub offset: Option<i64>,
    /// Whether it deletes the key.
    pub tombstone: bool,
    /// The row of the completion, else of the invocation.
    pub row: usize,
    /// Whether it was acknowledged.
    pub acknowledged: bool,
}

/// All sends to one record key that happened or may have.
#[derive(Debug, Default)]
pub struct Register {
    /// By offset; those without one come first.
    pub sends: Vec<Keyed>,
}

/// What may be gone.
#[derive(Debug, Default)]
pub struct Removals {
    /// For compacted topics: the sends by topic-partition and record key.
    pub registers: BTreeMap<(KeyId, String), Register>,
    /// Whether compaction was at work.
    is_compacted: bool,
    /// The topic-partitions that are not compacted although others are.
    whole: FxHashSet<KeyId>,
    superseded: FxHashMap<(KeyId, Slot), bool>,
    /// The highest offset at which a record of unknown key may be.
    unkeyed: FxHashMap<KeyId, i64>,
    deleted: BTreeMap<KeyId, Points<Deletion, 3>>,
}

/// The record keys that polls showed, by topic-partition and value, and by offset where several records have the value.
type Shown = FxHashMap<(KeyId, Slot, Option<i64>), String>;

impl Removals {
    /// Reads what the history says of keys and deletions.
    pub(crate) fn find(ctx: &Records<'_>) -> Self {
        let deleted = by_name(ctx.deletions.iter().filter_map(|one| {
            let ended = one.ended.map_or(i64::MAX, figure);
            let figures = [figure(one.invoked), ended, one.below.unwrap_or(i64::MAX)];
            Some((ctx.key_named(&one.key)?, figures, one.clone()))
        }));
        let mut all = Removals { deleted, ..Removals::default() };
        all.is_compacted = ctx.promises.config.compacted == Some(true);
        if !all.is_compacted && !ctx.may_be_compacted {
            return all;
        }
        let shown = shown(ctx);
        let is_whole = |id: &KeyId| all.is_compacted && !ctx.promises.is_compacted(&ctx.key(*id));
        all.whole = ctx.index.keys().map(|(id, _)| id).filter(is_whole).collect();
        for row in ctx.history.last_rows(Op::writes) {
            all.operation(ctx, row, &shown);
        }
        for ((id, _), register) in &mut all.registers {
            register.sends.sort_by_key(|send| send.offset);
            // The cleaner drops aborted records, so they supersede nothing.
            let lasting = || register.sends.iter().filter(|send| !is_aborted(ctx, send.row));
            let highest = lasting().filter_map(|send| send.offset).max();
            let anywhere = lasting().filter(|send| send.offset.is_none()).count();
            for send in &register.sends {
                let is_aborted = is_aborted(ctx, send.row);
                let others = anywhere - usize::from(send.offset.is_none() && !is_aborted);
                let unkeyed = all.unkeyed.get(id).copied();
                let gone = send.tombstone
                    || (is_aborted && !ctx.index.key(*id).was_sent_again(send.slot))
                    || others > 0
                    || send.offset < highest.max(unkeyed);
                *all.superseded.entry((*id, send.slot)).or_default() |= gone;
            }
        }
        all
    }

    /// Adds the sends of the operation that ends in this row.
    fn operation(&mut self, ctx: &Records<'_>, row: usize, shown: &Shown) {
        let tombstone = ctx.history.sends_tombstone(row);
        // With a list of record keys, the last record for each topic-partition represents all of them, and each record may be gone.
        let (named, list) = match ctx.history.record_key(row) {
            Some(RecordKey::Plain(name) | RecordKey::Encoded(name)) => (Some(name), None),
            Some(RecordKey::Each(names)) => (None, Some(names)),
            None => (None, None),
        };
        let mut last = BTreeMap::new();
        for mop in ctx.history.mops(row) {
            let MopRef::Send { key: id, value, offset, .. } = mop else { continue };
            let slot = ctx
                .index
                .key(id)
                .slot_of_record(offset, value)
                .filter(|_| !self.whole.contains(&id));
            let Some(send) = slot.and_then(|slot| keyed(ctx, (id, slot), (row, offset), tombstone))
            else {
                continue;
            };
            let key = ctx.index.key(id);
            let is_shared = key.was_sent_again(send.slot);
            let at = (id, send.slot, send.offset.filter(|_| is_shared));
            if list.is_some() {
                self.superseded.insert((id, send.slot), true);
                last.insert(id, Keyed { acknowledged: false, ..send });
            } else if let Some(name) = named.clone().or_else(|| shown.get(&at).cloned()) {
                self.registers.entry((id, name)).or_default().sends.push(send);
            } else if self.is_compacted && (is_shared || !key.was_polled(send.slot)) {
                self.superseded.insert((id, send.slot), true);
                let highest = self.unkeyed.entry(id).or_insert(i64::MIN);
                *highest = send.offset.unwrap_or(i64::MAX).max(*highest);
            }
        }
        for (id, send) in last {
            for name in list.iter().flatten() {
                self.registers.entry((id, name.clone())).or_default().sends.push(send);
            }
        }
    }

    /// Whether compaction may have removed the record: it was superseded, or may have been, or it is a tombstone. Of a record
    /// of a compacted topic whose key is not known nobody can say.
    pub fn is_superseded(&self, id: KeyId, slot: Slot) -> bool {
        let is_open = self.is_compacted && !self.whole.contains(&id);
        self.superseded.get(&(id, slot)).copied().unwrap_or(is_open)
    }

    /// Whether a record of unknown key may come after this offset.
    pub(crate) fn has_unkeyed_after(&self, id: KeyId, offset: Option<i64>) -> bool {
        offset < self.unkeyed.get(&id).copied()
    }

    /// Whether somebody had asked, by the row `by`, to delete everything below this offset.
    pub fn is_cut(&self, id: KeyId, offset: i64, by: usize) -> bool {
        self.deleted.get(&id).is_some_and(|deletions| {
            deletions.all().below(INVOKED, by).at_least(BELOW, offset).exists()
        })
    }

    /// The row of the first deletion beyond this offset that succeeded before the row `by`, and whose row is such a one.
    pub fn first_beyond(
        &self,
        id: KeyId,
        offset: i64,
        by: usize,
        is_it: impl Fn(usize) -> bool,
    ) -> Option<usize> {
        let beyond = self.deleted.get(&id)?.all().above(BELOW, offset).below(ENDED, by);
        beyond.least_that(ENDED, |one| one.below.is_some() && one.ended.is_some_and(&is_it))?.ended
    }

    /// The row in which somebody had asked, by the row `by`, to delete the records of a part of the log in which this one may have been.
    /// One without an offset may be anywhere.
    pub fn deletion(
        &self,
        ctx: &Records<'_>,
        id: KeyId,
        (slot, place): (Slot, Option<i64>),
        by: Option<usize>,
    ) -> Option<usize> {
        let deletions = self.deleted.get(&id)?;
        let key = ctx.index.key(id);
        let sent = key.sent_at(slot).filter(|_| !key.was_sent_again(slot));
        // A record that was read before the send of its value is older than the history, and was there when it was read.
        let sent = sent.map(|sent| key.first_read(slot).map_or(sent, |read| read.min(sent)));
        let mut possible = deletions.all().at_least(BELOW, place.unwrap_or(i64::MIN));
        if !ctx.clocks.are_several {
            possible = possible
                .below(INVOKED, by.unwrap_or(usize::MAX))
                .at_least(ENDED, sent.unwrap_or(0));
        }
        let first = possible.least_that(INVOKED, |deletion| {
            let is_ordered = |row: &usize| ctx.clocks.agree(ctx.history, [*row, deletion.invoked]);
            // A record that was sent only afterwards was not there.
            by.filter(is_ordered).is_none_or(|by| deletion.invoked < by)
                && (deletion.ended.is_none() || sent.filter(is_ordered) < deletion.ended)
                && place.zip(deletion.below).is_none_or(|(place, below)| place < below)
        })?;
        Some(first.ended.unwrap_or(first.invoked))
    }
}

/// Whether the operation that ends in this row is a transaction that certainly did not commit.
pub fn is_aborted(ctx: &Records<'_>, row: usize) -> bool {
    ctx.history.kind(row) == Kind::Fail
        && ctx.promises.atomic(ctx.history.op(row))
        && !ctx.promises.leaves_commit_open(ctx.history, row)
}

/// The record keys that polls showed.
fn shown(ctx: &Records<'_>) -> Shown {
    let mut all = FxHashMap::default();
    ctx.for_each_meta(|id, offset, value, meta| {
        let key = ctx.index.key(id);
        if let (Some(slot), Some(name)) = (key.slot_of_record(offset, value), &meta.key) {
            all.entry((id, slot, offset.filter(|_| key.was_sent_again(slot))))
                .or_insert_with(|| name.clone());
        }
    });
    all
}

/// What is known of a send, from the last row of its operation and the offset there; nothing if it certainly failed.
fn keyed(
    ctx: &Records<'_>,
    (id, slot): (KeyId, Slot),
    (row, own): (usize, Option<i64>),
    tombstone: bool,
) -> Option<Keyed> {
    let key = ctx.index.key(id);
    // The same value may be sent with several record keys, as tombstones are.
    let (row, offset) = if key.was_sent_again(slot) {
        (row, own.filter(|at| key.slot_at_offset(*at) == Some(slot)))
    } else {
        let last = key.first_and_last(slot).map(|(_, last)| key.offset_at(last));
        (key.writer(slot).or_else(|| key.open_writer(slot))?, last)
    };
    let kind = ctx.history.kind(row);
    let is_open = ctx.promises.leaves_open(ctx.history, row);
    let tombstone = tombstone || key.is_tombstone(slot);
    let send = Keyed { slot, offset, tombstone, row, acknowledged: kind == Kind::Ok };
    (kind != Kind::Fail || offset.is_some() || is_open).then_some(send)
}
