//! All that an audit can vary: faults, the requests that they hit, and settings. The manual's tables are generated from here.
//!
//! No value weakens a promise within a round. The extremes make rare paths common: a log that rolls every second, a fetch that holds one batch.

use super::strike::Api;
use perjury_history::{FaultDomain, Maintenance};
use perjury_run::{Clusters, REMOTE_STORAGE, RunPlan, Settings};
use perjury_worker::plan::Workload::{
    self, Admin, Compacted, ExactlyOnce, Fencing, Group, ListOffsets, Queue, Share, Txn,
};
use perjury_worker::plan::{Action, FaultKind};

/// The workloads in the order of their first turns, each with its share of the later ones. The first three need no coordinator, so they
/// can meet a power loss together.
pub(super) const WORKLOADS: [(Workload, u64); 9] = [
    (Queue, 4),
    (ListOffsets, 2),
    (Admin, 1),
    (Txn, 3),
    (Compacted, 2),
    (ExactlyOnce, 2),
    (Group, 3),
    (Share, 3),
    (Fencing, 2),
];

/// How likely a fault is.
#[derive(Debug, Clone, Copy)]
pub(super) struct Odds {
    /// In how many rounds of a hundred it is switched on.
    pub(super) on_percent: u32,
    /// How often it is then drawn, relative to the others.
    pub(super) weight: u32,
}

/// A fault that damages disks or forges a success has none: it would excuse a loss, or cause one.
pub(super) fn odds(action: Action) -> Option<Odds> {
    use FaultKind::{
        BitFlip, CutFetch, DiskError, ForgeResponse, Kill, LoseTail, Partition, Pause,
    };
    let (on_percent, weight) = match action {
        Action::Fault(Kill) => (85, 16),
        Action::Fault(Pause | Partition) => (60, 8),
        Action::Fault(kind) if kind.is_of_store() => (60, 8),
        Action::Fault(FaultKind::LoseIndexes | FaultKind::LogDirFailure) => (60, 8),
        Action::Maintenance(
            Maintenance::MoveLogDir | Maintenance::AlterTopic | Maintenance::AlterBroker,
        ) => (40, 6),
        Action::Fault(LoseTail) => (100, 4),
        Action::Maintenance(Maintenance::Reassign | Maintenance::TransferLeadership) => (40, 6),
        Action::Fault(BitFlip | DiskError | ForgeResponse | CutFetch) | Action::Maintenance(_) => {
            return None;
        }
        Action::Fault(kind) if !FaultKind::BREAKING.contains(&kind) => return None,
        Action::Fault(FaultKind::ErrorResponse) => (100, 24),
        Action::Fault(FaultKind::Throttle | FaultKind::StaleMetadata) => (60, 2),
        Action::Fault(kind) if Api::Produce.takes(kind) => (60, 4),
        Action::Fault(kind) if matches!(kind.domain(), FaultDomain::Disk | FaultDomain::Clock) => {
            (5, 3)
        }
        Action::Fault(_) => (15, 3),
    };
    Some(Odds { on_percent, weight })
}

/// What a cluster meets in production and not in its first minutes. Only the Apache Kafka that Perjury starts gets these, and only in
/// [later rounds](super::Audit::is_in_later_rounds).
pub(super) const LATER_FAULTS: [Action; 7] = [
    Action::Fault(FaultKind::StoreOutage),
    Action::Fault(FaultKind::StoreShortRead),
    Action::Fault(FaultKind::LoseIndexes),
    Action::Fault(FaultKind::LogDirFailure),
    Action::Maintenance(Maintenance::MoveLogDir),
    Action::Maintenance(Maintenance::AlterTopic),
    Action::Maintenance(Maintenance::AlterBroker),
];

/// The requests that a workload is about.
pub(super) fn requests(workload: Workload) -> &'static [Api] {
    match workload {
        Queue | Compacted | ListOffsets => &[Api::Produce],
        Txn => &[
            Api::EndTxn,
            Api::Produce,
            Api::TxnOffsetCommit,
            Api::AddPartitionsToTxn,
            Api::AddOffsetsToTxn,
        ],
        ExactlyOnce => &[Api::EndTxn, Api::TxnOffsetCommit],
        Fencing => &[Api::InitProducerId, Api::Produce],
        Group => &[Api::OffsetCommit, Api::JoinGroup, Api::SyncGroup],
        Share => &[Api::ShareAcknowledge, Api::ShareFetch],
        Admin => &[Api::DeleteRecords],
    }
}

