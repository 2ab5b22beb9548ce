//! The sequential objects of the general search, which are in `perjury_linear::search::automata`.

pub use automata::{Access, CasRegister, Kv, KvCall, KvState, MultiRegister, ReadKv};

use perjury_linear::queue::{Discipline, QueueCall};
use perjury_linear::search::{Automaton, Role, automata};
use std::collections::VecDeque;

/// An operation on a lock without owners.
#[deprecated(since = "0.2.0", note = "use `perjury_linear::search::automata::MutexCall`")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MutexCall {
    /// The lock was free and is now held.
    Acquire,
    /// The lock was held and is now free.
    Release,
}

impl MutexCall {
    fn ownerless(self) -> automata::MutexCall {
        match self {
            MutexCall::Acquire => automata::MutexCall::Acquire { owner: None, id: 0, token: None },
            MutexCall::Release => automata::MutexCall::Release { owner: None },
        }
    }
}

/// A lock, initially free. Its state is whether it is held.
#[deprecated(since = "0.2.0", note = "use `perjury_linear::search::automata::Mutex::default()`")]
pub struct Mutex;

const PLAIN: automata::Mutex = automata::Mutex { is_reentrant: false, is_leased: false };

/// The state of [`PLAIN`] that is held once, or free.
fn plain(is_held: bool) -> <automata::Mutex as Automaton>::State {
    (is_held.then_some((None, 0, 1)), PLAIN.initial().1)
}

impl Automaton for Mutex {
    type State = bool;
    type Call = MutexCall;

    fn initial(&self) -> bool {
        false
    }

    fn apply(&self, is_held: &bool, call: &MutexCall) -> Option<bool> {
        PLAIN.apply(&plain(*is_held), &call.ownerless()).map(|(held, _)| held.is_some())
    }

    fn role(&self, call: &MutexCall) -> Role {
        PLAIN.role(&call.ownerless())
    }

    fn show_state(&self, is_held: &bool) -> String {
        PLAIN.show_state(&plain(*is_held))
    }

    fn show_call(&self, call: &MutexCall) -> String {
        PLAIN.show_call(&call.ownerless())
    }
}

/// A first-in first-out queue, initially empty.
#[deprecated(since = "0.2.0", note = "use `perjury_linear::search::automata::Buffer`")]
pub struct Fifo<'a> {
    /// Formats a value code.
    pub name: &'a dyn Fn(u32) -> String,
}

impl Fifo<'_> {
    fn buffer(&self) -> automata::Buffer<'_> {
        automata::Buffer { discipline: Discipline::Fifo, name: self.name }
    }
}

impl Automaton for Fifo<'_> {
    type State = VecDeque<u32>;
    type Call = QueueCall;

    fn initial(&self) -> VecDeque<u32> {
        self.buffer().initial()
    }

    fn apply(&self, state: &VecDeque<u32>, call: &QueueCall) -> Option<VecDeque<u32>> {
        self.buffer().apply(state, call)
    }

    fn role(&self, call: &QueueCall) -> Role {
        self.buffer().role(call)
    }

    fn weight(&self, state: &VecDeque<u32>) -> usize {
        self.buffer().weight(state)
    }

    fn show_state(&self, state: &VecDeque<u32>) -> String {
        self.buffer().show_state(state)
    }

    fn show_call(&self, call: &QueueCall) -> String {
        self.buffer().show_call(call)
    }
}
