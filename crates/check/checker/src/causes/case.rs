//! A case as the provers see it. This is the only place where the search for causes reads an example.

use super::chain;
use super::search::Sought;
use crate::details;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::reach::{Damage, Reach};
use crate::finding::Link;
use crate::observations::{FIGURES, LEADER_EPOCH, Op, writes_count};
use crate::report::Example;
use crate::rules::Rule;
use perjury_history::{KeyId, Scalar};
use perjury_model::log::PartitionLog;
use perjury_model::stored::StoredRecord;
use perjury_model::{Answer, Period};

/// A case as its example shows it, with the anomaly that it belongs to.
#[derive(Debug, Clone)]
pub(super) struct SampledCase {
    pub(super) sought: Sought,
    pub(super) example: Example,
}

/// A record in the index.
#[derive(Debug, Clone, Copy)]
pub(super) struct Record {
    pub(super) key: KeyId,
    pub(super) slot: Slot,
}

/// A lookup by time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Lookup {
    /// The row of its answer. The read that refutes it may come later.
    pub(super) row: usize,
    /// The timestamp that it asked for.
    pub(super) asked: Option<i64>,
    /// The timestamp that the broker called the largest, if it asked for that.
    pub(super) largest: Option<i64>,
    /// The offset that it was told.
    pub(super) told: Option<i64>,
}

/// A case whose cause is sought.
pub(super) struct CaseToExplain<'e> {
    pub(super) rule: &'static Rule,
    /// Its topic-partition.
    pub(super) partition: &'e str,
    /// The id of its topic-partition, if records were sent to that or read from it.
    pub(super) key: Option<KeyId>,
    pub(super) offset: Option<i64>,
    pub(super) value: Option<&'e Scalar>,
    /// The record with that value.
    pub(super) record: Option<Record>,
    /// The rows of its operations, in the order in which its sentence tells them.
    pub(super) rows: Vec<usize>,
    /// The operation that the case begins with, such as the acknowledgement, the commit or the assignment that was not honoured.
    pub(super) promise: Option<usize>,
    /// The operation that shows the damage.
    pub(super) breach: Option<usize>,
    /// The first of its operations that sent records.
    pub(super) send: Option<usize>,
    pub(super) lookup: Option<Lookup>,
    /// From the invocation of its first operation, or the send of its record, to the end of its last one.
    pub(super) period: Option<Period>,
    /// The offsets of a duplicate.
    pub(super) copies: Vec<i64>,
    /// Whether it is about an offset with several values, and not about one of them.
    pub(super) is_about_offset: bool,
    /// Whether a leader epoch went back, and not an offset.
    pub(super) is_about_epoch: bool,
    /// How many records a poll passed over before the one at the offset.
    pub(super) skipped: Option<u32>,
    /// The group that starved, or that cannot fetch its offsets.
    pub(super) group: Option<&'e str>,
    /// For how many nanoseconds it lasted.
    pub(super) duration: Option<i64>,
    /// Whether a compacted topic returned an older value of the record's key.
    pub(super) has_older_value: bool,
    pub(super) is_tombstone: bool,
    /// The topic-partition that the record was sent to, if it was read intact from this one.
    pub(super) meant_for: Option<&'e str>,
    /// Only for the wording of its steps.
    example: &'e Example,
}

