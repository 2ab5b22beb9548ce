//! Causes of transactions that showed more or fewer records than they committed.
//!
//! A replaced producer that still writes was not fenced. A last stable offset that does not advance lacks a marker. Records read
//! before their transaction ended show a last stable offset that is too high. A coordinator that rejects a client's current
//! transaction as ended has applied a late request to it. If it rejected none, the markers of one transaction differed between
//! partitions, or consumers were not informed of aborts. A missing marker looks like either, since the producer's next marker takes
//! its place. So the next transaction must have ended the same way as this one, or most aborted records must have been read.

use super::Proof;
use super::chain::{self, did};
use crate::details;
use crate::facts::Context;
use crate::finding::{Link, Step};
use crate::names;
use crate::names::cause;
use crate::observations::{Committed, Fault, Init, Op, asked_offsets, says_transaction_ended};
use crate::report::Example;
use perjury_history::{Kind, Process};

const LATE_END: &str = "The coordinator ended transactions that their producers had not ended: a late request to end one transaction was \
                        applied to the next.";

/// Proves why the example shows more or less of a transaction than was committed.
pub(super) fn prove(
    ctx: &Context<'_>,
    violations: &[String],
    name: &str,
    example: &Example,
) -> Option<Proof> {
    let violated = |name: &str| super::violated(violations, name);
    let key = example.key.clone()?;
    let node = ctx.around.nodes.of(&key).and_then(|r| {
        let time = ctx.history.time(usize::try_from(*example.ops.first()?).ok()?)?;
        Some(r.terms.iter().rev().find(|t| t.time <= time)?.node)
    });
    let leader = node.map_or_else(|| "A leader".to_owned(), |node| format!("Broker {node}"));
    let mut chain = chain::of_case(ctx, example);
    if name == names::TORN_TRANSACTION {
        chain.extend(passed(ctx, example));
    }
    let served = || {
        let why = format!(
            "{leader} did not tell read_committed consumers of {key} which transactions had been aborted."
        );
        (cause::ABORTED_RECORDS_SERVED, why)
    };
    // Where aborted records are served for good, a read proves neither a commit nor an open transaction.
    let is_of_reads = matches!(name, names::G1A | names::EARLY_READ)
        && violated(names::G1A)
        && !violated(names::TORN_TRANSACTION);
    let delivered = late_end(ctx, example);
    let (cause, why) = if is_of_reads && ctx.around.final_read.is_some() && are_served(ctx, &key)? {
        served()
    } else if violated(names::ZOMBIE_WRITE) {
        let why = "A producer kept writing after another one had taken over its transactional id: it was not fenced.";
        (cause::OLD_PRODUCER_ACCEPTED, why.to_owned())
    } else if violated(names::HANGING_TRANSACTION)
        && (name == names::HANGING_TRANSACTION || delivered.is_none())
    {
        let why = format!(
            "A transaction ended, but {key} never got its marker: there it stays open, and holds back read_committed consumers, until \
             another transaction of its producer ends."
        );
        (cause::MARKER_MISSING, why)
    } else if delivered.is_some() || refused(ctx).is_some() {
        let done = "was refused, because its transaction had already been ended".to_owned();
        chain.extend(
            delivered.or_else(|| Some(did(ctx, Step::Acknowledged, refused(ctx)?, None, done))),
        );
        (cause::LATE_END_OF_TRANSACTION, LATE_END.to_owned())
    } else if violated(names::EARLY_READ) || violated(names::PRECOMMITTED_READ) {
        let why = format!(
            "{leader} gave read_committed consumers records of {key} while their transactions were open."
        );
        (cause::OPEN_TRANSACTION_SERVED, why)
    } else if name == names::TORN_TRANSACTION && was_aborted_there(ctx, example)? {
        let why = format!(
            "A transaction was committed on some partitions but aborted on {key}: consumers received only a part of it."
        );
        (cause::MARKERS_DIFFER, why)
    } else if is_of_reads && are_served(ctx, &key)? {
        served()
    } else {
        return None;
    };
    Some(Proof::new(cause, why, key, chain))
}

