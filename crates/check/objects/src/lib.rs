//! Checks the histories that are not Kafka's: transactions against consistency models ([`elle`]), and operations on single objects for
//! linearizability ([`linearizable`]).
//!
//! Both modules have results of their own. [`check_transactions`] and [`check_objects`] put them into a report.
#![warn(clippy::disallowed_methods)]

mod calls;
pub mod elle;
pub mod graph;
pub mod isolation;
pub mod linearizable;
mod objects;
mod recording;
mod transactions;

pub use calls::function;
pub use objects::{Object, check_objects};
pub use recording::{
    failed_unanswered, how_to_name, models_that_know, numbers_as_text, unknown_value,
};
pub use transactions::check_transactions;

use perjury_history::Claims;
use perjury_report::catalogue::Rules;

/// What a check is asked for.
#[derive(Debug, Clone, Copy)]
pub struct Asked<'a> {
    /// The consistency models that the history must satisfy, by any of their names.
    pub consistency_models: &'a [String],
    /// What the recorder guarantees, with what the user assumes.
    pub claims: Claims,
    /// Which anomalies to check.
    pub rules: &'a Rules,
    /// How many examples to list for each anomaly.
    pub examples_max: usize,
}
