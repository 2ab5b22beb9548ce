use super::Value;
use crate::budget::Budget;
use crate::model::{CallOf, Model, by_search, part};
use crate::op::Op;
use crate::outcome::{Answer, Unknown, Violation};
use crate::search::Role;
use std::collections::BTreeSet;
use std::marker::PhantomData;

/// A set, initially empty. Outputs match those of `HashSet`. Each value is checked separately and without search, however
/// often it is inserted and removed.
#[derive(Debug, Clone)]
pub struct Set<V>(PhantomData<V>);

impl<V> Set<V> {
    /// An empty set.
    pub fn new() -> Self {
        Set(PhantomData)
    }
}

impl<V> Default for Set<V> {
    fn default() -> Self {
        Set::new()
    }
}

/// An operation on a [`Set`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum SetInput<V> {
    /// Adds a value and returns whether it is new.
    Insert(V),
    /// Removes a value and returns whether it was present.
    Remove(V),
    /// Returns whether a value is present.
    Contains(V),
}

impl<V> SetInput<V> {
    fn value(&self) -> &V {
        let (SetInput::Insert(v) | SetInput::Remove(v) | SetInput::Contains(v)) = self;
        v
    }
}

impl<V: Value + Ord> Model for Set<V> {
    type State = BTreeSet<V>;
    type Input = SetInput<V>;
    type Output = bool;

    fn initial(&self) -> BTreeSet<V> {
        BTreeSet::new()
    }

    fn apply(&self, set: &mut BTreeSet<V>, input: &SetInput<V>) -> bool {
        match input {
            SetInput::Insert(v) => set.insert(v.clone()),
            SetInput::Remove(v) => set.remove(v),
            SetInput::Contains(v) => set.contains(v),
        }
    }

    fn role(&self, input: &SetInput<V>) -> Role {
        if matches!(input, SetInput::Contains(_)) { Role::Observer } else { Role::Update }
    }

    fn part(&self, input: &SetInput<V>) -> Option<u64> {
        Some(part(input.value()))
    }

    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer {
        // Different values can have the same number as a part.
        if ops.windows(2).any(|pair| pair[0].call.input.value() != pair[1].call.input.value()) {
            return by_search(self, ops, budget);
        }
        match budget.step(0) {
            Ok(()) => decide_one_value(ops),
            Err(what) => Answer::Unknown(Unknown::exhausted(what, 0)),
        }
    }
}

/// What an operation says about the presence of its value.
enum Effect {
    /// It made the value present, or absent. Without an answer it may have done so.
    Makes(bool),
    /// It found the value present, or absent, and left it so.
    Finds(bool),
}

fn effect<V: Value + Ord>(call: &CallOf<Set<V>>) -> Option<Effect> {
    Some(match (&call.input, call.output) {
        (SetInput::Insert(_), Some(false)) => Effect::Finds(true),
        (SetInput::Remove(_), Some(false)) => Effect::Finds(false),
        (SetInput::Insert(_), _) => Effect::Makes(true),
        (SetInput::Remove(_), _) => Effect::Makes(false),
        (SetInput::Contains(_), answer) => Effect::Finds(answer?),
    })
}

/// Decides the operations on one value in one pass, after Abdulla et al. (PLDI 2025).
///
/// The value's presence changes only when a return forces it, and then by the open operation that returns first. Every
/// linearization has made at least as many changes by then, so where this runs out of inserts or removes, all of them do.
fn decide_one_value<V: Value + Ord>(ops: &[Op<CallOf<Set<V>>>]) -> Answer {
    let invocations = ops.iter().enumerate().map(|(at, op)| (op.invoke, false, at));
    let returns = ops.iter().enumerate().filter_map(|(at, op)| Some((op.ret?, true, at)));
    let mut events: Vec<(u64, bool, usize)> = invocations.chain(returns).collect();
    events.sort_unstable();
    let (mut present, mut last_change) = (false, None);
    // Open removes and open inserts, by their returns.
    let mut changes = [BTreeSet::new(), BTreeSet::new()];
    // Open operations that found the opposite of what holds now.
    let mut waiting = Vec::new();
    let (mut placed, mut order) = (vec![false; ops.len()], Vec::new());
    for (event, is_return, at) in events {
        if !is_return {
            match effect(&ops[at].call) {
                Some(Effect::Makes(state)) => {
                    changes[usize::from(state)].insert((ops[at].returned(), at));
                }
                Some(Effect::Finds(state)) if state != present => waiting.push(at),
                Some(Effect::Finds(_)) => {
                    placed[at] = true;
                    order.push(ops[at].invoke);
                }
                None => placed[at] = true,
            }
        }
        while is_return && !placed[at] {
            let Some((_, change)) = changes[usize::from(!present)].pop_first() else {
                return violation(ops, at, last_change, present, (event, order));
            };
            (present, last_change) = (!present, Some(change));
            for next in std::iter::once(change).chain(waiting.drain(..)) {
                placed[next] = true;
                order.push(ops[next].invoke);
            }
        }
    }
    Answer::Linearizable { order: Some(order) }
}

/// Operation `at` needs a change of the value's presence, and no operation is left to make it.
fn violation<V: Value + Ord>(
    ops: &[Op<CallOf<Set<V>>>],
    at: usize,
    last_change: Option<usize>,
    present: bool,
    prefix: (u64, Vec<u64>),
) -> Answer {
    let (op, value) = (ops[at].id(), ops[at].call.input.value());
    let since = last_change.map(|change| ops[change].id());
    let sentence = match since {
        Some(insert) if present => {
            format!(
                "{op} did not find {value:?}, but {insert} inserted it, and no remove is left to explain that."
            )
        }
        Some(remove) => {
            format!(
                "{op} found {value:?}, but {remove} removed it, and no insert is left to explain that."
            )
        }
        None => format!("{op} found {value:?}, but nobody had inserted it."),
    };
    let contradicting = std::iter::once(op).chain(since);
    let found = Violation::found(ops, contradicting, prefix, "set-membership", sentence);
    Answer::NotLinearizable(Box::new(found))
}
