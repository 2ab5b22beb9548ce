//! What can go wrong with a store.

use crate::id::BadId;
use std::path::PathBuf;

/// Why an operation on a store failed. Every variant names the path.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A file system error.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// What was tried: a verb such as "read" or "create".
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The file system's answer.
        source: std::io::Error,
    },
    /// A JSON file has invalid content.
    #[error("{} is not readable as JSON: {source}", path.display())]
    Json {
        /// The file.
        path: PathBuf,
        /// Where and why reading stopped.
        source: serde_json::Error,
    },
    /// A file is larger than anything that a run writes there.
    #[error("{} has {bytes} bytes; the limit is {max}", path.display())]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// Its size in bytes.
        bytes: u64,
        /// The bound in bytes.
        max: u64,
    },
    /// The disk of the store has no room left.
    #[error("the disk of the store {} is full; free some space, for instance with `perjury prune`", root.display())]
    Full {
        /// The store.
        root: PathBuf,
    },
    /// A later release has written the store.
    #[error("the store {} has version {found}, and this release reads versions up to {newest}; upgrade Perjury", root.display())]
    Newer {
        /// The store.
        root: PathBuf,
        /// Its version.
        found: u32,
        /// The version that this release writes.
        newest: u32,
    },
    /// An earlier release has written the store, and this process cannot migrate it.
    #[error(
        "cannot migrate the store {} to the format of this release: {why}; nothing is lost. Repeat the command as its owner or as root, make room on its disk, or use a copy that you can write to",
        root.display()
    )]
    Unmigrated {
        /// The store.
        root: PathBuf,
        /// What is in the way.
        why: String,
    },
    /// An invalid run identifier.
    #[error(transparent)]
    BadId(#[from] BadId),
    /// No such run.
    #[error("there is no run {id} in {}", root.display())]
    NoSuchRun {
        /// What was asked for.
        id: String,
        /// The store.
        root: PathBuf,
    },
    /// The run is being written.
    #[error("the run {id} is in progress; stop it first")]
    Running {
        /// Which run.
        id: String,
    },
    /// The directory already exists.
    #[error("the run {id} already exists")]
    Taken {
        /// Which run.
        id: String,
    },
    /// The address of a ticket that nobody could follow.
    #[error(
        "{ticket:?} is not the address of a ticket: give one that begins with https:// or http://"
    )]
    BadTicket {
        /// What was given.
        ticket: String,
    },
    /// No directory was free within the bounded number of attempts.
    #[error("no free directory for a run of {name} in {} after {attempts} attempts", root.display())]
    NoFreeDirectory {
        /// The run's name.
        name: String,
        /// The store.
        root: PathBuf,
        /// How many names were tried.
        attempts: u32,
    },
}

impl StoreError {
    /// Wraps a file system error; `action` is a verb such as "read".
    pub fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(std::io::Error) -> StoreError {
        let path = path.into();
        move |source| StoreError::Io { action, path, source }
    }
}
