//! # What it is
//! A query for a group's committed offset returned one that was never committed, or only by an aborted transaction.
//!
//! # How it is found
//! Each response to `committed` is compared with all commits of the group that had begun by then, transactional or not. A case is an
//! offset that none of them has. If none of its commits had ended before, the group may have had an older offset, unless the log
//! had not come so far when the history began.
//!
//! The offset is a register, so it is also a case if all commits of it had ended before something replaced it: a later commit, the
//! deletion of the group, or whatever an earlier query found, which fixes the order of commits that raced. Where the offset went back by
//! that, the case is one of `commit-regression`.
//!
//! Automatic commits are not recorded. If there may be some, only an offset that none of them can have is a case: one beyond the end
//! of the log, or, if the group had an offset before or starts at the beginning, one beyond a record that none of its members ever
//! received. A manual change to the group or its offsets explains any offset. A case is also not sound if the group may have had
//! members that are not in the history.
//!
//! The start offset of a share group is a case if it is beyond the end of a log that nothing can have truncated: beyond a record that
//! was sent only afterwards, or beyond what the final read found and what may have been appended since.

use super::commit_regression::{answers, regression};
use super::misplaced_commit::left_out;
use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::expiry::{deletion, expired, unknown_members};
use perjury_model::consumers::observed::Committed;
use perjury_model::consumers::rows_in;
use perjury_model::logs::scope::{Basis, Scope};
use perjury_model::records::Premise;
use perjury_model::rows::{Op, asked_offsets};
use perjury_model::settings::risks::Rows;
use perjury_model::share_groups::start_beyond_the_log;
use perjury_model::values::{Claim, IsolationLevel, Kind};
use perjury_report::catalogue::groups;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::PHANTOM_COMMIT,
    detect,
    premises: &[
        Premise::Commits,
        Premise::Polls,
        Premise::Start,
        Premise::Positions,
        Premise::Logs,
        Premise::Values,
    ],
    clock: Clock::With(|ctx, case| shared::commits(ctx, case.key(), case.offset)),
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::SpecificationIf(|ctx, case| {
        ctx.observed().removals.is_empty()
            && case.rows.iter().all(|row| ctx.history.op(*row) != Op::ShareState)
    }),
    damage: Damage::Other,
    definite: None,
};

/// Why no commit explains an offset.
#[derive(Debug, Clone, Copy)]
enum Why {
    /// Nobody committed it.
    Never,
    /// The operation in this row removed the group.
    Removed(usize),
    /// The operation in this row committed or found another offset.
    Replaced(usize),
}

impl Why {
    fn row(self) -> Option<usize> {
        match self {
            Why::Never => None,
            Why::Removed(row) | Why::Replaced(row) => Some(row),
        }
    }
}

