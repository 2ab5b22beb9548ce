//! The types that openraft is instantiated with.

use openraft::type_config::alias;

use super::commands::{Command, Outcome};
use super::machine::Machine;

openraft::declare_raft_types!(
    /// The metadata Raft group.
    pub(crate) TypeConfig:
        D = Command,
        R = Outcome,
);

pub(crate) type NodeId = u64;
pub(crate) type Raft = openraft::Raft<TypeConfig, Machine>;
pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = alias::VoteOf<TypeConfig>;
pub(crate) type Entry = alias::EntryOf<TypeConfig>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
/// A snapshot's data is the JSON text of the state machine.
pub(crate) type Snapshot = alias::SnapshotOf<TypeConfig, String>;
