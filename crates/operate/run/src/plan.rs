//! The plan of one run: the cluster, and everything that determines operations and faults.

use crate::defaults::placement_for_faults;
use crate::drivers::{Capabilities, Program};
use perjury_checker::Options;
use perjury_cluster::Placement;
use perjury_history::{Claim, Claims, Configuration, Maintenance};
use perjury_secrets::Private;
use perjury_worker::options::{ClusterFacts, require};
use perjury_worker::plan::{Action, PlannedFault, WorkerPlan};
use perjury_worker::workloads::Workload;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The cluster under test.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ClusterPlan {
    /// The driver's name.
    pub driver: String,
    /// How many nodes.
    pub nodes: u32,
    /// Whether they are only brokers, and one more process is their controller.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub separate_controller: bool,
    /// How many log directories each has, unless it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_dirs: Option<u32>,
    /// The program of a node; the running `perjury` itself when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binary: Option<PathBuf>,
    /// The version of the software, where the driver fetches it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The version that an upgrade leads to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade_to: Option<String>,
    /// The nodes' own settings in addition to the driver's, such as lines of Kafka's `server.properties`.
    #[serde(
        default,
        skip_serializing_if = "Private::is_empty",
        serialize_with = "Private::in_plan"
    )]
    pub settings: Private<BTreeMap<String, String>>,
    /// The testbed's bugs that are switched on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bugs: Vec<String>,
    /// The style in which nodes are configured, where the driver has several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// `host:port,…` of an existing cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bootstrap: Option<String>,
    /// A file that describes the nodes: their commands, or their configuration as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layout: Option<PathBuf>,
    /// Whether that layout has the command `run`, so that its nodes are children of this process.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub foreground: bool,
    /// The compose file whose containers are started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compose: Option<PathBuf>,
    /// Running containers, by names or by labels as `KEY=VALUE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<String>,
    /// Whether faults may be injected into a cluster that was not started here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub own: bool,
    /// The prefix for topics created on an existing cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_prefix: Option<String>,
    /// The name under which the machine's `clusters.toml` describes this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub described_as: Option<String>,
    /// Where the nodes run, which determines the possible faults.
    #[serde(default)]
    pub placement: Placement,
    /// How long the cluster may take to form, in milliseconds.
    pub formation_limit_ms: u64,
}

impl ClusterPlan {
    /// A cluster of `nodes` nodes without further settings.
    #[must_use]
    pub fn new(driver: &str, nodes: u32) -> Self {
        ClusterPlan {
            driver: driver.to_owned(),
            nodes,
            formation_limit_ms: Capabilities::of(driver).formation_limit_ms,
            ..ClusterPlan::default()
        }
    }

    /// Whether the cluster was there before the run and stays after it, with all of its topics.
    #[must_use]
    pub fn outlives_runs(&self) -> bool {
        self.capabilities().outlives_runs
    }

    /// Whether it is the embedded cluster or the Apache Kafka that Perjury starts, whose features need no survey.
    #[must_use]
    pub fn is_known(&self) -> bool {
        self.capabilities().is_known
    }

    /// Whether `binary` names the program of its nodes.
    #[must_use]
    pub fn takes_program(&self) -> bool {
        !matches!(self.capabilities().program, Program::Unused(_))
    }

    /// What Perjury sets on its brokers unless `settings` has it.
    #[must_use]
    pub fn presets(&self) -> BTreeMap<String, String> {
        let mut all = perjury_cluster::drivers::kafka::presets(self.nodes as usize);
        all.retain(|name, _| self.capabilities().has_kafka_internals && !name.contains("listener"));
        all
    }

    /// Whether a run may ask for other leaders and replicas. The embedded cluster does not serve that.
    #[must_use]
    pub fn may_move_leaders(&self) -> bool {
        !self.capabilities().is_embedded && (self.own || !self.outlives_runs())
    }

    /// Whether groups and transactional ids can be given other coordinators.
    #[must_use]
    pub fn can_move_coordinators(&self) -> bool {
        self.capabilities().has_kafka_internals && self.nodes > 1
    }

    /// Whether the cluster tells its own size, and its own settings are under test.
    #[must_use]
    pub fn is_found(&self) -> bool {
        self.capabilities().is_found
    }

