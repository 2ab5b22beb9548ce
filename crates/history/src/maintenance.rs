//! What operators do to a running cluster. A nemesis does it like a fault.

/// A change that a cluster should survive without breaking any promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::EnumMessage)]
#[non_exhaustive]
pub enum Maintenance {
    /// A partition's replica moves to another broker, or is removed if there is none, and comes back.
    Reassign,
    /// Another replica of a partition becomes its preferred leader, and is elected.
    TransferLeadership,
    /// Brokers are restarted with another version, one after the other.
    Upgrade,
}

impl Maintenance {
    /// All of them.
    pub const ALL: &[Self] = &[Self::Reassign, Self::TransferLeadership, Self::Upgrade];

    /// Its name in plans, histories and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reassign => "reassign",
            Self::TransferLeadership => "transfer-leadership",
            Self::Upgrade => "upgrade",
        }
    }

    /// The one of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|one| one.as_str() == name)
    }
}
