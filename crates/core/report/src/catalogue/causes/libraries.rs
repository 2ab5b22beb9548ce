//! The causes in client libraries, which the proxy proves.

use super::{Cause, Example, Remedy, Source};
use perjury_history::witness::Difference;

pub const CLIENT_RETURNED_ABORTED: &Cause = &Cause {
    name: "client-returned-aborted",
    brief: "the client returned aborted records to read_committed consumers",
    harm: "The application processes records of aborted transactions.",
    remedy: Remedy::Advice(
        "The consumer has to drop the records of every transaction that the Fetch response lists as aborted.",
    ),
    example: Example::Told(
        "Two transactions begin, and abort in the opposite order. A read_committed consumer returns the record of the \
        first.",
    ),
    source: Source::Library {
        difference: Difference::Aborted,
        evidence: "the Fetch response listed the transactions of these records as aborted",
        promise: "A read_committed consumer drops the records of the transactions that a Fetch response lists as aborted.",
    },
};

pub const CLIENT_RETURNED_MARKER: &Cause = &Cause {
    name: "client-returned-marker",
    brief: "the client returned transaction markers as records",
    harm: "The application receives records that nobody sent.",
    remedy: Remedy::Advice(
        "The consumer has to skip control batches, and move its position past them.",
    ),
    example: Example::Told(
        "A transaction writes offset 0, and its marker takes offset 1. A poll returns two records.",
    ),
    source: Source::Library {
        difference: Difference::Marker,
        evidence: "the Fetch response had control batches at those offsets",
        promise: "A consumer never returns control records to the application.",
    },
};

pub const CLIENT_FETCHED_UNCOMMITTED: &Cause = &Cause {
    name: "client-fetched-uncommitted",
    brief: "the client ignored isolation.level",
    harm: "The application processes records of open and aborted transactions.",
    remedy: Remedy::Advice("The consumer has to put its isolation level into every Fetch request."),
    example: Example::Told(
        "A consumer with isolation.level=read_committed sends Fetch requests for uncommitted records.",
    ),
    source: Source::Library {
        difference: Difference::Isolation,
        evidence: "its requests asked for uncommitted records",
        promise: "A consumer sends its isolation level with every request that depends on it.",
    },
};

pub const CLIENT_CHANGED_RECORDS: &Cause = &Cause {
    name: "client-changed-records",
    brief: "the client returned records that it had not fetched",
    harm: "The application receives contents or offsets that are not in the log.",
    remedy: Remedy::Advice(
        "Look at how the consumer decodes batches, above all compressed and compacted ones.",
    ),
    example: Example::Told(
        "Compaction has left offsets 3 and 7 of a batch. A poll returns them as 3 and 4.",
    ),
    source: Source::Library {
        difference: Difference::NotFetched,
        evidence: "no Fetch response had those records at those offsets",
        promise: "A consumer returns records exactly as the broker sent them.",
    },
};

pub const CLIENT_REUSED_SEQUENCE: &Cause = &Cause {
    name: "client-reused-sequence",
    brief: "the client gave different batches one sequence number",
    harm: "The broker mistakes new records for a retry, and acknowledges them without writing them.",
    remedy: Remedy::Advice(
        "The producer has to give each batch the next sequence number of its partition, also when sends overlap.",
    ),
    example: Example::Told(
        "Two sends overlap, and both batches have sequence number 12. Both are acknowledged, and one is in the log.",
    ),
    source: Source::Library {
        difference: Difference::SequenceReused,
        evidence: "its Produce requests had different records under one producer id, epoch and sequence number",
        promise: "An idempotent producer never gives a new batch the sequence number of a batch that may have been written.",
    },
};

