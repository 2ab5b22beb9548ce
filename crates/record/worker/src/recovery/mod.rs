//! The end of a run shows that everything works again, as TigerBeetle's simulator does once its faults stop.
//!
//! The clients of the main phase are kept until all faults are healed. Then each writes to every partition and reads on to a record that
//! is newer than the healing. A group does the same and commits, and all replicas get in sync. A task is given up after the plan's
//! `recovery_limit_ms` without progress, and is then tried with a new client.

mod clients;
mod group;
mod transactions;
mod wait;

pub(crate) use self::group::GroupMember;
pub(crate) use self::wait::{ReadAt, Wait, with_reader};

use self::clients::Kept;
use crate::generator::OpStream;
use crate::member::SESSION_TIMEOUT;
use crate::plan::{WorkerPlan, Workload};
use crate::recorder::Draft;
use crate::session::{Session, SessionError, Shared};
use futures::future::{join_all, try_join_all};
use parking_lot::Mutex;
use perjury_cluster::Cluster;
use perjury_history::Record;
use perjury_history::note::Observation;
use perjury_history::recovery::{Recovery, Stall, Task};
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The pause after an attempt that failed, and between two looks at the cluster.
const PAUSE: Duration = Duration::from_millis(100);

type Members = JoinSet<Result<Box<dyn GroupMember>, SessionError>>;

/// The clients that the main phase has left, and what they share.
#[derive(Default)]
pub struct Survivors {
    clients: Mutex<Vec<Kept>>,
    members: Mutex<Members>,
    healed: CancellationToken,
    /// The values that were sent since.
    values: Mutex<HashSet<i64>>,
    /// The partitions that have acknowledged one of them.
    written: Mutex<BTreeSet<i32>>,
    pub(crate) group: Mutex<group::Progress>,
    control_reads: AtomicU64,
}

impl std::fmt::Debug for Survivors {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Survivors").finish_non_exhaustive()
    }
}

impl Survivors {
    /// Keeps the client of a thread whose main phase is over.
    pub(crate) fn keep(&self, session: Session, stream: OpStream) {
        session.stuck_sends.end(&session.shared);
        self.clients.lock().push(Kept { session, stream });
    }

    /// Keeps a member of the workload's group. It has to stay in the group until [`Survivors::are_due`].
    pub(crate) fn keep_member(
        &self,
        waiting: impl Future<Output = Result<Box<dyn GroupMember>, SessionError>> + Send + 'static,
    ) {
        self.members.lock().spawn(waiting);
    }

    /// Whether all faults are healed.
    pub(crate) fn are_due(&self) -> bool {
        self.healed.is_cancelled()
    }

    /// Drops those that a failed run has left. They hold the state that holds them, so nothing else would.
    pub fn clear(&self) {
        self.clients.lock().clear();
        self.members.lock().abort_all();
    }

    /// Whether one of these records was sent after the healing.
    fn has_new(&self, records: &[Record]) -> bool {
        let values = self.values.lock();
        records
            .iter()
            .filter_map(|record| record.value.as_int())
            .any(|value| values.contains(&value))
    }
}

/// The longest of these client properties, or `least`.
fn longest(plan: &WorkerPlan, names: &[&str], least: Duration) -> Duration {
    let given =
        names.iter().filter_map(|name| plan.client.properties.expose().get(*name)?.parse().ok());
    given.map(Duration::from_millis).fold(least, Duration::max)
}

/// How long the timeouts and pauses that the user has set may hold up a consumer. Libraries name their pauses alike, as in
/// `fetch.wait.max.ms`, `fetch.queue.backoff.ms` and `reconnect.backoff.max.ms`.
pub(crate) fn timeouts_of_reads(plan: &WorkerPlan) -> Duration {
    let is_pause = |name: &&str| {
        name.ends_with(".ms") && name.split('.').any(|word| word == "wait" || word == "backoff")
    };
    let pauses = plan.client.properties.expose().keys().map(String::as_str).filter(is_pause);
    let names = Vec::from_iter(pauses.chain(["socket.timeout.ms"]));
    longest(plan, &names, Duration::ZERO).saturating_mul(2)
}

