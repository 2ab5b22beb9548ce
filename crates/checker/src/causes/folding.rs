//! Which anomalies are consequences of one cause, and which of them names the promise that the cause broke.

use super::Proof;
use super::brief::Cause;
use crate::catalogue::{self, Clause};
use crate::cold::{Gather, Order};
use crate::names;
use crate::names::cause;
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
        None => &[names::TORN_TRANSACTION],
        Some(cause::MARKERS_DIFFER | cause::LATE_END_OF_TRANSACTION) => {
            &[names::TORN_TRANSACTION, names::G1A]
        }
        Some(cause::MARKER_MISSING) => {
            &[names::HANGING_TRANSACTION, names::TORN_TRANSACTION, names::G1A]
        }
        Some(cause::OLD_PRODUCER_ACCEPTED) => &[names::ZOMBIE_WRITE],
        Some(cause::OPEN_TRANSACTION_SERVED) => {
            &[names::EARLY_READ, names::PRECOMMITTED_READ, names::G1A]
        }
        Some(cause::ABORTED_RECORDS_SERVED | cause::REPLICA_MISSED_MARKER) => &[names::G1A],
        Some(cause::ABORTED_POSITION_KEPT | cause::LATE_OFFSETS_OVERWROTE) => {
            &[names::EXACTLY_ONCE_VIOLATION, names::PHANTOM_COMMIT]
        }
        Some(cause::COMPACTION_KEPT_OLDER | cause::REPLICA_MISSED_TOMBSTONE) => {
            &[names::LOST_LAST_VALUE]
        }
        Some(cause::BEGINNING_DELETED | cause::RETENTION) => &[names::LOST_HEAD],
        Some(cause::BEGINNING_KEPT) => &[names::DELETED_RECORD_READ],
        Some(cause::RECORD_CHANGED_BY_LEADER | cause::EXPIRED_BATCH_OVERWRITTEN) => {
            &[names::CORRUPT_RECORD]
        }
        Some(cause::BATCHES_REORDERED) => &[names::INT_NONMONOTONIC_SEND, names::NONMONOTONIC_SEND],
        Some(cause::NEW_LEADER_BEHIND | cause::DEPOSED_LEADER_ANSWERS) => {
            &[names::OFFSET_REGRESSION]
        }
        Some(cause::FETCH_BEGINS_TOO_LATE | cause::WAITING_FETCH_SKIPS) => {
            &[names::POLL_SKIP, names::INT_POLL_SKIP]
        }
        Some(cause::COMMIT_TAKEN_FOR_LAST | cause::END_OF_LOG_COMMITTED) => {
            &[names::SKIPPED_PAST_COMMIT]
        }
        Some(
            cause::OLDER_COMMIT_ANSWERED
            | cause::COMMITS_LOST_WITH_COORDINATOR
            | cause::NEW_COORDINATOR_BEHIND,
        ) => &[names::COMMIT_REGRESSION],
        Some(cause::REBALANCE_DID_NOT_WAIT) => &[names::DOUBLE_OWNERSHIP, names::ZOMBIE_COMMIT],
        Some(cause::OLD_GENERATION_ACCEPTED) => &[names::ZOMBIE_COMMIT],
        Some(
            cause::RETRY_APPENDED_AGAIN
            | cause::PRODUCERS_FORGOTTEN
            | cause::PRODUCER_EPOCH_RAISED
            | cause::RETRY_WITHOUT_IDEMPOTENCE,
        ) => &[names::DUPLICATE],
        Some(_) => &[],
    }
}

/// Whether a cause leads to this anomaly, even where their examples have no operation in common.
fn leads_to(cause: Cause, name: &str) -> bool {
    let is_missing =
        names::is_loss(name) || matches!(name, names::TRUNCATED_LOG | names::STALE_READ);
    match cause {
        // What compaction or a deletion removed is missing in every other sense, too.
        cause::COMPACTION_KEPT_OLDER | cause::BEGINNING_DELETED => is_missing,
        // The records of a transaction that ended wrongly are missing, or are read although it was aborted.
        cause::MARKERS_DIFFER | cause::LATE_END_OF_TRANSACTION | cause::MARKER_MISSING => {
            matches!(
                name,
                names::LOST_WRITE | names::LOST_TAIL | names::TORN_TRANSACTION | names::G1A
            )
        }
        // A group resumes where its coordinator says, and is reset if that is beyond the end of the log.
        cause::END_OF_LOG_COMMITTED
        | cause::COMMIT_TAKEN_FOR_LAST
        | cause::ABORTED_POSITION_KEPT => {
            matches!(
                name,
                names::SKIPPED_PAST_COMMIT
                    | names::PHANTOM_COMMIT
                    | names::REDELIVERY_OUTSIDE_WINDOW
            )
        }
        // The first fetch after an assignment skips like any other, and so do those of the final read.
        cause::FETCH_BEGINS_TOO_LATE | cause::WAITING_FETCH_SKIPS => {
            matches!(name, names::SKIPPED_PAST_COMMIT | names::LOST_TAIL)
        }
        cause::OLDER_COMMIT_ANSWERED
        | cause::COMMITS_LOST_WITH_COORDINATOR
        | cause::NEW_COORDINATOR_BEHIND => {
            matches!(name, names::REDELIVERY_OUTSIDE_WINDOW | names::COMMIT_REGRESSION)
        }
        // A log that lost its end is shorter than it was, and its offsets are given out again.
        cause::ACKNOWLEDGED_EARLY
        | cause::LEADER_CUT_ITS_LOG
        | cause::LAST_REPLICA_LOST_TAIL
        | cause::NOT_ON_DISK
        | cause::UNCLEAN_ELECTION => {
            matches!(
                name,
                names::LOST_WRITE
                    | names::LOST_TAIL
                    | names::TRUNCATED_LOG
                    | names::INCONSISTENT_OFFSETS
                    | names::OFFSET_REGRESSION
                    | names::STALE_READ
                    | names::REALTIME_ORDER
                    | names::NONMONOTONIC_SEND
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
                let ops: BTreeSet<&u64> = anomaly.examples.iter().flat_map(|e| &e.ops).gather();
                let shares = own().flat_map(|e| &e.ops).any(|op| ops.contains(op));
                is_symptom || shares || leads_to(cause, name)
            }
            None => {
                let place =
                    |e: &Example| Some((e.key.clone()?, if is_symptom { 0 } else { e.offset? }));
                let places: BTreeSet<_> = own().filter_map(place).gather();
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
        self.anomalies.order_by_key(|(name, anomaly)| {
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