pub const CLIENT_SENT_AGAIN: &Cause = &Cause {
    name: "client-sent-again",
    brief: "the client sent records again as new ones",
    harm: "An idempotent producer's records are in the log twice.",
    remedy: Remedy::Advice(
        "A retry has to keep the producer id, epoch and sequence number of its batch. The producer may start a new \
        epoch only after a broker has refused that batch or an earlier batch as out of order, and only with at most \
        five batches in flight.",
    ),
    example: Example::Told(
        "A response is lost, and the producer sends the same records under the next sequence number.",
    ),
    source: Source::Library {
        difference: Difference::SentAgain,
        evidence: "its Produce requests had one record under different producer ids, epochs or sequence numbers",
        promise: "An idempotent producer retries a batch with the same producer id, epoch and sequence number.",
    },
};

pub const CLIENT_NOT_IDEMPOTENT: &Cause = &Cause {
    name: "client-not-idempotent",
    brief: "the client ignored enable.idempotence",
    harm: "Retries are written twice although idempotence is on.",
    remedy: Remedy::Advice(
        "The producer has to get a producer id and put it into its batches, or refuse the setting.",
    ),
    example: Example::Told(
        "A producer with enable.idempotence=true sends batches without a producer id.",
    ),
    source: Source::Library {
        difference: Difference::Idempotence,
        evidence: "its batches had no producer id",
        promise: "A producer with enable.idempotence=true puts a producer id and a sequence number into every batch.",
    },
};

pub const CLIENT_MISREPORTED_SEND: &Cause = &Cause {
    name: "client-misreported-send",
    brief: "the client misreported the outcome of sends",
    harm: "The application believes that a record is written when it is not, or vice versa.",
    remedy: Remedy::Advice(
        "The producer has to report what the Produce response says of the record's own partition.",
    ),
    example: Example::Told(
        "A send to a partition that was added after the producer read its metadata succeeds, and writes nothing.",
    ),
    source: Source::Library {
        difference: Difference::Outcome,
        evidence: "no Produce response had the outcome that it reported",
        promise: "A producer reports for each record the outcome that the broker gave it.",
    },
};

pub const CLIENT_WEAKENED_ACKS: &Cause = &Cause {
    name: "client-weakened-acks",
    brief: "the client ignored acks",
    harm: "A failover loses records that the application believes to be replicated.",
    remedy: Remedy::Advice("The producer has to put its acks setting into every Produce request."),
    example: Example::Told("A producer with acks=all sends Produce requests with acks=1."),
    source: Source::Library {
        difference: Difference::Acks,
        evidence: "its Produce requests asked for fewer acknowledgements",
        promise: "A producer asks for the acknowledgements that the application has configured.",
    },
};

pub const CLIENT_REORDERED_SENDS: &Cause = &Cause {
    name: "client-reordered-sends",
    brief: "the client changed the order of sends",
    harm: "Records are stored in a different order from the order in which the application sent them.",
    remedy: Remedy::Advice(
        "The producer has to keep one queue for each partition, also across retries. Until it does, wait for each send \
        before the next.",
    ),
    example: Example::Told(
        "Five sends that overlap are written in another order, with idempotence and one request in flight.",
    ),
    source: Source::Library {
        difference: Difference::Reordered,
        evidence: "its Produce requests already had the records in that order",
        promise: "An idempotent producer writes the records of one partition in the order of their sends.",
    },
};

pub const CLIENT_MISHANDLED_TRANSACTION: &Cause = &Cause {
    name: "client-mishandled-transaction",
    brief: "the client mishandled transactions",
    harm: "A transaction takes effect although the application saw it fail, or vice versa.",
    remedy: Remedy::Advice(
        "The producer has to end a transaction as it was asked to, and report what the coordinator answered.",
    ),
    example: Example::Told(
        "A commit is reported as successful although no EndTxn request succeeded.",
    ),
    source: Source::Library {
        difference: Difference::Transaction,
        evidence: "its requests and their responses do not match the calls of those transactions",
        promise: "A transactional producer commits all records of a transaction or none, as the application asked.",
    },
};

