//! The background watch: asks every node for its metadata a few times a second and reports changes.

use crate::clock::saturating_ns;
use crate::driver::Driver;
use crate::events::{EventBus, Observation};
use crate::identity::ProcessIdentity;
use crate::node::NodeId;
use crate::probe::{ClusterMetadata, MetadataProbe, ProbeError};
use crate::view::ClusterView;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// A node that lives and does not answer for this long is reported as silent.
const SILENT_NS: u64 = 1_000_000_000;

/// Quick attempts may lock the account.
const AFTER_REFUSED_LOGIN: Duration = Duration::from_secs(5);

/// How often nodes are asked while a fault waits for a change in their metadata. At all times it would take much of a broker's processor.
const ALERT: Duration = Duration::from_millis(30);

/// Nodes are asked more often for as long as this has a receiver.
pub(crate) type Alert = tokio::sync::watch::Sender<()>;

/// The observer's view of the cluster, shared with the code that injects faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedView(Arc<Mutex<ClusterView>>);

impl SharedView {
    /// Reads or changes the view.
    pub(crate) fn with<T>(&self, f: impl FnOnce(&mut ClusterView) -> T) -> T {
        f(&mut self.0.lock())
    }

    /// Takes in what a node answered.
    pub(crate) fn observe(
        &self,
        events: &EventBus,
        at_ns: u64,
        node: NodeId,
        mut metadata: ClusterMetadata,
    ) {
        if let Some(own) = events.own_topics() {
            own.narrow(&mut metadata);
        }
        self.update(events, Some(node), |view| view.observe(at_ns, node, &metadata));
    }

    /// Changes the view and emits what follows. Both happen under one lock, so that events come in the order of the
    /// changes.
    pub(crate) fn update(
        &self,
        events: &EventBus,
        node: Option<NodeId>,
        f: impl FnOnce(&mut ClusterView) -> Vec<Observation>,
    ) {
        let mut view = self.0.lock();
        for kind in f(&mut view) {
            events.emit(node, kind);
        }
    }
}

/// A running watch. Dropping it ends it.
#[derive(Debug)]
pub(crate) struct Observer {
    tasks: JoinSet<()>,
}

/// How nodes are asked.
#[derive(Clone)]
pub(crate) struct Polling {
    pub(crate) probe: Arc<dyn MetadataProbe>,
    pub(crate) interval: Duration,
    /// Where the brokers are looked for again when none of them answers.
    pub(crate) bootstrap: Vec<String>,
}

impl Observer {
    /// Watches all nodes of `driver`, and brokers that join later.
    pub(crate) fn start(
        driver: &Arc<dyn Driver>,
        polling: Polling,
        view: &SharedView,
        alert: Alert,
    ) -> Self {
        let (nodes, may_grow, known) =
            (driver.nodes(), driver.local_nodes().is_none(), view.clone());
        let finding = find_brokers_again(polling.clone(), driver.events().clone(), view.clone());
        let (driver, probe, view) = (Arc::clone(driver), polling.probe, view.clone());
        let interval = polling.interval;
        let watch = move |node: NodeId| {
            let watch = NodeWatch {
                node,
                address: None,
                driver: Arc::clone(&driver),
                probe: Arc::clone(&probe),
                view: view.clone(),
                process: None,
                // A broker that its cluster lists is expected to answer from the start.
                answered_ns: may_grow.then(|| driver.events().clock().now_ns()),
                is_up: None,
            };
            watch.run(interval, alert.clone())
        };
        let mut tasks = JoinSet::from_iter(nodes.iter().map(|node| watch(*node)));
        if may_grow {
            tasks.spawn(finding);
            tasks.spawn(async move {
                let (mut watched, mut later) = (BTreeSet::from_iter(nodes), JoinSet::new());
                loop {
                    tokio::time::sleep(Duration::from_secs(1)).await;
                    let listed = known.with(|view| view.metadata().broker_ids());
                    for node in listed.into_iter().filter(|node| watched.insert(*node)) {
                        later.spawn(watch(node));
                    }
                }
            });
        }
        Self { tasks }
    }

    /// Ends the watch and waits for it.
    pub(crate) async fn stop(mut self) {
        self.tasks.shutdown().await;
    }
}

