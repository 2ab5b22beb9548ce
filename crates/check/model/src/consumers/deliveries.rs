//! What polls returned to the members of each group.

use crate::records::{Index, KeyIndex, Slot};
use crate::rows::{Op, unsettles};
use perjury_history::{KeyId, Kind, Process};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What the members of one group received from one topic-partition.
#[derive(Debug, Default)]
pub struct Given {
    /// Ranges of offsets, both ends included, while the polls are read.
    ranges: Vec<(i64, i64)>,
    /// Afterwards the same as places in the log: ascending, and with a record between any two.
    places: Vec<Range<u32>>,
    /// The row of a poll and the highest offset until then, ascending in both.
    highest: Vec<(usize, i64)>,
}

impl Given {
    fn take(&mut self, row: usize, offset: i64) {
        match self.ranges.last_mut() {
            Some((from, to)) if *from <= offset && offset <= to.saturating_add(1) => {
                *to = offset.max(*to);
            }
            _ => self.ranges.push((offset, offset)),
        }
        if self.highest.last().is_none_or(|(_, highest)| *highest < offset) {
            self.highest.push((row, offset));
        }
    }

    /// A record without its offset may be any with its value, and anywhere if it may be a copy that nobody placed.
    fn take_unplaced(&mut self, row: usize, key: &KeyIndex, slot: Option<Slot>) {
        let places = slot.map(|slot| key.places(slot)).unwrap_or_default();
        places.iter().for_each(|place| self.take(row, key.offset_at(*place)));
        if places.is_empty() || key.producers.may_copy {
            self.ranges.push((0, i64::MAX));
        }
    }

    fn finish(&mut self, key: &KeyIndex) {
        let mut ranges = std::mem::take(&mut self.ranges);
        ranges.sort_unstable();
        for (from, to) in ranges {
            let end = to.checked_add(1).map_or(u32::MAX, |next| key.index_from(next));
            let places = key.index_from(from)..end;
            match self.places.last_mut() {
                Some(last) if places.start <= last.end => last.end = last.end.max(places.end),
                _ => self.places.push(places),
            }
        }
    }

    /// The first place of the log from this one on whose record the group did not receive.
    pub fn next_missing(&self, place: u32) -> u32 {
        let next = self.places.get(self.places.partition_point(|places| places.end <= place));
        next.filter(|places| places.start <= place).map_or(place, |places| places.end)
    }

    /// The highest offset that had been received before `row`, and the poll that returned it.
    pub fn before(&self, row: usize) -> Option<(usize, i64)> {
        let at = self.highest.partition_point(|(at, _)| *at < row);
        at.checked_sub(1).map(|at| self.highest[at])
    }
}

/// Those of these places whose records are not among what was given.
pub fn missing(given: Option<&Given>, mut places: Range<u32>) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        places.start = given.map_or(places.start, |given| given.next_missing(places.start));
        places.next()
    })
}

/// What groups received.
#[derive(Debug, Default)]
pub struct Deliveries {
    given: BTreeMap<(String, KeyId), Given>,
    /// The processes with a poll of unknown outcome, or one that failed on a record.
    doubtful: BTreeSet<Process>,
}

impl Deliveries {
    /// What this group received from this topic-partition, if anything.
    pub fn to(&self, group: &str, key: KeyId) -> Option<&Given> {
        self.given.get(&(group.to_owned(), key))
    }

    /// Whether a poll of this process may have returned what the history does not say.
    pub fn is_doubtful(&self, process: Process) -> bool {
        self.doubtful.contains(&process)
    }

    /// Whether polls may have returned what the history does not say.
    pub fn is_any_doubtful(&self) -> bool {
        !self.doubtful.is_empty()
    }

    /// Reads all polls.
    pub(crate) fn find(index: &Index<'_>) -> Self {
        let history = index.history;
        let mut all = Deliveries::default();
        let mut groups: BTreeMap<Process, String> = BTreeMap::new();
        // A consumer with manually assigned partitions that commits nothing is not a member of the unnamed group.
        let mut alone: BTreeSet<Process> = BTreeSet::new();
        let commits = history.rows_of_ops(|op| op == Op::Commit);
        let committing: BTreeSet<Process> =
            commits.filter_map(|row| history.process(row)).collect();
        for row in 0..history.len() {
            let Some(process) = history.process(row).filter(|p| p.is_client()) else { continue };
            if history.kind(row) == Kind::Invoke {
                continue;
            }
            if let Some(group) = history.group(row) {
                groups.insert(process, group);
            }
            match history.op(row) {
                Op::Poll | Op::Txn => {}
                Op::Assign if !committing.contains(&process) => {
                    alone.insert(process);
                    continue;
                }
                Op::Subscribe => {
                    alone.remove(&process);
                    continue;
                }
                _ => continue,
            }
            if history.kind(row) == Kind::Info || unsettles(history.op(row), history.meaning(row)) {
                all.doubtful.insert(process);
            }
            if history.kind(row) != Kind::Ok {
                continue;
            }
            let group = groups.get(&process).cloned().unwrap_or_default();
            if group.is_empty() && alone.contains(&process) {
                continue;
            }
            for records in history.polled(row) {
                let given = all.given.entry((group.clone(), records.key)).or_default();
                let key = index.key(records.key);
                for (offset, value) in records.iter() {
                    match offset {
                        Some(offset) => given.take(row, offset),
                        None => given.take_unplaced(row, key, key.slot_of(value)),
                    }
                }
            }
        }
        all.given.iter_mut().for_each(|((_, id), given)| given.finish(index.key(*id)));
        all
    }
}
