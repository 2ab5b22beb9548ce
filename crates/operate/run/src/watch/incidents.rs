//! Turns what is observed of a cluster into the faults of its history: restarts, outages and elections. It also notes a lost topic.

use super::Metrics;
use super::identity::Identity;
use crate::Console;
use parking_lot::Mutex;
use perjury_cluster::probe::PartitionMetadata;
use perjury_cluster::{Cluster, NodeId};
use perjury_history::note::{ClusterNote, FaultNote, FaultPhase, Observation, Witness};
use perjury_history::watch::{Ids, SILENT_MS, TopicLoss};
use perjury_report::watched::{ELECTION, OBSERVED, OUTAGE, RESTART};
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::Shared;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, timeout};
use tokio_util::sync::CancellationToken;

pub(super) const LOOK: Duration = Duration::from_millis(500);
/// Changes of leaders that are closer together are one election.
const TOGETHER: Duration = Duration::from_secs(2);

/// Writes what a watch observes to its history, its metrics and the console.
#[derive(Clone, Copy)]
pub(super) struct Log<'a> {
    pub(super) shared: &'a Shared,
    pub(super) metrics: &'a Metrics,
    pub(super) console: &'a dyn Console,
    pub(super) unwatched: &'a Mutex<Vec<String>>,
}

impl Log<'_> {
    /// Something is not watched that neither this cluster nor these clients have.
    pub(super) fn skips(&self, what: &str, why: &str) -> Result<(), RecorderError> {
        self.console.print(&format!("note    not watched: {what}, since {why}"));
        self.note(Observation::NotWatched { what: what.to_owned(), why: why.to_owned() })
    }

    /// Something is not watched that may be damaged.
    pub(super) fn misses(&self, what: &str, why: &str) -> Result<(), RecorderError> {
        self.unwatched.lock().push(format!("{what}, since {why}"));
        self.skips(what, why)
    }

    /// An incident has begun, perhaps `silent_ms` ago.
    pub(super) fn begin(
        &self,
        f: &'static str,
        node: Option<i32>,
        why: String,
        silent_ms: Option<u64>,
    ) -> Result<FaultNote, RecorderError> {
        self.console.print(&format!("seen    {why}"));
        self.metrics.observed(f);
        let fault = FaultNote {
            f: f.into(),
            fault: self.shared.progress.faults.fetch_add(1, Ordering::Relaxed),
            phase: FaultPhase::Injected,
            target: Some(OBSERVED.into()),
            nodes: Some(node.into_iter().collect()),
            key: None,
            witnessed: Some(true),
            witness: Some(Witness { why: Some(why), nodes: None }),
            held_by_another_fault: None,
        };
        let row = silent_ms
            .into_iter()
            .fold(Draft::note(fault.clone()), |row, ms| row.with(SILENT_MS, ms));
        self.shared.recorder.record(row).map(|_| FaultNote { witness: None, ..fault })
    }

    pub(super) fn end(&self, fault: &FaultNote) -> Result<(), RecorderError> {
        let healed = FaultNote { phase: FaultPhase::Healed, ..fault.clone() };
        self.shared.recorder.record(Draft::note(healed)).map(drop)
    }

    pub(super) fn note(&self, seen: Observation) -> Result<(), RecorderError> {
        self.shared.recorder.record(Draft::note(seen)).map(drop)
    }
}

/// The incidents that are in progress.
#[derive(Debug, Clone, Default)]
pub(super) struct Ongoing {
    /// The brokers that do not answer.
    pub(super) away: BTreeSet<i32>,
    pub(super) is_electing: bool,
}

impl Ongoing {
    /// Whether all replicas of a partition are in sync. The cluster takes a while to notice that one is away.
    pub(super) fn is_in_sync(&self, partition: &PartitionMetadata) -> bool {
        let is_there = |node: &NodeId| partition.isr.contains(node) && !self.away.contains(&node.0);
        partition.leader.is_some() && partition.replicas.iter().all(is_there)
    }
}

/// Follows one run.
pub(super) struct Incidents<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) log: Log<'a>,
    /// It is also sent whenever records may have moved.
    pub(super) ongoing: &'a watch::Sender<Ongoing>,
    /// Cancelled once the history says that the topic is lost.
    pub(super) topic_lost: &'a CancellationToken,
}

