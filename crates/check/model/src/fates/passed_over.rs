//! Offsets that polls skipped: the basis of truncated-log, stale-read and resurrected-write.
//!
//! A [`Gap`] means that one poll response had records on both sides of some offsets and nothing at them. Offsets are filled in order, so
//! the log should never have anything there. Each value that lies in a gap, and that an ok operation read at some time, falls into one
//! class:
//! - *truncated*: an ok operation that ended before the poll was invoked had read it, and none that was invoked after the
//!   poll had ended did;
//! - otherwise *stale*: its send was acknowledged before the poll was invoked;
//! - otherwise *resurrected*: an ok operation that was invoked after a poll had skipped it read it.
//!
//! Only the picked value of an offset counts, and in the final read also the one acknowledged last; and only if it appears nowhere else
//! and cannot legally be gone (see `logs::removals`). Of
//! all gaps over an offset, the witness is the one invoked last (truncated, stale) or ended first (resurrected). One sweep over the gaps
//! finds both and assigns each offset once.

use crate::consumers::walk::Gap;
use crate::logs::Logs;
use crate::logs::removals::is_aborted;
use crate::records::{KeyIndex, NONE, Slot};
use perjury_history::{KeyId, Kind};
use rustc_hash::FxHashMap;

/// The class of a skipped value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// Read earlier, and now gone.
    Truncated,
    /// Acknowledged earlier, but not visible.
    Stale,
    /// Missing at first, and present later.
    Resurrected,
}

/// One skipped value with its witnesses.
#[derive(Debug, Clone, Copy)]
pub struct Passed {
    /// Its class.
    pub class: Class,
    /// The topic-partition.
    pub key: KeyId,
    /// The value.
    pub slot: Slot,
    /// The row that proves that the value was there, or was to be there.
    pub proof: usize,
    /// The poll that skipped it.
    pub poll: usize,
}

/// A value that a poll skipped, before its reads are known.
#[derive(Debug, Clone, Copy)]
struct Candidate {
    /// The completion of the passing poll that was invoked last, and its invocation.
    last: usize,
    last_invoked: usize,
    /// The completion of the passing poll that ended first.
    first: usize,
    /// The ok read that was invoked last, and its invocation.
    read: Option<(usize, usize)>,
}

/// Every value that a poll skipped although an ok operation read it, with its class, by key and value.
pub(crate) fn classify(ctx: &Logs<'_>) -> Vec<Passed> {
    let mut candidates: FxHashMap<(KeyId, Slot), Candidate> = FxHashMap::default();
    for (id, key) in ctx.index.keys() {
        let gaps = ctx.walk.gaps.get(id.index()).map(Vec::as_slice).unwrap_or_default();
        if !gaps.is_empty() {
            collect(ctx, id, key, gaps, &mut candidates);
        }
    }
    if candidates.is_empty() {
        return Vec::new();
    }
    for i in ctx.index.data_completions().filter(|i| ctx.is_ok(*i)) {
        let Some(invoked) = ctx.invoked(i) else { continue };
        ctx.index.for_each_read(i, |key, slot, _| {
            if let Some(c) = candidates.get_mut(&(key, slot)) {
                let later = c.read.is_none_or(|(before, _)| before < invoked);
                c.read = if later { Some((invoked, i)) } else { c.read };
            }
        });
    }
    let mut all: Vec<Passed> =
        candidates.into_iter().filter_map(|(at, c)| judge(ctx, at, c)).collect();
    all.sort_unstable_by_key(|p| (p.key, p.slot));
    all
}

