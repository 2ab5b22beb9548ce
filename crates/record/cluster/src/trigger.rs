//! Events on which a fault can fire, instead of by the clock.

use serde::{Deserialize, Serialize};
use std::fmt;

/// An event on which a fault can fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "&'static str", try_from = "String")]
pub enum Trigger {
    /// A broker has acknowledged a Produce request.
    Ack,
    /// The same, and the answer is dropped, so that the producer retries.
    LostAck,
    /// A coordinator has acknowledged an offset commit.
    Commit,
    /// A coordinator has acknowledged an EndTxn that commits. Kafka writes the markers after that.
    EndTxn,
    /// The same, and the answer is dropped.
    LostEndTxn,
    /// A member asks its coordinator for its assignment. The request is held.
    Rebalance,
    /// A partition has a new leader.
    Election,
    /// A replica has left the in-sync replicas of a partition.
    IsrShrink,
    /// A replica has joined them.
    IsrGrow,
    /// A node answers again, after a start or a silence.
    Recovery,
}

impl Trigger {
    /// All of them.
    pub const ALL: [Trigger; 10] = [
        Trigger::Ack,
        Trigger::LostAck,
        Trigger::Commit,
        Trigger::EndTxn,
        Trigger::LostEndTxn,
        Trigger::Rebalance,
        Trigger::Election,
        Trigger::IsrShrink,
        Trigger::IsrGrow,
        Trigger::Recovery,
    ];

    /// Its name in schedules and histories.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Trigger::Ack => "ack",
            Trigger::LostAck => "lost-ack",
            Trigger::Commit => "commit",
            Trigger::EndTxn => "end-txn",
            Trigger::LostEndTxn => "lost-end-txn",
            Trigger::Rebalance => "rebalance",
            Trigger::Election => "election",
            Trigger::IsrShrink => "isr-shrink",
            Trigger::IsrGrow => "isr-grow",
            Trigger::Recovery => "recovery",
        }
    }

    /// Whether the proxy sees it. The others show in the cluster's metadata.
    #[must_use]
    pub fn is_on_the_wire(self) -> bool {
        !matches!(
            self,
            Trigger::Election | Trigger::IsrShrink | Trigger::IsrGrow | Trigger::Recovery
        )
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for Trigger {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Trigger::ALL.into_iter().find(|one| one.as_str() == name).ok_or_else(|| {
            let names = Trigger::ALL.map(Trigger::as_str).join(", ");
            format!("there is no event {name:?}; the events are: {names}")
        })
    }
}

impl From<Trigger> for &'static str {
    fn from(trigger: Trigger) -> Self {
        trigger.as_str()
    }
}

impl TryFrom<String> for Trigger {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse()
    }
}
