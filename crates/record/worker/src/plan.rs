//! The plan of a run: everything that determines its operations and faults.

pub use crate::action::Action;
pub use crate::options::WorkloadOptions;
use crate::schedule;
pub use crate::schedule::PlannedFault;
pub use crate::traffic::{KeyDist, Shape, TransactionMix};
pub use crate::workloads::Workload;
use perjury_cluster::FaultSettings;
pub use perjury_cluster::faults::{Odds, When};
use perjury_cluster::probe::NewTopic;
pub use perjury_cluster::{ApiKey, FaultType, Target, Trigger};
use perjury_history::{Acks, Configuration, IsolationLevel};
use perjury_secrets::Private;
use rand::RngExt;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The settings of the clients. Durations in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientSettings {
    /// The producers' `acks`.
    pub acks: Acks,
    /// The producers' `enable.idempotence`.
    pub idempotence: bool,
    /// The consumers' `isolation.level`.
    pub isolation_level: IsolationLevel,
    /// How long a send may take before its outcome is unknown (`message.timeout.ms`).
    pub send_timeout_ms: u64,
    /// How long a poll waits for its first record.
    pub poll_ms: u64,
    /// How many records a poll returns at most.
    pub poll_records_max: usize,
    /// The largest size that records are padded to, in bytes; each gets its own size. 0: no padding.
    #[serde(default)]
    pub record_size: usize,
    /// Whether records are also keyless, empty, binary or large, and have many headers or odd timestamps.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub varied_records: bool,
    /// Whether one member of the workload `group` uses the protocol of KIP-848, and the others the classic one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mixed_protocols: bool,
    /// By how many bytes each of its members pads what the coordinator has to store about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_size: Option<u16>,
    /// Further librdkafka properties; they override Perjury's.
    #[serde(
        default,
        skip_serializing_if = "Private::is_empty",
        serialize_with = "Private::in_plan"
    )]
    pub properties: Private<BTreeMap<String, String>>,
    /// The names of the properties that were given and have no effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
    /// The client library, unless it is librdkafka.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub library: Option<crate::driver::Library>,
}

impl ClientSettings {
    /// Whether some member of a group uses the consumer protocol of KIP-848.
    pub fn uses_consumer_protocol(&self) -> bool {
        self.mixed_protocols
            || self.properties.expose().get("group.protocol").is_some_and(|name| name == "consumer")
    }

    /// Whether consumers commit by themselves (`enable.auto.commit`).
    pub(crate) fn commits_by_itself(&self) -> bool {
        self.properties.expose().get("enable.auto.commit").is_some_and(|value| value == "true")
    }
}

impl Default for ClientSettings {
    fn default() -> Self {
        ClientSettings {
            acks: Acks::All,
            idempotence: true,
            isolation_level: IsolationLevel::ReadUncommitted,
            send_timeout_ms: 10_000,
            poll_ms: 100,
            poll_records_max: 500,
            record_size: 0,
            varied_records: false,
            mixed_protocols: false,
            member_size: None,
            properties: BTreeMap::new().into(),
            skipped: Vec::new(),
            library: None,
        }
    }
}

