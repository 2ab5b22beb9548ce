//! Causes in requests of transactions that arrived late, and in the offsets that transactions commit.

use super::Proof;
use super::chain::{self, did};
use super::provers::Fit;
use crate::details;
use crate::facts::Context;
use crate::facts::reach::{Damage, Reach};
use crate::finding::{Link, Step};
use crate::names::cause;
use crate::observations::{
    Committed, Fault, Field, Init, Op, asked_offsets, says_transaction_ended,
};
use crate::report::Example;
use perjury_history::Kind;
use std::ops::Range;

pub(super) const LATE_END: &str = "The coordinator ended transactions that their producers had not ended: a late request to end one transaction was \
                        applied to a later one.";

/// The transactions in these rows whose producer is that of the one in this row.
pub(super) fn of_producer(
    ctx: &Context<'_>,
    row: usize,
    rows: Range<usize>,
) -> impl Iterator<Item = usize> {
    let is_own = move |other: &usize| ctx.history.process(*other) == ctx.history.process(row);
    rows.filter(is_own).filter(|other| {
        ctx.index.is_data_completion(*other) && ctx.promises.atomic(ctx.history.f(*other))
    })
}

/// The fault that delivered a late EndTxn while the transaction of this row was open. The request must be its own producer's: while
/// the fault held requests back, that had ended an earlier transaction, with a commit or an abort as `is_commit` says.
pub(super) fn late_end_of<'c>(
    ctx: &'c Context<'_>,
    row: usize,
    is_commit: bool,
) -> Option<&'c Fault> {
    let invoked = ctx.invoked(row).filter(|_| ctx.history.op(row) == Op::Txn)?;
    let other_end = if is_commit { Kind::Fail } else { Kind::Ok };
    ctx.around.faults.iter().take_while(|fault| fault.row < invoked).find(|fault| {
        fault.healed_in > Some(invoked)
            && fault.delayed(ctx.history, "EndTxn")
            && fault.released_in < Some(open_until(ctx, row))
            && of_producer(ctx, row, fault.row..invoked)
                .any(|earlier| ctx.history.kind(earlier) != other_end)
    })
}

/// The operation in which the producer of this transaction had got no answer to such an EndTxn just before. Where Perjury has delayed
/// requests, its own record of them decides.
pub(super) fn unanswered_end(ctx: &Context<'_>, row: usize, is_commit: bool) -> Option<usize> {
    /// Each unanswered request would otherwise account for all that its producer does later.
    const LATE_NS: i64 = 5_000_000_000;
    let (history, end) = (ctx.history, if is_commit { Kind::Ok } else { Kind::Fail });
    let invoked = ctx.invoked(row).filter(|_| history.says(Field::UnansweredEnd))?;
    let since = history.time(invoked).map(|time| time.saturating_sub(LATE_NS));
    let mut before = (0..invoked).rev().take_while(|earlier| history.time(*earlier) >= since);
    let is_own = |earlier: &usize| {
        history.process(*earlier) == history.process(row) && history.kind(*earlier) == end
    };
    let found = before.find(|earlier| is_own(earlier) && history.has_unanswered_end(*earlier))?;
    (!ctx.around.faults.iter().any(|fault| fault.delayed(history, "EndTxn"))).then_some(found)
}

/// The example is an offset that only an aborted transaction had tried to commit.
pub(super) fn fits_kept(ctx: &Context<'_>, example: &Example) -> Option<Vec<Fit>> {
    let row = aborted_commit(ctx, example)?;
    let is_late = unanswered_end(ctx, row, true).is_some()
        || ctx.history.error(row).is_some_and(says_transaction_ended);
    is_late.then(|| vec![Fit::alone(cause::LATE_END_OF_TRANSACTION)])
}

/// The failed operation among those of the example that asked to commit its offset.
pub(super) fn aborted_commit(ctx: &Context<'_>, example: &Example) -> Option<usize> {
    let (key, offset) = example.key.as_ref().zip(example.offset)?;
    let mut rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
    rows.find(|row| {
        ctx.history.kind(*row) == Kind::Fail
            && asked_offsets(ctx.history, *row).and_then(|asked| asked.of(key)) == Some(offset)
    })
}

/// All who took the transactional id of the operation in this row.
pub(super) fn inits<'c>(ctx: &'c Context<'_>, row: usize) -> &'c [Init] {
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

pub(super) fn delivery(ctx: &Context<'_>, fault: &Fault, api: &str) -> Option<Link> {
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
    Some(Proof::new(cause::LATE_OFFSETS_OVERWROTE, why, key, chain).reaching([Reach::offsets(
        Damage::Other,
        older,
        older,
    )]))
}

/// Proves that the position of an aborted transaction stayed committed: the example is that answer, or a record that it skipped.
pub(super) fn offsets_kept(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let (key, offset) = (example.key.clone()?, example.offset?);
    let position = |row: usize| asked_offsets(ctx.history, row)?.of(&key);
    // An application that starts asks its group where to resume.
    let is_relevant = |answer: &&Committed| {
        answer.at.1 == key
            && answer
                .offset
                .is_some_and(|to| if example.value.is_some() { to > offset } else { to == offset })
    };
    // A transaction that committed a position in between has skipped the record itself.
    let is_between = |row: usize, to: Option<i64>| {
        ctx.is_ok(row) && position(row) > Some(offset) && position(row) < to
    };
    let (answer, aborted) =
        ctx.observed().committed.iter().filter(is_relevant).find_map(|answer| {
            let rows = ctx.index.data_completions().take_while(|row| *row < answer.row);
            let asking =
                Vec::from_iter(rows.filter(|row| {
                    position(*row) == answer.offset || is_between(*row, answer.offset)
                }));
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
    if let Some(fault) = late_end_of(ctx, aborted, true) {
        chain.extend(delivery(ctx, fault, "EndTxn"));
        return Some(Proof::new(cause::LATE_END_OF_TRANSACTION, LATE_END.to_owned(), key, chain));
    }
    let why = format!(
        "The coordinator kept offset {to} of {key} as committed although its transaction was aborted: the next consumer resumed after \
         records that nobody had processed."
    );
    Some(Proof::new(cause::ABORTED_POSITION_KEPT, why, key, chain))
}
