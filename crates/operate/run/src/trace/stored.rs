//! Reads the logs of a run's partitions: from the segments of their last leaders, or else from the capture of the final reads.

use perjury_history::note::{ClusterNote, FinalReads, Observation, RunNote};
use perjury_history::stored::{StoredBatch, StoredLog};
use perjury_history::{History, Note};
use perjury_worker::trace::{Traffic, stored_log};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// The logs of a run with more batches than this are left out, since they would enlarge its history by a third.
const BATCHES_MAX: usize = 100_000;
const BATCHES_PER_ROW: usize = 200;

/// The logs as rows. `data` has the data folder of each broker. A log that cannot be read whole is left out.
pub(super) fn of_segments(
    history: &History,
    data: &[(i32, PathBuf)],
    started_ms: i64,
) -> Vec<StoredLog> {
    let read = |(key, broker): (String, i32)| {
        let (_, folder) = data.iter().find(|(node, _)| *node == broker)?;
        let batches = stored_log(folder, &key, started_ms)
            .inspect_err(|error| tracing::debug!(%error, key, "the history will lack a log"));
        Some(StoredLog { batches: batches.ok()?, key, broker, is_partial: false })
    };
    rows(last_leaders(history).into_iter().filter_map(read))
}

/// The same from a capture. Causes compare the time of a marker with the history, so a log with markers needs a broker with this machine's
/// clock that stamps them.
pub(super) fn of_capture(
    history: &History,
    traffic: &Traffic,
    shares_clock: bool,
) -> Vec<StoredLog> {
    let (mut since, mut wanted) = (None, BTreeMap::new());
    for row in 0..history.len() {
        match history.note(row) {
            Some(Note::Run(RunNote::FinalReads(FinalReads::Begin))) => since = history.time(row),
            Some(Note::Run(RunNote::FinalReads(FinalReads::End {
                targets, beginnings, ..
            }))) => {
                let span = |(key, end): (String, i64)| {
                    let start = beginnings.get(&key).copied().unwrap_or(0);
                    (key, [start, end])
                };
                wanted = targets.into_iter().map(span).collect();
            }
            _ => {}
        }
    }
    let Some(since) = since.and_then(|ns| u64::try_from(ns).ok()) else { return Vec::new() };
    let (logs, run) =
        (traffic.logs(Duration::from_nanos(since), &wanted), 0..=history.latest().unwrap_or(0));
    let has_true_time = |batch: &StoredBatch| {
        batch.marker.as_ref().is_none_or(|marker| shares_clock && run.contains(&marker.time))
    };
    rows(logs.into_iter().filter(|log| log.batches.iter().all(has_true_time)))
}

fn rows(logs: impl Iterator<Item = StoredLog>) -> Vec<StoredLog> {
    let (mut rows, mut count) = (Vec::new(), 0);
    for mut log in logs {
        let batches = std::mem::take(&mut log.batches);
        count += batches.len();
        if count > BATCHES_MAX {
            return Vec::new();
        }
        let row = |batches: &[_]| StoredLog { batches: batches.to_vec(), ..log.clone() };
        rows.extend(batches.chunks(BATCHES_PER_ROW).map(row));
    }
    rows
}

/// The last leader of each partition that the clients used.
fn last_leaders(history: &History) -> BTreeMap<String, i32> {
    let mut leaders = BTreeMap::new();
    for row in 0..history.len() {
        if let Some(Note::Cluster(ClusterNote { seen: Observation::Leader(change), .. })) =
            history.note(row)
        {
            leaders.extend(change.to.map(|broker| (change.key(), broker)));
        }
    }
    leaders.retain(|key, _| history.key_id(&key.as_str().into()).is_some());
    leaders
}
