//! The dependencies of Kafka histories (Jepsen `tests.kafka`, section 3.1 of the project's account of it).
//!
//! - `wr`: the first sent a value that the second polled, every value of every poll, whatever the outcome of either.
//! - `ww`, only if asked: the first sent the value that directly precedes, in the version order of a key, a value that
//!   the second sent.
//! - `rw` is not drawn: a poll returns some records, not all that there are, so it does not follow that a poll came
//!   before the sends that it did not see.
//! - Real time, which contains the order of each process.
//!
//! The phase of an operation that only sends is its invocation, that of one that only polls its completion. A history
//! of plain sends and polls then has no edge against the phases but a poll that saw a record before it was sent.

use super::Context;
use crate::facts::index::{Index, KeyIndex, Sign, Slot};
use crate::facts::questions::Question;
use crate::graph::{self, Cycle, Findings, Options, Reason, Rel, Source, Span};
use crate::graph::{Excerpt, Trim};
use crate::observations::Recording;
use crate::observations::{Message, Row, least};
use crate::words;
use perjury_history::{F, KeyId, Kind};
use perjury_linear::Budget;
use std::collections::BTreeSet;

/// Which dependency edges to add.
#[derive(Debug, Clone, Copy, Default)]
pub struct KafkaOptions {
    /// Whether to add `ww` edges.
    pub ww: bool,
    /// What to search for.
    pub search: Options,
}

/// Finds the cycles of a Kafka history. Vertices are the rows of completed sends, polls and txns.
pub fn find_kafka(
    history: &perjury_history::History,
    options: &KafkaOptions,
    budget: &mut dyn Budget,
) -> Findings {
    let (history, around) = crate::observations::read(history, &crate::options::Options::default());
    let graph =
        Kafka { index: &Index::build(&history, &around), history: &history, ww: options.ww };
    graph::find(&graph, &options.search, budget)
}

impl Message for Trim {}
impl Message for Excerpt {}
impl Message for Rel {}
impl Message for Reason {}

/// For plain sends and polls: whether no record was polled before it was sent, and whether any was polled. If both hold, no edge goes
/// against the phases. For other operations, where edges do.
pub(crate) const ORDER: Question<(), (bool, bool, Option<Trim>)> =
    Question::new("order", |ctx, ()| {
        if ctx.options.ww_deps || ctx.history.has(|f| *f == F::Txn) {
            let trim = ctx.history.share.map(|_| Trim::of(&Kafka::of(ctx), &Options::default()));
            return (false, false, trim);
        }
        let is_polled = |key, slot| source(key, slot).and(key.first_read(slot)).is_some();
        let keys = || ctx.index.keys().map(|(_, key)| key);
        let is_in_order = !keys().any(|key| key.slots_with(Sign::Early).any(|s| is_polled(key, s)));
        (is_in_order, keys().any(|key| key.slots().any(|slot| is_polled(key, slot))), None)
    });

pub(crate) const TRIM: Question<(), Trim> =
    Question::new("trim", |ctx, ()| Trim::of(&Kafka::of(ctx), &Options::default()));

pub(crate) const EXCERPT: Question<Vec<(u64, u64)>, Excerpt> =
    Question::new("excerpt", |ctx, phases| Excerpt::of(&Kafka::of(ctx), phases));

/// A step of a cycle: its events, its kind, and their names in the text.
type Edge = (u64, u64, Rel, (String, String));
/// Some steps and events.
type Wanted = (Vec<Edge>, Vec<u64>);
/// The evidence for steps, and the rows of events.
type Evidence = (Vec<(Edge, (KeyId, Reason))>, Vec<Row>);

