//! Turns what is observed of a cluster into the faults of its history: restarts, outages and elections.

use super::Metrics;
use crate::Console;
use perjury_cluster::{Cluster, NodeId};
use perjury_history::note::{ClusterNote, FaultNote, FaultPhase, Observation, Witness};
use perjury_report::watched::{ELECTION, OBSERVED, OUTAGE, RESTART};
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::Shared;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout};

const LOOK: Duration = Duration::from_millis(500);
/// Changes of leaders that are closer together are one election.
const TOGETHER: Duration = Duration::from_secs(2);

/// Follows one run.
pub(super) struct Incidents<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) shared: &'a Shared,
    pub(super) metrics: &'a Metrics,
    pub(super) console: &'a dyn Console,
    /// Whether no fault is in progress. It is also sent whenever records may have moved.
    pub(super) calm: &'a watch::Sender<bool>,
}

impl Incidents<'_> {
    pub(super) async fn follow(
        &self,
        mut events: mpsc::Receiver<ClusterNote>,
    ) -> Result<Infallible, RecorderError> {
        let (mut away, mut election, mut faults) = (BTreeMap::new(), None, 0..);
        let (mut looks, topic) = (tokio::time::interval(LOOK), &self.shared.plan.topic.topic);
        loop {
            let note = tokio::select! {
                Some(note) = events.recv() => note.node.map(|node| (node, note.seen)),
                _ = looks.tick() => None,
            };
            match note {
                Some((node, Observation::NodeSilent { .. } | Observation::NodeDown { .. }))
                    if !away.contains_key(&node) =>
                {
                    let (f, what) = if self.is_closed(node).await {
                        (RESTART, "is down")
                    } else {
                        (OUTAGE, "does not answer")
                    };
                    away.insert(
                        node,
                        self.begin(faults.next(), (f, node), format!("broker {node} {what}"))?,
                    );
                }
                Some((node, Observation::NodeUp {})) => {
                    let Some(fault) = away.remove(&node) else { continue };
                    self.console.print(&format!("seen    broker {node} is back"));
                    self.record(&fault, FaultPhase::Healed)?;
                }
                Some((_, Observation::Leader(change))) if change.topic == *topic => {
                    looks.reset_immediately();
                    if let Some((_, last)) = &mut election {
                        *last = Instant::now();
                    } else if let Some(from) = change
                        .from
                        .filter(|from| change.from != change.to && !away.contains_key(from))
                    {
                        let why = format!("broker {from} no longer leads {}", change.key());
                        election = Some((
                            self.begin(faults.next(), (ELECTION, from), why)?,
                            Instant::now(),
                        ));
                    }
                }
                Some(_) => continue,
                None => {
                    self.metrics
                        .brokers(&self.cluster.metadata(), topic, &|node| away.contains_key(&node));
                    let Some((fault, _)) = election.take_if(|(_, last)| last.elapsed() >= TOGETHER)
                    else {
                        continue;
                    };
                    self.record(&fault, FaultPhase::Healed)?;
                }
            }
            self.calm.send_replace(away.is_empty() && election.is_none());
        }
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

    fn begin(
        &self,
        number: Option<u64>,
        (f, node): (&'static str, i32),
        why: String,
    ) -> Result<FaultNote, RecorderError> {
        self.console.print(&format!("seen    {why}"));
        self.metrics.observed(f);
        self.shared.progress.faults.fetch_add(1, Ordering::Relaxed);
        let fault = FaultNote {
            f: f.into(),
            fault: number.unwrap_or_default(),
            phase: FaultPhase::Injected,
            target: Some(OBSERVED.into()),
            nodes: Some(vec![node]),
            key: None,
            witnessed: Some(true),
            witness: Some(Witness { why: Some(why), nodes: None }),
            held_by_another_fault: None,
        };
        self.record(&fault, FaultPhase::Injected).map(|()| FaultNote { witness: None, ..fault })
    }

    fn record(&self, fault: &FaultNote, phase: FaultPhase) -> Result<(), RecorderError> {
        self.shared.recorder.record(Draft::note(FaultNote { phase, ..fault.clone() })).map(drop)
    }
}