/// The further requests that an audit of a library hits: a client has to get over their failure, and a broker learns nothing from it.
pub(super) fn requests_of_clients(workload: Workload) -> &'static [Api] {
    use Api::{Fetch, FindCoordinator, Heartbeat, InitProducerId, Metadata, OffsetFetch, Produce};
    match workload {
        Queue | Compacted | Admin => &[Fetch, Metadata],
        ListOffsets => &[Api::ListOffsets, Metadata],
        Txn => &[Fetch, FindCoordinator, InitProducerId],
        ExactlyOnce => &[Produce, Fetch, OffsetFetch],
        Fencing => &[FindCoordinator],
        Group => &[OffsetFetch, Heartbeat, Fetch, FindCoordinator, Metadata],
        Share => &[],
    }
}

/// Whether a fault only changes what clients are told.
pub(super) fn is_for_clients(action: Action) -> bool {
    matches!(
        action,
        Action::Fault(FaultKind::ErrorResponse | FaultKind::Throttle | FaultKind::StaleMetadata)
    )
}

/// Where a value goes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Place {
    /// Into `server.properties`, when a cluster is formed.
    Broker,
    /// Into the plan of a cluster that is formed.
    Cluster(fn(&mut RunPlan, &str) -> Option<()>),
    Topic,
    Client,
    /// Into the plan of the run.
    Run(fn(&mut RunPlan, &str) -> Option<()>),
}

/// On which clusters a variable is drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum On {
    Any,
    /// The embedded cluster, and the Apache Kafka that Perjury starts. Other products may refuse the setting.
    Known,
    Kafka,
    /// Those that serve KIP-848.
    ConsumerProtocol,
    /// As `Kafka`, in [later rounds](super::Audit::is_in_later_rounds).
    Later,
    /// As `Later`, if the brokers have remote storage.
    Tiered,
    /// Both `Later` and `ConsumerProtocol`.
    LaterWithConsumerProtocol,
}

/// A setting, and the values that it takes besides its default.
#[derive(Debug, Clone, Copy)]
pub(super) struct Variable {
    pub(super) name: &'static str,
    pub(super) place: Place,
    pub(super) values: &'static [&'static str],
    pub(super) on: On,
    /// The workloads that it matters to; all if there is none.
    pub(super) workloads: &'static [Workload],
    /// The other names under which a user may have decided it, and the settings that it is not drawn with.
    pub(super) also: &'static [&'static str],
    /// In how many draws of four it leaves its default.
    pub(super) quarters: u32,
    /// The settings that come with it, unless the user has set them.
    pub(super) with: &'static [(&'static str, &'static str)],
}

type Words = &'static [&'static str];

const fn variable(name: &'static str, place: Place, on: On, values: Words) -> Variable {
    Variable { name, place, values, on, workloads: &[], also: &[], quarters: 1, with: &[] }
}

const fn broker(name: &'static str, values: Words) -> Variable {
    variable(name, Place::Broker, On::Kafka, values)
}

const fn topic(name: &'static str, values: Words) -> Variable {
    variable(name, Place::Topic, On::Known, values)
}

const fn client(name: &'static str, values: Words) -> Variable {
    variable(name, Place::Client, On::Any, values)
}

const fn run(
    name: &'static str,
    values: Words,
    set: fn(&mut RunPlan, &str) -> Option<()>,
) -> Variable {
    variable(name, Place::Run(set), On::Any, values)
}

impl Variable {
    const fn on(self, on: On) -> Self {
        Variable { on, ..self }
    }

    const fn of(self, workloads: &'static [Workload]) -> Self {
        Variable { workloads, ..self }
    }

    const fn also(self, also: Words) -> Self {
        Variable { also, ..self }
    }

    const fn quarters(self, quarters: u32) -> Self {
        Variable { quarters, ..self }
    }

    const fn with(self, with: &'static [(&'static str, &'static str)]) -> Self {
        Variable { with, ..self }
    }
}

fn parse<T: std::str::FromStr>(field: &mut T, value: &str) -> Option<()> {
    value.parse().ok().map(|value| *field = value)
}

fn set_client(plan: &mut RunPlan, name: &str) -> Option<()> {
    let chosen = Settings { client: Some(name.into()), ..Settings::default() };
    chosen.choose_client(plan, &Clusters::default()).ok()
}

fn set_log_dirs(plan: &mut RunPlan, count: &str) -> Option<()> {
    count.parse().ok().map(|count| plan.cluster.log_dirs = Some(count))
}

fn tier(plan: &mut RunPlan, _: &str) -> Option<()> {
    plan.worker.topic.tier();
    Some(())
}

