//! # What it is
//! Acknowledged values that no ok operation had polled by the end of the history.
//!
//! # How it is found
//! One case for each key and value that an ok operation sent and no ok operation polled. Records that the ledger has as lost
//! or removed are left out: nobody is still to read them.
//!
//! Under the Jepsen contract they count too, and one more quirk of the reference checker applies: if the last ok operation is the first to poll
//! a key that no ok operation ever sent to, what it polled there counts as unseen.

use super::{Case, Cases, Clock, Confirmation, Damage, Premise, Rule, Since, Tally};
use crate::catalogue::durability;
use crate::facts::Context;
use crate::facts::fates::KeyFates;
use crate::facts::index::Slot;
use crate::options::Contract;
use crate::report::Example;
use crate::words;
use perjury_history::{KeyId, Kind};
use serde_json::json;
use std::collections::BTreeSet;

pub(super) const RULE: Rule = Rule {
    entry: &durability::UNSEEN,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    faults_since: Since::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    provers: &[],
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new(ctx, RULE);
    for fates in ctx.fates() {
        let unseen = fates.unseen(ctx).count() as u64 + never_sent(ctx, fates.id);
        if unseen > 0 {
            let weight = i64::try_from(unseen).unwrap_or(i64::MAX);
            tally.add(Case::new(0, fates.id, &[]).times(unseen).weight(-weight), (fates, unseen));
        }
    }
    tally.told(move |(fates, n)| example(ctx, fates, n))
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

fn example(ctx: &Context<'_>, fates: &KeyFates, unseen: u64) -> Example {
    const VALUES_MAX: usize = 32;
    let (id, key) = (fates.id, ctx.index.key(fates.id));
    let slots: Vec<Slot> = fates.unseen(ctx).take(VALUES_MAX).collect();
    let values: Vec<_> = slots.iter().map(|s| ctx.value(key, *s)).collect();
    let ops: Vec<usize> = slots.iter().filter_map(|s| key.writer(*s)).take(4).collect();
    let name = ctx.key(id);
    let text = match values.first() {
        None => format!(
            "{} of {name} were first polled by the last operation, and no send to it was acknowledged.",
            words::counted(unseen, "value", "values")
        ),
        Some(first) => format!(
            "When the history ended, no consumer had read {} of {name}, for instance value {}.",
            words::counted(unseen, "acknowledged record", "acknowledged records"),
            words::value(first),
        ),
    };
    let mut example = match slots.first() {
        Some(slot) => ctx.example(id, *slot, None, ops, text),
        None => ctx.example(id, Slot(0), None, [], text),
    };
    example.more.insert("unseen".into(), json!(unseen));
    example.more.insert("values".into(), json!(values));
    example
}
