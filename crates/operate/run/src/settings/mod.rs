//! The explicit settings of a run: the options of `perjury run`, and the tables of a plan file with the same names.
//! [`Settings::resolve`] turns them into a plan.
//!
//! Each is declared once, as `name: Type = rules`. The options of workloads are declared in [`perjury_worker::options`].
#![expect(
    rustdoc::broken_intra_doc_links,
    reason = "the comments are help texts, in which brackets mark what is optional"
)]

mod declaration;
mod names;
mod plan_table;
mod properties;

pub use declaration::Declared;
pub use properties::BATCH_LIMIT;

use crate::plan::RunPlan;
use crate::values::{Clients, Pair, Span, table};
use declaration::{Rules, Stored, read, settings, stored};
use perjury_history::{Acks, IsolationLevel};
use perjury_secrets::Private;
use perjury_worker::options::{Draw, On, WorkloadOptions, require};
use perjury_worker::plan::Workload::{Compacted, ExactlyOnce, Fencing, ListOffsets, Queue, Txn};
use perjury_worker::plan::{Inherited, Shape, Target, TransactionMix, Workload};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::PathBuf;

// The sections of the options in the help text.
const CLUSTER: &str = "Cluster";
const CLIENTS: &str = "Clients";
const FAULTS: &str = "Faults";
const TOPIC: &str = "Topic";
/// The section of the options that decide how a history is checked.
pub const CHECKS: &str = "Checks";

/// How nodes and clients are connected.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema, clap::ValueEnum,
)]
#[serde(rename_all = "lowercase")]
pub enum Network {
    /// Put a proxy between clients and nodes, which captures their traffic. Also use network namespaces if the faults need them and Perjury runs as root.
    Auto,
    /// Run everything on the host's network, without the proxy, so no traffic is captured.
    // Stored campaigns and timetables may have the other name.
    #[serde(alias = "host")]
    Direct,
    /// A network namespace for each node. Needs root.
    Namespaces,
    /// Clients reach nodes through a proxy that understands Kafka's protocol.
    Proxy,
    /// Use both network namespaces and the proxy.
    Both,
}

