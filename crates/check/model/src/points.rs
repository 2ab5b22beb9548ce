//! Finds things by ranges of their figures, such as the lowest offset among the commits that were open between two rows.
//!
//! Rules ask such questions once for each poll, commit or case, so a scan would make them quadratic. This is a k-d tree. A question
//! takes logarithmic time where the figures rise together, as rows, times and offsets do.

use std::collections::BTreeMap;

/// So few points are looked at one by one.
const LEAF: usize = 8;

/// A row, an offset, a time or the like.
pub fn figure(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// The least and the greatest figure on each axis.
type Bounds<const N: usize> = [(i64, i64); N];

/// Things with `N` figures each.
#[derive(Debug, Clone)]
pub struct Points<T, const N: usize> {
    points: Vec<([i64; N], T)>,
    /// Those of each node of the tree. The root has all points, and the two children of a node have half of its points each.
    bounds: Vec<Bounds<N>>,
}

impl<T, const N: usize> Default for Points<T, N> {
    fn default() -> Self {
        Points { points: Vec::new(), bounds: Vec::new() }
    }
}

impl<T, const N: usize> FromIterator<([i64; N], T)> for Points<T, N> {
    fn from_iter<I: IntoIterator<Item = ([i64; N], T)>>(points: I) -> Self {
        let mut all = Points { points: points.into_iter().collect(), bounds: Vec::new() };
        if let Some(root) = all.root() {
            all.arrange(root, 0);
        }
        all
    }
}

/// The points of each name.
pub fn by_name<K: Ord, T, const N: usize>(
    points: impl IntoIterator<Item = (K, [i64; N], T)>,
) -> BTreeMap<K, Points<T, N>> {
    let mut all: BTreeMap<K, Vec<_>> = BTreeMap::new();
    for (name, figures, thing) in points {
        all.entry(name).or_default().push((figures, thing));
    }
    all.into_iter().map(|(name, points)| (name, Points::from_iter(points))).collect()
}

#[derive(Clone, Copy)]
struct Node {
    at: usize,
    first: usize,
    end: usize,
}

impl Node {
    fn children(self) -> Option<[Node; 2]> {
        let middle = self.first.midpoint(self.end);
        let left = Node { at: 2 * self.at + 1, end: middle, ..self };
        let right = Node { at: 2 * self.at + 2, first: middle, ..self };
        (self.end - self.first > LEAF).then_some([left, right])
    }
}

impl<T, const N: usize> Points<T, N> {
    /// All of them, to be narrowed down.
    pub fn all(&self) -> Among<'_, T, N> {
        Among { points: self, wanted: [(i64::MIN, i64::MAX); N] }
    }

    /// Every one, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.points.iter().map(|(_, thing)| thing)
    }

    fn root(&self) -> Option<Node> {
        (!self.points.is_empty()).then_some(Node { at: 0, first: 0, end: self.points.len() })
    }

    fn arrange(&mut self, node: Node, turn: usize) {
        let points = &mut self.points[node.first..node.end];
        let mut bounds = [(i64::MAX, i64::MIN); N];
        for (figures, _) in &*points {
            for ((low, high), figure) in bounds.iter_mut().zip(figures) {
                (*low, *high) = (*figure.min(low), *figure.max(high));
            }
        }
        if self.bounds.len() <= node.at {
            self.bounds.resize(node.at + 1, bounds);
        }
        self.bounds[node.at] = bounds;
        let Some([left, right]) = node.children() else { return };
        let mut axes = (turn..turn + N).map(|axis| axis % N);
        let axis = axes.find(|axis| bounds[*axis].0 < bounds[*axis].1).unwrap_or(0);
        points.select_nth_unstable_by_key(left.end - left.first, |(figures, _)| figures[axis]);
        self.arrange(left, axis + 1);
        self.arrange(right, axis + 1);
    }
}

/// The points whose figures lie in some ranges. Where several answer a question equally well, it returns any of them.
pub struct Among<'a, T, const N: usize> {
    points: &'a Points<T, N>,
    wanted: Bounds<N>,
}

impl<'a, T, const N: usize> Among<'a, T, N> {
    /// Both ends are included.
    pub fn within(mut self, axis: usize, low: i64, high: i64) -> Self {
        self.wanted[axis] = (self.wanted[axis].0.max(low), self.wanted[axis].1.min(high));
        self
    }

    /// Those whose figure on this axis is `low` or more.
    pub fn at_least(self, axis: usize, low: impl TryInto<i64>) -> Self {
        self.within(axis, figure(low), i64::MAX)
    }

    /// Those whose figure on this axis is `high` or less.
    pub(crate) fn at_most(self, axis: usize, high: impl TryInto<i64>) -> Self {
        self.within(axis, i64::MIN, figure(high))
    }

    /// Those whose figure on this axis is this number.
    pub fn exactly(self, axis: usize, number: impl TryInto<i64>) -> Self {
        let number = figure(number);
        self.within(axis, number, number)
    }

    /// Those whose figure on this axis is greater than this number.
    pub fn above(self, axis: usize, number: impl TryInto<i64>) -> Self {
        match figure(number).checked_add(1) {
            Some(low) => self.at_least(axis, low),
            None => self.within(axis, i64::MAX, i64::MIN),
        }
    }