/// The delivery of a delayed EndTxn while a transaction of the example was open.
fn late_end(ctx: &Context<'_>, example: &Example) -> Option<Link> {
    let mut rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
    delivery(ctx, rows.find_map(|row| late_end_of(ctx, row))?, "EndTxn")
}

fn late_end_of<'c>(ctx: &'c Context<'_>, row: usize) -> Option<&'c Fault> {
    let invoked = ctx.invoked(row).filter(|_| ctx.history.op(row) == Op::Txn)?;
    let late =
        ctx.around.faults.iter().filter(|fault| {
            fault.healed_in > Some(invoked) && fault.delayed(ctx.history, "EndTxn")
        });
    let first = late.min_by_key(|fault| fault.released_in)?;
    (first.released_in < Some(open_until(ctx, row))).then_some(first)
}

/// All who took the transactional id of the operation in this row.
fn inits<'c>(ctx: &'c Context<'_>, row: usize) -> &'c [Init] {
    let id = ctx.history.settings(row).transactional_id;
    id.and_then(|id| ctx.observed().inits.get(id)).map_or(&[], Vec::as_slice)
}

/// The row until which a transaction may have been open. If its producer gave up on it, that is when the next one took over.
fn open_until(ctx: &Context<'_>, row: usize) -> usize {
    let Some(next) =
        inits(ctx, row).iter().find(|init| init.invoked > row).filter(|_| !ctx.is_ok(row))
    else {
        return row;
    };
    let goes_on = |later| {
        ctx.history.op(later) == Op::Txn && ctx.history.process(later) == ctx.history.process(row)
    };
    if (row + 1..next.invoked).any(goes_on) { row } else { next.row }
}

fn delivery(ctx: &Context<'_>, fault: &Fault, api: &str) -> Option<Link> {
    let text =
        format!("{api} requests that had been delayed in the network reached their brokers.");
    Some(chain::operation(
        ctx,
        Step::Fault,
        fault.released_in?,
        None,
        format!("late {api} arrives"),
        text,
    ))
}

/// Proves that a group's offsets are held by a commit that arrived after the group's last transaction.
pub(super) fn late_offsets(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    const API: &str = "TxnOffsetCommit";
    let (group, key) = (details::group(example)?, example.key.clone()?);
    let commits = ctx.observed().commits.get(&(group.to_owned(), key.clone()))?;
    let ended = commits.iter().filter_map(|commit| ctx.history.pair(commit.invoked)).max()?;
    let mut late = ctx.around.faults.iter().filter(|fault| fault.delayed(ctx.history, API));
    let fault = late.find(|fault| fault.row < ended && Some(ended) < fault.released_in)?;
    let mut chain = chain::of_example(ctx, example);
    let done =
        format!("ended the last transaction that commits an offset of {key} for group {group}");
    chain.extend([did(ctx, Step::Acknowledged, ended, None, done), delivery(ctx, fault, API)?]);
    let why = format!(
        "The coordinator of group {group} accepted a {API} that arrived after its transaction had ended. No marker follows it, so \
         read_committed consumers of the group cannot start."
    );
    Some(Proof::new(cause::LATE_OFFSET_COMMIT, why, key, chain))
}

/// Proves that a transaction hangs on records that arrived after its abort: it begins beyond all that had been acknowledged by then.
pub(super) fn late_write(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    const API: &str = "Produce";
    let (name, offset) = (example.key.as_deref()?, example.offset?);
    let key = ctx.key_named(name)?;
    let wrote = |row: usize, is_wanted: &dyn Fn(Option<i64>) -> bool| {
        let mut any = false;
        ctx.index.for_each_write(row, |to, _, at| any |= to == key && is_wanted(at));
        any
    };
    let rows = || ctx.index.data_completions();
    if rows().any(|row| wrote(row, &|at| at == Some(offset))) {
        return None;
    }
    let passed = rows().find(|row| wrote(*row, &|at| at > Some(offset))).unwrap_or(usize::MAX);
    let fault = ctx.around.faults.iter().rfind(|fault| {
        fault.delayed(ctx.history, API) && fault.released_in.is_some_and(|row| row < passed)
    })?;
    let held = fault.row..fault.released_in?;
    let is_aborted = |row: &usize| {
        held.contains(row)
            && (ctx.history.op(*row), ctx.history.kind(*row)) == (Op::Txn, Kind::Fail)
            && wrote(*row, &|at| at.is_none())
    };
    let done = format!("aborted a transaction whose write to {name} had got no answer");
    let aborted = did(ctx, Step::Acknowledged, rows().filter(is_aborted).last()?, None, done);
    let mut chain = chain::of_example(ctx, example);
    chain.extend([aborted, delivery(ctx, fault, API)?]);
    let why = format!(
        "The leader of {name} accepted a {API} request that arrived after its transaction had been aborted. No marker follows it, so \
         read_committed consumers cannot read past it."
    );
    Some(Proof::new(cause::LATE_WRITE_ACCEPTED, why, name.to_owned(), chain))
}

