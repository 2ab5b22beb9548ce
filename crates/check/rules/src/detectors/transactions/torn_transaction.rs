//! # What it is
//! A transaction that must have committed lost some of its records while others of them were read.
//!
//! # How it is found
//! Only where the configuration says that operations are transactions. Every operation with at least one record that is a
//! lost write, and at least one that an ok operation read. One case for each operation.

use crate::case::{About, Case, Cases, Damage, Description, Particulars, Record, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::fates::losses::excuse;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{OF_LOSS, Slot};
use perjury_model::values::KeyId;
use perjury_report::catalogue::transactions;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &transactions::TORN_TRANSACTION,
    detect,
    premises: OF_LOSS,
    clock: Clock::None,
    rests_on: Basis::Operations,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    definite: None,
};

/// What was lost of one operation, and what was read.
#[derive(Clone)]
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
    for lost in ctx.lost().iter().filter(|lost| ctx.promises.atomic(ctx.history.op(lost.writer))) {
        by_writer.entry(lost.writer).or_default().push((lost.key, lost.slot));
    }
    let mut tally = Tally::new();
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
    tally.told(move |case| describe(ctx, case), move |case, around| sentence(ctx, &case, around))
}

fn describe(ctx: &Context<'_>, Details { writer, lost, reader, .. }: Details) -> Description {
    Description::of_record(ctx, lost[0].0, lost[0].1, None)
        .send(writer)
        .breach(reader)
        .with(Particulars::Torn(lost.iter().map(|&(key, slot)| Record { key, slot }).collect()))
        .fault_near(ctx, ctx.history.time(writer), ctx.history.time(reader))
}

fn sentence(ctx: &Context<'_>, case: &Details, around: &str) -> String {
    const NAMED_MAX: usize = 4;
    let missing = Vec::from_iter(case.lost.iter().map(|(key, slot)| ctx.placed(*key, *slot, None)));
    let (reader, (key, slot, offset)) = (case.reader, case.read);
    format!(
        "{} took effect only in part{around}: a consumer received {} ({}), but nobody ever received {}.",
        perjury_report::words::capital(&ctx.op(case.writer)),
        ctx.placed(key, slot, offset),
        ctx.op(reader),
        perjury_report::words::list_some(&missing, NAMED_MAX),
    )
}
