//! The workloads: what clients do, what each can find, and what a run must have done to count.
//!
//! One file per workload. A workload is a main phase, in which all threads work and the nemesis breaks the cluster, and a final
//! phase after everything was healed, in which what was acknowledged in the main phase is read back.

mod admin;
mod compacted;
mod exactly_once;
mod fencing;
mod final_reads;
mod group;
mod list_offsets;
mod observers;
mod queue;
mod reading;
mod share;
pub(crate) mod stable_offsets;
mod stream;
mod transactional;
mod txn;
mod txn_final;
pub mod watch;

pub use final_reads::{FinalPhase, beginnings};

use crate::pacing::{self, Pacer};
use crate::plan::{TopicSettings, WorkerPlan};
use crate::session::{SessionError, Shared};
use perjury_cluster::{Cluster, Trigger};
use perjury_history::{Configuration, SubVia};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// The description of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Description {
    /// Its name, as in `--workload`.
    pub name: &'static str,
    /// What its clients do, as a part of a sentence.
    pub what: &'static str,
    /// The anomalies that it can show, by the checker's names.
    pub finds: &'static [&'static str],
    /// What a cluster must support for it.
    pub needs: &'static str,
    /// What clients must have done at least, in addition to what the checker demands of every run: `("ok txn", 10)` demands ten
    /// operations with the function `txn` that ended in ok. Less than that, and the verdict is unknown.
    pub coverage_min: &'static [(&'static str, u64)],
}

/// The workloads that exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// Unique values are sent to the partitions of one topic and polled by consumers with assigned partitions.
    Queue,
    /// Transactions send to and poll from the partitions of one topic.
    Txn,
    /// Processors consume from one topic, produce to another, and commit offsets with their outputs.
    ExactlyOnce,
    /// Pairs of producers take one transactional id from each other.
    Fencing,
    /// A consumer group reads what others send, while members come and go.
    Group,
    /// Keys of a compacted topic are written again and again, deleted, and read back.
    Compacted,
    /// Several clients ask for the ends of logs that grow.
    ListOffsets,
    /// Topics are created, extended and deleted, and records deleted, under load.
    Admin,
    /// A share group accepts, releases and rejects what others send.
    Share,
}

impl Workload {
    /// All of them.
    pub const ALL: [Workload; 9] = [
        Workload::Queue,
        Workload::Txn,
        Workload::Group,
        Workload::ExactlyOnce,
        Workload::Fencing,
        Workload::Compacted,
        Workload::ListOffsets,
        Workload::Admin,
        Workload::Share,
    ];

    /// Those that librdkafka and the embedded cluster can run.
    pub fn embedded() -> impl Iterator<Item = Workload> {
        Workload::ALL.into_iter().filter(|one| *one != Workload::Share)
    }

    /// Its description.
    pub fn describe(self) -> &'static Description {
        match self {
            Workload::Queue => &queue::DESCRIPTION,
            Workload::Txn => &txn::DESCRIPTION,
            Workload::ExactlyOnce => &exactly_once::DESCRIPTION,
            Workload::Fencing => &fencing::DESCRIPTION,
            Workload::Group => &group::DESCRIPTION,
            Workload::Compacted => &compacted::DESCRIPTION,
            Workload::ListOffsets => &list_offsets::DESCRIPTION,
            Workload::Admin => &admin::DESCRIPTION,
            Workload::Share => &share::DESCRIPTION,
        }
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        self.describe().name
    }

    /// The topics that it needs, the one of the plan first.
    pub fn topics(self, plan: &WorkerPlan) -> Vec<TopicSettings> {
        match self {
            Workload::Compacted => vec![compacted::topic(plan)],
            Workload::ExactlyOnce => vec![plan.topic.clone(), exactly_once::outputs(plan)],
            Workload::Queue
            | Workload::Txn
            | Workload::Fencing
            | Workload::Group
            | Workload::ListOffsets
            | Workload::Share
            | Workload::Admin => vec![plan.topic.clone()],
        }
    }

    /// What its clients add to the configuration by which a run is judged.
    pub(crate) fn configure(self, configuration: &mut Configuration) {
        match self {
            Workload::Queue
            | Workload::Compacted
            | Workload::ListOffsets
            | Workload::Admin
            | Workload::Share => {
                configuration.transactional = Some(false);
                configuration.sub_via = vec![SubVia::Assign];
                configuration.compacted = (self == Workload::Compacted).then_some(true);
            }
            Workload::Group => {
                configuration.transactional = Some(false);
                // The final reads are by assignment.
                configuration.sub_via = vec![SubVia::Subscribe, SubVia::Assign];
            }
            Workload::Txn | Workload::ExactlyOnce | Workload::Fencing => {
                transactional::configure(configuration);
            }
        }
    }

    /// By up to how many milliseconds its producers put timestamps ahead, if they choose them.
    pub(crate) fn timestamps_ahead_ms(self) -> Option<u32> {
        (self == Workload::ListOffsets).then_some(list_offsets::AHEAD_MS)
    }

    /// The consumer group that it is about, if it is about one.
    pub(crate) fn group(self, plan: &WorkerPlan) -> Option<String> {
        match self {
            Workload::Group | Workload::Share => Some(group::name(plan).into()),
            Workload::ExactlyOnce => Some(exactly_once::group(plan)),
            _ => None,
        }
    }

    /// The transactional ids of its main phase, if it is [transactional](Self::is_transactional).
    pub fn transactional_ids(self, plan: &WorkerPlan) -> Vec<String> {
        let workers = plan.concurrency - observers::observers(plan.concurrency);
        let id = |thread: u32| match self {
            Workload::Txn => Some(txn::id(plan, thread)),
            Workload::Fencing => thread.is_multiple_of(2).then(|| fencing::id(plan, thread)),
            Workload::ExactlyOnce => Some(exactly_once::id(plan, thread)),
            _ => None,
        };
        (0..workers).filter_map(id).collect()
    }

    /// Whether this event can come while it runs.
    pub fn has(self, event: Trigger) -> bool {
        match event {
            Trigger::EndTxn | Trigger::LostEndTxn => self.is_transactional(),
            Trigger::Commit => {
                matches!(self, Workload::Group | Workload::ExactlyOnce | Workload::Share)
            }
            Trigger::Rebalance => self == Workload::Group,
            _ => true,
        }
    }

    /// Whether its producers are transactional.
    pub fn is_transactional(self) -> bool {
        matches!(self, Workload::Txn | Workload::ExactlyOnce | Workload::Fencing)
    }
}