/// The values of one key that its gaps cover.
fn collect(
    ctx: &Logs<'_>,
    id: KeyId,
    key: &KeyIndex,
    gaps: &[Gap],
    candidates: &mut FxHashMap<(KeyId, Slot), Candidate>,
) {
    let mut timed: Vec<(usize, Gap)> =
        gaps.iter().filter_map(|gap| Some((ctx.invoked(gap.row as usize)?, *gap))).collect();
    timed.sort_unstable_by_key(|(_, gap)| gap.row);
    let ended_first = cover(key.len(), timed.iter().map(|(_, gap)| *gap));
    timed.sort_unstable_by_key(|(invoked, gap)| (std::cmp::Reverse(*invoked), gap.row));
    let invoked_last = cover(key.len(), timed.iter().map(|(_, gap)| *gap));
    // A loss leaves no hole, so it must not stand in for the record that has had the offset since. Other polls may hold what they fetched
    // before the loss.
    let begin = ctx.around.final_read.as_ref().map(|read| read.begin);
    let successors = key.conflicts().filter_map(|(place, slots)| {
        let newest = slots
            .iter()
            .map(|slot| Slot(*slot))
            .filter(|slot| key.first_and_last(*slot) == Some((place, place)))
            .max_by_key(|slot| {
                key.first_read(*slot).and(key.writer(*slot).filter(|row| ctx.is_ok(*row)))
            })?;
        (begin? < invoked_last[place as usize] as usize).then_some((place, newest))
    });
    for (place, slot) in (0u32..).zip(key.picked()).chain(successors) {
        let (last, first) = (invoked_last[place as usize], ended_first[place as usize]);
        let alone = key.first_and_last(slot) == Some((place, place));
        let read = key.first_read(slot).is_some() && ctx.was_committed(key, slot);
        let (last, first, stays) = (last as usize, first as usize, alone && last != NONE && read);
        // To pass over an aborted record is right. What was wrong is the read, which `G1a` reports.
        let was_aborted = || key.writer(slot).is_some_and(|writer| is_aborted(ctx, writer));
        if !stays || was_aborted() || ctx.may_be_gone(id, slot, Some(last)) {
            continue;
        }
        let Some(last_invoked) = ctx.invoked(last) else { continue };
        candidates.insert((id, slot), Candidate { last, last_invoked, first, read: None });
    }
}

fn judge(ctx: &Logs<'_>, (id, slot): (KeyId, Slot), c: Candidate) -> Option<Passed> {
    let key = ctx.index.key(id);
    let passed = |class, proof, poll| Some(Passed { class, key: id, slot, proof, poll });
    let read = key.first_read(slot)?;
    let (read_invoked, read_last) = c.read?;
    if read < c.last_invoked && read_invoked < c.last {
        return passed(Class::Truncated, read, c.last);
    }
    let acknowledged = key.writer(slot).filter(|w| ctx.history.kind(*w) == Kind::Ok);
    if let Some(writer) = acknowledged.filter(|w| *w < c.last_invoked) {
        return passed(Class::Stale, writer, c.last);
    }
    if c.first < read_invoked {
        return passed(Class::Resurrected, read_last, c.first);
    }
    None
}

/// For each place the row of the first of these gaps that covers it.
pub(crate) fn cover(places: usize, gaps: impl Iterator<Item = Gap>) -> Vec<u32> {
    let mut by = vec![NONE; places];
    let len = u32::try_from(places).unwrap_or(NONE);
    let mut next: Vec<u32> = (0..=len).collect();
    for gap in gaps {
        let mut at = free(&mut next, gap.first);
        while at < gap.end.min(len) {
            by[at as usize] = gap.row;
            next[at as usize] = at + 1;
            at = free(&mut next, at + 1);
        }
    }
    by
}

/// The first place from `at` on that no gap has taken, halving the paths on the way.
fn free(next: &mut [u32], at: u32) -> u32 {
    let mut at = (at as usize).min(next.len() - 1);
    while next[at] as usize != at {
        let beyond = next[next[at] as usize];
        next[at] = beyond;
        at = beyond as usize;
    }
    u32::try_from(at).unwrap_or(NONE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_place_is_taken_by_the_first_gap_over_it() {
        let gap = |row, first, end| Gap { row, first, end };
        let by = cover(6, [gap(10, 1, 3), gap(11, 0, 5), gap(12, 2, 6)].into_iter());
        assert_eq!(by, vec![11, 10, 10, 11, 11, 12]);
    }
}
