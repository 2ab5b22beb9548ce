//! The named plan `raft-failover`: 100 messages to one partition, all read back; then 1,000 messages, with the leader of
//! the partition killed in the middle and started again later. That is done first with a leader that does not lead the Raft quorum, and
//! then with the one that does. The topic has a partition for each broker, so that both exist.
//!
//! Its measurements depend only on the history, so a later `perjury check` agrees: the note `goals` records the targets,
//! and the checker compares the figures with them.

use crate::console::Console;
use crate::execute::Interruption;
use perjury_cluster::{Cluster, NodeId};
use perjury_history::note::{ClusterNote, Observation, RunNote};
use perjury_worker::client::StartAt;
use perjury_worker::generator::OpStream;
use perjury_worker::nemesis;
use perjury_worker::observe::CurrentFault;
use perjury_worker::plan::{FaultType, PlannedFault, Target};
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::{Session, Shared};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How many messages are sent and read back before anything breaks.
const FIRST: u32 = 100;
/// How many messages are sent around the kill.
const SECOND: u32 = 1_000;
/// How long the cluster may take to form, in milliseconds.
const FORMATION_GOAL_MS: u64 = 10_000;
/// How long an election may take, in milliseconds.
const ELECTION_GOAL_MS: u64 = 2_000;
/// How long the first messages may take to be read back.
const READ_LIMIT: Duration = Duration::from_secs(30);
/// How long all messages around the kill may take.
const SEND_LIMIT: Duration = Duration::from_secs(120);
/// How long the cluster may take to show a leader of the partitions or of the quorum.
const LEADER_LIMIT: Duration = Duration::from_secs(10);
/// How often it is asked for them, which is the precision of the Raft election's time.
const LEADER_POLL: Duration = Duration::from_millis(25);

/// The partition whose leader is to be killed.
#[derive(Clone, Copy)]
struct Victim {
    partition: i32,
    leader: NodeId,
    /// Who leads the Raft quorum, if the cluster says.
    raft_leader: Option<NodeId>,
}

struct Steps<'a> {
    cluster: &'a Cluster,
    shared: &'a Arc<Shared>,
    current: &'a CurrentFault,
    stop: &'a CancellationToken,
    console: &'a dyn Console,
}

/// Goes through the steps. The cluster has formed and the topic is there.
///
/// # Errors
/// [`Interruption`] when an event cannot be recorded or librdkafka refuses the settings.
pub(crate) async fn run(
    cluster: &Cluster,
    shared: &Arc<Shared>,
    current: &CurrentFault,
    stop: &CancellationToken,
    console: &dyn Console,
) -> Result<(), Interruption> {
    let (formation_ms, election_ms) = (Some(FORMATION_GOAL_MS), Some(ELECTION_GOAL_MS));
    shared.recorder.record(Draft::note(RunNote::Goals { formation_ms, election_ms }))?;
    let steps = Steps { cluster, shared, current, stop, console };
    let (mut session, mut stream) =
        (Session::new(shared.clone(), 0)?, OpStream::new(&shared.plan, 0));
    let first = match steps.victim(false).await {
        Some(victim) => Some(victim),
        None => steps.victim(true).await,
    };
    let partition = first.map_or(0, |victim| victim.partition);
    console.print(&format!("{FIRST} messages to partition {partition}"));
    let sent = send(&mut session, &mut stream, partition, FIRST, stop).await?;
    let read = read_back(&mut session, partition, sent, stop).await?;
    console.print(&format!("{sent} acknowledged, {read} read back"));
    if let Some(first) = first {
        steps.kill_in_the_middle(&mut session, &mut stream, 0, first).await?;
    }
    if first.is_some_and(|first| first.raft_leader.is_some_and(|raft| raft != first.leader)) {
        match steps.victim(true).await {
            Some(second) => steps.kill_in_the_middle(&mut session, &mut stream, 1, second).await?,
            None => console.print(
                "note    the leader of the Raft quorum leads no partition, so it is not killed",
            ),
        }
    }
    session.close().await;
    Ok(())
}

