use crate::model::Model;
use crate::search::Role;

/// A counter, initially 0. It wraps around like an atomic integer.
#[derive(Debug, Clone, Copy, Default)]
pub struct Counter;

/// An operation on a [`Counter`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CounterInput {
    /// Returns the value.
    Read,
    /// Adds to the value and returns `None`.
    Add(i64),
    /// Adds to the value and returns the previous one.
    FetchAdd(i64),
}

impl Model for Counter {
    type State = i64;
    type Input = CounterInput;
    type Output = Option<i64>;

    fn initial(&self) -> i64 {
        0
    }

    fn apply(&self, number: &mut i64, input: &CounterInput) -> Option<i64> {
        let before = *number;
        match input {
            CounterInput::Read => Some(before),
            CounterInput::Add(n) => {
                *number = before.wrapping_add(*n);
                None
            }
            CounterInput::FetchAdd(n) => {
                *number = before.wrapping_add(*n);
                Some(before)
            }
        }
    }

    fn role(&self, input: &CounterInput) -> Role {
        if *input == CounterInput::Read { Role::Observer } else { Role::Update }
    }
}