    /// What the declarations of settings may ask about it.
    #[must_use]
    pub fn facts(&self) -> ClusterFacts<'_> {
        ClusterFacts {
            nodes: self.nodes,
            separate_controller: self.separate_controller,
            can_move_coordinators: self.can_move_coordinators(),
            storage: self.storage(),
            settings: self.settings.expose(),
        }
    }

    /// Validates the cluster plan.
    ///
    /// # Errors
    /// A message with the invalid setting and its allowed values.
    pub fn validate(&self) -> Result<(), String> {
        if self.nodes == 0 || self.nodes > 9 {
            return Err(format!("a cluster must have 1 to 9 nodes, not {}", self.nodes));
        }
        if let Some(mib) = self.placement.disk_mib.filter(|mib| !(8..=65_536).contains(mib)) {
            return Err(format!("a node's own disk must have 8 to 65536 MiB, not {mib}"));
        }
        let can = self.capabilities();
        require(
            self.bugs.is_empty() || can.is_embedded,
            "only the embedded cluster has bugs to switch on",
        )?;
        require(
            self.upgrade_to.is_none() || can.has_releases,
            "--upgrade-to works only with --cluster kafka",
        )?;
        self.validate_controller()?;
        self.validate_storage()?;
        require(
            can.takes_containers || (self.compose.is_none() && self.containers.is_empty()),
            "--compose and --container work only with --cluster containers",
        )?;
        // The addresses of containers choose among their listeners.
        require(
            self.bootstrap.is_none() || can.takes_addresses || can.takes_containers,
            "-b works only with --cluster attach",
        )?;
        self.driver_kind().validate(self)
    }

    fn validate_controller(&self) -> Result<(), String> {
        let why = match () {
            () if !self.separate_controller => return Ok(()),
            () if !self.capabilities().has_kafka_internals => "works only with --cluster kafka",
            () if self.upgrade_to.is_some() => "does not work with --upgrade-to",
            () if self.placement.namespaces => {
                "does not work with network namespaces, which faults between brokers need"
            }
            () => return Ok(()),
        };
        Err(format!("--separate-controller {why}"))
    }
}

/// The resolved plan of one run, as `plan.json` holds it. The same plan generates the same operations and faults again.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunPlan {
    /// The version of this file's format.
    #[serde(default)]
    pub format: perjury_store::FormatVersion<1>,
    /// The run's name: the folder in the store.
    pub name: String,
    /// The named plan whose steps run instead of the schedule, such as `raft-failover`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<Scenario>,
    /// The cluster.
    pub cluster: ClusterPlan,
    /// The application that is tested on it, instead of the cluster itself. Operations and faults then come from there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<perjury_app::AppPlan>,
    /// Present if the run only watches its cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch: Option<crate::watch::WatchPlan>,
    /// Present if other runs may share its cluster and its faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<crate::round::InRound>,
    /// Operations and faults.
    #[serde(flatten)]
    pub worker: WorkerPlan,
    /// Availability budgets, in milliseconds: `gap_ms`, `election_ms`, `recovery_ms`, `stuck_ms`, `delivery_ms`. Exceeding one is a
    /// violation; without one, nothing was promised.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub budgets: BTreeMap<String, u64>,
    /// Whether clients and faults end with the first violation that no later event can undo. What was acknowledged until then is still
    /// read back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail_fast: bool,
    /// The sequences of earlier findings, which the workload `protocol` replays first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_sequences: Vec<perjury_explorer::KeptSequence>,
    /// Whether the run also notes what its cluster supports and which faults are possible.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub survey: bool,
    /// The options of the check on which the verdict depends, such as `--ignore=unseen`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub check_options: Vec<String>,
    /// For each field of the history's configuration, the option that set it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: BTreeMap<String, String>,
    /// A sentence for each setting that was given and has no effect.
    #[serde(skip)]
    pub without_effect: Vec<String>,
    /// Where a run of it comes from. That is stored beside the plan, which may be repeated on another build.
    #[serde(skip)]
    pub provenance: perjury_store::Provenance,
}

/// The budgets that exist.
const BUDGETS: [&str; 5] = ["gap_ms", "election_ms", "recovery_ms", "stuck_ms", "delivery_ms"];
/// Named plans whose steps wait for each other, which no schedule can express.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Scenario {
    /// Form and measure; 100 messages, all read back; twice 1,000 messages with a leader kill in the middle.
    RaftFailover,
    /// Form and make the first contact, and start no client. An audit of somebody's own cluster begins with it.
    FirstContact,
}

impl RunPlan {
    /// Names the topic under test. A cluster that outlives its runs keeps their topics, so that each run needs another one:
    /// its name ends with `suffix`.
    pub(crate) fn name_topic(&mut self, suffix: &str) {
        if let Some(topic) = self.lasting_topic() {
            self.worker.topic.topic = topic.to_owned();
        } else if let Some(prefix) = &self.cluster.topic_prefix {
            self.worker.topic.topic = format!("{prefix}-{}{suffix}", self.worker.workload.as_str());
        }
    }

