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

use crate::context::Context;
use perjury_linear::Budget;
use perjury_model::records::{Index, KeyIndex, Sign, Slot};
use perjury_model::rows::{Op, Recording};
use perjury_model::values::{KeyId, Kind};
use perjury_objects::graph::{self, Findings, Options, Reason, Rel, Source, Span};
use perjury_report::words;

/// Which dependency edges to add.
#[derive(Debug, Clone, Copy, Default)]
pub struct KafkaOptions {
    /// Whether to add `ww` edges.
    pub ww: bool,
    /// What to search for.
    pub search: Options,
}

/// Finds the cycles among the operations of these tables.
pub fn find(index: &Index<'_>, options: &KafkaOptions, budget: &mut dyn Budget) -> Findings {
    graph::find(&Kafka { index, history: index.history, ww: options.ww }, &options.search, budget)
}

/// Finds the cycles of the history.
pub fn cycles(ctx: &Context<'_>, budget: &mut dyn Budget) -> Findings {
    if is_in_order(ctx) {
        return Findings::default();
    }
    find(&ctx.index, &KafkaOptions { ww: ctx.options.ww_deps, search: Options::default() }, budget)
}

/// Whether the history has only plain sends and polls, some record was polled, and none before it was sent. Then the graph has edges, and
/// none goes against the phases.
fn is_in_order(ctx: &Context<'_>) -> bool {
    let is_polled =
        |key: &KeyIndex, slot: Slot| source(key, slot).and(key.first_read(slot)).is_some();
    let keys = || ctx.index.keys().map(|(_, key)| key);
    !ctx.options.ww_deps
        && !ctx.history.has_op(|op| op == Op::Txn)
        && !keys().any(|key| key.slots_with(Sign::Early).any(|slot| is_polled(key, slot)))
        && keys().any(|key| key.slots().any(|slot| is_polled(key, slot)))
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

impl Kafka<'_, '_> {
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

    /// The evidence for an edge.
    fn reason(&self, from: u32, to: u32, rel: Rel, a: &str, b: &str) -> Option<Reason> {
        if rel == Rel::Wr {
            let (id, slot) = self.polled_of(from, to)?;
            let (value, key) = (self.show(id, slot), self.history.key(id).to_string());
            let text =
                format!("{b} polled {} from key {key}, which {a} sent", words::value(&value));
            return Some(Reason { key: Some(key), value: Some(value), next: None, text });
        }
        let (id, before, slot) = self.sent_after(from, to)?;
        let (value, next) = (self.show(id, before), self.show(id, slot));
        let key = self.history.key(id).to_string();
        let text = format!(
            "{a} sent {} to key {key}, and {b} sent {}, which stands directly after it",
            words::value(&value),
            words::value(&next)
        );
        Some(Reason { key: Some(key), value: Some(value), next: Some(next), text })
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
        match (self.history.op(row), kind) {
            (Op::Poll, Kind::Ok) => completion,
            // Nothing follows a poll that is not ok.
            (Op::Poll, _) => u64::MAX,
            (Op::Send, _) | (Op::Txn, Kind::Info) => invoke,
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
        self.reason(from, to, rel, a, b).unwrap_or_default()
    }
}
