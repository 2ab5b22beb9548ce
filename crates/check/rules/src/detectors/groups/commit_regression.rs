//! # What it is
//! A group's offset commit was acknowledged, and a later query returned a lower committed offset, or none, that no commit
//! explains.
//!
//! # How it is found
//! For each response to `committed`, the rule computes the offsets that the group's commits can have left while the query was
//! open. A commit is void once a later one, invoked after its end, has ended. A commit of unknown outcome may take effect at any
//! later time, and explains only its own offset. A case is a response below all of these. Unrecorded commits, such as a client's
//! automatic ones, can only raise the offset. So a response below the previous one is also a case, unless a commit that may have
//! taken effect since has an offset that low.
//!
//! The specification decides whether an answer may be below a commit (see `perjury_model::excuses`).

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::expiry::{expired, may_commit_a_seek, unknown_members};
use perjury_model::consumers::low_offsets::low_answer;
use perjury_model::consumers::observed::Committed;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::{Basis, Reach};
use perjury_model::records::Premise;
use perjury_model::rows::Op;
use perjury_model::values::SubVia;
use perjury_report::catalogue::groups;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::COMMIT_REGRESSION,
    detect,
    premises: &[
        Premise::Commits,
        Premise::Polls,
        Premise::Positions,
        Premise::Logs,
        Premise::Values,
    ],
    clock: Clock::With(|ctx, case| shared::commits(ctx, case.key(), None)),
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Other,
    definite: None,
};

/// The offset of an earlier answer, if the group cannot have gone below it by itself.
fn told_before(ctx: &Context<'_>, before: &Committed, seen: &Committed) -> Option<i64> {
    let offset = before.offset.filter(|offset| seen.offset < Some(*offset))?;
    let commits = ctx.observed().commits.get(&seen.at);

    let stays = if ctx.has_all_commits(&seen.at.0) {
        // Otherwise it is the earlier answer that was wrong.
        commits.is_some_and(|c| c.has(offset, before.row))
    } else {
        // Consumers with assigned partitions each commit their own position.
        ctx.promises.config.sub_via == [SubVia::Subscribe]
            && !may_commit_a_seek(ctx, &seen.at.1, 0..seen.row)
    };
    let is_undone = commits
        .zip(seen.offset)
        .is_some_and(|(c, told)| c.has_since(before.invoked, i64::MIN..=told, seen.row));
    (stays && !is_undone).then_some(offset)
}

/// Every answer, after the last one about the same offset that had ended when it was asked for.
pub(crate) fn answers<'c>(
    ctx: &'c Context<'_>,
) -> impl Iterator<Item = (Option<&'c Committed>, &'c Committed)> {
    let mut answers: BTreeMap<&(String, String), Vec<&Committed>> = BTreeMap::new();
    ctx.observed().committed.iter().map(move |seen| {
        let earlier = answers.entry(&seen.at).or_default();
        let before = earlier.iter().rfind(|before| before.row < seen.invoked).copied();
        earlier.push(seen);
        (before, seen)
    })
}

/// The offset that an answer is below, the row that shows it, and what makes that legal.
pub(crate) fn regression(
    ctx: &Context<'_>,
    before: Option<&Committed>,
    seen: &Committed,
) -> Option<(i64, usize, Option<Excuse>)> {
    let range = ctx.observed().commits.get(&seen.at).and_then(|c| match seen.offset {
        Some(told) if ctx.has_all_commits(&seen.at.0) => {
            c.beside_answer(seen.invoked, seen.row, told)
        }
        _ => c.between(seen.invoked, seen.row),
    });
    if let Some(range) = range.filter(|range| seen.offset < Some(range.low)) {
        return Some((range.low, range.proof, low_answer(ctx, seen, range)));
    }
    let before = before?;
    // Nobody knows since when it had been kept.
    let offset = told_before(ctx, before, seen).filter(|_| !expired(ctx, &seen.at, 0, seen.row))?;
    Some((offset, before.row, unknown_members(ctx, &seen.at.0, (before.invoked, seen.row))))
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (before, seen) in answers(ctx) {
        if let Some((low, proof, excuse)) = regression(ctx, before, seen) {
            // After a log is cut, its consumers go back, and commit that unless every commit is recorded.
            let reach = if ctx.has_all_commits(&seen.at.0) { Reach::Commit } else { Reach::Log };
            tally.add(
                Case::new(seen.row, ctx.key_named(&seen.at.1), &[proof, seen.row])
                    .about(seen.offset.map_or(About::Place, About::Offset))
                    .reach(reach)
                    .excuse(excuse),
                (seen, low, proof),
            );
        }
    }
    tally.told(
        move |(seen, _, proof)| {
            Description::of_partition(&seen.at.1, seen.offset)
                .between(proof, seen.row)
                .fault_at(ctx, seen.row)
        },
        move |(seen, low, proof), around| {
            let Committed { at: (group, key), row, offset, .. } = seen;
            let returned =
                offset.map_or_else(|| "no offset at all".into(), |at| format!("offset {at}"));
            let is_answer = ctx.history.op(proof) == Op::Committed;
            let before =
                if is_answer { "An offset fetch had returned" } else { "A client had committed" };
            format!(
                "{before} offset {low} of {key}{} ({}). Afterwards, {} returned {returned}{around}.",
                shared::of_group(group),
                ctx.op(proof),
                ctx.op(*row),
            )
        },
    )
}
