//! Resolves settings to the plan of a run. Every default of a run is defined here.

use crate::clusters::{Author, ResolveContext};
use crate::defaults::{Timing, placement};
use crate::drivers::{self, Capabilities, DRIVERS, Program};
use crate::plan::{ClusterPlan, RunPlan};
use crate::scenarios::NamedRun;
use crate::settings::{Network, Settings};
use crate::values::{Clients, Pair, Span};
use perjury_cluster::{DISK_MIB, FaultSettings, Placement};
use perjury_history::{Acks, IsolationLevel};
use perjury_secrets::{is_reference, is_secret_name};
use perjury_worker::plan::{
    Action, ClientSettings, FaultType, Inherited, Shape, Target, TopicSettings, TransactionMix,
    WorkerPlan, Workload, burst, transaction_timeout_ms,
};
use perjury_worker::properties::{self, Gathered};
use perjury_worker::schedule;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

impl Settings {
    /// The plan of a run of this name and seed. Without a name it is named after its cluster and its workload.
    ///
    /// # Errors
    /// A message with the invalid setting and its allowed values.
    pub fn resolve(
        &self,
        name: Option<&str>,
        seed: u64,
        asked: ResolveContext<'_>,
    ) -> Result<RunPlan, String> {
        if let Some(app) = &self.app {
            return self.resolve_for(asked.clusters.application(app)?, name, seed, asked);
        }
        let (mut plan, settings) = self.settled(name, seed, asked)?;
        // A scenario may have chosen other faults, and they say where nodes live.
        plan.cluster.placement = settings.placement(&plan.cluster, &plan.worker);
        plan.cluster.validate()?;
        settings.refuse_other_cluster(&plan.cluster)?;
        // A predefined run and a named cluster bring settings that the user has not typed.
        plan.without_effect = self.without_effect(&plan);
        plan.validate_triggers()?;
        crate::hidden_bugs::refuse_inert_bugs(&plan)?;
        Ok(plan)
    }

    /// Resolves everything except the placement, which has to be tried out, and also returns all the settings used.
    pub(crate) fn settled(
        &self,
        name: Option<&str>,
        seed: u64,
        asked: ResolveContext<'_>,
    ) -> Result<(RunPlan, Settings), String> {
        // Only this machine's user may name a file, and its addresses mean what -b does.
        let has_addresses = || self.gathered().is_ok_and(|all| all.bootstrap.is_some());
        let is_unnamed =
            self.cluster.is_none() && Capabilities::of(self.cluster_meant()).is_embedded;
        let named = if is_unnamed && asked.author != Author::Network && has_addresses() {
            drivers::OF_ADDRESSES
        } else {
            self.cluster_meant()
        };
        let described = asked.clusters.described(named);
        let driver = described.and_then(|settings| settings.cluster.as_deref()).unwrap_or(named);
        if !DRIVERS.contains(&driver) {
            let known: Vec<&str> =
                DRIVERS.into_iter().chain(asked.clusters.kinds().map(|(name, _)| name)).collect();
            return Err(format!(
                "there is no cluster {named:?}; the clusters are: {}",
                known.join(", ")
            ));
        }
        if asked.author == Author::Network {
            asked.clusters.refuse(self.accesses(driver).iter())?;
        }
        let mut settings = described.map_or_else(|| self.clone(), |described| described.with(self));
        settings.cluster = Some(driver.to_owned());
        let run = settings.named_plan.as_deref().map(|run| {
            let names = NamedRun::names();
            let known =
                || format!("there is no predefined run {run:?}; the predefined runs are: {names}");
            NamedRun::named(run).ok_or_else(known)
        });
        let run = run.transpose()?;
        if let Some(run) = run {
            settings = run.settings(&settings)?;
        }
        let mut plan = settings.plan(driver, seed)?;
        settings.choose_client(&mut plan, asked.clusters)?;
        plan.cluster.described_as = described.map(|_| named.to_owned());
        let of_machine = described.map(Settings::sources).unwrap_or_default().into_iter();
        plan.sources =
            of_machine.map(|(field, by)| (field, format!("{by} in clusters.toml"))).collect();
        plan.sources.extend(self.sources());
        plan.name = format!("{named}-{}", plan.worker.workload.as_str());
        if let Some(name) = name {
            name.clone_into(&mut plan.name);
        }
        if let Some(run) = run {
            run.apply_to(&mut plan, name);
        }
        plan.name_topic("");
        plan.validate()?;
        Ok((plan, settings))
    }

