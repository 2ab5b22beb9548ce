//! The tables by which `expiry` finds out what removed the offsets of a group, and what kept them.

use crate::points::Points;
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// What an administrator removes.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Removed {
    /// The offsets of this group, or of one that is not named.
    Group(Option<String>),
    /// The offsets of any group, since a group without a name may be any.
    SomeGroup,
    /// This topic, or one that is not named.
    Topic(Option<String>),
}

/// What keeps the offsets of a group.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Keeper {
    /// A member that subscribes to this topic, or may subscribe to any.
    Member(Option<String>),
    /// A commit to this topic-partition.
    Commit(String),
}

/// Rows with their times. The axes are the row, and the time until the next one.
pub(crate) type Activity = Points<(usize, i64), 2>;

/// When offsets were removed and when they were kept, found once.
#[derive(Default)]
pub(crate) struct Keeping {
    /// By the row of each removal, and the last row in which it may take effect.
    pub(crate) removals: OnceLock<BTreeMap<Removed, Points<(), 2>>>,
    /// By group.
    pub(crate) activity: OnceLock<BTreeMap<(String, Keeper), Activity>>,
    /// By group, the rows of the first assignments after it changed its protocol.
    pub(crate) conversions: OnceLock<BTreeMap<String, Vec<usize>>>,
}
