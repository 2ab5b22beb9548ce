//! Causes in group coordinators.
//!
//! A committed offset that went backwards was lost with its coordinator, or a surviving coordinator returned an older commit. If
//! a replaced member committed, either the coordinator accepted a stale commit, or it reassigned the member's topic-partitions
//! without waiting, so the member never knew. A member that started past a commit started one record late, or where the log
//! ended at the time of the commit.

use crate::case::CaseToExplain;
use crate::chain::{self, elected};
use crate::context::Context;
use crate::loss::{self, Placed};
use crate::proof::{PossibleCause, Proof};
use crate::reach::Reach;
use crate::records::slots;
use crate::rollbacks::{self, OFFSETS};
use perjury_model::Period;
use perjury_model::brokers::leaders::ELECTION_DELAY_NS;
use perjury_model::brokers::replicas::CoordinatorChange;
use perjury_model::consumers::commits::{Commits, Range};
use perjury_model::consumers::expiry::expired;
use perjury_model::consumers::observed::Committed;
use perjury_model::rows::{moves, period};
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::finding::Link;
use perjury_rules::case::{Damage, Observations};

/// How far an in-sync follower's high watermark may lag: `replica.lag.time.max.ms` is 30000 by default.
const IN_SYNC_LAG_NS: i64 = 30_000_000_000;

/// No member is expelled for its silence sooner: `group.min.session.timeout.ms` is 6000 by default.
const HEARD_NS: i64 = 3_000_000_000;

/// Proves why the case's query returned an offset older than the commit before it.
pub(crate) fn gone_back(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let [committed, asked] = case.pair()?;
    // No coordinator has lost an offset that somebody may have removed.
    let is_removed = |one: &Committed| {
        one.row == asked
            && one.at.1 == case.partition
            && expired(ctx, &one.at, committed, one.invoked)
    };
    if ctx.observed().committed.iter().any(is_removed) || rollbacks::during(ctx, case).is_some() {
        return None;
    }
    let (from, to) = (ctx.history.time(committed)?, ctx.history.time(asked)?);
    let mut links = case.steps_with_record(ctx);
    let Some(change) = ctx.cluster.logs.coordinator_change(OFFSETS, from, to) else {
        // The commit may have reached a coordinator that was replaced or restarted, or its successor may not have been seen yet.
        let since = ctx.history.time(ctx.invoked(committed)?)?.saturating_sub(ELECTION_DELAY_NS);
        let is_steady = ctx.cluster.logs.coordinator_change(OFFSETS, since, from).is_none()
            && !ctx.cluster.disturbed_coordinator(OFFSETS, Period { from: since, to });
        let why = "The coordinator did not change, but returned an older commit than the last one that it had accepted.";
        let proof = || {
            Proof::new(
                causes::OLDER_COMMIT_ANSWERED,
                why.to_owned(),
                case.partition.to_owned(),
                links,
            )
        };
        return (is_steady && Resumed::of(ctx, case)?.is_at_earlier_commit()).then(proof);
    };
    let CoordinatorChange { key, old, new } = change;
    links.extend(chain::fault_of(ctx, old.node, new.time));
    links.extend(chain::faults(ctx, from, to));
    let text = format!("Broker {} became the coordinator: the leader of {key}.", new.node);
    links.push(Link { label: "becomes the coordinator".into(), text, ..elected(ctx, new, "") });
    let cause = lost_in(ctx, &Resumed::of(ctx, case)?, change)?;
    let why = match new.watermark.zip(new.start) {
        Some((known, end)) if cause == causes::NEW_COORDINATOR_BEHIND => format!(
            "Broker {} took over as coordinator with a high watermark of {known} in {key}, whose log ended at {end}. It \
             answered without the newest commits, which were above that watermark.",
            new.node
        ),
        _ => format!(
            "Broker {} took over as coordinator and did not know what groups had committed to its predecessor.",
            new.node
        ),
    };
    Some(Proof::new(cause, why, key.to_owned(), links))
}

