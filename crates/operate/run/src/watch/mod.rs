//! Watches a cluster while others operate it. A watch with an end is one run; one without is a series of runs on one topic.

mod canary;
mod carried;
mod command;
mod ending;
mod identity;
mod incidents;
mod metrics;
mod other_topics;
mod quorum;
mod risks;
mod settings;
mod topic;
mod work;

pub use carried::Carried;
pub use metrics::Metrics;
pub(crate) use settings::{Changes, Scope, Values};
pub(crate) use topic::adopt_topic;
pub(crate) use work::Watcher;

use crate::execute::{Means, execute};
use crate::{
    CheckConfig, Clients, Console, Finished, ResolveContext, RunError, RunPlan, Settings, Span,
    Stop,
};
use perjury_checker::Report;
use perjury_history::{Acks, IsolationLevel};
use perjury_report::catalogue::groups::COMMIT_REGRESSION;
use perjury_store::Store;
use perjury_worker::plan::Shape;
use perjury_worker::workloads::watch::{THREADS, Transactions};
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// The settings of a run that mean nothing to a watch, besides the options of workloads.
const UNUSED: &[&str] = &[
    "app",
    "burst",
    "concurrency",
    "disarm",
    "fail_fast",
    "fault_duration",
    "fault_set",
    "i_own_this_cluster",
    "nemesis",
    "nemesis_interval",
    "network",
    "own_clock",
    "own_disk",
    "poll_ratio",
    "schedule",
    "shape",
    "target",
    "upgrade_to",
    "workload",
];

/// Whether the setting of this name means nothing to a watch.
#[must_use]
pub fn is_unused(setting: &str) -> bool {
    let mut options = perjury_worker::plan::WorkloadOptions::DECLARED.iter();
    UNUSED.contains(&setting)
        || options.any(|option| option.name == setting && !option.rules.is_in_watches)
}

/// What the plan of a watch has beyond that of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchPlan {
    /// The topic, if it outlives the run.
    pub(crate) topic: Option<String>,
    /// Whether the user named it, so that it is neither created nor changed.
    is_users: bool,
    /// Its id; empty if the cluster has no ids.
    topic_id: Option<String>,
    /// Whether the plan's time limit applies.
    is_timed: bool,
    /// Whether another run follows this one.
    is_endless: bool,
    /// Whether its history begins with the records of an earlier run.
    #[serde(skip)]
    has_earlier_records: bool,
    /// Whether it had to create the topic that outlives it.
    #[serde(skip)]
    is_new_topic: bool,
    /// Whether it may write into a topic that holds the records of others.
    #[serde(skip)]
    allows_foreign_records: bool,
}

impl WatchPlan {
    /// Whether its topic has to be searched for the records of others before the first write.
    pub(crate) fn must_check_topic(&self) -> bool {
        // A topic without an id has vanished.
        !self.allows_foreign_records && !self.is_new_topic && self.topic_id.is_some()
    }
}

/// How many committed offsets a watch has found to be lost, whatever allows that.
#[must_use]
pub fn lost_offsets(report: &Report) -> u64 {
    report.anomalies.get(COMMIT_REGRESSION.name).map_or(0, |lost| lost.count)
}

/// What a user asks to watch.
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    /// The cluster, the clients, and the time limit if there is one.
    pub settings: Settings,
    /// The name of the runs.
    pub name: Option<String>,
    /// A topic that is set aside for it.
    pub topic: Option<String>,
    /// Whether the user consents to a topic that holds the records of others.
    pub allows_foreign_records: bool,
    /// The program with whose end it ends, and its arguments. They are not stored.
    pub command: Vec<OsString>,
    /// How long each run lasts if it has no end.
    pub run_length: Duration,
    /// The watch that it continues.
    pub resumed: Option<Carried>,
}

impl Wanted {
    fn validate(&self) -> Result<(), String> {
        if let Some(name) = self.settings.names().iter().find(|name| is_unused(name)) {
            return Err(format!(
                "--{} is for `perjury run`: a watch has its own clients, and injects nothing",
                name.replace('_', "-")
            ));
        }
        if self.run_length.as_secs() == 0 {
            return Err("--run-length must be at least 1s".into());
        }
        Ok(())
    }