impl std::str::FromStr for Workload {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        Workload::ALL.into_iter().find(|w| w.as_str() == s).ok_or_else(|| {
            let names: Vec<&str> = Workload::ALL.iter().map(|w| w.as_str()).collect();
            format!("there is no workload {s:?}; the workloads are: {}", names.join(", "))
        })
    }
}

/// Runs the main phase of the plan's workload until its time is over or `stop` is cancelled.
///
/// # Errors
/// When an event cannot be recorded or librdkafka refuses the settings; all threads are ended first.
pub async fn main_phase(shared: Arc<Shared>, stop: CancellationToken) -> Result<(), SessionError> {
    match shared.plan.workload {
        Workload::Queue => {
            threads(&shared, &stop, |turn| queue::run_thread(shared.clone(), turn)).await
        }
        Workload::Compacted => {
            threads(&shared, &stop, |turn| compacted::run_thread(shared.clone(), turn)).await
        }
        Workload::ListOffsets => {
            threads(&shared, &stop, |turn| list_offsets::run_thread(shared.clone(), turn)).await
        }
        Workload::Txn => observers::with_observers(shared, &stop, txn::run_thread).await,
        Workload::Fencing => observers::with_observers(shared, &stop, fencing::run_thread).await,
        Workload::ExactlyOnce => exactly_once::main_phase(shared, stop).await,
        Workload::Group => group::main_phase(shared, stop).await,
        Workload::Admin => admin::main_phase(shared, stop).await,
        Workload::Share => share::main_phase(shared, stop).await,
    }
}

/// Runs the final phase of the plan's workload. All faults are healed. `cluster` is there if its leaders may be moved.
///
/// # Errors
/// When an event cannot be recorded or librdkafka refuses the settings.
pub async fn final_phase(
    shared: Arc<Shared>,
    cluster: Option<&Cluster>,
    stop: CancellationToken,
) -> Result<FinalPhase, SessionError> {
    let tested = shared;
    tested.driver.as_ref().map_or(Ok(()), |driver| driver.health())?;
    // What the logs hold is always read by librdkafka, so that a bug of another library cannot hide itself.
    let shared = tested.untested();
    match shared.plan.workload {
        Workload::Share => {
            let read = final_reads::final_phase(shared, stop.clone()).await?;
            share::drain(tested, &stop).await.map(|()| read)
        }
        Workload::Txn | Workload::ExactlyOnce | Workload::Fencing => {
            txn_final::final_phase(shared, stop).await
        }
        Workload::Group => group::final_phase(shared, stop).await,
        Workload::ListOffsets => list_offsets::final_phase(shared, stop).await,
        // Each replica compacts its own log, so being in sync does not make them equal.
        Workload::Compacted => final_reads::of_replicas(shared, cluster, stop).await,
        Workload::Queue | Workload::Admin => final_reads::final_phase(shared, stop).await,
    }
}

/// Runs one task for each thread of the plan, and begins the time of the main phase once they have got going. The first
/// that fails stops the others, and its error is given when all have ended.
async fn threads<T>(
    shared: &Shared,
    stop: &CancellationToken,
    mut run: impl FnMut(Pacer) -> T,
) -> Result<(), SessionError>
where
    T: Future<Output = Result<(), SessionError>> + Send + 'static,
{
    let mut threads = tokio::task::JoinSet::new();
    for thread in 0..shared.plan.concurrency {
        threads.spawn(run(Pacer::new(thread, stop.child_token())));
    }
    let ended = async {
        let mut result = Ok(());
        while let Some(joined) = threads.join_next().await {
            let outcome =
                joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
            if outcome.is_err() && result.is_ok() {
                stop.cancel();
                result = outcome;
            }
        }
        result
    };
    tokio::join!(pacing::warm_up(shared, stop), ended).1
}