/// The topic under test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSettings {
    /// Its name.
    pub topic: String,
    /// How many partitions.
    pub partitions: i32,
    /// How many replicas each has.
    pub replication_factor: i32,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`.
    pub unclean_leader_election: bool,
    /// Further configuration of the topic, by Kafka's names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub configs: BTreeMap<String, String>,
    /// The settings above that a running cluster decides. Their values here mean nothing until it has.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub inherited: BTreeSet<Inherited>,
    /// A topic of that cluster whose settings are copied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub like: Option<String>,
}

/// A setting of a topic that may be left to its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Inherited {
    /// The number of partitions: at least one for each broker.
    Partitions,
    /// The number of replicas.
    ReplicationFactor,
    /// `min.insync.replicas`.
    MinInsyncReplicas,
    /// `unclean.leader.election.enable`.
    UncleanLeaderElection,
}

impl Default for TopicSettings {
    fn default() -> Self {
        TopicSettings {
            topic: "perjury-queue".into(),
            partitions: 4,
            replication_factor: 3,
            min_insync_replicas: 2,
            unclean_leader_election: false,
            configs: BTreeMap::new(),
            inherited: BTreeSet::new(),
            like: None,
        }
    }
}

impl TopicSettings {
    /// Whether the run decides this setting, and not the cluster.
    #[must_use]
    pub fn sets(&self, setting: Inherited) -> bool {
        !self.inherited.contains(&setting)
    }

    /// The request that creates it.
    #[must_use]
    pub fn request(&self) -> NewTopic {
        let own = [
            (
                Inherited::MinInsyncReplicas,
                "min.insync.replicas",
                self.min_insync_replicas.to_string(),
            ),
            (
                Inherited::UncleanLeaderElection,
                "unclean.leader.election.enable",
                self.unclean_leader_election.to_string(),
            ),
        ];
        let own = own.into_iter().filter(|(setting, ..)| self.sets(*setting));
        NewTopic {
            name: self.topic.clone(),
            partitions: self.partitions,
            replication_factor: i16::try_from(self.replication_factor).unwrap_or(i16::MAX),
            configs: own
                .map(|(_, name, value)| (name.to_owned(), value))
                .chain(self.configs.clone())
                .collect(),
        }
    }

    /// The history key of a partition: Kafka's own way to write a topic-partition.
    pub fn key(&self, partition: i32) -> String {
        format!("{}-{partition}", self.topic)
    }
}

/// Everything that determines a run's operations and faults. Durations in milliseconds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct WorkerPlan {
    /// Every random choice comes from it.
    pub seed: u64,
    /// What clients do.
    pub workload: Workload,
    /// How many clients work at a time.
    pub concurrency: u32,
    /// The target rate in operations per second, across all clients.
    pub rate: f64,
    /// The share of polls among operations, 0 to 1.
    pub poll_ratio: f64,
    /// How clients send their records.
    #[serde(default)]
    pub shape: Shape,
    /// The most records that a pipelining client sends at once.
    #[serde(default = "burst")]
    pub burst: u32,
    /// The options of its workload.
    #[serde(flatten, deserialize_with = "options_in_force")]
    pub options: WorkloadOptions,
    /// How long transactions are, and how they end.
    #[serde(default, skip_serializing_if = "TransactionMix::is_default")]
    pub transaction_mix: TransactionMix,
    /// How long the main phase lasts.
    pub time_limit_ms: u64,
    /// How long the cluster has after the last heal to come back.
    pub recovery_limit_ms: u64,
    /// How long the final reads may take.
    pub final_time_limit_ms: u64,
    /// How long a transaction may stay open (`transaction.timeout.ms`).
    #[serde(default = "transaction_timeout_ms")]
    pub transaction_timeout_ms: u64,
    /// The topic under test.
    pub topic: TopicSettings,
    /// The settings of the clients.
    pub client: ClientSettings,
    /// The requested faults. Empty: none.
    pub nemesis: Vec<Action>,
    /// The roles that faults aim at.
    pub targets: Vec<Target>,
    /// The mean time from a heal to the next fault.
    pub nemesis_interval_ms: u64,
    /// How long a fault lasts.
    pub fault_duration_ms: u64,
    /// How strong faults are.
    #[serde(default)]
    pub fault_settings: FaultSettings,
    /// Every fault is replaced by one that does nothing.
    #[serde(default)]
    pub disarmed: bool,
    /// The schedule. It follows from all of the above, unless it was written by hand: then faults may overlap, and in a
    /// file each can be a sentence such as `pause followers at 5s for 2s` ([`PlannedFault`]).
    #[serde(deserialize_with = "schedule::read_schedule")]
    pub schedule: Vec<PlannedFault>,
}

/// A plan that was written by hand may switch a flag off.
fn options_in_force<'de, D: serde::Deserializer<'de>>(
    from: D,
) -> Result<WorkloadOptions, D::Error> {
    WorkloadOptions::deserialize(from).map(|options| options.in_force())
}

/// The default transaction timeout in milliseconds: longer than a cluster takes to recover from a fault, but short enough
/// that a run can wait for a hanging transaction.
pub const fn transaction_timeout_ms() -> u64 {
    15_000
}

/// The default number of records that a pipelining client sends at once: enough for several batches.
pub const fn burst() -> u32 {
    32
}

/// How many records a batch of a pipelining client holds at most, unless its properties say otherwise: clients take turns.
/// librdkafka sends no further request while five records of an idempotent producer or more are in flight, so that only small
/// batches have others behind them.
const BATCHES: [&str; 2] = ["2", "8"];

impl WorkerPlan {
    /// Whether any of its producers is transactional.
    pub fn has_transactions(&self) -> bool {
        self.options.transactions.is_some() || self.workload.is_transactional()
    }

    /// How many records this thread sends at once, at most.
    pub(crate) fn burst_of(&self, thread: u32) -> u32 {
        match self.shape {
            Shape::Pipelined => self.burst,
            Shape::Mixed if thread % 2 == 1 => self.burst,
            Shape::OneByOne | Shape::Mixed => 1,
        }
    }

    /// How many records a batch of this thread holds at most, if it pipelines: `batch.num.messages`.
    pub(crate) fn batch_of(&self, thread: u32) -> &'static str {
        BATCHES[thread as usize / 2 % BATCHES.len()]
    }

    /// Computes the schedule of faults from seed and settings.
    ///
    /// The first fault comes after one interval, so that there is something to lose; the last one is healed inside the
    /// main phase. Kinds and targets take turns from a shuffled start, so that a short run has each of them.
    pub fn schedule_faults(&mut self) {
        self.schedule.clear();
        if self.nemesis.is_empty() || self.targets.is_empty() {
            return;
        }
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x6e65_6d65_7369_7321);
        let (first_kind, first_target) =
            (rng.random_range(0..self.nemesis.len()), rng.random_range(0..self.targets.len()));
        let interval = self.nemesis_interval_ms.clamp(100, u64::MAX / 4);
        let mut at = interval.min(self.time_limit_ms / 4);
        // One more than there may be, for `validate` to see.
        for fault in 0..=schedule::FAULTS_MAX {
            let duration_ms = self.fault_duration_ms;
            if at.saturating_add(duration_ms) > self.time_limit_ms {
                break;
            }
            let turn = fault as usize;
            let f = self.nemesis[(first_kind + turn) % self.nemesis.len()];
            let target =
                self.targets[(first_target + turn / self.nemesis.len()) % self.targets.len()];
            self.schedule.push(PlannedFault {
                fault,
                at_ms: at,
                duration_ms,
                f,
                on: None,
                target: f.aimed_at(target),
                partition: rng.random_range(0..self.topic.partitions.max(1)),
                pick: rng.random(),
                with: BTreeMap::new(),
            });
            let pause = rng.random_range(interval / 2..=interval * 3 / 2);
            at = at.saturating_add(duration_ms).saturating_add(pause);
        }
    }

    /// What clients and cluster are configured to promise, for the contract.
    pub fn configuration(&self, fsync_before_ack: Option<bool>) -> Configuration {
        let mut configuration = Configuration {
            acks: Some(self.client.acks),
            idempotence: Some(self.client.idempotence),
            isolation_level: Some(self.client.isolation_level),
            replication_factor: u32::try_from(self.topic.replication_factor).ok(),
            min_insync_replicas: u32::try_from(self.topic.min_insync_replicas)
                .ok()
                .filter(|_| self.topic.sets(Inherited::MinInsyncReplicas)),
            unclean_leader_election: self
                .topic
                .sets(Inherited::UncleanLeaderElection)
                .then_some(self.topic.unclean_leader_election),
            fsync_before_ack,
            delivery_timeout_ms: Some(self.client.send_timeout_ms),
            auto_commit: Some(false),
            max_in_flight: Some(if self.client.idempotence || self.client.library.is_some() {
                5
            } else {
                1_000_000
            }),
            retries: Some(i32::MAX.unsigned_abs().into()),
            sources: self.sources(),
            ..Configuration::default()
        };
        for (name, value) in self.client.properties.expose() {
            // Most properties decide nothing; librdkafka itself refuses values that it does not have.
            let _ = configuration.set(name, value, "client property");
        }
        self.workload.configure(&mut configuration);
        if self.options.transactions.is_some() {
            // Only the operations with a transactional id are transactions.
            configuration.transactional = None;
        }
        let sources = &mut configuration.sources;
        sources
            .extend(configuration.compacted.map(|_| ("compacted".into(), "the workload".into())));
        sources.extend(fsync_before_ack.map(|_| ("fsync_before_ack".into(), "the driver".into())));
        configuration
    }

    /// Where the values of the configuration come from, as far as the values themselves show it.
    fn sources(&self) -> BTreeMap<String, String> {
        let (client, usual) = (&self.client, ClientSettings::default());
        let given = |is_usual| if is_usual { "Perjury's default" } else { "the plan" };
        let idempotence = match client.acks {
            Acks::All => given(client.idempotence),
            Acks::None | Acks::Leader => "acks turns it off",
        };
        let of_library =
            if client.library.is_some() { given(true) } else { "librdkafka's default" };
        let is_committed = client.isolation_level == IsolationLevel::ReadCommitted;
        let sources = [
            ("acks", given(client.acks == usual.acks)),
            ("idempotence", idempotence),
            ("isolation_level", given(is_committed == self.has_transactions())),
            ("delivery_timeout_ms", given(client.send_timeout_ms == usual.send_timeout_ms)),
            ("auto_commit", given(true)),
            ("max_in_flight", of_library),
            ("retries", of_library),
            ("replication_factor", "requested for the topic"),
            ("min_insync_replicas", "requested for the topic"),
            ("unclean_leader_election", "requested for the topic"),
            ("transactional", "the workload"),
            ("sub_via", "the workload"),
        ];
        sources.into_iter().map(|(field, source)| (field.into(), source.into())).collect()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn plan(seed: u64) -> WorkerPlan {
        let mut plan = WorkerPlan {
            seed,
            workload: Workload::Queue,
            concurrency: 4,
            rate: 100.0,
            poll_ratio: 0.5,
            shape: Shape::OneByOne,
            burst: burst(),
            options: WorkloadOptions::default(),
            transaction_mix: TransactionMix::default(),
            time_limit_ms: 30_000,
            recovery_limit_ms: 10_000,
            final_time_limit_ms: 10_000,
            transaction_timeout_ms: transaction_timeout_ms(),
            topic: TopicSettings::default(),
            client: ClientSettings::default(),
            nemesis: vec![FaultType::Kill.into(), FaultType::Pause.into()],
            targets: vec![Target::Leader, Target::Follower, Target::All],
            nemesis_interval_ms: 3_000,
            fault_duration_ms: 2_000,
            fault_settings: FaultSettings::default(),
            disarmed: false,
            schedule: Vec::new(),
        };
        plan.schedule_faults();
        plan
    }

    #[test]
    fn the_schedule_follows_from_the_seed_and_stays_inside_the_main_phase() {
        assert_eq!(plan(7).schedule, plan(7).schedule);
        assert_ne!(plan(7).schedule, plan(8).schedule);
        for seed in 0..200 {
            let plan = plan(seed);
            assert!(plan.schedule.len() >= 3, "seed {seed}");
            assert!(plan.schedule.iter().all(|f| f.at_ms + f.duration_ms <= plan.time_limit_ms));
            assert!(plan.schedule.windows(2).all(|w| w[0].at_ms + w[0].duration_ms < w[1].at_ms));
            assert!(
                plan.schedule.iter().any(|f| f.f == FaultType::Kill)
                    && plan.schedule.iter().any(|f| f.f == FaultType::Pause)
            );
        }
    }

    #[test]
    fn a_plan_survives_its_json_form() {
        let plan = plan(3);
        let text = serde_json::to_string(&plan).unwrap();
        assert_eq!(serde_json::from_str::<WorkerPlan>(&text).unwrap(), plan);
    }

    #[test]
    fn every_value_of_the_configuration_says_where_it_comes_from() {
        let mut plan = plan(1);
        (plan.client.acks, plan.client.idempotence) = (Acks::Leader, false);
        plan.client.properties.expose_mut().insert("retries".into(), "0".into());
        let mut config = serde_json::to_value(plan.configuration(Some(true))).unwrap();
        let sources = config.as_object_mut().unwrap().remove("sources").unwrap();
        for field in config.as_object().unwrap().keys() {
            assert!(sources[field].is_string(), "{field}");
        }
        assert_eq!(sources["acks"], "the plan");
        assert_eq!(sources["retries"], "client property");
        assert_eq!(sources["isolation_level"], "Perjury's default");
    }

    #[test]
    fn a_schedule_without_end_is_refused_and_not_made() {
        for (interval, duration) in [(0, 0), (u64::MAX, 0), (100, u64::MAX), (3_000, 5_000)] {
            let mut endless = plan(1);
            endless.time_limit_ms = u64::MAX / 2;
            (endless.nemesis_interval_ms, endless.fault_duration_ms) = (interval, duration);
            endless.schedule_faults();
            let is_endless = interval < u64::MAX && duration < u64::MAX;
            assert_eq!(endless.validate().is_err(), is_endless, "{interval} {duration}");
        }
    }
}
