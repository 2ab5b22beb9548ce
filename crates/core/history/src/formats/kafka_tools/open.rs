//! Questions that logs leave undecided. They go into the header as [`OPEN`](crate::formats::OPEN), and make the verdict unknown
//! unless a definite violation is found.
//!
//! - There is no producer log, or a consumer's log counts records without listing them.
//! - Acknowledged records precede the first record read from their partition: the group had committed past them, or they are lost.
//! - They follow the last record read: the consumers were stopped too early, or the records are lost.
//! - They lie between where one reader stopped and another started, or in a gap of an application's log: somebody received them, or they are lost.
//! - Their offsets were not reported, and no consumer received them.
//! - No member of a share group received them: a lock may hold them back.
//! - Duplicates may come from another producer that numbers its records the same way.
//! - kcat found an earlier end of a partition than before: the later records are gone, or the topic was recreated.
//! - A consumer moved backwards after an offset reset: the log was truncated, or it asked a lagging replica.
//! - One of two readers of the same records skipped one that the other received: they are members of a group, or the record was gone.
//! - A reader does not print the positions of its records, and they fit nowhere, or in several places.

use super::seen::Seen;
use super::{Act, Logs};
use crate::event::Scalar;
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Says which partitions became shorter.
pub(super) fn note_shorter(logs: &mut Logs) {
    if let Some(key) = logs.shorter.pop_first() {
        logs.ask("log-became-shorter", format!(
            "kcat found the end of {key} at a lower offset than before: records were lost, or the topic was deleted and recreated."));
    }
}

/// A reader that does not continue at its position, in a partition where an offset was reset, counts as another reader from there on.
/// A client's messages may be in a separate file, so it is unknown which client was reset, and when.
pub(super) fn split_at_resets(logs: &mut Logs) {
    let Logs { rows, reset, source_of, .. } = logs;
    if reset.is_empty() {
        return;
    }
    let is_reset = |commit: &Value| reset.iter().any(|key| commit.get(key.to_string()).is_some());
    rows.retain(|row| !matches!(&row.act, Act::Other("commit", commit) if is_reset(commit)));
    let mut now: FxHashMap<u32, u32> = FxHashMap::default();
    let mut stands: FxHashMap<(u32, Scalar), i64> = FxHashMap::default();
    let mut back: BTreeMap<Scalar, i64> = BTreeMap::new();
    for row in rows {
        match &row.act {
            Act::Subscribe(keys) => {
                for key in reset.iter().filter(|key| !keys.contains(key)) {
                    stands.remove(&(row.process, key.clone()));
                }
            }
            Act::Poll(records) => {
                let mut begun = BTreeSet::new();
                for Seen { key, offset, .. } in
                    records.iter().filter(|record| reset.contains(&record.key))
                {
                    let before = stands.insert((row.process, key.clone()), *offset);
                    if begun.insert(key) && before.is_some_and(|at| at.saturating_add(1) != *offset)
                    {
                        now.insert(row.process, u32::try_from(source_of.len()).unwrap_or(u32::MAX));
                        source_of.push(source_of[row.process as usize]);
                        if before >= Some(*offset) {
                            back.entry(key.clone()).or_insert(*offset);
                        }
                    }
                }
            }
            _ => {}
        }
        row.process = *now.get(&row.process).unwrap_or(&row.process);
    }
    for (key, offset) in back {
        logs.ask("offset-was-reset", format!(
            "A consumer went back to offset {offset} of {key}, and a client reports that its offset was out of range: the log was \
             truncated, or a lagging replica answered."));
    }
}

/// What may have become of acknowledged records that nobody read, unless they are lost.
#[derive(Clone, Copy)]
enum Open {
    Before,
    Behind,
    Between,
    Anywhere,
    Held,
}

impl Open {
    const ALL: [Open; 5] = [Open::Before, Open::Behind, Open::Between, Open::Anywhere, Open::Held];

    /// Its code, and what follows on how many they are.
    fn reason(self) -> (&'static str, &'static str) {
        match self {
            Open::Before => (
                "not-read-from-the-beginning",
                "come before the first record read from their partition: either the group had committed past them, or they are lost. Read \
                 the topic from the beginning with a new group.",
            ),
            Open::Behind => (
                "not-read-to-the-end",
                "come after the last record read from their partition: either the consumers stopped too early, or they are lost. Let a \
                 consumer read to the end, and give its log as well.",
            ),
            Open::Between => (
                "not-read-in-between",
                "lie between records that were read, and are in no reader's output: either somebody received them without a line in these \
                 files, or they are lost. Give a dump too, or what kcat reads of the topic from the beginning.",
            ),
            Open::Anywhere => (
                "not-read",
                "were never read, and their acknowledgements name no offsets: either they come after the last record read, or they are \
                 lost. Let a consumer read the topic from the beginning to the end, and give its log as well.",
            ),
            Open::Held => (
                "not-given-to-the-share-group",
                "appear in none of the given logs of share group members: either a lock holds them back, or they are lost. Read the topic \
                 with a consumer group.",
            ),
        }
    }
}

