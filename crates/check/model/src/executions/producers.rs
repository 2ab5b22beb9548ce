//! Sends and transactions in the terms of the specification.

use super::traces::Traces;
use crate::rows::RecordKey;
use perjury_history::{Acks, KeyId, MopRef, ValueId};
use perjury_spec::trace::{Ack, Datum, Outcome, Producer, Request, Write};
use rustc_hash::FxHashMap;

/// The record keys, by numbers.
#[derive(Debug, Default)]
pub(super) struct Producers {
    numbers: FxHashMap<String, Datum>,
    /// The key with which consumers received a value; none if they received it with several.
    shown: FxHashMap<(KeyId, ValueId), Option<Datum>>,
    /// The records of one operation. It is kept for its memory.
    writes: Vec<(KeyId, Write)>,
}

impl Producers {
    pub(super) fn new(traces: &Traces<'_>) -> Self {
        let mut producers = Producers::default();
        if traces.ctx.promises.config.compacted != Some(true) {
            return producers;
        }
        traces.ctx.for_each_meta(|id, _, value, meta| {
            let Some(key) = meta.key.as_ref().filter(|_| traces.name(id).is_some()) else {
                return;
            };
            let key = Some(producers.number(key));
            let shown = producers.shown.entry((id, value)).or_insert(key);
            *shown = key.filter(|_| *shown == key);
        });
        producers
    }

    fn number(&mut self, key: &str) -> Datum {
        let next = Datum::try_from(self.numbers.len()).unwrap_or(Datum::MAX);
        self.numbers
            .get(key)
            .copied()
            .unwrap_or_else(|| *self.numbers.entry(key.into()).or_insert(next))
    }

    /// Adds the sends of the operation whose last row this is.
    pub(super) fn add(&mut self, traces: &mut Traces<'_>, row: usize) {
        let (ctx, history) = (traces.ctx, traces.ctx.history);
        if !history.op(row).writes() {
            return;
        }
        // A completion need not repeat the invocation's value.
        let told =
            if history.mops(row).next().is_some() { row } else { history.pair(row).unwrap_or(row) };
        let sends = || {
            history.mops(told).filter_map(|mop| match mop {
                MopRef::Send { key, value, done, offset } => Some((key, value, done, offset)),
                MopRef::Poll(_) => None,
            })
        };
        if !sends().any(|(id, ..)| traces.name(id).is_some()) {
            return;
        }
        let model = traces.operation(row, Request::Delete(None));
        // Of an operation that is no transaction, the outcome counts unless its records were answered differently.
        let is_divided =
            sends().any(|(_, _, done, _)| done) && sends().any(|(_, _, done, _)| !done);
        let is_refused =
            model.outcome == Outcome::Fail && model.transaction.is_none() && !is_divided;
        let may_compact = ctx.promises.config.compacted == Some(true) || ctx.may_be_compacted;
        let keys = history.record_key(row).filter(|_| may_compact);
        for (place, (id, value, done, offset)) in sends().enumerate() {
            let Some(name) = traces.name(id) else { continue };
            let ack = match offset.filter(|offset| *offset >= 0) {
                _ if is_refused => Ack::None,
                Some(offset) => Ack::At(offset),
                None if done || (model.outcome == Outcome::Ok && !is_divided) => Ack::Somewhere,
                None => Ack::None,
            };
            let key = match &keys {
                Some(RecordKey::Plain(key) | RecordKey::Encoded(key)) => Some(self.number(key)),
                Some(RecordKey::Each(all)) => all.get(place).map(|key| self.number(key)),
                None => self.shown.get(&(id, value)).copied().flatten(),
            };
            let table = ctx.index.key(id);
            let is_tombstone = may_compact
                && (table.slot_of(value).is_some_and(|slot| table.is_tombstone(slot))
                    || history.sends_tombstone(row));
            let retention =
                ctx.promises.retention_of(|| (name.to_owned(), (model.invoked, usize::MAX)));
            let expires = retention.first_row_without(history, model.invoked);
            self.writes.push((id, Write { value: value.0, key, is_tombstone, expires, ack }));
        }
        let producer = producer(traces, row, model.transaction.is_some());
        self.writes.sort_by_key(|(id, _)| *id);
        for share in self.writes.chunk_by(|a, b| a.0 == b.0) {
            let request = Request::Send(producer, share.iter().map(|(_, write)| *write).collect());
            traces.push(share[0].0, &traces.effect(row, request));
        }
        self.writes.clear();
    }
}

fn producer(traces: &Traces<'_>, row: usize, is_transactional: bool) -> Producer {
    let (history, promises) = (traces.ctx.history, traces.ctx.promises);
    let repeats = !is_transactional && !promises.is_set_to_write_once(history, row);
    let producer = Producer {
        acks: promises.acks(history, row).or(promises.config.acks).unwrap_or(Acks::All),
        repeats,
        ordered: !repeats || promises.config.max_in_flight == Some(1),
        is_forgotten: false,
    };
    if !is_transactional && promises.may_be_forgotten(history, row) {
        producer.forgotten()
    } else {
        producer
    }
}
