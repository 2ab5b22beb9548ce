//! What a check says: the [`Report`] as data, the [`catalogue`] of anomalies, and the [`words`] and [`phrases`] of its sentences.
//!
//! The checks fill a report in and the renderers read it, so neither needs to know the other.
#![warn(clippy::disallowed_methods)]

mod anomaly;
mod blank;
pub mod catalogue;
pub mod conformance;
pub mod finding;
pub mod harm;
mod json;
pub mod ledger;
pub mod party;
pub mod phrases;
pub mod promise;
pub mod recorded_driver;
pub mod report;
pub mod tested;
pub mod transaction_version;
mod upgrade;
pub mod watched;
pub mod words;

pub use report::{Judgement, ReasonDetail, Report, Verdict};
pub use upgrade::read_stored;