/// While no broker answers, asks for their addresses as a new client would: all of them may have new ones.
async fn find_brokers_again(polling: Polling, events: EventBus, view: SharedView) {
    for address in polling.bootstrap.iter().cycle() {
        tokio::time::sleep(Duration::from_secs(1)).await;
        if view.with(|view| view.is_stale(events.clock().now_ns())) {
            match polling.probe.metadata(address).await {
                Ok(metadata) => view.with(|view| view.expect_brokers(metadata.brokers)),
                Err(ProbeError::Authentication { .. }) => {
                    tokio::time::sleep(AFTER_REFUSED_LOGIN).await
                }
                Err(_) => {}
            }
        }
    }
}

struct NodeWatch {
    node: NodeId,
    /// Where the cluster last listed it, if that counts.
    address: Option<String>,
    driver: Arc<dyn Driver>,
    probe: Arc<dyn MetadataProbe>,
    view: SharedView,
    /// The process that `answered_ns` is about.
    process: Option<ProcessIdentity>,
    /// When the node last answered, while it is up.
    answered_ns: Option<u64>,
    /// What was reported last.
    is_up: Option<bool>,
}

impl NodeWatch {
    async fn run(mut self, interval: Duration, alert: Alert) {
        loop {
            let asked = Instant::now();
            self.look().await;
            sleep_until(asked + interval.min(ALERT)).await;
            while alert.is_closed() && asked.elapsed() < interval {
                sleep_until((asked + interval).min(Instant::now() + ALERT)).await;
            }
        }
    }

    async fn look(&mut self) {
        let process = self.driver.process_of(self.node);
        let ended = self.driver.exit_of(self.node).is_some();
        // A node may restart between two polls: the earlier process's responses no longer count then either.
        if ended || process != self.process {
            self.process = process;
            if self.answered_ns.take().is_some() {
                self.view.with(|view| view.node_ended(self.node));
            }
            self.is_up = None;
        }
        if ended {
            return;
        }
        let given = self.driver.address(self.node);
        // A replacement may have the same id and another address.
        if self.is_up != Some(true) && (given.is_none() || self.driver.addresses_may_change()) {
            let listed = self
                .view
                .with(|view| view.metadata().brokers)
                .into_iter()
                .find(|one| one.id == self.node);
            self.address =
                listed.map(|one| format!("{}:{}", one.host, one.port)).or(self.address.take());
        }
        let Some(address) = self.address.clone().or(given) else {
            return;
        };
        let answer = self.probe.metadata(&address).await;
        let events = self.driver.events();
        let at_ns = events.clock().now_ns();
        match answer {
            Ok(metadata) => {
                if self.is_up.replace(true) != Some(true) {
                    events.emit(Some(self.node), Observation::NodeUp {});
                }
                self.answered_ns = Some(at_ns);
                self.view.observe(events, at_ns, self.node, metadata);
            }
            Err(error) => {
                tracing::debug!(node = %self.node, %error, "no metadata from a node");
                self.report_silence(at_ns, error.is_connection_refused() && self.process.is_none());
                if matches!(error, ProbeError::Authentication { .. }) {
                    tokio::time::sleep(AFTER_REFUSED_LOGIN).await;
                }
            }
        }
    }

    fn report_silence(&mut self, at_ns: u64, is_gone: bool) {
        let Some(answered_ns) = self.answered_ns else {
            return;
        };
        let silent_ns = at_ns.saturating_sub(answered_ns);
        // The process may have ended while it was asked; another event reports that.
        let ended = self.driver.exit_of(self.node).is_some();
        if (is_gone || silent_ns >= SILENT_NS) && !ended && self.is_up.replace(false) != Some(false)
        {
            let silent_ms = silent_ns / 1_000_000;
            let events = self.driver.events();
            events.emit(Some(self.node), Observation::NodeSilent { silent_ms });
        }
    }
}

/// The shortest interval that is worth asking for, below which nodes would be kept busy by it.
pub(crate) fn bounded_interval(interval: Duration) -> Duration {
    const LEAST: Duration = Duration::from_millis(20);
    if saturating_ns(interval) < saturating_ns(LEAST) { LEAST } else { interval }
}
