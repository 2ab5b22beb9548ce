//! A history together with what its names mean and what its recorder guarantees.

use super::deliveries::Deliveries;
use super::operation::Op;
use super::operations::Operations;
use super::printed::Printed;
use super::recorder::Recorder;
use perjury_history::{Claim, ClaimSource, Claims, History, Kind, MopRef, Process};
use std::ops::Deref;
/// The operations of a history, and what its recorder guarantees.
#[derive(Debug)]
pub struct Recording<'h> {
    operations: Operations<'h>,
    /// What the recorder guarantees, less what the rows refute.
    pub claims: Claims,
    /// The claims for the time from the first row on.
    pub(super) amid: Claims,
    /// What printed files show besides sends and polls.
    pub printed: Printed,
    /// What the share group of the workload `share` received.
    pub deliveries: Deliveries,
}

impl<'a> Deref for Recording<'a> {
    type Target = Operations<'a>;

    #[inline]
    fn deref(&self) -> &Operations<'a> {
        &self.operations
    }
}

impl<'h> Recording<'h> {
    /// Reads what needs no row of the nemesis or the cluster. The claims are not settled yet.
    pub(super) fn new(history: &'h History, claims: Claims) -> Self {
        let operations = Operations::of(history);
        let (printed, deliveries) = (Printed::read(&operations), Deliveries::read(&operations));
        Recording { operations, claims, amid: claims, printed, deliveries }
    }

    /// Whether somebody denies the claim, or the rows refute it. One that the format never made does not count: the reader of that
    /// format has turned what its files may lack into [open questions](Self::open_questions).
    pub fn lacks(&self, claim: Claim) -> bool {
        is_denied(&self.claims, claim)
    }

    /// Whether it lacks a claim for the time from its first row on. A later part of a history lacks only what came before it.
    pub fn lacks_amid(&self, claim: Claim) -> bool {
        is_denied(&self.amid, claim)
    }

    /// Whether it was made of what Kafka's tools or an application printed.
    pub fn is_printed(&self) -> bool {
        self.recorder == Recorder::Printed
    }
}

fn is_denied(claims: &Claims, claim: Claim) -> bool {
    !claims.has(claim) && claims.source(claim) != ClaimSource::Format
}

/// Whether row `i` belongs to a client. Imported rows without a process count as rows of clients.
pub fn is_client(history: &Recording<'_>, i: usize) -> bool {
    history.process(i).is_none_or(Process::is_client)
}

/// Whether the operation that completed at row `i` sent several records, and only some were acknowledged. The outcome of the others
/// is unknown. This does not apply to recorders that write no answers at all.
pub(crate) fn is_partly_answered(history: &Recording<'_>, i: usize) -> bool {
    let is_done = |mop| matches!(mop, MopRef::Send { done: true, .. });
    let several = history.mops(i).len() > 1 && history.op(i) == Op::Send;
    several && history.kind(i) == Kind::Ok && history.mops(i).any(is_done)
}
