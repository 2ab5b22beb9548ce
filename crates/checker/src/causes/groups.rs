//! Causes in group coordinators.
//!
//! A committed offset that went backwards was lost with its coordinator, or a surviving coordinator returned an older commit. If
//! a replaced member committed, either the coordinator accepted a stale commit, or it reassigned the member's topic-partitions
//! without waiting, so the member never knew. A member that started past a commit started one record late, or where the log
//! ended at the time of the commit.

use super::Proof;
use super::chain::{self, elected};
use super::provers::Fit;
use crate::facts::Context;
use crate::facts::expiry::expired;
use crate::finding::Link;
use crate::names::cause;
use crate::observations::{Commits, Committed, Range, moves, reads_count};
use crate::report::Example;

/// Where Kafka's coordinators keep what groups committed.
pub(super) const OFFSETS: &str = "__consumer_offsets";

/// How long a replaced coordinator may continue until it learns of that.
const DEPOSED_NS: i64 = 2_000_000_000;

/// No member is expelled for its silence sooner: `group.min.session.timeout.ms` is 6000 by default.
const HEARD_NS: i64 = 3_000_000_000;

/// Proves why the example's query returned an offset older than the commit before it.
pub(super) fn gone_back(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let mut rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
    let (committed, asked) = (rows.next()?, rows.next()?);
    // No coordinator has lost an offset that somebody may have removed.
    let is_removed = |one: &Committed| {
        one.row == asked
            && Some(&one.at.1) == example.key.as_ref()
            && expired(ctx, &one.at, committed, one.invoked)
    };
    if ctx.observed().committed.iter().any(is_removed) {
        return None;
    }
    let (from, to) = (ctx.history.time(committed)?, ctx.history.time(asked)?);
    let since = ctx.history.time(ctx.invoked(committed)?)?.saturating_sub(DEPOSED_NS);
    let mut struck = ctx.around.faults.iter().flat_map(|fault| &fault.nodes);
    let mut links = chain::of_case(ctx, example);
    let (cause, why, key) = match ctx.around.nodes.successor(OFFSETS, from, to) {
        Some((key, term)) => {
            let terms = &ctx.around.nodes.of(key)?.terms;
            let former = terms.iter().rfind(|former| former.time < term.time);
            links.extend(former.and_then(|former| chain::fault_of(ctx, former.node, term.time)));
            links.extend(chain::faults(ctx, from, to));
            let text = format!("Broker {} became the coordinator: the leader of {key}.", term.node);
            links.push(Link {
                label: "becomes the coordinator".into(),
                text,
                ..elected(ctx, term, "")
            });
            if let Some((known, end)) = term.watermark.zip(term.start).filter(|(at, end)| at < end)
            {
                let why = format!(
                    "Broker {} took over as coordinator with a high watermark of {known} in {key}, whose log ended at {end}. It \
                     answered without the newest commits, which were above that watermark.",
                    term.node
                );
                return Some(Proof::new(cause::NEW_COORDINATOR_BEHIND, why, key.clone(), links));
            }
            let why = format!(
                "Broker {} took over as coordinator and did not know what groups had committed to its predecessor.",
                term.node
            );
            (cause::COMMITS_LOST_WITH_COORDINATOR, why, key.clone())
        }
        // The commit may have reached the one that was replaced.
        None if ctx.around.nodes.successor(OFFSETS, since, from).is_some() => return None,
        // It may have been started again, or its successor may have answered before its election was seen.
        None if struck.any(|node| ctx.around.is_broken(*node, since, to)) => return None,
        None => {
            let why = "The coordinator did not change, but returned an older commit than the last one that it had accepted.";
            (cause::OLDER_COMMIT_ANSWERED, why.to_owned(), example.key.clone()?)
        }
    };
    Some(Proof::new(cause, why, key, links))
}

/// Proves how a member could keep committing or reading a topic-partition that had been assigned to another.
pub(super) fn replaced(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let key = example.key.clone()?;
    let mut rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
    let (given, went_on) = (rows.next()?, rows.next()?);
    let claims = &ctx.observed().accepted;
    let claimed = claims.iter().find(|c| c.row == went_on && c.at.1 == key).map(|c| c.generation);
    if claimed.is_none() && !reads_count(ctx.history.f(went_on)) {
        return None;
    }
    ctx.observed().assignments.iter().find(|a| a.row == given && a.key == key)?;
    let (cause, why) = if was_not_informed(ctx, &key, (given, went_on), claimed)? {
        let why = format!(
            "The coordinator assigned {key} to {} without waiting for its previous owner, {}, which carried on and was never told.",
            chain::named(ctx, "consumer", given),
            chain::named(ctx, "consumer", went_on),
        );
        (cause::REBALANCE_DID_NOT_WAIT, why)
    } else {
        claimed?;
        let why = format!(
            "The coordinator accepted a commit of {key} from a member of an earlier generation, which no longer owned the partition."
        );
        (cause::OLD_GENERATION_ACCEPTED, why)
    };
    Some(Proof::new(cause, why, key, chain::of_case(ctx, example)))
}