impl Steps<'_> {
    /// The first partition whose leader does, or does not, lead the quorum. Right after its creation a topic may not have been seen yet.
    async fn victim(&self, leads_quorum: bool) -> Option<Victim> {
        let (topic, began) = (&self.shared.plan.topic, Instant::now());
        while began.elapsed() < LEADER_LIMIT && !self.stop.is_cancelled() {
            let (raft_leader, metadata) =
                (self.cluster.raft_leader(None).await, self.cluster.metadata());
            let led = |partition| {
                Some(Victim {
                    partition,
                    leader: metadata.partition(&topic.topic, partition)?.leader?,
                    raft_leader,
                })
            };
            let all: Option<Vec<Victim>> = (0..topic.partitions).map(led).collect();
            // Only the second kill depends on the quorum, whose leader may be in an election.
            if let Some(all) = all.filter(|_| raft_leader.is_some() || !leads_quorum) {
                return all
                    .into_iter()
                    .find(|one| (Some(one.leader) == raft_leader) == leads_quorum);
            }
            tokio::time::sleep(LEADER_POLL).await;
        }
        None
    }

    async fn kill_in_the_middle(
        &self,
        session: &mut Session,
        stream: &mut OpStream,
        fault: u32,
        Victim { partition, leader, raft_leader }: Victim,
    ) -> Result<(), Interruption> {
        let Steps { cluster, shared, current, stop, console } = *self;
        let before = send(session, stream, partition, SECOND / 2, stop).await?;
        raft_leader.map_or(Ok(()), |raft| self.record_raft_leader(raft, Some(leader)))?;
        let role = match raft_leader {
            Some(raft) if raft == leader => ", which leads the Raft quorum too,".to_owned(),
            Some(raft) => format!(", which follows broker {raft} in the Raft quorum,"),
            None => String::new(),
        };
        console.print(&format!(
            "{before} of {SECOND} messages to partition {partition} acknowledged; its leader, broker {leader}{role} is killed"
        ));
        let (kill, is_healed) = (kill_of_leader(shared, fault, partition), stop.child_token());
        let killing = async {
            let _healed = is_healed.drop_guard_ref();
            nemesis::run(cluster, &kill, current, stop).await
        };
        let election = async {
            if raft_leader != Some(leader) {
                return Ok(());
            }
            let successor = is_healed.run_until_cancelled(self.successor_of(leader)).await;
            successor.map_or(Ok(()), |node| self.record_raft_leader(node, None))
        };
        let (after, killed, elected) =
            tokio::join!(send(session, stream, partition, SECOND / 2, stop), killing, election);
        killed.and(elected)?;
        console.print(&format!("{} of the other {} acknowledged", after?, SECOND / 2));
        Ok(())
    }

    async fn successor_of(&self, former: NodeId) -> NodeId {
        loop {
            if let Some(leader) = self.cluster.raft_leader(Some(former)).await {
                return leader;
            }
            tokio::time::sleep(LEADER_POLL).await;
        }
    }

    fn record_raft_leader(
        &self,
        node: NodeId,
        partition_leader: Option<NodeId>,
    ) -> Result<(), RecorderError> {
        let seen =
            Observation::RaftLeader { partition_leader: partition_leader.map(|node| node.0) };
        self.shared
            .recorder
            .record(Draft::note(ClusterNote { at: None, node: Some(node.0), seen }))
            .map(drop)
    }
}

/// A plan that kills the leader of this partition at once.
fn kill_of_leader(shared: &Shared, fault: u32, partition: i32) -> Shared {
    let mut plan = shared.plan.clone();
    plan.schedule = vec![PlannedFault {
        fault,
        at_ms: 0,
        duration_ms: plan.fault_duration_ms,
        on: None,
        f: FaultType::Kill.into(),
        target: Target::Leader,
        partition,
        pick: 0,
        with: std::collections::BTreeMap::new(),
    }];
    shared.with_plan(plan, shared.progress.clone())
}

/// Sends `count` messages one after the other, and returns how many were acknowledged.
async fn send(
    session: &mut Session,
    stream: &mut OpStream,
    partition: i32,
    count: u32,
    stop: &CancellationToken,
) -> Result<usize, Interruption> {
    let (began, mut acknowledged) = (Instant::now(), 0);
    for _ in 0..count {
        if stop.is_cancelled() || began.elapsed() >= SEND_LIMIT {
            break;
        }
        acknowledged += usize::from(session.send(partition, stream.next_value()).await?.is_some());
    }
    Ok(acknowledged)
}

/// Reads the partition from the beginning until `count` records came, and returns how many did.
async fn read_back(
    session: &mut Session,
    partition: i32,
    count: usize,
    stop: &CancellationToken,
) -> Result<usize, Interruption> {
    session.assign(&[partition], StartAt::Beginning).await?;
    let began = Instant::now();
    let mut position = 0;
    while position < count && began.elapsed() < READ_LIMIT && !stop.is_cancelled() {
        session.poll(Duration::from_millis(200), 500).await?;
        let next = session.client().position(partition).unwrap_or(0);
        position = usize::try_from(next).unwrap_or(0);
    }
    session.assign(&[], StartAt::Beginning).await?;
    Ok(position.min(count))
}
