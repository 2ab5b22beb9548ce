//! Why a node fails to start or exits.

use std::fmt::Display;

/// Why a node fails to start or exits, as a message for its user.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NodeError(pub(crate) String);

impl NodeError {
    pub(crate) fn raft(error: impl Display) -> Self {
        Self(format!("raft: {error}"))
    }

    pub(crate) fn storage(what: &str, error: impl Display) -> Self {
        Self(format!("storage of {what}: {error}"))
    }

    /// The process cannot set up its threads or signal handlers.
    pub fn runtime(error: impl Display) -> Self {
        Self(format!("cannot start threads: {error}"))
    }
}