    /// The topic under test, if it outlives the run.
    pub(crate) fn lasting_topic(&self) -> Option<&str> {
        self.watch.as_ref()?.topic.as_deref()
    }

    /// The addresses that clients begin with. During a watch brokers may get others, so those of the user come first.
    pub(crate) fn addresses(&self, driver: &dyn perjury_cluster::Driver) -> String {
        let (given, found) = (self.bootstrap_of_watch(), driver.bootstrap_servers());
        let others = found.split(',').filter(|address| !given.contains(address));
        Vec::from_iter(given.iter().copied().chain(others)).join(",")
    }

    /// The addresses that the user of a watch has given.
    pub(crate) fn bootstrap_of_watch(&self) -> Vec<&str> {
        let given = self.cluster.bootstrap.iter().filter(|_| self.watch.is_some());
        given.flat_map(|all| all.split(',')).map(str::trim).filter(|one| !one.is_empty()).collect()
    }

    /// What clients and cluster are configured to promise, and where each value comes from.
    pub(crate) fn configuration(&self) -> Configuration {
        let mut config = self.worker.configuration(self.cluster.capabilities().fsync_before_ack);
        config.sources.extend(self.sources.clone());
        // In a watch, only the operations with a transactional id are transactions.
        config.transactional = config.transactional.filter(|_| self.watch.is_none());
        config
    }

    /// What the recorder can vouch for. Others may operate a cluster
    /// that outlives it, and join a group that the user named.
    pub(crate) fn claims(&self) -> impl Iterator<Item = Claim> {
        let (is_shared, is_old) = (self.cluster.outlives_runs(), self.lasting_topic().is_some());
        let shares_group = is_shared
            && self.worker.workload == Workload::Group
            && self.worker.client.properties.expose().contains_key("group.id");
        Claims::of_perjury().filter(move |claim| match claim {
            Claim::AllFaults => !is_shared,
            Claim::StartedEmpty => !is_old,
            Claim::AllPolls => !shares_group,
            _ => true,
        })
    }

    /// The expected duration of the run in milliseconds: the time limit, plus the time to form the cluster, recover from the last
    /// fault and read to the end.
    pub fn expected_ms(&self) -> u64 {
        self.worker.time_limit_ms + self.cluster.capabilities().overhead_ms
    }

    /// Validates the plan.
    ///
    /// # Errors
    /// A message with the invalid setting and its allowed values.
    pub fn validate(&self) -> Result<(), String> {
        perjury_store::RunId::new(&self.name, "time")
            .map_err(|error| format!("{:?} is not a valid run name: {}", self.name, error.why))?;
        self.cluster.validate()?;
        if self.worker.workload.needs_share_groups() && self.cluster.capabilities().is_embedded {
            return Err("the embedded cluster has no share groups: give --cluster kafka".into());
        }
        if let Some(app) = &self.application {
            app.validate()?;
            if self.cluster.nodes != 1 || !self.cluster.is_known() {
                return Err("an application is tested on one node of testbed or kafka".into());
            }
        }
        for kept in &self.kept_sequences {
            kept.validate().map_err(|why| format!("kept_sequences: {why}"))?;
        }
        for word in &self.check_options {
            Options::default()
                .with_argument(word)
                .map_err(|why| format!("check_options: {why}"))?;
        }
        if let Some(name) = self.budgets.keys().find(|name| !BUDGETS.contains(&name.as_str())) {
            return Err(format!("there is no budget {name:?}; they are: {}", BUDGETS.join(", ")));
        }
        if !self.cluster.is_found()
            && i64::from(self.worker.topic.replication_factor) > i64::from(self.cluster.nodes)
        {
            return Err(format!(
                "the replication factor {} needs as many nodes, but there are {}",
                self.worker.topic.replication_factor, self.cluster.nodes
            ));
        }
        self.validate_maintenance()?;
        self.validate_tiers()?;
        self.check_settings()?;
        self.worker.validate()
    }

    fn validate_maintenance(&self) -> Result<(), String> {
        let scheduled = self.worker.schedule.iter().map(|fault| fault.f);
        for action in self.worker.nemesis.iter().copied().chain(scheduled) {
            let why = match action {
                Action::Fault(_) => continue,
                Action::Maintenance(Maintenance::Upgrade) if self.cluster.upgrade_to.is_none() => {
                    "give --upgrade-to VERSION"
                }
                Action::Maintenance(Maintenance::AlterTopic | Maintenance::AlterBroker)
                    if self.cluster.capabilities().is_embedded =>
                {
                    "the embedded cluster does not change these settings; give --cluster kafka"
                }
                Action::Maintenance(_) if self.cluster.capabilities().is_embedded => {
                    "the embedded cluster does not move replicas; give --cluster kafka"
                }
                Action::Maintenance(Maintenance::MoveLogDir)
                    if let Some(why) =
                        self.cluster.storage().and_then(|one| one.why_logs_stay_in_place()) =>
                {
                    why
                }
                Action::Maintenance(_) if self.cluster.outlives_runs() && !self.cluster.own => {
                    "Perjury did not start this cluster; give --i-own-this-cluster if you are allowed to change it"
                }
                Action::Maintenance(_) => continue,
            };
            return Err(format!("cannot {action}: {why}"));
        }
        Ok(())
    }

