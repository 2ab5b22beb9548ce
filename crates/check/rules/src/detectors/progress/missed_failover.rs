//! # What it is
//! While a broker was down, a producer could not write, although a control client could write to the same partitions.
//!
//! # How it is found
//! From the rows about producers that stalled before the healing. `perjury_model::recovery::control` says for how long the control worked while the only
//! faults were dead brokers. That has to be longer than the producer's timeouts, and the brokers must not have refused the producer.

use super::durations::ns;
use crate::case::{Case, Cases, Description, Tally};
use crate::context::Context;
use crate::detectors::processes::client_crash;
use crate::rule::Rule;
use crate::sentences::stalls;
use perjury_model::recovery::control::{self, Failover};
use perjury_model::rows::EarlyStall;
use perjury_report::catalogue::clients;
use perjury_report::words;

pub(crate) const RULE: Rule =
    Rule { entry: &clients::MISSED_FAILOVER, detect, ..client_crash::RULE };

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for one @ EarlyStall { row, stall, timeouts_ms } in &ctx.around.witnessed.stalls {
        let failover = control::longest_failover(ctx, stall);
        if let Some(failover) = failover.filter(|failover| {
            failover.period.to - failover.period.from >= ns(*timeouts_ms)
                && stall.requests.is_some()
                && control::refusals(stall, failover.period.from).next().is_none()
        }) {
            tally.add(Case::new(*row, None, &[*row]), (one, failover));
        }
    }
    tally.told(
        move |(EarlyStall { row, stall, .. }, _)| {
            Description::default().breach(*row).lasting(stall.until - stall.since)
        },
        move |(EarlyStall { stall, .. }, Failover { dead, successes, period }), _| {
            let (took, keys) = (stall.until - stall.since, words::list_some(&stall.keys, 4));
            let (task, done) = match &stall.id {
                Some(id) => (
                    format!("end a transaction of {id}"),
                    "with the same coordinator committed a transaction".to_owned(),
                ),
                None => (format!("write to {keys}"), format!("wrote to {keys}")),
            };
            format!(
                "Client {} could not {task} for {}. While {} {} {} down, a client of librdkafka {done} {} within {}. {}",
                stall.process.unwrap_or_default(),
                words::duration(took),
                if dead.len() == 1 { "broker" } else { "brokers" },
                words::list(dead),
                if dead.len() == 1 { "was" } else { "were" },
                words::counted(successes, "time", "times"),
                words::duration(period.to - period.from),
                stalls::requests_in_words(stall).unwrap_or_default(),
            )
        },
    )
}
