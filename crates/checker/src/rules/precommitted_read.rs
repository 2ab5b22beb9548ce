//! # What it is
//! A transaction polled a record that it sent itself.
//!
//! # How it is found
//! Every completion, of whatever type, that both sends and polls: does it poll a value of a key that it sent to that key?
//! One case at most for each operation.

use super::Found;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::tally::Tally;
use perjury_history::{F, KeyId, MopRef};

pub(super) fn run(ctx: &Context<'_>) -> Found {
    if !ctx.history.has(|f| *f == F::Txn) {
        return Found::default();
    }
    let mut cases = Vec::new();
    let mut sent: Vec<(KeyId, Slot)> = Vec::new();
    let txns = ctx.history.rows_of(|f| *f == F::Txn);
    for i in txns.filter(|i| ctx.index.is_data_completion(*i)) {
        let sends = ctx.history.mops(i).any(|m| matches!(m, MopRef::Send { .. }));
        let polls = ctx.history.mops(i).any(|m| matches!(m, MopRef::Poll(Some(_))));
        if !(sends && polls) {
            continue;
        }
        sent.clear();
        ctx.index.for_each_write(i, |key, slot, _| sent.push((key, slot)));
        sent.sort_unstable();
        let mut first = None;
        ctx.index.for_each_read(i, |key, slot, offset| {
            if first.is_none_or(|(least, _, _)| key < least)
                && sent.binary_search(&(key, slot)).is_ok()
            {
                first = Some((key, slot, offset));
            }
        });
        cases.extend(first.map(|case| (i, case)));
    }
    let mut tally = Tally::new(ctx.options.examples_max);
    for (i, case) in ctx.peers.least(cases) {
        tally.add(true, 0, ctx.at(i, case.0), (i, case));
    }
    Found::of(tally, |(i, (key, slot, offset))| {
        let (around, fault) = ctx.fault_around(i);
        let text = format!(
            "{} polled {}, which it sent itself{around}.",
            crate::words::capital(&ctx.op(i)),
            ctx.placed(key, slot, offset),
        );
        let mut example = ctx.example(key, slot, offset, [i], text);
        example.fault = fault;
        example
    })
}
