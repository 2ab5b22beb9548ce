//! # What it is
//! No execution of Kafka gives all the answers on a topic-partition.
//!
//! # How it is found
//! By a search in the specification (see `perjury_model::executions`), one case for each topic-partition. Nearly every violation is such an
//! answer too, so this rule is asked last, and only about topic-partitions in which the others have found nothing.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::executions::search::Refutations;
use perjury_model::logs::scope::Basis;
use perjury_model::rows::is_client;
use perjury_report::catalogue::log;
use perjury_spec::Refutation;

/// The rule.
pub const RULE: Rule = Rule {
    entry: &log::IMPOSSIBLE_ANSWER,
    // The judge knows which topic-partitions are left, and calls `cases`.
    detect: |_| Cases::default(),
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

/// The cases of the topic-partitions that no execution explains.
pub fn cases<'c>(ctx: &'c Context<'c>, refutations: &Refutations) -> Cases<'c> {
    let mut tally = Tally::new();
    for &(id, result) in refutations {
        let Ok(refutation @ Refutation { row, offset, .. }) = result else { continue };
        tally.add(Case::new(row, id, &[row]).offset(offset), (id, refutation));
    }
    tally.told(
        move |(id, refutation)| {
            Description::of_partition(&ctx.key(id), refutation.offset)
                .breach(refutation.row)
                .fault_at(ctx, refutation.row)
        },
        move |(id, refutation), around| sentence(ctx, &ctx.key(id), refutation, around),
    )
}

fn sentence(
    ctx: &Context<'_>,
    key: &str,
    Refutation { row, why, offset, .. }: Refutation,
    around: &str,
) -> String {
    let is_final = ctx.around.final_read.as_ref().is_some_and(|read| read.end == row);
    let last = match () {
        () if is_client(ctx.history, row) => ctx.op(row),
        () if is_final => "the end of the final read".into(),
        () => format!("event {}", ctx.history.index(row)),
    };
    let at = offset.map(|offset| format!("at offset {offset}, ")).unwrap_or_default();
    format!("No execution of Kafka gives all the answers on {key} up to {last}{around}: {at}{why}.")
}
