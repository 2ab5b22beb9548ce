//! How a cluster became ready, or why it did not, as data.

use crate::diagnosis::LikelyCause;
use crate::node::NodeId;
use perjury_history::note::{Exit, Failure, FormationStep, NodeProgress};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fmt;

/// A cluster that became ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Formation {
    /// Milliseconds from the start of the first process to readiness.
    pub formation_ms: u64,
    /// How many attempts it took; more than one only if a chosen port was taken in between.
    pub attempts: u32,
    /// Each node at the moment of readiness, in the driver's order.
    pub nodes: Vec<NodeProgress>,
}

/// A cluster that did not become ready: which node failed first, at which step, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub struct FormationError {
    /// The node that failed first; absent when the cluster as a whole could not be started.
    pub node: Option<NodeId>,
    /// The step that it failed to take.
    pub step: FormationStep,
    /// Milliseconds from the start of the first process until the failure was noticed.
    pub elapsed_ms: u64,
    /// Whether startup timed out, as opposed to failing visibly.
    pub timed_out: bool,
    /// How its process ended, if it did.
    pub exit: Option<Exit>,
    /// The likely cause.
    pub cause: LikelyCause,
    /// The last 20 lines that the node logged, both streams in the order of their arrival.
    pub log_tail: Vec<String>,
    /// Each node at the moment of the failure, in the driver's order.
    pub nodes: Vec<NodeProgress>,
}

impl fmt::Display for FormationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.node {
            Some(node) => write!(f, "node {node} failed to {}", self.step)?,
            None => write!(f, "the cluster failed to {}", self.step)?,
        }
        let kind = if self.timed_out { "within" } else { "after" };
        write!(f, " {kind} {} ms", self.elapsed_ms)?;
        if let Some(exit) = self.exit {
            write!(f, " ({exit})")?;
        }
        write!(f, ": {}; to fix: {}", self.cause, self.cause.fix())
    }
}

impl From<&FormationError> for Failure {
    fn from(error: &FormationError) -> Self {
        // The history has the same fields, and a cause of any kind.
        Self { error: serde_json::from_value(json!(error)).ok(), message: error.to_string() }
    }
}

impl FormationError {
    /// The failure of a step before any process was started.
    pub(crate) fn before_start(step: FormationStep, cause: LikelyCause) -> Self {
        Self {
            node: None,
            step,
            elapsed_ms: 0,
            timed_out: false,
            exit: None,
            cause,
            log_tail: Vec::new(),
            nodes: Vec::new(),
        }
    }
}