/// The cause by which this change of the coordinator can have lost the commits after the offset at which a group resumed.
fn lost_in(
    ctx: &Context<'_>,
    resumed: &Resumed<'_>,
    CoordinatorChange { new, .. }: CoordinatorChange<'_>,
) -> Option<&'static Cause> {
    let lost = Vec::from_iter(resumed.commits.lost_by(resumed.commit(), resumed.row.min(new.row)));
    let oldest = lost.iter().filter_map(|commit| ctx.history.time(commit.row)).min();
    match new
        .watermark
        .zip(new.start)
        .map(|(known, end)| end.abs_diff(known))
        .filter(|above| *above > 0)
    {
        // Each commit is a record, and only the last few are above the high watermark.
        Some(above) => {
            let is_recent =
                oldest.is_none_or(|oldest| new.time.saturating_sub(oldest) <= IN_SYNC_LAG_NS);
            (lost.len() as u64 <= above && is_recent).then_some(causes::NEW_COORDINATOR_BEHIND)
        }
        // If the log lost its end, the commits may have been there.
        None => {
            let since = Period { from: oldest.unwrap_or(new.time), to: i64::MAX };
            (!ctx.cluster.coordinator_truncated(OFFSETS, since))
                .then_some(causes::COMMITS_LOST_WITH_COORDINATOR)
        }
    }
}

