//! Checks queues, stacks and priority queues with unique values, without search.
//!
//! # How it is decided
//! A value must be in the queue from the return of its enqueue to the invocation of its dequeue. A dequeue that found nothing
//! needs an instant at which the queue can be empty. In addition, no value may be dequeued twice, before it was enqueued, or
//! without being enqueued. The order of values depends on the discipline:
//!
//! - *First in, first out*: no `a` was enqueued before `b` but dequeued after it, or never (Bouajjani, Emmi, Enea and Hamza 2015).
//! - *Last in, first out*: in each period in which the stack is never empty, one value can stay at the bottom; the same holds
//!   recursively for the values above it.
//! - *Greatest first*: each value can be dequeued at an instant at which no greater one must be in the queue.
//!
//! Each is decided by sorting, in near-linear time, as Lee and Mathur (2025) and Abdulla and others (2025) show to be possible.
//!
//! # Unknown outcomes
//! An enqueue of unknown outcome took effect only if its value was dequeued. A dequeue of unknown outcome may have taken
//! any value that nobody else dequeued. In a first-in first-out queue values that would otherwise be overtaken are matched to such
//! dequeues by earliest deadline. Any other violation that such a dequeue might explain is left to the general search.

mod lifo;
mod order;
mod patterns;
mod priority;
mod tree;

use crate::budget::Budget;
use crate::op::{NEVER, Op, OpRef, aborted_before, first_broken, returns};
use crate::outcome::{Answer, Method, Unknown, Violation};
use crate::search;
use crate::search::automata::Buffer;
use patterns::Judgement;

/// One operation on a queue, with its result. Values are codes, numbered consecutively from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum QueueCall {
    /// This value was appended.
    Enqueue(u32),
    /// This value left the queue.
    Dequeue(u32),
    /// The queue was empty.
    Empty,
    /// A dequeue of unknown outcome.
    Take,
}

/// The order in which values are dequeued.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Discipline {
    /// The one that entered first: a queue.
    #[default]
    Fifo,
    /// The one that entered last: a stack.
    Lifo,
    /// The one with the greatest code: a priority queue.
    Priority,
}

/// The operations on one queue.
#[derive(Debug, Clone, Default)]
pub struct Queue {
    /// The operations in order of invocation.
    pub ops: Vec<Op<QueueCall>>,
    /// Values whose enqueue failed, with its invocation and its failure.
    pub aborted: Vec<(u32, OpRef)>,
    /// The order in which values are dequeued.
    pub discipline: Discipline,
}

impl Queue {
    /// Whether no value is enqueued twice. The pattern check requires this.
    pub fn is_unique(&self) -> bool {
        let mut seen = vec![false; patterns::values_len(self)];
        self.ops.iter().all(|op| match op.call {
            QueueCall::Enqueue(v) => !std::mem::replace(&mut seen[v as usize], true),
            _ => true,
        })
    }

    /// The prefix of the history before event `before`. In a first-in first-out queue an open dequeue may take any value. Other
    /// disciplines would need a search for that, so there it takes the value that it later returns, or none yet.
    fn before(&self, before: u64) -> Queue {
        let ops = self.ops.iter().filter(|op| op.invoke < before).filter_map(|op| {
            let ret = op.ret.filter(|r| *r < before);
            let call = match op.call {
                QueueCall::Dequeue(_) | QueueCall::Empty
                    if ret.is_none() && self.discipline == Discipline::Fifo =>
                {
                    QueueCall::Take
                }
                QueueCall::Empty if ret.is_none() => return None,
                call => call,
            };
            Some(Op { ret, call, ..op.clone() })
        });
        let mut ops = ops.collect();
        let enqueued = self.ops.iter().filter_map(|op| match op.call {
            QueueCall::Enqueue(v) => Some(v),
            _ => None,
        });
        let aborted = aborted_before(&self.aborted, before, &mut ops, enqueued, QueueCall::Enqueue);
        Queue { ops, aborted, discipline: self.discipline }
    }
}

/// Checks any queue, without search where the patterns suffice. `name` formats a value code for messages.
pub fn decide(
    queue: &Queue,
    certificate: bool,
    budget: &mut dyn Budget,
    name: &dyn Fn(u32) -> String,
) -> (Method, Answer) {
    if queue.is_unique()
        && let Some(answer) = by_patterns(queue, certificate, budget, name)
    {
        return (Method::QueuePatterns, answer);
    }
    let model = Buffer { discipline: queue.discipline, name };
    (Method::Frontier, search::decide(&model, &queue.ops, certificate, budget))
}

/// Checks a queue for which [`Queue::is_unique`] holds; returns `None` if a search is needed. `name` formats a value code.
///
/// Cost: a few sorts.
pub fn by_patterns(
    queue: &Queue,
    certificate: bool,
    budget: &mut dyn Budget,
    name: &dyn Fn(u32) -> String,
) -> Option<Answer> {
    let bytes = i64::try_from(queue.ops.len() * 64).unwrap_or(i64::MAX);
    if let Err(what) = budget.step(bytes) {
        return Some(Answer::Unknown(Unknown::exhausted(what, 0)));
    }
    let fault = match patterns::judge(queue) {
        Judgement::Holds(values) => {
            let order = certificate.then(|| order::linearize(queue, &values));
            return budgeted(budget, bytes, Answer::Linearizable { order });
        }
        Judgement::Open => return None,
        Judgement::Broken(fault) => fault,
    };
    let returns = returns(&queue.ops, &queue.aborted);
    let upper = fault.ops.iter().map(|o| o.ret.unwrap_or(0)).max().unwrap_or(NEVER);
    let end = first_broken(upper, &returns, |before| {
        prefix_order(queue, before, false, budget).is_some()
    });
    let fault = match patterns::judge(&queue.before(end + 1)) {
        Judgement::Broken(fault) => fault.in_whole(queue),
        _ => fault,
    };
    let prefix = prefix_order(queue, end, true, budget).unwrap_or_default();
    let sentence = fault.sentence(queue.discipline, name);
    let violation =
        Violation::found(&queue.ops, fault.ops, (end, prefix), fault.rule.code(), sentence);
    let answer = Answer::NotLinearizable(Box::new(violation));
    budgeted(budget, bytes, answer)
}

/// A linearization of the events before `before`, unless there is none. Empty when it is not asked for, or could not be found
/// within budget.
fn prefix_order(
    queue: &Queue,
    before: u64,
    certificate: bool,
    budget: &mut dyn Budget,
) -> Option<Vec<u64>> {
    let prefix = queue.before(before);
    match patterns::judge(&prefix) {
        Judgement::Holds(values) if certificate => Some(order::linearize(&prefix, &values)),
        Judgement::Holds(_) => Some(Vec::new()),
        Judgement::Broken(_) => None,
        Judgement::Open => {
            let model = Buffer { discipline: queue.discipline, name: &|v| v.to_string() };
            match search::decide(&model, &prefix.ops, true, budget) {
                Answer::Linearizable { order } => order,
                Answer::NotLinearizable(_) => None,
                Answer::Unknown(_) => Some(Vec::new()),
            }
        }
    }
}

fn budgeted(budget: &mut dyn Budget, bytes: i64, answer: Answer) -> Option<Answer> {
    match budget.step(-bytes) {
        Ok(()) => Some(answer),
        Err(what) => Some(Answer::Unknown(Unknown::exhausted(what, 0))),
    }
}