/// The consumer that read past the example's record.
fn passed(ctx: &Context<'_>, example: &Example) -> Option<Link> {
    let (name, offset) = (example.key.as_deref()?, example.offset?);
    let (row, next) = super::read_after(ctx, ctx.key_named(name)?, offset)?;
    let done = format!("read on to offset {next} of {name}, and never received offset {offset}");
    Some(did(ctx, Step::Read, row, None, done))
}

/// Whether only a marker of its own can hide the example's record: no leader lacked it, and the next transaction of its producer in
/// that topic-partition was committed and read, or there was none.
fn was_aborted_there(ctx: &Context<'_>, example: &Example) -> Option<bool> {
    let name = example.key.as_deref()?;
    let (key, torn) = (ctx.key_named(name)?, usize::try_from(*example.ops.first()?).ok()?);
    let written = |row: usize| {
        let mut first = None;
        ctx.index.for_each_write(row, |to, slot, offset| {
            first = first.or((to == key).then_some((slot, offset)));
        });
        first
    };
    let (replicas, offset) = (ctx.around.nodes.of(name)?, written(torn)?.1?);
    let began = ctx.history.time(ctx.invoked(torn)?)?;
    let is_kept = replicas.term_of(offset, began) == replicas.term_of(offset, i64::MAX);
    let own = |row: &usize| *row > torn && ctx.history.process(*row) == ctx.history.process(torn);
    let mut later = ctx.index.data_completions().filter(own);
    let Some((next, (slot, _))) = later.find_map(|row| Some((row, written(row)?))) else {
        // The producer of a process that ended continues in another one.
        let has_ended = |row: usize| own(&row) && ctx.history.kind(row) == Kind::Info;
        return Some(is_kept && !(torn..ctx.history.len()).any(has_ended));
    };
    Some(is_kept && ctx.is_ok(next) && ctx.index.key(key).first_read(slot).is_some())
}

/// Whether consumers received most of the aborted records in a topic-partition.
fn are_served(ctx: &Context<'_>, name: &str) -> Option<bool> {
    let key = ctx.key_named(name)?;
    // What is served only while its transaction is open does not reach the final read.
    let is_served = |slot| match ctx.around.final_read {
        Some(_) => ctx.sightings(key).returned(slot),
        None => ctx.index.key(key).was_polled(slot),
    };
    let (mut served, mut hidden) = (0u64, 0u64);
    // A late request may have committed the others.
    let is_aborted =
        |row: &usize| ctx.history.kind(*row) == Kind::Fail && late_end_of(ctx, *row).is_none();
    for row in ctx.index.data_completions().filter(is_aborted) {
        ctx.index.for_each_write(row, |to, slot, offset| {
            if to == key && is_served(slot) {
                served += 1;
            } else if to == key && offset.is_some() {
                hidden += 1;
            }
        });
    }
    Some(served > hidden)
}