    /// The plan of its run, or of each of them.
    ///
    /// # Errors
    /// A message with the setting that cannot be used.
    pub fn plan(&self, asked: ResolveContext<'_>) -> Result<RunPlan, String> {
        self.validate()?;
        let topic = self.resumed.as_ref().map(|run| run.topic.clone()).or(self.topic.clone());
        let to_read_back = (self.resumed.is_some() && self.command.is_empty())
            .then_some(Span(Duration::from_secs(1)));
        let time_limit = self.settings.time_limit.or(to_read_back);
        let fixed = Settings {
            rate: self.settings.rate.or(Some(10.0)),
            time_limit: time_limit.or(Some(Span(self.run_length))),
            concurrency: Some(Clients::Number(THREADS)),
            shape: Some(Shape::OneByOne),
            workload: Some(crate::Workload::Queue),
            nemesis: Some(vec!["none".into()]),
            network: Some(crate::Network::Direct),
            ..self.settings.clone()
        };
        // Java's default, so that a send outlasts a restart. A client file may set its own.
        let patient = Settings {
            send_timeout: fixed.send_timeout.or(Some(Span(Duration::from_secs(120)))),
            ..fixed.clone()
        };
        let mut plan = patient
            .resolve(self.name.as_deref(), 0, asked)
            .or_else(|_| fixed.resolve(self.name.as_deref(), 0, asked))?;
        if self.name.is_none() {
            plan.name = plan
                .cluster
                .described_as
                .as_ref()
                .map_or("watch".into(), |name| format!("{name}-watch"));
        }
        let is_endless = self.command.is_empty() && time_limit.is_none();
        if (is_endless || topic.is_some())
            && !(plan.cluster.outlives_runs() && plan.cluster.is_found())
        {
            return Err(
                "name a running cluster, with -b host:port,… or --command-config FILE".into()
            );
        }
        if plan.worker.client.acks == Acks::None || plan.worker.rate < 1.0 {
            return Err(
                "a watch needs acknowledgements: give --acks all or 1, and a --rate of at least 1"
                    .into(),
            );
        }
        if self.settings.isolation_level.is_none()
            && Transactions::ruled_out(&plan.worker).is_none()
        {
            plan.worker.client.isolation_level = IsolationLevel::ReadCommitted;
        }
        let own = plan
            .cluster
            .topic_prefix
            .as_ref()
            .filter(|_| is_endless)
            .map(|prefix| format!("{prefix}-{}", plan.name));
        plan.watch = Some(WatchPlan {
            is_users: topic.is_some(),
            topic: topic.or(own),
            is_timed: is_endless || time_limit.is_some(),
            is_endless,
            allows_foreign_records: self.allows_foreign_records,
            ..WatchPlan::default()
        });
        plan.name_topic("");
        Ok(plan)
    }
}

/// A watch that is ready to start.
pub struct Watch<'a> {
    /// From [`Wanted::plan`].
    pub plan: &'a RunPlan,
    /// [`Wanted::command`].
    pub command: &'a [OsString],
    /// [`Wanted::resumed`].
    pub resumed: Option<&'a Carried>,
    /// Where its runs go.
    pub store: &'a Store,
    /// The running `perjury`.
    pub this: &'a Path,
    /// What it keeps up to date.
    pub metrics: Arc<Metrics>,
    /// Ends it.
    pub stop: &'a Stop,
    /// Hears what happens.
    pub console: &'a dyn Console,
}

/// How a watch has ended.
#[derive(Debug)]
pub struct Watched {
    /// Its run. Of several, the one that matters most.
    pub finished: Finished,
    /// Whether the user's command failed, or did not run to its end. The report's notes say which.
    pub has_command_failed: bool,
    /// What it could not look at, each with the reason. Damage there would have gone unnoticed.
    pub unwatched: Vec<String>,
}

impl Watch<'_> {
    /// Watches until its end. It is boxed for the same reason as [`crate::run`].
    ///
    /// # Errors
    /// When there is nothing to report.
    pub fn run(&self) -> Pin<Box<dyn Future<Output = Result<Watched, RunError>> + '_>> {
        Box::pin(async {
            if self.plan.watch.as_ref().is_some_and(|watch| watch.is_endless) {
                return canary::run(self).await;
            }
            let watcher = Watcher::new(self, self.resumed.cloned().unwrap_or_default());
            let finished = self.once(&watcher, self.console).await;
            let failure = watcher.command.end(self.stop, self.console).await;
            let mut finished = finished?;
            if let Some(why) = &failure {
                finished.report.notes.insert(0, why.clone());
                finished.unsaved = finished.dir.write_report(&finished.report).err();
            }
            Ok(Watched {
                finished,
                has_command_failed: failure.is_some(),
                unwatched: watcher.unwatched.into_inner(),
            })
        })
    }

    async fn once(&self, watcher: &Watcher, console: &dyn Console) -> Result<Finished, RunError> {
        let means = Means {
            this: self.this,
            check_config: &CheckConfig::default(),
            stop: self.stop,
            console,
            watcher: Some(watcher),
        };
        let mut plan = self.plan.clone();
        if let Some(own) = &mut plan.watch {
            own.has_earlier_records = !watcher.carried.records.is_empty();
            own.allows_foreign_records |= watcher.follows_own_run;
        }
        let finished = execute(&plan, self.store, None, means).await;
        finished.inspect(|finished| self.metrics.ended(&finished.report))
    }
}
