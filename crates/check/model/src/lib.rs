//! What happened in a Kafka cluster and its clients, reconstructed once from a history. The README has the layers.

#![warn(clippy::disallowed_methods)]

mod answer;
pub mod brokers;
pub mod cold;
pub mod consumers;
pub mod excuses;
pub mod executions;
pub mod fates;
pub mod logs;
mod model;
pub mod options;
pub mod par;
mod period;
pub mod points;
pub mod producers;
pub mod records;
pub mod recovery;
pub mod retention;
pub mod rows;
pub mod settings;
pub mod share_groups;
pub mod values;

pub use answer::Answer;
pub use model::Model;
pub use period::Period;
