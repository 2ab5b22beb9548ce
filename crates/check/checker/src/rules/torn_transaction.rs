//! # What it is
//! A transaction that must have committed lost some of its records while others of them were read.
//!
//! # How it is found
//! Only where the configuration says that operations are transactions. Every operation with at least one record that is a
//! lost write, and at least one that an ok operation read. One case for each operation.

use super::{About, Case, Cases, Clock, Confirmation, Damage, Prover, Rule, Since, Tally};
use crate::catalogue::transactions;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::losses::excuse;
use crate::facts::premises::OF_LOSS;
use crate::report::Example;
use perjury_history::KeyId;
use serde_json::json;
use std::collections::BTreeMap;

pub(super) const RULE: Rule = Rule {
    entry: &transactions::TORN_TRANSACTION,
    detect,
    premises: OF_LOSS,
    clock: Clock::None,
    faults_since: Since::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    provers: &[Prover::Markers, Prover::CoordinatorLog, Prover::Fetch],
    definite: None,
};

/// What was lost of one operation, and what was read.
struct Details {
    writer: usize,
    /// Ascending.
    lost: Vec<(KeyId, Slot)>,
    reader: usize,
    read: (KeyId, Slot, Option<i64>),
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    if ctx.promises.config.transactional != Some(true) {
        return Cases::default();
    }
    let mut by_writer: BTreeMap<usize, Vec<(KeyId, Slot)>> = BTreeMap::new();
    for lost in ctx.lost().iter().filter(|lost| ctx.promises.atomic(ctx.history.f(lost.writer))) {
        by_writer.entry(lost.writer).or_default().push((lost.key, lost.slot));
    }
    let mut tally = Tally::new(ctx, RULE);
    for (writer, mut lost) in by_writer {
        let Some((key, slot, reader)) = ctx.index.read_of(writer) else { continue };
        let own = ctx.index.key(key).senders(slot).iter().find(|one| one.row == writer);
        let reader = ctx
            .index
            .taken_by(writer)
            .filter(|_| own.is_some() && !ctx.is_ok(writer))
            .unwrap_or(reader);
        let read = (key, slot, own.and_then(|one| one.offset));
        lost.sort_unstable();
        tally.add(
            Case::new(writer, lost[0].0, &[writer, reader])
                .about(About::Torn(lost[0].1))
                .until(None)
                .excuse(excuse(ctx, writer)),
            Details { writer, lost, reader, read },
        );
    }
    tally.told(move |case| example(ctx, &case))
}

fn example(ctx: &Context<'_>, case: &Details) -> Example {
    const NAMED_MAX: usize = 4;
    let missing = Vec::from_iter(case.lost.iter().map(|(key, slot)| ctx.placed(*key, *slot, None)));
    let (reader, (key, slot, offset)) = (case.reader, case.read);
    let (written, visible) = (ctx.history.time(case.writer), ctx.history.time(reader));
    let (around, fault) = ctx.fault_near(written, visible);
    let text = format!(
        "{} took effect only in part{around}: a consumer received {} ({}), but nobody ever received {}.",
        crate::words::capital(&ctx.op(case.writer)),
        ctx.placed(key, slot, offset),
        ctx.op(reader),
        crate::words::list_some(&missing, NAMED_MAX),
    );
    let (lost_key, lost_slot) = case.lost[0];
    let mut example = ctx.example(lost_key, lost_slot, None, [case.writer, reader], text);
    example.more.insert("lost".into(), json!(missing));
    example.fault = fault;
    example
}
