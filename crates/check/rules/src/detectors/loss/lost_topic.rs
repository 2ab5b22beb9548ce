//! # What it is
//! The topic of a watch is no longer there, and acknowledged records are gone with it.
//!
//! # How it is found
//! The watch has recorded what shows that. A case is a record that the ledger has as lost for this reason (see `perjury_model::fates::ledger`).

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::ledger::Damaged;
use perjury_model::fates::reads::Proof;
use perjury_model::logs::scope::Basis;
use perjury_report::catalogue::durability;
use perjury_report::words::capital;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::LOST_TOPIC,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |history| history.has_lost_topic(),
    confirmation: Confirmation::None,
    damage: Damage::Missing,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let Some(topic) = &ctx.around.watched.lost_topic else { return Cases::default() };
    let mut tally = Tally::new();
    for fates in ctx.fates() {
        for lost in fates.lost.iter().filter(|one| one.proof == Some(Proof::Topic)) {
            let rows = [lost.writer];
            let case = Case::new(lost.writer, fates.id, &rows).offset(lost.offset);
            tally.add(
                case.about(About::Record(lost.slot)).was_read(lost.was_read),
                (fates.id, *lost),
            );
        }
    }
    tally.told(
        move |(id, Damaged { slot, offset, writer, .. })| {
            Description::of_record(ctx, id, slot, offset).send(writer).breach(topic.row)
        },
        move |(id, Damaged { slot, offset, writer, .. }), _| {
            format!(
                "{} was acknowledged by {}. It is gone, since {}.",
                capital(&ctx.placed(id, slot, offset)),
                ctx.op(writer),
                topic.clause()
            )
        },
    )
}