/// For how many milliseconds the timeouts of a plan may hold up a client that works. A request that was lost in the last fault has to time out, and
/// so may the first one to a new leader. A group waits for its silent members besides.
#[must_use]
pub fn timeouts_ms(plan: &WorkerPlan) -> u64 {
    /// Kafka's default for `group.consumer.session.timeout.ms` and `group.share.session.timeout.ms`, and some heartbeats.
    const BROKERS_SESSION: Duration = Duration::from_secs(55);
    let transaction_ms = if plan.has_transactions() { plan.transaction_timeout_ms } else { 0 };
    let request = longest(
        plan,
        &["request.timeout.ms", "message.timeout.ms", "delivery.timeout.ms"],
        Duration::from_millis(plan.client.send_timeout_ms.max(transaction_ms)),
    );
    let session = longest(plan, &["session.timeout.ms", "max.poll.interval.ms"], SESSION_TIMEOUT);
    let of_request = request.saturating_mul(2).max(timeouts_of_reads(plan));
    let all = match plan.workload {
        Workload::Group if !plan.client.uses_consumer_protocol() => {
            of_request.saturating_add(session.saturating_mul(2))
        }
        Workload::Group | Workload::Share => of_request.max(BROKERS_SESSION),
        _ => of_request,
    };
    all.as_millis().try_into().unwrap_or(u64::MAX)
}

/// The topic-partitions of the workload whose replicas are all in sync, or the others.
fn partitions(plan: &WorkerPlan, cluster: &Cluster, are_in_sync: bool) -> BTreeSet<String> {
    let topics = plan.workload.topics(plan);
    let all = cluster
        .metadata()
        .partitions
        .into_iter()
        .filter(|one| topics.iter().any(|own| own.topic == one.topic));
    all.filter(|one| (one.isr.len() >= one.replicas.len()) == are_in_sync)
        .map(|one| format!("{}-{}", one.topic, one.partition))
        .collect()
}

/// Those that are in sync before the first fault. The cluster's metadata is polled, so it may not have topics that were just created.
pub async fn in_sync_at_first(plan: &WorkerPlan, cluster: &Cluster) -> BTreeSet<String> {
    const LIMIT: Duration = Duration::from_secs(2);
    let topics = plan.workload.topics(plan);
    let seen = async {
        loop {
            let known = cluster.metadata().partitions;
            if topics.iter().all(|own| known.iter().any(|one| one.topic == own.topic)) {
                break;
            }
            tokio::time::sleep(PAUSE / 4).await;
        }
    };
    if tokio::time::timeout(LIMIT, seen).await.is_err() {
        tracing::warn!("the metadata lacks a topic of the run, so its replicas are not checked");
    }
    partitions(plan, cluster, true)
}

/// Shows that everything works again, records the result and closes the clients. All faults are healed. `in_sync` is from
/// [`in_sync_at_first`].
///
/// # Errors
/// When an event cannot be recorded, or no new client can be made.
pub async fn run(
    shared: &Arc<Shared>,
    cluster: &Cluster,
    in_sync: &BTreeSet<String>,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let survivors = &shared.survivors;
    survivors.healed.cancel();
    let (mut clients, waiting) = (
        std::mem::take(&mut *survivors.clients.lock()),
        std::mem::take(&mut *survivors.members.lock()),
    );
    let mut members = waiting.join_all().await.into_iter().collect::<Result<Vec<_>, _>>()?;
    // What has never worked cannot work again, and such a run is inconclusive anyway.
    if shared.progress.sends_ok.load(Ordering::Relaxed) > 0 && !stop.is_cancelled() {
        let tasks = async {
            tokio::join!(
                of_clients(shared, &mut clients, &mut members, stop),
                of_replicas(shared, cluster, in_sync, stop)
            )
        };
        let (recovery, replicas) = with_reader(shared, ReadAt::Start, tasks).await;
        let mut recovery = recovery?;
        recovery.stalls.extend(replicas);
        if !stop.is_cancelled() {
            record(shared, recovery, timeouts_ms(&shared.plan))?;
        }
    }
    tokio::join!(
        join_all(clients.into_iter().map(|one| one.session.close())),
        join_all(members.into_iter().map(GroupMember::close))
    );
    shared.controls.finish().await;
    Ok(())
}