/// The row that shows that every commit of this offset had been replaced when the query began.
fn replaced(
    ctx: &Context<'_>,
    before: Option<&Committed>,
    seen: &Committed,
    offset: i64,
) -> Option<usize> {
    let commits = ctx.observed().commits.get(&seen.at)?;
    let may_be_stored = |offset: i64, since: usize, until: usize| {
        commits.highest(since, until, offset).is_some_and(|commit| commit.offset == offset)
    };
    // Only such a client waits for the offsets of transactions.
    let waits = |row: usize| {
        ctx.promises.isolation(ctx.history, row) == Some(IsolationLevel::ReadCommitted)
    };
    let last = commits
        .last_before(seen.invoked)
        .filter(|(_, row)| ctx.history.op(*row) != Op::Txn || waits(seen.row));
    // An answer that no commit explains proves nothing, nor does one that may have missed a transaction's offsets.
    let shows_another = |before: &&Committed| {
        let since = commits.last_before(before.invoked).map_or(0, |(invoked, _)| invoked);
        let is_stable = !ctx.observed().transactional.contains(&seen.at.0) || waits(before.row);
        is_stable
            && before
                .offset
                .is_some_and(|told| told != offset && may_be_stored(told, since, before.row))
    };
    let told = before.filter(shows_another).map(|before| (before.invoked, before.row));
    let mut proofs = last.into_iter().chain(told);
    proofs.find(|(since, _)| !may_be_stored(offset, *since, seen.row)).map(|(_, row)| row)
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (before, seen) in answers(ctx) {
        let Some(offset) = seen.offset else { continue };
        let commits = ctx.observed().commits.get(&seen.at);
        let deletion =
            deletion(ctx, &seen.at.0, seen.invoked).filter(|_| ctx.has_all_commits(&seen.at.0));
        let is_gone =
            |(from, _)| commits.is_none_or(|c| !c.has_since(from, offset..=offset, seen.row));
        if let Some((_, deletion)) = deletion.filter(|rows| is_gone(*rows)) {
            let rows = Rows { first: ctx.began(deletion), last: seen.row };
            let terms = ctx.terms(&[], Scope::whole(None, rows));
            let unknown = || unknown_members(ctx, &seen.at.0, (deletion, next_given(ctx, seen)));
            let excuse = ctx.promises.under(terms).lost_storage().or_else(unknown);
            tally.add(
                Case::new(seen.row, ctx.key_named(&seen.at.1), &[deletion, seen.row])
                    .offset(Some(offset))
                    .excuse(excuse),
                (seen, offset, Why::Removed(deletion)),
            );
            continue;
        }
        let was_committed = commits.is_some_and(|c| c.has(offset, seen.row));
        let last = commits.and_then(|c| c.between(seen.invoked, seen.row));
        let is_new = || offset > 0 && is_beyond_the_past(ctx, &seen.at.1, offset);
        let is_known = || {
            if ctx.has_all_commits(&seen.at.0) {
                last.is_some() || is_new()
            } else {
                is_out_of_reach(ctx, seen, offset)
            }
        };
        // A log of offsets that loses its end goes back to an earlier commit.
        let is_register =
            ctx.has_all_commits(&seen.at.0) && !ctx.may_be_cut(ctx.key_named(&seen.at.1), seen.row);
        let why = match was_committed {
            true if is_register => replaced(ctx, before, seen, offset)
                .filter(|_| regression(ctx, before, seen).is_none())
                .map(Why::Replaced),
            true => None,
            false => is_known().then_some(Why::Never),
        };
        let Some(why) = why else { continue };
        if expired(ctx, &seen.at, 0, seen.row)
            || ctx.observed().has_unnamed_source(&seen.at, offset, seen.row)
        {
            continue;
        }
        let since = last.map_or(0, |range| range.proof);
        let excuse = unknown_members(ctx, &seen.at.0, (since, next_given(ctx, seen)));
        tally.add(
            Case::new(
                seen.row,
                ctx.key_named(&seen.at.1),
                &[why.row().unwrap_or(seen.row), seen.row],
            )
            .offset(Some(offset))
            .excuse(excuse)
            .weight(i64::from(was_committed)),
            (seen, offset, why),
        );
    }
    tally
        .told(
            move |(seen, offset, why)| describe(ctx, seen, offset, why),
            move |(seen, offset, why), around| sentence(ctx, seen, offset, why, around),
        )
        .and(of_share_group(ctx))
}

/// A start offset that the coordinator of the share group reported.
#[derive(Debug, Clone, Copy)]
struct StartOffset<'c> {
    key: &'c str,
    row: usize,
    offset: i64,
}

/// The start offsets of the share group that are beyond the end of the log. No acknowledgement can have moved them there.
fn of_share_group<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (key, partition) in &ctx.history.deliveries.partitions {
        let Some(id) = ctx.key_named(key) else { continue };
        if let Some((row, offset)) = start_beyond_the_log(ctx, id, &partition.starts) {
            let start = StartOffset { key, row, offset };
            tally.add(Case::new(row, id, &[row]).offset(Some(offset)), start);
        }
    }
    tally.told(
        move |StartOffset { key, row, offset }| {
            Description::of_partition(key, Some(offset)).breach(row).fault_at(ctx, row)
        },
        move |StartOffset { key, row, offset }, around| {
            format!(
                "The coordinator returned the start offset {offset} of {key} for the share group ({}){around}. That is beyond the \
                 end of the log, so the group will skip the next records.",
                ctx.op(row)
            )
        },
    )
}

fn describe(ctx: &Context<'_>, seen: &Committed, offset: i64, why: Why) -> Description {
    Description::of_partition(&seen.at.1, Some(offset))
        .promise(why.row().or_else(|| refused(ctx, seen, offset)))
        .breach(seen.row)
        .fault_at(ctx, seen.row)
}