/// Proves that the delayed offsets of an earlier transaction joined the example's first one, and replaced its own.
pub(super) fn offsets_overwritten(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    const API: &str = "TxnOffsetCommit";
    let key = example.key.clone()?;
    let row = usize::try_from(*example.ops.first()?).ok().filter(|row| ctx.is_ok(*row))?;
    let position = |row: usize| asked_offsets(ctx.history, row)?.of(&key);
    let (own, invoked) = (position(row)?, ctx.invoked(row)?);
    let mut late = ctx.around.faults.iter().filter(|fault| fault.delayed(ctx.history, API));
    let fault =
        late.find(|fault| Some(invoked) < fault.healed_in && fault.released_in < Some(row))?;
    let answer = ctx.observed().committed.iter().find(|one| one.at.1 == key && one.row > row)?;
    let older = answer.offset.filter(|offset| *offset < own)?;
    (fault.row..invoked).find(|earlier| position(*earlier) == Some(older))?;
    let mut chain = Vec::from_iter(delivery(ctx, fault, API));
    let done = format!("committed a transaction with offset {own} of {key}");
    chain.push(did(ctx, Step::Acknowledged, row, None, done));
    let done = format!("was told by the coordinator that offset {older} of {key} was committed");
    chain.push(did(ctx, Step::Read, answer.row, None, done));
    let why = format!(
        "A late {API} request joined its producer's next transaction, and replaced offset {own} of {key} with {older}: the next \
         consumer processed the records in between again."
    );
    Some(Proof::new(cause::LATE_OFFSETS_OVERWROTE, why, key, chain))
}

/// Proves that the position of an aborted transaction stayed committed, and skipped the record at this offset.
pub(super) fn offsets_kept(ctx: &Context<'_>, example: &Example, offset: i64) -> Option<Proof> {
    let key = example.key.clone()?;
    let position = |row: usize| asked_offsets(ctx.history, row)?.of(&key);
    // An application that starts asks its group where to resume.
    let is_relevant =
        |answer: &&Committed| answer.at.1 == key && answer.offset.is_some_and(|to| to > offset);
    let (answer, aborted) =
        ctx.observed().committed.iter().filter(is_relevant).find_map(|answer| {
            let rows = ctx.index.data_completions().take_while(|row| *row < answer.row);
            let asking = Vec::from_iter(rows.filter(|row| position(*row) == answer.offset));
            // An application that aborts tries the same position again.
            let all_failed = asking.iter().all(|row| ctx.history.kind(*row) == Kind::Fail);
            Some((answer, *asking.first().filter(|_| all_failed)?))
        })?;
    let to = answer.offset?;
    let mut chain = chain::of_case(ctx, example);
    chain.retain(|link| ![aborted, answer.row].iter().any(|row| link.op == Some(*row as u64)));
    let done = format!("aborted a transaction that would have committed offset {to} of {key}");
    chain.push(did(ctx, Step::Acknowledged, aborted, None, done));
    let done = format!("was told by the coordinator that offset {to} of {key} was committed");
    chain.push(did(ctx, Step::Read, answer.row, None, done));
    if let Some(fault) = late_end_of(ctx, aborted) {
        chain.extend(delivery(ctx, fault, "EndTxn"));
        return Some(Proof::new(cause::LATE_END_OF_TRANSACTION, LATE_END.to_owned(), key, chain));
    }
    let why = format!(
        "The coordinator kept offset {to} of {key} as committed although its transaction was aborted: the next consumer resumed after \
         records that nobody had processed."
    );
    Some(Proof::new(cause::ABORTED_POSITION_KEPT, why, key, chain))
}

/// The first operation that was refused since its transaction had ended, although no other producer had its transactional id.
fn refused(ctx: &Context<'_>) -> Option<usize> {
    let ended = |row: &usize| ctx.history.error(*row).is_some_and(says_transaction_ended);
    let is_shared = |row: usize| {
        let others = inits(ctx, row)
            .iter()
            .filter(|init| init.invoked < row)
            .map(|init| Some(Process::Client(init.process)));
        let others = Vec::from_iter(others.filter(|other| *other != ctx.history.process(row)));
        let since = ctx.invoked(row).unwrap_or(row);
        ctx.index
            .data_completions()
            .any(|later| later > since && others.contains(&ctx.history.process(later)))
    };
    ctx.index.data_completions().find(ended).filter(|row| !is_shared(*row))
}
