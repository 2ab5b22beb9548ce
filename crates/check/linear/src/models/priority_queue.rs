use super::{Codes, Value, queue};
use crate::budget::Budget;
use crate::model::{CallOf, Model};
use crate::op::Op;
use crate::outcome::Answer;
use crate::queue::Discipline;
use std::collections::BTreeSet;
use std::marker::PhantomData;

/// A priority queue, initially empty, that returns the greatest value first, like `BinaryHeap`. Wrap values in
/// `std::cmp::Reverse` to get the least first.
#[derive(Debug, Clone)]
pub struct PriorityQueue<V>(PhantomData<V>);

impl<V> PriorityQueue<V> {
    /// An empty queue.
    pub fn new() -> Self {
        PriorityQueue(PhantomData)
    }
}

impl<V> Default for PriorityQueue<V> {
    fn default() -> Self {
        PriorityQueue::new()
    }
}

/// An operation on a [`PriorityQueue`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum PriorityQueueInput<V> {
    /// Adds a value and returns `None`.
    Push(V),
    /// Removes and returns the greatest value, or `None` if the queue is empty.
    Pop,
}

impl<V: Value + Ord> Model for PriorityQueue<V> {
    type State = Vec<V>;
    type Input = PriorityQueueInput<V>;
    type Output = Option<V>;

    fn initial(&self) -> Vec<V> {
        Vec::new()
    }

    fn apply(&self, queue: &mut Vec<V>, input: &PriorityQueueInput<V>) -> Option<V> {
        match input {
            PriorityQueueInput::Push(v) => {
                let at = queue.partition_point(|other| other <= v);
                queue.insert(at, v.clone());
                None
            }
            PriorityQueueInput::Pop => queue.pop(),
        }
    }
    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer {
        let entering = |input: &PriorityQueueInput<V>| match input {
            PriorityQueueInput::Push(v) => Some(v.clone()),
            PriorityQueueInput::Pop => None,
        };
        // The monitor compares codes.
        let outputs = ops.iter().filter_map(|op| op.call.output.clone().flatten());
        let inputs = ops.iter().filter_map(|op| entering(&op.call.input));
        let values: BTreeSet<V> = outputs.chain(inputs).collect();
        let mut codes = Codes::new();
        values.iter().for_each(|value| _ = codes.code(value));
        queue::decide(self, Discipline::Priority, codes, entering, ops, budget)
    }
}
