//! The workloads: what clients do, what each can find, and what a run must have done to count.
//!
//! One file per workload. A workload is a main phase, in which all threads work and the nemesis breaks the cluster, and a final
//! phase after everything was healed, in which what was acknowledged in the main phase is read back.

mod admin;
mod compacted;
mod description;
mod exactly_once;
mod fencing;
mod final_reads;
mod group;
mod list_offsets;
mod observers;
mod protocol;
mod queue;
mod reading;
mod share;
pub(crate) mod stable_offsets;
mod stream;
mod transactional;
mod txn;
mod txn_final;
pub mod watch;

pub use description::{Description, InAudits};
pub use final_reads::{FinalPhase, beginnings};

use crate::pacing::{self, Pacer};
use crate::plan::{TopicSettings, WorkerPlan};
use crate::session::{SessionError, Shared};
use description::{Clients, Healed, Phase};
use perjury_cluster::{Cluster, Trigger};
use perjury_history::Configuration;
use perjury_report::promise::Promise;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Defines [`Workload`] with one variant for each module, which has the workload's `DESCRIPTION`.
/// That is a static, since the code that a constant refers to is compiled again in every crate that uses it.
macro_rules! workloads {
    ($($variant:ident in $module:ident,)*) => {
        /// The workloads that exist.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Workload {
            $(#[doc = concat!("The workload in `workloads/", stringify!($module), "`.")] $variant,)*
        }

        impl Workload {
            /// All of them.
            pub const ALL: [Workload; [$(Workload::$variant),*].len()] = [$(Workload::$variant),*];

            /// Its description.
            pub fn describe(self) -> &'static Description {
                match self {
                    $(Workload::$variant => &$module::DESCRIPTION,)*
                }
            }
        }
    };
}

workloads! {
    Queue in queue,
    Txn in txn,
    Group in group,
    ExactlyOnce in exactly_once,
    Fencing in fencing,
    Compacted in compacted,
    ListOffsets in list_offsets,
    Admin in admin,
    Share in share,
    Protocol in protocol,
}

/// The promises that every workload tries.
const PROMISES_OF_ALL: [Promise; 7] = [
    Promise::ValidResponses,
    Promise::Durability,
    Promise::NoDuplicates,
    Promise::Order,
    Promise::Recovery,
    Promise::RecoveryTime,
    Promise::StableBrokers,
];

impl Workload {
    /// Those that librdkafka and the embedded cluster can run.
    pub fn embedded() -> impl Iterator<Item = Workload> {
        Workload::ALL
            .into_iter()
            .filter(|one| !one.needs_share_groups() && !one.sends_raw_requests())
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        self.describe().name
    }

    /// Whether it tries this promise.
    pub fn tries(self, promise: Promise) -> bool {
        (PROMISES_OF_ALL.contains(&promise) && !self.sends_raw_requests())
            || self.describe().promises.contains(&promise)
    }

    /// Whether it needs a cluster and a client library with share groups.
    pub fn needs_share_groups(self) -> bool {
        self.tries(Promise::ShareDelivery)
    }

    /// Whether it sends raw requests instead of using a client library.
    pub fn sends_raw_requests(self) -> bool {
        self.describe().sends_raw_requests
    }

    /// Whether it manages topics: creates, extends and deletes them.
    pub fn manages_topics(self) -> bool {
        self.tries(Promise::Deletion)
    }

    /// Whether its clients have a group or transactional ids, and therefore a coordinator.
    pub fn has_coordinator(self) -> bool {
        self.describe().clients.group.is_some() || self.is_transactional()
    }

    /// The topics that it needs, the one of the plan first.
    pub fn topics(self, plan: &WorkerPlan) -> Vec<TopicSettings> {
        (self.describe().clients.topics)(plan)
    }

    /// What its clients add to the configuration by which a run is judged.
    pub(crate) fn configure(self, configuration: &mut Configuration) {
        (self.describe().clients.configure)(configuration);
    }

    /// By up to how many milliseconds its producers put timestamps ahead, if they choose them.
    pub(crate) fn timestamps_ahead_ms(self) -> Option<u32> {
        self.describe().clients.timestamps_ahead_ms
    }

    /// The consumer group that it is about, if it is about one.
    pub(crate) fn group(self, plan: &WorkerPlan) -> Option<String> {
        self.describe().clients.group.map(|group| group(plan))
    }

    /// The transactional ids of its main phase, if it is [transactional](Self::is_transactional).
    pub fn transactional_ids(self, plan: &WorkerPlan) -> Vec<String> {
        let Some(id) = self.describe().clients.transactional_id else { return Vec::new() };
        let workers = plan.concurrency - observers::observers(plan.concurrency);
        (0..workers).filter_map(|thread| id(plan, thread)).collect()
    }

    /// Whether this event can come while it runs. An event that no workload lists comes in all of them.
    pub fn has(self, event: Trigger) -> bool {
        let lists = |workload: Workload| workload.describe().events.contains(&event);
        lists(self) || !Workload::ALL.into_iter().any(lists)
    }

    /// Whether its producers are transactional.
    pub fn is_transactional(self) -> bool {
        self.describe().clients.transactional_id.is_some()
    }

    /// Refuses a setting that only other workloads list among their options.
    ///
    /// # Errors
    /// A sentence that names those workloads.
    pub fn check_option(self, setting: &str) -> Result<(), String> {
        let takers =
            Workload::ALL.into_iter().filter(|one| one.describe().options.contains(&setting));
        let names = Vec::from_iter(takers.map(Workload::as_str));
        let choices = match &names[..] {
            _ if names.contains(&self.as_str()) => return Ok(()),
            [] => return Ok(()),
            [only] => (*only).to_owned(),
            [others @ .., last] => format!("{} or {last}", others.join(", ")),
        };
        Err(format!("--{} works only with --workload {choices}", setting.replace('_', "-")))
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
    (shared.plan.workload.describe().clients.main_phase)(shared, stop).await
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
    shared.driver.as_ref().map_or(Ok(()), |driver| driver.health())?;
    let phase = shared.plan.workload.describe().clients.final_phase;
    phase(Healed { shared: shared.untested(), tested: shared, cluster, stop }).await
}

/// A main phase in which every thread runs this function.
fn in_each_thread<T>(
    shared: Arc<Shared>,
    stop: CancellationToken,
    run_thread: fn(Arc<Shared>, Pacer) -> T,
) -> Phase<'static, ()>
where
    T: Future<Output = Result<(), SessionError>> + Send + 'static,
{
    Box::pin(async move { threads(&shared, &stop, |turn| run_thread(shared.clone(), turn)).await })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_and_the_command_line_have_the_same_name_for_each_workload() {
        for workload in Workload::ALL {
            assert_eq!(serde_json::json!(workload), workload.as_str());
        }
    }
}
