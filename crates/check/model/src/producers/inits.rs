//! Which process took over a transactional id, and when.

use crate::rows::{Op, Recording};
use perjury_history::{Kind, Process};
use std::collections::BTreeMap;

/// A process took over a transactional id.
#[derive(Debug, Clone, Copy)]
pub struct Init {
    /// The process.
    pub process: u32,
    /// The row of the invocation.
    pub invoked: usize,
    /// The row of the ok completion.
    pub row: usize,
}

/// The takeovers of each transactional id, in order.
pub(super) fn inits(history: &Recording<'_>) -> BTreeMap<String, Vec<Init>> {
    let mut all: BTreeMap<String, Vec<Init>> = BTreeMap::new();
    for row in history.client_ops(|op| op == Op::InitTransactions, |kind| kind == Kind::Ok) {
        let id = history.settings(row).transactional_id;
        if let (Some(id), Some(invoked), Some(Process::Client(process))) =
            (id, history.pair(row), history.process(row))
        {
            all.entry(id.into()).or_default().push(Init { process, invoked, row });
        }
    }
    all
}
