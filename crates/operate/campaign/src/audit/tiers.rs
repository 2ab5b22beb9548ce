//! The fault of remote storage that an audit is sure to try, and what a run has shown about tiered storage.

use super::Turn;
use super::breach::Breach;
use super::strike::Strike;
use super::swarm::Swarm;
use super::threats::Threat;
use perjury_checker::Report;
use perjury_history::note::{FinalReads, RunNote};
use perjury_history::recovery::{Recovery, Task};
use perjury_history::tiers::RemoteOffsets;
use perjury_history::{History, Note};
use perjury_report::catalogue::recovery::UNREADABLE_LOG;

/// An outage of the store, until a tiered topic has met one. Which topics are tiered is drawn later, so no workload owns this threat.
pub(super) fn outage(swarm: &Swarm<'_>) -> Option<Strike> {
    let has_come = |(turn, one): (&Turn, _)| turn.is_tiered && Threat::StoreOutage.came_in(one);
    let is_due = swarm.audit.starts_kafka() && !swarm.audit.outcomes().any(has_come);
    Threat::StoreOutage.strike().filter(|strike| is_due && swarm.allows(*strike))
}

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
pub(super) fn is_broken_by(
    breach: &Breach,
    report: &Report,
    history: &History,
    remote: &RemoteOffsets,
) -> bool {
    let cases = report.anomalies.get(&breach.anomaly).filter(|_| breach.cause.is_none());
    let mut examples = cases.into_iter().flat_map(|cases| &cases.examples);
    // An example has no offset if the read got stuck in several partitions.
    let is_stuck_in_remote = || {
        let recoveries = (0..history.len()).filter_map(|row| Recovery::at(history, row));
        let stalls = recoveries.flat_map(|one| one.stalls).filter(|one| one.task == Task::ReadBack);
        stalls.flat_map(|one| one.offsets).any(|(key, offset)| remote.has(&key, offset))
    };
    examples.any(|one| match one.key.as_deref().zip(one.offset) {
        Some((key, offset)) => remote.has(key, offset),
        None => breach.anomaly == UNREADABLE_LOG.name && is_stuck_in_remote(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::outcome::breaches;
    use crate::audit::tests::recording;
    use perjury_worker::plan::Workload;

    /// The anomaly of a recording's finding, whether that breaks the promise, and the remote offsets that were read.
    fn judged(name: &str) -> (String, bool, u64) {
        let text = String::from_iter(recording(name).iter().map(|row| format!("{row}\n")));
        let history = perjury_history::formats::read_any(text.as_bytes(), "h.jsonl", None).unwrap();
        let report = perjury_run::CheckConfig::default().check(&history);
        let remote = RemoteOffsets::of(&history).unwrap();
        let (breach, _) = breaches("a/1", &report, Workload::Queue, 0).remove(0);
        let is_broken = is_broken_by(&breach, &report, &history, &remote);
        (breach.anomaly, is_broken, reads(&history, &remote))
    }

    /// The first is of Kafka 3.6.0, into whose cache a torn index was put while it ran (KAFKA-15511).
    #[test]
    fn only_a_finding_about_a_remote_record_breaks_the_promise_and_only_passed_offsets_were_read() {
        assert_eq!(
            judged("unexplained/unreadable-remote-segment"),
            ("unreadable-log".into(), true, 0)
        );
        assert_eq!(judged("unexplained/torn-index-cache"), ("broker-crash".into(), false, 4_454));
    }

    /// Recorded on Kafka 3.6.0 under short reads.
    #[test]
    fn a_read_that_is_stuck_in_several_remote_logs_breaks_the_promise() {
        let (anomaly, is_broken, _) = judged("unexplained/unreadable-remote-segments");
        assert_eq!((anomaly.as_str(), is_broken), ("unreadable-log", true));
    }
}
