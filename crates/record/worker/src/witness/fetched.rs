//! What the Fetch responses to one consumer have shown of one partition.

use perjury_cluster::proxy::wire::{Aborted, Fetched};
use std::collections::BTreeMap;

/// What a consumer is to do with a record. If responses differ, the first of these counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Status {
    Visible,
    /// It belongs to a transaction, and the consumer should not have asked with read_uncommitted.
    Unfiltered,
    Aborted(Aborted),
    Marker,
}

#[derive(Debug, Default)]
pub(super) struct Log {
    /// By offset and value. A log that was truncated has had several records at one offset.
    pub(super) records: BTreeMap<(i64, Option<i64>), Status>,
    /// The ranges of offsets with nothing to return, from their starts to their ends. They do not touch.
    gaps: BTreeMap<i64, i64>,
    /// The same of batches that came only in part, whose records are not known.
    partial: BTreeMap<i64, i64>,
    /// How far the latest response got.
    pub(super) end: i64,
}

impl Log {
    /// Takes in a response, and filters it as KIP-98 says.
    pub(super) fn add(&mut self, mut fetched: Fetched, reads_committed: bool) {
        fetched.aborted_transactions.sort_unstable();
        let mut listed =
            fetched.aborted_transactions.iter().filter(|_| fetched.isolation_level != 0).peekable();
        // For each producer, the aborted transaction that is open, and how many of those listed still lack a marker.
        let mut producers = BTreeMap::<i64, (Option<Aborted>, u32)>::new();
        let mut next = fetched.fetch_offset;
        for record in &fetched.batches.records {
            while let Some(begun) = listed.next_if(|one| one.first_offset <= record.offset) {
                let own = producers.entry(begun.producer_id).or_default();
                *own = (Some(*begun), own.1 + 1);
            }
            let own = producers.get_mut(&record.producer_id).filter(|_| record.transactional);
            // If a broker has lost a marker, libraries differ in what they skip, and none is wrong.
            let may_skip = own.as_ref().is_some_and(|(_, unended)| *unended > 0);
            let status = match own {
                Some(own) if record.control && record.key.as_deref() == Some(&[0; 4]) => {
                    *own = (None, own.1.saturating_sub(1));
                    Status::Marker
                }
                _ if record.control => Status::Marker,
                Some((Some(open), _)) => Status::Aborted(*open),
                _ if record.transactional && reads_committed && fetched.isolation_level == 0 => {
                    Status::Unfiltered
                }
                _ => Status::Visible,
            };
            let known = self
                .records
                .entry((record.offset, super::value_of(record, &fetched.key)))
                .or_insert(status);
            *known = status.min(*known);
            if status <= Status::Unfiltered && !may_skip {
                self.add_gap(next, record.offset);
                next = next.max(record.offset.saturating_add(1));
            }
        }
        self.end = fetched.batches.end.unwrap_or(next);
        self.add_gap(next, self.end);
        self.partial.extend(fetched.batches.partial_end.map(|end| (self.end, end)));
    }

    fn add_gap(&mut self, mut start: i64, mut end: i64) {
        if start >= end {
            return;
        }
        while let Some((&from, &to)) =
            self.gaps.range(..=end).next_back().filter(|(_, to)| **to >= start)
        {
            self.gaps.remove(&from);
            (start, end) = (start.min(from), end.max(to));
        }
        self.gaps.insert(start, end);
    }

    /// The first offset from this one on that a consumer may not pass over.
    pub(super) fn next_owed(&self, from: i64) -> i64 {
        self.gaps.range(..=from).next_back().map_or(from, |(_, end)| from.max(*end))
    }

    pub(super) fn is_partial(&self, offset: i64) -> bool {
        self.partial.range(..=offset).next_back().is_some_and(|(_, end)| offset < *end)
    }

    pub(super) fn has_record_at(&self, offset: i64) -> bool {
        self.records.range((offset, None)..=(offset, Some(i64::MAX))).next().is_some()
    }

    /// A consumer that goes back there fetches it again.
    pub(super) fn forget_below(&mut self, offset: i64) {
        self.records.extract_if(..(offset, None), |_, _| true).for_each(drop);
        for ranges in [&mut self.gaps, &mut self.partial] {
            ranges.extract_if(..offset, |_, end| *end < offset).for_each(drop);
        }
    }
}