    fn schedule_faults(&self, worker: &mut WorkerPlan) -> Result<(), String> {
        match &self.schedule {
            None if worker.workload.sends_raw_requests() => {}
            Some(sentences) if worker.workload.sends_raw_requests() && !sentences.is_empty() => {
                return Err(
                    "schedule: the workload protocol chooses the times of its restarts itself"
                        .into(),
                );
            }
            None if self.upgrade_to.is_some() => worker.schedule_around_upgrade(),
            None => worker.schedule_faults(),
            Some(_) if self.nemesis.is_some() => return Err(instead_of("nemesis")),
            Some(_) if self.target.is_some() => return Err(instead_of("target")),
            Some(sentences) => {
                worker
                    .follow(schedule::parse(sentences).map_err(|why| format!("schedule: {why}"))?);
            }
        }
        Ok(())
    }

    /// The plan with the defaults of all settings, and with the values of those that are given.
    pub(crate) fn plan(&self, driver: &str, seed: u64) -> Result<RunPlan, String> {
        let usual = Duration::from_secs(if self.upgrade_to.is_some() { 90 } else { 30 });
        let time_limit = self.time_limit.map_or(usual, |span| span.0);
        let mut cluster = self.cluster(driver)?;
        let timing = Timing::of(&cluster).over(time_limit);
        let workload = self.workload.unwrap_or(Workload::Queue);
        let mut gathered = self.gathered()?;
        match gathered.bootstrap.take() {
            Some(servers) if cluster.capabilities().takes_addresses => {
                cluster.bootstrap.get_or_insert(servers);
            }
            Some(_) => gathered.skipped.push("bootstrap.servers".into()),
            None => {}
        }
        let client = self.client(gathered, workload)?;
        let millis = |time: Duration| Span(time).millis();
        let worker = WorkerPlan {
            seed,
            workload,
            concurrency: self.concurrency.unwrap_or(Clients::Number(16)).count(cluster.nodes),
            rate: 800.0,
            poll_ratio: 0.35,
            shape: Shape::Mixed,
            burst: burst(),
            options: self.options.in_force(),
            transaction_mix: self.transaction_mix()?,
            time_limit_ms: millis(time_limit),
            recovery_limit_ms: millis(timing.recovery),
            final_time_limit_ms: millis(timing.last_reads),
            transaction_timeout_ms: transaction_timeout_ms(),
            topic: self.topic(&cluster, workload)?,
            client,
            nemesis: self.nemeses(&cluster)?,
            fault_settings: self.fault_settings()?,
            disarmed: false,
            targets: self.target.clone().unwrap_or_else(|| match cluster.nodes {
                1 => vec![Target::Leader],
                _ => vec![Target::Leader, Target::All, Target::Leader, Target::Follower],
            }),
            nemesis_interval_ms: millis(timing.interval),
            fault_duration_ms: millis(timing.fault),
            schedule: Vec::new(),
        };
        let mut plan = RunPlan {
            format: perjury_store::FormatVersion,
            application: None,
            watch: None,
            round: None,
            name: String::new(),
            scenario: None,
            cluster,
            worker,
            budgets: self.budgets()?,
            fail_fast: false,
            kept_sequences: Vec::new(),
            survey: false,
            check_options: Vec::new(),
            sources: BTreeMap::new(),
            without_effect: Vec::new(),
            provenance: perjury_store::Provenance::default(),
        };
        self.store_in(&mut plan);
        let worker = &mut plan.worker;
        if self.recovery_time_limit.is_none() {
            worker.recovery_limit_ms =
                worker.recovery_limit_ms.max(perjury_worker::recovery::timeouts_ms(worker));
        }
        self.schedule_faults(worker)?;
        Ok(plan)
    }

