//! # What it is
//! Acknowledged values that no ok operation had polled by the end of the history.
//!
//! # How it is found
//! One case for each key and value that an ok operation sent and no ok operation polled. Records that the ledger has as lost
//! or removed are left out: nobody is still to read them.
//!
//! Under the Jepsen contract they count too, and one more quirk of the reference checker applies: if the last ok operation is the first to poll
//! a key that no ok operation ever sent to, what it polled there counts as unseen.

use crate::case::{Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::ledger::KeyFates;
use perjury_model::logs::scope::Basis;
use perjury_model::options::Contract;
use perjury_model::records::{Premise, Slot};
use perjury_model::values::{KeyId, Kind};
use perjury_report::catalogue::durability;
use perjury_report::words;
use std::collections::BTreeSet;

pub(crate) const RULE: Rule = Rule {
    entry: &durability::UNSEEN,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for fates in ctx.fates() {
        let unseen = fates.unseen(ctx).count() as u64 + never_sent(ctx, fates.id);
        if unseen > 0 {
            let weight = i64::try_from(unseen).unwrap_or(i64::MAX);
            tally.add(Case::new(0, fates.id, &[]).times(unseen).weight(-weight), (fates, unseen));
        }
    }
    tally.told(
        move |(fates, n)| describe(ctx, fates, n),
        move |(fates, n), _| sentence(ctx, fates, n),
    )
}

/// The values that the last ok operation polled of a key to which no ok operation sent, if nobody polled it before.
fn never_sent(ctx: &Context<'_>, id: KeyId) -> u64 {
    if ctx.options.contract != Contract::Jepsen {
        return 0;
    }
    let key = ctx.index.key(id);
    if key.slots().any(|s| key.was_sent(s, Kind::Ok)) {
        return 0;
    }
    let last = (0..ctx.history.len()).rev().find(|i| ctx.is_ok(*i) && ctx.index.is_data(*i));
    let Some(last) = last else { return 0 };
    let mut polled = BTreeSet::new();
    ctx.index.for_each_read(last, |k, slot, _| {
        if k == id {
            polled.insert(slot);
        }
    });
    let first = key.slots().filter_map(|s| key.first_read(s)).min();
    if first == Some(last) { polled.len() as u64 } else { 0 }
}

fn describe(ctx: &Context<'_>, fates: &KeyFates, count: u64) -> Description {
    const VALUES_MAX: usize = 32;
    let (id, key) = (fates.id, ctx.index.key(fates.id));
    let slots = Vec::from_iter(fates.unseen(ctx).take(VALUES_MAX));
    let values = slots.iter().map(|slot| ctx.value(key, *slot)).collect();
    let mut sends = slots.iter().filter_map(|slot| key.writer(*slot)).take(4);
    Description::of_record(ctx, id, slots.first().copied().unwrap_or(Slot(0)), None)
        .send(sends.next())
        .also(sends)
        .with(Particulars::Unseen { count, values })
}

fn sentence(ctx: &Context<'_>, fates: &KeyFates, unseen: u64) -> String {
    let (id, key) = (fates.id, ctx.index.key(fates.id));
    let name = ctx.key(id);
    match fates.unseen(ctx).next() {
        None => format!(
            "{} of {name} were first polled by the last operation, and no send to it was acknowledged.",
            words::counted(unseen, "value", "values")
        ),
        Some(first) => format!(
            "When the history ended, no consumer had read {} of {name}, for instance value {}.",
            words::counted(unseen, "acknowledged record", "acknowledged records"),
            ctx.quoted(key, first),
        ),
    }
}
