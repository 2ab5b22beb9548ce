//! What the reads of a log show of one record.

use super::layer::Losses;
use super::losses::bound;
use crate::logs::ends;
use crate::logs::sightings::Sightings;
use crate::logs::starts::{Beginning, shortened};
use crate::records::{KeyIndex, Slot};
use crate::retention::Retention;
use crate::rows::FinalRead;
use perjury_history::{Acks, KeyId, Kind};
use rustc_hash::FxHashMap;
use std::cell::OnceCell;

/// What became of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Present,
    Lost(Proof),
    Removed,
    Undetermined,
}

/// What shows that a record is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// Reads, by this row if it is known: `lost-write`, `lost-tail` or `truncated-log`.
    Reads(Option<usize>),
    /// No later record has its key: `lost-last-value`.
    LastValue,
    /// The start of the log: `lost-head`.
    Start(Beginning),
    /// Another record at its offset: `inconsistent-offsets`.
    Replaced,
    /// Only the final read: `lost-tail`.
    FinalRead,
    /// Its topic is gone: `lost-topic`.
    Topic,
    /// The start of the log, and this retention, which was shortened during a watch. That breaks no promise.
    Shortened(Retention),
}

/// One acknowledged send.
#[derive(Debug, Clone, Copy)]
pub(super) struct Record {
    pub(super) slot: Slot,
    /// The lowest offset at which it is known.
    pub(super) offset: Option<i64>,
    /// The row of the acknowledgement.
    pub(super) writer: usize,
    /// Whether other sends have its value, so that only its offset identifies it.
    pub(super) is_shared: bool,
}

/// The proofs of losses by value, and by offset too where they hold for one record with that value.
pub(super) type Proved = FxHashMap<(KeyId, Slot, Option<i64>), Proof>;

/// What is known of the log of one topic-partition.
pub(super) struct Log<'a> {
    pub(super) ctx: &'a Losses<'a>,
    pub(super) id: KeyId,
    pub(super) key: &'a KeyIndex,
    pub(super) name: String,
    pub(super) read: Option<&'a FinalRead>,
    pub(super) seen: &'a Sightings,
    pub(super) proved: &'a Proved,
    /// The starts of the log, ascending.
    pub(super) starts: Vec<Beginning>,
    /// The highest offset that anybody read.
    pub(super) furthest: OnceCell<Option<i64>>,
    /// Whether a client asked to delete the topic, and no final read shows that it is still there.
    pub(super) is_topic_deleted: bool,
    /// See [`Log::is_settled`].
    pub(super) is_settled: [OnceCell<bool>; 2],
    /// Whether an execution of Kafka gives its answers, and so keeps every promise.
    pub(super) is_explained: bool,
}

