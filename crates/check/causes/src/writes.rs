//! Causes of records that a leader wrote differently from how they were sent, without a leader change.
//!
//! Batches are written unchanged or not at all, and one producer's batches in the order they were sent. So if a record is
//! missing between others of the same operation, it was dropped from its batch, or the whole batch is missing and the next one
//! should have been rejected. Consumers verify checksums, so a record that arrives changed was changed before its checksum was
//! computed.

use crate::case::CaseToExplain;
use crate::chain::{did, operation, who};
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use crate::reach::Reach;
use crate::records::slots;
use perjury_model::Answer;
use perjury_model::brokers::replicas::LeaderEpoch;
use perjury_model::records::Slot;
use perjury_model::values::KeyId;
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::finding::{Link, Step};
use perjury_rules::case::{Damage, Record};

/// What one operation sent to one topic-partition.
struct Sent<'c, 'h> {
    ctx: &'c Context<'h>,
    key: KeyId,
    name: String,
    /// The completion.
    row: usize,
    /// Each value with the offset that was acknowledged, in the order of sending.
    records: Vec<(Slot, Option<i64>)>,
}

impl<'c, 'h> Sent<'c, 'h> {
    /// By the operation that completed at `row`, if it is ok.
    fn new(ctx: &'c Context<'h>, key: KeyId, row: usize) -> Option<Self> {
        let mut records = Vec::new();
        ctx.index.for_each_write(row, |to, slot, offset| {
            records.extend((to == key).then_some((slot, offset)));
        });
        ctx.is_ok(row).then(|| Sent { ctx, key, name: ctx.key(key), row, records })
    }

    /// The leader that received all of it, if it led throughout and no fault hit it meanwhile.
    fn leader(&self, offset: i64) -> Option<&'c LeaderEpoch> {
        let term = leader(self.ctx, &self.name, offset, self.row)?;
        let from = self.ctx.history.time(self.ctx.invoked(self.row)?)?;
        let to = self.ctx.history.time(self.row)?;
        (term.time <= from && !self.ctx.cluster.faults.disturbed(term.node, from, to))
            .then_some(term)
    }

    fn value(&self, slot: Slot) -> String {
        self.ctx.quoted(self.ctx.index.key(self.key), slot)
    }

    fn link(&self, node: i32, slot: Slot, offset: Option<i64>) -> Link {
        let (value, op) = (self.value(slot), self.ctx.op(self.row));
        let place = offset.map_or_else(String::new, |offset| format!(" at offset {offset}"));
        let text = format!("Broker {node} acknowledged value {value}{place} ({op}).");
        let label = format!("value {value} acknowledged{place}");
        operation(self.ctx, Step::Acknowledged, self.row, Some(node), label, text)
    }

    fn proof(&self, cause: &'static Cause, why: String, chain: Vec<Link>) -> Proof {
        Proof::new(cause, why, self.name.clone(), chain)
    }
}

/// The leader that wrote this offset, if no later leader's log ended below it.
fn leader<'c>(
    ctx: &'c Context<'_>,
    name: &str,
    offset: i64,
    row: usize,
) -> Option<&'c LeaderEpoch> {
    ctx.cluster.logs.of(name)?.lasting_writer_of(offset, ctx.history.time(row)?)
}

/// Proves that a missing record, or the batch that it was in, was never written.
pub(crate) fn left_out(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let key = case.key?;
    let sent = Sent::new(ctx, key, case.promise?)?;
    let value = |(slot, _): &(Slot, _)| ctx.value(ctx.index.key(key), *slot);
    let at = sent
        .records
        .iter()
        .position(|r| Some(&value(r)) == case.value)
        .filter(|_| !case.is_still_stored(ctx))?;
    match sent.records[at] {
        (slot, Some(offset)) => Some(
            out_of_batch(&sent, slot, offset)?.reaching(case.same_record(ctx, Damage::Missing)),
        ),
        (slot, None) => {
            Some(whole_batch(&sent, slot, &sent.records[at + 1..])?.reaching(torn(ctx, sent.row)))
        }
    }
}

/// A transaction that lacks a batch takes effect only in part.
fn torn(ctx: &Context<'_>, row: usize) -> Option<Reach> {
    ctx.transactions()
        .ended_in(row)
        .map(|_| Reach::Transaction { damage: Damage::Missing, writer: row })
}

