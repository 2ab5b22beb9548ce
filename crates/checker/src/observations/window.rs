//! A topic-partition that is too large for one shard is checked in *windows* of offsets, each a shard of its own.
//!
//! Its offsets are divided into *zones*: those that were acknowledged during some consecutive pieces of the history. Every operation is at
//! home in one zone. A window counts the cases and the records of the operations that are at home in its zones, and has those of
//! [`MARGIN`] further zones on each side to judge them by. `facts/locality.rs` makes sure that this is enough.

use super::Recording;
use perjury_history::{History, KeyId, MopRef, ValueId};
use rustc_hash::{FxBuildHasher, FxHashSet};
use serde::{Deserialize, Serialize};
use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::OnceLock;

/// An operation concerns records up to one zone from its own, and so do theirs.
pub(crate) const MARGIN: usize = 2;

/// The zones of one topic-partition, numbered from 0.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Zones {
    /// For each zone but the last, its highest offset and the row of the whole history with which the next one begins.
    pub(crate) ends: Vec<(i64, usize)>,
}

impl Zones {
    pub(crate) fn len(&self) -> usize {
        self.ends.len() + 1
    }

    #[inline]
    pub(crate) fn of_offset(&self, offset: i64) -> usize {
        self.ends.partition_point(|(highest, _)| *highest < offset)
    }

    /// The zone that was being written at this row of the whole history.
    #[inline]
    pub(crate) fn at_row(&self, number: usize) -> usize {
        self.ends.partition_point(|(_, next)| *next <= number)
    }
}

/// How one topic-partition is divided.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Windows {
    pub(crate) key: KeyId,
    /// The shard of the first window. Those of the others follow it.
    pub(crate) first_shard: u32,
    pub(crate) zones: Zones,
    /// The first zone of each window.
    pub(crate) cuts: Vec<usize>,
}

impl Windows {
    pub(crate) fn shards(&self) -> Range<u32> {
        self.first_shard..self.first_shard + u32::try_from(self.cuts.len()).unwrap_or(0)
    }

    /// The position of the window that has this zone.
    #[inline]
    pub(crate) fn of_zone(&self, zone: usize) -> usize {
        self.cuts.partition_point(|first| *first <= zone) - 1
    }

    /// The shard that examines what is said of this offset, or of none.
    pub(crate) fn shard_at(&self, offset: Option<i64>) -> u32 {
        let window = offset.map_or(0, |offset| self.of_zone(self.zones.of_offset(offset)));
        self.first_shard + u32::try_from(window).unwrap_or(0)
    }

    /// A number that equal values share, and the position of the window that looks for its repetitions.
    #[inline]
    pub(crate) fn digest(&self, history: &History, value: ValueId) -> (i64, usize) {
        let hash = || FxBuildHasher.hash_one(history.value(value)).cast_signed() | i64::MIN;
        let digest = if value.0 >= 0 { value.0 } else { hash() };
        let mixed = digest.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        (digest, usize::try_from(mixed).unwrap_or(0) % self.cuts.len())
    }
}

/// The lowest and the highest offset that a row shows of a topic-partition.
#[inline]
pub(crate) fn offsets_shown(history: &History, row: usize, of: KeyId) -> Option<(i64, i64)> {
    let mut all: Option<(i64, i64)> = None;
    let mut add = |offset: Option<i64>| {
        let Some(offset) = offset else { return };
        all = Some(all.map_or((offset, offset), |(low, high)| (low.min(offset), high.max(offset))));
    };
    for mop in history.mops(row) {
        match mop {
            MopRef::Send { key, offset, .. } if key == of => add(offset),
            MopRef::Poll(Some(poll)) => {
                for group in poll.groups().filter(|group| group.key == of) {
                    match group.consecutive_from() {
                        first @ Some(_) => [first, group.highest()].into_iter().for_each(&mut add),
                        None => group.iter().for_each(|(offset, _)| add(offset)),
                    }
                }
            }
            _ => {}
        }
    }
    all
}

/// What the shard of one window has besides its rows.
#[derive(Debug)]
pub(crate) struct Window<'d> {
    pub(crate) all: &'d Windows,
    /// Its position among them.
    pub(crate) at: usize,
    /// By row, the zone of its operation. A row that came only because a message cites it has none, and no records of this topic-partition.
    pub(crate) homes: Vec<Option<u32>>,
    /// The completions after which an operation of their process is absent, and those before which one is.
    pub(crate) before_gaps: FxHashSet<usize>,
    pub(crate) after_gaps: FxHashSet<usize>,
    /// Its share of the [digests](Windows::digest) of the values of all sends that completed, in any window.
    pub(crate) digests: Vec<i64>,
    /// Why it cannot tell what the whole topic-partition would.
    pub(crate) refusal: OnceLock<&'static str>,
}

impl Window<'_> {
    pub(crate) fn zones(&self) -> Range<usize> {
        let Windows { cuts, zones, .. } = self.all;
        cuts[self.at]..cuts.get(self.at + 1).copied().unwrap_or(zones.len())
    }

    /// The zone of the operation that has this row.
    #[inline]
    pub(crate) fn home(&self, history: &History, row: usize) -> Option<usize> {
        let last = history.pair(row).map_or(row, |other| other.max(row));
        self.homes[last].map(|zone| zone as usize)
    }

    /// Ends the check in windows.
    pub(crate) fn refuse(&self, why: &'static str) {
        self.refusal.get_or_init(|| why);
    }
}

impl<'h> Recording<'h> {
    /// The window that these rows are, if they are one.
    #[inline]
    pub(crate) fn window(&self) -> Option<&'h Window<'h>> {
        self.share?.window
    }

    /// Whether the cases and the records of the operation that has this row count here, and not in another window.
    #[inline]
    pub(crate) fn is_home(&self, row: usize) -> bool {
        self.is_within(row, 0)
    }

    /// Whether it is at home no further than this many zones from those of the window.
    #[inline]
    pub(crate) fn is_within(&self, row: usize, zones: usize) -> bool {
        self.window().is_none_or(|window| {
            let (own, home) = (window.zones(), (row < self.len()).then(|| window.home(self, row)));
            home.flatten().is_some_and(|home| own.start <= home + zones && home < own.end + zones)
        })
    }

    /// Whether what the process of this completion did before is absent, so that nothing that is known of it still holds.
    #[inline]
    pub(crate) fn is_after_gap(&self, row: usize) -> bool {
        self.window().is_some_and(|window| window.after_gaps.contains(&row))
    }
}
