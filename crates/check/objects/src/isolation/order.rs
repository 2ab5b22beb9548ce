//! A topological order that is maintained as edges are added and removed (Pearce and Kelly, "A dynamic topological sort
//! algorithm for directed acyclic graphs", 2006).

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The label of an edge that always holds.
pub(crate) const FIXED: u32 = u32::MAX;

/// An edge with its label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Edge {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) label: u32,
}

/// A directed graph without cycles, and one order of its nodes in which every edge goes forward.
#[derive(Debug)]
pub(crate) struct Order {
    out: Vec<Vec<(u32, u32)>>,
    into: Vec<Vec<u32>>,
    /// The place of each node.
    place: Vec<u32>,
    /// Labelled edges, the last added at the end.
    added: Vec<(u32, u32)>,
    /// From which node a search came to each node, and over which label. Only valid for nodes that `seen` marks.
    came: Vec<(u32, u32)>,
    seen: Vec<bool>,
    /// Edges that searches looked at since the last call of [`Order::take_work`].
    work: u64,
}

impl Order {
    /// Orders nodes by fixed edges, and by `hint` where these leave a choice.
    ///
    /// # Errors
    /// The nodes of a cycle, if there is one.
    pub(crate) fn new(edges: &[(u32, u32)], hint: &[u64]) -> Result<Order, Vec<u32>> {
        let nodes = hint.len();
        let mut out: Vec<Vec<(u32, u32)>> = vec![Vec::new(); nodes];
        let mut into: Vec<Vec<u32>> = vec![Vec::new(); nodes];
        for (from, to) in edges {
            out[*from as usize].push((*to, FIXED));
            into[*to as usize].push(*from);
        }
        let mut open: Vec<usize> = into.iter().map(Vec::len).collect();
        let mut place = vec![u32::MAX; nodes];
        let first = (0u32..).zip(hint).filter(|(v, _)| open[*v as usize] == 0);
        let mut ready: BinaryHeap<Reverse<(u64, u32)>> =
            first.map(|(v, at)| Reverse((*at, v))).collect();
        let mut next = 0;
        while let Some(Reverse((_, node))) = ready.pop() {
            place[node as usize] = next;
            next += 1;
            for (to, _) in &out[node as usize] {
                open[*to as usize] -= 1;
                if open[*to as usize] == 0 {
                    ready.push(Reverse((hint[*to as usize], *to)));
                }
            }
        }
        if (next as usize) < nodes {
            return Err(cycle(&into, &place));
        }
        let (added, came, seen) = (Vec::new(), vec![(0, 0); nodes], vec![false; nodes]);
        Ok(Order { out, into, place, added, came, seen, work: 0 })
    }

    pub(crate) fn place(&self, node: u32) -> u32 {
        self.place[node as usize]
    }

    /// All nodes in order.
    pub(crate) fn nodes(&self) -> Vec<u32> {
        let mut nodes = vec![0; self.place.len()];
        for (node, place) in (0u32..).zip(&self.place) {
            nodes[*place as usize] = node;
        }
        nodes
    }

    /// How many labelled edges there are.
    pub(crate) fn added(&self) -> usize {
        self.added.len()
    }

    /// How many edges were looked at since the last call.
    pub(crate) fn take_work(&mut self) -> u64 {
        std::mem::take(&mut self.work)
    }

    /// Removes labelled edges until only the first `keep` are left.
    pub(crate) fn truncate(&mut self, keep: usize) {
        while self.added.len() > keep {
            let Some((from, to)) = self.added.pop() else { return };
            self.out[from as usize].pop();
            self.into[to as usize].pop();
        }
    }

    /// Adds an edge.
    ///
    /// # Errors
    /// The cycle that it would close, its edges in order; the edge is not added then.
    pub(crate) fn add(&mut self, edge: Edge) -> Result<(), Vec<Edge>> {
        let Edge { from, to, label } = edge;
        let after = self.displaced(edge)?;
        if !after.is_empty() {
            let before = self.before(from, self.place(to));
            self.reorder(before, after);
        }
        self.out[from as usize].push((to, label));
        self.into[to as usize].push(from);
        self.added.push((from, to));
        Ok(())
    }