pub(crate) const EVIDENCE: Question<Wanted, Evidence> =
    Question::new("evidence", |ctx, (edges, events)| {
        let vertex = |event: u64| ctx.history.row_at(event).map(small);
        let explained = |edge @ (from, to, rel, (a, b)): &Edge| {
            Some((edge.clone(), Kafka::of(ctx).reason(vertex(*from)?, vertex(*to)?, *rel, a, b)?))
        };
        let rows = events.iter().filter_map(|event| ctx.history.row_at(*event));
        (edges.iter().filter_map(explained).collect(), rows.map(Row).collect())
    });

/// Finds the cycles across all shards.
pub(crate) fn cycles(ctx: &Context<'_>, budget: &mut dyn Budget) -> Findings {
    let shards = Vec::from_iter(ctx.gather(&ORDER));
    if shards.iter().all(|shard| shard.0) && shards.iter().any(|shard| shard.1) {
        return Findings::default();
    }
    if ctx.history.share.is_none() {
        return graph::find(&Kafka::of(ctx), &Options::default(), budget);
    }
    let trims: Option<Vec<Trim>> = shards.into_iter().map(|shard| shard.2).collect();
    let trim = Trim::merged(trims.unwrap_or_else(|| ctx.gather(&TRIM).collect()));
    let is_empty = !trim.has_edges();
    if trim.phases.is_empty() {
        return Findings { is_empty, ..Findings::default() };
    }
    let excerpt = Excerpt::merged(ctx.ask(ctx.history.every_shard(), &EXCERPT, trim.phases));
    let mut findings = Findings { is_empty, ..graph::find(&excerpt, &Options::default(), budget) };
    if findings.components > 0 {
        explain(ctx, &mut findings);
    }
    findings
}

/// Lets the shards supply the evidence for each step, and the rows of the operations.
fn explain(ctx: &Context<'_>, Findings { cycles, exists, .. }: &mut Findings) {
    let edges = |cycle: &Cycle| -> Vec<Edge> {
        let steps = cycle.steps.iter().enumerate();
        steps
            .map(|(n, step)| (step.from, step.to, step.rel, graph::ends(n, cycle.steps.len())))
            .collect()
    };
    let asked = cycles.iter().flat_map(edges).filter(|edge| edge.2 != Rel::Realtime).collect();
    let events =
        cycles.iter().flat_map(|cycle| &cycle.ops).chain(exists.iter().flat_map(|one| &one.ops));
    let events = Vec::from_iter(BTreeSet::from_iter(events.copied()));
    let evidence = ctx.ask(ctx.history.every_shard(), &EVIDENCE, (asked, events));
    let reasons = least(evidence.flat_map(|(reasons, _)| reasons).collect());
    for cycle in cycles {
        for (edge, step) in edges(cycle).iter().zip(&mut cycle.steps) {
            if let Some((_, reason)) = reasons.get(edge) {
                step.reason.clone_from(reason);
            }
        }
        cycle.sentence = graph::sentence(&cycle.ops, &cycle.steps);
    }
}

struct Kafka<'i, 'h> {
    index: &'i Index<'h>,
    history: &'h Recording<'h>,
    ww: bool,
}

fn small(row: usize) -> u32 {
    u32::try_from(row).unwrap_or(u32::MAX)
}

/// The operation from which a polled value came. Nobody knows which one sent a tombstone.
fn source(key: &KeyIndex, slot: Slot) -> Option<usize> {
    key.writer(slot).filter(|_| !key.is_tombstone(slot))
}

impl<'i, 'h> Kafka<'i, 'h> {
    fn of(ctx: &'i Context<'h>) -> Self {
        Kafka { index: &ctx.index, history: ctx.history, ww: ctx.options.ww_deps }
    }

    /// The first value of the least key that `from` sent and `to` polled.
    fn polled_of(&self, from: u32, to: u32) -> Option<(KeyId, Slot)> {
        let mut found = None;
        self.index.for_each_read(to as usize, |key, slot, _| {
            if found.is_none_or(|(least, _)| key < least)
                && source(self.index.key(key), slot) == Some(from as usize)
            {
                found = Some((key, slot));
            }
        });
        found
    }

