//! An executable specification of Kafka.
//!
//! A [`Trace`] is what clients asked and what they were answered. It is *legal* if some execution of Kafka gives these answers. An
//! execution consists of the clients' operations and of [`Move`]s that no client sees: a retry, a compaction, an automatic commit. Where
//! the recorder makes no [`Claim`](perjury_history::Claim) about something, a further move stands for what it may have left out.
//!
//! - [`decide`] finds such an execution, or shows that there is none.
//! - [`refute`] finds the answer with which a trace becomes impossible.
//! - A [`Replay`] confirms the obvious execution in linear time. Where it fails, a [`Window`] of a long partition may be refuted alone.
//! - A [`Slice`] asks about a few operations, and leaves all others open.
//! - [`generate()`] runs a small cluster with random features and writes down its history, and can plant a violation in it.
//! - [`load`] runs a workload of any length on that cluster, with defects whose anomalies are known.
//!
//! Deciding and generating share only the vocabulary, and a test holds each against the other. Neither knows the checker.
//!
//! ```
//! use perjury_spec::{Decision, Plant, decide, generate};
//!
//! let legal = generate(7);
//! assert!(matches!(decide(&legal.trace, 100_000), Decision::Legal(_)));
//! let broken = legal.plant(Plant::Phantom, 7).expect("a poll that returned a record");
//! assert!(matches!(decide(&broken.trace, 100_000), Decision::Illegal(_)));
//! ```
#![warn(clippy::disallowed_methods)]

mod decide;
mod generate;
mod known;
mod model;
pub mod moves;
mod outside;
mod replay;
mod search;
pub mod share;
mod slice;
pub mod trace;
mod window;

pub use decide::{Decision, Refutation, decide, refute};
pub use generate::{Features, Generated, Omission, Plant, Rare, generate, generate_with, load};
pub use moves::Move;
pub use replay::Replay;
pub use slice::Slice;
pub use trace::Trace;
pub use window::Window;
