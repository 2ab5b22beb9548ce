//! Maps from offsets and values to slots: an array where the numbers are dense, a tree where they are not. Numbers arrive roughly
//! in order, so both touch few pages at a time. That matters when the pages are on disk.

use std::collections::BTreeMap;

/// A map from numbers to slots.
#[derive(Debug, Default)]
pub(super) struct NumberMap {
    base: i64,
    direct: Vec<u32>,
    /// The numbers that were outside the array when they arrived.
    sparse: BTreeMap<i64, u32>,
    count: usize,
    /// The first of the latest numbers that went into the tree close to one another, and how many these are.
    streak: (i64, usize),
}

/// The array grows as long as one in this many of its entries is used.
const ENTRIES_PER_NUMBER_MAX: usize = 16;
/// The array begins this far below the first number, because numbers arrive slightly out of order.
const ENTRIES_BELOW: u8 = 64;
/// The array moves to a streak of this many numbers, or of as many as it has entries.
const STREAK_MIN: usize = 256;

impl NumberMap {
    #[inline]
    fn place(&self, n: i64) -> usize {
        n.checked_sub(self.base).and_then(|at| usize::try_from(at).ok()).unwrap_or(usize::MAX)
    }

    /// The slot of this number, or [`NONE`].
    #[inline]
    pub(super) fn get(&self, n: i64) -> u32 {
        match self.direct.get(self.place(n)).copied().unwrap_or(NONE) {
            NONE if !self.sparse.is_empty() => self.sparse.get(&n).copied().unwrap_or(NONE),
            slot => slot,
        }
    }

    /// Sets the slot of this number.
    pub(super) fn set(&mut self, n: i64, slot: u32) {
        if self.count == 0 {
            self.base = n.saturating_sub(ENTRIES_BELOW.into());
        }
        self.count += 1;
        let (at, room) = (self.place(n), usize::from(ENTRIES_BELOW));
        if at >= self.direct.len() && at < (self.count + room) * ENTRIES_PER_NUMBER_MAX {
            self.direct.resize(at + room, NONE);
        }
        match self.direct.get_mut(at) {
            Some(entry) if !self.sparse.contains_key(&n) => *entry = slot,
            _ => self.set_apart(n, slot),
        }
    }

    /// A few stray numbers may come first, far from all others.
    fn set_apart(&mut self, n: i64, slot: u32) {
        self.sparse.insert(n, slot);
        let (first, len) = self.streak;
        let is_near = n.abs_diff(first)
            < ((len + usize::from(ENTRIES_BELOW)) * ENTRIES_PER_NUMBER_MAX) as u64;
        self.streak = if is_near { (first, len + 1) } else { (n, 1) };
        if self.streak.1 >= STREAK_MIN.max(self.direct.len()) {
            let direct = (self.base..=i64::MAX).zip(std::mem::take(&mut self.direct));
            self.sparse.extend(direct.filter(|(_, slot)| *slot != NONE));
            (self.base, self.count, self.streak) = (first, self.streak.1, (first, 0));
        }
    }

    /// Removes the slot of this number.
    pub(super) fn remove(&mut self, n: i64) {
        let at = self.place(n);
        self.direct.get_mut(at).into_iter().for_each(|entry| *entry = NONE);
        self.sparse.remove(&n);
    }

    /// All numbers that have a slot, ascending.
    pub(super) fn sorted(&self) -> Vec<(i64, u32)> {
        // An inclusive range ends with the last number; an open one would overflow.
        let direct = (self.base..=i64::MAX).zip(&self.direct).filter(|(_, slot)| **slot != NONE);
        let mut all: Vec<(i64, u32)> = direct.map(|(n, slot)| (n, *slot)).collect();
        if !self.sparse.is_empty() {
            all.extend(self.sparse.iter().map(|(n, slot)| (*n, *slot)));
            all.sort_unstable();
        }
        all
    }
}

/// Means "no slot", "no row" or "no index" in the arrays.
pub(crate) const NONE: u32 = u32::MAX;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stray_numbers_that_come_first_do_not_keep_the_array() {
        let numbers =
            [0, 5, 900_000_000].into_iter().chain(20_000_000..20_010_000).chain([3, 19_999_999]);
        let (mut map, mut expected) = (NumberMap::default(), Vec::from_iter(numbers.zip(0..)));
        expected.iter().for_each(|(n, slot)| map.set(*n, *slot));
        assert!(expected.iter().all(|(n, slot)| map.get(*n) == *slot));
        assert!(map.sparse.len() < 2 * STREAK_MIN && map.direct.len() < 11_000);
        expected.sort_unstable();
        assert_eq!(map.sorted(), expected);
    }
}
