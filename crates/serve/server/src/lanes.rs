//! What each node did over the time of a run in progress: whether it answered, how many partitions it led, and the faults that
//! hit it.

use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, VecDeque};

/// How many changes of one node are kept, and how many faults: the newest.
const SPANS_KEPT: usize = 240;
const FAULTS_KEPT: usize = 120;
/// Changes within this many milliseconds are drawn as one: after a fault dozens of partitions move at once.
const TOGETHER_MS: i64 = 150;

/// Whether a node is available.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NodeState {
    /// It responds.
    Up,
    /// Its process is alive but does not respond.
    Silent,
    /// Its process has ended.
    Down,
}

/// A period in which a node's state did not change. It lasts until the next one begins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "LiveSpan")]
pub(crate) struct Span {
    from_ms: i64,
    state: NodeState,
    /// How many partitions it leads.
    leads: usize,
}

/// One node over time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "LiveLane")]
pub(crate) struct Lane {
    node: i32,
    spans: VecDeque<Span>,
}

/// A fault from its injection to its end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct FaultSpan {
    fault: String,
    nodes: Vec<i32>,
    from_ms: i64,
    /// Absent while the fault is active.
    to_ms: Option<i64>,
}

/// All nodes over time.
#[derive(Debug, Default)]
pub(crate) struct Lanes {
    nodes: BTreeMap<i32, VecDeque<Span>>,
    faults: BTreeMap<u64, FaultSpan>,
}

impl Lanes {
    /// A node answers, or does not.
    pub(crate) fn state(&mut self, node: i32, at_ms: i64, state: NodeState) {
        self.change(node, at_ms, |span| span.state = state);
    }

    /// A partition that `from` led is led by `to`.
    pub(crate) fn led(&mut self, from: Option<i32>, to: Option<i32>, at_ms: i64) {
        if from == to {
            return;
        }
        if let Some(node) = from {
            self.change(node, at_ms, |span| span.leads = span.leads.saturating_sub(1));
        }
        if let Some(node) = to {
            self.change(node, at_ms, |span| span.leads += 1);
        }
    }

    fn change(&mut self, node: i32, at_ms: i64, change: impl FnOnce(&mut Span)) {
        let spans = self.nodes.entry(node).or_default();
        let last = spans.back().cloned();
        let mut span = last.clone().unwrap_or(Span { from_ms: 0, state: NodeState::Up, leads: 0 });
        change(&mut span);
        match &last {
            Some(last) if last.state == span.state && last.leads == span.leads => return,
            // An end is never merged away, however short it was.
            Some(last) if last.state == span.state && at_ms - last.from_ms < TOGETHER_MS => {
                spans.pop_back();
            }
            _ => span.from_ms = at_ms,
        }
        spans.push_back(span);
        if spans.len() > SPANS_KEPT {
            spans.pop_front();
        }
    }

    /// A fault is in place.
    pub(crate) fn struck(&mut self, number: u64, fault: &str, nodes: Vec<i32>, at_ms: i64) {
        let span = FaultSpan { fault: fault.to_owned(), nodes, from_ms: at_ms, to_ms: None };
        self.faults.insert(number, span);
        if self.faults.len() > FAULTS_KEPT {
            self.faults.pop_first();
        }
    }

    /// A fault is over.
    pub(crate) fn healed(&mut self, number: u64, at_ms: i64) {
        if let Some(fault) = self.faults.get_mut(&number) {
            fault.to_ms = Some(at_ms);
        }
    }

    /// The nodes in order, and the faults by their beginning.
    pub(crate) fn sorted(&self) -> (Vec<Lane>, Vec<FaultSpan>) {
        let lane =
            |(node, spans): (&i32, &VecDeque<Span>)| Lane { node: *node, spans: spans.clone() };
        (self.nodes.iter().map(lane).collect(), self.faults.values().cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_told_by_its_changes() {
        let mut lanes = Lanes::default();
        for _ in 0..3 {
            lanes.led(None, Some(1), 1_000);
        }
        lanes.struck(0, "kill", vec![1], 5_000);
        lanes.state(1, 5_010, NodeState::Down);
        for at in [5_500, 5_510, 5_520] {
            lanes.led(Some(1), Some(2), at);
        }
        lanes.healed(0, 8_000);
        lanes.state(1, 8_100, NodeState::Up);
        lanes.state(1, 8_200, NodeState::Up);
        let (nodes, faults) = lanes.sorted();
        let spans_of = |node: usize| -> Vec<_> {
            nodes[node].spans.iter().map(|s| (s.from_ms, s.state, s.leads)).collect()
        };
        use NodeState::{Down, Up};
        assert_eq!(
            spans_of(0),
            [(1_000, Up, 3), (5_010, Down, 3), (5_500, Down, 0), (8_100, Up, 0)]
        );
        assert_eq!(spans_of(1), [(5_500, Up, 3)]);
        assert_eq!((faults[0].from_ms, faults[0].to_ms), (5_000, Some(8_000)));
    }

    #[test]
    fn a_long_run_keeps_the_newest() {
        let mut lanes = Lanes::default();
        for second in 0..1_000 {
            let state = if second % 2 == 0 { NodeState::Down } else { NodeState::Up };
            lanes.state(1, second * 1_000, state);
            lanes.struck(second.cast_unsigned(), "kill", vec![1], second * 1_000);
        }
        let (nodes, faults) = lanes.sorted();
        assert_eq!((nodes[0].spans.len(), faults.len()), (SPANS_KEPT, FAULTS_KEPT));
        assert_eq!(nodes[0].spans.back().unwrap().from_ms, 999_000);
    }
}