settings! {
    /// The name of this matrix entry in run names; derived from its content when absent.
    #[arg(skip)]
    label: String = Rules::NONE,

    /// The cluster to test [default: testbed, or what --bootstrap-server, --compose or --container imply].
    ///
    /// testbed is the embedded cluster. Perjury starts kafka, chronik and tansu for you. attach uses a cluster that is already
    /// running, containers finds brokers in Docker or Podman, and command starts nodes and injects faults with your own commands.
    /// Other names come from this machine's clusters.toml.
    #[arg(long, help_heading = CLUSTER)]
    cluster: String = read(|plan| Some(plan.cluster.described_as.as_ref().unwrap_or(&plan.cluster.driver).clone())),

    /// Test this application from the machine's applications.toml instead of testing the cluster, as `perjury app` does.
    #[arg(long, value_name = "NAME", help_heading = CLUSTER)]
    app: String = Rules::NONE,

    /// Version of Apache Kafka. It is downloaded once, with Maven.
    #[arg(long, value_name = "VERSION", help_heading = CLUSTER)]
    cluster_version: String = read(|plan| plan.cluster.version.clone()),

    /// Upgrade Apache Kafka to this version during the run, one node after the other, while the other faults are injected too.
    #[arg(long, value_name = "VERSION", help_heading = CLUSTER)]
    upgrade_to: String = stored!(cluster.upgrade_to),

    /// Number of nodes [default: 3; 1 for tansu; with a layout file, the number of nodes in it].
    #[arg(long, visible_alias = "brokers", help_heading = CLUSTER)]
    nodes: u32 = read(|plan| Some(plan.cluster.nodes)),

    /// Give Apache Kafka a dedicated controller, into which no fault is injected. Kafka can then elect leaders while most brokers are down.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLUSTER)]
    separate_controller: bool = stored!(cluster.separate_controller),

    /// Number of log directories of each broker of Apache Kafka [default: 1].
    #[arg(long, value_name = "NUMBER", help_heading = CLUSTER)]
    log_dirs: u32 = stored!(cluster.log_dirs).shrinks().draws(&[Draw::of(&["2"]).later()]).of_brokers(),

    /// Path of the program that a node runs. You can also set it with CHRONIK_SERVER or TANSU_SERVER.
    #[arg(long, value_name = "PATH", help_heading = CLUSTER)]
    binary: PathBuf = read(|plan| plan.cluster.binary.clone()),

    /// Setting of the nodes, such as a line of Kafka's server.properties. Repeatable.
    #[arg(long, value_name = "KEY=VALUE", help_heading = CLUSTER)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    cluster_set: Vec<Pair> = read(|plan| Some(Pair::all(plan.cluster.settings.expose())))
        .draws(properties::OF_BROKERS)
        .of_brokers(),

    /// Bug to switch on in the embedded cluster. Repeatable; `perjury testbed bugs` lists them.
    #[arg(long = "bug", value_name = "BUG", help_heading = CLUSTER)]
    bugs: Vec<String> = stored!(cluster.bugs),

    /// How chronik's nodes are configured: files (version 2) or variables (before version 2).
    #[arg(long, value_parser = ["files", "variables"], help_heading = CLUSTER)]
    profile: String = stored!(cluster.profile),

    /// Addresses of a running cluster: host:port,…
    #[arg(short, long, value_name = "ADDRESSES", visible_alias = "bootstrap-servers", help_heading = CLUSTER)]
    bootstrap_server: String = read(|plan| plan.cluster.bootstrap.clone()),

    /// Compose file with the brokers. Its containers are started for the run, and removed after it.
    #[arg(long, value_name = "FILE", help_heading = CLUSTER)]
    compose: PathBuf = read(|plan| plan.cluster.compose.clone()),

    /// Running containers with the brokers, by name or as LABEL=VALUE. Repeatable.
    #[arg(long = "container", value_name = "NAME", help_heading = CLUSTER)]
    containers: Vec<String> = read(|plan| Some(plan.cluster.containers.clone()).filter(|all| !all.is_empty())),

    /// Client property, by librdkafka's or Java's name. Repeatable; give secrets as KEY=env:NAME or KEY=file:PATH.
    #[arg(short = 'X', value_name = "KEY=VALUE", help_heading = CLUSTER)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    properties: Vec<Pair> = read(|plan| Some(Pair::all(plan.worker.client.properties.expose())))
        .draws(properties::OF_CLIENTS),

    /// File of client properties, as for Kafka's own tools. Its bootstrap.servers can replace -b. Its secrets are not copied anywhere.
    #[arg(long, value_name = "FILE", help_heading = CLUSTER)]
    command_config: PathBuf = Rules::NONE,

    /// TOML file that describes the nodes.
    ///
    /// For --cluster command, the file contains the command that runs each node, or the commands that start it, stop it and inject
    /// faults. For --cluster chronik, it contains each node's arguments and environment variables.
    #[arg(long, value_name = "FILE", help_heading = CLUSTER)]
    layout: PathBuf = read(|plan| plan.cluster.layout.clone()),

    /// Allow faults in a cluster that Perjury did not start. Use this only on a cluster that you are allowed to break.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLUSTER)]
    i_own_this_cluster: bool = read(|plan| Some(plan.cluster.own)),

    /// Prefix for topics, groups and transactional ids on an existing cluster [default: perjury].
    #[arg(long, help_heading = CLUSTER)]
    topic_prefix: String = read(|plan| plan.cluster.topic_prefix.clone()),

    /// How long the cluster may take to become ready [default: 30s, more for clusters that start slowly].
    #[arg(long, value_name = "DURATION", help_heading = CLUSTER)]
    formation_time_limit: Span = stored!(cluster.formation_limit_ms),

    /// What the clients do [default: queue]. `perjury workloads` lists the choices.
    #[arg(short, long, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    workload: Workload = read(|plan| Some(plan.worker.workload)),

    /// Client library: librdkafka, java, franz-go, sarama, kafka-go, kafkajs, kafka-python, aiokafka, or a name in this machine's clients.toml [default: librdkafka; java for the workload share].
    #[arg(long, value_name = "NAME", help_heading = CLIENTS)]
    client: String = Rules::NONE.draws(&[Draw::of(&["java"])
        .on(On::Kafka)
        .unless(&["client_version", "client_command", "command_config", "properties"])]),

    /// Version of the client library. Its package manager downloads it once [default: the newest that Perjury knows; for java, the Kafka version of --cluster kafka].
    #[arg(long, value_name = "VERSION", help_heading = CLIENTS)]
    client_version: String = Rules::NONE,

    /// Shell command that starts the driver of another client library. You can test the driver with `perjury doctor`.
    #[arg(long, value_name = "CMD", help_heading = CLIENTS)]
    #[serde(serialize_with = "Private::optional_in_plan")]
    #[schemars(with = "Option<String>")]
    client_command: Private = Rules::NONE,

    /// Faults to inject, comma-separated [default: kill].
    ///
    /// Examples are kill, pause, partition, one-way, isolate-leader, loss, drop-response, disk-full, clock-skew and reassign. none
    /// injects nothing; noop injects faults that do nothing. `perjury explain faults` lists all faults.
    #[arg(long, visible_alias = "faults", value_name = "FAULTS", value_delimiter = ',', help_heading = FAULTS)]
    nemesis: Vec<String> = Rules::NONE,

    /// Roles to aim faults at, in turn, comma-separated [default: leader,all,leader,follower].
    ///
    /// The roles are leader, follower, followers (all of them), controller, coordinator, share-coordinator, random, all and
    /// node:NUMBER. Name a role twice to target it twice as often.
    #[arg(long, value_delimiter = ',', help_heading = FAULTS)]
    #[schemars(with = "Option<Vec<String>>")]
    target: Vec<Target> = Rules::NONE,

    /// A fault at a fixed time or on an event, instead of --nemesis and --target. Repeatable; faults may overlap.
    ///
    /// KIND [ROLE] [of PARTITION] [at TIME] [on EVENT] for TIME [with KEY=VALUE,…], such as "pause followers at 5s for 2s" or
    /// "kill on end-txn for 2s". Events: ack, lost-ack, commit, end-txn, lost-end-txn, rebalance, election, isr-shrink, isr-grow,
    /// recovery.
    #[arg(long, value_name = "FAULT", help_heading = FAULTS)]
    schedule: Vec<String> = Rules::NONE,

    /// A predefined run, such as acks1-lost-leader. It sets the topic, the clients and the faults.
    #[arg(skip)]
    named_plan: String = Rules::NONE,

    /// Mean time from the end of a fault to the next one [default: 3s, more for clusters that start slowly and in runs of many
    /// hours].
    #[arg(long, value_name = "DURATION", help_heading = FAULTS)]
    nemesis_interval: Span = stored!(worker.nemesis_interval_ms),

    /// How long a fault lasts [default: 2500ms, more for clusters that fail over slowly].
    #[arg(long, value_name = "DURATION", help_heading = FAULTS)]
    fault_duration: Span = stored!(worker.fault_duration_ms),

    /// Parameter that sets the strength of the faults. Repeatable.
    ///
    /// Keys: loss-percent, delay-ms, bandwidth-kbit, api (such as Produce or EndTxn), frames (0 for all),
    /// tail-percent, flips, log-suffix, skew-ms.
    #[arg(long, value_name = "KEY=VALUE", help_heading = FAULTS)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    fault_set: Vec<Pair> = read(|plan| Some(Pair::unusual(&plan.worker.fault_settings))).shrinks(),

    /// Replace every fault by one that does nothing. The verdict must then be unknown.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = FAULTS)]
    disarm: bool = stored!(worker.disarmed),

    /// How nodes and clients are connected [default: auto].
    #[arg(long, value_enum, help_heading = FAULTS)]
    network: Network = Rules::NONE,

    /// Give each node its own disk of this size in MiB. Needs root; disk faults imply it.
    #[arg(long, value_name = "MIB", num_args = 0..=1, default_missing_value = "512", help_heading = FAULTS)]
    own_disk: u32 = Rules::NONE,

    /// Give each node its own clock. The fault clock-skew implies this option. Apache Kafka and some other clusters need libfaketime for it.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = FAULTS)]
    own_clock: bool = Rules::NONE,

    /// How long the clients work [default: 30s; 90s with --upgrade-to].
    ///
    /// The time starts once the clients receive responses. A number without a unit means seconds.
    #[arg(long, visible_alias = "duration", value_name = "DURATION", help_heading = CLIENTS)]
    time_limit: Span = stored!(worker.time_limit_ms)
        .check(|plan| require(plan.worker.time_limit_ms >= 1000, "--time-limit must be at least 1s")),

    /// Stop at the first violation that no later event can undo. Acknowledged records are still read back.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = FAULTS)]
    fail_fast: bool = stored!(fail_fast),

    /// How long Perjury waits for progress after the last fault [default: 20s, more for slow clusters and long timeouts].
    #[arg(long, value_name = "DURATION", help_heading = FAULTS)]
    recovery_time_limit: Span = stored!(worker.recovery_limit_ms),

    /// How long the final reads may take [default: 60s, more in runs of many hours].
    #[arg(long, value_name = "DURATION", help_heading = CLIENTS)]
    final_time_limit: Span = stored!(worker.final_time_limit_ms),

    /// Operations per second to aim for, over all clients [default: 800].
    #[arg(long, help_heading = CLIENTS)]
    rate: f64 = stored!(worker.rate).check(|plan| {
        let is_possible = plan.worker.rate > 0.0 && plan.worker.rate <= 1e6;
        require(is_possible, "--rate must be above 0 and at most 1000000 operations per second")
    }),

    /// Number of clients, or 3n for three per node [default: 16].
    #[arg(short, long, help_heading = CLIENTS)]
    concurrency: Clients = read(|plan| Some(Clients::Number(plan.worker.concurrency))).check(|plan| {
        require(plan.worker.concurrency >= 1, "--concurrency must be at least 1")?;
        require(plan.worker.concurrency <= 1000, "--concurrency must be at most 1000 on one machine")
    }),

    /// Number of partitions [default: 4, or one for each broker of a larger running cluster].
    #[arg(long, help_heading = TOPIC)]
    partitions: i32 = read(|plan| plan.worker.topic.sets(Inherited::Partitions).then_some(plan.worker.topic.partitions))
        .check(|plan| {
            require(plan.worker.topic.partitions >= 1, "--partitions must be at least 1")?;
            require(plan.worker.topic.partitions <= 10_000, "--partitions must be at most 10000")
        })
        .draws(&[
            Draw::of(&["1", "9"]).workloads(&[Queue, ListOffsets, Txn, Compacted]),
            // All members but one are then idle.
            Draw::of(&["1"]).workloads(&[Workload::Group]).of_library(),
        ]),

    /// How clients send records: one-by-one, pipelined, or mixed [default: mixed].
    ///
    /// A pipelining client sends several records at once, in batches, with several requests in flight. With mixed,
    /// every other client does. -X linger.ms, batch.num.messages and compression.type shape the batches.
    #[arg(long, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    shape: Shape = stored!(worker.shape).shrinks().draws(&[
        // If every client pipelines, a slow cluster lets their backlog time out, and librdkafka then writes records twice.
        Draw::of(&["one-by-one"]),
    ]),

    /// Maximum number of records that a pipelining client sends at once [default: 32].
    #[arg(long, value_name = "RECORDS", help_heading = CLIENTS)]
    burst: u32 = stored!(worker.burst)
        .check(|plan| require((1..=10_000).contains(&plan.worker.burst), "--burst must be between 1 and 10000 records"))
        .draws(&[Draw::of(&["2", "128"]).workloads(&[Queue, ListOffsets])])
        .shrinks(),

    /// Pad records to random sizes up to this many bytes; 0 turns padding off [default: 0].
    #[arg(long, value_name = "BYTES", help_heading = CLIENTS)]
    record_size: usize = stored!(worker.client.record_size)
        .check(|plan| require(plan.worker.client.record_size <= 900_000, "--record-size must be at most 900000 bytes"))
        .draws(&[Draw::of(&["300", "3000"])])
        .shrinks(),

    /// Share of polls among the operations, from 0 to 1 [default: 0.35].
    #[arg(long, help_heading = CLIENTS)]
    poll_ratio: f64 = stored!(worker.poll_ratio)
        .check(|plan| require((0.0..=1.0).contains(&plan.worker.poll_ratio), "--poll-ratio must be between 0 and 1"))
        .draws(&[Draw::of(&["0.1", "0.7"]).workloads(&[Queue, Txn])])
        .shrinks(),

    /// How long transactions are, and how often they abort or crash. Repeatable.
    ///
    /// The keys are steps_max (the most sends and polls in a transaction, 4 by default), abort_one_in (one in this many transactions
    /// aborts, 10 by default) and crash_one_in (in one of this many, the client stops before it commits, 60 by default).
    #[arg(long, value_name = "KEY=NUMBER", help_heading = CLIENTS)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, u8>>")]
    transaction_mix: Vec<Pair> = read(|plan| Some(Pair::unusual(&plan.worker.transaction_mix)))
        .check(|plan| {
            let TransactionMix { steps_max, abort_one_in, crash_one_in } = plan.worker.transaction_mix;
            require(steps_max.min(abort_one_in).min(crash_one_in) >= 1, "the numbers in transaction_mix must be at least 1")
        })
        .draws(&[
            Draw::key("steps_max", &["1", "16"]).workloads(&[Txn]),
            Draw::key("abort_one_in", &["2", "100"]).workloads(&[Txn, ExactlyOnce, Fencing]),
            Draw::key("crash_one_in", &["15"]).workloads(&[Txn, ExactlyOnce, Fencing]),
        ])
        .shrinks(),

    /// Also send records that are keyless, empty, binary or near the size limit, or have many headers or odd timestamps.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLIENTS)]
    varied_records: bool = stored!(worker.client.varied_records)
        .check(|plan| {
            let client = &plan.worker.client;
            require(!client.varied_records || client.library.is_none(), "--varied-records works only with librdkafka, since the drivers of other libraries can only pass text")
        })
        .shrinks(),

    /// In the workload named group, make one member use the KIP-848 protocol and the other members the classic protocol.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLIENTS)]
    mixed_protocols: bool = stored!(worker.client.mixed_protocols)
        .check(|plan| match plan.worker.client.mixed_protocols {
            true if plan.cluster.capabilities().is_embedded => {
                Err("the embedded cluster does not convert groups: leave out --mixed-protocols, or use --cluster kafka".into())
            }
            true => check_option_of_members(plan, "mixed_protocols", "group.protocol"),
            false => Ok(()),
        })
        .draws(&[Draw::of(&["true"]).later().on(On::Any).with_consumer_protocol().quarters(3)])
        .shrinks(),

    /// In the workload named group, pad the data that the coordinator stores for each member, so that a few members take as much space as hundreds.
    #[arg(long, value_name = "BYTES", help_heading = CLIENTS)]
    member_size: u16 = stored!(worker.client.member_size)
        .check(|plan| {
            let Some(size) = plan.worker.client.member_size else { return Ok(()) };
            check_option_of_members(plan, "member_size", "client.rack")?;
            require(size <= 32_000, "--member-size must be at most 32000 bytes")
        })
        // Two members exceed the drawn limit of a batch, or one alone does.
        .draws(&[Draw::of(&["12000", "30000"]).later().quarters(3).when(properties::can_store_large_groups)])
        .shrinks(),

    /// Time budget that the cluster must not exceed, such as gap_ms=5000. Repeatable; exceeding it is a violation.
    ///
    /// The budgets are gap_ms (time in which a partition acknowledges no write), election_ms, recovery_ms, stuck_ms (duration of
    /// one operation) and delivery_ms (time for which a polling consumer does not receive an available record).
    #[arg(long, value_name = "NAME=MS", help_heading = CHECKS)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, u64>>")]
    budget: Vec<Pair> = read(|plan| Some(plan.budgets.iter().map(|(name, ms)| Pair::new(name, ms)).collect())),

    /// Copy the settings and the replication factor from this topic of a running cluster. Perjury only reads that topic's description.
    #[arg(long, value_name = "TOPIC", help_heading = TOPIC)]
    like_topic: String = read(|plan| plan.worker.topic.like.clone()),

    /// Setting of the topic, by Kafka's name. Repeatable.
    #[arg(long, value_name = "KEY=VALUE", help_heading = TOPIC)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    topic_set: Vec<Pair> = read(|plan| plan.worker.topic.like.is_none().then(|| Pair::all(&plan.worker.topic.configs)))
        .draws(properties::OF_TOPICS),

    /// Move records to remote storage within seconds, and read them back from there.
    ///
    /// With --cluster kafka, the brokers use Kafka's LocalTieredStorage. Any other cluster must have tiered storage enabled.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = TOPIC)]
    tiered_storage: bool = Rules::NONE.draws(&[Draw::of(&["true"])
        .later()
        .quarters(3)
        .when(|plan, _| !plan.workload.needs_share_groups())]),

    /// Replicas of each partition [default: one per node, at most 3; or a running cluster's default.replication.factor].
    #[arg(long, help_heading = TOPIC)]
    replication_factor: i32 = read(|plan| {
        plan.worker.topic.sets(Inherited::ReplicationFactor).then_some(plan.worker.topic.replication_factor)
    })
    .check(|plan| require(plan.worker.topic.replication_factor >= 1, "--replication-factor must be at least 1")),

    /// min.insync.replicas of the topic [default: a majority of the replicas, or the setting of a running cluster].
    #[arg(long, visible_alias = "min-insync", help_heading = TOPIC)]
    min_insync_replicas: i32 = read(|plan| {
        plan.worker.topic.sets(Inherited::MinInsyncReplicas).then_some(plan.worker.topic.min_insync_replicas)
    })
    .check(|plan| {
        let topic = &plan.worker.topic;
        let sets_both = topic.sets(Inherited::MinInsyncReplicas) && topic.sets(Inherited::ReplicationFactor);
        require(!sets_both || topic.min_insync_replicas <= topic.replication_factor, "min.insync.replicas cannot exceed the replication factor")
    }),

    /// unclean.leader.election.enable of the topic: a replica that is out of sync may become leader [default: false, or
    /// the setting of a running cluster].
    #[arg(long, visible_alias = "unclean", num_args = 0..=1, default_missing_value = "true", help_heading = TOPIC)]
    unclean_leader_election: bool = read(|plan| {
        plan.worker.topic.sets(Inherited::UncleanLeaderElection).then_some(plan.worker.topic.unclean_leader_election)
    }),

    /// acks of the producers: 0, 1 or all [default: all].
    #[arg(long, allow_negative_numbers = true, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    acks: Acks = read(|plan| Some(plan.worker.client.acks)),

    /// enable.idempotence of the producers [default: true with acks=all].
    #[arg(long, help_heading = CLIENTS)]
    idempotence: bool = read(|plan| Some(plan.worker.client.idempotence)).check(|plan| {
        let client = &plan.worker.client;
        require(!client.idempotence || client.acks == Acks::All, "idempotence needs acks=all: give --acks all or --idempotence false")?;
        require(
            client.idempotence || !plan.worker.has_transactions(),
            "transactions need acks=all and idempotence: leave --acks and --idempotence out, or choose another --workload",
        )
    }),

    /// isolation.level of the consumers: read_uncommitted or read_committed [default: read_uncommitted].
    ///
    /// Transactional workloads use read_committed by default.
    #[arg(long, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    isolation_level: IsolationLevel = read(|plan| Some(plan.worker.client.isolation_level)),

    /// How long a send may take; after that its outcome is unknown [default: 10s].
    #[arg(long, value_name = "DURATION", help_heading = CLIENTS)]
    send_timeout: Span = read(|plan| Some(Span::of_millis(plan.worker.client.send_timeout_ms)))
        // Faults outlast this, so sends time out. Producers that pipeline go on afterwards.
        .draws(&[Draw::of(&["1500ms"]).workloads(&[Queue]).of_library()])
        .shrinks(),

    /// transaction.timeout.ms of the producers: how long a transaction may stay open [default: 15s].
    #[arg(long, value_name = "DURATION", help_heading = CLIENTS)]
    transaction_timeout: Span = stored!(worker.transaction_timeout_ms).check(|plan| {
        let is_possible = (6_000..=900_000).contains(&plan.worker.transaction_timeout_ms);
        require(is_possible, "--transaction-timeout must be between 6s (a request may take 5s) and 15m (the most that brokers allow)")
    }),

    /// How long a poll waits for its first record [default: 100ms].
    #[arg(long, value_name = "DURATION", help_heading = CLIENTS)]
    poll_timeout: Span = stored!(worker.client.poll_ms)
        // A client that waits longer would not stop with its run.
        .check(|plan| require(plan.worker.client.poll_ms <= 60_000, "--poll-timeout must be at most 1m")),

    /// Maximum number of records that a poll returns [default: 500].
    #[arg(long, value_name = "RECORDS", help_heading = CLIENTS)]
    max_poll_records: usize = stored!(worker.client.poll_records_max).check(|plan| {
        require((1..=1_000_000).contains(&plan.worker.client.poll_records_max), "--max-poll-records must be between 1 and 1000000")
    }),
}

