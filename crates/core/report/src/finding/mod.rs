//! Findings: the anomalies with one cause, and the events that prove the cause.

pub mod diagram;

use self::diagram::Diagram;
use crate::harm::Harm;
use crate::party::AtFault;
use crate::report::Judgement;
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The anomalies that one cause explains, with the chain of events that led to them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// Identifies the same problem across runs: the cause's name, or the anomaly's if no cause is proved. For a crash or a
    /// stall, the error that a broker logged follows the anomaly.
    pub signature: String,
    /// The anomaly whose promise the cause broke; the others are its consequences.
    pub anomaly: String,
    /// How the contract classifies that anomaly.
    pub judgement: Judgement,
    /// How many of its cases the contract prohibits, or the number of all cases if it prohibits none.
    pub count: u64,
    /// Further anomalies that it explains.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explains: Vec<String>,
    /// The cause's name; absent if no cause is proved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// One sentence that states the cause, or that no cause is proved.
    pub why: String,
    /// The fault between the promise and its breach, in words that hold for all cases and end a sentence: `all brokers were killed`.
    /// Absent if a proof has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// The evidence that is missing to prove a cause or the rest of the chain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// For a sequence of raw requests that was not shrunk, the codes of all that is unusual in its steps. Its defect needs some of these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<String>,
    /// What happened to one record, in chronological order.
    pub chain: Vec<Link>,
    /// The state of each node during the chain, in ascending order of nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<Lane>,
    /// The picture of the case that the chain is about; absent for cycles, for what concerns no topic-partition, and for histories
    /// that are not Kafka's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagram: Option<Box<Diagram>>,
    // In JSON, its first example carries the fields from here on: see the module `json`.
    /// What it did. Only reports on Kafka's histories have it.
    #[serde(skip)]
    pub harm: Option<Harm>,
    /// Whose fault it is. Only violations in Perjury's own runs have it.
    #[serde(skip)]
    pub at_fault: Option<AtFault>,
    /// What to change in an application, if another finding leads its anomaly.
    #[serde(skip)]
    pub remedy: Option<String>,
    /// The batches of its first case, as the brokers had stored them when the run ended.
    #[serde(skip)]
    pub segments: Vec<Dump>,
    /// Whether its steps come from a capture of the requests.
    #[serde(skip)]
    pub captured: bool,
}

impl Finding {
    /// A finding that has the name of its anomaly, and neither a cause nor a chain.
    #[must_use]
    pub fn new(anomaly: &str, judgement: Judgement, count: u64, why: String) -> Finding {
        Finding {
            signature: anomaly.to_owned(),
            anomaly: anomaly.to_owned(),
            judgement,
            count,
            explains: Vec::new(),
            cause: None,
            why,
            fault: None,
            missing: Vec::new(),
            features: Vec::new(),
            chain: Vec::new(),
            nodes: Vec::new(),
            diagram: None,
            harm: None,
            at_fault: None,
            remedy: None,
            segments: Vec::new(),
            captured: false,
        }
    }

    /// Whether it explains the anomaly of this name.
    #[must_use]
    pub fn is_about(&self, anomaly: &str) -> bool {
        self.anomaly == anomaly || self.explains.iter().any(|name| name == anomaly)
    }
}

/// Some batches of the replicas that agree on them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Dump {
    /// The topic-partition.
    pub key: String,
    /// Those replicas.
    pub brokers: Vec<i32>,
    /// One for each batch, with some of the fields that `kafka-dump-log` prints.
    pub lines: Vec<String>,
}

impl Dump {
    /// Such as "orders-1 on brokers 1 and 2".
    pub fn place(&self) -> String {
        format!(
            "{} on broker{} {}",
            self.key,
            if self.brokers.len() == 1 { "" } else { "s" },
            words::list(&self.brokers)
        )
    }
}

/// One event of a chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ChainLink")]
pub struct Link {
    /// What kind of event it is.
    pub step: Step,
    /// When, in nanoseconds since the start of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<i64>,
    /// The node that took part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<i32>,
    /// The client that took part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub process: Option<u32>,
    /// The event in a few words.
    pub label: String,
    /// The event as a sentence.
    pub text: String,
    /// The event of the history that shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub op: Option<u64>,
    /// The line that the node logged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<String>,
}

/// The kinds of events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "ChainStep")]
pub enum Step {
    /// A client received an acknowledgement for its record or for the end of its transaction.
    Acknowledged,
    /// A client received records or another response.
    Read,
    /// A fault hit the node.
    Fault,
    /// The node fell out of sync.
    OutOfSync,
    /// The node's process was started again.
    Restarted,
    /// The node became leader.
    Elected,
    /// The node's log lost records.
    Truncated,
    /// A client's producer began a new epoch.
    ProducerEpoch,
}

/// One node during a chain of events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "NodeLane")]
pub struct Lane {
    /// The node.
    pub node: i32,
    /// When it led the topic-partition and when it was down. At other times it was a follower or had no role.
    pub spans: Vec<Span>,
}

/// A period in which a node was leader or was down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "NodeSpan")]
pub struct Span {
    /// The start, in nanoseconds since the start of the run.
    pub from: i64,
    /// The end.
    pub to: i64,
    /// The leader epoch in which it led; absent while it was down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<i32>,
    /// Whether its process was not running.
    pub down: bool,
}
