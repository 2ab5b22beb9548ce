//! The judgement: which cases are violations, and whether the history has enough coverage for a verdict.

pub(crate) mod answer;
pub(crate) mod cases;
pub(crate) mod clocks;
pub(crate) mod confidence;
pub(crate) mod confirm;
mod contract;
pub(crate) mod coverage;
pub(crate) mod explain;
pub(crate) mod goals;
pub(crate) mod open;
mod places;
pub(crate) mod refute;
mod story;
mod verdict;

pub(crate) use contract::Judge;
pub(crate) use verdict::{conclude, record};
