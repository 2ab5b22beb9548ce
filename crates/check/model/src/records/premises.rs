//! What an argument from absence takes for granted: nobody sent this, nothing moved the consumer, no disk was lost. It proves something
//! only if the history would show the thing.

use super::key::Sign;
use super::layer::Records;
use Premise::{Commits, Logs, OwnValues, Polls, Positions, Sends, Start, Values};
use perjury_history::Claim;
use std::collections::BTreeSet;

/// Something that the history has to show in full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Premise {
    /// Every send.
    Sends,
    /// Every send of a value that a recorded operation sent.
    OwnValues,
    /// All that a group committed and received.
    Commits,
    /// All that a consumer received between its recorded polls.
    Polls,
    /// What logs and groups held when the history began.
    Start,
    /// What moved a consumer, and which consumer polled.
    Positions,
    /// What may have taken records from a log: faults, and under compaction sends.
    Logs,
    /// Each value.
    Values,
}

/// Those of a lost record, in the ledger and in the rules.
pub const OF_LOSS: &[Premise] = &[Polls, Positions, Logs, Values];
/// Those of a duplicated record.
pub const OF_COPIES: &[Premise] = &[OwnValues, Start, Logs, Values];

impl Records<'_> {
    /// The first claim that these premises need and that does not hold.
    pub fn lacking(&self, premises: &[Premise]) -> Option<Claim> {
        let history = self.history;
        let ever = |claim: Claim| history.lacks(claim).then_some(claim);
        let amid = |claim: Claim| history.lacks_amid(claim).then_some(claim);
        let sends = ever(Claim::AllProducers);
        let all = [
            (Sends, sends),
            (OwnValues, sends.filter(|_| !history.claims.has(Claim::UniqueValues))),
            (Logs, sends.filter(|_| self.promises.config.compacted == Some(true))),
            (Commits, ever(Claim::AllCommits).or(ever(Claim::AllPolls))),
            (Polls, amid(Claim::AllPolls)),
            (Start, amid(Claim::StartedEmpty)),
            (Positions, amid(Claim::AllSeeks).or(ever(Claim::OneConsumer))),
            (Logs, amid(Claim::AllFaults)),
            (Values, ever(Claim::WholeValues)),
        ];
        all.into_iter().find_map(|(premise, claim)| claim.filter(|_| premises.contains(&premise)))
    }

    /// Why the rows may not be in the order of real time, as the end of a sentence. No cluster knows what a client is going to send, so
    /// records that were polled before they were sent show clocks that disagree; with Unix times one is enough.
    pub(crate) fn doubt_clocks(&self) -> Option<&'static str> {
        if self.clocks.are_trusted || self.clocks.are_several {
            return self.clocks.doubt(self.history);
        }
        let mut sends = BTreeSet::new();
        for (_, key) in self.index.keys() {
            let unique =
                key.slots_with(Sign::Early).filter(|slot| !self.was_written_again(key, *slot));
            let rows = unique.filter_map(|slot| key.first_read(slot).zip(key.sent_at(slot)));
            sends.extend(
                rows.filter(|(read, sent)| read < sent).map(|(_, sent)| self.history.index(sent)),
            );
        }
        match sends.len() {
            0 => None,
            1 => self
                .clocks
                .are_unix
                .then_some("by its Unix times a record was polled before it was sent"),
            _ => Some("several records were polled before they were sent"),
        }
    }
}
