//! Leader responses that omit data the leader has, or claim more than it did.

use crate::case::CaseToExplain;
use crate::chain::{self, did};
use crate::context::Context;
use crate::loss::{self, Placed};
use crate::proof::{PossibleCause, Proof};
use crate::records::slots;
use perjury_model::brokers::replicas::LeaderEpoch;
use perjury_model::cold::Gather;
use perjury_model::consumers::ownership::Assignment;
use perjury_model::rows::Op;
use perjury_report::catalogue::causes;
use perjury_report::finding::Step;
use perjury_report::words::duration;
use perjury_rules::case::{Lookup, Observations, Record};
use std::collections::BTreeSet;

/// The leader of the topic-partition between two rows, if it was one node and no fault hit it.
fn leader<'c>(
    ctx: &'c Context<'_>,
    name: &str,
    (from, to): (usize, usize),
) -> Option<&'c LeaderEpoch> {
    let (from, to) = (ctx.history.time(from)?, ctx.history.time(to)?);
    let term = ctx.cluster.logs.of(name)?.leader_at(to)?;
    (term.time <= from && !ctx.cluster.faults.disturbed(term.node, from, to)).then_some(term)
}

/// Proves that an answer was about a part of the log that was lost before something else was seen there. The cause is that of the loss.
pub(crate) fn before_loss(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (name, offset) = (case.partition, case.offset?);
    let (key, replicas) = (ctx.key_named(name)?, ctx.cluster.logs.of(name)?);
    let [asked, refuted] = case.pair()?;
    let next =
        replicas.first_without(offset, ctx.history.time(asked)?, ctx.history.time(refuted)?)?;
    if !matches!(ctx.history.op(asked), Op::ListOffsets | Op::OffsetsForTimes)
        || case.is_about_epoch
        || !replicas.has_truncated(offset, asked..refuted)
    {
        return None;
    }
    let first = next.start?;
    let seen = Observations::collect(ctx, [(key, first)]);
    let was_before = |slot: &_| {
        seen.get(key, first, *slot).row().and_then(|row| ctx.history.time(row)) < Some(next.time)
    };
    slots(ctx, key, first, None)
        .into_iter()
        .filter(was_before)
        .find_map(|slot| loss::prove(ctx, &seen, Placed { key, offset: first, slot }))
}

/// Proves that a leader knew the largest timestamp, and named a later record of the same send for it.
pub(crate) fn of_largest(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let Lookup { row, largest, told, .. } = case.lookup?;
    let (name, key, ts, told) = (case.partition.to_owned(), case.key?, largest?, told?);
    let table = ctx.index.key(key);
    // After a loss, an offset has had several.
    let writers = |offset: i64| {
        slots(ctx, key, offset, None).into_iter().filter_map(|slot| table.writer(slot))
    };
    let (sends, mut right) = (Vec::from_iter(writers(told)), None);
    ctx.for_each_meta(|id, offset, _, meta| {
        if id == key && meta.ts == Some(ts) {
            right = right
                .or(offset
                    .filter(|at| *at < told && writers(*at).any(|sent| sends.contains(&sent))));
        }
    });
    let (right, node) =
        (right?, ctx.cluster.logs.of(&name)?.leader_at(ctx.history.time(row)?)?.node);
    let why = format!(
        "The largest timestamp of {name} was at offset {right}. Broker {node} returned it with offset {told}, which is a later record of the same send."
    );
    let mut chain = case.steps_with_record(ctx);
    chain.retain(|link| link.op != Some(row as u64));
    let done =
        format!("asked for the record with the largest timestamp, and was told offset {told}");
    chain.push(did(ctx, Step::Read, row, Some(node), done));
    Some(Proof::new(causes::LARGEST_TIMESTAMP_MISPLACED, why, name, chain))
}