/// Whether the member that kept a topic-partition still owned it as far as it knew, and was reachable when another was assigned
/// it. `claimed` is the generation that it sent, if any.
fn was_not_informed(
    ctx: &Context<'_>,
    key: &str,
    (given, went_on): (usize, usize),
    claimed: Option<Option<i64>>,
) -> Option<bool> {
    let member = ctx.history.process(went_on);
    let before = |end: usize| (0..end).rev().filter(|row| ctx.history.process(*row) == member);
    let moved =
        before(went_on).map(|row| moves(ctx.history, row)).find(|moves| !moves.is_empty())?;
    let last = moved.last()?;
    let owns = last.assigned && last.keys.iter().any(|one| one == key);
    let heard = before(given).find(|row| ctx.is_ok(*row)).and_then(|row| ctx.history.time(row))?;
    let silent = ctx.history.time(given)? - heard > HEARD_NS;
    Some(owns && !silent && claimed.is_none_or(|generation| generation == last.generation))
}

/// Proves why a member began past the committed offset.
pub(super) fn skipped(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let polled = usize::try_from(*example.ops.last()?).ok()?;
    let starts = &ctx.observed().starts;
    let start = starts.iter().find(|s| s.row == polled && Some(&s.at.1) == example.key.as_ref())?;
    let committed = ctx.observed().commits.get(&start.at)?.between(start.assigned, start.row)?;
    // A consumer that waits for new records at its group's position may receive only the newest. Only older records show that it
    // was sent elsewhere.
    let table = ctx.index.key(ctx.key_named(&start.at.1)?);
    let sent = table.slot_at_offset(committed.high).and_then(|slot| table.writer(slot));
    let was_there = sent.is_some_and(|sent| ctx.is_ok(sent) && sent < start.assigned);
    if !was_there {
        return None;
    }
    moved(ctx, example, committed, start.offset)
}

/// Proves why the coordinator returned an offset that nobody had committed.
pub(super) fn answered(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    // An offset that an aborted transaction asked for is not the coordinator's invention.
    let asked = usize::try_from(*example.ops.last()?)
        .ok()
        .filter(|_| super::transactions::aborted_commit(ctx, example).is_none())?;
    let answers = &ctx.observed().committed;
    let answer =
        answers.iter().find(|a| a.row == asked && Some(&a.at.1) == example.key.as_ref())?;
    let (commits, told) = (ctx.observed().commits.get(&answer.at)?, answer.offset?);
    // An earlier commit that came back explains it as well.
    let committed =
        commits.between(answer.invoked, answer.row).filter(|_| !commits.has(told, asked))?;
    moved(ctx, example, committed, told)
}

/// How the coordinator changed a committed offset, if only one of two mechanisms can explain this one.
fn moved(ctx: &Context<'_>, example: &Example, committed: Range, reply: i64) -> Option<Proof> {
    let key = example.key.clone()?;
    let Range { low, high: offset, proof: row } = committed;
    let table = ctx.index.key(ctx.key_named(&key)?);
    let at = |offset: i64| table.slot_at_offset(offset);
    // Where the log ended when the commit was made: earlier records had been sent, and the one at the end was not written yet.
    let sent = |slot| table.sent_at(slot).is_some_and(|sent| sent < row);
    let written = |slot| table.writer(slot).is_some_and(|sent| Some(sent) < ctx.invoked(row));
    let is_end = at(reply - 1).is_some_and(sent) && !at(reply).is_some_and(written);
    let (cause, why) = match (reply == offset + 1, is_end) {
        _ if low != offset || reply <= offset => return None,
        (true, false) => {
            let why = format!(
                "Groups resume one record too late: offset {offset} of {key} was committed as the next one to read, but treated as the \
                 last one processed."
            );
            (cause::COMMIT_TAKEN_FOR_LAST, why)
        }
        (false, true) => {
            let why = format!(
                "The coordinator stored offset {reply} of {key}, the end of the log, instead of offset {offset}, which a member committed."
            );
            (cause::END_OF_LOG_COMMITTED, why)
        }
        _ => return None,
    };
    Some(Proof::new(cause, why, key, chain::of_case(ctx, example)))
}

