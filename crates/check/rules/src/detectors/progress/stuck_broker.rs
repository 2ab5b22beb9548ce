//! # What it is
//! A broker was started again after a fault, and never answered.
//!
//! # How it is found
//! The healing of the fault waited for it in vain, and no probe got an answer until the run was done. That is a violation after the
//! budget `recovery_ms`, or else after 60 s.

use super::durations::ns;
use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::brokers::processes::Stuck;
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Basis;
use perjury_report::catalogue::brokers;
use perjury_report::words;

pub(crate) const RULE: Rule = Rule {
    entry: &brokers::STUCK_BROKER,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const TOO_SOON: &str =
    "The run ended before the broker had used up its time, which --budget recovery_ms sets.";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (around, mut tally) = (ctx.around, Tally::new());
    for stuck in
        ctx.cluster.brokers.stuck().filter(|_| around.is_done && around.interrupted.is_none())
    {
        let row = stuck.row;
        let took =
            ctx.history.time(row).zip(around.end).map_or(0, |(from, to)| around.between(from, to));
        let excuse = (took <= ns(ctx.promises.budgets.recovery_ms.unwrap_or(60_000)))
            .then(|| Excuse::unspecified(TOO_SOON, Event::Unrecorded));
        tally.add(Case::new(row, None, &[row]).excuse(excuse), (stuck, took));
    }
    tally.told(
        move |(Stuck { row, last_error, .. }, took)| {
            Description::default().breach(row).lasting(took).logged(last_error)
        },
        move |(Stuck { node, last_error, .. }, took), _| {
            let logged =
                last_error.map(|error| format!(" The last error that it logged was {error}."));
            format!(
                "Broker {node} was started again, and had not answered when the run ended {} later.{}",
                words::duration(took),
                logged.unwrap_or_default()
            )
        },
    )
}