/// A record that was acknowledged without an offset, or that is missing behind one that was sent with it, whatever follows it.
pub(crate) fn possible_cause(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<PossibleCause> {
    let Record { key, slot } = case.record.filter(|_| !case.is_still_stored(ctx))?;
    let Some(offset) = case.offset else {
        return Some(
            PossibleCause::new(causes::MISSING_BATCH_ACCEPTED).reaching(torn(ctx, case.send?)),
        );
    };
    let table = ctx.index.key(key);
    // A record that a failover lost may have had that offset too.
    let before = slots(ctx, key, offset.checked_sub(1)?, None);
    before
        .into_iter()
        .any(|before| table.writer(before) == table.writer(slot) && table.was_polled(before))
        .then(|| {
            PossibleCause::new(causes::BATCH_WRITTEN_IN_PART)
                .reaching(case.same_record(ctx, Damage::Missing))
        })
}

/// The record is missing between two that were read, of which the first was sent with it.
fn out_of_batch(sent: &Sent<'_, '_>, slot: Slot, offset: i64) -> Option<Proof> {
    let (ctx, table) = (sent.ctx, sent.ctx.index.key(sent.key));
    let read = |offset: i64| {
        let all = slots(ctx, sent.key, offset, None);
        all.into_iter().find_map(|slot| Some((slot, table.first_read(slot)?)))
    };
    let ((before, poll), _) = (read(offset - 1)?, read(offset + 1)?);
    let together = sent.records.contains(&(before, Some(offset - 1)));
    let alone = slots(ctx, sent.key, offset, None) == [slot];
    let node = leader(ctx, &sent.name, offset, sent.row).filter(|_| together && alone)?.node;
    let name = &sent.name;
    let why = format!(
        "Broker {node} wrote only a part of a batch to {name}: offset {offset} was acknowledged but holds nothing, although the offsets \
         on both sides of it were read."
    );
    let done = format!("received offset {} of {name}, but never offset {offset}", offset - 1);
    let read = did(ctx, Step::Read, poll, Some(node), done);
    let chain = vec![sent.link(node, slot, Some(offset)), read];
    Some(sent.proof(causes::BATCH_WRITTEN_IN_PART, why, chain))
}

/// The record was acknowledged without an offset, and what was sent after it is in the log.
fn whole_batch(sent: &Sent<'_, '_>, slot: Slot, behind: &[(Slot, Option<i64>)]) -> Option<Proof> {
    let read =
        |(slot, _): &&(Slot, Option<i64>)| sent.ctx.index.key(sent.key).first_read(*slot).is_some();
    let (next, offset) = behind.iter().filter(read).find_map(|(slot, at)| Some((*slot, (*at)?)))?;
    let node = sent.leader(offset)?.node;
    let why = format!(
        "Broker {node} did not write value {} of {}, but accepted value {} after it: it accepts batches of {} whose predecessor is missing.",
        sent.value(slot),
        who(sent.ctx, sent.row),
        sent.value(next),
        sent.name,
    );
    let chain = vec![sent.link(node, slot, None), sent.link(node, next, Some(offset))];
    Some(sent.proof(causes::MISSING_BATCH_ACCEPTED, why, chain))
}

/// Proves that the leader changed the order of an operation's records, or that of two operations which were in flight together.
pub(crate) fn reordered(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let key = case.key?;
    let (sent, next) = (Sent::new(ctx, key, case.promise?)?, Sent::new(ctx, key, case.breach?)?);
    // Without sequence numbers no leader knows the order in which a client meant its retries.
    ctx.invoked(next.row).filter(|invoked| *invoked < sent.row && ctx.promises.is_idempotent())?;
    let placed = |(slot, at): &(Slot, Option<i64>)| Some((*slot, (*at)?));
    let (first, second) = if sent.row == next.row {
        let mut pairs =
            sent.records.windows(2).filter_map(|two| placed(&two[0]).zip(placed(&two[1])));
        pairs.find(|((_, at), (_, then))| at > then)?
    } else {
        (sent.records.iter().rev().find_map(placed)?, next.records.iter().find_map(placed)?)
    };
    // An acknowledgement with a wrong offset looks the same, so the log has to have both records where their producer was told.
    let is_there = |(slot, offset): (Slot, i64)| match ctx.stored_copies(key, slot) {
        Answer::Shown(copies) => copies.iter().any(|copy| copy.offset == offset),
        Answer::RuledOut if !ctx.is_removing => false,
        Answer::RuledOut | Answer::NotRecorded => {
            crate::records::slots(ctx, key, offset, None).iter().all(|own| *own == slot)
        }
    };
    let node = next.leader(second.1).filter(|_| is_there(first) && is_there(second))?.node;
    if sent.leader(first.1)?.node != node {
        return None;
    }
    let why = format!(
        "Broker {node} wrote value {} to {} before value {}, which {} had sent first: it did not keep the order of one producer's \
         batches.",
        sent.value(second.0),
        sent.name,
        sent.value(first.0),
        who(ctx, sent.row),
    );
    let chain =
        vec![sent.link(node, first.0, Some(first.1)), next.link(node, second.0, Some(second.1))];
    Some(sent.proof(causes::BATCHES_REORDERED, why, chain).reaching(
        [first.1, second.1].map(|offset| Reach::offsets(Damage::Misplaced, offset, offset)),
    ))
}

/// Proves that a record was changed by the leader that wrote it.
pub(crate) fn changed(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let name = case.partition.to_owned();
    let offset = case.offset?;
    let [sent, poll] = case.pair()?;
    let node = leader(ctx, &name, offset, sent).filter(|_| ctx.is_ok(sent))?.node;
    let why = format!(
        "Broker {node} changed the record at offset {offset} of {name} before it computed the checksum that consumers verify."
    );
    let done = format!("wrote the record at offset {offset} of {name}, which was acknowledged");
    let acknowledged = did(ctx, Step::Acknowledged, sent, Some(node), done);
    let done = format!("received other bytes at offset {offset}, under a valid checksum");
    let read = did(ctx, Step::Read, poll, None, done);
    Some(
        Proof::new(causes::RECORD_CHANGED_BY_LEADER, why, name, vec![acknowledged, read])
            .reaching([Reach::offsets(Damage::Exposed, offset, offset)]),
    )
}
