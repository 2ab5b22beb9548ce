//! The causes by which a batch is written otherwise than it was sent.

use super::Blame::{Client, Responses, Wire};
use super::{Cause, Example, Prover, Remedy, Source};
use crate::catalogue::durability::LOST_WRITE;
use crate::catalogue::log::{CORRUPT_RECORD, DUPLICATE};
use crate::catalogue::order::{INT_NONMONOTONIC_SEND, NONMONOTONIC_SEND};
use crate::catalogue::published::{JAVA, LIBRDKAFKA, Published, Scope, UNFIXED};
use crate::party::Party::{Broker, Configuration};

pub const BATCH_WRITTEN_IN_PART: &Cause = &Cause {
    name: "batch-written-in-part",
    brief: "batches were only partly written",
    harm: "Some records of an acknowledged batch are never in the log.",
    remedy: Remedy::Advice("The broker has to append a batch whole, or refuse it."),
    example: Example::Recorded("operate/campaign/tests/recorded/batch-cut.jsonl.zst"),
    source: Source::Cluster {
        title: "A broker acknowledges a batch that it wrote only in part",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Batch, &[LOST_WRITE])],
    },
};

pub const BATCHES_REORDERED: &Cause = &Cause {
    name: "batches-reordered",
    brief: "batches of one producer overtook each other",
    harm: "The log has one producer's records in another order than it sent them.",
    remedy: Remedy::Advice(
        "The broker has to handle the requests of a connection in order, and refuse a batch whose sequence number is \
        not the next.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/requests-overtake.jsonl.zst"),
    source: Source::Cluster {
        title: "A broker appends the batches of one producer out of order",
        blame: Wire(Broker),
        leading: &[INT_NONMONOTONIC_SEND, NONMONOTONIC_SEND],
        accepts: &[(Prover::BatchOrder, &[INT_NONMONOTONIC_SEND, NONMONOTONIC_SEND])],
    },
};

pub const EXPIRED_BATCH_OVERWRITTEN: &Cause = &Cause {
    name: "expired-batch-overwritten",
    brief: "the producer overwrote an expired batch that it was still sending",
    harm: "Records arrive in a partition that they were not sent to, under a valid checksum.",
    remedy: Remedy::Published(Published {
        cause: "expired-batch-overwritten",
        owner: "Apache Kafka's Java producer",
        link: "https://issues.apache.org/jira/browse/KAFKA-19012",
        affected: Some("4.0.0"),
        client: Some("java"),
        is_fixed: true,
        scope: Scope::Client(JAVA, [4, 1, 2]),
        remedy: "The Java client 4.1.2 has the fix.",
    }),
    example: Example::Recorded("cli/tests/recordings/expired-batch-overwritten.jsonl.gz"),
    source: Source::Cluster {
        title: "A producer overwrites an expired batch that it is still sending",
        blame: Client("the broker that stored the record never led its partition"),
        leading: &[CORRUPT_RECORD],
        accepts: &[(Prover::Corruption, &[CORRUPT_RECORD])],
    },
};

pub const MISSING_BATCH_ACCEPTED: &Cause = &Cause {
    name: "missing-batch-accepted",
    brief: "batches were accepted after a missing one",
    harm: "A batch is lost, but its producer assumes that it was written because a later batch was acknowledged.",
    remedy: Remedy::Advice(
        "The broker has to answer a gap in sequence numbers with OUT_OF_ORDER_SEQUENCE_NUMBER.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/sequence-gap.jsonl.zst"),
    source: Source::Cluster {
        title: "A broker accepts a batch after a gap in the sequence numbers",
        blame: Wire(Broker),
        leading: &[],
        accepts: &[(Prover::Batch, &[LOST_WRITE])],
    },
};

pub const PRODUCER_EPOCH_RAISED: &Cause = &Cause {
    name: "producer-epoch-raised",
    brief: "the client retried in a new producer epoch",
    harm: "An idempotent producer writes records twice.",
    remedy: Remedy::Published(Published {
        cause: "producer-epoch-raised",
        owner: "the client, librdkafka",
        link: "https://github.com/confluentinc/librdkafka/issues/4953",
        affected: None,
        client: None,
        is_fixed: false,
        scope: Scope::Client(LIBRDKAFKA, UNFIXED),
        remedy: "A longer message.timeout.ms makes it rarer; transactions avoid it.",
    }),
    example: Example::Told(
        "Records for partition 3 time out, and librdkafka logs \"bumped epoch to PID{Id:4,Epoch:1}\". A batch for \
        partition 4 has been written and not yet acknowledged. It is sent again in a later epoch, and one record is \
        then at offsets 112 and 198. If the log contains both copies in one epoch, the report blames the broker \
        instead.",
    ),
    source: Source::Cluster {
        title: "A producer retries an unacknowledged batch in a new epoch",
        blame: Client("it logged a new producer epoch while the batch was unacknowledged"),
        leading: &[DUPLICATE],
        accepts: &[(Prover::Retry, &[DUPLICATE])],
    },
};

