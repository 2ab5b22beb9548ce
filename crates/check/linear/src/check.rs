//! Checks recorded operations and returns a verdict.

use crate::budget::{Budget, Limits};
use crate::counterexample::Counterexample;
use crate::model::{Call, CallOf, Model};
use crate::op::Op;
use crate::outcome::{Answer, Unknown};
use rustc_hash::FxHashMap;

/// One operation of a client on an object: its input, its output and their times.
///
/// Times can have any unit, such as nanoseconds, but must come from one monotonic clock for all clients. An operation happens
/// before another only if it returned strictly before the other was invoked: intervals that touch overlap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation<I, O> {
    /// The client that invoked it.
    pub client: u32,
    /// The request.
    pub input: I,
    /// When it was invoked.
    pub invoked: u64,
    /// When it returned, and its output. `None` if the outcome is unknown: it may have taken effect, or may do so later.
    pub returned: Option<(u64, O)>,
}

/// An [`Operation`] on a model's object.
pub type OperationOf<M> = Operation<<M as Model>::Input, <M as Model>::Output>;

/// Whether operations are linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub enum Verdict {
    /// The operations are linearizable. Holds one linearization for each part of the object (see [`Model::part`]), as indices
    /// into the input. Operations of unknown outcome are omitted unless they must have taken effect.
    Linearizable(Vec<Vec<usize>>),
    /// The operations are not linearizable, as the counterexample shows.
    NotLinearizable(Box<Counterexample>),
    /// Undecided: the budget ran out, or the operations are malformed.
    Unknown(Unknown),
}

/// The budget of [`check`] in steps and bytes: some tens of seconds at worst.
const STEPS: u64 = 10_000_000;
const BYTES: u64 = 2 << 30;

/// Checks whether the operations are linearizable. They may be listed in any order. The verdict is deterministic.
///
/// Most histories take milliseconds. The worst case is exponential in the number of concurrent operations, so the work is
/// limited by a fixed budget; use [`check_within`] to set your own.
pub fn check<M: Model>(model: &M, operations: &[OperationOf<M>]) -> Verdict {
    check_within(model, operations, &mut Limits::new(STEPS, BYTES))
}

/// Like [`check`], with the given budget.
pub fn check_within<M: Model>(
    model: &M,
    operations: &[OperationOf<M>],
    budget: &mut dyn Budget,
) -> Verdict {
    let backwards = |o: &OperationOf<M>| o.returned.as_ref().is_some_and(|r| r.0 < o.invoked);
    if let Some(at) = operations.iter().position(backwards) {
        let sentence = format!("Operation {at} of the input returned before it was invoked.");
        return Verdict::Unknown(Unknown { reason: "malformed-operation", reached: 0, sentence });
    }
    let line = Line::of(operations);
    let (mut orders, mut open) = (Vec::new(), None);
    for part in parts(model, operations) {
        let mut ops: Vec<Op<CallOf<M>>> =
            part.iter().filter_map(|at| op(model, operations, &line, *at)).collect();
        ops.sort_unstable_by_key(|op| op.invoke);
        match model.decide(&ops, budget) {
            Answer::Linearizable { order } => {
                let order = order.unwrap_or_default();
                orders.push(order.into_iter().map(|event| line.operation(event)).collect());
            }
            Answer::NotLinearizable(violation) => {
                let found = Counterexample::new(model, operations, &ops, &line, &violation);
                return Verdict::NotLinearizable(Box::new(found));
            }
            Answer::Unknown(unknown) => {
                open.get_or_insert(unknown);
            }
        }
    }
    open.map_or(Verdict::Linearizable(orders), Verdict::Unknown)
}

/// Converts an operation to event numbers. A read of unknown outcome carries no information.
fn op<M: Model>(
    model: &M,
    operations: &[OperationOf<M>],
    line: &Line,
    at: usize,
) -> Option<Op<CallOf<M>>> {
    let operation = &operations[at];
    if operation.returned.is_none() && model.role(&operation.input) == crate::search::Role::Observer
    {
        return None;
    }
    let output = operation.returned.as_ref().map(|(_, output)| output.clone());
    let (invoke, ret) = line.places[at];
    let call = Call { input: operation.input.clone(), output };
    Some(Op { process: Some(operation.client), invoke, ret, call })
}

/// The operations on each part of the object, in order of first appearance; all together if one concerns no part.
fn parts<M: Model>(model: &M, operations: &[OperationOf<M>]) -> Vec<Vec<usize>> {
    let mut numbers: FxHashMap<u64, usize> = FxHashMap::default();
    let mut parts: Vec<Vec<usize>> = Vec::new();
    for (at, operation) in operations.iter().enumerate() {
        let Some(part) = model.part(&operation.input) else {
            return vec![(0..operations.len()).collect()];
        };
        let number = *numbers.entry(part).or_insert_with(|| {
            parts.push(Vec::new());
            parts.len() - 1
        });
        parts[number].push(at);
    }
    parts
}

/// All events in order, each with a unique position. At equal times, invocations come first.
pub(crate) struct Line {
    /// The operation at each position.
    events: Vec<usize>,
    /// The positions of each operation's invocation and return.
    places: Vec<(u64, Option<u64>)>,
}

impl Line {
    fn of<I, O>(operations: &[Operation<I, O>]) -> Line {
        let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * operations.len());
        for (at, operation) in operations.iter().enumerate() {
            events.push((operation.invoked, false, at));
            events.extend(operation.returned.as_ref().map(|(time, _)| (*time, true, at)));
        }
        events.sort_unstable();
        let mut places = vec![(0, None); operations.len()];
        for (place, (_, is_return, at)) in (0u64..).zip(&events) {
            if *is_return {
                places[*at].1 = Some(place);
            } else {
                places[*at].0 = place;
            }
        }
        Line { events: events.into_iter().map(|event| event.2).collect(), places }
    }

    /// The input index of the operation that this event belongs to.
    pub(crate) fn operation(&self, event: u64) -> usize {
        usize::try_from(event).ok().and_then(|at| self.events.get(at)).copied().unwrap_or_default()
    }
}
