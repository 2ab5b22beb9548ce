//! # What it is
//! A batch in a dump begins at or below the last offset of the one before it.
//!
//! # How it is found
//! One case for each such pair of neighbours in a replica's dump. The reader has told apart the dumps that were appended to one another.

use super::Found;
use crate::facts::Context;
use crate::facts::tally::Tally;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let mut tally = Tally::new(ctx.options.examples_max);
    for pair @ [(_, before), (row, next)] in
        ctx.history.printed.dumps.iter().flat_map(|dump| dump.array_windows())
    {
        if next.first <= before.last {
            tally.add_at(None, 0, (ctx.at_named(*row, &next.key), Some(next.first)), pair);
        }
    }
    Found::of(tally, |[(first, before), (second, next)]| {
        let text = format!(
            "In {}, the batch that ends at offset {} of {} is followed by one that begins at offset {}.",
            next.file, before.last, next.key, next.first
        );
        ctx.note(Some(&next.key), Some(next.first), [*first, *second], text)
    })
}
