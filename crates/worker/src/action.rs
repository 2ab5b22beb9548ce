//! What a nemesis can do: a fault, or maintenance.

use perjury_cluster::{FaultKind, Target};
use perjury_history::Maintenance;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What a nemesis does. Plans and histories refer to it by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "&'static str", try_from = "String")]
pub enum Action {
    /// It breaks something.
    Fault(FaultKind),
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
    pub fn injection(self) -> Option<FaultKind> {
        match self {
            Action::Fault(kind) => kind.injection(),
            Action::Maintenance(Maintenance::Upgrade) => Some(FaultKind::Restart),
            Action::Maintenance(_) => None,
        }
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

impl From<FaultKind> for Action {
    fn from(kind: FaultKind) -> Self {
        Action::Fault(kind)
    }
}

impl From<Maintenance> for Action {
    fn from(what: Maintenance) -> Self {
        Action::Maintenance(what)
    }
}

impl PartialEq<FaultKind> for Action {
    fn eq(&self, kind: &FaultKind) -> bool {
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
