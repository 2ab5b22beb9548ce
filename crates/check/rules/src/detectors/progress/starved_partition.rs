//! # What it is
//! A consumer owned a topic-partition and kept polling, but for a long time received none of the records past its position; or the members
//! of a group did so in turn.
//!
//! # How it is found
//! The model follows the position of each consumer and group (see `perjury_model::recovery::starvation`). A case is listed above the
//! declared budget (`delivery_ms`), or else above 60 s unless the history shows its recovery (see `stuck`). No case is sound for
//! `read_committed` consumers, which may wait for an open transaction, or for a member that does not record its rebalances.

use crate::case::{Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::recovery::stalls::listed_from;
use perjury_model::recovery::starvation::{self, Reader, Starved};
use perjury_report::catalogue::availability;
use perjury_report::words::duration;

pub(crate) const RULE: Rule = Rule {
    entry: &availability::STARVED_PARTITION,
    detect,
    premises: &[Premise::Polls, Premise::Positions],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let limit = listed_from(ctx, ctx.promises.budgets.delivery_ms).map(super::durations::ns);
    let Some(limit) = limit.filter(|limit| ctx.around.end > Some(*limit)) else {
        return Cases::default();
    };
    let mut tally = Tally::new();
    for one in starvation::find(ctx, limit) {
        let rows = one.rows;
        tally.add(Case::new(rows[2], one.key, &rows).excuse(one.excuse).weight(-one.ns), one);
    }
    tally.told(move |case| describe(ctx, case), move |case, _| sentence(ctx, &case))
}

fn describe(ctx: &Context<'_>, case: Starved) -> Description {
    let [stood, sent, poll] = case.rows;
    let group = match case.who {
        Reader::Group(group) => Particulars::StuckGroup(group),
        Reader::Alone(_) => Particulars::None,
    };
    Description::of_partition(&ctx.key(case.key), Some(case.offset))
        .also([stood])
        .send(sent)
        .breach(poll)
        .in_order_of_rows()
        .lasting(case.ns)
        .with(group)
}

fn sentence(ctx: &Context<'_>, case: &Starved) -> String {
    let [stood, sent, poll] = case.rows;
    let key = ctx.key(case.key);
    let who = match &case.who {
        Reader::Alone(process) => format!("client {process}"),
        Reader::Group(group) => format!("group {group}"),
    };
    format!(
        "Offset {} of {key} was acknowledged by {}; {who}, which had reached it with {}, polled for {} without receiving it, the last time \
         with {}.",
        case.offset,
        ctx.op(sent),
        ctx.op(stood),
        duration(case.ns),
        ctx.op(poll),
    )
}
