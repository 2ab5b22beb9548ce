//! What a nemesis can do: a fault, or maintenance.

use perjury_cluster::faults::{Odds, When, describe};
use perjury_cluster::{ApiKey, FaultType, Target};
use perjury_history::Maintenance;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What a nemesis does. Plans and histories refer to it by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "&'static str", try_from = "String")]
pub enum Action {
    /// It breaks something.
    Fault(FaultType),
    /// It does what operators do.
    Maintenance(Maintenance),
}

impl Action {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Action::Fault(kind) => kind.as_str(),
            Action::Maintenance(what) => what.as_str(),
        }
    }

    /// The fault that the cluster injects for it, if any.
    #[must_use]
    pub fn injection(self) -> Option<FaultType> {
        match self {
            Action::Fault(kind) => kind.injection(),
            Action::Maintenance(Maintenance::Upgrade) => Some(FaultType::Restart),
            Action::Maintenance(_) => None,
        }
    }

    /// How likely an audit is to draw it; `None` if audits do not use it.
    #[must_use]
    pub fn odds(self) -> Option<Odds> {
        use Maintenance::{AlterBroker, AlterTopic, MoveLogDir, Reassign, TransferLeadership};
        match self {
            Action::Fault(kind) => describe(kind).odds,
            Action::Maintenance(Reassign | TransferLeadership) => Some(Odds::new(40, 6)),
            Action::Maintenance(MoveLogDir | AlterTopic | AlterBroker) => {
                Some(Odds::new(40, 6).when(When::Later))
            }
            Action::Maintenance(_) => None,
        }
    }

    /// Whether audits draw it only under this condition.
    #[must_use]
    pub fn is_drawn(self, when: When) -> bool {
        self.odds().is_some_and(|odds| odds.when == when)
    }

    /// Whether it has an effect only on brokers that replicate to each other.
    #[must_use]
    pub fn needs_peers(self) -> bool {
        match self {
            Action::Fault(kind) => describe(kind).needs_peers,
            Action::Maintenance(what) => {
                matches!(what, Maintenance::Reassign | Maintenance::TransferLeadership)
            }
        }
    }

    /// Whether an audit aims it at requests, and not at brokers.
    #[must_use]
    pub fn is_aimed_at_requests(self) -> bool {
        self.injection().is_some_and(|kind| describe(kind).aims_at.is_some())
    }

    /// Whether an audit may aim it at the requests of this API.
    #[must_use]
    pub fn may_aim_at(self, api: ApiKey) -> bool {
        self.injection().and_then(|kind| describe(kind).aims_at).is_some_and(|aims_at| aims_at(api))
    }

    /// All that a plan can ask for, except the faults that are composed of others.
    pub fn all() -> impl Iterator<Item = Action> {
        FaultType::injectable()
            .map(Action::from)
            .chain(Maintenance::ALL.iter().copied().map(Action::from))
    }

    /// The role that it hits, if a plan aims at this one.
    #[must_use]
    pub fn aimed_at(self, target: Target) -> Target {
        match (self, target) {
            (Action::Fault(kind), _) => target.of(kind),
            (Action::Maintenance(Maintenance::Upgrade), _) => Target::All,
            (Action::Maintenance(Maintenance::Reassign), Target::All | Target::Followers) => {
                Target::Follower
            }
            (Action::Maintenance(Maintenance::Reassign), _) | (_, Target::Coordinator) => target,
            (Action::Maintenance(_), _) => Target::Leader,
        }
    }
}

impl From<FaultType> for Action {
    fn from(kind: FaultType) -> Self {
        Action::Fault(kind)
    }
}

impl From<Maintenance> for Action {
    fn from(what: Maintenance) -> Self {
        Action::Maintenance(what)
    }
}

impl PartialEq<FaultType> for Action {
    fn eq(&self, kind: &FaultType) -> bool {
        *self == Action::Fault(*kind)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for Action {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Maintenance::named(name)
            .map_or_else(|| name.parse().map(Action::Fault), |what| Ok(what.into()))
    }
}

impl From<Action> for &'static str {
    fn from(action: Action) -> Self {
        action.as_str()
    }
}

impl TryFrom<String> for Action {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse()
    }
}
