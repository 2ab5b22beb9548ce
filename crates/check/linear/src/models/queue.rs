use super::{Codes, Value};
use crate::budget::Budget;
use crate::model::{CallOf, Model, by_search};
use crate::op::Op;
use crate::outcome::Answer;
use crate::queue::{self, Discipline, QueueCall};
use std::collections::VecDeque;
use std::marker::PhantomData;

/// A first-in first-out queue, initially empty.
#[derive(Debug, Clone)]
pub struct Queue<V>(PhantomData<V>);

impl<V> Queue<V> {
    /// An empty queue.
    pub fn new() -> Self {
        Queue(PhantomData)
    }
}

impl<V> Default for Queue<V> {
    fn default() -> Self {
        Queue::new()
    }
}

/// An operation on a [`Queue`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum QueueInput<V> {
    /// Appends a value and returns `None`.
    Enqueue(V),
    /// Removes and returns the front value, or `None` if the queue is empty.
    Dequeue,
}

impl<V: Value> Model for Queue<V> {
    type State = VecDeque<V>;
    type Input = QueueInput<V>;
    type Output = Option<V>;

    fn initial(&self) -> VecDeque<V> {
        VecDeque::new()
    }

    fn apply(&self, queue: &mut VecDeque<V>, input: &QueueInput<V>) -> Option<V> {
        match input {
            QueueInput::Enqueue(v) => {
                queue.push_back(v.clone());
                None
            }
            QueueInput::Dequeue => queue.pop_front(),
        }
    }

    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer {
        let entering = |input: &QueueInput<V>| match input {
            QueueInput::Enqueue(v) => Some(v.clone()),
            QueueInput::Dequeue => None,
        };
        decide(self, Discipline::Fifo, Codes::new(), entering, ops, budget)
    }
}

/// Checks a queue-like object. `entering` returns the value that an input adds; all other inputs remove one.
pub(super) fn decide<V: Value, M: Model<Output = Option<V>>>(
    model: &M,
    discipline: Discipline,
    mut codes: Codes<V>,
    entering: impl Fn(&M::Input) -> Option<V>,
    ops: &[Op<CallOf<M>>],
    budget: &mut dyn Budget,
) -> Answer {
    let known = ops.iter().map(|op| {
        let call = match (entering(&op.call.input), &op.call.output) {
            (Some(v), None | Some(None)) => QueueCall::Enqueue(codes.code(&v)),
            (Some(_), Some(Some(_))) => return None,
            (None, Some(Some(v))) => QueueCall::Dequeue(codes.code(v)),
            (None, Some(None)) => QueueCall::Empty,
            (None, None) => QueueCall::Take,
        };
        Some(Op { process: op.process, invoke: op.invoke, ret: op.ret, call })
    });
    let Some(known) = known.collect::<Option<Vec<_>>>() else {
        return by_search(model, ops, budget);
    };
    let queue = queue::Queue { ops: known, aborted: Vec::new(), discipline };
    queue::decide(&queue, true, budget, &|code| codes.name(code)).1
}
