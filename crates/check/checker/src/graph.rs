//! Cycles of dependencies between operations, as [`find_kafka`](crate::find_kafka) returns them. [`perjury_objects::graph`] finds them.

pub use perjury_objects::graph::{
    ALL_NAMES, Class, Cycle, CycleExists, Findings, GivenUp, Options, Reason, Rel, Source, Span,
    Step, Variant, classify, find,
};
