//! Causes in requests of transactions that arrived late, and in the offsets that transactions commit.

use crate::case::CaseToExplain;
use crate::chain::{self, did};
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use crate::reach::Reach;
use crate::rollbacks;
use perjury_model::consumers::observed::Committed;
use perjury_model::producers::inits::Init;
use perjury_model::producers::transactions::{LateRequest, OpenUntil, Transaction};
use perjury_model::rows::{Op, asked_offsets};
use perjury_model::values::Kind;
use perjury_report::catalogue::causes;
use perjury_report::finding::{Link, Step};
use perjury_rules::case::Damage;

pub(crate) const LATE_END: &str = "An EndTxn request arrived late, after its own transaction had ended. The coordinator applied it \
                        to the producer's next transaction.";

/// The request of its own producer, to commit or to abort, that can have arrived while a transaction was open.
pub(crate) fn late_request(
    ctx: &Context<'_>,
    own: &Transaction,
    is_commit: bool,
) -> Option<LateRequest> {
    let row = open_until(ctx, own.row);
    let until = OpenUntil { row, time: ctx.history.time(row) };
    ctx.transactions().late_request(ctx.cluster, own, is_commit, until).event()
}

/// The case is an offset that only an aborted transaction had tried to commit.
pub(crate) fn possible_late_commit(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<PossibleCause> {
    let own = ctx.transactions().ended_in(aborted_commit(ctx, case)?)?;
    // A late commit makes the offsets of the transaction count, just as a coordinator does that ignores aborts.
    (own.was_refused || late_request(ctx, own, true).is_some())
        .then(|| PossibleCause::new(causes::LATE_END_OF_TRANSACTION).undermining())
}

/// The failed operation among those of the case that asked to commit its offset.
pub(crate) fn aborted_commit(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<usize> {
    let offset = case.offset?;
    case.rows.iter().copied().find(|row| {
        ctx.history.kind(*row) == Kind::Fail
            && asked_offsets(ctx.history, *row).and_then(|asked| asked.of(case.partition))
                == Some(offset)
    })
}

/// All who took the transactional id of the operation in this row.
pub(crate) fn inits<'c>(ctx: &'c Context<'_>, row: usize) -> &'c [Init] {
    let id = ctx.history.settings(row).transactional_id;
    id.and_then(|id| ctx.inits.get(id)).map_or(&[], Vec::as_slice)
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

/// The step in which a fault released the requests of this API.
pub(crate) fn delivery(ctx: &Context<'_>, released_in: usize, api: &str) -> Link {
    let text =
        format!("{api} requests that had been delayed in the network reached their brokers.");
    chain::operation(ctx, Step::Fault, released_in, None, format!("late {api} arrives"), text)
}

/// Proves that a group's offsets are held by a commit that arrived after the group's last transaction.
pub(crate) fn late_offsets(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    const API: &str = "TxnOffsetCommit";
    let (group, key) = (case.group?, case.partition.to_owned());
    let commits = ctx.observed().commits.get(&(group.to_owned(), key.clone()))?;
    let ended = commits.iter().filter_map(|commit| ctx.history.pair(commit.invoked)).max()?;
    let mut late = ctx.cluster.faults.delaying(API);
    let fault = late.find(|fault| fault.row < ended && Some(ended) < fault.released_in)?;
    let mut chain = case.steps(ctx);
    let done =
        format!("ended the last transaction that commits an offset of {key} for group {group}");
    chain.extend([
        did(ctx, Step::Acknowledged, ended, None, done),
        delivery(ctx, fault.released_in?, API),
    ]);
    let why = format!(
        "The coordinator of group {group} accepted a {API} that arrived after its transaction had ended. No marker follows it, so \
         read_committed consumers of the group cannot start."
    );
    Some(Proof::new(causes::LATE_OFFSET_COMMIT, why, key, chain))
}

/// Proves that a transaction hangs on records that arrived after its abort: it begins beyond all that had been acknowledged by then.
pub(crate) fn late_write(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    const API: &str = "Produce";
    let (name, offset) = (case.partition, case.offset?);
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
    let fault = ctx
        .cluster
        .faults
        .delaying(API)
        .rfind(|fault| fault.released_in.is_some_and(|row| row < passed))?;
    let held = fault.row..fault.released_in?;
    let is_aborted = |row: &usize| {
        held.contains(row)
            && (ctx.history.op(*row), ctx.history.kind(*row)) == (Op::Txn, Kind::Fail)
            && wrote(*row, &|at| at.is_none())
    };
    let done = format!("aborted a transaction whose write to {name} had got no answer");
    let aborted = did(ctx, Step::Acknowledged, rows().filter(is_aborted).last()?, None, done);
    let mut chain = case.steps(ctx);
    chain.extend([aborted, delivery(ctx, fault.released_in?, API)]);
    let why = format!(
        "The leader of {name} accepted a {API} request that arrived after its transaction had been aborted. No marker follows it, so \
         read_committed consumers cannot read past it."
    );
    Some(Proof::new(causes::LATE_WRITE_ACCEPTED, why, name.to_owned(), chain))
}

/// Proves that the delayed offsets of an earlier transaction joined the case's first one, and replaced its own.
pub(crate) fn offsets_overwritten(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    const API: &str = "TxnOffsetCommit";
    let key = case.partition.to_owned();
    let row = case.promise.filter(|row| ctx.is_ok(*row))?;
    let position = |row: usize| asked_offsets(ctx.history, row)?.of(&key);
    let (own, invoked) = (position(row)?, ctx.invoked(row)?);
    let mut late = ctx.cluster.faults.delaying(API);
    let fault =
        late.find(|fault| Some(invoked) < fault.healed_in && fault.released_in < Some(row))?;
    let answer = ctx.observed().committed.iter().find(|one| one.at.1 == key && one.row > row)?;
    let older = answer.offset.filter(|offset| *offset < own)?;
    (fault.row..invoked).find(|earlier| position(*earlier) == Some(older))?;
    let mut chain = vec![delivery(ctx, fault.released_in?, API)];
    let done = format!("committed a transaction with offset {own} of {key}");
    chain.push(did(ctx, Step::Acknowledged, row, None, done));
    let done = format!("was told by the coordinator that offset {older} of {key} was committed");
    chain.push(did(ctx, Step::Read, answer.row, None, done));
    let why = format!(
        "A late {API} request joined its producer's next transaction, and replaced offset {own} of {key} with {older}: the next \
         consumer processed the records in between again."
    );
    Some(Proof::new(causes::LATE_OFFSETS_OVERWROTE, why, key, chain).reaching([Reach::offsets(
        Damage::Other,
        older,
        older,
    )]))
}

/// Proves that the position of an aborted transaction stayed committed: the case is that answer, or a record that it skipped.
pub(crate) fn offsets_kept(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (key, offset) = (case.partition.to_owned(), case.offset?);
    let position = |row: usize| asked_offsets(ctx.history, row)?.of(&key);
    // An application that starts asks its group where to resume.
    let is_relevant = |answer: &&Committed| {
        answer.at.1 == key
            && answer
                .offset
                .is_some_and(|to| if case.value.is_some() { to > offset } else { to == offset })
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
    let mut chain = case.steps_with_record(ctx);
    chain.retain(|link| ![aborted, answer.row].iter().any(|row| link.op == Some(*row as u64)));
    let done = format!("aborted a transaction that would have committed offset {to} of {key}");
    chain.push(did(ctx, Step::Acknowledged, aborted, None, done));
    let done = format!("was told by the coordinator that offset {to} of {key} was committed");
    chain.push(did(ctx, Step::Read, answer.row, None, done));
    let late = ctx.transactions().ended_in(aborted).and_then(|own| late_request(ctx, own, true));
    if let Some(LateRequest::Delivered(row)) = late {
        chain.push(delivery(ctx, row, "EndTxn"));
        return Some(Proof::new(causes::LATE_END_OF_TRANSACTION, LATE_END.to_owned(), key, chain));
    }
    // A log that was rolled back may have lost the abort marker.
    if rollbacks::during(ctx, case).is_some() {
        return None;
    }
    let why = format!(
        "The coordinator kept offset {to} of {key} as committed although its transaction was aborted: the next consumer resumed after \
         records that nobody had processed."
    );
    Some(Proof::new(causes::ABORTED_POSITION_KEPT, why, key, chain))
}