    /// Refuses events that nobody would see.
    pub(crate) fn validate_triggers(&self) -> Result<(), String> {
        match self.worker.triggers().find(|event| event.is_on_the_wire()) {
            Some(event) if !self.cluster.placement.proxy => {
                Err(format!("only the proxy sees {event}: give --network proxy or both"))
            }
            _ => Ok(()),
        }
    }

    /// Replaces its faults, and places the nodes as those need it too.
    pub fn follow(&mut self, schedule: Vec<PlannedFault>) {
        self.worker.follow(schedule);
        let needed = placement_for_faults(&self.cluster, &self.worker);
        self.cluster.placement = self.cluster.placement.joined(needed);
    }
}

#[cfg(test)]
mod tests {
    use crate::clusters::{Author, Clusters};
    use crate::settings::Settings;
    use perjury_history::{Claim, Claims};

    #[test]
    fn what_would_have_no_effect_or_no_end_is_refused() {
        for (toml, words) in [
            ("separate_controller = true", "only with --cluster kafka"),
            ("transactions = true", "only with --workload compacted"),
            ("acks = '1'\nidempotence = true", "idempotence needs acks=all"),
            ("min_insync_replicas = 4", "min.insync.replicas cannot exceed"),
            ("partitions = 100000000", "--partitions must be at most"),
            ("transaction_timeout = 5", "--transaction-timeout must be between"),
            ("poll_timeout = '2m'", "--poll-timeout must be at most"),
            ("max_poll_records = 0", "--max-poll-records must be between"),
            ("own_disk = 999999999", "65536 MiB"),
            ("fault_set = { flips = 4000000000 }", "flips must be at most 10000"),
            ("cluster_set = { 'num.io.threads' = 4 }", "does not take num.io.threads=4"),
            (
                "workload = 'compacted'\ncluster_set = { 'log.cleanup.policy' = 'delete' }",
                "compact,delete",
            ),
            ("workload = 'compacted'\nkey_dist = 'uniform'", "--key-dist cannot be used"),
        ] {
            let settings: Settings = toml::from_str(toml).unwrap();
            let plan = settings.resolve(None, 1, Clusters::default().for_author(Author::User));
            assert!(format!("{:?}", plan.unwrap_err()).contains(words), "{toml}");
        }
    }

    #[test]
    fn a_run_vouches_for_less_on_a_cluster_that_others_use() {
        let unclaimed = |toml: &str| {
            let settings: Settings = toml::from_str(toml).unwrap();
            let plan = settings.resolve(None, 1, Clusters::default().for_author(Author::User));
            let claims: Vec<Claim> = plan.unwrap().claims().collect();
            Claims::of_perjury().filter(|claim| !claims.contains(claim)).collect::<Vec<_>>()
        };
        let attached = "cluster = 'attach'\nbootstrap_server = '127.0.0.1:1'";
        assert_eq!(unclaimed("workload = 'group'"), []);
        assert_eq!(unclaimed(attached), [Claim::AllFaults]);
        let group = format!("{attached}\nworkload = 'group'");
        assert_eq!(unclaimed(&group), [Claim::AllFaults]);
        let group = format!("{group}\nproperties = {{ 'group.id' = 'theirs' }}");
        assert_eq!(unclaimed(&group), [Claim::AllPolls, Claim::AllFaults]);
    }

    #[test]
    fn each_run_on_a_cluster_that_outlives_it_has_a_topic_of_its_own() {
        let topics = |toml: &str| {
            let settings: Settings = toml::from_str(toml).unwrap();
            let clusters = Clusters::default();
            let plan = settings.resolve(None, 1, clusters.for_author(Author::User)).unwrap();
            ["-a", "-b"].map(|suffix| {
                let mut of_run = plan.clone();
                of_run.name_topic(suffix);
                of_run.worker.topic.topic
            })
        };
        let attached = "cluster = \"attach\"\nbootstrap_server = \"127.0.0.1:9092\"";
        assert_eq!(topics(attached), ["perjury-queue-a", "perjury-queue-b"]);
        assert_eq!(topics(""), ["perjury-queue", "perjury-queue"]);
    }
}
