//! What the model is told besides the history.

use perjury_history::{Claim, SubVia};
use std::collections::BTreeMap;

/// Which promises a history is judged by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Contract {
    /// What Apache Kafka documents for the configuration in the history's header.
    #[default]
    Kafka,
    /// The anomalies that Jepsen's `tests.kafka` allows, so that verdicts are comparable.
    Jepsen,
}

impl Contract {
    /// The name used in reports and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Contract::Kafka => "kafka",
            Contract::Jepsen => "jepsen",
        }
    }
}

impl std::str::FromStr for Contract {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        match s {
            "kafka" => Ok(Contract::Kafka),
            "jepsen" => Ok(Contract::Jepsen),
            other => Err(format!("the contract must be kafka or jepsen, not {other:?}")),
        }
    }
}

/// Availability budgets, in milliseconds. Exceeding a declared budget is a violation. Without one, a default threshold only
/// decides what is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Budgets {
    /// The longest time without an ok send. Default for listing: 30,000.
    pub gap_ms: Option<u64>,
    /// The longest election. Default for listing: 10,000.
    pub election_ms: Option<u64>,
    /// The longest time from the last heal to the first ok send after it. Default for listing: 30,000.
    pub recovery_ms: Option<u64>,
    /// The longest time for which an operation may stay open. Default for listing: 60,000.
    pub stuck_ms: Option<u64>,
    /// The longest time that a polling consumer may receive nothing from a topic-partition that has records for it. Default
    /// for listing: 60,000.
    pub delivery_ms: Option<u64>,
    /// The longest time for which a transaction may stay open, `transaction.timeout.ms`. Default for listing: 60,000.
    pub transaction_ms: Option<u64>,
}

/// The options of a check that the model depends on.
#[derive(Debug, Clone)]
pub struct Options {
    /// Which promises to judge by.
    pub contract: Contract,
    /// The number of threads. No answer depends on it.
    pub threads: usize,
    /// How many bytes a search for an execution may use.
    pub search_bytes: u64,
    /// How consumers got their partitions, if the history does not say.
    pub sub_via: Vec<SubVia>,
    /// Whether a send depends on the send of the record before its own.
    pub ww_deps: bool,
    /// The availability budgets.
    pub budgets: Budgets,
    /// Settings by their Kafka names, which override those of the history.
    pub config: BTreeMap<String, String>,
    /// The claims that are assumed to hold, or not to hold, whatever the history says.
    pub assumed: BTreeMap<Claim, bool>,
}

impl Options {
    /// Whether consumers without a position are said to reset by duration (KIP-1106).
    pub(crate) fn resets_by_duration(&self) -> bool {
        self.config.get("auto.offset.reset").is_some_and(|reset| reset.starts_with("by_duration"))
    }
}
