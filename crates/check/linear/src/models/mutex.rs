use crate::model::Model;

/// A lock, initially free.
#[derive(Debug, Clone, Copy, Default)]
pub struct Mutex;

/// An operation on a [`Mutex`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MutexInput {
    /// Takes the lock and returns whether it was free. A blocking acquire eventually returns `true`.
    Acquire,
    /// Frees the lock and returns whether it was held.
    Release,
}

impl Model for Mutex {
    type State = bool;
    type Input = MutexInput;
    type Output = bool;

    fn initial(&self) -> bool {
        false
    }

    fn apply(&self, held: &mut bool, input: &MutexInput) -> bool {
        let acquires = *input == MutexInput::Acquire;
        std::mem::replace(held, acquires) != acquires
    }

    fn show_state(&self, held: &bool) -> String {
        if *held { "the lock held".into() } else { "the lock free".into() }
    }
}
