//! The supervisor: starts a cluster, watches it, injects faults into it and shuts it down.

use crate::broker_override::BrokerOverride;
use crate::clock::whole_ms;
use crate::diagnosis::LikelyCause;
use crate::doctor::Severity;
use crate::driver::Driver;
use crate::driver_error::{DriverError, to_each};
use crate::events::{ClusterNote, Observation};
use crate::fault::FaultType;
use crate::formation::{Formation, FormationError};
use crate::forming::{Look, just_started, look_at, with_ports};
use crate::node::NodeId;
use crate::observer::{Alert, Observer, Polling, SharedView, bounded_interval};
use crate::probe::{self, ClusterMetadata, KafkaProbe, MetadataProbe, NewTopic, ProbeError};
use crate::proxy::Tripwire;
use crate::targets::Target;
use crate::view::{ClusterView, isr_changed, leader_changed};
use crate::witness::{FaultWitness, PortObservation};
use parking_lot::Mutex;
use perjury_history::note::{FormationStep, NodeProgress};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

/// How often the nodes are looked at while the cluster forms, which is also how soon the end of a
/// process is noticed.
const FORMATION_POLL: Duration = Duration::from_millis(50);
/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// For how long a node may answer in a way that waiting does not mend.
const HOPELESS_LIMIT: Duration = Duration::from_secs(5);
/// How often formation is tried when a chosen port turns out to be taken.
const MAX_ATTEMPTS: u32 = 3;
/// How often a starting node is asked whether it answers.
const READY_POLL: Duration = Duration::from_millis(25);
/// How long one such probe takes at most.
const READY_PROBE: Duration = Duration::from_millis(500);
/// How long one node may take to answer that it created a topic.
const CREATE_LIMIT: Duration = Duration::from_secs(10);
/// How long a topic may take to show up whose creation was answered with something that cannot be understood.
const APPEAR_LIMIT: Duration = Duration::from_secs(3);
/// Kafka's error code NOT_CONTROLLER.
const NOT_CONTROLLER: i16 = 41;
const TOPIC_ALREADY_EXISTS: i16 = 36;

/// How a cluster is watched.
#[derive(Clone)]
pub struct ClusterOptions {
    /// How nodes are asked for metadata.
    pub probe: Arc<dyn MetadataProbe>,
    /// How often each node is asked; at least 20 ms. Elections are measured to this precision.
    pub poll_interval: Duration,
    /// How long a started node may take to respond before its witness records that it did not.
    pub ready_timeout: Duration,
    /// The tap that the driver has in its proxy, if faults fire on requests.
    pub tripwire: Option<Arc<Tripwire>>,
    /// The addresses at which the brokers are looked for again when none of them answers.
    pub bootstrap: Vec<String>,
}

impl Default for ClusterOptions {
    fn default() -> Self {
        Self {
            probe: Arc::new(KafkaProbe::new(Duration::from_millis(400))),
            poll_interval: Duration::from_millis(150),
            ready_timeout: Duration::from_secs(10),
            tripwire: None,
            bootstrap: Vec::new(),
        }
    }
}

impl std::fmt::Debug for ClusterOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClusterOptions")
            .field("poll_interval", &self.poll_interval)
            .field("ready_timeout", &self.ready_timeout)
            .finish_non_exhaustive()
    }
}

/// Why a topic could not be created.
#[derive(Debug, thiserror::Error)]
pub enum TopicError {
    /// The cluster refused it, or could not be reached.
    #[error("cannot create topic {topic}: {source}")]
    Create {
        /// The topic.
        topic: String,
        /// The reason.
        #[source]
        source: ProbeError,
    },
    /// Not all of its partitions had a leader in time.
    #[error("topic {topic} has leaders for {led} of {partitions} partitions")]
    NoLeaders {
        /// The topic.
        topic: String,
        /// The partitions that have one in every node's metadata.
        led: usize,
        /// The partitions asked for.
        partitions: i32,
    },
    /// It does not begin at the offset that was asked for.
    #[error("topic {topic} cannot begin at --first-offset: {why}")]
    FirstOffset {
        /// The topic.
        topic: String,
        /// The reason.
        why: String,
    },
}

/// A cluster under supervision.
///
/// Dropping it kills what still runs, as a last resort. For a graceful shutdown, and on Ctrl-C, call [`Cluster::shutdown`].
pub struct Cluster {
    driver: Arc<dyn Driver>,
    options: ClusterOptions,
    view: SharedView,
    observer: Mutex<Option<Observer>>,
    pub(crate) alert: Alert,
    /// The dynamic settings that brokers were given, each with its entry in the undo journal if the broker outlives the run.
    pub(crate) overrides: Mutex<std::collections::BTreeMap<BrokerOverride, Option<u64>>>,
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster").field("driver", &self.driver.name()).finish_non_exhaustive()
    }
}

