//! # What it is
//! A topic-partition took no write for longer than the budget `gap_ms`, or else than 30 s.
//!
//! # How it is found
//! From the outages of all topic-partitions (see `perjury_model::producers::outages`): the longest around each fault, and the longest of all.

use super::durations::ns;
use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::brokers::faults::Fault;
use perjury_model::logs::scope::Basis;
use perjury_model::producers::outages::Outage;
use perjury_model::recovery::elections::ms;
use perjury_model::rows::{Op, ends_producer};
use perjury_report::catalogue::availability;
use perjury_report::words::{self, duration};
use std::collections::BTreeSet;

pub(crate) const RULE: Rule = Rule {
    entry: &availability::AVAILABILITY_GAP,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (outages, limit) = (ctx.outages(), ns(ctx.promises.budgets.gap_ms.unwrap_or(30_000)));
    let of_faults =
        ctx.cluster.faults.timeline().iter().map(|fault| (Some(fault), outages.during(fault)));
    let (mut tally, mut counted) = (Tally::new(), BTreeSet::new());
    for (fault, outage) in of_faults.chain([(None, outages.worst())]) {
        if let Some(outage) =
            outage.filter(|outage| ms(outage.ns) > ms(limit) && counted.insert(*outage))
        {
            tally.add(Case::new(0, None, &[]).weight(-outage.ns), (fault, outage));
        }
    }
    tally.told(
        move |(fault, outage)| describe(ctx, fault, outage),
        move |(fault, outage), _| sentence(ctx, fault, outage),
    )
}

fn describe(ctx: &Context<'_>, fault: Option<&Fault>, outage: Outage) -> Description {
    let ended = fault.and_then(|fault| ended_producer(ctx, fault.id));
    Description::of_partition(&ctx.key(outage.key()), None)
        .breach(ended.map(|(row, _)| row))
        .lasting(outage.ns)
        .during(fault)
}

fn sentence(ctx: &Context<'_>, fault: Option<&Fault>, outage: Outage) -> String {
    let (key, long) = (ctx.key(outage.key()), duration(outage.ns));
    let mut text = match fault {
        Some(Fault { id, f, .. }) => {
            format!("Around fault {id} ({f}), no send to {key} succeeded for {long}.")
        }
        None => {
            format!("No send to {key} succeeded for {long}, from {} on.", duration(outage.began()))
        }
    };
    let ended = fault.and_then(|fault| ended_producer(ctx, fault.id));
    if let Some((row, code)) = ended {
        let send = words::capital(&ctx.op(row));
        text += &format!(
            " {send} ended with {code}, after which its idempotent producer could not continue."
        );
    }
    text
}

/// The first send that ended its producer between a fault and the next one: the row of its completion, and the error.
fn ended_producer<'a>(ctx: &Context<'a>, fault: u64) -> Option<(usize, &'a str)> {
    let first = ctx.cluster.faults.with_id(fault)?.row;
    let next = ctx.cluster.faults.next_after(first).map_or(ctx.history.len(), |next| next.row);
    (first..next).find_map(|row| {
        let is_send = matches!(ctx.history.op(row), Op::Send | Op::Txn) && ctx.index.is_data(row);
        let error = ctx.history.error(row).filter(|_| is_send)?;
        ends_producer(error).then_some((row, error.code.as_str()))
    })
}
