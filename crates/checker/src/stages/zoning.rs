//! Finds the [zones](Zones) of a topic-partition, and cuts them into windows.

use crate::observations::{MARGIN, Windows, Zones};
use perjury_history::KeyId;
use std::ops::Range;

/// A zone has at least this many offsets, and weighs at least this fraction of a piece, so that there are few.
const ZONE_OFFSETS_MIN: i64 = 32;
const ZONES_OF_A_PIECE_MAX: u64 = 4;

/// The zones of a topic-partition while the pieces are added.
#[derive(Debug, Clone, Default)]
pub(super) struct Zoning {
    zones: Zones,
    /// The lowest and the highest offset that was acknowledged.
    offsets: Option<(i64, i64)>,
    /// The memory for the last zone.
    bytes: u64,
}

impl Zoning {
    /// Adds the offsets that a piece acknowledges. They take `bytes` of the piece's `all`, and `end` is the row after it.
    pub(super) fn add(
        &mut self,
        offsets: Option<(i64, i64)>,
        (bytes, all): (u64, u64),
        end: usize,
    ) {
        let both = |(low, high): (i64, i64), (from, to): (i64, i64)| (low.min(from), high.max(to));
        self.offsets = self.offsets.into_iter().chain(offsets).reduce(both);
        self.bytes += bytes;
        if self.bytes * ZONES_OF_A_PIECE_MAX >= all && self.last_offsets() >= ZONE_OFFSETS_MIN {
            self.zones.ends.extend(self.offsets.map(|(_, highest)| (highest, end)));
            self.bytes = 0;
        }
    }

    fn last_offsets(&self) -> i64 {
        let (lowest, highest) = self.offsets.unwrap_or_default();
        highest - self.zones.ends.last().map_or(lowest, |(below, _)| *below)
    }

    /// The windows in which what takes `load` bytes as one shard takes `bytes` at most; nothing if they would be mostly margins.
    pub(super) fn windows(&self, key: KeyId, load: u64, bytes: u64) -> Option<Windows> {
        let (mut zones, (lowest, highest)) = (self.zones.clone(), self.offsets?);
        // A window also keeps the zone of each row, digests of values, and rows that all windows get.
        let load = load + load / 3;
        if self.last_offsets() < ZONE_OFFSETS_MIN {
            zones.ends.pop();
        }
        let start = |zone: usize| {
            zone.checked_sub(1)
                .map_or(lowest, |last| zones.ends.get(last).map_or(highest, |end| end.0))
        };
        let fits = |own: Range<usize>| {
            let offsets = start(own.end + MARGIN).abs_diff(start(own.start.saturating_sub(MARGIN)));
            u128::from(offsets) * u128::from(load)
                <= u128::from(highest.abs_diff(lowest)) * u128::from(bytes)
        };
        // From the end, since the last window has to hold all that nobody has read yet.
        let (mut cuts, mut end) = (Vec::new(), zones.len());
        while end > 0 {
            let first = (0..end).rev().take_while(|first| fits(*first..end)).last()?;
            (first == 0 || end - first >= MARGIN).then_some(())?;
            cuts.push(first);
            end = first;
        }
        cuts.reverse();
        Some(Windows { key, first_shard: 0, zones, cuts })
    }
}
