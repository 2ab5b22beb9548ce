//! # What it is
//! A transaction that must have committed lost some of its records while others of them were read.
//!
//! # How it is found
//! Only where the configuration says that operations are transactions. Every operation with at least one record that is a
//! lost write, and at least one that an ok operation read. One case for each operation.

use super::{
    About, Case, Cases, Clock, Confirmation, Damage, Promise, Prover, Rule, Scope, Since, Tally,
};
use crate::catalogue::transactions;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::losses::excuse;
use crate::facts::premises::OF_LOSS;
use crate::observations::Row;
use crate::report::Example;
use perjury_history::{F, KeyId};
use serde_json::json;
use std::collections::BTreeMap;

pub(super) const RULE: Rule = Rule {
    entry: &transactions::TORN_TRANSACTION,
    promises: &[Promise::AtomicTransactions],
    detect,
    premises: OF_LOSS,
    clock: Clock::None,
    faults_since: Since::Operations,
    scope: Scope::Partition,
    confirmation: Confirmation::Specification,
    damage: Damage::Missing,
    provers: &[Prover::Markers, Prover::CoordinatorLog, Prover::Fetch],
    is_exercised: |has| has.history.has(|f| *f == F::Txn),
    definite: None,
};

/// What was lost of one operation, and what was read.
struct Details {
    writer: usize,
    /// Ascending, each with its words.
    lost: Vec<(KeyId, Slot, String)>,
    reader: usize,
    read: String,
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    if ctx.promises.config.transactional != Some(true) {
        return Cases::default();
    }
    let is_whole = |writer: usize| ctx.promises.atomic(ctx.history.f(writer));
    let lost = || ctx.lost().iter().filter(|lost| is_whole(lost.writer));
    let reads = ctx.history.looked_up(
        "read parts",
        lost().map(|lost| Row(lost.writer)).collect(),
        |Row(writer)| {
            let (key, slot, reader) = ctx.index.read_of(*writer)?;
            let own = ctx.index.key(key).senders(slot).iter().find(|one| one.row == *writer);
            let reader = ctx
                .index
                .taken_by(*writer)
                .filter(|_| own.is_some() && !ctx.is_ok(*writer))
                .unwrap_or(reader);
            Some((key, Row(reader), ctx.placed(key, slot, own.and_then(|one| one.offset))))
        },
    );
    let torn = lost().filter(|lost| reads.contains_key(&Row(lost.writer)));
    let torn = torn.map(|l| (Row(l.writer), (l.key, l.slot, ctx.placed(l.key, l.slot, None))));
    let mut by_writer: BTreeMap<Row, Vec<_>> = BTreeMap::new();
    for (writer, record) in ctx.history.pooled("lost parts", torn.collect()) {
        by_writer.entry(writer).or_default().push(record);
    }
    let mut tally = Tally::new(ctx, RULE);
    for (Row(writer), (_, Row(reader), read)) in reads {
        let Some(mut lost) = by_writer.remove(&Row(writer)) else { continue };
        lost.sort_unstable();
        tally.add(
            Case::new(ctx.at(writer, lost[0].0), &[writer, reader])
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
    let missing: Vec<&String> = case.lost.iter().map(|(.., words)| words).collect();
    let reader = case.reader;
    let (written, visible) = (ctx.history.time(case.writer), ctx.history.time(reader));
    let (around, fault) = ctx.fault_near(written, visible);
    let text = format!(
        "{} took effect only in part{around}: a consumer received {} ({}), but nobody ever received {}.",
        crate::words::capital(&ctx.op(case.writer)),
        case.read,
        ctx.op(reader),
        crate::words::list_some(&missing, NAMED_MAX),
    );
    let (lost_key, lost_slot, _) = case.lost[0];
    let mut example = ctx.example(lost_key, lost_slot, None, [case.writer, reader], text);
    example.more.insert("lost".into(), json!(missing));
    example.fault = fault;
    example
}
