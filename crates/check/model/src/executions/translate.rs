//! Writes the traces of topic-partitions in one pass over the rows, in time that is linear in the history.

use super::consumers::Consumers;
use super::producers::Producers;
use super::traces::{Reading, Sink, Traces, lacks, note_faults, note_older_records, topic};
use super::{final_read, lenient};
use crate::logs::Logs;
use crate::rows::{Recorder, unplaced_keys};
use perjury_history::{Claim, KeyId, Kind};
use perjury_spec::trace::{Partition, Trace};
use std::collections::BTreeMap;

/// The trace of each of these topic-partitions, if the specification has the words for what happened there.
pub fn traces(
    ctx: &Logs<'_>,
    reading: Reading,
    keys: impl Iterator<Item = KeyId>,
) -> BTreeMap<KeyId, Trace> {
    let all = translate(ctx, reading, keys.map(|id| (id, Sink::Whole(Partition::default()))));
    let trace = |(id, sink)| match sink {
        Sink::Whole(partition) => Some((id, Trace { partitions: vec![partition] })),
        _ => None,
    };
    all.into_iter().filter_map(trace).collect()
}

/// Gives each of these topic-partitions its operations, and returns those for which the specification has the words, ascending.
pub(super) fn translate(
    ctx: &Logs<'_>,
    reading: Reading,
    sinks: impl Iterator<Item = (KeyId, Sink)>,
) -> Vec<(KeyId, Sink)> {
    let (history, is_lenient) = (ctx.history, reading == Reading::Lenient);
    // Printed logs have no invocations, and neither members of share groups nor separate aborts are specified.
    if history.recorder == Recorder::Printed
        || ctx.promises.shares
        || ctx.promises.aborts_apart
        || (is_lenient && !history.claims.has(Claim::WholeValues))
    {
        return Vec::new();
    }
    let is_plain =
        |id: KeyId| !ctx.around.is_recreated(&ctx.key(id)) && unplaced_keys(history, id).is_empty();
    let mut traces = Traces::new(ctx, reading, sinks.filter(|(id, _)| is_plain(*id)));
    if traces.keys().is_empty() {
        return Vec::new();
    }
    let (mut producers, mut consumers) = (Producers::new(&traces), Consumers::new(ctx));
    for row in history.client_ops(|_| true, |_| true) {
        if history.kind(row) != Kind::Invoke || history.pair(row).is_none() {
            consumers.add(&mut traces, row);
            producers.add(&mut traces, row);
        }
    }
    consumers.add_answers(&mut traces);
    final_read::add(&mut traces, &consumers.read_to);
    consumers.finish(&mut traces);
    traces.add_bounds();
    let lacks = lacks(ctx);
    let finished = traces.into_drafts().filter_map(|(id, mut draft)| {
        let is_kept = draft.sink.partitions().into_iter().all(|partition| {
            (partition.topic, partition.lacks) =
                (topic(ctx, id, &draft.name), &lacks | &draft.doubted);
            note_faults(ctx, (id, &draft.name), partition);
            note_older_records(ctx, partition);
            !is_lenient || lenient::widen(ctx, (id, &draft.name), partition)
        });
        is_kept.then_some((id, draft.sink))
    });
    finished.collect()
}
