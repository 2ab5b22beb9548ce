//! What earlier releases exported, in terms of what replaced it. Nothing else in the checker uses this.
//!
//! `#[deprecated]` has no effect on a `pub use`, so functions are wrapped: a program that calls one is told what to use.
#![expect(deprecated, reason = "the aliases refer to one another")]

pub(crate) mod glossary;
pub(crate) mod graph;
#[deprecated(since = "0.2.0", note = "use `perjury_checker::linearizable` and `perjury_linear`")]
pub mod linear;
#[deprecated(since = "0.2.0", note = "use `check`, or `check_shard` on several machines")]
pub mod slices;

use crate::report::{Report, Verdict};

impl Report {
    /// Jepsen's exit codes: 0 valid, 1 invalid, 2 unknown.
    #[deprecated(since = "0.2.0", note = "match on `verdict`")]
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            Verdict::Valid => 0,
            Verdict::Invalid => 1,
            Verdict::Unknown => 2,
        }
    }
}
