//! What operators do to a running cluster. A nemesis does it like a fault.

/// A change that a cluster should survive without breaking any promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::EnumMessage)]
pub enum Maintenance {
    /// A partition's replica moves to another broker, or is removed if there is none, and comes back.
    Reassign,
    /// Another replica of a partition becomes its preferred leader, and is elected.
    TransferLeadership,
    /// Brokers are restarted with another version, one after the other.
    Upgrade,
    /// A partition's replica moves to another log directory of its broker.
    MoveLogDir,
    /// A setting of the topic is changed while clients use it. It weakens no promise.
    AlterTopic,
    /// A setting of a running broker is changed, such as the number of its replica fetchers.
    AlterBroker,
}

impl Maintenance {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::Reassign,
        Self::TransferLeadership,
        Self::Upgrade,
        Self::MoveLogDir,
        Self::AlterTopic,
        Self::AlterBroker,
    ];

    /// Its name in plans, histories and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Reassign => "reassign",
            Self::TransferLeadership => "transfer-leadership",
            Self::Upgrade => "upgrade",
            Self::MoveLogDir => "move-log-dir",
            Self::AlterTopic => "alter-topic",
            Self::AlterBroker => "alter-broker",
        }
    }

    /// The one of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|one| one.as_str() == name)
    }
}
