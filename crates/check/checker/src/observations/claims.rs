//! Which of its recorder's claims the rows of a history refute.

use super::clocks::{has_several_hosts, is_time_reversed};
use super::{FaultTimeline, Op, Recorder, Recording, has_failed};
use perjury_history::{Claim, ClaimSource, Claims, Kind, wellformed};

/// The claims that say that no event is missing.
const COMPLETE: [Claim; 5] =
    [Claim::AllProducers, Claim::AllPolls, Claim::AllCommits, Claim::AllSeeks, Claim::AllFaults];

impl Recording<'_> {
    /// Whether somebody denies the claim, or the rows refute it. One that the format never made does not count: the reader of that
    /// format has turned what its files may lack into [open questions](Self::open_questions).
    pub(crate) fn lacks(&self, claim: Claim) -> bool {
        is_denied(&self.claims, claim)
    }

    /// The same for the time from the first row on: a later part of a history lacks only what came before it.
    pub(crate) fn lacks_amid(&self, claim: Claim) -> bool {
        is_denied(&self.amid, claim)
    }

    /// Withdraws what the rows refute. A shrunk history keeps its claims: it is checked only for what the whole one has proved.
    pub(super) fn withdraw_refuted(&mut self, around: &FaultTimeline) {
        let mut refuted = Vec::new();
        if !around.recorder_errors.is_empty() {
            refuted.extend(COMPLETE);
        }
        let is_cut = self.part().is_some() || self.is_shrunk();
        if is_cut || self.torn || around.interrupted.is_some() {
            refuted.push(Claim::Ended);
        }
        // The reader of what programs printed has put the rows in order.
        if self.recorder != Recorder::Printed && (has_several_hosts(self) || is_time_reversed(self))
        {
            refuted.push(Claim::OneClock);
        }
        // A recorder that states a claim knows what its operations do.
        refuted.extend(self.doubted().into_iter().filter(|claim| !self.claims.states(*claim)));
        refuted.into_iter().for_each(|claim| self.claims.withdraw(claim));
        self.amid = self.claims;
        if self.first() > 0 {
            let all = COMPLETE.into_iter().chain([Claim::StartedEmpty]);
            all.for_each(|claim| self.claims.withdraw(claim));
        }
    }

    /// What clients may have done in operations that are not followed. What moves only their own consumer is judged case by case.
    fn doubted(&self) -> Vec<Claim> {
        let may_have_done = |op: Op| {
            if self.mops_len() == 0 || self.client_ops(|one| one == op, |_| true).next().is_none() {
                return false;
            }
            let is_remark = wellformed::remarks(self);
            let mut rows = self.client_ops(|one| one == op, |_| true);
            rows.any(|row| {
                let is_last = self.kind(row) != Kind::Invoke || self.pair(row).is_none();
                is_last && !is_remark(row) && !has_failed(self, row)
            })
        };
        if may_have_done(Op::Opaque) {
            return vec![Claim::AllProducers, Claim::AllCommits, Claim::AllFaults];
        }
        Vec::from_iter(may_have_done(Op::OtherCommit).then_some(Claim::AllCommits))
    }
}

fn is_denied(claims: &Claims, claim: Claim) -> bool {
    !claims.has(claim) && claims.source(claim) != ClaimSource::Format
}