    fn cluster(&self, driver: &str) -> Result<ClusterPlan, String> {
        // Raw requests test one broker's logic, and a single node restarts fastest.
        let is_raw = self.workload.is_some_and(Workload::sends_raw_requests);
        let usual = if is_raw { 1 } else { Capabilities::of(driver).usual_nodes };
        let mut plan = ClusterPlan::new(driver, self.nodes.unwrap_or(usual));
        // A node runs in a folder of its own. A bare name is looked up in PATH.
        let anchored = |path: std::path::PathBuf| {
            std::path::absolute(&path)
                .ok()
                .filter(|_| path.components().count() > 1)
                .unwrap_or(path)
        };
        plan.binary = self.program(driver)?.map(anchored);
        plan.version.clone_from(&self.cluster_version);
        plan.settings = joined(&self.cluster_set).into();
        let open =
            |(name, value): &(&String, &String)| is_secret_name(name) && !is_reference(value);
        if let Some((name, _)) = plan.settings.expose().iter().find(open) {
            return Err(format!(
                "cluster_set: {name} is a secret, and plans are stored: give it as {name}=env:NAME or {name}=file:PATH"
            ));
        }
        plan.bootstrap.clone_from(&self.bootstrap_server);
        plan.layout.clone_from(&self.layout);
        plan.compose.clone_from(&self.compose);
        plan.containers = self.containers.clone().unwrap_or_default();
        plan.own = self.i_own_this_cluster == Some(true);
        plan.driver_kind().complete(self, &mut plan)?;
        plan.formation_limit_ms = plan.capabilities().formation_limit_ms;
        // A compose file may bring ACLs that demand a prefix, or data with the topics of earlier runs. So may a layout's store.
        if plan.outlives_runs() || plan.compose.is_some() || plan.foreground {
            plan.topic_prefix =
                Some(self.topic_prefix.clone().unwrap_or_else(|| "perjury".to_owned()));
        }
        Ok(plan)
    }

    fn program(&self, driver: &str) -> Result<Option<PathBuf>, String> {
        match Capabilities::of(driver).program {
            Program::Embedded => Ok(self.binary.clone()),
            Program::Unused(_) if self.binary.is_none() => Ok(None),
            Program::Unused(why) => Err(format!("binary: the cluster {driver} {why}")),
            program @ Program::Needed { variable } => {
                self.binary.clone().or_else(|| program.of_environment()).map(Some).ok_or_else(|| {
                    format!(
                        "the cluster {driver} needs the server's program, which no package registry carries: give --binary \
                         PATH (in a plan file binary = \"PATH\"), or set {variable}"
                    )
                })
            }
        }
    }

    fn gathered(&self) -> Result<Gathered, String> {
        let given: Vec<(String, String)> = self
            .properties
            .iter()
            .flatten()
            .map(|p| (p.key.clone(), p.value.expose().clone()))
            .collect();
        let file = self.command_config.as_deref().map(std::path::absolute).transpose();
        let file = file.map_err(|error| format!("command_config: {error}"))?;
        properties::gather(&given, file.as_deref())
    }

    /// The settings of the clients. A client property that is a setting of ours too, such as `acks`, is taken as that setting:
    /// the contract follows from what clients really do.
    fn client(&self, gathered: Gathered, workload: Workload) -> Result<ClientSettings, String> {
        let Gathered { mut properties, skipped, .. } = gathered;
        let acks = taken(&mut properties, &["acks", "request.required.acks"], "acks", self.acks)?;
        let acks = acks.unwrap_or(Acks::All);
        let idempotence =
            taken(&mut properties, &["enable.idempotence"], "idempotence", self.idempotence)?;
        let isolation =
            taken(&mut properties, &["isolation.level"], "isolation_level", self.isolation_level)?;
        let timeout = taken(
            &mut properties,
            &["message.timeout.ms"],
            "send_timeout",
            self.send_timeout.map(Span::millis),
        )?;
        // Transactions mean little to consumers that read uncommitted: they do so only if asked.
        let usual = if workload.is_transactional() || self.options.transactions == Some(true) {
            IsolationLevel::ReadCommitted
        } else {
            IsolationLevel::ReadUncommitted
        };
        Ok(ClientSettings {
            acks,
            idempotence: idempotence.unwrap_or(acks == Acks::All),
            isolation_level: isolation.unwrap_or(usual),
            send_timeout_ms: timeout.unwrap_or(10_000),
            properties: properties.into(),
            skipped,
            ..ClientSettings::default()
        })
    }