pub const CLIENT_IGNORED_ERROR: &Cause = &Cause {
    name: "client-ignored-error",
    brief: "the client took an error for a missing committed offset",
    harm: "A consumer falls back on auto.offset.reset, and skips or repeats records.",
    remedy: Remedy::Advice(
        "The consumer has to retry an OffsetFetch request that gets an error, or report the error.",
    ),
    example: Example::Told(
        "After a group's coordinator has moved, the client says that the group has no offset.",
    ),
    source: Source::Library {
        difference: Difference::ErrorIgnored,
        evidence: "the OffsetFetch response had an error code",
        promise: "A consumer retries or reports a failed OffsetFetch, and does not take it for a missing commit.",
    },
};

pub const CLIENT_MISREPORTED_COMMIT: &Cause = &Cause {
    name: "client-misreported-commit",
    brief: "the client misreported offset commits",
    harm: "The application believes that an offset is committed when it is not.",
    remedy: Remedy::Advice(
        "The consumer has to send the offsets that it was given, and report the error of each partition.",
    ),
    example: Example::Told(
        "An OffsetCommit response has an error for one partition, and the call succeeds.",
    ),
    source: Source::Library {
        difference: Difference::Commit,
        evidence: "its commit requests and their responses do not match the calls",
        promise: "A consumer commits the offsets that it was given, and reports success only after the coordinator has confirmed them.",
    },
};

pub const CLIENT_MISREPORTED_OFFSET: &Cause = &Cause {
    name: "client-misreported-offset",
    brief: "the client returned offsets that no broker had given it",
    harm: "The application resumes or seeks at a wrong offset.",
    remedy: Remedy::Advice(
        "The client has to return the offset in the response, and report a failed query as an error.",
    ),
    example: Example::Told(
        "A query of a log start offset fails, and the client returns the high watermark in its place.",
    ),
    source: Source::Library {
        difference: Difference::Offset,
        evidence: "no response had the offset that it returned",
        promise: "A consumer returns the offsets that the brokers gave it.",
    },
};

pub const CLIENT_SKIPPED_RECORDS: &Cause = &Cause {
    name: "client-skipped-records",
    brief: "the client skipped records",
    harm: "The application never receives records that are in the log.",
    remedy: Remedy::Advice(
        "The consumer has to fetch from the offset after the last record that it has returned.",
    ),
    example: Example::Told(
        "A Fetch response ends inside a batch, and the next request asks for the offset after that batch.",
    ),
    source: Source::Library {
        difference: Difference::Skipped,
        evidence: "no Fetch response had left those records out",
        promise: "A consumer starts at its group's committed offset, or where it was told to, and returns every record from there on.",
    },
};

pub const CLIENT_WENT_BACK: &Cause = &Cause {
    name: "client-went-back",
    brief: "the client resumed at an offset that no broker had given it",
    harm: "The application receives records again without a seek or a rebalance.",
    remedy: Remedy::Advice(
        "The consumer has to drop the records of a batch that lie before its position.",
    ),
    example: Example::Told(
        "A consumer at offset 7 fetches a batch that begins at offset 5, and returns all of it.",
    ),
    source: Source::Library {
        difference: Difference::Repeated,
        evidence: "no response had told it to resume there",
        promise: "A consumer starts at its group's committed offset, or where it was told to, and never goes back by itself.",
    },
};

pub const CLIENT_WITHHELD_RECORDS: &Cause = &Cause {
    name: "client-withheld-records",
    brief: "the client withheld records that it had fetched",
    harm: "The application receives no records, although the broker sends them to its client.",
    remedy: Remedy::Advice(
        "The consumer has to return what it has fetched, also after a pause, an error or a rebalance.",
    ),
    example: Example::Told(
        "Fetch responses have records for a partition, and every poll returns none.",
    ),
    source: Source::Library {
        difference: Difference::Withheld,
        evidence: "the Fetch responses had the records",
        promise: "A consumer returns the records that it has fetched.",
    },
};
