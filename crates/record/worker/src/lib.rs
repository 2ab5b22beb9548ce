//! The worker: workloads against a real cluster, recorded as a history.
//!
//! This is the only crate that links rdkafka and reads a clock for operations. It never depends on the checker: a
//! recorder must not know how it is judged.
//!
//! Flow: a [`plan::WorkerPlan`] gives each thread of its workload ([`workloads`]) a seeded stream of operations ([`generator`]); a [`session`] turns
//! them into invocations and completions of calls ([`client`], [`outcome`]) of [`librdkafka`] or of a [`driver`]; the [`recorder`] puts each
//! event on disk before anything else happens; the [`nemesis`] breaks the cluster on the plan's schedule.

mod action;
pub mod client;
mod control;
pub mod driver;
pub mod ends;
pub mod foreign;
pub mod generator;
mod libraries;
pub mod librdkafka;
pub mod member;
pub mod nemesis;
pub mod observe;
pub mod options;
pub mod outcome;
pub mod pacing;
pub mod payload;
pub mod plan;
mod presets;
pub mod progress;
pub mod properties;
pub mod recorder;
pub mod recovery;
mod roles;
pub mod schedule;
pub mod seam;
mod segments;
mod sends;
pub mod session;
pub mod tiers;
pub mod trace;
mod traffic;
pub mod transaction_ops;
pub mod transactions;
mod validation;
mod varied;
pub mod witness;
pub mod workloads;

/// librdkafka's version, as a number and as text.
pub fn librdkafka_version() -> (i32, String) {
    rdkafka::util::get_rdkafka_version()
}