    /// The first value that `to` sent directly after one that `from` sent.
    fn sent_after(&self, from: u32, to: u32) -> Option<(KeyId, Slot, Slot)> {
        let mut found = None;
        self.index.for_each_write(to as usize, |key, slot, _| {
            let table = self.index.key(key);
            let before = table.index(slot).and_then(|i| i.checked_sub(1));
            let Some(before) = before.map(|i| table.picked_at(i)) else { return };
            if found.is_none_or(|(least, _, _)| key < least)
                && table.writer(before) == Some(from as usize)
            {
                found = Some((key, before, slot));
            }
        });
        found
    }

    /// The evidence for an edge in this shard, and its key.
    fn reason(&self, from: u32, to: u32, rel: Rel, a: &str, b: &str) -> Option<(KeyId, Reason)> {
        if rel == Rel::Wr {
            let (id, slot) = self.polled_of(from, to)?;
            let (value, key) = (self.show(id, slot), self.history.key(id).to_string());
            let text =
                format!("{b} polled {} from key {key}, which {a} sent", words::value(&value));
            return Some((id, Reason { key: Some(key), value: Some(value), next: None, text }));
        }
        let (id, before, slot) = self.sent_after(from, to)?;
        let (value, next) = (self.show(id, before), self.show(id, slot));
        let key = self.history.key(id).to_string();
        let text = format!(
            "{a} sent {} to key {key}, and {b} sent {}, which stands directly after it",
            words::value(&value),
            words::value(&next)
        );
        Some((id, Reason { key: Some(key), value: Some(value), next: Some(next), text }))
    }

    fn show(&self, key: KeyId, slot: Slot) -> String {
        self.history.value(self.index.key(key).value(slot)).to_string()
    }
}

impl Source for Kafka<'_, '_> {
    fn vertices(&self) -> Box<dyn Iterator<Item = u32> + '_> {
        Box::new(self.index.data_completions().map(small))
    }

    fn event(&self, vertex: u32) -> u64 {
        self.history.index(vertex as usize)
    }

    fn span(&self, vertex: u32) -> Span {
        let row = vertex as usize;
        let is_ok = self.history.kind(row) == Kind::Ok;
        Span {
            invoke: self.history.pair(row).map(|i| self.history.index(i)),
            ret: is_ok.then_some(self.event(vertex)),
        }
    }

    fn phase(&self, vertex: u32) -> u64 {
        let row = vertex as usize;
        let kind = self.history.kind(row);
        let Span { invoke, .. } = self.span(vertex);
        let completion = self.event(vertex);
        let invoke = invoke.unwrap_or(completion);
        match (self.history.f(row), kind) {
            (F::Poll, Kind::Ok) => completion,
            // Nothing follows a poll that is not ok.
            (F::Poll, _) => u64::MAX,
            (F::Send, _) | (F::Txn, Kind::Info) => invoke,
            _ => completion,
        }
    }

    fn each_edge_into(&self, vertex: u32, each: &mut dyn FnMut(u32, Rel)) {
        let row = vertex as usize;
        let mut last = usize::MAX;
        self.index.for_each_read(row, |key, slot, _| {
            // Records of one batch come in a row.
            if let Some(writer) = source(self.index.key(key), slot).filter(|w| *w != last) {
                last = writer;
                each(small(writer), Rel::Wr);
            }
        });
        if !self.ww {
            return;
        }
        self.index.for_each_write(row, |key, slot, _| {
            let table = self.index.key(key);
            let before = table.index(slot).and_then(|i| i.checked_sub(1));
            if let Some(writer) = before.and_then(|i| table.writer(table.picked_at(i))) {
                each(small(writer), Rel::Ww);
            }
        });
    }

    fn explain(&self, from: u32, to: u32, rel: Rel, a: &str, b: &str) -> Reason {
        self.reason(from, to, rel, a, b).map(|(_, reason)| reason).unwrap_or_default()
    }
}
