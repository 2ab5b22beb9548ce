//! Cycles of dependencies between operations, as [`find_kafka`](crate::find_kafka) returns them. [`perjury_objects::graph`] finds them.

#[expect(deprecated, reason = "the paths of earlier releases")]
pub use crate::deprecated::graph::{KafkaOptions, find_kafka};
pub use perjury_objects::graph::{
    ALL_NAMES, Class, Cycle, CycleExists, Findings, GivenUp, Options, Reason, Rel, Source, Span,
    Step, Variant, classify, find,
};
pub(crate) use perjury_objects::graph::{Excerpt, Trim, ends, sentence};
