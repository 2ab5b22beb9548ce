//! A case as the provers see it.  Beside what its rule states, it has what the model knows of that.

use crate::chain;
use crate::context::Context;
use crate::reach::Reach;
use perjury_model::brokers::replicas::PartitionLog;
use perjury_model::brokers::stored::StoredRecord;
use perjury_model::rows::LEADER_EPOCH;
use perjury_model::values::{KeyId, Scalar};
use perjury_model::{Answer, Period};
use perjury_report::finding::Link;
use perjury_rules::case::{Damage, Description, Lookup, Particulars, Record};
use perjury_rules::judgement::judged::Judged;
use perjury_rules::rule::Rule;
use perjury_rules::table::RULES;

/// Whether the cases of an anomaly are about records. Cycles and impossible answers are about many operations at once.
pub(crate) fn is_about_records(judged: &Judged<'_>) -> bool {
    RULES.iter().any(|rule| rule.entry.name == judged.name())
}

/// A case whose cause is sought.
pub(crate) struct CaseToExplain<'e> {
    pub(crate) rule: &'e Rule,
    /// Whether its anomaly has violations. Then it is one of them.
    pub(crate) is_violation: bool,
    /// Its topic-partition.
    pub(crate) partition: &'e str,
    /// The id of its topic-partition, if records were sent to that or read from it.
    pub(crate) key: Option<KeyId>,
    pub(crate) offset: Option<i64>,
    pub(crate) value: Option<&'e Scalar>,
    /// The record with that value.
    pub(crate) record: Option<Record>,
    /// The rows of its operations, in the order in which its sentence tells them.
    pub(crate) rows: Vec<usize>,
    /// The operation that was not honoured, such as an acknowledgement, a commit or an assignment.
    pub(crate) promise: Option<usize>,
    /// The operation that shows the damage.
    pub(crate) breach: Option<usize>,
    /// The operation that sent its record.
    pub(crate) send: Option<usize>,
    pub(crate) lookup: Option<Lookup>,
    /// From the invocation of its first operation, or the send of its record, to the end of its last one.
    pub(crate) period: Option<Period>,
    /// The offsets of a duplicate.
    pub(crate) copies: &'e [i64],
    /// Whether it is about an offset with several values, and not about one of them.
    pub(crate) is_about_offset: bool,
    /// Whether a leader epoch went back, and not an offset.
    pub(crate) is_about_epoch: bool,
    /// How many records a poll passed over before the one at the offset.
    pub(crate) skipped: Option<u32>,
    /// The group that starved, or that cannot fetch its offsets.
    pub(crate) group: Option<&'e str>,
    /// For how many nanoseconds it lasted.
    pub(crate) duration: Option<i64>,
    /// Whether a compacted topic returned an older value of the record's key.
    pub(crate) has_older_value: bool,
    pub(crate) is_tombstone: bool,
    /// The topic-partition that the record was sent to, if it was read intact from this one.
    pub(crate) meant_for: Option<&'e str>,
    /// All that its rule states.
    pub(crate) description: &'e Description,
}

impl<'e> CaseToExplain<'e> {
    pub(crate) fn new(
        ctx: &Context<'_>,
        judged: &'e Judged<'_>,
        description: &'e Description,
    ) -> Self {
        let &Description {
            offset, record, promise, breach, send, duration, ref particulars, ..
        } = description;
        let (history, name) = (ctx.history, description.partition.as_deref());
        let rows = Vec::from_iter(
            description.operations.iter().copied().filter(|row| *row < history.len()),
        );
        let key = name.and_then(|name| ctx.key_named(name));
        let slot =
            record.map(|one| one.slot).or_else(|| ctx.index.key(key?).slot_at_offset(offset?));
        let key = record.map(|one| one.key).or(key);
        let sent = key.zip(slot).and_then(|(key, slot)| ctx.index.key(key).sent_at(slot));
        let first = rows.iter().map(|row| ctx.began(*row)).chain(sent).min();
        let last = rows.iter().copied().max().map(|last| last.max(sent.unwrap_or(last)));
        let times =
            first.and_then(|row| history.time(row)).zip(last.and_then(|row| history.time(row)));
        CaseToExplain {
            rule: &judged.rule,
            is_violation: judged.is_violated(),
            partition: name.unwrap_or_default(),
            key,
            offset,
            value: description.value.as_ref(),
            record,
            rows,
            promise,
            breach,
            send,
            lookup: description.lookup(),
            period: times.map(|(from, to)| Period { from, to }),
            copies: description.copies(),
            is_about_offset: matches!(particulars, Particulars::Rivals(_)),
            is_about_epoch: *particulars == Particulars::WentBack(LEADER_EPOCH),
            skipped: match particulars {
                Particulars::Jump { delta, .. } => u32::try_from(delta.saturating_sub(1)).ok(),
                _ => None,
            },
            group: match particulars {
                Particulars::StuckGroup(group) => Some(group),
                _ => None,
            },
            duration,
            has_older_value: description.older_value().is_some(),
            is_tombstone: description.is_tombstone(),
            meant_for: match particulars {
                Particulars::MeantFor(other) => Some(other),
                _ => None,
            },
            description,
        }
    }

    /// The name of its anomaly.
    pub(crate) fn anomaly(&self) -> &'static str {
        self.rule.entry.name
    }

    /// The promise and the breach, if those are two operations and it has no other.
    pub(crate) fn pair(&self) -> Option<[usize; 2]> {
        (self.rows.len() == 2).then_some([self.promise?, self.breach?])
    }

    /// The versions of its topic-partition's log.
    pub(crate) fn log<'c>(&self, ctx: &'c Context<'_>) -> Option<&'c PartitionLog> {
        ctx.cluster.logs.of(self.partition)
    }

    /// The copies of its record in the last version of that log.
    pub(crate) fn stored_copies(&self, ctx: &Context<'_>) -> Answer<Vec<StoredRecord>> {
        self.record.map_or(Answer::NotRecorded, |record| ctx.stored_copies(record.key, record.slot))
    }

    /// Whether the segments show that its record is still at its offset. That refutes every cause by which a log loses a record.
    pub(crate) fn is_still_stored(&self, ctx: &Context<'_>) -> bool {
        let copies = self.stored_copies(ctx).event().unwrap_or_default();
        copies.iter().any(|copy| self.offset.is_none_or(|offset| offset == copy.offset))
    }

    /// The cases that show this damage to its record.
    pub(crate) fn same_record(&self, ctx: &Context<'_>, damage: Damage) -> Option<Reach> {
        let Record { key, slot } = self.record?;
        Some(Reach::record(ctx, damage, key, slot, self.offset?))
    }

    /// Its operations as steps of a chain.
    pub(crate) fn steps(&self, ctx: &Context<'_>) -> Vec<Link> {
        chain::of_operations(ctx, self.description)
    }

    /// Its operations as steps of a chain, each with what it did with the case's record.
    pub(crate) fn steps_with_record(&self, ctx: &Context<'_>) -> Vec<Link> {
        chain::of_case(ctx, self.description)
    }
}