    /// The nodes that would have to move behind the beginning of this edge; none if it goes forward.
    ///
    /// # Errors
    /// The cycle that it would close, its edges in order.
    pub(crate) fn displaced(&mut self, edge: Edge) -> Result<Vec<u32>, Vec<Edge>> {
        let Edge { from, to, .. } = edge;
        self.work += 1;
        if self.place(from) < self.place(to) {
            return Ok(Vec::new());
        }
        let after = self.after(to, from, self.place(from));
        let is_cycle = self.seen[from as usize];
        after.iter().for_each(|v| self.seen[*v as usize] = false);
        if !is_cycle {
            return Ok(after);
        }
        let mut cycle = vec![edge];
        let mut at = from;
        while at != to {
            let (before, label) = self.came[at as usize];
            cycle.push(Edge { from: before, to: at, label });
            at = before;
        }
        cycle[1..].reverse();
        Err(cycle)
    }

    /// The nodes that `start` leads to, up to the place `high`. Ends early at `goal`.
    fn after(&mut self, start: u32, goal: u32, high: u32) -> Vec<u32> {
        let mut found = vec![start];
        self.seen[start as usize] = true;
        let mut next = 0;
        while next < found.len() && !self.seen[goal as usize] {
            let node = found[next];
            next += 1;
            for (to, label) in &self.out[node as usize] {
                self.work += 1;
                if self.place[*to as usize] <= high && !self.seen[*to as usize] {
                    self.seen[*to as usize] = true;
                    self.came[*to as usize] = (node, *label);
                    found.push(*to);
                }
            }
        }
        found
    }

    /// The nodes that lead to `start`, down to the place `low`.
    fn before(&mut self, start: u32, low: u32) -> Vec<u32> {
        let mut found = vec![start];
        self.seen[start as usize] = true;
        let mut next = 0;
        while next < found.len() {
            let node = found[next];
            next += 1;
            for from in &self.into[node as usize] {
                self.work += 1;
                if self.place[*from as usize] >= low && !self.seen[*from as usize] {
                    self.seen[*from as usize] = true;
                    found.push(*from);
                }
            }
        }
        found
    }

    /// Reassigns the positions of both sets, with all of `before` first.
    fn reorder(&mut self, mut before: Vec<u32>, mut after: Vec<u32>) {
        before.sort_unstable_by_key(|v| self.place[*v as usize]);
        after.sort_unstable_by_key(|v| self.place[*v as usize]);
        before.append(&mut after);
        let mut places: Vec<u32> = before.iter().map(|v| self.place[*v as usize]).collect();
        places.sort_unstable();
        for (node, place) in before.into_iter().zip(places) {
            self.place[node as usize] = place;
            self.seen[node as usize] = false;
        }
    }
}

/// A cycle among the nodes without a place: each of them has a predecessor without one.
fn cycle(into: &[Vec<u32>], place: &[u32]) -> Vec<u32> {
    let is_left = |v: &u32| place[*v as usize] == u32::MAX;
    let mut step = vec![usize::MAX; into.len()];
    let mut path: Vec<u32> = Vec::new();
    let mut at = (0u32..).zip(place).find(|(_, p)| **p == u32::MAX).map(|(v, _)| v);
    while let Some(node) = at {
        if step[node as usize] != usize::MAX {
            return path.split_off(step[node as usize]);
        }
        step[node as usize] = path.len();
        path.push(node);
        at = into[node as usize].iter().copied().find(is_left);
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edge(from: u32, to: u32, label: u32) -> Edge {
        Edge { from, to, label }
    }

    #[test]
    fn edges_go_forward_and_cycles_are_told() {
        let mut order = Order::new(&[(3, 2)], &[0, 1, 2, 3]).expect("no cycle");
        assert_eq!(order.nodes(), [0, 1, 3, 2]);
        order.add(edge(2, 0, 7)).expect("no cycle");
        assert!(order.place(3) < order.place(2) && order.place(2) < order.place(0));
        let cycle = order.add(edge(0, 3, 8)).expect_err("a cycle");
        assert_eq!(cycle, [edge(0, 3, 8), edge(3, 2, FIXED), edge(2, 0, 7)]);
        order.truncate(0);
        order.add(edge(0, 3, 8)).expect("the edge that closed the cycle is gone");
        assert_eq!(order.added(), 1);
    }

    #[test]
    fn fixed_edges_in_a_cycle_are_told() {
        let mut cycle =
            Order::new(&[(0, 1), (1, 2), (2, 1), (2, 3)], &[0; 4]).expect_err("a cycle");
        cycle.sort_unstable();
        assert_eq!(cycle, [1, 2]);
    }
}