/// Proves how a member could keep committing or reading a topic-partition that had been assigned to another.
pub(crate) fn replaced(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let key = case.partition.to_owned();
    // A coordinator whose log was rolled back has forgotten the later generation.
    let [given, went_on] = case.pair().filter(|_| rollbacks::during(ctx, case).is_none())?;
    let claims = &ctx.observed().accepted;
    let claimed = claims.iter().find(|c| c.row == went_on && c.at.1 == key).map(|c| c.generation);
    if claimed.is_none() && !ctx.history.op(went_on).reads() {
        return None;
    }
    ctx.observed().ownership.assigned_in(&key, given)?;
    let (cause, why) = if was_not_informed(ctx, &key, (given, went_on), claimed)? {
        let why = format!(
            "The coordinator assigned partition {key} to {} without waiting for its previous owner, {}, which carried on and was never told.",
            chain::named(ctx, "consumer", given),
            chain::named(ctx, "consumer", went_on),
        );
        (causes::REBALANCE_DID_NOT_WAIT, why)
    } else {
        claimed?;
        let why = format!(
            "The coordinator accepted a commit of {key} from a member of an earlier generation, which no longer owned the partition."
        );
        (causes::OLD_GENERATION_ACCEPTED, why)
    };
    Some(Proof::new(cause, why, key, case.steps_with_record(ctx)))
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
pub(crate) fn skipped(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let polled = case.breach?;
    let starts = &ctx.observed().starts;
    let start = starts.iter().find(|s| s.row == polled && s.at.1 == case.partition)?;
    let committed = ctx.observed().commits.get(&start.at)?.between(start.assigned, start.row)?;
    // A consumer that waits for new records at its group's position may receive only the newest. Only older records show that it
    // was sent elsewhere.
    let table = ctx.index.key(ctx.key_named(&start.at.1)?);
    let sent = table.slot_at_offset(committed.high).and_then(|slot| table.writer(slot));
    let was_there = sent.is_some_and(|sent| ctx.is_ok(sent) && sent < start.assigned);
    // A fetch that begins too late looks the same, unless fetches skip nothing else and the coordinator never gave the right offset.
    let is_a_start = |row: usize| starts.iter().any(|other| other.row == row);
    let has_other_skips =
        ctx.walk.passages[case.key?.index()].iter().any(|gap| !is_a_start(gap.row as usize));
    let was_told_right = ctx.observed().committed.iter().any(|answer| {
        answer.at == start.at
            && answer.offset == Some(committed.high)
            && (start.assigned..start.row).contains(&answer.row)
    });
    if !was_there || has_other_skips || was_told_right {
        return None;
    }
    moved(ctx, case, committed, start.offset)
}

/// Proves why the coordinator returned an offset that nobody had committed.
pub(crate) fn answered(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    // An offset that an aborted transaction asked for is not the coordinator's invention.
    let asked = case.breach.filter(|_| crate::transactions::aborted_commit(ctx, case).is_none())?;
    let answers = &ctx.observed().committed;
    let answer = answers.iter().find(|a| a.row == asked && a.at.1 == case.partition)?;
    let (commits, told) = (ctx.observed().commits.get(&answer.at)?, answer.offset?);
    // An earlier commit that came back explains it as well.
    let committed =
        commits.between(answer.invoked, answer.row).filter(|_| !commits.has(told, asked))?;
    moved(ctx, case, committed, told)
}

/// How the coordinator changed a committed offset, if only one of two mechanisms can explain this one.
fn moved(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
    committed: Range,
    reply: i64,
) -> Option<Proof> {
    let key = case.partition.to_owned();
    let Range { low, high: offset, proof: row } = committed;
    let table = ctx.index.key(ctx.key_named(&key)?);
    // Markers take offsets too, so the records on both sides of the reply need not be next to it.
    let place = table.index_from(reply);
    let before = place.checked_sub(1).map(|place| table.picked_at(place));
    let after = ((place as usize) < table.len()).then(|| table.picked_at(place));
    // Where the log ended when the commit was made: earlier records had been sent, and the one at the end was not written yet.
    let was_sent = |slot| table.sent_at(slot).is_some_and(|sent| sent < row);
    let was_written = |slot| table.writer(slot).is_some_and(|sent| Some(sent) < ctx.invoked(row));
    let is_end = before.is_some_and(was_sent) && !after.is_some_and(was_written);
    // A reply beyond a record that was sent only after the commit is not the end that the log had then.
    let is_not_end = after.is_some_and(was_written) || before.is_some_and(|slot| !was_sent(slot));
    let (cause, why) = match (reply == offset + 1, is_end) {
        _ if low != offset || reply <= offset => return None,
        (true, false) if is_not_end => {
            let why = format!(
                "Groups resume one record too late: offset {offset} of {key} was committed as the next one to read, but treated as the \
                         last one processed."
            );
            (causes::COMMIT_TAKEN_FOR_LAST, why)
        }
        (false, true) => {
            let why = format!(
                "The coordinator stored offset {reply} of {key}, the end of the log, instead of offset {offset}, which a member committed."
            );
            (causes::END_OF_LOG_COMMITTED, why)
        }
        _ => return None,
    };
    let skipped = Reach::offsets(Damage::Missing, offset, reply - 1);
    Some(Proof::new(cause, why, key, case.steps_with_record(ctx)).reaching([skipped]))
}

/// Where the case's last operation was told to resume, or did.
struct Resumed<'c> {
    row: usize,
    offset: Option<i64>,
    /// The lowest position that leads there. A consumer passes the offsets before its first record at which nobody received any.
    lowest: Option<i64>,
    commits: &'c Commits,
    /// What its group may have committed last.
    committed: Option<Range>,
}

impl<'c> Resumed<'c> {
    fn of(ctx: &'c Context<'_>, case: &CaseToExplain<'_>) -> Option<Self> {
        let (row, key, observed) = (case.breach?, case.partition, ctx.observed());
        let answer = observed
            .committed
            .iter()
            .find(|one| one.row == row && one.at.1 == key)
            .map(|one| (&one.at, one.invoked, one.offset));
        let start = || {
            observed
                .starts
                .iter()
                .find(|one| one.row == row && one.at.1 == key)
                .map(|one| (&one.at, one.assigned, Some(one.offset)))
        };
        let (at, since, offset) = answer.or_else(start)?;
        let commits = observed.commits.get(at)?;
        let after_last_received = || {
            let table = ctx.index.key(case.key.filter(|_| answer.is_none())?);
            let mut below = (0..table.index_from(offset?)).rev();
            let last = below.find(|place| table.was_polled(table.picked_at(*place)))?;
            table.offset_at(last).checked_add(1)
        };
        let lowest = after_last_received().or(offset);
        Some(Resumed { row, offset, lowest, commits, committed: commits.between(since, row) })
    }

