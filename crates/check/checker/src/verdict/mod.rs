//! The judgement: which cases are violations, and whether the history has enough coverage for a verdict.

pub(crate) mod answer;
pub(crate) mod confidence;
mod contract;
pub(crate) mod coverage;
pub(crate) mod explain;
pub(crate) mod goals;
mod grounds;
pub(crate) mod judge;
pub(crate) mod judged;
mod occasions;
pub(crate) mod open;
pub(crate) mod results;
mod story;
mod traffic;
pub(crate) mod values;
mod verdict;
mod watch;

pub(crate) use contract::Judge;
pub(crate) use verdict::{Outcome, conclude};
