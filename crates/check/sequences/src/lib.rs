//! The workload `protocol` without its I/O: short sequences of raw requests, and the sequential model that judges their answers.
//!
//! A [`Generator`] draws the [`Step`]s of one sequence from the [`Space`] that a broker offers. [`Step::apply`] compares an [`Answer`] with
//! the [`Model`]. [`check`] does that for all sequences of a history, and reports the failures that were confirmed on fresh topics.
#![warn(clippy::disallowed_methods)]

mod answer;
mod departure;
mod generator;
mod model;
pub mod operations;
mod report;
mod rows;
mod script;
mod shrinking;
mod space;
mod step;

pub use answer::{Answer, Committed, Content, Failure, StoredRecord};
pub use departure::{Departure, Expected, Mismatch, Rule};
pub use generator::{Generator, full_reads};
pub use model::{Model, Place};
pub use report::{check, rows_showing};
pub use rows::{NOTE_FUNCTION, STEP_FUNCTION};
pub use rows::{Note, Purpose, is_of_sequences};
pub use shrinking::{Edit, STAGES, Trigger, edited, edits};
pub use space::{Space, Versions};
pub use step::{Op, Step};
