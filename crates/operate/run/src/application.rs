//! Executes the plan of an application: its trials, each on a cluster of its own.

use crate::console::{Console, Phase};
use crate::drivers;
use crate::execute::RunError;
use crate::plan::RunPlan;
use crate::stop::Stop;
use async_trait::async_trait;
use chrono::{DateTime, SecondsFormat, Utc};
use perjury_app::{AppPlan, Application, Host, SweepError};
use perjury_cluster::{Cluster, GuardCommand, RunContext};
use perjury_history::Header;
use perjury_report::words::quoted;
use perjury_store::RunDir;
use perjury_worker::recorder::Recorder;
use serde_json::json;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

struct Machine<'a> {
    plan: &'a RunPlan,
    this: &'a Path,
    console: &'a dyn Console,
}

impl Machine<'_> {
    async fn unformed(&self, dir: &Path) -> Result<Cluster, RunError> {
        let (cluster, clients) = (&self.plan.cluster, &self.plan.worker.client);
        let context = RunContext::new(dir.into(), Instant::now()).with_guard(self.guard());
        let driver = drivers::driver(cluster, clients, self.this, context).await?;
        Ok(Cluster::new(driver, drivers::options(cluster, clients)?))
    }
}

#[async_trait(?Send)]
impl Host for Machine<'_> {
    async fn cluster(&self, dir: &Path) -> Result<Cluster, String> {
        let cluster = self.unformed(dir).await.map_err(|error| error.to_string())?;
        let limit = Duration::from_millis(self.plan.cluster.formation_limit_ms);
        cluster.form(limit).await.map_err(|error| error.to_string())?;
        Ok(cluster)
    }

    fn cluster_cost(&self) -> Duration {
        Duration::from_millis(if self.plan.cluster.capabilities().starts_slowly {
            15_000
        } else {
            300
        })
    }

    fn guard(&self) -> GuardCommand {
        GuardCommand { program: self.this.into(), args: vec!["guard".into()] }
    }

    fn print(&self, text: &str) {
        self.console.print(text);
    }

    fn progress(&self, text: &str) {
        self.console.progress(&Phase::named(text));
    }
}

/// Records all trials into the run's directory.
pub(crate) async fn record(
    (plan, app): (&RunPlan, &AppPlan),
    (dir, origin, started): (&RunDir, Instant, DateTime<Utc>),
    this: &Path,
    stop: &Stop,
    console: &dyn Console,
) -> Result<(), RunError> {
    let app = &AppPlan { fail_fast: app.fail_fast || plan.fail_fast, ..app.clone() };
    let machine = Machine { plan, this, console };
    drivers::fetch(&plan.cluster, console).await?;
    let version = machine.unformed(dir.path()).await?.driver().version();
    let stored = crate::masked::masked(app);
    let mut header = header(plan, &stored, started, &version);
    let described = stored.with_program().map_err(RunError::Preflight)?;
    header.other.insert(Application::FIELD.into(), json!(described));
    let recorder = Arc::new(Recorder::create(&dir.history_path(), &header, origin)?);
    let swept = perjury_app::sweep(
        (app, plan.worker.seed),
        (&recorder, dir.nodes_path()),
        &machine,
        &stop.early,
    );
    swept.await.map_err(|error| match error {
        SweepError::Recorder(error) => error.into(),
        other => RunError::Preflight(other.to_string()),
    })
}

fn header(plan: &RunPlan, app: &AppPlan, started: DateTime<Utc>, version: &str) -> Header {
    let driver = plan.cluster.driver.as_str();
    let versions = [("perjury", env!("CARGO_PKG_VERSION")), (driver, version)];
    Header {
        name: Some(plan.name.clone()),
        started: Some(started.to_rfc3339_opts(SecondsFormat::Millis, true)),
        seed: Some(plan.worker.seed),
        workload: Some(Application::FIELD.into()),
        check_options: plan.check_options.clone(),
        plan: json!({"cluster": plan.cluster, "command": command(plan, app)}),
        cluster: json!({"driver": driver, "version": version, "size": 1}),
        versions: versions.into_iter().map(|(name, v)| (name.to_owned(), json!(v))).collect(),
        ..Header::default()
    }
}

/// The command that repeats the trials wherever the application is.
fn command(plan: &RunPlan, app: &AppPlan) -> String {
    let mut words = [vec!["perjury".to_owned(), "app".to_owned()], app.words()].concat();
    if !plan.cluster.capabilities().is_embedded {
        words.extend(["--cluster".into(), plan.cluster.driver.clone()]);
    }
    words.extend(plan.cluster.version.iter().flat_map(|v| ["--cluster-version".into(), v.clone()]));
    let usual = crate::described_app::broker_settings(app);
    for (key, value) in
        plan.cluster.settings.expose().iter().filter(|(key, value)| usual.get(*key) != Some(value))
    {
        words.extend(["--cluster-set".into(), format!("{key}={value}")]);
    }
    words.extend(
        app.random_kills.iter().flat_map(|_| ["--seed".into(), plan.worker.seed.to_string()]),
    );
    words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")
}
