//! From the model of a Kafka history to the cases of its anomalies, each with its ruling.
//!
//! A [rule](rule::Rule) has a detector, which returns [cases](case). The [judgement] decides which of them the contract prohibits. The
//! README says how to follow one anomaly through the code.

#![warn(clippy::disallowed_methods)]

pub mod case;
pub mod context;
pub mod detectors;
pub mod judgement;
pub mod names;
pub mod options;
pub mod rule;
pub mod sentences;
pub mod table;
