//! Calibration: how many known bugs the runs find, and how often they report a violation on a correct cluster.
//!
//! Each known bug of the testbed is switched on in separate clusters, under the workloads and faults that can show it, with
//! several seeds ([`Design`]). A run *finds* the bug when its verdict is *invalid*. The share of runs that find it is the
//! recall of that cell, with its interval; runs of the correct testbed under the same workloads and faults give the false
//! positives. No particular symptom is assumed: the anomalies that are expected of it (`expected`) are only compared with
//! those that were found.
//!
//! A calibration is a campaign whose search is [`Trials`], so the queue executes and resumes it like any other.
//!
//! The records of every run are also counted a second time ([`recount()`]), and compared with the ledger of its report.
//!
//! # Estimates for other runs
//! [`power`] states for each bug the probability that a run of a given plan finds it. Its trials are *faults*, not writes:
//! what happens to the writes under one fault has one cause. The chance per trial is the lower end of the interval of the
//! measured recall, so that few calibration runs promise little.

mod cells;
mod design;
mod detect;
mod files;
mod migrate;
mod outcome;
mod power;
mod recount;
mod summary;
mod table;
mod trials;

pub use cells::{Cell, Shape};
pub use design::{Design, DesignError, Scope, Trial};
pub use detect::{Detection, detect};
pub use files::{CalibrationError, Calibrations};
pub(crate) use migrate::migrate;
pub use outcome::Outcome;
pub use power::power;
pub use recount::{Recounted, ledger_differences, recount};
pub use summary::{
    BugResult, Calibration, Causes, CellResult, CleanResult, FalsePositive, Miscount, NotRun,
    Recall, SCHEMA, summarise,
};
pub use table::text;
pub use trials::Trials;
