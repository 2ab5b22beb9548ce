//! Acknowledgements that name a wrong offset for their record.
//!
//! If such an offset stayed in the log, it would show a duplicate, two records at one offset, and an order that nobody wrote. So it
//! is removed before the log is ordered. Exactly one operation must have sent the record, and polls must have returned it elsewhere
//! and never at the named offset. The record is known not to be at the named offset as well if
//! - polls returned another record at that offset, or skipped it within one answer;
//! - the cluster reported that the log ends before it, or a final read ended before it;
//! - or duplicates are forbidden, and either the hole before the offset is larger than the unplaced records can fill,
//!   or other acknowledgements of the same log named wrong offsets.

use super::key::KeyIndex;
use super::slot::Slot;
use crate::rows::{FaultTimeline, Op, Recording, Request, is_client, told_end};
use crate::settings::promises::Promises;
use perjury_history::{KeyId, Kind, MopRef, RecordsRef};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// One such acknowledgement.
#[derive(Debug, Clone, Copy)]
pub struct Misnamed {
    /// The topic-partition.
    pub key: KeyId,
    /// The value.
    pub slot: Slot,
    /// The offset that was named.
    pub named: i64,
    /// What polls returned there, if anything.
    pub instead: Option<Slot>,
    /// Where polls returned the value.
    pub found: i64,
    /// The acknowledgement, and the first poll that returned the value.
    pub rows: [usize; 2],
}

/// By topic-partition and value: the offset that the acknowledgement named, and its row.
type Named = BTreeMap<(KeyId, Slot), (i64, usize)>;

/// What polls returned of the records that may have been given a wrong offset.
#[derive(Debug, Default)]
struct Polled {
    /// The offsets that were named.
    asked: BTreeMap<(KeyId, i64), Vec<Slot>>,
    /// The values at these offsets.
    there: FxHashMap<(KeyId, i64), Slot>,
    /// The first other offset of each value, and the poll that returned it there.
    elsewhere: FxHashMap<(KeyId, Slot), (i64, usize)>,
    /// The values that are where their acknowledgement says.
    kept: FxHashSet<(KeyId, Slot)>,
    /// The values whose named offset an answer skipped.
    passed: FxHashSet<(KeyId, Slot)>,
}

impl Polled {
    fn group(&mut self, named: &Named, table: &KeyIndex, group: RecordsRef<'_>, row: usize) {
        let key = group.key;
        for (offset, value) in group.iter() {
            let (Some(offset), Some(slot)) = (offset, table.slot_of_record(offset, value)) else {
                continue;
            };
            if self.asked.contains_key(&(key, offset)) {
                let there = self.there.entry((key, offset)).or_insert(slot);
                *there = slot.min(*there);
            }
            match named.get(&(key, slot)) {
                Some((said, _)) if *said == offset => drop(self.kept.insert((key, slot))),
                Some(_) => drop(self.elsewhere.entry((key, slot)).or_insert((offset, row))),
                None => {}
            }
        }
        if group.consecutive_from().is_some() {
            return;
        }
        let has: BTreeSet<i64> = group.iter().filter_map(|(offset, _)| offset).collect();
        let Some((first, last)) = has.first().zip(has.last()) else { return };
        let inside = self.asked.range((key, *first)..(key, *last));
        let passed = inside.filter(|((_, said), _)| !has.contains(said));
        self.passed.extend(passed.flat_map(|(_, slots)| slots).map(|slot| (key, *slot)));
    }
}

/// The acknowledgements that name an offset at which another value is known, or whose value is known elsewhere as well.
fn named(history: &Recording<'_>, tables: &[KeyIndex]) -> Named {
    let doubtful: Vec<Vec<i64>> = tables.iter().map(KeyIndex::doubtful).collect();
    let repeated: Vec<Vec<Slot>> = tables.iter().map(KeyIndex::repeated).collect();
    let mut named = Named::new();
    if doubtful.iter().all(Vec::is_empty) && repeated.iter().all(Vec::is_empty) {
        return named;
    }
    let sends = |row: &usize| history.kind(*row) == Kind::Ok && is_client(history, *row);
    for row in history.rows_of_ops(Op::writes).filter(sends) {
        for mop in history.mops(row) {
            let MopRef::Send { key, value, offset: Some(offset), .. } = mop else { continue };
            let Some(table) = tables.get(key.index()) else { continue };
            let is_asked = |slot: &Slot| {
                doubtful[key.index()].binary_search(&offset).is_ok()
                    || repeated[key.index()].binary_search(slot).is_ok()
            };
            let is_sure = |slot: &Slot| table.was_polled(*slot) && !table.was_sent_again(*slot);
            if let Some(slot) =
                table.slot_of_record(Some(offset), value).filter(is_asked).filter(is_sure)
            {
                named.insert((key, slot), (offset, row));
            }
        }
    }
    named
}

