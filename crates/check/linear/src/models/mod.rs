//! Ready-made models. Their inputs and outputs match those of Rust's collections, so a test can record results unchanged.

mod counter;
mod map;
mod mutex;
mod priority_queue;
mod queue;
mod register;
mod set;
mod stack;

pub use counter::{Counter, CounterInput};
pub use map::{Map, MapInput};
pub use mutex::{Mutex, MutexInput};
pub use priority_queue::{PriorityQueue, PriorityQueueInput};
pub use queue::{Queue, QueueInput};
pub use register::{Register, RegisterInput, RegisterOutput};
pub use set::{Set, SetInput};
pub use stack::{Stack, StackInput};

use rustc_hash::FxHashMap;
use std::fmt::Debug;
use std::hash::Hash;

/// The traits that a model's values must implement.
pub trait Value: Clone + Eq + Hash + Debug {}

impl<T: Clone + Eq + Hash + Debug> Value for T {}

/// Values as small dense numbers, which the monitors take.
struct Codes<V> {
    codes: FxHashMap<V, u32>,
    values: Vec<V>,
}

impl<V: Value> Codes<V> {
    fn new() -> Self {
        Codes { codes: FxHashMap::default(), values: Vec::new() }
    }

    fn code(&mut self, value: &V) -> u32 {
        if let Some(code) = self.codes.get(value) {
            return *code;
        }
        let code = u32::try_from(self.values.len()).unwrap_or(u32::MAX);
        self.values.push(value.clone());
        self.codes.insert(value.clone(), code);
        code
    }

    fn name(&self, code: u32) -> String {
        self.values.get(code as usize).map_or_else(|| code.to_string(), |v| format!("{v:?}"))
    }
}
