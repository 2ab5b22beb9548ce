//! The figures of a report.

pub(crate) mod availability;
pub(crate) mod counts;
pub(crate) mod survey;
