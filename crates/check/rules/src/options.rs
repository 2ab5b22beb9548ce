//! What the rules are told besides the model.

use perjury_model::options::Contract;
use perjury_report::catalogue::Rules;
use perjury_report::catalogue::log::IMPOSSIBLE_ANSWER;

/// The options of a check that bear on its rules.
#[derive(Debug, Clone)]
pub struct Options {
    /// By which the cases are judged.
    pub contract: Contract,
    /// The anomalies that are looked for.
    pub rules: Rules,
    /// Whether the order of writes is a dependency between their operations.
    pub ww_deps: bool,
    /// How many cases of an anomaly are listed.
    pub examples_max: usize,
    /// How many rules may run at once.
    pub threads: usize,
}

impl Options {
    /// Whether the topic-partitions that nothing accuses are to be searched for an execution.
    pub(crate) fn asks_for_search(&self) -> bool {
        self.contract == Contract::Kafka && self.rules.looks_for(IMPOSSIBLE_ANSWER.name)
    }
}
