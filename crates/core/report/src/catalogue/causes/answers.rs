//! The causes by which a broker answers wrongly from an intact log, or breaks the protocol.

use super::Blame::{Responses, Wire};
use super::{Accepted, Blame, Cause, Example, Prover, Remedy, Source};
use crate::catalogue::availability::STARVED_PARTITION;
use crate::catalogue::brokers::INVALID_RESPONSE;
use crate::catalogue::durability::{
    LOST_HEAD, LOST_LAST_VALUE, LOST_TAIL, LOST_WRITE, RESURRECTED_WRITE, TRUNCATED_LOG,
};
use crate::catalogue::groups::SKIPPED_PAST_COMMIT;
use crate::catalogue::log::{OFFSET_REGRESSION, STALE_READ, WRONG_OFFSET_FOR_TIME};
use crate::catalogue::order::{INT_POLL_SKIP, POLL_SKIP};
use crate::catalogue::published::{Published, Scope};
use crate::catalogue::transactions::{EXACTLY_ONCE_VIOLATION, TORN_TRANSACTION};
use crate::party::Party::Broker;

const BY_FETCHES: Accepted = (
    Prover::Fetch,
    &[
        EXACTLY_ONCE_VIOLATION,
        INT_POLL_SKIP,
        LOST_HEAD,
        LOST_LAST_VALUE,
        LOST_TAIL,
        LOST_WRITE,
        POLL_SKIP,
        RESURRECTED_WRITE,
        SKIPPED_PAST_COMMIT,
        STALE_READ,
        TORN_TRANSACTION,
        TRUNCATED_LOG,
    ],
);

const BROKEN_RESPONSE: Blame = Responses("its response breaks the protocol");

/// Sequences of raw requests show it too.
pub(in crate::catalogue) const MISPLACED_TIMESTAMP: Published = Published {
    cause: "largest-timestamp-misplaced",
    owner: "Apache Kafka's brokers",
    link: "https://issues.apache.org/jira/browse/KAFKA-16310",
    affected: Some("3.6.0"),
    client: None,
    is_fixed: true,
    scope: Scope::Brokers([3, 8, 0]),
    remedy: "Kafka 3.8.0 has the fix. Until then, pass the returned timestamp to offsetsForTimes to get the right offset.",
};

pub const DEPOSED_LEADER_ANSWERS: &Cause = &Cause {
    name: "deposed-leader-answers",
    brief: "a deposed leader kept answering",
    harm: "Clients receive an end offset that is lower than an earlier end offset.",
    remedy: Remedy::Advice(
        "The broker has to compare leader epochs (KIP-320), and stop answering once it has been replaced.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/stale-leader.jsonl.zst"),
    source: Source::Cluster {
        title: "A deposed leader keeps responding to requests",
        blame: Wire(Broker),
        leading: &[OFFSET_REGRESSION],
        accepts: &[
            (Prover::Leader, &[OFFSET_REGRESSION, STALE_READ]),
            (Prover::Lookup, &[WRONG_OFFSET_FOR_TIME]),
        ],
    },
};

pub const FETCH_BEGINS_TOO_LATE: &Cause = &Cause {
    name: "fetch-begins-too-late",
    brief: "fetches were answered from a later offset",
    harm: "Consumers skip records that are in the log.",
    remedy: Remedy::Advice(
        "A Fetch response has to begin with the batch that holds the requested offset. Look at the broker's offset \
        index.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/index-mixup.jsonl.zst"),
    source: Source::Cluster {
        title: "A Fetch response begins after the requested offset",
        blame: Wire(Broker),
        leading: &[POLL_SKIP, INT_POLL_SKIP],
        accepts: &[BY_FETCHES],
    },
};

