//! Writes the traces of topic-partitions in one pass over the rows.

use super::consumers::Consumers;
use super::lenient::widen;
use super::producers::Producers;
use super::traces::{
    Reading, Traces, drop_absences, lacks, note_faults, note_older_records, topic,
};
use crate::logs::Logs;
use crate::rows::{Recorder, unplaced_keys};
use perjury_history::{KeyId, Kind};
use perjury_spec::trace::{Partition, Trace};
use std::collections::BTreeMap;

/// The trace of each of these topic-partitions, if the specification has the words for what happened there.
pub fn traces(
    ctx: &Logs<'_>,
    reading: Reading,
    keys: impl Iterator<Item = KeyId>,
) -> BTreeMap<KeyId, Trace> {
    let history = ctx.history;
    // Printed logs have no invocations, and neither members of share groups nor separate aborts are specified.
    if history.recorder == Recorder::Printed || ctx.promises.shares || ctx.promises.aborts_apart {
        return BTreeMap::new();
    }
    let is_plain = |id: &KeyId| {
        !ctx.around.is_recreated(&ctx.key(*id)) && unplaced_keys(history, *id).is_empty()
    };
    let empty = |id: KeyId| {
        let name = ctx.key(id);
        let partition =
            Partition { topic: topic(ctx, id, &name), lacks: lacks(ctx), operations: Vec::new() };
        (id, (name, Trace { partitions: vec![partition] }))
    };
    let mut traces = Traces { ctx, reading, all: keys.filter(is_plain).map(empty).collect() };
    if traces.all.is_empty() {
        return BTreeMap::new();
    }
    let (mut producers, mut consumers) = (Producers::new(&traces), Consumers::new(ctx));
    for row in history.client_ops(|_| true, |_| true) {
        if history.kind(row) != Kind::Invoke || history.pair(row).is_none() {
            consumers.add(&mut traces, row);
            producers.add(&mut traces, row);
        }
    }
    consumers.add_answers(&mut traces);
    traces.add_bounds();
    let finished = |(id, (name, mut trace)): (KeyId, (String, Trace))| {
        note_faults(ctx, (id, &name), &mut trace.partitions[0]);
        drop_absences(ctx, &mut trace.partitions[0]);
        note_older_records(ctx, &mut trace.partitions[0]);
        let is_kept =
            reading != Reading::Lenient || widen(ctx, (id, &name), &mut trace.partitions[0]);
        is_kept.then_some((id, trace))
    };
    traces.all.into_iter().filter_map(finished).collect()
}
