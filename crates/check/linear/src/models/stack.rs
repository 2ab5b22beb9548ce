use super::{Codes, Value, queue};
use crate::budget::Budget;
use crate::model::{CallOf, Model};
use crate::op::Op;
use crate::outcome::Answer;
use crate::queue::Discipline;
use std::marker::PhantomData;

/// A last-in first-out stack, initially empty.
#[derive(Debug, Clone)]
pub struct Stack<V>(PhantomData<V>);

impl<V> Stack<V> {
    /// An empty stack.
    pub fn new() -> Self {
        Stack(PhantomData)
    }
}

impl<V> Default for Stack<V> {
    fn default() -> Self {
        Stack::new()
    }
}

/// An operation on a [`Stack`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum StackInput<V> {
    /// Pushes a value and returns `None`.
    Push(V),
    /// Removes and returns the top value, or `None` if the stack is empty.
    Pop,
}

impl<V: Value> Model for Stack<V> {
    type State = Vec<V>;
    type Input = StackInput<V>;
    type Output = Option<V>;

    fn initial(&self) -> Vec<V> {
        Vec::new()
    }

    fn apply(&self, stack: &mut Vec<V>, input: &StackInput<V>) -> Option<V> {
        match input {
            StackInput::Push(v) => {
                stack.push(v.clone());
                None
            }
            StackInput::Pop => stack.pop(),
        }
    }
    fn decide(&self, ops: &[Op<CallOf<Self>>], budget: &mut dyn Budget) -> Answer {
        let entering = |input: &StackInput<V>| match input {
            StackInput::Push(v) => Some(v.clone()),
            StackInput::Pop => None,
        };
        queue::decide(self, Discipline::Lifo, Codes::new(), entering, ops, budget)
    }
}
