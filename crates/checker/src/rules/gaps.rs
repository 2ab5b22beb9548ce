//! Shared code of truncated-log, stale-read and resurrected-write: each reports one class of the values that polls skipped
//! (see `facts::passed_over`).

use super::Found;
use crate::facts::Context;
use crate::facts::passed_over::{Class, Passed};
use crate::facts::tally::Tally;
use crate::report::Example;

/// The cases of this class, each with its sentence.
pub(super) fn found(
    ctx: &Context<'_>,
    class: Class,
    sentence: fn(&Context<'_>, &Passed) -> String,
) -> Found {
    Found::of(of_class(ctx, class), |case| example(ctx, &case, sentence(ctx, &case)))
}

/// All values of one class.
fn of_class(ctx: &Context<'_>, class: Class) -> Tally<Passed> {
    let mut tally = Tally::new(ctx.options.examples_max);
    for passed in ctx.passed().iter().copied().filter(|p| p.class == class) {
        let offset = ctx.index.key(passed.key).first_offset(passed.slot);
        tally.add_at(None, 0, (ctx.at(passed.poll, passed.key), offset), passed);
    }
    tally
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
