//! Which anomalies are consequences of one cause, and which of them names the promise that the cause broke.

use super::Proof;
use super::brief::Cause;
use crate::catalogue::{self, Clause};
use crate::report::{Anomaly, Example, Judgement};
use std::collections::BTreeSet;

/// Clauses that break as a consequence of something else, and do not identify a cause by themselves.
const SYMPTOMS: [Clause; 8] = [
    Clause::PositionBetweenPolls,
    Clause::NoSkipBetweenPolls,
    Clause::PositionWithinPoll,
    Clause::NoCircularReads,
    Clause::WriteIsolation,
    Clause::Serializability,
    Clause::Linearizability,
    Clause::EventuallyRead,
];

/// The anomalies whose promise a cause breaks itself, the most telling first. Worse ones may follow from them: a torn transaction
/// also loses a record. Otherwise the worst anomaly leads.
fn broken_by(cause: Option<Cause>) -> &'static [&'static str] {
    match cause {
        None => &["torn-transaction"],
        Some("markers-differ" | "late-end-of-transaction") => &["torn-transaction", "G1a"],
        Some("marker-missing") => &["hanging-transaction", "torn-transaction", "G1a"],
        Some("old-producer-accepted") => &["zombie-write"],
        Some("open-transaction-served") => &["early-read", "precommitted-read", "G1a"],
        Some("aborted-records-served") => &["G1a"],
        Some("aborted-position-kept") => &["exactly-once-violation", "phantom-commit"],
        Some("compaction-kept-older") => &["lost-last-value"],
        Some("beginning-deleted" | "retention") => &["lost-head"],
        Some("beginning-kept") => &["deleted-record-read"],
        Some("record-changed-by-leader") => &["corrupt-record"],
        Some("batches-reordered") => &["int-nonmonotonic-send", "nonmonotonic-send"],
        Some("new-leader-behind" | "deposed-leader-answers") => &["offset-regression"],
        Some("fetch-begins-too-late" | "waiting-fetch-skips") => &["poll-skip", "int-poll-skip"],
        Some("commit-taken-for-last" | "end-of-log-committed") => &["skipped-past-commit"],
        Some("older-commit-answered" | "commits-lost-with-coordinator") => &["commit-regression"],
        Some("rebalance-did-not-wait") => &["double-ownership", "zombie-commit"],
        Some("old-generation-accepted") => &["zombie-commit"],
        Some(
            "retry-appended-again"
            | "producers-forgotten"
            | "producer-epoch-raised"
            | "retry-without-idempotence",
        ) => &["duplicate"],
        Some(_) => &[],
    }
}

/// Whether a cause leads to this anomaly, even where their examples have no operation in common.
fn leads_to(cause: Cause, name: &str) -> bool {
    let is_missing = name.starts_with("lost-") || matches!(name, "truncated-log" | "stale-read");
    match cause {
        // What compaction or a deletion removed is missing in every other sense, too.
        "compaction-kept-older" | "beginning-deleted" => is_missing,
        // The records of a transaction that ended wrongly are missing, or are read although it was aborted.
        "markers-differ" | "late-end-of-transaction" | "marker-missing" => {
            matches!(name, "lost-write" | "lost-tail" | "torn-transaction" | "G1a")
        }
        // A group resumes where its coordinator says, and is reset if that is beyond the end of the log.
        "end-of-log-committed" | "commit-taken-for-last" | "aborted-position-kept" => {
            matches!(name, "skipped-past-commit" | "phantom-commit" | "redelivery-outside-window")
        }
        // The first fetch after an assignment skips like any other.
        "fetch-begins-too-late" | "waiting-fetch-skips" => name == "skipped-past-commit",
        "older-commit-answered" | "commits-lost-with-coordinator" => {
            matches!(name, "redelivery-outside-window" | "commit-regression")
        }
        // A log that lost its end is shorter than it was, and its offsets are given out again.
        "acknowledged-early" | "leader-cut-its-log" | "not-on-disk" | "unclean-election" => {
            matches!(
                name,
                "lost-write"
                    | "lost-tail"
                    | "truncated-log"
                    | "inconsistent-offsets"
                    | "offset-regression"
                    | "stale-read"
                    | "realtime-order"
                    | "nonmonotonic-send"
            )
        }
        _ => false,
    }
}

/// An anomaly with its name.
pub(super) type Named<'r> = (&'r str, &'r Anomaly);

/// One cause and the anomalies that it explains.
pub(super) struct Group<'r> {
    /// The cause, if it is proved.
    pub(super) cause: Option<Cause>,
    /// Its proofs by anomaly, the clearest first.
    pub(super) proofs: Vec<(&'r str, Vec<Proof>)>,
    pub(super) anomalies: Vec<Named<'r>>,
}

impl<'r> Group<'r> {
    /// Whether the cause broke a promise.
    pub(super) fn is_violation(&self) -> bool {
        self.anomalies.iter().any(|(_, anomaly)| anomaly.judgement == Judgement::Violation)
    }

    /// Whether a violation without its own proof follows from this cause: it involves the same operations, or is a symptom that
    /// does not identify a cause. Without a proved cause it must be about the same record, or a symptom in the same
    /// topic-partition. What a cluster may do explains no violation.
    pub(super) fn explains(&self, (name, anomaly): Named<'_>) -> bool {
        let is_symptom = catalogue::entry(name).is_some_and(|e| SYMPTOMS.contains(&e.clause));
        let own = || self.anomalies.iter().flat_map(|(_, own)| own.listed_examples());
        let is_related = match self.cause {
            Some(cause) => {
                let ops: BTreeSet<&u64> = anomaly.examples.iter().flat_map(|e| &e.ops).collect();
                let shares = own().flat_map(|e| &e.ops).any(|op| ops.contains(op));
                is_symptom || shares || leads_to(cause, name)
            }
            None => {
                let place =
                    |e: &Example| Some((e.key.clone()?, if is_symptom { 0 } else { e.offset? }));
                let places: BTreeSet<_> = own().filter_map(place).collect();
                anomaly.listed_examples().iter().filter_map(place).any(|at| places.contains(&at))
            }
        };
        self.is_violation() && is_related
    }

    /// The worst judgement and severity among its anomalies.
    pub(super) fn rank(&self) -> Option<(Judgement, usize)> {
        self.anomalies.iter().map(|(name, a)| (a.judgement, catalogue::severity(name))).min()
    }

    /// Puts the anomaly first whose promise the cause broke, and its consequences after it, the worst first.
    pub(super) fn sort(&mut self) {
        let broken = broken_by(self.cause);
        self.anomalies.sort_by_key(|(name, anomaly)| {
            let own = broken.iter().position(|one| one == name).unwrap_or(broken.len());
            (anomaly.judgement, own, catalogue::severity(name))
        });
    }

    /// The proofs of the first anomaly that has some, with that anomaly.
    pub(super) fn proved(&self) -> Option<(Named<'r>, &[Proof])> {
        self.anomalies.iter().find_map(|named| {
            let (_, proofs) = self.proofs.iter().find(|(name, _)| *name == named.0)?;
            Some((*named, proofs.as_slice()))
        })
    }
}
