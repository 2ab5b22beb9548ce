//! The steps of starting a cluster.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The steps to readiness, in their order. A failure names the step that was not reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FormationStep {
    /// The machine meets the requirements.
    Preflight,
    /// The driver's files, ports and guard are set up.
    Prepare,
    /// The process exists.
    Start,
    /// The process stays alive.
    StayAlive,
    /// The Kafka port accepts connections.
    Listen,
    /// Metadata requests are answered.
    Answer,
    /// The node's metadata lists all brokers.
    KnowAllBrokers,
    /// The node's metadata names a controller.
    KnowController,
    /// The node is ready.
    Ready,
}

impl fmt::Display for FormationStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Preflight => "pass the preflight checks",
            Self::Prepare => "be prepared",
            Self::Start => "start",
            Self::StayAlive => "stay alive",
            Self::Listen => "listen on its Kafka port",
            Self::Answer => "answer metadata requests",
            Self::KnowAllBrokers => "know all brokers",
            Self::KnowController => "know a controller",
            Self::Ready => "be ready",
        })
    }
}
