//! The sequential specification of a concurrent object.

use crate::budget::Budget;
use crate::op::Op;
use crate::outcome::Answer;
use crate::search::{self, Automaton, Role};
use std::fmt::Debug;
use std::hash::{BuildHasher, Hash};

/// A sequential specification: how the object behaves when operations run one at a time.
///
/// ```
/// use perjury_linear::{Model, Operation, Verdict, check};
///
/// /// Gives every caller a greater number than the one before.
/// struct Tickets;
///
/// impl Model for Tickets {
///     type State = u64;
///     type Input = ();
///     type Output = u64;
///
///     fn initial(&self) -> u64 {
///         0
///     }
///
///     fn apply(&self, last: &mut u64, _take: &()) -> u64 {
///         *last += 1;
///         *last
///     }
/// }
///
/// // Client 0 took a ticket from 10 ns to 20 ns, client 1 from 15 ns to 30 ns.
/// let taken = |client, from, to, ticket| Operation { client, input: (), invoked: from, returned: Some((to, ticket)) };
/// let fine = [taken(0, 10, 20, 2), taken(1, 15, 30, 1)];
/// assert!(matches!(check(&Tickets, &fine), Verdict::Linearizable(_)));
/// let twice = [taken(0, 10, 20, 1), taken(1, 15, 30, 1)];
/// assert!(matches!(check(&Tickets, &twice), Verdict::NotLinearizable(_)));
/// ```
pub trait Model {
    /// The object's state. States are compared and remembered, so use ordered collections such as `BTreeMap`.
    type State: Clone + Eq + Hash + Debug;
    /// The input of an operation.
    type Input: Clone + Eq + Hash + Debug;
    /// The output of an operation.
    type Output: Clone + Eq + Hash + Debug;

    /// The initial state.
    fn initial(&self) -> Self::State;

    /// Applies an input to the state and returns the output. Must be deterministic; for a nondeterministic object, implement
    /// [`Automaton`].
    fn apply(&self, state: &mut Self::State, input: &Self::Input) -> Self::Output;

    /// How an input affects the state. [`Role::Update`] is always correct; the other roles speed up the check, especially for
    /// inputs that only read.
    fn role(&self, _input: &Self::Input) -> Role {
        Role::Update
    }

    /// The independent part of the object that an input accesses, for example [`part`] of a map's key. Parts are checked
    /// separately, which is much faster. Inputs of different parts must not affect each other. Two parts with the same number
    /// are simply checked together. If any input returns `None`, the object is not split.
    fn part(&self, _input: &Self::Input) -> Option<u64> {
        None
    }

    /// Formats an operation for display. `output` is `None` if the outcome is unknown.
    fn show(&self, input: &Self::Input, output: Option<&Self::Output>) -> String {
        match output {
            Some(output) => format!("{input:?} → {output:?}"),
            None => format!("{input:?} → ?"),
        }
    }

    /// Formats a state for display.
    fn show_state(&self, state: &Self::State) -> String {
        format!("{state:?}")
    }

    /// Checks the operations on one part. The default is the general search, which works for every model; override it with a
    /// faster algorithm if there is one.
    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer
    where
        Self: Sized,
    {
        by_search(self, ops, budget)
    }
}

/// An input, and its output if the operation returned.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Call<I, O> {
    /// The input.
    pub input: I,
    /// The output; `None` when the outcome is unknown.
    pub output: Option<O>,
}

/// A [`Call`] of a model.
pub type CallOf<M> = Call<<M as Model>::Input, <M as Model>::Output>;

/// Hashes a key to a part number for [`Model::part`].
pub fn part(key: &impl Hash) -> u64 {
    rustc_hash::FxBuildHasher.hash_one(key)
}

/// Decides operations by the general search.
pub(crate) fn by_search<M: Model>(
    model: &M,
    ops: &[Op<CallOf<M>>],
    budget: &mut dyn Budget,
) -> Answer {
    search::decide(&Run(model), ops, true, budget)
}

/// Adapts a model to the search: an output is possible if the model returns the same.
struct Run<'m, M>(&'m M);

impl<M: Model> Automaton for Run<'_, M> {
    type State = M::State;
    type Call = CallOf<M>;

    fn initial(&self) -> M::State {
        self.0.initial()
    }

    fn apply(&self, state: &M::State, call: &CallOf<M>) -> Option<M::State> {
        let mut after = state.clone();
        let output = self.0.apply(&mut after, &call.input);
        call.output.as_ref().is_none_or(|answer| *answer == output).then_some(after)
    }

    fn role(&self, call: &CallOf<M>) -> Role {
        match self.0.role(&call.input) {
            // An overwrite always gives the same answer: with another one it cannot be placed at all.
            Role::Overwrite if self.apply(&self.0.initial(), call).is_none() => Role::Update,
            role => role,
        }
    }

    fn show_state(&self, state: &M::State) -> String {
        self.0.show_state(state)
    }

    fn show_call(&self, call: &CallOf<M>) -> String {
        format!("answered {}", self.0.show(&call.input, call.output.as_ref()))
    }
}
