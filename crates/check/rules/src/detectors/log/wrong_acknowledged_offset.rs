//! # What it is
//! A send was acknowledged with an offset that holds another record, or none; the record itself is elsewhere.
//!
//! # How it is found
//! Based on what polls returned (see `perjury_model::records::Misnamed`). A case is sound if acknowledgements are durable: otherwise
//! the record may have been at that offset and been lost, while an earlier attempt left a copy elsewhere.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_report::catalogue::log;
use perjury_report::words::capital;

pub(crate) const RULE: Rule = Rule {
    entry: &log::WRONG_ACKNOWLEDGED_OFFSET,
    detect,
    premises: &[Premise::OwnValues, Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Misplaced,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::OwnValue,
        Definite::OneCopy,
        Definite::KnownProducers,
    ]),
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for case in &ctx.misnamed {
        let excuse = ctx.promises.loss(ctx.acks(case.rows[0]));
        tally.add(Case::new(case.rows[0], case.key, &case.rows).excuse(excuse), *case);
    }
    tally.told(
        move |case| {
            Description::of_record(ctx, case.key, case.slot, Some(case.named))
                .send(case.rows[0])
                .breach(case.rows[1])
                .fault_over(ctx, &case.rows)
        },
        move |case, around| {
            let [sent, poll] = case.rows;

            let table = ctx.index.key(case.key);
            format!(
                "{} was told offset {} of {} for value {}{around}; {}, and {} returned value {} at offset {}.",
                capital(&ctx.op(sent)),
                case.named,
                ctx.key(case.key),
                ctx.quoted(table, case.slot),
                case.instead.map_or_else(
                    || "no poll returned anything there".into(),
                    |instead| format!("that offset holds value {}", ctx.quoted(table, instead)),
                ),
                ctx.op(poll),
                ctx.quoted(table, case.slot),
                case.found,
            )
        },
    )
}
