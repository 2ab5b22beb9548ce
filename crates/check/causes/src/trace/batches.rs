//! The batches of a case in the brokers' segments. Every number is one that `kafka-dump-log` prints.

use crate::diagram::requests::Told;
use perjury_model::cold::Order;
use perjury_model::values::trace::{Batch, Marker, Record, Request, Trace};
use perjury_report::finding::diagram::{Cell, Excerpt, Mark};
use perjury_report::finding::{Dump, Link, Step};

/// A record in a few words. Its key matters where another record of the case has the same.
pub(super) fn content(trace: &Trace, record: &Record) -> String {
    let mut written =
        trace.requests.iter().filter_map(Request::produce).flat_map(|one| &one.records);
    match (record.value, &record.record_key) {
        (_, Some(key)) if record.is_tombstone => format!("a tombstone for key {key}"),
        (Some(value), Some(key))
            if written.any(|other| {
                other.record_key == record.record_key && other.value != record.value
            }) =>
        {
            format!("value {value} of key {key}")
        }
        (Some(value), _) => format!("value {value}"),
        (None, _) => "an unknown record".to_owned(),
    }
}

fn kind(marker: Marker) -> &'static str {
    if marker.is_commit { "COMMIT" } else { "ABORT" }
}

/// The steps in which markers were written, with their offsets. They are those of the first broker that a request wrote to.
pub(super) fn markers(trace: &Trace) -> Vec<(i64, Told)> {
    let leader = trace
        .requests
        .iter()
        .find(|one| one.produce().is_some_and(|batch| batch.key == trace.key))
        .map(|one| one.broker);
    let replica = trace.replicas.iter().filter(|one| Some(one.broker) == leader);
    let arrival = trace.requests.iter().find_map(|one| one.arrived);
    let mut is_blamed = false;
    let told = |batch: &Batch| {
        let (marker, Batch { base_offset, producer_id, producer_epoch, .. }) =
            (batch.marker?, batch);
        let label = format!("{} marker at offset {base_offset}", kind(marker));
        let text = format!(
            "The {} marker of producer id {producer_id}, epoch {producer_epoch}, was written at offset {base_offset} of {}.",
            kind(marker),
            trace.key
        );
        let is_first_after =
            arrival.is_some_and(|at| at <= marker.time) && !std::mem::replace(&mut is_blamed, true);
        let link = Link {
            step: Step::Acknowledged,
            time: Some(marker.time),
            node: leader,
            process: None,
            label,
            text,
            op: None,
            line: None,
        };
        Some((
            *base_offset,
            Told { mark: if is_first_after { Mark::Damage } else { Mark::Plain }, ..link.into() },
        ))
    };
    replica.flat_map(|one| &one.batches).filter_map(told).collect()
}

/// What each set of replicas holds that agree with each other.
pub(super) fn by_replica(trace: &Trace) -> Vec<(Dump, Excerpt)> {
    let mut all: Vec<(Dump, Vec<Cell>)> = Vec::new();
    for replica in &trace.replicas {
        let cell = |offset: i64, label: String| Cell {
            first: offset,
            last: offset,
            label,
            mark: Mark::Plain,
        };
        // Compaction leaves empty batches on one replica and not on another, which means nothing.
        let batches = || replica.batches.iter().filter(|one| one.count > 0);
        let mut cells = Vec::from_iter(
            batches().flat_map(|one| &one.records).map(|one| cell(one.offset, content(trace, one))),
        );
        cells.extend(batches().filter_map(|one| {
            Some(cell(one.base_offset, format!("{} marker", kind(one.marker?))))
        }));
        let absent = Vec::from_iter(
            trace
                .offsets
                .iter()
                .copied()
                .filter(|offset| !cells.iter().any(|one| one.first == *offset)),
        );
        let mut lines = Vec::from_iter(batches().map(|one| (one.base_offset, line(one))));
        lines.extend(
            absent.iter().map(|offset| (*offset, format!("(no record at offset {offset})"))),
        );
        cells.extend(absent.into_iter().map(|offset| cell(offset, "no record".to_owned())));
        lines.order_by_key(|(offset, _)| *offset);
        cells.order_by_key(|one| one.first);
        let lines = Vec::from_iter(lines.into_iter().map(|(_, line)| line));
        match all.iter_mut().find(|(dump, _)| dump.lines == lines) {
            Some((dump, _)) => dump.brokers.push(replica.broker),
            None if lines.is_empty() => {}
            None => all.push((
                Dump { key: trace.key.clone(), brokers: vec![replica.broker], lines },
                cells,
            )),
        }
    }
    let marked = |cell: &Cell| Cell {
        mark: if all.iter().all(|(_, cells)| cells.contains(cell)) {
            Mark::Plain
        } else {
            Mark::Damage
        },
        ..cell.clone()
    };
    all.iter()
        .map(|(dump, cells)| {
            (dump.clone(), Excerpt { key: dump.place(), cells: cells.iter().map(marked).collect() })
        })
        .collect()
}

fn line(batch: &Batch) -> String {
    let Batch {
        base_offset,
        last_offset,
        count,
        base_sequence,
        producer_id,
        producer_epoch,
        partition_leader_epoch,
        is_transactional,
        ..
    } = batch;
    let mut line = format!(
        "baseOffset: {base_offset} lastOffset: {last_offset} count: {count} baseSequence: {base_sequence} producerId: {producer_id} producerEpoch: {producer_epoch} \
         partitionLeaderEpoch: {partition_leader_epoch} isTransactional: {is_transactional}"
    );
    line.extend(
        batch
            .marker
            .map(|marker| format!(" | offset: {base_offset} endTxnMarker: {}", kind(marker))),
    );
    for Record { offset, record_key, is_tombstone, .. } in &batch.records {
        line +=
            &format!(" | offset: {offset}{}", if *is_tombstone { " valueSize: -1" } else { "" });
        line.extend(record_key.iter().map(|key| format!(" key: {key}")));
    }
    line
}