pub const FETCHED_BATCH_DAMAGED: &Cause = &Cause {
    name: "fetched-batch-damaged",
    brief: "a Fetch response had a damaged batch",
    harm: "Consumers that verify checksums cannot read past the batch. Other consumers get wrong records.",
    remedy: Remedy::Advice(
        "The checksum of a batch covers everything from its attributes on. A broker that changes any of that has to \
        compute the checksum again.",
    ),
    example: Example::Told(
        "A broker sets the timestamp of a batch when it appends it, and serves the batch with the producer's \
        checksum.",
    ),
    source: Source::Cluster {
        title: "A Fetch response contains a damaged batch",
        blame: BROKEN_RESPONSE,
        leading: &[INVALID_RESPONSE],
        accepts: &[(Prover::Response, &[INVALID_RESPONSE])],
    },
};

pub const FETCHED_BATCHES_DISORDERED: &Cause = &Cause {
    name: "fetched-batches-disordered",
    brief: "a Fetch response had its batches out of order",
    harm: "Consumers skip records, receive them twice, or go back in the log.",
    remedy: Remedy::Advice(
        "The batches of a partition in one Fetch response have to ascend without overlap. Look at how concurrent \
        appends get their offsets and their place in the log.",
    ),
    example: Example::Told(
        "A Fetch response has the batches at offsets 1099, 1106 and 1097, in that order.",
    ),
    source: Source::Cluster {
        title: "A Fetch response contains batches out of order",
        blame: BROKEN_RESPONSE,
        leading: &[INVALID_RESPONSE],
        accepts: &[(Prover::Response, &[INVALID_RESPONSE])],
    },
};

pub const LARGEST_TIMESTAMP_MISPLACED: &Cause = &Cause {
    name: "largest-timestamp-misplaced",
    brief: "the largest timestamp came with the offset of a later record",
    harm: "A client that asks for the record with the largest timestamp is sent to another record.",
    remedy: Remedy::Published(MISPLACED_TIMESTAMP),
    example: Example::Recorded("cli/tests/recordings/largest-timestamp-misplaced.jsonl.gz"),
    source: Source::Cluster {
        title: "ListOffsets returns the wrong offset for the largest timestamp",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Lookup, &[WRONG_OFFSET_FOR_TIME])],
    },
};

pub const NEW_LEADER_BEHIND: &Cause = &Cause {
    name: "new-leader-behind",
    brief: "a new leader answered before it had caught up",
    harm: "After an election, the end offset of a partition seems to go back.",
    remedy: Remedy::Advice(
        "A new leader has to answer OFFSET_NOT_AVAILABLE until its high watermark has reached the start of its epoch \
        (KIP-207).",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/list-offsets-regression.jsonl.zst"),
    source: Source::Cluster {
        title: "A new leader responds before its high watermark has caught up",
        blame: Wire(Broker),
        leading: &[OFFSET_REGRESSION],
        accepts: &[
            (Prover::Leader, &[OFFSET_REGRESSION, STALE_READ]),
            (Prover::Lookup, &[WRONG_OFFSET_FOR_TIME]),
        ],
    },
};

pub const NEW_RECORDS_WITHHELD: &Cause = &Cause {
    name: "new-records-withheld",
    brief: "consumers were told that there was nothing new",
    harm: "Consumers wait for records that are already in the log.",
    remedy: Remedy::Advice(
        "The broker has to answer a Fetch request from the current end of the log, and wake waiting requests when the \
        end moves.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/empty-answer-kept.jsonl.zst"),
    source: Source::Cluster {
        title: "Fetch responses stay empty although the log has new records",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Starvation, &[STARVED_PARTITION])],
    },
};

pub const OFFSETS_ACKNOWLEDGED_TWICE: &Cause = &Cause {
    name: "offsets-acknowledged-twice",
    brief: "two batches were acknowledged at the same offset",
    harm: "One of the batches is lost, or its producer was told a wrong offset.",
    remedy: Remedy::Advice(
        "The base offset of a batch has to follow the last offset of the batch before it. Look at how the broker \
        counts records, and at its locks.",
    ),
    example: Example::Told(
        "Without any change of leader, a broker acknowledges one batch at offsets 87 to 88, and the next at offsets 88 \
        to 89.",
    ),
    source: Source::Cluster {
        title: "A broker acknowledges two batches at the same offset",
        blame: BROKEN_RESPONSE,
        leading: &[INVALID_RESPONSE],
        accepts: &[(Prover::Response, &[INVALID_RESPONSE])],
    },
};