/// Whether the log was reported to end at or below this offset after the acknowledgement, and not by a former leader.
fn is_beyond(
    history: &Recording<'_>,
    around: &FaultTimeline,
    key: KeyId,
    (offset, named): (i64, usize),
) -> bool {
    let key = history.key(key).to_string();
    let read = around.final_read.as_ref().filter(|read| read.completed && named < read.begin);
    let reached = read.and_then(|read| read.reached.get(&key));
    let request = |row: usize| Request::between(history.pair(row).unwrap_or(row), row);
    let is_told = |row: usize| {
        let end = told_end(history, row, &key);
        history.kind(row) == Kind::Ok
            && history.pair(row).is_some_and(|asked| named < asked)
            && end.is_some_and(|end| end <= offset)
            && around.former_leader(history, &key, named, request(row)).is_none()
    };
    let mut answers = history.rows_of_ops(|op| op == Op::ListOffsets);
    reached.is_some_and(|reached| *reached <= offset) || answers.any(is_told)
}

/// Finds all of them and removes their offsets from the tables, which are not ordered yet.
pub(crate) fn take_out(
    history: &Recording<'_>,
    around: &FaultTimeline,
    promises: &Promises,
    tables: &mut [KeyIndex],
) -> Vec<Misnamed> {
    let mut named = named(history, tables);
    if named.is_empty() {
        return Vec::new();
    }
    let mut polled = Polled::default();
    for ((key, slot), (offset, _)) in &named {
        polled.asked.entry((*key, *offset)).or_default().push(*slot);
    }
    let wanted: FxHashSet<KeyId> = named.keys().map(|(key, _)| *key).collect();
    let completions = |row: &usize| history.kind(*row).is_completion() && is_client(history, *row);
    for row in history.rows_of_ops(Op::reads).filter(completions) {
        for group in history.polled(row).filter(|group| wanted.contains(&group.key)) {
            polled.group(&named, &tables[group.key.index()], group, row);
        }
    }
    named.retain(|at, _| polled.elsewhere.contains_key(at) && !polled.kept.contains(at));
    let is_once = |row: usize| promises.writes_once(history, row) && !promises.has_transactions;
    let is_compacted = promises.config.compacted == Some(true);
    let mut all: Vec<Misnamed> = Vec::new();
    let mut open = Vec::new();
    for ((key, slot), (offset, row)) in named {
        let (found, poll) = polled.elsewhere[&(key, slot)];
        let instead = polled.there.get(&(key, offset)).copied();
        let case = Misnamed { key, slot, named: offset, instead, found, rows: [row, poll] };
        // Compaction removes the first of two copies.
        let is_passed = polled.passed.contains(&(key, slot)) && !(is_compacted && offset < found);
        // An open transaction may hide the acknowledged copy: the end that readers see is the last stable offset.
        let may_be_hidden = promises.hides_uncommitted && !promises.writes_once(history, row);
        let is_missing = instead.is_some()
            || is_passed
            || (!may_be_hidden && is_beyond(history, around, key, (offset, row)))
            || (is_once(row) && tables[key.index()].is_apart(offset));
        (if is_missing { &mut all } else { &mut open }).push(case);
    }
    let known: FxHashSet<KeyId> = all.iter().map(|case| case.key).collect();
    all.extend(open.into_iter().filter(|case| is_once(case.rows[0]) && known.contains(&case.key)));
    for case in &all {
        tables[case.key.index()].take_back(case.named, case.slot, case.instead);
    }
    all
}
