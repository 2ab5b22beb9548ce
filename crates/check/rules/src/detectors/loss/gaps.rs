//! Shared code of truncated-log, stale-read and resurrected-write: each reports one class of the values that polls skipped
//! (see `perjury_model::fates::passed_over`).

use crate::case::{About, Case, Cases, Description, Tally};
use crate::context::Context;
use perjury_model::fates::passed_over::{Class, Passed};
use perjury_model::logs::scope::Reach;

/// The cases of this class, each with its sentence.
pub(crate) fn found<'c>(
    ctx: &'c Context<'c>,

    class: Class,
    sentence: fn(&Context<'_>, &Passed) -> String,
) -> Cases<'c> {
    let mut tally = Tally::new();
    for passed in ctx.passed().iter().copied().filter(|p| p.class == class) {
        let offset = ctx.index.key(passed.key).first_offset(passed.slot);
        tally.add(
            Case::new(passed.poll, passed.key, &[passed.proof, passed.poll])
                .offset(offset)
                .reach(Reach::Record)
                .about(About::Record(passed.slot))
                .since(ctx.index.key(passed.key).first_sent_at(passed.slot)),
            passed,
        );
    }
    tally.told(
        move |case| describe(ctx, &case),
        move |case, around| format!("{}{around}.", sentence(ctx, &case)),
    )
}

fn describe(ctx: &Context<'_>, &Passed { key, slot, proof, poll, .. }: &Passed) -> Description {
    Description::of_record(ctx, key, slot, None)
        .between(proof.min(poll), proof.max(poll))
        .fault_at(ctx, poll)
}