impl Log<'_> {
    /// Whether the last look at the log found this record, whose value identifies it.
    pub(super) fn is_there(&self, record: Record) -> bool {
        match self.read {
            Some(_) => self.seen.returned(record.slot),
            None if self.seen.is_ambiguous(record.slot) => {
                self.key.was_polled(record.slot) && !self.copies(record.slot).is_empty()
            }
            None => self.key.was_polled(record.slot),
        }
    }

    /// The offsets at which the last look found an ambiguous value, ascending. Without a final read, an acknowledgement counts
    /// as a look if the value was read elsewhere.
    pub(super) fn copies(&self, slot: Slot) -> Vec<i64> {
        let offsets = self.key.places(slot).into_iter().map(|at| self.key.offset_at(at));
        let is_there = |offset: &i64| match (self.read, self.seen.at(slot, *offset)) {
            (Some(read), seen) => seen.is_some_and(|seen| seen.invoked > read.begin),
            (None, Some(seen)) => !self.is_replaced(slot, *offset, seen.row),
            (None, None) => {
                let writer = self.key.writer(slot).filter(|_| !self.key.was_sent_again(slot));
                writer.is_some_and(|writer| !self.is_replaced(slot, *offset, writer))
            }
        };
        offsets.filter(|offset| !self.key.is_older(*offset)).filter(is_there).collect()
    }

    /// Whether an operation that began after the row `since` found or wrote another value at this offset.
    fn is_replaced(&self, slot: Slot, offset: i64, since: usize) -> bool {
        let ctx = self.ctx;
        let is_durable = |slot| {
            let acks = self.key.writer_at(slot, offset).and_then(|writer| ctx.acks(writer));
            acks.or(ctx.promises.config.acks).is_none_or(|acks| acks == Acks::All)
        };
        // The newest come last, and usually the first of them decides.
        let others = self.key.rivals_at(self.key.index_from(offset)).iter().rev();
        others.map(|other| Slot(*other)).filter(|other| *other != slot).any(|other| {
            // A former leader may acknowledge on its own an offset that is committed elsewhere.
            let displaces = is_durable(other) || !(is_durable(slot) || self.key.was_polled(slot));
            let sent =
                self.key.sent_at(other).filter(|_| displaces && !self.key.was_sent_again(other));
            sent.max(self.seen.at(other, offset).map(|seen| seen.invoked)) > Some(since)
        })
    }

    pub(super) fn fate(&self, record: Record, is_there: bool) -> Fate {
        if is_there && self.read.is_some() {
            return Fate::Present;
        }
        if let Some(topic) = &self.ctx.around.watched.lost_topic {
            let is_later =
                |read: &FinalRead| read.completed && read.begin > record.writer.max(topic.row);
            return if self.read.is_some_and(is_later) {
                Fate::Lost(Proof::Topic)
            } else {
                Fate::Undetermined
            };
        }
        self.proved_fate(record).unwrap_or_else(|| match self.read {
            Some(read) => self.by_final_read(record, read),
            None if is_there => Fate::Present,
            None => self.by_last_look(record),
        })
    }

    /// The fate that follows from reads past the record, from a deletion, or from the start of the log.
    fn proved_fate(&self, record: Record) -> Option<Fate> {
        let (ctx, id, Record { slot, offset, writer, is_shared }) = (self.ctx, self.id, record);
        if let Some(proof) =
            self.proved.get(&(id, slot, offset)).or_else(|| self.proved.get(&(id, slot, None)))
        {
            return Some(Fate::Lost(*proof));
        }
        let is_deleted = |by: Option<usize>| match offset.filter(|_| is_shared) {
            Some(at) => ctx.removals().is_cut(id, at.saturating_add(1), by.unwrap_or(usize::MAX)),
            None => ctx.removals().deletion(ctx, id, (slot, offset), by).is_some(),
        };
        let start = offset.and_then(|offset| {
            let beyond =
                &self.starts[self.starts.partition_point(|start| start.offset <= offset)..];
            beyond.get(beyond.partition_point(|start| start.row < writer))
        });
        let Some(start) = start else {
            let is_removed = is_deleted(None) && !self.stayed_below(offset.unwrap_or(0));
            return (self.is_topic_deleted || is_removed).then_some(Fate::Removed);
        };
        let by = Some(start.row);
        if is_deleted(by) {
            return Some(Fate::Removed);
        }
        Some(match ctx.beginnings().explain(ctx, id, (slot, offset), by) {
            Some(excuse) if excuse.need.is_some() => Fate::Undetermined,
            Some(_) => shortened(ctx, id, slot, start.row)
                .map_or(Fate::Removed, |to| Fate::Lost(Proof::Shortened(to))),
            None => self.compacted(slot).unwrap_or(Fate::Lost(Proof::Start(*start))),
        })
    }

    /// Whether the log start offset was at most this one when the final read began and after it had ended. A deletion moves that
    /// offset, so none has reached the record here, whatever clients requested. A follower has a start offset of its own.
    fn stayed_below(&self, offset: i64) -> bool {
        let reported = self.read.and_then(|read| read.beginnings.get(&self.name));
        reported.is_some_and(|start| *start <= offset)
            && self.seen.span().is_some_and(|(lowest, _)| lowest <= offset)
            && !self.ctx.promises.reads_from_followers()
    }

    /// The fate of a record that the final read did not return.
    fn by_final_read(&self, record: Record, read: &FinalRead) -> Fate {
        if record.writer > read.begin || !self.was_sought(record, read) {
            return Fate::Undetermined;
        }
        self.compacted(record.slot).unwrap_or_else(|| {
            if self.is_overwritten(record) {
                Fate::Lost(Proof::Replaced)
            } else if self.may_be_overtaken(record, read) {
                Fate::Undetermined
            } else {
                Fate::Lost(Proof::FinalRead)
            }
        })
    }

    /// Whether the final read went through the part of the log where the record would be.
    fn was_sought(&self, record: Record, read: &FinalRead) -> bool {
        let (promises, name) = (self.ctx.promises, &self.name);
        let reached = read.reached.get(name).filter(|_| self.seen.began_at_start());
        let is_whole = || {
            reached.zip(read.targets.get(name)).is_some_and(|(at, target)| at >= target)
                && self.is_settled(self.ctx.lasts(record.writer))
                && (!self.ctx.lasts(record.writer)
                    || (read.completed && ends::reaches_target(self.ctx, self.id)))
        };
        // `losses` has the tails whose values identify them.
        let Some(offset) = record.offset.filter(|offset| {
            !record.is_shared || reached.is_none_or(|at| offset < at) || self.seen.came_by(*offset)
        }) else {
            return is_whole()
                && self.ctx.clocks.agree(self.ctx.history, [record.writer, read.begin]);
        };
        // A run's recorder reports the target as reached when nothing more arrives. Past the last record that it received, that says nothing,
        // unless compaction empties the end of the log.
        let is_believed = || {
            self.seen.span().is_some_and(|(_, highest)| offset <= highest)
                || reached < read.targets.get(name)
                || promises.is_compacted(name)
                || (read.completed && ends::reaches_target(self.ctx, self.id))
        };
        self.seen.came_by(offset) || (reached.is_some_and(|at| offset < *at) && is_believed())
    }

    /// Whether no transaction can have been open and have hidden the end of the log from the final read. Before a cluster
    /// is accused, one that was aborted counts too: its marker may be late.
    fn is_settled(&self, is_accused: bool) -> bool {
        let (ctx, key) = (self.ctx, self.key);
        let may_be_open = |row: usize| {
            ctx.promises.atomic(ctx.history.op(row))
                && (is_accused || ctx.history.kind(row) != Kind::Fail)
        };
        let unread =
            key.slots().filter(|slot| !self.seen.returned(*slot) || key.was_sent_again(*slot));
        let mut writers = unread.filter_map(|slot| key.writer(slot).or(key.open_writer(slot)));
        !ctx.hides_uncommitted(key)
            || *self.is_settled[usize::from(is_accused)].get_or_init(|| !writers.any(may_be_open))
    }

    /// Whether the start of the log may have overtaken the final read, which then missed the record or was reset past it.
    fn may_be_overtaken(&self, record: Record, read: &FinalRead) -> bool {
        let ctx = self.ctx;
        let place = (record.slot, record.offset);
        let may_have_expired =
            || ctx.beginnings().explain(ctx, self.id, place, Some(read.end)).is_some();
        let Some(&start) = read.beginnings.get(&self.name) else { return may_have_expired() };
        match record.offset {
            _ if start == 0 => false,
            Some(offset) if start <= offset => {
                let is_steady = |(lowest, _): (i64, i64)| (start..=offset).contains(&lowest);
                ctx.may_be_moved() && !self.seen.span().is_some_and(is_steady)
            }
            _ => may_have_expired(),
        }
    }

    /// Whether another record took this one's offset after it was last seen there.
    fn is_overwritten(&self, Record { slot, offset, writer, .. }: Record) -> bool {
        offset.filter(|_| self.seen.is_ambiguous(slot)).is_some_and(|offset| {
            let since = self.seen.at(slot, offset).map_or(0, |seen| seen.row).max(writer);
            self.is_replaced(slot, offset, since)
        })
    }

    /// The fate of a record that was not there at the last look, in a history without a final read.
    fn by_last_look(&self, record: Record) -> Fate {
        let Some(offset) = record.offset else { return Fate::Undetermined };
        if self.is_overwritten(record) {
            return Fate::Lost(Proof::Replaced);
        }
        let furthest = || bound(self.key).map(|(place, _)| self.key.offset_at(place));
        let is_passed = Some(offset) < *self.furthest.get_or_init(furthest);
        self.compacted(record.slot).filter(|_| is_passed).unwrap_or(Fate::Undetermined)
    }

    /// The fate of an absent record, if compaction may have removed it.
    fn compacted(&self, slot: Slot) -> Option<Fate> {
        let fate = if self.ctx.may_be_compacted { Fate::Undetermined } else { Fate::Removed };
        self.ctx.removals().is_superseded(self.id, slot).then_some(fate)
    }
}