/// A broker that expires producer ids early would forget the producers of old records, and could write these twice.
fn vary_records(plan: &mut RunPlan, _: &str) -> Option<()> {
    let is_open = plan.worker.client.library.is_none()
        && !plan.cluster.settings.expose().contains_key(PRODUCER_EXPIRY);
    is_open.then(|| plan.worker.client.varied_records = true)
}

/// A cluster with a separate controller may lose power, which cuts the log of its group coordinator too.
fn administer(plan: &mut RunPlan, _: &str) -> Option<()> {
    (!plan.cluster.separate_controller).then(|| plan.worker.destructive_admin = true)
}

fn set_member_size(plan: &mut RunPlan, bytes: &str) -> Option<()> {
    let (client, of_brokers) = (&mut plan.worker.client, plan.cluster.settings.expose());
    let is_compressed = of_brokers.get(OFFSETS_CODEC).is_some_and(|codec| codec != "0");
    let is_open = client.library.is_none()
        && !client.properties.expose().contains_key("client.rack")
        && (is_compressed || !of_brokers.contains_key(BATCH_LIMIT));
    is_open.then(|| client.member_size = bytes.parse().ok())
}

fn mix_protocols(plan: &mut RunPlan, _: &str) -> Option<()> {
    let client = &mut plan.worker.client;
    let is_open =
        client.library.is_none() && !client.properties.expose().contains_key("group.protocol");
    is_open.then(|| client.mixed_protocols = true)
}

fn set_producer_epoch(plan: &mut RunPlan, epoch: &str) -> Option<()> {
    (plan.cluster.nodes > 1).then(|| plan.worker.producer_epoch = epoch.parse().ok())
}

fn set_first_offset(plan: &mut RunPlan, offset: &str) -> Option<()> {
    plan.worker.first_offset = offset.parse().ok();
    if plan.validate_first_offset().is_err() {
        plan.worker.first_offset = None;
    }
    plan.worker.first_offset.map(drop)
}

const PRODUCER_EXPIRY: &str = "producer.id.expiration.ms";
const OFFSETS_CODEC: &str = "offsets.topic.compression.codec";
pub(super) const BATCH_LIMIT: &str = "message.max.bytes";
const CODECS: Words = &["gzip", "snappy", "lz4", "zstd"];
/// Those whose topics are not compacted, except `share`.
const UNCOMPACTED: &[Workload] = &[Queue, ListOffsets, Admin, Txn, ExactlyOnce, Group, Fencing];
const TRANSACTIONAL: &[Workload] = &[Txn, ExactlyOnce, Fencing];

