//! # What it is
//! Send A was acknowledged before send B was invoked, both to the same topic-partition, yet A comes after B.
//!
//! # How it is found
//! Walking the offsets of a key from the last to the first, with the earliest acknowledgement seen so far: a value whose
//! send was invoked after that acknowledgement is too early in the log. One case for each such value B; linear. Only
//! values with exactly one offset count, so that a duplicate moves nothing; A's send is ok, B's may have any outcome.

use super::Found;
use crate::facts::Context;
use crate::facts::index::{KeyIndex, Slot};
use crate::facts::tally::Tally;
use crate::report::Example;
use perjury_history::{KeyId, Kind};
use serde_json::json;

/// A later send (the slot that is too early in the log), and the earlier one.
type Case = (KeyId, Slot, Slot);

fn single(key: &KeyIndex, slot: Slot, place: u32) -> bool {
    key.first_and_last(slot) == Some((place, place))
        && !key.was_sent_again(slot)
        && !key.has_older(slot)
}

fn reversed(ctx: &Context<'_>, id: KeyId, key: &KeyIndex) -> Tally<Case> {
    let mut tally = Tally::new(ctx.options.examples_max);
    let mut earliest: Option<(usize, Slot)> = None;
    let places = u32::try_from(key.len()).unwrap_or(u32::MAX);
    for place in (0..places).rev() {
        let slot = key.picked_at(place);
        if !single(key, slot, place) {
            continue;
        }
        if let Some((acknowledged, before)) = earliest
            && let Some(sent) = key.sent_at(slot)
            && acknowledged < sent
        {
            tally.add(true, 0, ctx.at(sent, id), (id, slot, before));
        }
        let ok = key.writer(slot).filter(|_| key.was_sent(slot, Kind::Ok));
        if let Some(writer) = ok.filter(|w| earliest.is_none_or(|(e, _)| *w < e)) {
            earliest = Some((writer, slot));
        }
    }
    tally
}

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let mut all = Tally::new(ctx.options.examples_max);
    for tally in ctx.index.map_keys(ctx.options.threads, |id, key| reversed(ctx, id, key)) {
        all.merge(tally);
    }
    Found::of(all, |case| example(ctx, case))
}

fn example(ctx: &Context<'_>, (id, later, earlier): Case) -> Example {
    let key = ctx.index.key(id);
    let offset = |slot| key.index(slot).map(|i| key.offset_at(i));
    let acknowledged = key.writer(earlier).unwrap_or_default();
    let sent = key.sent_at(later).unwrap_or_default();
    let row = key.writer(later).unwrap_or(sent);
    let (around, fault) = ctx.fault_over(&[acknowledged, row]);
    let text = format!(
        "{} was acknowledged by {}{around} before {} sent value {}, yet value {} comes before it, at offset {}.",
        crate::words::capital(&ctx.placed(id, earlier, offset(earlier))),
        ctx.op(acknowledged),
        ctx.op(row),
        ctx.quoted(key, later),
        ctx.quoted(key, later),
        offset(later).unwrap_or_default(),
    );
    let mut example = ctx.example(id, later, offset(later), [acknowledged, sent, row], text);
    example.more.insert("earlier".into(), json!(ctx.value(key, earlier)));
    example.more.insert("earlier_offset".into(), json!(offset(earlier)));
    example.fault = fault;
    example
}
