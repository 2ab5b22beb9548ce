//! Shared code of truncated-log, stale-read and resurrected-write: each reports one class of the values that polls skipped
//! (see `facts::passed_over`).

use super::{About, Case, Cases, Rule, Tally};
use crate::facts::Context;
use crate::facts::passed_over::{Class, Passed};
use crate::facts::scope::Reach;
use crate::report::Example;

/// The cases of this class, each with its sentence.
pub(super) fn found<'c>(
    ctx: &'c Context<'c>,
    rule: Rule,
    class: Class,
    sentence: fn(&Context<'_>, &Passed) -> String,
) -> Cases<'c> {
    let mut tally = Tally::new(ctx, rule);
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
    tally.told(move |case| example(ctx, &case, sentence(ctx, &case)))
}

/// An example whose sentence begins with these words.
fn example(ctx: &Context<'_>, passed: &Passed, text: String) -> Example {
    let (around, fault) = ctx.fault_around(passed.poll);
    let mut rows = [passed.proof, passed.poll];
    rows.sort_unstable();
    let mut example = ctx.example(passed.key, passed.slot, None, rows, format!("{text}{around}."));
    example.fault = fault;
    example
}