/// Proves that a lookup by time skipped the case's record.
pub(crate) fn by_time(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (name, offset) = (case.partition.to_owned(), case.offset?);
    let Lookup { row, asked, told: reply, .. } = case.lookup?;
    let invoked = ctx.invoked(row)?;
    let (term, log) = (leader(ctx, &name, (invoked, row))?, case.log(ctx)?);
    // The leader must have had the record. An answer without any record may also mean that it was not committed yet, or that a new
    // leader does not know yet how far its predecessor had committed.
    let sent = case.period?.from;
    log.kept_between(offset, sent, ctx.history.time(row)?).then_some(())?;
    let was_read = |record: Record| {
        ctx.index.key(record.key).first_read(record.slot).is_some_and(|read| read < invoked)
    };
    let was_visible =
        || log.last_writer_of(offset) == Some(term) && case.record.is_some_and(was_read);
    if !reply.map_or_else(was_visible, |reply| reply > offset) {
        return None;
    }
    let node = term.node;
    let answer = reply.map_or_else(|| "no record".to_owned(), |reply| format!("offset {reply}"));
    let asked = asked?;
    let why = format!(
        "Broker {node} was asked for the first record of {name} at or after timestamp {asked} and returned {answer}: its lookup by time skipped offset \
                       {offset}."
    );
    let done =
        format!("asked for the first record at or after timestamp {asked}, and was told {answer}");
    let mut chain = case.steps_with_record(ctx);
    chain.retain(|link| link.op != Some(row as u64));
    chain.push(did(ctx, Step::Read, row, Some(node), done));
    Some(Proof::new(causes::TIME_SEARCH_PASSES_OVER, why, name, chain))
}

/// Proves that a leader returned nothing to a group's consumers although it had a record. A single consumer may simply not
/// have fetched.
pub(crate) fn nothing(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (name, offset) = (case.partition.to_owned(), case.offset?);
    let (sent, poll) = (case.send?, case.breach?);
    let node = leader(ctx, &name, (sent, poll))?.node;
    let group = case.group?;
    let own = |a: &&Assignment| a.group == group && a.key == name && a.row < poll;
    let given = ctx.observed().ownership.assignments().iter().filter(own);
    let before = given.clone().rfind(|a| a.row < sent);
    let members: BTreeSet<&str> =
        given.filter(|a| a.row > sent).chain(before).map(|a| a.member.as_str()).gather();
    if members.len() < 2 {
        return None;
    }
    let why = format!(
        "Broker {node} had offset {offset} of {name} but told {} members of group {group} in turn that there was nothing new: they polled \
         for {}.",
        members.len(),
        duration(case.duration?),
    );
    Some(Proof::new(causes::NEW_RECORDS_WITHHELD, why, name, case.steps(ctx)))
}

/// The same of a single consumer: one leader had the record for as long as the consumer waited.
pub(crate) fn possibly_withheld(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<PossibleCause> {
    let sent = ctx.history.time(case.send?)?;
    let until = sent.saturating_add(case.duration?);
    let replicas = ctx.cluster.logs.of(case.partition)?;
    (replicas.leader_at(sent)? == replicas.leader_at(until)?)
        .then(|| PossibleCause::new(causes::NEW_RECORDS_WITHHELD))
}

/// Proves that a leader acknowledged a deletion, and moved the beginning of its log only as far as the case's record.
pub(crate) fn not_deleted(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (name, offset) = (case.partition.to_owned(), case.offset?);
    let deletion = case.promise?;
    let asked = ctx.invoked(deletion)?;
    let (replicas, asked_at) = (ctx.cluster.logs.of(&name)?, ctx.history.time(asked)?);
    // The leader's own log line is the proof, so a fault on that broker does not matter unless it led to an election.
    let ended_at = ctx.history.time(deletion)?;
    let node = replicas
        .leader_at(asked_at)
        .filter(|term| replicas.leader_at(ended_at) == Some(term))?
        .node;
    let moved = replicas.start_moved_to(node, offset, asked_at)?;
    let own = ctx.deletions.iter().find(|d| d.ended == Some(deletion) && d.key == name);
    let asked = match own.and_then(|deletion| deletion.below) {
        Some(below) => format!("the records of {name} below offset {below}"),
        None => format!("all records of {name}"),
    };
    let why = format!(
        "Broker {node} acknowledged the deletion of {asked}, but advanced the log start offset only to {offset}."
    );
    let mut chain = case.steps(ctx);
    chain.extend(chain::cut(ctx, &name, moved));
    Some(Proof::new(causes::BEGINNING_KEPT, why, name, chain))
}