    fn topic(&self, cluster: &ClusterPlan, workload: Workload) -> Result<TopicSettings, String> {
        let (nodes, is_attached) = (cluster.nodes, cluster.is_found());
        if self.like_topic.is_some() && !is_attached {
            return Err("--like-topic works only with a running cluster: -b host:port,…".into());
        }
        let replicas = self.replication_factor.unwrap_or(i32::try_from(nodes.min(3)).unwrap_or(3));
        // What the brokers have for all topics is what this one is to have, too.
        let mut of_brokers = joined(&self.cluster_set);
        let mut configs = match workload {
            Workload::Compacted => compaction(&of_brokers)?,
            _ => BTreeMap::new(),
        };
        for (name, value) in joined(&self.topic_set) {
            let is_promise = crate::sources::OF_CONTRACT.contains(&name.as_str());
            let table = if is_promise { &mut of_brokers } else { &mut configs };
            table.insert(name, value);
        }
        let name = "min.insync.replicas";
        let min_insync = taken(&mut of_brokers, &[name], name, self.min_insync_replicas)?;
        let name = "unclean.leader.election.enable";
        let unclean = taken(&mut of_brokers, &[name], name, self.unclean_leader_election)?;
        let open = [
            (Inherited::Partitions, self.partitions.is_some()),
            (Inherited::ReplicationFactor, self.replication_factor.is_some()),
            (Inherited::MinInsyncReplicas, min_insync.is_some()),
            (Inherited::UncleanLeaderElection, unclean.is_some()),
        ];
        let open = open.into_iter().filter(|(_, is_set)| is_attached && !is_set);
        let mut topic = TopicSettings {
            inherited: open.map(|(setting, _)| setting).collect(),
            like: self.like_topic.clone(),
            topic: format!("perjury-{}", workload.as_str()),
            partitions: self.partitions.unwrap_or(4),
            replication_factor: replicas,
            min_insync_replicas: min_insync.unwrap_or(replicas / 2 + 1),
            unclean_leader_election: unclean == Some(true),
            configs,
        };
        if self.tiered_storage == Some(true) {
            topic.tier();
        }
        Ok(topic)
    }

    /// Whether a setting of the brokers is given to the topic under test, which works on any cluster.
    pub(crate) fn passes_to_topic(&self, name: &str) -> bool {
        let is_of_compaction = COMPACTION.iter().any(|(of_brokers, _)| *of_brokers == name);
        crate::sources::OF_CONTRACT.contains(&name)
            || (is_of_compaction && self.workload == Some(Workload::Compacted))
    }

    fn nemeses(&self, cluster: &ClusterPlan) -> Result<Vec<Action>, String> {
        let Some(names) = &self.nemesis else {
            // A cluster that was there before is broken only where its owner says so.
            let foreign = cluster.capabilities().takes_addresses && !cluster.own;
            return Ok(if foreign { Vec::new() } else { vec![FaultType::Kill.into()] });
        };
        let asked = names.iter().filter(|name| *name != "none");
        asked.map(|name| name.parse().map_err(|why| format!("nemesis: {why}"))).collect()
    }

    fn fault_settings(&self) -> Result<FaultSettings, String> {
        let given = self.fault_set.iter().flatten();
        let pairs: Result<Vec<_>, _> =
            given.map(|pair| schedule::parse_setting(&pair.expose())).collect();
        pairs
            .and_then(|pairs| schedule::override_settings(&FaultSettings::default(), pairs))
            .map_err(|why| format!("fault_set: {why}"))
    }

