//! From a history to a report: anomalies, contract, coverage, verdict.
//!
//! # The model
//! A history records the clients' requests to a Kafka-compatible cluster and its responses (see `perjury_history`). A key is one
//! topic-partition, and values are unique per key. The checker reconstructs every partition's log from the observed offsets and checks each
//! operation against it.
//!
//! # The analyses
//! - *Losses*: `lost-write`, `lost-tail`, `torn-transaction`.
//! - *A single consistent log*: `inconsistent-offsets`, `duplicate`, `truncated-log`, `resurrected-write`, `stale-read`, `phantom-read`,
//!   `corrupt-record`.
//! - *Isolation*: `G1a`, `precommitted-read`, `early-read`, and cycles among operations.
//! - *Order*: `poll-skip`, `nonmonotonic-poll`, `nonmonotonic-send`, their `int-` forms, `realtime-order`.
//! - *Groups and transactional ids*: `commit-regression`, `phantom-commit`, `skipped-past-commit`,
//!   `redelivery-outside-window`, `double-ownership`, `zombie-commit`, `zombie-write`, `exactly-once-violation`; ends of logs: `offset-regression`.
//! - *Compaction and deletion*: `lost-last-value` (compaction), `deleted-record-read`.
//! - *Assignment*: `unassigned-read`.
//! - *All answers about a topic-partition together*: `impossible-answer`, by a search in `perjury_spec`.
//! - *Progress*: `unseen`, `availability-gap`, `slow-election`, `never-recovered`, `stuck-client`,
//!   `hanging-transaction`.
//!
//! Anomalies that Jepsen's `tests.kafka` also has use exactly its definitions; the others are Perjury's own. [`glossary`] explains each.
//!
//! # The ledger
//! Whatever the verdict, every acknowledged record ends as present, lost, removed or undetermined: see [`ledger`].
//!
//! # The verdict
//! Which anomalies are prohibited follows from the configuration ([`Contract`]). A run that proves nothing is *unknown*,
//! never *valid*: see the reasons of a [`Report`].
//!
//! # Example
//! ```
//! use perjury_checker::{Options, Verdict, check};
//! use perjury_history::{Event, Header, HistoryBuilder};
//!
//! let rows = [
//!     r#"{"index":0,"process":0,"type":"invoke","f":"send","value":[["send","t-0",1]]}"#,
//!     r#"{"index":1,"process":0,"type":"ok","f":"send","value":[["send","t-0",[0,1]]]}"#,
//!     r#"{"index":2,"process":1,"type":"invoke","f":"poll","value":[["poll"]]}"#,
//!     r#"{"index":3,"process":1,"type":"ok","f":"poll","value":[["poll",{"t-0":[[0,1]]}]]}"#,
//! ];
//! let mut builder = HistoryBuilder::new(Header::default());
//! for row in rows {
//!     let event: Event = serde_json::from_str(row)?;
//!     builder.push(&event);
//! }
//! let report = check(&builder.finish(), &Options::default());
//! assert_eq!(report.verdict, Verdict::Valid);
//! # Ok::<(), serde_json::Error>(())
//! ```
//!
//! # The way of a check
//! `perjury_model` reconstructs what happened. `perjury_rules` finds the cases of each anomaly in that model and judges them.
//! `perjury_causes` sorts the judged cases into findings. This crate calls them in that order, concludes, and writes the report.
//!
//! # Other crates
//! [`check`] hands histories that are not Kafka's to `perjury_objects`, and those of applications to `perjury_app_checker`.
//! `perjury_render` turns a report into text and other formats.
//!
//! # Streams and shrinking
//! [`Stream`] takes a history event by event and reports definite violations at any time.
//! [`shrink()`] reduces an invalid history to the operations that matter.
//!
//! # Purity
//! No I/O, no clock, no randomness, no async. The same history produces the same bytes, whatever the number of threads.
#![warn(clippy::disallowed_methods)]

mod check;
mod conclusion;
mod examples;
mod figures;
mod general;
pub mod graph;
mod guesses;
mod judged;
mod kafka_cycles;
mod listed;
mod options;
mod shrink;
mod specified;
mod stream;
mod subject;
mod tested;
mod verdict;

use perjury_report::{catalogue, phrases, words};

pub use catalogue::{GlossaryEntry, Rules, UnknownAnomaly, glossary};
pub use check::{check, check_within, damaged_records};
pub use guesses::TIME_UNIT_UNKNOWN;
pub use judged::CheckArguments;
pub use kafka_cycles::find_kafka;
pub use options::{Budgets, Contract, Model, Options};
pub use perjury_linear::{Budget, Exhausted, Limits};
pub use perjury_report::{finding, ledger, report};
pub use perjury_rules::detectors::transactions::dependencies::KafkaOptions;
pub use perjury_spec::Decision;
pub use report::{Calibrated, Judgement, ReasonDetail, Report, Verdict};
pub use shrink::{Progress, ShrinkError, Shrunk, shrink};
pub use specified::decisions;
pub use stream::{Live, LiveOptions, LiveViolation, Status, Stream};
