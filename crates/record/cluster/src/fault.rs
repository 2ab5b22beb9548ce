//! The settings of faults and their observed effects.

use crate::client_id::ClientId;
pub use perjury_history::{FaultDomain, FaultType};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The strength of a fault. Fields that a kind does not use are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
pub struct FaultSettings {
    /// [`FaultType::Loss`]: the share of packets that are lost, in percent.
    pub loss_percent: u8,
    /// [`FaultType::Delay`] and [`FaultType::Reorder`]: the (longest) delay each way, in
    /// milliseconds. [`FaultType::Throttle`]: the throttle time.
    pub delay_ms: u64,
    /// [`FaultType::Bandwidth`]: kilobits per second.
    pub bandwidth_kbit: u32,
    /// The faults of one API: the API's name in the Kafka protocol, such as `Produce` or `EndTxn`.
    /// With [`FaultType::Delay`] only its frames are delayed.
    pub api: Option<String>,
    /// [`FaultType::ErrorResponse`]: the name of the error, such as `NOT_COORDINATOR`; otherwise `pick` chooses one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The faults of one API: how many frames are hit; all of them when 0.
    pub frames: u32,
    /// [`FaultType::LoseTail`]: the largest share of each file that is cut off, in percent. Synced data is never cut.
    pub tail_percent: u8,
    /// [`FaultType::BitFlip`]: how many bits are flipped.
    pub flips: u32,
    /// [`FaultType::BitFlip`]: the suffix of log file names.
    pub log_suffix: String,
    /// [`FaultType::ClockSkew`]: by how much the clock jumps, in milliseconds.
    pub skew_ms: i64,
    /// Of a whole plan: after each heal the schedule stands still until the cluster has recovered, for at most this many milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recover_ms: Option<u64>,
    /// A number that the caller derived from its seed, for choices such as which bit.
    pub pick: u64,
    /// The faults of one API: the only clients that are hit, where several workloads share the cluster.
    #[serde(skip)]
    pub client: Option<ClientId>,
}

impl Default for FaultSettings {
    fn default() -> Self {
        Self {
            loss_percent: 30,
            delay_ms: 200,
            bandwidth_kbit: 256,
            api: None,
            error: None,
            frames: 1,
            tail_percent: 40,
            flips: 1,
            log_suffix: ".log".to_owned(),
            skew_ms: 60_000,
            recover_ms: None,
            pick: 0,
            client: None,
        }
    }
}

/// A fault with its settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultSpec {
    /// The kind of fault.
    pub kind: FaultType,
    /// Its strength.
    #[serde(default)]
    pub settings: FaultSettings,
}

impl From<FaultType> for FaultSpec {
    fn from(kind: FaultType) -> Self {
        Self { kind, settings: FaultSettings::default() }
    }
}

/// One observation that is independent of an injection: the same probe before and after.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultObservation {
    /// What was probed, such as `tcp connect from node 1 to node 2`.
    pub what: String,
    /// The result before the fault; absent if it was not probed.
    pub before: Option<String>,
    /// The result after it.
    pub after: String,
    /// When the last result came: nanoseconds on the run's clock.
    pub at_ns: u64,
    /// Whether the fault, and only the fault, explains the results.
    pub shows: bool,
}

/// An observation before and after a fault.
pub(crate) fn sight(
    what: impl Into<String>,
    before: impl Into<String>,
    after: impl Into<String>,
    at_ns: u64,
    shows: bool,
) -> FaultObservation {
    FaultObservation {
        what: what.into(),
        before: Some(before.into()),
        after: after.into(),
        at_ns,
        shows,
    }
}

impl fmt::Display for FaultObservation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.before {
            Some(before) => write!(f, "{}: {before}, then {}", self.what, self.after),
            None => write!(f, "{}: {}", self.what, self.after),
        }
    }
}
