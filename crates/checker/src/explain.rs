//! The explanation of a report, which claims no promise to be kept that the history could not have broken.

use crate::observations::{Observed, Recording, seeks};
use crate::report::{Report, Verdict};
use perjury_history::History;
use perjury_history::printed::Remark;

/// The whole explanation, as plain text that ends with a newline. `history` must be the one that the report is about.
pub fn explain(report: &Report, history: &History) -> String {
    let mut tried = Vec::new();
    if report.verdict == Verdict::Valid && report.contract.models.is_empty() {
        let (recording, _) = crate::observations::read(history, &crate::Options::default());
        let observed = Observed::read(&recording, |_| None);
        let names = report.analyses.keys().map(String::as_str);
        tried.extend(names.filter(|name| was_tried(&recording, &observed, report, name)));
    }
    perjury_render::explain(report, history, &tried)
}

/// Whether the history holds anything that this anomaly could show in: what it does not cover was not checked.
fn was_tried(history: &Recording<'_>, observed: &Observed, report: &Report, name: &str) -> bool {
    let (dumps, remarks) = (&history.printed.dumps, &history.printed.remarks);
    let mut batches = dumps.iter().flatten().map(|(_, batch)| batch);
    match name {
        "diverged-replicas" => {
            dumps.array_windows().any(|[one, other]| one[0].1.key == other[0].1.key)
        }
        "nonmonotonic-log" => !dumps.is_empty(),
        "duplicate-sequence" => batches.any(|batch| batch.producer.is_some()),
        "control-record-read" => batches.any(|batch| batch.control),
        "hanging-transaction" if batches.any(|batch| batch.transactional) => true,
        "nonmonotonic-share-poll" | "redelivery-after-acknowledgement" => {
            remarks.iter().any(|(_, remark)| matches!(remark, Remark::SharePoll(_)))
        }
        "commit-regression" => !observed.committed.is_empty(),
        "phantom-commit" => {
            !observed.committed.is_empty() && report.contract.config.auto_commit == Some(false)
        }
        "skipped-past-commit" | "redelivery-outside-window" => !observed.starts.is_empty(),
        "double-ownership" => observed.assignments.iter().any(|a| a.generation.is_some()),
        "zombie-commit" => observed.accepted.iter().any(|claim| claim.generation.is_some()),
        "unassigned-read" => {
            !observed.assignments.is_empty()
                || history.rows_of(|f| *f == perjury_history::F::Assign).next().is_some()
        }
        "misplaced-commit" => !observed.accepted.is_empty(),
        "lost-head" => {
            let listed = observed.ends.iter().any(|ends| ends.beginning.is_some());
            listed || (0..history.len()).any(|row| seeks(history, row))
        }
        "wrong-offset-for-time" => {
            (0..history.len()).any(|row| history.f(row).as_str() == "offsets-for-times")
        }
        "deleted-record-read" => !observed.deletions.is_empty(),
        "lost-last-value" => report.contract.config.compacted == Some(true),
        "zombie-write" => !observed.inits.is_empty(),
        "exactly-once-violation" => !observed.derived.is_empty(),
        "offset-regression" | "hanging-transaction" => !observed.ends.is_empty(),
        "precommitted-read" | "torn-transaction" => {
            let txns = report.counts.txns;
            txns.ok + txns.fail + txns.info > 0
        }
        _ => true,
    }
}
