//! What a run has shown about tiered storage.

use super::breach::Breach;
use perjury_checker::Report;
use perjury_history::note::{FinalReads, RunNote};
use perjury_history::tiers::RemoteOffsets;
use perjury_history::{History, Note};

/// How many of these offsets the final reads passed. Those that retention had deleted by the end of the reads do not count.
pub(super) fn reads(history: &History, remote: &RemoteOffsets) -> u64 {
    let rows = (0..history.len()).rev().filter(|_| !remote.offsets.is_empty());
    let ended = rows.filter_map(|row| history.note(row)).find_map(|note| match note {
        Note::Run(RunNote::FinalReads(FinalReads::End { reached, beginnings, .. })) => {
            Some((reached, beginnings))
        }
        _ => None,
    });
    let (reached, beginnings) = ended.unwrap_or_default();
    let passed = remote.offsets.iter().filter_map(|(key, offsets)| {
        u64::try_from(
            offsets.end.min(*reached.get(key)?) - offsets.start.max(*beginnings.get(key)?),
        )
        .ok()
    });
    passed.sum()
}

/// Whether a finding is about a record that was only remote, and no other cause of it is proved.
pub(super) fn is_broken_by(breach: &Breach, report: &Report, remote: &RemoteOffsets) -> bool {
    let cases = report.anomalies.get(&breach.anomaly).filter(|_| breach.cause.is_none());
    let mut examples = cases.into_iter().flat_map(|cases| &cases.examples);
    examples.any(|one| {
        one.key.as_deref().zip(one.offset).is_some_and(|(key, offset)| remote.has(key, offset))
    })
}
