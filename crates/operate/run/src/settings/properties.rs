//! The properties of brokers, topics and clients that audits draw. The extremes make rare paths common: a log that rolls every second,
//! or a fetch that holds one batch.

use perjury_cluster::drivers::kafka::REMOTE_STORAGE;
use perjury_worker::options::{ClusterFacts, Draw, On};
use perjury_worker::plan::WorkerPlan;
use perjury_worker::plan::Workload::{Group, ListOffsets, Queue};

const PRODUCER_EXPIRY: &str = "producer.id.expiration.ms";
const OFFSETS_CODEC: &str = "offsets.topic.compression.codec";
/// The brokers' limit of a batch, in bytes.
pub const BATCH_LIMIT: &str = "message.max.bytes";
const CODECS: &[&str] = &["gzip", "snappy", "lz4", "zstd"];

const fn of_kafka(key: &'static str, values: &'static [&'static str]) -> Draw {
    Draw::key(key, values).on(On::Kafka)
}

pub(super) const OF_BROKERS: &[Draw] = &[
    of_kafka("num.replica.fetchers", &["3"]),
    of_kafka("replica.fetch.max.bytes", &["16384"]),
    of_kafka("replica.fetch.wait.max.ms", &["20"]),
    of_kafka("replica.high.watermark.checkpoint.interval.ms", &["200", "600000"]),
    of_kafka("max.incremental.fetch.session.cache.slots", &["0", "8"]),
    of_kafka("offsets.topic.num.partitions", &["1"]),
    of_kafka("offsets.load.buffer.size", &["1024"]),
    of_kafka("transaction.state.log.num.partitions", &["1"]),
    of_kafka("transaction.state.log.load.buffer.size", &["1024"]),
    of_kafka("metadata.log.max.record.bytes.between.snapshots", &["8192"]),
    Draw::key(REMOTE_STORAGE, &["true"]).later().quarters(2).unless(&["tiered_storage"]),
    // The internal topics have no setting of their own for this, so they roll and are compacted.
    Draw::key("log.roll.ms", &["2000"])
        .later()
        .unless(&["log.roll.hours"])
        .with(&[("log.cleaner.min.cleanable.ratio", "0.01")]),
    // By default no round would last until retention is applied.
    Draw::key("log.retention.check.interval.ms", &["500"]).later().quarters(4),
    Draw::key(OFFSETS_CODEC, &["1", "2", "3", "4"]).later(),
    // No client is idle for so long within a round, so only the ids of earlier rounds expire.
    Draw::key("transactional.id.expiration.ms", &["90000"])
        .later()
        .unless(&[PRODUCER_EXPIRY, "varied_records"])
        .with(&[
            (PRODUCER_EXPIRY, "90000"),
            ("producer.id.expiration.check.interval.ms", "1000"),
            ("transaction.remove.expired.transaction.cleanup.interval.ms", "1000"),
        ]),
    // A group can then reach the limit of a batch. Without compression it could not be stored at all.
    Draw::key(BATCH_LIMIT, &["20000"]).later().quarters(3).with(&[(OFFSETS_CODEC, "1")]),
];

pub(super) const OF_TOPICS: &[Draw] = &[
    Draw::key("compression.type", CODECS),
    Draw::key("segment.ms", &["1000"]).unless(&["log.roll.ms", "log.roll.hours"]),
    of_kafka("index.interval.bytes", &["1", "1048576"]).unless(&["log.index.interval.bytes"]),
    Draw::key("message.timestamp.type", &["LogAppendTime"])
        .workloads(&[ListOffsets])
        .unless(&["log.message.timestamp.type"]),
    Draw::key("retention.ms", &["20000"])
        .later()
        .workloads(&[Queue])
        .unless(&[
            "log.retention.ms",
            "log.retention.minutes",
            "log.retention.hours",
            "retention.bytes",
        ])
        .when(|_, cluster| cluster.storage.is_some_and(|storage| storage.is_tiered)),
];

pub(super) const OF_CLIENTS: &[Draw] = &[
    Draw::key("compression.codec", CODECS).unless(&["compression.type"]),
    Draw::key("linger.ms", &["0", "30"]).unless(&["queue.buffering.max.ms"]),
    Draw::key("max.in.flight.requests.per.connection", &["1"]).unless(&["max.in.flight"]),
    // This is less than most batches, which a broker then returns all the same (KIP-74).
    Draw::key("max.partition.fetch.bytes", &["200"])
        .of_library()
        .unless(&["fetch.message.max.bytes", "fetch.min.bytes"]),
    Draw::key("max.partition.fetch.bytes", &["4096"])
        .unless(&["fetch.message.max.bytes", "fetch.min.bytes"]),
    // With both, no response is ever full. Each fetch then waits in vain, and no consumer reaches the end of a log in time.
    Draw::key("fetch.min.bytes", &["65536"])
        .unless(&["max.partition.fetch.bytes", "fetch.message.max.bytes"]),
    Draw::key("group.protocol", &["consumer"])
        .with_consumer_protocol()
        .workloads(&[Group])
        .unless(&["partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms"]),
    Draw::key("partition.assignment.strategy", &["cooperative-sticky", "roundrobin"])
        .workloads(&[Group])
        .unless(&["group.protocol"]),
];

/// Whether a coordinator compresses what it stores about a group, or has Kafka's usual limit of a batch.
pub(super) fn can_store_large_groups(_: &WorkerPlan, cluster: &ClusterFacts<'_>) -> bool {
    let is_compressed = cluster.settings.get(OFFSETS_CODEC).is_some_and(|codec| codec != "0");
    is_compressed || !cluster.settings.contains_key(BATCH_LIMIT)
}
