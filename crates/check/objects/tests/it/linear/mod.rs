//! From the rows of a history to a decision about linearizability.

mod decide;
mod simulated;
