//! Sorting for code that does not run for every record. The standard library compiles some 12 kB of a stable sort for each closure
//! that is passed to one, and for each iterator that is collected into a B-tree.

use std::cmp::Ordering;

/// Stable sorts that share one copy of the algorithm.
pub trait Order<T> {
    /// Sorts by a comparison.
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts by a key.
    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.order_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        for (a, b) in swaps(self.len(), &mut |a, b| compare(&self[a], &self[b])) {
            self.swap(a, b);
        }
    }
}

/// The swaps that sort so many items, which are compared by their first positions.
fn swaps(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut sources = Vec::from_iter(0..len);
    sources.sort_by(|a, b| compare(*a, *b));
    let mut swaps = Vec::new();
    for first in 0..len {
        // The item at the start of a cycle is carried along it.
        let mut at = first;
        while sources[at] != first {
            let source = std::mem::replace(&mut sources[at], at);
            swaps.push((at, source));
            at = source;
        }
        sources[at] = at;
    }
    swaps
}

/// `collect` for B-trees, by inserting.
pub trait Gather: Iterator + Sized {
    /// Inserts each item into an empty tree.
    fn gather<Tree: Default + Extend<Self::Item>>(self) -> Tree {
        let mut tree = Tree::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> Gather for I {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_a_stable_sort() {
        for digits in 0..4_u32.pow(6) {
            let mut ours = Vec::from_iter((0..6).map(|at| (digits / 4_u32.pow(at) % 4, at)));
            let mut usual = ours.clone();
            ours.order_by_key(|item| item.0);
            usual.sort_by_key(|item| item.0);
            assert_eq!(ours, usual);
        }
    }
}