pub const PRODUCERS_FORGOTTEN: &Cause = &Cause {
    name: "producers-forgotten",
    brief: "a new leader had forgotten the producers' sequence numbers",
    harm: "An idempotent producer's retry after a failover is written a second time.",
    remedy: Remedy::Advice(
        "Every replica has to derive the producers' sequence numbers from its log.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/sequence-table-lost.jsonl.zst"),
    source: Source::Cluster {
        title: "A new leader forgets the sequence numbers of its producers",
        blame: Wire(Broker),
        leading: &[DUPLICATE],
        accepts: &[(Prover::Retry, &[DUPLICATE])],
    },
};

pub const RECORD_CHANGED_BY_LEADER: &Cause = &Cause {
    name: "record-changed-by-leader",
    brief: "changed by the leader",
    harm: "Consumers receive contents that differ from what was sent.",
    remedy: Remedy::Advice(
        "The leader has to store keys, values and headers unchanged. Look at where it converts or recompresses \
        batches.",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/corrupt-record.jsonl.zst"),
    source: Source::Cluster {
        title: "A leader changes the contents of a record",
        blame: Wire(Broker),
        leading: &[CORRUPT_RECORD],
        accepts: &[(Prover::Corruption, &[CORRUPT_RECORD])],
    },
};

pub const RETRY_APPENDED_AGAIN: &Cause = &Cause {
    name: "retry-appended-again",
    brief: "retried batches were appended again",
    harm: "An idempotent producer's records are in the log twice.",
    remedy: Remedy::Advice(
        "The leader has to recognise a retry by its producer id, epoch and sequence number, and answer with the first \
        offset (KIP-98).",
    ),
    example: Example::Recorded("operate/campaign/tests/recorded/duplicate-on-retry.jsonl.zst"),
    source: Source::Cluster {
        title: "A broker appends the retry of an idempotent producer a second time",
        blame: Wire(Broker),
        leading: &[DUPLICATE],
        accepts: &[(Prover::Retry, &[DUPLICATE])],
    },
};

pub const RETRY_REFUSED: &Cause = &Cause {
    name: "retry-refused",
    brief: "a restarted broker refused the retry of a batch that it had",
    harm: "An idempotent producer writes records twice.",
    remedy: Remedy::Published(Published {
        cause: "retry-refused",
        owner: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-12207",
        affected: None,
        client: None,
        is_fixed: false,
        scope: Scope::Brokers(UNFIXED),
        remedy: "After a restart a broker recognises only the last batch of each producer. Transactions avoid it, and so does max.in.flight.requests.per.connection=1.",
    }),
    example: Example::Told(
        "A leader stores two batches of a producer, and restarts before it has answered. It refuses the retry of the \
        first with OUT_OF_ORDER_SEQUENCE_NUMBER, and logs an incoming sequence number below its current one. The \
        producer concludes that its batches are not in the log, and sends them again in a new epoch.",
    ),
    source: Source::Cluster {
        title: "A restarted broker refuses the retry of a batch that it has stored",
        blame: Responses("its response contradicts its own log"),
        leading: &[DUPLICATE],
        accepts: &[(Prover::Retry, &[DUPLICATE])],
    },
};

pub const RETRY_WITHOUT_IDEMPOTENCE: &Cause = &Cause {
    name: "retry-without-idempotence",
    brief: "retries of producers that are not idempotent",
    harm: "A send whose response was lost is written twice. The settings allow that.",
    remedy: Remedy::Advice("Set enable.idempotence=true."),
    example: Example::Recorded("operate/campaign/tests/recorded/legal-duplicates.jsonl.zst"),
    source: Source::Cluster {
        title: "A producer without idempotence writes its retries twice",
        blame: Wire(Configuration),
        leading: &[DUPLICATE],
        accepts: &[(Prover::Retry, &[DUPLICATE])],
    },
};
