//! Which of its recorder's claims the rows of a history refute.

use super::clocks::{has_several_hosts, is_time_reversed};
use super::errors::has_failed;
use super::operation::Op;
use super::recorder::Recorder;
use super::recording::Recording;
use super::timeline::FaultTimeline;
use perjury_history::{Claim, Kind, wellformed};

/// The claims that say that no event is missing.
const COMPLETE: [Claim; 5] =
    [Claim::AllProducers, Claim::AllPolls, Claim::AllCommits, Claim::AllSeeks, Claim::AllFaults];

impl Recording<'_> {
    /// Withdraws what the rows refute. A shrunk history keeps its claims: it is checked only for what the whole one has proved.
    pub(super) fn withdraw_refuted(&mut self, around: &FaultTimeline) {
        let mut refuted = Vec::new();
        if !around.recorder_errors.is_empty() {
            refuted.extend(COMPLETE);
        }
        let is_cut = self.part().is_some() || self.is_shrunk();
        if is_cut || self.is_torn() || around.interrupted.is_some() {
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
            let is_remark = wellformed::remarks(self.history);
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
