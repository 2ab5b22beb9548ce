//! The causes that a check can prove. Each is one constant, with its texts, its party and the cases that its provers accept.
//!
//! A report names a cause only by its name, so whatever prints a report looks it up here. This crate may not depend on a checker, so a
//! constant names its provers, and the checker has the code of each.
//!
//! To add a cause, write its constant, rank it in [`ALL`], and return it from a prover.

#![expect(missing_docs, reason = "the constant of a cause consists of its descriptions")]

mod answers;
mod applications;
mod groups;
mod libraries;
mod logs;
mod transactions;
mod writes;

pub use answers::*;
pub use applications::*;
pub use groups::*;
pub use libraries::*;
pub use logs::*;
pub use transactions::*;
pub use writes::*;

use super::Entry;
use super::published::Published;
use crate::party::Party;
use perjury_history::witness::Difference;

/// The mechanism behind a finding.
#[derive(Debug)]
pub struct Cause {
    /// Its name in reports and in lists of known findings.
    pub name: &'static str,
    /// What a headline says of it, as the end of "33 acknowledged records lost: …".
    pub brief: &'static str,
    /// What it does to applications.
    pub harm: &'static str,
    /// What helps.
    pub remedy: Remedy,
    /// The example on its page of the manual.
    pub example: Example,
    /// Where it lies, and how it is proved there.
    pub source: Source,
}