    /// Those whose figure on this axis is less than this number.
    pub fn below(self, axis: usize, number: impl TryInto<i64>) -> Self {
        match figure(number).checked_sub(1) {
            Some(high) => self.at_most(axis, high),
            None => self.within(axis, i64::MAX, i64::MIN),
        }
    }

    /// Whether there is any.
    pub fn exists(&self) -> bool {
        self.any(|_| true)
    }

    /// Whether there is such a one. Each that is not costs a step.
    pub fn any(&self, is_it: impl Fn(&T) -> bool) -> bool {
        self.best(&|_| 0, &is_it).is_some()
    }

    /// The one with the least figure on this axis.
    pub fn least(&self, axis: usize) -> Option<&'a T> {
        self.least_that(axis, |_| true)
    }

    /// The one with the least figure on this axis, among those that pass a test.
    pub fn least_that(&self, axis: usize, is_it: impl Fn(&T) -> bool) -> Option<&'a T> {
        self.best(&|bounds| bounds[axis].0, &is_it)
    }

    /// The one with the greatest figure on this axis.
    pub fn greatest(&self, axis: usize) -> Option<&'a T> {
        self.greatest_that(axis, |_| true)
    }

    /// The one with the greatest figure on this axis, among those that pass a test.
    pub(crate) fn greatest_that(&self, axis: usize, is_it: impl Fn(&T) -> bool) -> Option<&'a T> {
        self.best(&|bounds| !bounds[axis].1, &is_it)
    }

    /// The one of the least rank. `rank` gives the least that anything within some bounds can have.
    fn best(
        &self,
        rank: &impl Fn(&Bounds<N>) -> i64,
        is_it: &impl Fn(&T) -> bool,
    ) -> Option<&'a T> {
        let (root, mut best) = (self.points.root()?, None);
        self.search(root, rank, is_it, &mut best);
        best.map(|(_, thing)| thing)
    }

    fn search(
        &self,
        node: Node,
        rank: &impl Fn(&Bounds<N>) -> i64,
        is_it: &impl Fn(&T) -> bool,
        best: &mut Option<(i64, &'a T)>,
    ) {
        let beats = |rank: i64, best: &Option<(i64, &T)>| best.is_none_or(|(best, _)| rank < best);
        let Some(children) = node.children() else {
            for (figures, thing) in &self.points.points[node.first..node.end] {
                if let Some(own) = self.common(figures.map(|one| (one, one))).map(|at| rank(&at))
                    && beats(own, best)
                    && is_it(thing)
                {
                    *best = Some((own, thing));
                }
            }
            return;
        };
        let ranked =
            |child: Node| (self.common(self.points.bounds[child.at]).map(|at| rank(&at)), child);
        let [left, right] = children.map(ranked);
        for (least, child) in if right.0 < left.0 { [right, left] } else { [left, right] } {
            if least.is_some_and(|least| beats(least, best)) {
                self.search(child, rank, is_it, best);
            }
        }
    }

    /// The part of these bounds that is wanted.
    fn common(&self, mut bounds: Bounds<N>) -> Option<Bounds<N>> {
        for (own, wanted) in bounds.iter_mut().zip(&self.wanted) {
            *own = (own.0.max(wanted.0), own.1.min(wanted.1));
            if own.0 > own.1 {
                return None;
            }
        }
        Some(bounds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::cell::Cell;

    fn number() -> impl Strategy<Value = i64> {
        prop_oneof![10 => -9..9i64, 1 => Just(i64::MIN), 1 => Just(i64::MAX)]
    }

    proptest! {
        #[test]
        fn every_answer_is_that_of_a_scan(
            all in prop::collection::vec([number(), number(), number()], 0..120),
            [above, below, most] in [number(), number(), number()],
            axis in 0..3usize,
        ) {
            let points: Points<_, 3> = all.iter().map(|point| (*point, *point)).collect();
            let among = points.all().above(0, above).below(1, below).at_most(2, most);
            let is_even = |point: &[i64; 3]| point[0] % 2 == 0;
            let scan = || all.iter().filter(|[a, b, c]| *a > above && *b < below && *c <= most);
            let of = |point: &[i64; 3]| point[axis];
            prop_assert_eq!(among.any(is_even), scan().any(is_even));
            prop_assert_eq!(among.least(axis).map(of), scan().map(of).min());
            let greatest = scan().filter(|point| is_even(point)).map(of).max();
            prop_assert_eq!(among.greatest_that(axis, is_even).map(of), greatest);
        }
    }

    #[test]
    fn a_question_looks_at_few_of_many_points() {
        // Commits of which every third never ended.
        let end = |n: i64| if n % 3 == 0 { i64::MAX } else { 2 * n + 1 };
        let points: Points<_, 3> = (0..20_000).map(|n| ([2 * n, end(n), n], n)).collect();
        let among = points.all().below(0, 30_001).at_least(1, 20_000);
        let steps = Cell::new(0);
        let rank = |bounds: &Bounds<3>| {
            steps.set(steps.get() + 1);
            !bounds[2].1
        };
        assert_eq!(among.best(&rank, &|_| true), Some(&15_000));
        assert!(steps.get() < 200, "{} steps", steps.get());
    }
}
