//! The cycles of a Kafka history, without a check of anything else.

use crate::graph::Findings;
use crate::options::Options;
use perjury_history::History;
use perjury_linear::Budget;
use perjury_model::records::Index;
use perjury_model::rows;
use perjury_model::settings::promises::Promises;
use perjury_rules::detectors::transactions::dependencies::{self, KafkaOptions};

/// Finds the cycles of a Kafka history. Vertices are the rows of completed sends, polls and txns.
pub fn find_kafka(history: &History, options: &KafkaOptions, budget: &mut dyn Budget) -> Findings {
    let defaults = Options::default().of_model();
    let (history, around) = rows::read(history, &defaults);
    let promises = Promises::new(&history, &around, &defaults);
    dependencies::find(&Index::by_values(&history, &promises), options, budget)
}