pub(crate) fn record(
    shared: &Shared,
    mut recovery: Recovery,
    timeouts_ms: u64,
) -> Result<(), SessionError> {
    recovery.timeouts_ms = timeouts_ms;
    for stall in &mut recovery.stalls {
        stall.unserved = shared.witness.as_ref().and_then(|witness| witness.unserved(stall));
    }
    shared.recorder.record(Draft::note(Observation::Recovery(recovery)))?;
    Ok(())
}

async fn of_clients(
    shared: &Arc<Shared>,
    clients: &mut [Kept],
    members: &mut [Box<dyn GroupMember>],
    stop: &CancellationToken,
) -> Result<Recovery, SessionError> {
    let mut recovery = Recovery::default();
    let (prepared, _) = tokio::try_join!(
        try_join_all(clients.iter_mut().map(|one| one.session.take_id_over())),
        try_join_all(members.iter_mut().map(|one| one.prepare())),
    )?;
    // A producer that cannot even take its id over may be the reason for an open transaction, and is waited for.
    recovery.is_blocked =
        prepared.iter().all(|has_id| *has_id) && !transactions::have_ended(shared, stop).await;
    if recovery.is_blocked {
        return Ok(recovery);
    }
    // While there is a group, it does the reading.
    let group = (!members.is_empty()).then(|| stop.child_token());
    let each =
        clients.iter_mut().enumerate().map(|(at, one)| one.recover(at == 0, group.as_ref(), stop));
    let (of_each, of_group) =
        tokio::try_join!(try_join_all(each), group::recover(shared, members, group.as_ref()))?;
    recovery.stalls.extend(of_each.into_iter().flatten().chain(of_group));
    Ok(recovery)
}

async fn of_replicas(
    shared: &Shared,
    cluster: &Cluster,
    in_sync: &BTreeSet<String>,
    stop: &CancellationToken,
) -> Option<Stall> {
    let (mut wait, mut fewest) = (Wait::new(shared, Task::Replicate, stop), usize::MAX);
    loop {
        let behind = &partitions(&shared.plan, cluster, false) & in_sync;
        if behind.len() < fewest {
            fewest = behind.len();
            wait.progressed();
        }
        if behind.is_empty() {
            return None;
        } else if wait.is_over() {
            return Some(wait.stall(behind));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_follows_from_the_timeouts_of_the_plan() {
        let seconds = |workload, property: Option<(&str, &str)>| {
            let mut plan = crate::plan::tests::plan(1);
            (plan.workload, plan.client.send_timeout_ms) = (workload, 10_000);
            plan.client
                .properties
                .expose_mut()
                .extend(property.map(|(name, value)| (name.into(), value.into())));
            timeouts_ms(&plan) / 1000
        };
        assert_eq!(seconds(Workload::Queue, None), 20);
        assert_eq!(seconds(Workload::Queue, Some(("socket.timeout.ms", "60000"))), 120);
        for pause in ["fetch.queue.backoff.ms", "fetch.error.backoff.ms", "fetch.max.wait.ms"] {
            assert_eq!(seconds(Workload::Queue, Some((pause, "40000"))), 80, "{pause}");
        }
        assert_eq!(seconds(Workload::Queue, Some(("metadata.max.age.ms", "300000"))), 20);
        assert_eq!(seconds(Workload::Group, Some(("session.timeout.ms", "45000"))), 110);
        assert_eq!(seconds(Workload::Group, Some(("group.protocol", "consumer"))), 55);
    }
}