    /// Whether it resumed at an offset that its group had committed, or as if there were none.
    fn is_at_earlier_commit(&self) -> bool {
        self.offset.is_none_or(|offset| offset == 0) || self.commit().is_some()
    }

    /// The offset of that commit.
    fn commit(&self) -> Option<i64> {
        self.commits.highest_within(self.lowest?..=self.offset?, self.row)
    }
}

/// A position beyond the commit is one past an offset that was committed, or just behind a record that had been sent.
pub(crate) fn possible_causes_ahead(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<Vec<PossibleCause>> {
    let resumed = Resumed::of(ctx, case)?;
    let Resumed { row, offset, commits, committed, .. } = resumed;
    let (offset, table) = (offset?, ctx.index.key(case.key?));
    let before = table.index_from(offset).checked_sub(1).map(|place| table.picked_at(place));
    let was_sent = before.and_then(|slot| table.sent_at(slot)).is_some_and(|sent| sent < row);
    let last = offset.checked_sub(1)?;
    let skipped = committed
        .filter(|range| range.low <= last)
        .map(|range| Reach::offsets(Damage::Missing, range.low, last));
    let possible = |cause| PossibleCause::new(cause).reaching(skipped);
    let all = [
        commits.has(last, row).then(|| possible(causes::COMMIT_TAKEN_FOR_LAST)),
        // The coordinator's replica may lag, so that its end is one record after the commit although the leader's is further.
        was_sent.then(|| possible(causes::END_OF_LOG_COMMITTED).undermining()),
    ];
    // A commit of unknown outcome may take effect at any time. A position beyond it may still be behind the last confirmed commit.
    let is_behind =
        resumed.commit().is_some() && committed.is_some_and(|range| offset < range.high);
    let behind = is_behind.then(|| possible_causes_behind(ctx, case)).flatten();
    Some(all.into_iter().flatten().chain(behind.into_iter().flatten()).collect())
}

/// A position below the commit is an earlier commit, or none at all.
pub(crate) fn possible_causes_behind(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<Vec<PossibleCause>> {
    let (resumed, proof) = (Resumed::of(ctx, case)?, case.promise?);
    let Period { from, to } = period(ctx.history, ctx.began(proof), resumed.row);
    let change =
        ctx.cluster.logs.coordinator_change(OFFSETS, from.saturating_sub(ELECTION_DELAY_NS), to);
    let mut all = Vec::new();
    if resumed.is_at_earlier_commit() {
        // A coordinator that returns older commits does so after a failover too.
        all.push(PossibleCause::new(causes::OLDER_COMMIT_ANSWERED).undermining());
        all.extend(
            change.and_then(|change| lost_in(ctx, &resumed, change)).map(PossibleCause::new),
        );
    }
    // A position beyond the end of the log is out of range, so the consumer starts over.
    let (key, committed) = (case.key?, resumed.committed.filter(|_| resumed.offset == Some(0)));
    let table = ctx.index.key(key);
    if let Some(Range { high, .. }) = committed {
        if table
            .slot_at_offset(high)
            .and_then(|slot| table.writer(slot))
            .is_none_or(|written| written > proof)
        {
            all.push(PossibleCause::new(causes::COMMIT_TAKEN_FOR_LAST));
        }
        let last = high.saturating_sub(1);
        if case.log(ctx).is_some_and(|log| log.first_without(last, from, to).is_some()) {
            let (seen, values) =
                (Observations::collect(ctx, [(key, last)]), slots(ctx, key, last, None));
            let lost = values
                .into_iter()
                .find_map(|slot| loss::prove(ctx, &seen, Placed { key, offset: last, slot }));
            all.extend(lost.map(|proof| PossibleCause::new(proof.cause)));
        }
    }
    Some(all)
}

/// A member that a rebalance did not wait for may since have heard of it, or have been silent.
pub(crate) fn possibly_not_waited(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<PossibleCause> {
    ctx.observed().ownership.assigned_in(case.partition, case.promise?)?;
    Some(PossibleCause::new(causes::REBALANCE_DID_NOT_WAIT).undermining())
}