pub(super) static VARIABLES: &[Variable] = &[
    broker("num.replica.fetchers", &["3"]),
    broker("replica.fetch.max.bytes", &["16384"]),
    broker("replica.fetch.wait.max.ms", &["20"]),
    broker("replica.high.watermark.checkpoint.interval.ms", &["200", "600000"]),
    broker("max.incremental.fetch.session.cache.slots", &["0", "8"]),
    broker("offsets.topic.num.partitions", &["1"]),
    broker("offsets.load.buffer.size", &["1024"]),
    broker("transaction.state.log.num.partitions", &["1"]),
    broker("transaction.state.log.load.buffer.size", &["1024"]),
    broker("metadata.log.max.record.bytes.between.snapshots", &["8192"]),
    topic("compression.type", CODECS),
    topic("segment.ms", &["1000"]).also(&["log.roll.ms", "log.roll.hours"]),
    topic("index.interval.bytes", &["1", "1048576"])
        .on(On::Kafka)
        .also(&["log.index.interval.bytes"]),
    topic("message.timestamp.type", &["LogAppendTime"])
        .of(&[ListOffsets])
        .also(&["log.message.timestamp.type"]),
    run("client", &["java"], set_client).on(On::Kafka).also(&[
        "client_version",
        "client_command",
        "command_config",
        "properties",
        "varied_records",
        "mixed_protocols",
        "member_size",
    ]),
    client("compression.codec", CODECS).also(&["compression.type"]),
    client("linger.ms", &["0", "30"]).also(&["queue.buffering.max.ms"]),
    client("max.in.flight.requests.per.connection", &["1"]).also(&["max.in.flight"]),
    client("max.partition.fetch.bytes", &["4096"])
        .also(&["fetch.message.max.bytes", "fetch.min.bytes"]),
    // With both, no response is ever full. Each fetch then waits in vain, and no consumer reaches the end of a log in time.
    client("fetch.min.bytes", &["65536"])
        .also(&["max.partition.fetch.bytes", "fetch.message.max.bytes"]),
    // It excludes the next, which the first rounds can draw too.
    run("mixed_protocols", &["true"], mix_protocols)
        .on(On::LaterWithConsumerProtocol)
        .quarters(3)
        .of(&[Group]),
    client("group.protocol", &["consumer"]).on(On::ConsumerProtocol).of(&[Group]).also(&[
        "partition.assignment.strategy",
        "session.timeout.ms",
        "heartbeat.interval.ms",
    ]),
    client("partition.assignment.strategy", &["cooperative-sticky", "roundrobin"])
        .of(&[Group])
        .also(&["group.protocol"]),
    run("partitions", &["1", "9"], |plan, value| parse(&mut plan.worker.topic.partitions, value))
        .of(&[Queue, ListOffsets, Txn, Compacted]),
    // If every client pipelines, a slow cluster lets their backlog time out, and librdkafka then writes records twice.
    run("shape", &["one-by-one"], |plan, value| parse(&mut plan.worker.shape, value)),
    run("burst", &["2", "128"], |plan, value| parse(&mut plan.worker.burst, value))
        .of(&[Queue, ListOffsets]),
    run("record_size", &["300", "3000"], |plan, value| {
        parse(&mut plan.worker.client.record_size, value)
    }),
    run("poll_ratio", &["0.1", "0.7"], |plan, value| parse(&mut plan.worker.poll_ratio, value))
        .of(&[Queue, Txn]),
    run("transaction_mix.steps_max", &["1", "16"], |plan, value| {
        parse(&mut plan.worker.transaction_mix.steps_max, value)
    })
    .of(&[Txn]),
    run("transaction_mix.abort_one_in", &["2", "100"], |plan, value| {
        parse(&mut plan.worker.transaction_mix.abort_one_in, value)
    })
    .of(TRANSACTIONAL),
    run("transaction_mix.crash_one_in", &["15"], |plan, value| {
        parse(&mut plan.worker.transaction_mix.crash_one_in, value)
    })
    .of(TRANSACTIONAL),
    broker(REMOTE_STORAGE, &["true"]).on(On::Later).quarters(2),
    variable("log_dirs", Place::Cluster(set_log_dirs), On::Later, &["2"]).also(&["first_offset"]),
    // The internal topics have no setting of their own for this, so they roll and are compacted.
    broker("log.roll.ms", &["2000"])
        .on(On::Later)
        .also(&["log.roll.hours"])
        .with(&[("log.cleaner.min.cleanable.ratio", "0.01")]),
    // By default no round would last until retention is applied.
    broker("log.retention.check.interval.ms", &["500"]).on(On::Later).quarters(4),
    broker(OFFSETS_CODEC, &["1", "2", "3", "4"]).on(On::Later),
    // No client is idle for so long within a round, so only the ids of earlier rounds expire.
    broker("transactional.id.expiration.ms", &["90000"])
        .on(On::Later)
        .also(&[PRODUCER_EXPIRY, "varied_records"])
        .with(&[
            (PRODUCER_EXPIRY, "90000"),
            ("producer.id.expiration.check.interval.ms", "1000"),
            ("transaction.remove.expired.transaction.cleanup.interval.ms", "1000"),
        ]),
    run("tiered_storage", &["true"], tier)
        .on(On::Tiered)
        .quarters(3)
        .of(UNCOMPACTED)
        .also(&["first_offset"]),
    topic("retention.ms", &["20000"]).on(On::Tiered).of(&[Queue]).also(&[
        "log.retention.ms",
        "log.retention.minutes",
        "log.retention.hours",
        "retention.bytes",
    ]),
    run("varied_records", &["true"], vary_records).on(On::Later).of(UNCOMPACTED),
    run("destructive_admin", &["true"], administer).on(On::Later).quarters(3).of(&[Admin]),
    // An epoch rises with each new client, and under KIP-890 with each transaction. These reach the last one early and late in a round.
    run("producer_epoch", &["32764", "32730"], set_producer_epoch)
        .on(On::Later)
        .quarters(2)
        .of(TRANSACTIONAL),
    // A group can then reach the limit of a batch. Without compression it could not be stored at all.
    broker(BATCH_LIMIT, &["20000"]).on(On::Later).quarters(3).with(&[(OFFSETS_CODEC, "1")]),
    // Two members exceed that limit, or one alone does.
    run("member_size", &["12000", "30000"], set_member_size).on(On::Later).quarters(3).of(&[Group]),
    // A hundred records later, an offset needs more than 31 bits, or than 32.
    run("first_offset", &["2147483548", "4294967196"], set_first_offset).on(On::Later),
];
