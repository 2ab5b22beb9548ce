//! The names that moved from `graph` to the root of the crate.

use crate::facts::dependencies;
use crate::graph::Findings;
use perjury_history::History;
use perjury_linear::Budget;

/// Options for the cycles of a Kafka history.
#[deprecated(since = "0.2.0", note = "use `perjury_checker::KafkaOptions`")]
pub type KafkaOptions = dependencies::KafkaOptions;

/// Finds the cycles of a Kafka history.
#[deprecated(since = "0.2.0", note = "use `perjury_checker::find_kafka`")]
pub fn find_kafka(history: &History, options: &KafkaOptions, budget: &mut dyn Budget) -> Findings {
    dependencies::find_kafka(history, options, budget)
}
