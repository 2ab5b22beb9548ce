//! The explicit settings of a run: the options of `perjury run`, and the tables of a plan file with the same names.
//! [`crate::resolve`] turns them into a plan.

use crate::overrides::{Overrides, merge};
use crate::values::{Clients, Pair, Span, table};
use perjury_history::{Acks, IsolationLevel};
use perjury_secrets::Private;
use perjury_worker::plan::{KeyDist, Shape, Target, Workload};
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
    /// Whatever the faults need: namespaces if root allows them, else the proxy, else the host's network.
    Auto,
    /// Everything on the host's network.
    Host,
    /// A network namespace for each node. Needs root.
    Namespaces,
    /// Clients reach nodes through a proxy that understands Kafka's protocol.
    Proxy,
    /// Namespaces and the proxy.
    Both,
}

/// The settings of a run. An omitted setting has the default that its description names.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema, clap::Args)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// The name of this matrix entry in run names; derived from its content when absent.
    #[arg(skip)]
    pub label: Option<String>,

    /// The cluster to test [default: testbed, or what --bootstrap-server, --compose or --container imply].
    ///
    /// testbed is embedded in this program; kafka, chronik and tansu are started for you; attach uses a cluster that
    /// is already running; containers finds brokers in Docker or Podman; command starts and breaks nodes with your own commands. Other names come from this
    /// machine's clusters.toml.
    #[arg(long, help_heading = CLUSTER)]
    pub cluster: Option<String>,
    /// Test this application of the machine's applications.toml instead of the cluster, as `perjury app` does.
    #[arg(long, value_name = "NAME", help_heading = CLUSTER)]
    pub app: Option<String>,
    /// Version of Apache Kafka. It is downloaded once, with Maven.
    #[arg(long, value_name = "VERSION", help_heading = CLUSTER)]
    pub cluster_version: Option<String>,
    /// Upgrade Apache Kafka to this version during the run, one node after the other, among the other faults.
    #[arg(long, value_name = "VERSION", help_heading = CLUSTER)]
    pub upgrade_to: Option<String>,
    /// Number of nodes [default: 3; 1 for tansu; those of a layout].
    #[arg(long, visible_alias = "brokers", help_heading = CLUSTER)]
    pub nodes: Option<u32>,
    /// Give Apache Kafka a controller of its own, which no fault hits. It then elects leaders while most brokers are down.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLUSTER)]
    pub separate_controller: Option<bool>,
    /// Number of log directories of each broker of Apache Kafka [default: 1].
    #[arg(long, value_name = "NUMBER", help_heading = CLUSTER)]
    pub log_dirs: Option<u32>,
    /// Path of the program that a node runs. CHRONIK_SERVER and TANSU_SERVER also name it.
    #[arg(long, value_name = "PATH", help_heading = CLUSTER)]
    pub binary: Option<PathBuf>,
    /// Setting of the nodes, such as a line of Kafka's server.properties. Repeatable.
    #[arg(long, value_name = "KEY=VALUE", help_heading = CLUSTER)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub cluster_set: Option<Vec<Pair>>,
    /// Bug to switch on in the testbed. Repeatable; `perjury testbed bugs` lists them.
    #[arg(long = "bug", value_name = "BUG", help_heading = CLUSTER)]
    pub bugs: Option<Vec<String>>,
    /// How chronik's nodes are configured: files (version 2) or variables (before version 2).
    #[arg(long, value_parser = ["files", "variables"], help_heading = CLUSTER)]
    pub profile: Option<String>,
    /// Addresses of a running cluster: host:port,…
    #[arg(short, long, value_name = "ADDRESSES", visible_alias = "bootstrap-servers", help_heading = CLUSTER)]
    pub bootstrap_server: Option<String>,
    /// Compose file with the brokers. Its containers are started for the run, and removed after it.
    #[arg(long, value_name = "FILE", help_heading = CLUSTER)]
    pub compose: Option<PathBuf>,
    /// Running containers with the brokers, by name or as LABEL=VALUE. Repeatable.
    #[arg(long = "container", value_name = "NAME", help_heading = CLUSTER)]
    pub containers: Option<Vec<String>>,
    /// Client property, by librdkafka's or Java's name. Repeatable; give secrets as KEY=env:NAME or KEY=file:PATH.
    #[arg(short = 'X', value_name = "KEY=VALUE", help_heading = CLUSTER)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub properties: Option<Vec<Pair>>,
    /// File of client properties, as for Kafka's own tools; its bootstrap.servers stands in for -b. Its secrets are not copied anywhere.
    #[arg(long, value_name = "FILE", help_heading = CLUSTER)]
    pub command_config: Option<PathBuf>,
    /// TOML file that describes the nodes.
    ///
    /// For --cluster command: the command that runs each node, or those that start, stop and break it. For --cluster chronik: each node's arguments
    /// and variables.
    #[arg(long, value_name = "FILE", help_heading = CLUSTER)]
    pub layout: Option<PathBuf>,
    /// Allow faults in a cluster that Perjury did not start. Only for a cluster that you may break.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLUSTER)]
    pub i_own_this_cluster: Option<bool>,
    /// Prefix for topics, groups and transactional ids on an existing cluster [default: perjury].
    #[arg(long, help_heading = CLUSTER)]
    pub topic_prefix: Option<String>,
    /// How long the cluster may take to become ready [default: 30s, more for clusters that start slowly].
    #[arg(long, alias = "formation-limit", value_name = "DURATION", help_heading = CLUSTER)]
    pub formation_time_limit: Option<Span>,

    /// What the clients do [default: queue]. `perjury workloads` lists the choices.
    #[arg(short, long, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    pub workload: Option<Workload>,
    /// Client library: librdkafka, java, franz-go, sarama, kafka-go, kafkajs, kafka-python, aiokafka, or a name in this machine's clients.toml [default: librdkafka; java for the workload share].
    #[arg(long, value_name = "NAME", help_heading = CLIENTS)]
    pub client: Option<String>,
    /// Version of the client library. Its package manager downloads it once [default: the newest that Perjury knows; for java, that of --cluster kafka].
    #[arg(long, value_name = "VERSION", help_heading = CLIENTS)]
    pub client_version: Option<String>,
    /// Shell command that starts the driver of another client library. `perjury doctor` tries it.
    #[arg(long, value_name = "CMD", help_heading = CLIENTS)]
    #[serde(serialize_with = "Private::optional_in_plan")]
    #[schemars(with = "Option<String>")]
    pub client_command: Option<Private>,
    /// Faults to inject, comma-separated [default: kill].
    ///
    /// Such as kill, pause, partition, one-way, isolate-leader, loss, drop-response, disk-full, clock-skew, reassign. none
    /// injects nothing; noop injects faults that do nothing. An unknown name prints the list of all names.
    #[arg(long, visible_alias = "faults", value_name = "FAULTS", value_delimiter = ',', help_heading = FAULTS)]
    pub nemesis: Option<Vec<String>>,
    /// Roles to aim faults at, in turn, comma-separated [default: leader,all,leader,follower].
    ///
    /// leader, follower, followers (all of them), controller, coordinator, share-coordinator, random, all, node:NUMBER. Name a role
    /// twice to hit it twice as often.
    #[arg(long, value_delimiter = ',', help_heading = FAULTS)]
    #[schemars(with = "Option<Vec<String>>")]
    pub target: Option<Vec<Target>>,
    /// A fault at a fixed time or on an event, instead of --nemesis and --target. Repeatable; faults may overlap.
    ///
    /// KIND [ROLE] [of PARTITION] [at TIME] [on EVENT] for TIME [with KEY=VALUE,…], such as "pause followers at 5s for 2s" or
    /// "kill on end-txn for 2s". Events: ack, lost-ack, commit, end-txn, lost-end-txn, rebalance, election, isr-shrink, isr-grow,
    /// recovery.
    #[arg(long, value_name = "FAULT", help_heading = FAULTS)]
    pub schedule: Option<Vec<String>>,
    /// A predefined run, such as acks1-lost-leader. It sets the topic, the clients and the faults.
    #[arg(skip)]
    pub named_plan: Option<String>,
    /// Mean time from the end of a fault to the next one [default: 3s, more for clusters that start slowly and in runs of many
    /// hours].
    #[arg(long, value_name = "DURATION", help_heading = FAULTS)]
    pub nemesis_interval: Option<Span>,
    /// How long a fault lasts [default: 2500ms, more for clusters that fail over slowly].
    #[arg(long, value_name = "DURATION", help_heading = FAULTS)]
    pub fault_duration: Option<Span>,
    /// Strength of the faults. Repeatable.
    ///
    /// Keys: loss-percent, delay-ms, bandwidth-kbit, api (such as Produce or EndTxn), frames (0 for all),
    /// tail-percent, flips, log-suffix, skew-ms.
    #[arg(long, value_name = "KEY=VALUE", help_heading = FAULTS)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub fault_set: Option<Vec<Pair>>,
    /// Replace every fault by one that does nothing. The verdict must then be unknown.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = FAULTS)]
    pub disarm: Option<bool>,
    /// How nodes and clients are connected [default: auto].
    #[arg(long, value_enum, help_heading = FAULTS)]
    pub network: Option<Network>,
    /// Give each node its own disk of this size in MiB. Needs root; disk faults imply it.
    #[arg(long, value_name = "MIB", num_args = 0..=1, default_missing_value = "512", help_heading = FAULTS)]
    pub own_disk: Option<u32>,
    /// Give each node its own clock. clock-skew implies it. Apache Kafka and others need libfaketime for it.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = FAULTS)]
    pub own_clock: Option<bool>,

    /// How long the clients work [default: 30s; 90s with --upgrade-to].
    ///
    /// The time starts once the clients receive answers. A bare number is seconds.
    #[arg(long, visible_alias = "duration", value_name = "DURATION", help_heading = CLIENTS)]
    pub time_limit: Option<Span>,
    /// Stop at the first violation that no later event can undo. What was acknowledged is still read back.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = FAULTS)]
    pub fail_fast: Option<bool>,
    /// How long anything may go without progress after the last fault [default: 20s, more for slow clusters and long timeouts].
    #[arg(long, value_name = "DURATION", help_heading = FAULTS)]
    pub recovery_time_limit: Option<Span>,
    /// How long the final reads may take [default: 60s, more after many hours].
    #[arg(long, value_name = "DURATION", help_heading = CLIENTS)]
    pub final_time_limit: Option<Span>,
    /// Operations per second to aim for, over all clients [default: 800].
    #[arg(long, help_heading = CLIENTS)]
    pub rate: Option<f64>,
    /// Number of clients, or 3n for three per node [default: 16].
    #[arg(short, long, help_heading = CLIENTS)]
    pub concurrency: Option<Clients>,
    /// Share of polls among the operations, from 0 to 1 [default: 0.35].
    #[arg(long, help_heading = CLIENTS)]
    pub poll_ratio: Option<f64>,
    /// How clients send records: one-by-one, pipelined, or mixed [default: mixed].
    ///
    /// A pipelining client sends several records at once, in batches, with several requests in flight. With mixed,
    /// every other client does. -X linger.ms, batch.num.messages and compression.type shape the batches.
    #[arg(long, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    pub shape: Option<Shape>,
    /// Most records that a pipelining client sends at once [default: 32].
    #[arg(long, value_name = "RECORDS", help_heading = CLIENTS)]
    pub burst: Option<u32>,
    /// How each client spreads its sends over partitions: uniform, or exponential (a few hot ones that take turns)
    /// [default: uniform; exponential in transactions].
    #[arg(long, value_name = "DISTRIBUTION", help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    pub key_dist: Option<KeyDist>,
    /// Let every second client of the workload compacted write in transactions, and abort half of them.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLIENTS)]
    pub transactions: Option<bool>,
    /// Length and fate of transactions. Repeatable.
    ///
    /// Keys: steps_max (sends and polls in one; 4), abort_one_in (10), crash_one_in (the client ends before its commit; 60).
    #[arg(long, value_name = "KEY=NUMBER", help_heading = CLIENTS)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, u8>>")]
    pub transaction_mix: Option<Vec<Pair>>,
    /// Pad records to random sizes up to this one; 0 pads none [default: 0].
    #[arg(long, value_name = "BYTES", help_heading = CLIENTS)]
    pub record_size: Option<usize>,
    /// Also send records that are keyless, empty, binary or near the size limit, or have many headers or odd timestamps.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLIENTS)]
    pub varied_records: Option<bool>,
    /// Let one member of the workload group use the protocol of KIP-848, and the others the classic one.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLIENTS)]
    pub mixed_protocols: Option<bool>,
    /// Pad what the coordinator stores about each member of the workload group, so that a few members weigh as much as hundreds.
    #[arg(long, value_name = "BYTES", help_heading = CLIENTS)]
    pub member_size: Option<u16>,
    /// Let the workload admin also delete records up to the end of a log, shorten retention, reset and delete groups, and create topics again.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = CLIENTS)]
    pub destructive_admin: Option<bool>,
    /// Let transactional ids begin at this producer epoch. After 32766 their coordinator has to hand out a new producer id.
    #[arg(long, value_name = "EPOCH", help_heading = CLIENTS)]
    pub producer_epoch: Option<i16>,
    /// Let the partitions of the topic begin at this offset. From 2147483648 on, an offset does not fit a signed integer of 32 bits.
    #[arg(long, value_name = "OFFSET", help_heading = CLIENTS)]
    pub first_offset: Option<i64>,
    /// Time that the cluster must not exceed, such as gap_ms=5000. Repeatable; exceeding it is a violation.
    ///
    /// Names: gap_ms (no write is acknowledged), election_ms, recovery_ms, stuck_ms (one operation takes this long),
    /// delivery_ms (a consumer polls and does not get a record that is there).
    #[arg(long, value_name = "NAME=MS", help_heading = CHECKS)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, u64>>")]
    pub budget: Option<Vec<Pair>>,

    /// Number of partitions [default: 4, or one for each broker of a larger running cluster].
    #[arg(long, help_heading = TOPIC)]
    pub partitions: Option<i32>,
    /// Copy the settings and the replication factor of this topic of a running cluster. The topic itself is only described.
    #[arg(long, value_name = "TOPIC", help_heading = TOPIC)]
    pub like_topic: Option<String>,
    /// Setting of the topic, by Kafka's name. Repeatable.
    #[arg(long, value_name = "KEY=VALUE", help_heading = TOPIC)]
    #[serde(with = "table")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub topic_set: Option<Vec<Pair>>,
    /// Move records to remote storage within seconds, and read them back from there.
    ///
    /// With --cluster kafka the brokers get Kafka's LocalTieredStorage. Any other cluster must have tiered storage enabled.
    #[arg(long, num_args = 0..=1, default_missing_value = "true", help_heading = TOPIC)]
    pub tiered_storage: Option<bool>,
    /// Replicas of each partition [default: one per node, at most 3; or a running cluster's default.replication.factor].
    #[arg(long, help_heading = TOPIC)]
    pub replication_factor: Option<i32>,
    /// min.insync.replicas of the topic [default: a majority of the replicas, or a running cluster's own].
    #[arg(long, visible_alias = "min-insync", help_heading = TOPIC)]
    pub min_insync_replicas: Option<i32>,
    /// unclean.leader.election.enable of the topic: a replica that is out of sync may become leader [default: false, or
    /// a running cluster's own].
    #[arg(long, visible_alias = "unclean", num_args = 0..=1, default_missing_value = "true", help_heading = TOPIC)]
    pub unclean_leader_election: Option<bool>,
    /// acks of the producers: 0, 1 or all [default: all].
    #[arg(long, allow_negative_numbers = true, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    pub acks: Option<Acks>,
    /// enable.idempotence of the producers [default: true with acks=all].
    #[arg(long, help_heading = CLIENTS)]
    pub idempotence: Option<bool>,
    /// isolation.level of the consumers: read_uncommitted or read_committed [default: read_uncommitted].
    ///
    /// Transactional workloads read committed by default.
    #[arg(long, help_heading = CLIENTS)]
    #[schemars(with = "Option<String>")]
    pub isolation_level: Option<IsolationLevel>,
    /// How long a send may take; after that its outcome is unknown [default: 10s].
    #[arg(long, value_name = "DURATION", help_heading = CLIENTS)]
    pub send_timeout: Option<Span>,

    /// Deprecated: fields of a run's `plan.json`, which override the settings. None may name a program, a file or an address.
    #[arg(skip)]
    #[schemars(extend("deprecated" = true))]
    pub plan: Option<Overrides>,
}

impl Settings {
    /// The cluster that is meant: the one that is named, else the one whose containers or address are given, else the embedded one.
    pub(crate) fn cluster_meant(&self) -> &str {
        let usual = match self {
            Settings { compose: Some(_), .. } | Settings { containers: Some(_), .. } => {
                "containers"
            }
            Settings { bootstrap_server: Some(_), .. } => "attach",
            _ => "testbed",
        };
        self.plan.as_ref().and_then(Overrides::driver).or(self.cluster.as_deref()).unwrap_or(usual)
    }

    /// These settings, overridden by those that `over` sets. Tables are merged.
    #[must_use]
    pub fn with(&self, over: &Settings) -> Settings {
        let mut both = Value::Object(self.given());
        merge(&mut both, Value::Object(over.given()));
        // Serialised settings always deserialise: a test checks that for every option.
        serde_json::from_value(both).unwrap_or_default()
    }

    /// The names of the settings that are given.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.given().into_iter().map(|(name, _)| name).collect()
    }

    /// What is given, by the names of the settings.
    pub(crate) fn given(&self) -> Map<String, Value> {
        let Ok(Value::Object(mut map)) = serde_json::to_value(self) else { return Map::new() };
        map.retain(|_, value| !value.is_null());
        map
    }
}