/// A record in messages: "value 7 at offset 3 of orders-0".
fn named(key: &Scalar, offset: Option<i64>, value: &Scalar) -> String {
    let place = offset.map_or_else(String::new, |offset| format!(" at offset {offset}"));
    format!("value {value}{place} of {key}")
}

/// Leaves out acknowledged records of which the logs cannot say whether they are lost.
pub(super) fn leave_out_unreached(logs: &mut Logs) {
    let mut reached: FxHashMap<Scalar, (i64, i64)> = FxHashMap::default();
    let mut read: FxHashSet<(Scalar, Scalar)> = FxHashSet::default();
    let mut shared = !logs.sharing.is_empty();
    for row in &logs.rows {
        let Act::Poll(records) = &row.act else { continue };
        shared &= logs.sharing.contains(&row.process);
        for Seen { key, offset, value, .. } in records {
            match reached.get_mut(key) {
                Some((first, last)) => {
                    (*first, *last) = ((*first).min(*offset), (*last).max(*offset));
                }
                None => drop(reached.insert(key.clone(), (*offset, *offset))),
            }
            read.insert((key.clone(), value.clone()));
        }
    }
    if reached.is_empty() {
        return;
    }
    let newest: FxHashMap<(&Scalar, &str), i64> =
        logs.keyed.iter().map(|((key, offset), name)| ((key, name.as_str()), *offset)).collect();
    let is_superseded = |key: &Scalar, offset: i64| {
        let name = logs.keyed.get(&(key.clone(), offset));
        name.is_some_and(|name| newest.get(&(key, name.as_str())) > Some(&offset))
    };
    let mut numbers = [0u64; Open::ALL.len()];
    let mut firsts = [const { None::<String> }; Open::ALL.len()];
    let mut between: BTreeMap<Scalar, BTreeSet<i64>> = BTreeMap::new();
    logs.rows.retain(|row| {
        let Act::Send { key, value, offset, error: None } = &row.act else { return true };
        if read.contains(&(key.clone(), value.clone())) {
            return true;
        }
        let what = match (offset, reached.get(key)) {
            (None, _) => Open::Anywhere,
            (_, None) => Open::Behind,
            // Compaction may have removed it, if the topic is compacted.
            (Some(offset), Some((_, last))) if offset < last && is_superseded(key, *offset) => {
                return true;
            }
            (Some(offset), Some((first, _))) if offset < first => Open::Before,
            _ if shared => Open::Held,
            (Some(offset), Some((_, last))) if offset > last => Open::Behind,
            (Some(offset), _) => {
                between.entry(key.clone()).or_default().insert(*offset);
                return true;
            }
        };
        numbers[what as usize] += 1;
        firsts[what as usize].get_or_insert_with(|| named(key, *offset, value));
        !matches!(what, Open::Before | Open::Held)
    });
    take_out_passed(logs, &mut between);
    numbers[Open::Between as usize] = between.values().map(|offsets| offsets.len() as u64).sum();
    firsts[Open::Between as usize] = logs.rows.iter().find_map(|row| match &row.act {
        Act::Send { key, value, offset: Some(offset), error: None } => {
            let is_between = between.get(key).is_some_and(|offsets| offsets.contains(offset));
            is_between.then(|| named(key, Some(*offset), value))
        }
        _ => None,
    });
    let all = Open::ALL.into_iter().zip(numbers).zip(firsts);
    for ((what, n), first) in all.filter(|((_, n), _)| *n > 0) {
        let (code, message) = what.reason();
        let first = first.unwrap_or_default();
        let message =
            format!("{n} of the acknowledged records, the first of them {first}, {message}");
        logs.ask(code, message);
    }
}

/// Removes the offsets that one reader went past while it had the partition, or at which it found another record: what was
/// acknowledged there is lost.
fn take_out_passed(logs: &Logs, places: &mut BTreeMap<Scalar, BTreeSet<i64>>) {
    let mut stands: FxHashMap<u32, BTreeMap<&Scalar, i64>> = FxHashMap::default();
    if places.is_empty() {
        return;
    }
    for row in logs.rows.iter().filter(|row| !logs.sharing.contains(&row.process)) {
        let stands = stands.entry(row.process).or_default();
        match &row.act {
            Act::Subscribe(keys) => stands.retain(|key, _| keys.contains(key)),
            Act::Poll(records) => {
                for Seen { key, offset, .. } in records {
                    let from = stands
                        .insert(key, *offset)
                        .map_or(*offset, |before| before.saturating_add(1));
                    if let Some(places) = places.get_mut(key).filter(|_| from <= *offset) {
                        while let Some(passed) = places.range(from..=*offset).next().copied() {
                            places.remove(&passed);
                        }
                    }
                }
            }
            _ => {}
        }
    }
}