impl<'e> CaseToExplain<'e> {
    pub(super) fn new(
        ctx: &Context<'_>,
        SampledCase { sought, example }: &'e SampledCase,
    ) -> Option<Self> {
        let (history, rows) = (ctx.history, rows_of(ctx, example));
        let (partition, record) =
            (example.key.as_deref().unwrap_or_default(), record_of(ctx, example));
        let key = example.key.as_deref().and_then(|name| ctx.key_named(name));
        let at_offset = || ctx.index.key(key?).slot_at_offset(example.offset?);
        let slot = record.map(|one| one.slot).or_else(at_offset);
        let sent = key.zip(slot).and_then(|(key, slot)| ctx.index.key(key).sent_at(slot));
        let first = rows.iter().map(|row| ctx.began(*row)).chain(sent).min();
        let last = rows.iter().copied().max().map(|last| last.max(sent.unwrap_or(last)));
        let times =
            first.and_then(|row| history.time(row)).zip(last.and_then(|row| history.time(row)));
        Some(CaseToExplain {
            rule: sought.rule()?,
            partition,
            key,
            offset: example.offset,
            value: example.value.as_ref(),
            record,
            promise: rows.first().copied(),
            breach: rows.last().copied(),
            send: rows.iter().copied().find(|row| writes_count(history.f(*row))),
            lookup: lookup_of(ctx, example),
            rows,
            period: times.map(|(from, to)| Period { from, to }),
            copies: details::offsets(example).collect(),
            is_about_offset: details::values(example).is_some(),
            is_about_epoch: details::figure(example) == Some(FIGURES[LEADER_EPOCH]),
            skipped: details::skipped(example),
            group: details::group(example),
            duration: details::ms(example).map(|ms| ms.saturating_mul(1_000_000)),
            has_older_value: details::older_value(example).is_some(),
            is_tombstone: details::is_tombstone(example),
            meant_for: details::meant_for(example),
            example,
        })
    }

    /// The name of its anomaly.
    pub(super) fn anomaly(&self) -> &'static str {
        self.rule.entry.name
    }

    /// Its two operations, if it has exactly two: the promise and the breach.
    pub(super) fn pair(&self) -> Option<[usize; 2]> {
        self.rows[..].try_into().ok()
    }

    /// The versions of its topic-partition's log.
    pub(super) fn log<'c>(&self, ctx: &'c Context<'_>) -> Option<&'c PartitionLog> {
        ctx.model.logs.of(self.partition)
    }

    /// The copies of its record in the last version of that log.
    pub(super) fn stored_copies(&self, ctx: &Context<'_>) -> Answer<Vec<StoredRecord>> {
        self.record.map_or(Answer::NotRecorded, |record| ctx.stored_copies(record.key, record.slot))
    }

    /// Whether the segments show that its record is still at its offset. That refutes every cause by which a log loses a record.
    pub(super) fn is_still_stored(&self, ctx: &Context<'_>) -> bool {
        let copies = self.stored_copies(ctx).event().unwrap_or_default();
        copies.iter().any(|copy| self.offset.is_none_or(|offset| offset == copy.offset))
    }

    /// The cases that show this damage to its record.
    pub(super) fn same_record(&self, ctx: &Context<'_>, damage: Damage) -> Option<Reach> {
        let Record { key, slot } = self.record?;
        Some(Reach::record(ctx, damage, key, slot, self.offset?))
    }

    /// Its operations as steps of a chain.
    pub(super) fn steps(&self, ctx: &Context<'_>) -> Vec<Link> {
        chain::of_example(ctx, self.example)
    }

    /// Its operations as steps of a chain, each with what it did with the case's record.
    pub(super) fn steps_with_record(&self, ctx: &Context<'_>) -> Vec<Link> {
        chain::of_case(ctx, self.example)
    }
}

fn rows_of(ctx: &Context<'_>, example: &Example) -> Vec<usize> {
    let rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
    rows.filter(|row| *row < ctx.history.len()).collect()
}

pub(super) fn record_of(ctx: &Context<'_>, example: &Example) -> Option<Record> {
    let key = ctx.key_named(example.key.as_deref()?)?;
    let value = ctx.history.value_id(example.value.as_ref()?)?;
    Some(Record { key, slot: ctx.index.key(key).slot_of_record(example.offset, value)? })
}

pub(super) fn lookup_of(ctx: &Context<'_>, example: &Example) -> Option<Lookup> {
    let mut rows = rows_of(ctx, example).into_iter();
    Some(Lookup {
        row: rows.rfind(|row| ctx.history.op(*row) == Op::OffsetsForTimes)?,
        asked: details::asked(example),
        largest: details::largest(example),
        told: details::told(example),
    })
}