/// Where the example's last operation was told to resume, or did.
struct Resumed<'c> {
    row: usize,
    offset: Option<i64>,
    commits: &'c Commits,
    /// What its group may have committed last.
    committed: Option<Range>,
}

impl<'c> Resumed<'c> {
    fn of(ctx: &'c Context<'_>, example: &Example) -> Option<Self> {
        let (row, key, observed) =
            (usize::try_from(*example.ops.last()?).ok()?, example.key.as_ref()?, ctx.observed());
        let answer = observed
            .committed
            .iter()
            .find(|one| one.row == row && one.at.1 == *key)
            .map(|one| (&one.at, one.invoked, one.offset));
        let start = || {
            observed
                .starts
                .iter()
                .find(|one| one.row == row && one.at.1 == *key)
                .map(|one| (&one.at, one.assigned, Some(one.offset)))
        };
        let (at, since, offset) = answer.or_else(start)?;
        let commits = observed.commits.get(at)?;
        Some(Resumed { row, offset, commits, committed: commits.between(since, row) })
    }
}

/// A position beyond the commit is one past an offset that was committed, or just behind a record that had been sent.
pub(super) fn fits_ahead(ctx: &Context<'_>, example: &Example) -> Option<Vec<Fit>> {
    let Resumed { row, offset, commits, .. } = Resumed::of(ctx, example)?;
    let (before, table) =
        (offset?.checked_sub(1)?, ctx.index.key(ctx.key_named(example.key.as_deref()?)?));
    let was_sent = table
        .slot_at_offset(before)
        .and_then(|slot| table.sent_at(slot))
        .is_some_and(|sent| sent < row);
    let marks = [
        (cause::COMMIT_TAKEN_FOR_LAST, commits.has(before, row)),
        (cause::END_OF_LOG_COMMITTED, was_sent),
    ];
    Some(
        marks.into_iter().filter(|(_, holds)| *holds).map(|(cause, _)| Fit::alone(cause)).collect(),
    )
}

/// A position below the commit is an earlier commit, or none at all.
pub(super) fn fits_behind(ctx: &Context<'_>, example: &Example) -> Option<Vec<Fit>> {
    let Resumed { row, offset, commits, committed } = Resumed::of(ctx, example)?;
    let proof = usize::try_from(*example.ops.first()?).ok()?;
    let since = ctx.history.time(ctx.invoked(proof)?)?.saturating_sub(DEPOSED_NS);
    let successor = ctx.around.nodes.successor(
        OFFSETS,
        since,
        ctx.history.time(row)?.saturating_add(DEPOSED_NS),
    );
    let lags = successor
        .map(|(_, term)| term.watermark.zip(term.start).is_some_and(|(known, end)| known < end));
    let is_earlier = offset.is_none_or(|offset| offset == 0 || commits.has(offset, row));
    // One past the end of the log is out of range, so the consumer starts over.
    let table = ctx.index.key(ctx.key_named(example.key.as_deref()?)?);
    let is_end = |range: Range| {
        table
            .slot_at_offset(range.high)
            .and_then(|slot| table.writer(slot))
            .is_none_or(|written| written > proof)
    };
    let marks = [
        (cause::OLDER_COMMIT_ANSWERED, is_earlier),
        (cause::NEW_COORDINATOR_BEHIND, is_earlier && lags == Some(true)),
        (cause::COMMITS_LOST_WITH_COORDINATOR, is_earlier && lags == Some(false)),
        (cause::COMMIT_TAKEN_FOR_LAST, offset == Some(0) && committed.is_some_and(is_end)),
    ];
    Some(
        marks.into_iter().filter(|(_, holds)| *holds).map(|(cause, _)| Fit::alone(cause)).collect(),
    )
}

/// A member that a rebalance did not wait for may since have heard of it, or have been silent.
pub(super) fn fits_replaced(ctx: &Context<'_>, example: &Example) -> Option<Vec<Fit>> {
    let given = usize::try_from(*example.ops.first()?).ok()?;
    let was_given = ctx
        .observed()
        .assignments
        .iter()
        .any(|one| one.row == given && Some(&one.key) == example.key.as_ref());
    was_given.then(|| vec![Fit::alone(cause::REBALANCE_DID_NOT_WAIT)])
}
