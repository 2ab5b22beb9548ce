//! What each cause says of itself. Nothing has a default: a cause that is not listed here has no findings.

use crate::catalogue::brief::Cause;
use crate::names::{self, cause};
use Blame::{Client, Logs, Responses, Unconfirmed, Wire};
use perjury_report::party::Party::{self, Broker, Configuration, Protocol};

/// Whom a cause points to, and which second witness it takes to say so.
#[derive(Clone, Copy)]
pub(super) enum Blame {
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

#[derive(Clone, Copy)]
pub(super) struct Descriptor {
    pub(super) name: Cause,
    pub(super) blame: Blame,
    /// The anomalies that may give its finding the title, the most telling first. Worse ones may follow from them: a torn transaction
    /// also loses a record.
    pub(super) leading: &'static [&'static str],
}

/// No anomaly tells more of the cause than the worst one.
const WORST: &[&str] = &[];

/// A case that the proofs of several causes reach belongs to the first. No proof holds that rests on a word which the wire refutes.
pub(super) fn all() -> impl Iterator<Item = Descriptor> {
    super::wire::descriptors().chain(CAUSES)
}

const CAUSES: [Descriptor; 56] = [
    // Some cases of these look like those of later ones, but not the other way round.
    Descriptor {
        name: cause::OLD_PRODUCER_ACCEPTED,
        blame: Wire(Broker),
        leading: &[names::ZOMBIE_WRITE],
    },
    Descriptor {
        name: cause::LATE_END_OF_TRANSACTION,
        blame: Wire(Protocol),
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::TORN_TRANSACTION, names::G1A],
    },
    Descriptor {
        name: cause::LATE_OFFSETS_OVERWROTE,
        blame: Wire(Protocol),
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::PHANTOM_COMMIT],
    },
    Descriptor {
        name: cause::MARKER_MISSING,
        blame: Wire(Broker),
        leading: &[names::HANGING_TRANSACTION, names::TORN_TRANSACTION, names::G1A],
    },
    Descriptor { name: cause::ABORTED_RECORDS_SERVED, blame: Wire(Broker), leading: &[names::G1A] },
    Descriptor {
        name: cause::RETRY_REFUSED,
        blame: Responses("its response contradicts its own log"),
        leading: &[names::DUPLICATE],
    },
    Descriptor {
        name: cause::PRODUCER_EPOCH_RAISED,
        blame: Client("it logged a new producer epoch while the batch was unacknowledged"),
        leading: &[names::DUPLICATE],
    },
    Descriptor {
        name: cause::RETRY_APPENDED_AGAIN,
        blame: Wire(Broker),
        leading: &[names::DUPLICATE],
    },
    Descriptor {
        name: cause::DEPOSED_LEADER_ANSWERS,
        blame: Wire(Broker),
        leading: &[names::OFFSET_REGRESSION],
    },
    Descriptor {
        name: cause::OLDER_COMMIT_ANSWERED,
        blame: Wire(Broker),
        leading: &[names::COMMIT_REGRESSION],
    },
    Descriptor {
        name: cause::END_OF_LOG_COMMITTED,
        blame: Wire(Broker),
        leading: &[names::SKIPPED_PAST_COMMIT],
    },
    Descriptor {
        name: cause::REBALANCE_DID_NOT_WAIT,
        blame: Unconfirmed(Broker),
        leading: &[names::DOUBLE_OWNERSHIP, names::ZOMBIE_COMMIT],
    },
    // The rest are in alphabetical order.
    Descriptor {
        name: cause::ABORTED_POSITION_KEPT,
        blame: Wire(Broker),
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::PHANTOM_COMMIT],
    },
    Descriptor { name: cause::ACKNOWLEDGED_EARLY, blame: Logs(Broker), leading: WORST },
    Descriptor {
        name: cause::ACKNOWLEDGEMENT_DROPPED,
        blame: Client("it must report success or failure, whatever a broker answers"),
        leading: WORST,
    },
    Descriptor { name: cause::BATCH_WRITTEN_IN_PART, blame: Wire(Broker), leading: WORST },
    Descriptor {
        name: cause::BATCHES_REORDERED,
        blame: Wire(Broker),
        leading: &[names::INT_NONMONOTONIC_SEND, names::NONMONOTONIC_SEND],
    },
    Descriptor {
        name: cause::BEGINNING_DELETED,
        blame: Logs(Broker),
        leading: &[names::LOST_HEAD],
    },
    Descriptor {
        name: cause::BEGINNING_KEPT,
        blame: Wire(Broker),
        leading: &[names::DELETED_RECORD_READ],
    },
    Descriptor {
        name: cause::COMMIT_TAKEN_FOR_LAST,
        blame: Wire(Broker),
        leading: &[names::SKIPPED_PAST_COMMIT],
    },
    Descriptor {
        name: cause::COMMITS_LOST_WITH_COORDINATOR,
        blame: Wire(Broker),
        leading: &[names::COMMIT_REGRESSION],
    },
    Descriptor {
        name: cause::COMPACTION_KEPT_OLDER,
        blame: Wire(Broker),
        leading: &[names::LOST_LAST_VALUE],
    },
    Descriptor { name: cause::DIVERGENT_LOG_KEPT, blame: Logs(Broker), leading: WORST },
    Descriptor {
        name: cause::EXPIRED_BATCH_OVERWRITTEN,
        blame: Client("the broker that stored the record never led its partition"),
        leading: &[names::CORRUPT_RECORD],
    },
    Descriptor {
        name: cause::FETCH_BEGINS_TOO_LATE,
        blame: Wire(Broker),
        leading: &[names::POLL_SKIP, names::INT_POLL_SKIP],
    },
    Descriptor { name: cause::LARGEST_TIMESTAMP_MISPLACED, blame: Wire(Broker), leading: WORST },
    Descriptor { name: cause::LAST_REPLICA_LOST_TAIL, blame: Logs(Protocol), leading: WORST },
    Descriptor { name: cause::LATE_OFFSET_COMMIT, blame: Wire(Broker), leading: WORST },
    Descriptor { name: cause::LATE_WRITE_ACCEPTED, blame: Wire(Broker), leading: WORST },
    Descriptor { name: cause::LEADER_CUT_ITS_LOG, blame: Logs(Broker), leading: WORST },
    Descriptor {
        name: cause::MARKERS_DIFFER,
        blame: Wire(Broker),
        leading: &[names::EXACTLY_ONCE_VIOLATION, names::TORN_TRANSACTION, names::G1A],
    },
    Descriptor { name: cause::MISSING_BATCH_ACCEPTED, blame: Wire(Broker), leading: WORST },
    Descriptor {
        name: cause::NEW_COORDINATOR_BEHIND,
        blame: Wire(Broker),
        leading: &[names::COMMIT_REGRESSION],
    },
    Descriptor {
        name: cause::NEW_LEADER_BEHIND,
        blame: Wire(Broker),
        leading: &[names::OFFSET_REGRESSION],
    },
    Descriptor { name: cause::NEW_RECORDS_WITHHELD, blame: Wire(Broker), leading: WORST },
    Descriptor { name: cause::NOT_ON_DISK, blame: Logs(Broker), leading: WORST },
    Descriptor {
        name: cause::OLD_GENERATION_ACCEPTED,
        blame: Unconfirmed(Broker),
        leading: &[names::ZOMBIE_COMMIT],
    },
    Descriptor {
        name: cause::OPEN_TRANSACTION_SERVED,
        blame: Wire(Broker),
        leading: &[names::EARLY_READ, names::PRECOMMITTED_READ, names::G1A],
    },
    Descriptor {
        name: cause::PRODUCERS_FORGOTTEN,
        blame: Wire(Broker),
        leading: &[names::DUPLICATE],
    },
    Descriptor {
        name: cause::RECORD_CHANGED_BY_LEADER,
        blame: Wire(Broker),
        leading: &[names::CORRUPT_RECORD],
    },
    Descriptor { name: cause::REPLICA_MISSED_MARKER, blame: Wire(Broker), leading: &[names::G1A] },
    Descriptor {
        name: cause::REPLICA_MISSED_TOMBSTONE,
        blame: Wire(Broker),
        leading: &[names::LOST_LAST_VALUE],
    },
    Descriptor { name: cause::RETENTION, blame: Logs(Configuration), leading: &[names::LOST_HEAD] },
    Descriptor {
        name: cause::RETRY_WITHOUT_IDEMPOTENCE,
        blame: Wire(Configuration),
        leading: &[names::DUPLICATE],
    },
    Descriptor { name: cause::SERVED_UNCOMMITTED, blame: Logs(Broker), leading: WORST },
    Descriptor { name: cause::TAKEN_FOR_RETRY, blame: Wire(Broker), leading: WORST },
    Descriptor { name: cause::TIME_SEARCH_PASSES_OVER, blame: Wire(Broker), leading: WORST },
    Descriptor { name: cause::TOPIC_FORGOTTEN, blame: Logs(Broker), leading: WORST },
    Descriptor { name: cause::UNCLEAN_ELECTION, blame: Logs(Broker), leading: WORST },
    Descriptor {
        name: cause::WAITING_FETCH_SKIPS,
        blame: Wire(Broker),
        leading: &[names::POLL_SKIP, names::INT_POLL_SKIP],
    },
    // An invalid response may only be the sign of one of the causes above.
    of_response(cause::FETCHED_BATCH_DAMAGED),
    of_response(cause::FETCHED_BATCHES_DISORDERED),
    of_response(cause::OFFSETS_ACKNOWLEDGED_TWICE),
    of_response(cause::RESPONSE_MISMATCHES_REQUEST),
    of_response(cause::RESPONSE_UNDECODABLE),
    of_response(cause::SUCCESS_WITHOUT_OFFSET),
];

const fn of_response(name: Cause) -> Descriptor {
    Descriptor {
        name,
        blame: Responses("its response breaks the protocol"),
        leading: &[names::INVALID_RESPONSE],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::brief;
    use std::collections::BTreeSet;

    #[test]
    fn every_cause_in_a_cluster_has_a_descriptor() {
        let described = BTreeSet::from_iter(CAUSES.iter().map(|one| one.name));
        assert_eq!(described, brief::BRIEF.map(|(name, _)| name).into());
    }
}