impl Cluster {
    /// Creates a supervisor for a driver. Starts nothing.
    #[must_use]
    pub fn new(driver: Arc<dyn Driver>, mut options: ClusterOptions) -> Self {
        options.poll_interval = bounded_interval(options.poll_interval);
        let routes = driver.routes();
        options.probe.security().routes.lock().extend(routes);
        let view = SharedView::default();
        if !driver.names_controller() {
            view.with(ClusterView::ignore_controller);
        }
        let (observer, overrides) = (Mutex::default(), Mutex::default());
        Self { driver, options, view, observer, alert: Alert::default(), overrides }
    }

    /// The driver.
    #[must_use]
    pub fn driver(&self) -> &Arc<dyn Driver> {
        &self.driver
    }

    /// How connections to the nodes are secured.
    #[must_use]
    pub fn security(&self) -> probe::Security {
        self.options.probe.security()
    }

    pub(crate) fn tripwire(&self) -> Option<&Tripwire> {
        self.options.tripwire.as_deref()
    }

    /// All events from now on. Subscribe before [`Cluster::form`] to see everything.
    #[must_use]
    pub fn events(&self) -> mpsc::Receiver<ClusterNote> {
        self.driver.events().subscribe()
    }

    /// Forms the cluster: preflight checks, configuration, all nodes started at the same time, and then the wait until every process
    /// is alive, every Kafka port accepts, and *every* node's metadata lists all brokers and a controller. Reports progress every
    /// second, and keeps watching once the cluster is ready.
    ///
    /// # Errors
    /// [`FormationError`] as soon as a process ends or cannot be started, and when `timeout` expires. Then nothing is left running
    /// and the driver is shut down.
    pub async fn form(&self, timeout: Duration) -> Result<Formation, Box<FormationError>> {
        let mut attempts = 1;
        let outcome = loop {
            match self.attempt(timeout).await {
                Err(error) if self.worth_another_attempt(&error, attempts) => {
                    tracing::warn!(%error, "choosing new ports");
                    let seen = Observation::FormationRetried(error.as_ref().into());
                    self.driver.events().emit(error.node, seen);
                    to_each(&self.driver.nodes(), |node| {
                        self.driver.control(FaultType::Stop, node)
                    })
                    .await;
                    attempts += 1;
                }
                outcome => break outcome,
            }
        };
        let events = self.driver.events();
        match outcome {
            Ok((formation_ms, nodes)) => {
                events.emit(None, Observation::Formation { ms: formation_ms });
                self.watch();
                Ok(Formation { formation_ms, attempts, nodes })
            }
            Err(error) => {
                self.driver.shutdown().await;
                events.emit(error.node, Observation::FormationFailed(error.as_ref().into()));
                Err(error)
            }
        }
    }

    /// Kills all nodes, and starts them on empty folders. They may get other ports.
    ///
    /// # Errors
    /// When the folders cannot be prepared.
    pub async fn start_empty(&self) -> Result<(), DriverError> {
        let nodes = self.driver.nodes();
        self.control_each(FaultType::Kill, &nodes).await;
        self.driver.prepare().await?;
        self.control_each(FaultType::Start, &nodes).await;
        Ok(())
    }

    async fn control_each(&self, kind: FaultType, nodes: &[NodeId]) {
        to_each(nodes, |node| self.change_process(kind, node, self.driver.control(kind, node)))
            .await;
    }

    /// Begins to watch a running cluster as it is, also if some of its brokers are away.
    ///
    /// # Errors
    /// When the driver cannot prepare its folder.
    pub async fn join(&self) -> Result<(), Box<FormationError>> {
        self.prepare().await.map(|()| self.watch())
    }

    async fn prepare(&self) -> Result<(), Box<FormationError>> {
        self.driver.prepare().await.map_err(|error| {
            let cause = LikelyCause::Setup { text: error.to_string() };
            Box::new(FormationError::before_start(FormationStep::Prepare, cause))
        })
    }

    fn worth_another_attempt(&self, error: &FormationError, attempts: u32) -> bool {
        attempts < MAX_ATTEMPTS
            && self.driver.can_move_ports()
            && matches!(error.cause, LikelyCause::PortTaken { .. })
    }

