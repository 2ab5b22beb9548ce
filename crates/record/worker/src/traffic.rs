//! The shape of the traffic in a plan.

use serde::{Deserialize, Serialize};

/// How clients send their records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// Each record waits for the acknowledgement of the one before, so that no batch holds two.
    #[default]
    OneByOne,
    /// Several at once, in batches, with several requests in flight.
    Pipelined,
    /// Every other client is pipelined, and the others send one by one.
    Mixed,
}

impl Shape {
    /// All of them.
    pub const ALL: [(&str, Shape); 3] =
        [("one-by-one", Shape::OneByOne), ("pipelined", Shape::Pipelined), ("mixed", Shape::Mixed)];
}

impl std::str::FromStr for Shape {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        let found = Shape::ALL.into_iter().find(|(name, _)| *name == s);
        found.map(|(_, shape)| shape).ok_or_else(|| {
            format!("there is no shape {s:?}; the shapes are: one-by-one, pipelined, mixed")
        })
    }
}

/// How each client spreads its sends over partitions, by Jepsen's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeyDist {
    /// All are equally likely.
    Uniform,
    /// Half of them at a time, each twice as likely as the next; they take turns.
    Exponential,
}

impl std::str::FromStr for KeyDist {
    type Err = serde::de::value::Error;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        KeyDist::deserialize(serde::de::value::StrDeserializer::new(s))
    }
}

/// How long transactions are, and how they end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TransactionMix {
    /// The most sends and polls in a transaction of the workload `txn`.
    pub steps_max: u8,
    /// One transaction in this many is aborted on purpose.
    pub abort_one_in: u8,
    /// One in this many of the others loses its client before its commit.
    pub crash_one_in: u8,
}

/// Lengths and aborts are those of Jepsen's clients.
impl Default for TransactionMix {
    fn default() -> Self {
        TransactionMix { steps_max: 4, abort_one_in: 10, crash_one_in: 60 }
    }
}

impl TransactionMix {
    pub(crate) fn is_default(&self) -> bool {
        *self == TransactionMix::default()
    }
}
