//! One file for each anomaly, with its [`Rule`](crate::rule::Rule) and its detector. A detector takes the model of a history and returns
//! cases. It does not decide whether they are violations.
//!
//! Each file defines what a case is and how cases are found. The texts for users are in the catalogue.

pub(crate) mod files;
pub(crate) mod groups;
pub mod log;
pub(crate) mod loss;
pub(crate) mod order;
pub mod processes;
pub(crate) mod progress;
pub(crate) mod share_groups;
mod shared;
pub mod transactions;