impl Incidents<'_> {
    /// `ids` are those of an earlier run whose records the history has.
    pub(super) async fn follow(
        &self,
        mut events: mpsc::Receiver<ClusterNote>,
        ids: Ids,
    ) -> Result<Infallible, RecorderError> {
        let (mut away, mut election) = (BTreeMap::new(), None);
        let (mut looks, topic) = (tokio::time::interval(LOOK), &self.log.shared.plan.topic.topic);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.log.note(Observation::Ids(ids.clone()))?;
        let mut identity = Identity::new(ids);
        loop {
            let note = tokio::select! {
                Some(note) = events.recv() => note.node.map(|node| (node, note.seen)),
                _ = looks.tick() => None,
            };
            match note {
                Some((node, Observation::NodeSilent { silent_ms }))
                    if !away.contains_key(&node) =>
                {
                    away.insert(node, self.absence(node, Some(silent_ms)).await?);
                }
                Some((node, Observation::NodeDown { .. })) if !away.contains_key(&node) => {
                    away.insert(node, self.absence(node, None).await?);
                }
                Some((node, Observation::NodeUp {})) => {
                    let Some(fault) = away.remove(&node) else { continue };
                    self.log.console.print(&format!("seen    broker {node} is back"));
                    self.log.end(&fault)?;
                }
                // The first leader of a topic that was created again has not been elected.
                Some((_, Observation::Leader(change)))
                    if change.topic == *topic && change.epoch != Some(0) =>
                {
                    looks.reset_immediately();
                    if let Some((_, last)) = &mut election {
                        *last = Instant::now();
                    } else if let Some(from) = change
                        .from
                        .filter(|from| change.from != change.to && !away.contains_key(from))
                    {
                        let why = format!("broker {from} no longer leads {}", change.key());
                        election = Some((
                            self.log.begin(ELECTION, Some(from), why, None)?,
                            Instant::now(),
                        ));
                    }
                }
                Some(_) => continue,
                None => {
                    self.look(&mut identity, &mut away).await?;
                    let Some((fault, _)) = election.take_if(|(_, last)| last.elapsed() >= TOGETHER)
                    else {
                        continue;
                    };
                    self.log.end(&fault)?;
                }
            }
            self.ongoing.send_replace(Ongoing {
                away: away.keys().copied().collect(),
                is_electing: election.is_some(),
            });
        }
    }

    async fn look(
        &self,
        identity: &mut Identity,
        away: &mut BTreeMap<i32, FaultNote>,
    ) -> Result<(), RecorderError> {
        let (known, ongoing) = (self.cluster.metadata(), self.ongoing.borrow().clone());
        let (topic, before) = (&self.log.shared.plan.topic.topic, identity.ids.clone());
        self.log.metrics.brokers(&known, topic, &ongoing);
        let loss = identity.see(topic, &known, &ongoing.away);
        if identity.ids != before {
            self.log.note(Observation::Ids(identity.ids.clone()))?;
        }
        loss.into_iter().try_for_each(|how| self.lose_topic(how))?;
        // A broker may stop answering some time before it closes its port.
        for (node, fault) in away.iter_mut().filter(|(_, fault)| fault.f == OUTAGE) {
            if self.is_closed(*node).await {
                self.log.end(fault)?;
                *fault = self.down(*node)?;
            }
        }
        Ok(())
    }

    pub(super) fn lose_topic(&self, how: TopicLoss) -> Result<(), RecorderError> {
        if !self.topic_lost.is_cancelled() {
            let topic = self.log.shared.plan.topic.topic.clone();
            self.log.console.print(&format!("seen    the topic {topic} is lost"));
            self.log.note(Observation::TopicLost { topic, how })?;
            self.topic_lost.cancel();
            self.ongoing.send_modify(|_| {});
        }
        Ok(())
    }

    async fn absence(&self, node: i32, silent_ms: Option<u64>) -> Result<FaultNote, RecorderError> {
        if self.is_closed(node).await {
            return self.down(node);
        }
        self.log.begin(OUTAGE, Some(node), format!("broker {node} does not answer"), silent_ms)
    }

    fn down(&self, node: i32) -> Result<FaultNote, RecorderError> {
        self.log.begin(RESTART, Some(node), format!("broker {node} is down"), None)
    }

    /// Whether nothing listens at a broker's address. One that hangs or is cut off refuses nothing.
    async fn is_closed(&self, node: i32) -> bool {
        let listed = self.cluster.metadata().brokers.into_iter().find(|one| one.id.0 == node);
        let address = listed
            .map(|one| format!("{}:{}", one.host, one.port))
            .or(self.cluster.driver().address(NodeId(node)));
        timeout(LOOK, TcpStream::connect(address.unwrap_or_default()))
            .await
            .is_ok_and(|connected| connected.is_err())
    }
}
