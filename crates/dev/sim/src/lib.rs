//! Seeded histories with known ground truth, for tests and benchmarks.
//!
//! - [`general`]: registers, key-value stores, append lists and transactional stores for linearizability and
//!   dependency-cycle checkers, right and wrong ones.
//! - [`generate`]: Kafka, as the specification simulates it in [`perjury_spec::load`].
//!
//! The options and their seed determine everything; this crate is pure.
#![warn(clippy::disallowed_methods)]

pub mod general;
mod parts;

pub use parts::in_parts;
pub use perjury_spec::load::{Defect, KeyNames, Loss, Mix, Options, Truth, generate};
