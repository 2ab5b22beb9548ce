//! Root causes: from the cases of anomalies to the mechanism that broke the promise.
//!
//! A cause is reported only if the history proves it. Responses to clients are compared with which node led the topic-partition
//! from which offset, which logs were truncated or lost, and which replicas were in sync.
//!
//! A proof states its reach (`reach`), and a finding is the set of cases that the proofs of one cause reach. `search` finds the
//! proofs, and `sorting` sorts all cases by them. What no proof reaches is an unexplained finding, which has the name of its anomaly.

#![warn(clippy::disallowed_methods)]

mod answers;
mod basis;
mod case;
mod chain;
mod clients;
mod compaction;
mod context;
mod copies;
mod diagram;
mod exceptions;
mod faults;
mod finding_fault;
mod findings;
mod groups;
mod leaders;
mod loss;
mod markers;
mod membership;
mod party;
mod proof;
mod provers;
mod reach;
mod reads;
mod records;
mod responses;
mod rollbacks;
mod search;
mod sorting;
mod trace;
mod transactions;
mod wire;
mod writes;

pub use faults::seen_from;
pub use findings::{Causes, UNPROVED, find};
