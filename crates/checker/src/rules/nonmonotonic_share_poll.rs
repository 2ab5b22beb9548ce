//! # What it is
//! Within a poll of a share consumer the offsets of a partition do not increase (KIP-932).
//!
//! # How it is found
//! From the logs of verifiable share consumers. One case for each step back.

use super::{Case, Cases, Clock, Confirmation, Premise, Rule, Scope, Since, Tally};
use crate::catalogue::files;
use crate::facts::Context;
use perjury_history::printed::{Remark, Shared};

pub(super) const RULE: Rule = Rule {
    entry: &files::NONMONOTONIC_SHARE_POLL,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    faults_since: Since::FirstUse,
    scope: Scope::History(|history| history.is_printed()),
    confirmation: Confirmation::None,
    is_exercised: |has| has.has_share_poll(),
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new(ctx, RULE);
    for (row, remark) in &ctx.history.printed.remarks {
        let Remark::SharePoll(poll) = remark else { continue };
        for [before, next] in poll.offsets.array_windows().filter(|[before, next]| next <= before) {
            tally.add(
                Case::new(ctx.at_named(*row, &poll.key), &[*row]).offset(Some(*next)),
                (*row, poll, before, next),
            );
        }
    }
    tally.told(move |(row, Shared { key, file, .. }, before, next)| {
        let text = format!(
            "Within one poll in {file}, offset {before} of {key} was followed by offset {next}."
        );
        ctx.note(Some(key), Some(*next), [row], text)
    })
}
