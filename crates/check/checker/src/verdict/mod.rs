//! The verdict and its words: what the judged cases add up to, and whether the history has enough coverage.

pub(crate) mod answer;
pub(crate) mod confidence;
pub(crate) mod coverage;
pub(crate) mod explain;
pub(crate) mod goals;
mod occasions;
pub(crate) mod open;
mod outcome;
pub(crate) mod results;
mod story;
mod traffic;
pub(crate) mod values;
mod watch;

pub(crate) use outcome::{Outcome, conclude};
