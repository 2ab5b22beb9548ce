//! What earlier releases exported, in terms of what replaced it. Nothing else in the checker uses this.
//!
//! `#[deprecated]` has no effect on a `pub use`, so functions are wrapped: a program that calls one is told what to use.
#![expect(deprecated, reason = "the aliases refer to one another")]

pub(crate) mod graph;
#[deprecated(since = "0.2.0", note = "use `perjury_objects::linearizable` and `perjury_linear`")]
pub mod linear;
pub(crate) mod shards;
#[deprecated(since = "0.2.0", note = "use `check`, or `stages` on several machines")]
pub mod slices;

/// Transactions over lists and registers, and a few small workloads.
#[deprecated(since = "0.3.0", note = "use `perjury_objects::elle`")]
pub mod elle {
    pub use perjury_objects::elle::{
        GeneralAnomaly, GeneralExample, GeneralReason, GeneralReport, GeneralVerdict, Options,
        Workload, canonical_model, check, consistency_models, excluded_by, model_names,
        prohibited_by, recognise,
    };
}

/// Checks histories for linearizability.
#[deprecated(since = "0.3.0", note = "use `perjury_objects::linearizable`")]
pub mod linearizable {
    pub use perjury_objects::linearizable::{
        FailedCas, Initial, ModelName, ObjectOutcome, Options, Outcome, decide, decide_unordered,
        recognise,
    };
}