pub const RESPONSE_MISMATCHES_REQUEST: &Cause = &Cause {
    name: "response-mismatches-request",
    brief: "a response did not answer its request",
    harm: "Clients wait until they time out, close their connections, or mistake a missing result for an empty result.",
    remedy: Remedy::Advice(
        "A response needs a result or an error for each partition of its request, and for no other. Responses follow \
        the order of their requests, and a Produce request with acks=0 receives no response.",
    ),
    example: Example::Told(
        "A broker that is not the coordinator answers OffsetFetch v1 without any partition, although that version has \
        no other place for an error.",
    ),
    source: Source::Cluster {
        title: "A response does not match its request",
        blame: BROKEN_RESPONSE,
        leading: &[INVALID_RESPONSE],
        accepts: &[(Prover::Response, &[INVALID_RESPONSE])],
    },
};

pub const RESPONSE_UNDECODABLE: &Cause = &Cause {
    name: "response-undecodable",
    brief: "a response could not be decoded",
    harm: "Clients close the connection or crash. The proxy closes the connection instead of passing the response on.",
    remedy: Remedy::Advice(
        "Encode each response in the version of its request, or do not offer that version in ApiVersions.",
    ),
    example: Example::Told("A broker puts a tagged field of Produce v10 into a response of v9."),
    source: Source::Cluster {
        title: "A broker sends a response that cannot be decoded",
        blame: BROKEN_RESPONSE,
        leading: &[INVALID_RESPONSE],
        accepts: &[(Prover::Response, &[INVALID_RESPONSE])],
    },
};

pub const SUCCESS_WITHOUT_OFFSET: &Cause = &Cause {
    name: "success-without-offset",
    brief: "a response reported success without an offset",
    harm: "A producer does not learn where its records are, or a consumer does not learn where a log begins or ends.",
    remedy: Remedy::Advice(
        "A Produce or ListOffsets response without an error has to carry the offset.",
    ),
    example: Example::Told("A Produce response has the error code NONE and the base offset -1."),
    source: Source::Cluster {
        title: "A Produce response reports success without an offset",
        blame: BROKEN_RESPONSE,
        leading: &[INVALID_RESPONSE],
        accepts: &[(Prover::Response, &[INVALID_RESPONSE])],
    },
};

pub const TIME_SEARCH_PASSES_OVER: &Cause = &Cause {
    name: "time-search-passes-over",
    brief: "the lookup by time skips records",
    harm: "A consumer that seeks to a time misses records.",
    remedy: Remedy::Advice(
        "ListOffsets has to return the first record whose timestamp is at least the requested one. Look at the \
        broker's time index.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/late-offset-for-time.jsonl.zst"),
    source: Source::Cluster {
        title: "ListOffsets by timestamp skips records",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Lookup, &[WRONG_OFFSET_FOR_TIME])],
    },
};

pub const WAITING_FETCH_SKIPS: &Cause = &Cause {
    name: "waiting-fetch-skips",
    brief: "waiting consumers received only the newest records",
    harm: "Consumers that are waiting for records skip some of those that arrive.",
    remedy: Remedy::Advice(
        "The broker has to answer a waiting Fetch request from the offset that it asked for.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/skip-on-wakeup.jsonl.zst"),
    source: Source::Cluster {
        title: "A waiting Fetch receives only the newest records",
        blame: Wire(Broker),
        leading: &[POLL_SKIP, INT_POLL_SKIP],
        accepts: &[BY_FETCHES],
    },
};
