//! The workload `protocol` without its I/O: short sequences of raw requests, and the sequential model that judges their answers.
//!
//! A [`Generator`] draws the [`Step`]s of one sequence from the [`Space`] that a broker offers. [`Step::apply`] compares an [`Answer`] with
//! the [`Model`]. [`check`] does that for all sequences of a history, and reports the defects that their answers prove.
#![warn(clippy::disallowed_methods)]

mod answer;
mod conformance;
mod defects;
mod departure;
mod errors;
mod feature;
mod findings;
mod generator;
mod judging;
mod kept;
mod model;
pub mod operations;
mod problem;
mod report;
mod rows;
mod script;
mod shrinking;
mod space;
mod step;
mod uncompared;

pub use answer::{Answer, Committed, Content, Failure, StoredRecord};
pub use departure::{Departure, Mismatch, Rule};
pub use errors::DECLINING;
pub use feature::Feature;
pub use generator::{Generator, clean_up_steps, full_reads};
pub use kept::KeptSequence;
pub use model::{Model, Place};
pub use report::{check, rows_showing};
pub use rows::{Crash, NOTE_FUNCTION, Note, Purpose, STEP_FUNCTION, is_of_sequences};
pub use shrinking::{Edit, STAGES, Trigger, edited, edits};
pub use space::{Space, Versions};
pub use step::{Op, Step};
pub use uncompared::{UNCOMPARED, Uncompared};