    async fn attempt(
        &self,
        timeout: Duration,
    ) -> Result<(u64, Vec<NodeProgress>), Box<FormationError>> {
        let findings = self.driver.preflight().await;
        if let Some(finding) = findings.into_iter().find(|f| f.severity == Severity::Error) {
            let step = FormationStep::Preflight;
            return Err(Box::new(FormationError::before_start(step, finding.cause)));
        }
        self.prepare().await?;
        let started = Instant::now();
        let elapsed_ms = || whole_ms(started.elapsed());
        let starts =
            to_each(&self.driver.nodes(), |node| self.driver.control(FaultType::Start, node)).await;
        if let Some((node, Err(error))) = starts.into_iter().find(|(_, start)| start.is_err()) {
            return Err(Box::new(FormationError::not_started(node, elapsed_ms(), &error)));
        }
        self.wait_until_ready(started, timeout).await
    }

    async fn wait_until_ready(
        &self,
        started: Instant,
        timeout: Duration,
    ) -> Result<(u64, Vec<NodeProgress>), Box<FormationError>> {
        let nodes = self.driver.nodes();
        let begun = |node: &NodeId| (*node, just_started(*node, self.driver.process_of(*node)));
        let board = Arc::new(Mutex::new(nodes.iter().map(begun).collect()));
        let mut lookouts = self.post_lookouts(&board);
        let progress = || board.lock().values().cloned().collect::<Vec<_>>();
        let elapsed_ms = || whole_ms(started.elapsed());
        let mut ticks = tokio::time::interval(FORMATION_POLL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (driver, mut last_report) = (self.driver.as_ref(), None);
        loop {
            ticks.tick().await;
            let ended = nodes.iter().find_map(|node| Some((*node, driver.exit_of(*node)?)));
            let now = progress();
            if let Some((node, exit)) = ended {
                let error = FormationError::ended(
                    driver,
                    node,
                    exit,
                    elapsed_ms(),
                    with_ports(driver, now),
                );
                return Err(Box::new(error));
            }
            let ready = now.iter().all(|node| node.waiting_for == FormationStep::Ready);
            if ready || last_report.is_none_or(|at: Instant| at.elapsed() >= PROGRESS_INTERVAL) {
                let (ms, nodes) = (elapsed_ms(), with_ports(driver, now.clone()));
                // On a busy machine that takes longer than the interval.
                last_report = Some(Instant::now());
                driver
                    .events()
                    .emit(None, Observation::FormationProgress { ms, nodes: nodes.clone() });
                if ready {
                    return Ok((ms, nodes));
                }
            }
            if started.elapsed() >= timeout || lookouts.try_join_next().is_some() {
                let error = FormationError::too_late(driver, elapsed_ms(), with_ports(driver, now));
                return Err(Box::new(error));
            }
        }
    }

    /// One task per node that posts its progress on `board`. A task ends when it is of no use to wait for its node.
    fn post_lookouts(&self, board: &Arc<Mutex<BTreeMap<NodeId, NodeProgress>>>) -> JoinSet<()> {
        let mut lookouts = JoinSet::new();
        for node in self.driver.nodes() {
            let (driver, probe) = (Arc::clone(&self.driver), Arc::clone(&self.options.probe));
            let (board, view) = (Arc::clone(board), self.view.clone());
            lookouts.spawn(async move {
                let mut last_hope = Instant::now();
                while last_hope.elapsed() < HOPELESS_LIMIT {
                    let Look { progress, metadata, is_hopeless } =
                        look_at(driver.as_ref(), probe.as_ref(), node).await;
                    if let Some(metadata) = metadata {
                        let events = driver.events();
                        let at_ns = events.clock().now_ns();
                        view.observe(events, at_ns, node, metadata);
                    }
                    board.lock().insert(node, progress);
                    tokio::time::sleep(FORMATION_POLL).await;
                    if !is_hopeless {
                        last_hope = Instant::now();
                    }
                }
            });
        }
        lookouts
    }

    fn watch(&self) {
        let ClusterOptions { probe, poll_interval: interval, bootstrap, .. } = self.options.clone();
        let polling = Polling { probe, interval, bootstrap };
        let observer = Observer::start(&self.driver, polling, &self.view, self.alert.clone());
        *self.observer.lock() = Some(observer);
    }

    /// The merged metadata of all nodes; at most about one poll interval old.
    #[must_use]
    pub fn metadata(&self) -> ClusterMetadata {
        self.view.with(|view| view.metadata())
    }

    /// Who leads the Raft quorum of the metadata, if the cluster says so in any way. A `former` leader is neither asked nor believed.
    pub async fn raft_leader(&self, former: Option<NodeId>) -> Option<NodeId> {
        let is_new = |node: &NodeId| Some(*node) != former && self.driver.nodes().contains(node);
        if let Some(leader) = self.driver.raft_leader().await {
            return Some(leader).filter(is_new);
        }
        let address = self.driver.direct_address(self.driver.nodes().into_iter().find(is_new)?)?;
        let deadline = tokio::time::Instant::now() + READY_PROBE;
        let mut connection = self.security().connect(&address, deadline).await.ok()?;
        let leader = match connection.quorum(deadline).await {
            Ok(quorum) => quorum.leader,
            Err(ProbeError::Version { .. }) if self.driver.names_controller() => {
                connection.metadata(Some(&[]), deadline).await.ok()?.controller?
            }
            Err(_) => return None,
        };
        Some(leader).filter(is_new)
    }

    /// The leaders and in-sync replicas of Kafka's own topics, as the observations that a later subscriber has missed.
    #[must_use]
    pub fn coordinators_so_far(&self) -> Vec<Observation> {
        let partitions = self.metadata().partitions;
        let internal = partitions.iter().filter(|one| one.topic.starts_with("__"));
        internal.flat_map(|one| [leader_changed(None, one), isr_changed(one)]).collect()
    }

    /// The nodes that have a role at this moment, as [`Target::resolve`].
    ///
    /// # Errors
    /// Why no node has it.
    pub fn resolve(
        &self,
        target: Target,
        of: (&str, i32),
        pick: u32,
    ) -> Result<Vec<NodeId>, String> {
        target.resolve(of, pick, &self.metadata(), &self.driver.nodes())
    }

    /// Carries out an action that ends, stops or starts a node's process, and informs the view when the node is down.
    pub(crate) async fn change_process(
        &self,
        kind: FaultType,
        node: NodeId,
        action: impl Future<Output = Result<FaultWitness, DriverError>>,
    ) -> Result<FaultWitness, DriverError> {
        let driver = &self.driver;
        if kind.takes_down() {
            self.view.with(|view| view.node_goes_down(node));
        }
        let outcome = action.await;
        let events = driver.events();
        if kind.takes_down() {
            let signal_ns = outcome.as_ref().ok().and_then(|witness| witness.signal_ns);
            self.view.update(events, Some(node), |view| view.set_fault_time(node, signal_ns));
        }
        let starts = matches!(kind, FaultType::Start | FaultType::Resume | FaultType::Restart);
        let up = match &outcome {
            Ok(_) => starts,
            // A fault that was refused leaves the node as it was, unless its process has ended.
            Err(_) => kind.takes_down() && driver.exit_of(node).is_none(),
        };
        if up {
            let now_ns = events.clock().now_ns();
            self.view.with(|view| view.node_comes_up(node, now_ns));
        }
        if starts { Ok(self.wait_for_answer(outcome?).await) } else { outcome }
    }

    /// Waits until the node answers, it ends, or its time is over, and judges the witness again.
    async fn wait_for_answer(&self, mut witness: FaultWitness) -> FaultWitness {
        let node = witness.node;
        let Some(address) = self.driver.address(node) else {
            return witness;
        };
        let deadline = Instant::now() + self.options.ready_timeout;
        loop {
            let (state, answered) = self.options.probe.port(&address, READY_PROBE).await;
            let ended = self.driver.exit_of(node);
            if answered || ended.is_some() || Instant::now() >= deadline {
                let at_ns = self.driver.events().clock().now_ns();
                let (address, answered) = (address.clone(), Some(answered));
                witness.port = Some(PortObservation { address, at_ns, state, answered });
                let state = witness.after.and_then(|after| after.stat()).map(|stat| stat.state);
                witness.state_after = state.filter(|_| ended.is_none());
                witness.after_ns = Some(at_ns);
                if self.driver.local_nodes().is_some() || witness.was_killed {
                    return witness.judge();
                }
                // Of a node that runs elsewhere, the answer is all that can be seen.
                let how = if answered == Some(true) { "answers" } else { "does not answer" };
                return FaultWitness {
                    witnessed: answered == Some(true),
                    why: format!("it {how}"),
                    ..witness
                };
            }
            tokio::time::sleep(READY_POLL).await;
        }
    }

    /// Creates a topic and waits until every running node's metadata has a leader for each of its
    /// partitions.
    ///
    /// # Errors
    /// [`TopicError`]; the call takes at most about `timeout`.
    pub async fn create_topic(
        &self,
        topic: &NewTopic,
        timeout: Duration,
    ) -> Result<(), TopicError> {
        let deadline = Instant::now() + timeout;
        while let Err(source) = self.ask_for_topic(topic, deadline).await {
            // No node is the controller until they have elected one.
            let is_early = matches!(source, ProbeError::Refused { code: NOT_CONTROLLER, .. });
            if !is_early || Instant::now() + 2 * FORMATION_POLL >= deadline {
                return Err(TopicError::Create { topic: topic.name.clone(), source });
            }
            tokio::time::sleep(FORMATION_POLL).await;
        }
        loop {
            let led = self.least_led(&topic.name).await;
            if usize::try_from(topic.partitions).is_ok_and(|wanted| led >= wanted) {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let (topic, partitions) = (topic.name.clone(), topic.partitions);
                return Err(TopicError::NoLeaders { topic, led, partitions });
            }
            tokio::time::sleep(FORMATION_POLL).await;
        }
    }

    /// Goes through the nodes, the controller first, until one accepts the topic.
    async fn ask_for_topic(&self, topic: &NewTopic, deadline: Instant) -> Result<(), ProbeError> {
        let controller = self.metadata().controller;
        let mut nodes = self.driver.nodes();
        nodes.sort_by_key(|node| (Some(*node) != controller, *node));
        let mut last = ProbeError::timeout("the cluster", "the creation of a topic");
        let mut is_unanswered = false;
        for node in nodes {
            let Some(address) = self.driver.address(node) else { continue };
            let left = deadline.saturating_duration_since(Instant::now());
            match self.options.probe.create_topic(&address, topic, left.min(CREATE_LIMIT)).await {
                Ok(()) => return Ok(()),
                Err(error @ (ProbeError::Malformed { .. } | ProbeError::Timeout { .. })) => {
                    if self.appeared(&topic.name).await {
                        let finding = format!(
                            "topic {} was created, but the answer to the request cannot be used: {error}",
                            topic.name
                        );
                        self.driver.events().emit(Some(node), Observation::Quirk { finding });
                        return Ok(());
                    }
                    (last, is_unanswered) = (error, true);
                }
                // A slow controller has carried out the earlier request after all.
                Err(ProbeError::Refused { code: TOPIC_ALREADY_EXISTS, .. }) if is_unanswered => {
                    return Ok(());
                }
                Err(error @ ProbeError::Refused { code, .. }) if code != NOT_CONTROLLER => {
                    return Err(error);
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// Whether a topic shows up in some node's metadata within a while, although the answer to its creation could not
    /// be understood.
    async fn appeared(&self, topic: &str) -> bool {
        let deadline = Instant::now() + APPEAR_LIMIT;
        loop {
            for address in self.driver.nodes().into_iter().filter_map(|n| self.driver.address(n)) {
                let metadata = self.options.probe.metadata(&address).await.unwrap_or_default();
                if metadata.partitions.iter().any(|p| p.topic == topic) {
                    return true;
                }
            }
            if Instant::now() >= deadline {
                return false;
            }
            tokio::time::sleep(FORMATION_POLL).await;
        }
    }

    /// The number of partitions of a topic that have a leader, by the running node that knows the
    /// fewest; 0 when none answers.
    async fn least_led(&self, topic: &str) -> usize {
        let running = self.driver.nodes().into_iter();
        let asked =
            running.filter(|node| self.driver.exit_of(*node).is_none()).filter_map(|node| {
                let address = self.driver.address(node)?;
                Some(async move {
                    let metadata = self.options.probe.metadata(&address).await.unwrap_or_default();
                    let led = |p: &&_| is_led(p, topic);
                    metadata.partitions.iter().filter(led).count()
                })
            });
        futures::future::join_all(asked).await.into_iter().min().unwrap_or(0)
    }

    /// Shuts the cluster down gracefully: resumes paused nodes, stops all nodes and dismisses the guard. It is bounded in time and
    /// idempotent. It may run concurrently with an injection, which then fails.
    pub async fn shutdown(&self) {
        let observer = self.observer.lock().take();
        if let Some(observer) = observer {
            observer.stop().await;
        }
        self.delete_remaining_overrides().await;
        self.driver.shutdown().await;
    }
}

fn is_led(partition: &probe::PartitionMetadata, topic: &str) -> bool {
    partition.topic == topic && partition.leader.is_some()
}