/// The validation of a setting of group members, which Perjury turns into this client property.
fn check_option_of_members(plan: &RunPlan, setting: &str, property: &str) -> Result<(), String> {
    let (client, option) = (&plan.worker.client, setting.replace('_', "-"));
    plan.worker.workload.check_option(setting)?;
    require(client.library.is_none(), &format!("--{option} works only with librdkafka"))?;
    require(
        !client.properties.expose().contains_key(property),
        &format!("--{option} sets {property}: give only one of them"),
    )
}

/// Overrides a value. Tables are merged, at any depth.
fn merge(base: &mut Value, over: Value) {
    match (base, over) {
        (Value::Object(base), Value::Object(over)) => {
            for (key, value) in over {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, over) => *base = over,
    }
}

impl Settings {
    /// The cluster that is meant: the one that is named, else the one whose containers or address are given, else the embedded one.
    pub(crate) fn cluster_meant(&self) -> &str {
        self.cluster.as_deref().unwrap_or_else(|| crate::drivers::implied_by(self))
    }

    /// These settings, overridden by those that `over` sets. Tables are merged.
    #[must_use]
    pub fn with(&self, over: &Settings) -> Settings {
        let mut both = Value::Object(self.given());
        merge(&mut both, Value::Object(over.given()));
        // Serialised settings always deserialise: a test checks that for every option.
        serde_json::from_value(both).unwrap_or_default()
    }

    /// These settings without the one of this name.
    #[must_use]
    pub fn without(&self, name: &str) -> Settings {
        let mut given = self.given();
        given.shift_remove(name);
        serde_json::from_value(Value::Object(given)).unwrap_or_default()
    }

    /// The names of the settings that are given.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.given().into_iter().map(|(name, _)| name).collect()
    }

    /// What is given, by the names of the settings.
    #[must_use]
    pub fn given(&self) -> Map<String, Value> {
        let Ok(Value::Object(mut map)) = serde_json::to_value(self) else { return Map::new() };
        map.retain(|_, value| !value.is_null());
        map
    }
}