fn sentence(ctx: &Context<'_>, seen: &Committed, offset: i64, why: Why, around: &str) -> String {
    let Committed { at: (group, key), row, .. } = seen;
    let why = match (why, refused(ctx, seen, offset)) {
        (Why::Removed(by), _) => {
            format!("no member had committed since {} removed the group", ctx.op(by))
        }
        (Why::Replaced(by), _) => {
            format!("no member had committed since {} showed another one", ctx.op(by))
        }
        (Why::Never, Some(by)) => {
            format!("only {} had tried to commit, and that failed", ctx.op(by))
        }
        (Why::Never, None) => "no member had committed".into(),
    };
    format!(
        "The coordinator returned offset {offset} of {key}{} ({}), which {why}{around}.{}",
        shared::of_group(group),
        ctx.op(*row),
        ctx.around.about_predecessor(key),
    )
}

/// Whether the log had not come as far as this offset when the history began, so that nobody had committed it before.
fn is_beyond_the_past(ctx: &Context<'_>, name: &str, offset: i64) -> bool {
    let claims = &ctx.history.claims;
    let was_sent = |id| {
        let key = ctx.index.key(id);
        key.slot_at_offset(0).is_some_and(|slot| key.sent_at(slot).is_some())
            || key
                .lowest_told
                .is_some_and(|told| told < offset && !ctx.may_be_cut(Some(id), usize::MAX))
    };
    claims.states(Claim::StartedEmpty)
        || ctx.begins_empty(name)
        || (claims.has(Claim::StartedEmpty) && ctx.key_named(name).is_some_and(was_sent))
}

/// The row at which a member of the group was next assigned anything after the offset query: the generation at the time of the query
/// is the one before.
fn next_given(ctx: &Context<'_>, seen: &Committed) -> usize {
    let later = rows_in(ctx.given(&seen.at.0, None), seen.row + 1..usize::MAX);
    later.first().copied().unwrap_or(seen.row)
}

/// Whether no client can have committed this offset automatically: it commits its position, and an application's own commits are
/// recorded where any are, or where the configuration mentions commits.
fn is_out_of_reach(ctx: &Context<'_>, seen: &Committed, offset: i64) -> bool {
    let Some(id) = ctx.key_named(&seen.at.1) else { return false };
    let config = &ctx.promises.config;
    if config.auto_commit.is_none() && ctx.observed().commits.is_empty() {
        return false;
    }
    let sought = ctx.seeks().highest(ctx.history, &seen.at.1, seen.row);
    if sought == Some(None) {
        return false;
    }
    if sought.is_none() && ctx.end_of(id).is_some_and(|end| end < offset) {
        return true;
    }
    let before =
        ctx.observed().commits.get(&seen.at).and_then(|c| c.between(seen.invoked, seen.row));
    let begins = (config.from_beginning == Some(true)).then_some(0);
    let given = ctx.deliveries().to(&seen.at.0, id);
    let stood = given
        .and_then(|given| given.before(seen.invoked))
        .filter(|(poll, _)| keeps(ctx, seen, *poll));
    let known =
        [before.map(|range| range.high).or(begins), stood.map(|(_, last)| last.saturating_add(1))];
    let from = known.into_iter().fold(None, Option::max).filter(|_| given.is_some());
    let from = from.map(|from| sought.flatten().map_or(from, |sought| from.max(sought)));

    !ctx.deliveries().is_any_doubtful()
        && from.is_some_and(|from| left_out(ctx, id, (from, offset, seen.row), given).is_some())
}

/// Whether the member to which this poll belongs still had the topic-partition when the query returned, as far as the history
/// records rebalances: another one may have begun at the end of the log.
fn keeps(ctx: &Context<'_>, seen: &Committed, poll: usize) -> bool {
    let (group, key) = &seen.at;
    ctx.promises.records_rebalances
        && rows_in(ctx.given(group, Some(key)), poll + 1..seen.row).is_empty()
}

/// The last operation before that tried to commit this offset for the group and failed.
fn refused(ctx: &Context<'_>, seen: &Committed, offset: i64) -> Option<usize> {
    let (group, key) = &seen.at;
    (0..seen.row).rev().find(|row| {
        ctx.history.kind(*row) == Kind::Fail
            && ctx.history.group(*row).unwrap_or_default() == *group
            && asked_offsets(ctx.history, *row).is_some_and(|asked| asked.of(key) == Some(offset))
    })
}
