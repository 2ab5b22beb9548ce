//! A sequence of numbers that finds the first one within a bound in any range, in logarithmic time.

use std::ops::Range;

/// Larger than every number that is looked for: adding it hides a number.
pub(super) const HIDDEN: i64 = 1 << 60;

/// A segment tree of minima.
pub(super) struct Row {
    len: usize,
    /// By node: the least number below it, and what was added to all of them.
    nodes: Vec<(i64, i64)>,
}

impl Row {
    pub(super) fn new(numbers: &[i64]) -> Row {
        let len = numbers.len().next_power_of_two();
        let mut nodes = vec![(HIDDEN, 0); 2 * len];
        for (node, number) in nodes[len..].iter_mut().zip(numbers) {
            node.0 = *number;
        }
        for at in (1..len).rev() {
            nodes[at].0 = nodes[2 * at].0.min(nodes[2 * at + 1].0);
        }
        Row { len, nodes }
    }

    pub(super) fn add(&mut self, range: Range<usize>, by: i64) {
        if !range.is_empty() {
            self.add_below(1, 0..self.len, &range, by);
        }
    }

    fn add_below(&mut self, node: usize, span: Range<usize>, range: &Range<usize>, by: i64) {
        if span.end <= range.start || range.end <= span.start {
            return;
        }
        if range.start <= span.start && span.end <= range.end {
            self.nodes[node].0 += by;
            self.nodes[node].1 += by;
            return;
        }
        let middle = span.start.midpoint(span.end);
        self.add_below(2 * node, span.start..middle, range, by);
        self.add_below(2 * node + 1, middle..span.end, range, by);
        let least = self.nodes[2 * node].0.min(self.nodes[2 * node + 1].0);
        self.nodes[node].0 = least + self.nodes[node].1;
    }

    /// The first place of a range whose number is at most `bound`.
    pub(super) fn find(&self, range: Range<usize>, bound: i64) -> Option<usize> {
        self.find_below(1, 0..self.len, &range, bound)
    }

    fn find_below(
        &self,
        node: usize,
        span: Range<usize>,
        range: &Range<usize>,
        bound: i64,
    ) -> Option<usize> {
        let (least, added) = self.nodes[node];
        if span.end <= range.start || range.end <= span.start || least > bound {
            return None;
        }
        if span.len() == 1 {
            return Some(span.start);
        }
        let (middle, bound) = (span.start.midpoint(span.end), bound - added);
        let left = self.find_below(2 * node, span.start..middle, range, bound);
        left.or_else(|| self.find_below(2 * node + 1, middle..span.end, range, bound))
    }
}
