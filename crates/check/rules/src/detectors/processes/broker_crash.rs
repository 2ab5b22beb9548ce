//! # What it is
//! The process of a broker ended without a fault, or did not survive its restart.
//!
//! # How it is found
//! From the exits of the processes that Perjury started (see `brokers::processes`). In a watch, restarts are the operator's own.

use crate::case::{Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::brokers::processes::Crash;
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Basis;
use perjury_report::catalogue::brokers;
use perjury_report::words;

pub(crate) const RULE: Rule = Rule {
    entry: &brokers::BROKER_CRASH,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const BAD_DISK: &str = "Its disk was full or damaged by a fault, and a broker shuts down when it has no usable log directory (KIP-112).";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for crash in ctx.cluster.brokers.crashes().iter().filter(|_| !ctx.around.is_watch) {
        let excuse = crash.bad_disk.map(|row| Excuse::unspecified(BAD_DISK, Event::Fault(row)));
        tally.add(Case::new(crash.row, None, &[crash.row]).excuse(excuse), crash);
    }
    tally.told(
        move |&Crash { row, exit, ref last_error, .. }| {
            let exit = Particulars::Exit { code: exit.code, signal: exit.signal };
            Description::default().breach(row).with(exit).logged(last_error.as_deref())
        },
        move |&Crash { node, exit, ref last_error, .. }, _| {
            let logged = last_error
                .as_ref()
                .map(|error| format!(" The last error that it logged was {error}."));
            let logged = logged.unwrap_or_default();
            let when = words::duration(i64::try_from(exit.at_ns).unwrap_or(i64::MAX));
            format!("Broker {node} went down {when} into the run ({exit}), although no fault had stopped that process.{logged}")
        },
    )
}