    fn transaction_mix(&self) -> Result<TransactionMix, String> {
        let given = self
            .transaction_mix
            .iter()
            .flatten()
            .map(|pair| schedule::parse_setting(&pair.expose()));
        serde_json::from_value(serde_json::Value::Object(given.collect::<Result<_, _>>()?))
            .map_err(|why| format!("transaction_mix: {why}"))
    }

    fn budgets(&self) -> Result<BTreeMap<String, u64>, String> {
        let given = self.budget.iter().flatten();
        let budget = |Pair { key, value }: &Pair| match value.expose().parse() {
            Ok(ms) => Ok((key.clone(), ms)),
            Err(_) => Err(format!("budget: {:?} is not a number of milliseconds", value.expose())),
        };
        given.map(budget).collect()
    }

    /// Where the nodes have to live for these faults, and where they are asked to.
    fn placement(&self, cluster: &ClusterPlan, worker: &WorkerPlan) -> Placement {
        let mut place = placement(cluster, worker);
        let network = self.network.unwrap_or(Network::Auto);
        place.only_clients &= network == Network::Auto;
        match network {
            Network::Auto => {}
            Network::Direct => (place.namespaces, place.proxy) = (false, false),
            Network::Namespaces => (place.namespaces, place.proxy) = (true, false),
            Network::Proxy => (place.namespaces, place.proxy) = (false, true),
            Network::Both => (place.namespaces, place.proxy) = (true, true),
        }
        place.disk_mib = self.own_disk.or(place.disk_mib.map(|_| DISK_MIB));
        place.clock |= self.own_clock == Some(true);
        place
    }
}

const POLICY: &str = "log.cleanup.policy";

/// The brokers' settings of compaction, each with its name for a topic.
const COMPACTION: [(&str, &str); 5] = [
    (POLICY, "cleanup.policy"),
    ("log.cleaner.delete.retention.ms", "delete.retention.ms"),
    ("log.cleaner.max.compaction.lag.ms", "max.compaction.lag.ms"),
    ("log.cleaner.min.cleanable.ratio", "min.cleanable.dirty.ratio"),
    ("log.roll.ms", "segment.ms"),
];

/// The brokers' compaction settings, as topic settings: otherwise the workload's would override them.
fn compaction(of_brokers: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, String> {
    if let Some(policy) = of_brokers.get(POLICY).filter(|policy| !policy.contains("compact")) {
        return Err(format!(
            "cluster_set: the workload compacted needs {POLICY}=compact or compact,delete, not {policy}"
        ));
    }
    let set = |(broker, topic): (&str, &str)| Some((topic.into(), of_brokers.get(broker)?.clone()));
    Ok(COMPACTION.into_iter().filter_map(set).collect())
}

fn instead_of(option: &str) -> String {
    format!("--schedule replaces --{option}: give only one of them")
}

/// The pairs as a map; of two with one key the later one counts.
fn joined(pairs: &Option<Vec<Pair>>) -> BTreeMap<String, String> {
    pairs.iter().flatten().map(|pair| (pair.key.clone(), pair.value.expose().clone())).collect()
}

/// Takes a property out of the others that is the same as one of our settings, under any of its names.
fn taken<T: FromStr + PartialEq>(
    properties: &mut BTreeMap<String, String>,
    names: &[&str],
    setting: &str,
    given: Option<T>,
) -> Result<Option<T>, String>
where
    T::Err: std::fmt::Display,
{
    let mut value = given;
    for name in names {
        let Some(text) = properties.remove(*name) else { continue };
        let text = properties::resolve(name, &text)?;
        let property = text.parse().map_err(|why| format!("the property {name}={text}: {why}"))?;
        if value.is_some_and(|value| value != property) {
            return Err(format!(
                "{setting} is given, but the property {name}={text} contradicts it: remove one"
            ));
        }
        value = Some(property);
    }
    Ok(value)
}
