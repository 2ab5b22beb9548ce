//! What plans, audits and the manual need to know about a fault.

use super::Needs;
use crate::fault::FaultType;
use crate::targets::Target;
use kafka_protocol::messages::ApiKey;

/// The description of one kind of fault.
#[derive(Debug, Clone, Copy)]
pub struct Description {
    /// Its kind, which has its name and its cost.
    pub kind: FaultType,
    /// What the cluster and the machine must offer.
    pub needs: Needs,
    /// Whether it has an effect only on brokers that replicate to each other.
    pub needs_peers: bool,
    /// The keys of `--fault-set` that it reads.
    pub settings: &'static [&'static str],
    /// The role that it always hits, whatever a plan aims at.
    pub target: Option<Target>,
    /// Whether a node can have two such faults at once. Otherwise, healing one would end both.
    pub overlaps_itself: bool,
    /// How often an audit draws it. A fault that would excuse a loss, or cause one, has no odds.
    pub odds: Option<Odds>,
    /// For a fault of single requests: whether an audit may aim it at this API.
    pub aims_at: Option<fn(ApiKey) -> bool>,
}

impl Description {
    /// A fault without settings that no audit draws.
    pub(super) const fn new(kind: FaultType, needs: Needs) -> Self {
        Description {
            kind,
            needs,
            needs_peers: false,
            settings: &[],
            target: None,
            overlaps_itself: false,
            odds: None,
            aims_at: None,
        }
    }

    /// A fault that the proxy injects into the requests or responses of one API.
    pub(super) const fn of_requests(kind: FaultType) -> Self {
        Description {
            settings: &["api", "frames"],
            overlaps_itself: true,
            ..Description::new(kind, Needs::Proxy)
        }
    }
}

/// How likely an audit is to draw a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Odds {
    /// In how many rounds of a hundred it is switched on.
    pub on_percent: u32,
    /// How often it is then drawn, relative to the other faults.
    pub weight: u32,
    /// Which audits and rounds draw it.
    pub when: When,
}

impl Odds {
    /// The odds of a fault that every round may draw.
    #[must_use]
    pub const fn new(on_percent: u32, weight: u32) -> Self {
        Odds { on_percent, weight, when: When::Always }
    }

    /// The same odds for only some audits or rounds.
    #[must_use]
    pub const fn when(self, when: When) -> Self {
        Odds { when, ..self }
    }
}

/// Which audits and rounds draw a fault. A user who names it with `--faults` gets it in any round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum When {
    /// Every round.
    Always,
    /// On Apache Kafka, the rounds after every workload has had a turn. A cluster meets such a fault in production, and not in its first minutes.
    Later,
    /// Audits of a client library. The fault only changes what clients are told.
    OfLibrary,
    /// None. The fault imitates the trigger of a known bug, so it belongs to a written schedule.
    Named,
}
