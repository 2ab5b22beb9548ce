//! The headline of a watch: the harm first, and then what was observed.

use super::explain::SummaryWriter;
use crate::catalogue::recovery::{STUCK_GROUP, STUCK_PRODUCER, STUCK_QUORUM, STUCK_REPLICA};
use crate::phrases::{counted_together, is_about_loss, violations};
use crate::report::{Report, Verdict};
use crate::words;
use perjury_history::recovery::{Stall, Task};
use perjury_report::watched;
use perjury_rules::names;

/// How many stalls of a task there are, or partitions in them, and what that is called.
type Stalls = (Task, fn(&Stall) -> usize, [&'static str; 2]);

const STALLS: [Stalls; 4] = [
    (Task::Write, |one| one.keys.len(), ["partition takes no writes", "partitions take no writes"]),
    (Task::Group, |_| 1, ["group cannot commit offsets", "groups cannot commit offsets"]),
    (
        Task::Transaction,
        |_| 1,
        ["transactional id cannot commit", "transactional ids cannot commit"],
    ),
    (
        Task::Replicate,
        |one| one.keys.len(),
        ["partition is under-replicated", "partitions are under-replicated"],
    ),
];

impl SummaryWriter<'_> {
    pub(super) fn of_watch(&self, report: &Report) -> String {
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let all = words::counted(fates.acknowledged, "acknowledged record", "acknowledged records");
        let (harm, faults) = (self.harm(report), &report.availability.faults);
        let is_unsafe = fates.lost > 0
            || report.anomalies.contains_key(names::COMMIT_REGRESSION)
            || watched::weakened(faults).next().is_some();
        let asked = self.rules.note();
        let asked = asked
            .map(|note| note.trim_start_matches("As requested, ").trim_end_matches('.').to_owned());
        let verdict = match report.verdict {
            Verdict::Valid if is_unsafe && asked.is_none() => {
                "VALID, but not safe to go on".to_owned()
            }
            verdict => verdict.as_str().to_uppercase(),
        };
        let last = match report.reason_details.first() {
            Some(reason) if report.verdict == Verdict::Unknown => match &*reason.code {
                names::FINAL_READ_INCOMPLETE if fates.undetermined > 0 => Some(format!(
                    "{} of {all} could not be read back",
                    words::count(fates.undetermined)
                )),
                _ => Some(reason.message.trim_end_matches('.').to_owned()),
            },
            _ => (fates.lost + fates.duplicated + fates.undetermined == 0)
                .then(|| format!("none of {all} lost or duplicated")),
        };
        let parts =
            [verdict].into_iter().chain(asked).chain(harm).chain([watched::headline(faults)]);
        Vec::from_iter(parts.chain(last)).join(" · ")
    }

    fn harm(&self, report: &Report) -> Vec<String> {
        let (seen, ledger) = (&self.around.watched, report.ledger.as_ref());
        let mut parts = Vec::from_iter(seen.lost_topic.as_ref().map(|topic| topic.clause()));
        parts.extend(ledger.into_iter().flat_map(|ledger| self.allowances.damage(&ledger.fates)));
        parts.extend(watched::weakened(&report.availability.faults).map(str::to_owned));
        parts.extend(report.anomalies.get(names::COMMIT_REGRESSION).map(|lost| {
            let how = if seen.has_unreplicated_offsets {
                ", with one replica of __consumer_offsets"
            } else {
                ""
            };
            words::counted(lost.count, "committed offset lost", "committed offsets lost") + how
        }));
        let stalls = || self.around.recoveries.iter().flat_map(|(_, recovery)| &recovery.stalls);
        if stalls().any(|stall| stall.task == Task::Quorum) {
            parts.push("the controller quorum has no leader".to_owned());
        }
        for (task, size, [one, many]) in STALLS {
            let count: usize = stalls().filter(|stall| stall.task == task).map(size).sum();
            parts.extend((count > 0).then(|| words::counted(count as u64, one, many)));
        }
        let said = [
            names::COMMIT_REGRESSION,
            STUCK_PRODUCER.name,
            STUCK_GROUP.name,
            STUCK_QUORUM.name,
            STUCK_REPLICA.name,
        ];
        let mut others = violations(report);
        others.retain(|(entry, _)| {
            let is_counted = entry.name == names::DUPLICATE
                && ledger.is_some_and(|all| all.fates.duplicated > 0);
            !(is_counted || said.contains(&entry.name) || is_about_loss(report, entry.name))
        });
        // Beside a loss they are mostly its echoes, and the findings have them.
        if !others.is_empty() && ledger.is_none_or(|all| all.fates.lost == 0) {
            parts.push(words::clauses(&counted_together(report, &others), 2));
        }
        parts
    }
}