/// What helps against a cause.
#[derive(Debug)]
pub enum Remedy {
    /// What to change.
    Advice(&'static str),
    /// Others have published it as a bug.
    Published(Published),
}

/// A case of a cause.
#[derive(Debug)]
pub enum Example {
    /// In words.
    Told(&'static str),
    /// A stored history that proves it, below `crates/`.
    Recorded(&'static str),
}

/// Where a cause lies.
#[derive(Debug)]
pub enum Source {
    /// In the work of brokers and clients together, as the history and the brokers' logs show it.
    Cluster {
        /// The title of a ticket. It states the defect, and the ticket's first sentence states the damage.
        title: &'static str,
        /// Whom it points to.
        blame: Blame,
        /// The anomalies that may give its finding the title, the most telling first. Worse ones may follow from them: a torn
        /// transaction also loses a record. Without any, the worst one does.
        leading: &'static [Entry],
        /// The cases that can prove it, or can join its finding.
        accepts: &'static [Accepted],
    },
    /// In a client library, whose word differs from its traffic.
    Library {
        /// What proves it.
        difference: Difference,
        /// What the proxy saw.
        evidence: &'static str,
        /// The promise of the library that it breaks, as a sentence.
        promise: &'static str,
    },
    /// In an application.
    Application,
}

/// Whom a cause points to, and which second witness it takes to say so.
#[derive(Debug, Clone, Copy)]
pub enum Blame {
    /// Its proof rests on what clients reported, so the proxy must have seen the same.
    Wire(Party),
    /// The brokers' own logs show the damage.
    Logs(Party),
    /// The brokers' responses are this evidence against them, whatever the clients reported.
    Responses(&'static str),
    /// Its proof has this evidence against the client.
    Client(&'static str),
    /// It rests on what clients reported of their rebalances, which is not compared with the wire.
    Unconfirmed(Party),
}

/// A prover, and the anomalies whose cases it examines for a cause.
pub type Accepted = (Prover, &'static [Entry]);

/// One way to examine a case. It tells similar causes apart, so several may share it. A case is shown to them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Prover {
    /// A leader logged that it deleted its log of the topic.
    DiscardedTopic,
    /// A replica was away while compaction removed a marker.
    MissedMarker,
    /// Which value of a key the replicas kept.
    Compaction,
    /// What became of a record in the versions of its log.
    Failover,
    /// Which leader can have given an answer.
    Leader,
    /// How a transaction ended in each log, and by which request.
    Markers,
    /// What is missing among the records of one send.
    Batch,
    /// A delayed TxnOffsetCommit arrived during the next transaction.
    OffsetsOverwritten,
    /// Why a group's offset is below its last commit.
    CommitBehind,
    /// Why a group's offset is beyond its commit.
    CommitAhead,
    /// Only an aborted transaction asked for a group's offset.
    OffsetsKept,
    /// An answer was about a record that its log lost later.
    AnswerBeforeLoss,
    /// Which record a lookup by time found instead.
    Lookup,
    /// A share consumer reported no outcome.
    Acknowledgement,
    /// The order of one producer's batches in the log.
    BatchOrder,
    /// Links a case to a loss in a coordinator's log, which another case has to prove.
    CoordinatorLog,
    /// Who can have changed a record.
    Corruption,
    /// How far a leader moved the start of its log.
    Deletion,
    /// A replaced producer still wrote.
    Fencing,
    /// Links a case to the fetches that skipped records. Only all skips together prove their cause.
    Fetch,
    /// Which request left a transaction open.
    Hanging,
    /// What a replaced member knew.
    Rebalance,
    /// A response breaks the protocol.
    Response,
    /// Links a consumer's start to an older commit, whose cause another case has to prove.
    Restart,
    /// Which requests wrote the copies of a record.
    Retry,
    /// Links a case to a loss in its own log, which another case has to prove.
    Rollback,
    /// A leader had records that it did not return.
    Starvation,
}

/// Every cause. A case that the proofs of several reach belongs to the first.
pub static ALL: [&Cause; 99] = [
    // No proof holds that rests on a word which the wire refutes.
    CLIENT_RETURNED_ABORTED,
    CLIENT_RETURNED_MARKER,
    CLIENT_FETCHED_UNCOMMITTED,
    CLIENT_CHANGED_RECORDS,
    CLIENT_REUSED_SEQUENCE,
    CLIENT_SENT_AGAIN,
    CLIENT_NOT_IDEMPOTENT,
    CLIENT_MISREPORTED_SEND,
    CLIENT_WEAKENED_ACKS,
    CLIENT_REORDERED_SENDS,
    CLIENT_MISHANDLED_TRANSACTION,
    CLIENT_IGNORED_ERROR,
    CLIENT_MISREPORTED_COMMIT,
    CLIENT_MISREPORTED_OFFSET,
    CLIENT_SKIPPED_RECORDS,
    CLIENT_WENT_BACK,
    CLIENT_WITHHELD_RECORDS,
    // Some cases of these look like those of later ones, but not the other way round.
    OLD_PRODUCER_ACCEPTED,
    LATE_END_OF_TRANSACTION,
    LATE_OFFSETS_OVERWROTE,
    MARKER_MISSING,
    ABORTED_RECORDS_SERVED,
    RETRY_REFUSED,
    PRODUCER_EPOCH_RAISED,
    RETRY_APPENDED_AGAIN,
    DEPOSED_LEADER_ANSWERS,
    OLDER_COMMIT_ANSWERED,
    END_OF_LOG_COMMITTED,
    REBALANCE_DID_NOT_WAIT,
    // These are in alphabetical order.
    ABORTED_POSITION_KEPT,
    ACKNOWLEDGED_EARLY,
    ACKNOWLEDGEMENT_DROPPED,
    BATCH_WRITTEN_IN_PART,
    BATCHES_REORDERED,
    BEGINNING_DELETED,
    BEGINNING_KEPT,
    COMMIT_TAKEN_FOR_LAST,
    COMMITS_LOST_WITH_COORDINATOR,
    COMPACTION_KEPT_OLDER,
    DIVERGENT_LOG_KEPT,
    EXPIRED_BATCH_OVERWRITTEN,
    FETCH_BEGINS_TOO_LATE,
    LARGEST_TIMESTAMP_MISPLACED,
    LAST_REPLICA_LOST_TAIL,
    LATE_OFFSET_COMMIT,
    LATE_WRITE_ACCEPTED,
    LEADER_CUT_ITS_LOG,
    MARKERS_DIFFER,
    MISSING_BATCH_ACCEPTED,
    NEW_COORDINATOR_BEHIND,
    NEW_LEADER_BEHIND,
    NEW_RECORDS_WITHHELD,
    NOT_ON_DISK,
    OLD_GENERATION_ACCEPTED,
    OPEN_TRANSACTION_SERVED,
    PRODUCERS_FORGOTTEN,
    RECORD_CHANGED_BY_LEADER,
    REPLICA_MISSED_MARKER,
    REPLICA_MISSED_TOMBSTONE,
    RETENTION,
    RETRY_WITHOUT_IDEMPOTENCE,
    SERVED_UNCOMMITTED,
    TAKEN_FOR_RETRY,
    TIME_SEARCH_PASSES_OVER,
    TOPIC_FORGOTTEN,
    UNCLEAN_ELECTION,
    WAITING_FETCH_SKIPS,
    // An invalid response may only be the sign of one of the causes above.
    FETCHED_BATCH_DAMAGED,
    FETCHED_BATCHES_DISORDERED,
    OFFSETS_ACKNOWLEDGED_TWICE,
    RESPONSE_MISMATCHES_REQUEST,
    RESPONSE_UNDECODABLE,
    SUCCESS_WITHOUT_OFFSET,
    // A trial of an application has only one cause.
    ABORT_WITHOUT_REWIND,
    COMMIT_BEFORE_FLUSH,
    COMMIT_BEFORE_OUTPUT,
    COMMIT_BEFORE_WORK,
    COMMIT_BEYOND_END,
    COMMIT_ON_SHUTDOWN,
    EFFECT_NOT_IDEMPOTENT,
    ENDS_AT_EVERY_START,
    FAILED_CALL_IGNORED,
    FAILED_WRITE_IGNORED,
    FORGOTTEN_BEFORE_ACKNOWLEDGED,
    IDLE_AFTER_RESTART,
    IDLE_UNTIL_RESTART,
    JOIN_STATE_LOST,
    LAST_OFFSET_COMMITTED,
    NO_TRANSACTION,
    OFFSETS_OUTSIDE_TRANSACTION,
    OUTPUT_NOT_ACKNOWLEDGED,
    OUTPUT_OUTSIDE_TRANSACTION,
    POSITION_OUTSIDE_TRANSACTION,
    PRODUCER_NOT_IDEMPOTENT,
    READ_AGAIN_AND_SKIPPED,
    READS_ABORTED_INPUT,
    RESUMED_BEYOND_COMMIT,
    UNORDERED_WORK,
    WORK_BEFORE_COMMIT,
];

/// The cause of this name.
#[must_use]
pub fn named(name: &str) -> Option<&'static Cause> {
    ALL.iter().copied().find(|cause| cause.name == name)
}

/// The provers that examine the cases of an anomaly, in their order.
#[must_use]
pub fn provers(anomaly: &str) -> Vec<Prover> {
    let mut all = Vec::from_iter(ALL.iter().flat_map(|cause| cause.provers(anomaly)));
    all.sort_unstable();
    all.dedup();
    all
}

impl Cause {
    /// The provers that examine the cases of an anomaly for it.
    pub fn provers(&self, anomaly: &str) -> impl Iterator<Item = Prover> {
        let all = if let Source::Cluster { accepts, .. } = self.source { accepts } else { &[] };
        all.iter()
            .filter(move |(_, anomalies)| anomalies.iter().any(|entry| entry.name == anomaly))
            .map(|(prover, _)| *prover)
    }

    /// Whom it points to, unless it lies in an application.
    #[must_use]
    pub fn blame(&self) -> Option<Blame> {
        match self.source {
            Source::Cluster { blame, .. } => Some(blame),
            Source::Library { evidence, .. } => Some(Blame::Client(evidence)),
            Source::Application => None,
        }
    }

    /// The difference between a library's word and its traffic that proves it.
    #[must_use]
    pub fn difference(&self) -> Option<Difference> {
        if let Source::Library { difference, .. } = self.source { Some(difference) } else { None }
    }

    /// The published bug that has it.
    #[must_use]
    pub fn published(&self) -> Option<Published> {
        if let Remedy::Published(bug) = self.remedy { Some(bug) } else { None }
    }
}

impl PartialEq for Cause {
    fn eq(&self, other: &Cause) -> bool {
        self.name == other.name
    }
}

impl Eq for Cause {}

impl std::fmt::Display for Remedy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Remedy::Advice(text) => f.write_str(text),
            Remedy::Published(bug) => write!(f, "{bug}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_constant_is_ranked_under_a_name_of_its_own() {
        let sources = [
            include_str!("answers.rs"),
            include_str!("applications.rs"),
            include_str!("groups.rs"),
            include_str!("libraries.rs"),
            include_str!("logs.rs"),
            include_str!("transactions.rs"),
            include_str!("writes.rs"),
        ];
        let written: usize = sources.iter().map(|text| text.matches("= &Cause {").count()).sum();
        assert_eq!(BTreeSet::from_iter(ALL.map(|cause| cause.name)).len(), written);
    }

    #[test]
    fn a_cause_accepts_the_anomalies_that_lead_it_and_names_its_published_bug() {
        for cause in ALL {
            assert!(cause.published().is_none_or(|bug| bug.cause == cause.name), "{}", cause.name);
            let Source::Cluster { leading, accepts, .. } = cause.source else { continue };
            let is_accepted = |entry: &Entry| cause.provers(entry.name).next().is_some();
            assert!(
                !accepts.is_empty() && leading.first().is_none_or(is_accepted),
                "{}",
                cause.name
            );
        }
    }
}
