//! # What it is
//! The first value that a process sends to a key in one operation is not above the last value that it sent to that key in its
//! previous operation.
//!
//! # How it is found
//! The walk remembers for each process and key the last ok or info operation that sent to it. A completed assign or subscribe keeps
//! only the keys that it lists. A case is sound if the acknowledged offsets show it, or if every offset of the later value is at or
//! below every offset of the earlier.
//!
//! Operations that one producer has in flight together each have their own process, and record their `producer`. They are ordered
//! by invocation. Such a case is sound if the producer must preserve that order, and the first copies of the two records do not.
//! It is sound only with the claim `send-order`: threads that share a producer need not enqueue in the order of their invocations.

use super::jumps;
use crate::case::{Cases, Damage};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::consumers::walk::Jump;
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::{Excuse, Lookalike};
use perjury_model::logs::scope::Basis;
use perjury_model::options::Contract;
use perjury_model::producers::excuses::overtaken;
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::Field;
use perjury_model::values::{Claim, KeyId, Kind};
use perjury_report::catalogue::order;
use rustc_hash::FxHashMap;

pub(crate) const RULE: Rule = Rule {
    entry: &order::NONMONOTONIC_SEND,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::SpecificationIf(shared::are_ordered_by_rows),
    damage: Damage::Misplaced,
    definite: Some(&[Definite::Keeps(Claim::AllFaults), Definite::OwnValue]),
};

const CONCURRENT: &str = "The two sends were concurrent. If different threads made them, either may have reached their shared producer \
                          first.";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut all = Vec::new();
    if ctx.options.contract == Contract::Kafka {
        in_flight(ctx, &mut all);
    }
    jumps::sends(ctx, &ctx.walk.send_back).and(jumps::sends(ctx, all))
}

/// Compares each acknowledged record with the one that its producer sent before, in another operation that had not ended.
fn in_flight(ctx: &Context<'_>, all: &mut Vec<Jump>) {
    let history = ctx.history;
    let mut last: FxHashMap<(u64, KeyId), (usize, Slot, i64)> = FxHashMap::default();
    let naming = history.rows_that_may_say(Field::Producer);
    for invoked in naming.filter(|row| history.kind(*row) == Kind::Invoke) {
        let producer = history.producer(invoked);
        let ended = history.pair(invoked).filter(|row| ctx.is_ok(*row));
        let (Some(producer), Some(row)) = (producer, ended) else { continue };
        ctx.index.for_each_write(row, |key, slot, offset| {
            let Some(offset) = offset else { return };
            let earlier = last.insert((producer, key), (row, slot, offset));
            let is_back = |(before, _, at): &(usize, Slot, i64)| {
                offset <= *at && invoked < *before && *before != row
            };
            let Some((before, from, at)) = earlier.filter(is_back) else { return };
            let table = ctx.index.key(key);
            let first = |slot, told| table.first_copy((slot, Some(told)));
            let is_unordered = !history.claims.has(Claim::SendOrder);
            let excuse = overtaken(&ctx.promised_to(before))
                .or_else(|| is_unordered.then_some(Excuse::unspecified(CONCURRENT, Event::Clients)))
                .or_else(|| {
                    (first(from, at) < first(slot, offset)).then(|| Lookalike::Copy.into())
                });
            let delta = i64::from(table.index_from(offset)) - i64::from(table.index_from(at));
            let (Ok(before), Ok(row)) = (u32::try_from(before), u32::try_from(row)) else { return };
            let jump =
                Jump::new(key, (before, row), ((from, Some(at)), (slot, Some(offset))), delta);
            all.push(Jump { excuse, ..jump });
        });
    }
}
