//! Checks histories for linearizability: chooses the model, the objects and the algorithm of `perjury_linear`.
//!
//! [`decide`] returns a certificate for each key: a linearization, or the operation that cannot be placed, the reason,
//! and the longest linearizable prefix.

pub(crate) mod convert;
mod decide;
mod outcome;

pub(crate) use convert::has_answer;
pub use decide::{FailedCas, Initial, Options, decide, decide_unordered, recognise};
pub use outcome::{ModelName, ObjectOutcome, Outcome};
