//! The causes in consumer groups and share groups.

use super::Blame::{Client, Unconfirmed, Wire};
use super::{Accepted, Cause, Example, Prover, Remedy, Source};
use crate::catalogue::groups::{
    COMMIT_REGRESSION, DOUBLE_OWNERSHIP, PHANTOM_COMMIT, REDELIVERY_OUTSIDE_WINDOW,
    SKIPPED_PAST_COMMIT, ZOMBIE_COMMIT,
};
use crate::catalogue::published::{JAVA, Published, Scope};
use crate::catalogue::share::LOST_ACKNOWLEDGEMENT;
use crate::party::Party::Broker;

const OF_MOVED_OFFSETS: &[Accepted] = &[
    (Prover::CommitBehind, &[COMMIT_REGRESSION]),
    (Prover::Restart, &[REDELIVERY_OUTSIDE_WINDOW]),
    (Prover::CommitAhead, &[PHANTOM_COMMIT, SKIPPED_PAST_COMMIT]),
];

pub const ACKNOWLEDGEMENT_DROPPED: &Cause = &Cause {
    name: "acknowledgement-dropped",
    brief: "dropped by the client",
    harm: "A share consumer believes that it has settled records, and they are delivered again.",
    remedy: Remedy::Published(Published {
        cause: "acknowledgement-dropped",
        owner: "Apache Kafka's Java share consumer",
        link: "https://issues.apache.org/jira/browse/KAFKA-20330",
        affected: Some("4.2.0"),
        client: Some("java"),
        is_fixed: true,
        scope: Scope::Client(JAVA, [4, 4, 0]),
        remedy: "The Java client 4.4.0 has the fix. Until then, treat a partition that is missing from the result of commitSync as failed.",
    }),
    example: Example::Recorded("cli/tests/recordings/acknowledgement-dropped.jsonl.gz"),
    source: Source::Cluster {
        title: "A share consumer drops an acknowledgement",
        blame: Client("it must report success or failure, whatever a broker answers"),
        leading: &[],
        accepts: &[(Prover::Acknowledgement, &[LOST_ACKNOWLEDGEMENT])],
    },
};

pub const COMMIT_TAKEN_FOR_LAST: &Cause = &Cause {
    name: "commit-taken-for-last",
    brief: "groups resume one record too late",
    harm: "A group skips one record of each partition whenever it resumes.",
    remedy: Remedy::Advice(
        "A committed offset is the offset of the next record to read. The coordinator has to return it unchanged.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/skip-after-rebalance.jsonl.zst"),
    source: Source::Cluster {
        title: "A group resumes one record after its committed offset",
        blame: Wire(Broker),
        leading: &[SKIPPED_PAST_COMMIT],
        accepts: OF_MOVED_OFFSETS,
    },
};

pub const COMMITS_LOST_WITH_COORDINATOR: &Cause = &Cause {
    name: "commits-lost-with-coordinator",
    brief: "a new coordinator did not know what was committed",
    harm: "After a failover of its coordinator, a group processes records again, or falls back on auto.offset.reset.",
    remedy: Remedy::Advice(
        "A coordinator has to replicate a commit before it acknowledges it, and load all commits before it answers.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/commit-lost.jsonl.zst"),
    source: Source::Cluster {
        title: "A new group coordinator loses committed offsets",
        blame: Wire(Broker),
        leading: &[COMMIT_REGRESSION],
        accepts: OF_MOVED_OFFSETS,
    },
};

pub const END_OF_LOG_COMMITTED: &Cause = &Cause {
    name: "end-of-log-committed",
    brief: "the log end was stored instead of the committed offset",
    harm: "When a group resumes, it skips the records between its commit and the end of the log.",
    remedy: Remedy::Advice("The coordinator has to store the offset that the member sent."),
    example: Example::Recorded("operate/campaign/tests/recorded/commit-ahead.jsonl.zst"),
    source: Source::Cluster {
        title: "OffsetCommit stores the log end offset instead of the requested offset",
        blame: Wire(Broker),
        leading: &[SKIPPED_PAST_COMMIT],
        accepts: &[(Prover::CommitAhead, &[PHANTOM_COMMIT, SKIPPED_PAST_COMMIT])],
    },
};

pub const NEW_COORDINATOR_BEHIND: &Cause = &Cause {
    name: "new-coordinator-behind",
    brief: "a new coordinator answered before it had caught up",
    harm: "Nothing is lost, but a consumer that starts just after a failover of its coordinator processes records \
        again.",
    remedy: Remedy::Advice(
        "Make it harmless to process a record twice. Or let consumers ask for stable offsets, even without \
        transactions (with librdkafka, set isolation.level=read_committed).",
    ),
    example: Example::Recorded("cli/tests/recordings/coordinator-behind.jsonl.gz"),
    source: Source::Cluster {
        title: "A new group coordinator returns an outdated committed offset",
        blame: Wire(Broker),
        leading: &[COMMIT_REGRESSION],
        accepts: OF_MOVED_OFFSETS,
    },
};

pub const OLD_GENERATION_ACCEPTED: &Cause = &Cause {
    name: "old-generation-accepted",
    brief: "the coordinator accepts members of earlier generations",
    harm: "A member that has lost a partition overwrites the offset of its new owner.",
    remedy: Remedy::Advice(
        "The coordinator has to refuse a commit from an earlier generation with ILLEGAL_GENERATION.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/zombie-commit.jsonl.zst"),
    source: Source::Cluster {
        title: "The group coordinator accepts commits from an earlier generation",
        blame: Unconfirmed(Broker),
        leading: &[ZOMBIE_COMMIT],
        accepts: &[(Prover::Rebalance, &[DOUBLE_OWNERSHIP, ZOMBIE_COMMIT])],
    },
};

pub const OLDER_COMMIT_ANSWERED: &Cause = &Cause {
    name: "older-commit-answered",
    brief: "the coordinator returned an older commit",
    harm: "A group resumes before its last commit, and processes records again.",
    remedy: Remedy::Advice("The coordinator has to return the last offset that it acknowledged."),
    example: Example::Recorded("operate/campaign/tests/recorded/commit-regression.jsonl.zst"),
    source: Source::Cluster {
        title: "OffsetFetch returns an older commit",
        blame: Wire(Broker),
        leading: &[COMMIT_REGRESSION],
        accepts: OF_MOVED_OFFSETS,
    },
};

pub const REBALANCE_DID_NOT_WAIT: &Cause = &Cause {
    name: "rebalance-did-not-wait",
    brief: "a rebalance did not wait for the previous members",
    harm: "Two members of a group process one partition at the same time.",
    remedy: Remedy::Advice(
        "The coordinator has to wait until every member has rejoined or timed out.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/double-assignment.jsonl.zst"),
    source: Source::Cluster {
        title: "A rebalance does not wait for members that still own partitions",
        blame: Unconfirmed(Broker),
        leading: &[DOUBLE_OWNERSHIP, ZOMBIE_COMMIT],
        accepts: &[(Prover::Rebalance, &[DOUBLE_OWNERSHIP, ZOMBIE_COMMIT])],
    },
};
