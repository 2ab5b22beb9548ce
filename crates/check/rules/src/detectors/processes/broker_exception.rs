//! # What it is
//! A broker logged a panic or an internal exception.
//!
//! # How it is found
//! From the stack traces in the history (see `brokers::processes`). Each class and place is a finding of its own.

use crate::case::{Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::brokers::processes::Exception;
use perjury_model::logs::scope::Basis;
use perjury_report::catalogue::brokers;
use std::collections::BTreeSet;

/// The rule.
pub const RULE: Rule = Rule {
    entry: &brokers::BROKER_EXCEPTION,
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
    let (mut tally, mut seen) = (Tally::new(), BTreeSet::new());
    for one in ctx.cluster.brokers.exceptions() {
        let is_repeated = !seen.insert(signature(one));
        tally.add(Case::new(one.row, None, &[one.row]).weight(is_repeated.into()), one);
    }
    tally.told(
        move |one| {
            Description::default().breach(one.row).with(Particulars::Exception(signature(one)))
        },
        move |one, _| sentence(one),
    )
}

/// The signature of its finding.
pub fn signature(one: &Exception) -> String {
    format!("{}-in-{}", one.class, one.place)
}

/// It leaves out the message, which may quote private text.
pub fn sentence(one: &Exception) -> String {
    format!("Broker {} logged an internal error: {} in {}.", one.node, one.class, one.place)
}
