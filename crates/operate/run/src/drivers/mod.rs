//! The kinds of clusters, one in each file. Each declares its [`Capabilities`] and creates its driver; other code asks for a capability,
//! and never compares the name of a driver.

mod attach;
mod capabilities;
mod chronik;
mod command;
mod containers;
mod kafka;
mod tansu;
mod testbed;

pub use capabilities::Capabilities;
pub(crate) use capabilities::{NodeSettings, Program};
pub use testbed::testbed_alone;

use crate::console::Console;
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use crate::settings::Settings;
use async_trait::async_trait;
use perjury_cluster::doctor::check_program;
use perjury_cluster::drivers::attach::ExternalDriver;
use perjury_cluster::drivers::command::CommandLayout;
use perjury_cluster::probe::{Login, Security};
use perjury_cluster::{ClusterOptions, Driver, DriverError, KafkaProbe, MetadataProbe, RunContext};
use perjury_secrets::is_secret_name;
use perjury_worker::plan::ClientSettings;
use perjury_worker::properties;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The drivers that exist.
pub const DRIVERS: [&str; 7] =
    ["testbed", "kafka", "chronik", "tansu", "attach", "command", "containers"];

/// Their kinds, in the same order.
static KINDS: [&dyn DriverKind; DRIVERS.len()] = [
    &testbed::Testbed,
    &kafka::ApacheKafka,
    &chronik::ChronikServer,
    &tansu::TansuServer,
    &attach::Attach,
    &command::Commands,
    &containers::Containers,
];

/// The driver for a cluster of which only addresses are known.
pub(crate) const OF_ADDRESSES: &str = "attach";

/// How long a request to a node takes at most.
const PROBE_LIMIT: Duration = Duration::from_millis(400);
/// The same where a handshake and a login come before it.
const SECURED_PROBE_LIMIT: Duration = Duration::from_secs(5);
/// How long a node of a JVM may take to answer after it was started, on a busy machine.
const SLOW_START: Duration = Duration::from_secs(60);

/// One kind of cluster.
#[async_trait]
pub(crate) trait DriverKind: Sync {
    /// What a cluster of this kind can do, if it has this plan.
    fn capabilities(&self, plan: &ClusterPlan) -> Capabilities;

    /// Adds to a plan what follows from the settings for this kind of cluster.
    fn complete(&self, _settings: &Settings, _plan: &mut ClusterPlan) -> Result<(), String> {
        Ok(())
    }

    /// Refuses a plan for what only this kind of cluster needs.
    fn validate(&self, _plan: &ClusterPlan) -> Result<(), String> {
        Ok(())
    }

    /// Checks the layout file of a plan. Naming one that does not exist is a mistake even where it has no use.
    fn check_layout(&self, _plan: &ClusterPlan, path: &Path) -> Result<(), DriverError> {
        refuse_foreground(path)?;
        let unusable = |why| {
            DriverError::Settings(format!("the layout {} cannot be used: {why}", path.display()))
        };
        path.metadata().map(drop).map_err(unusable)
    }

    /// Fetches what is not on this machine yet.
    async fn fetch(&self, _plan: &ClusterPlan, _console: &dyn Console) -> Result<(), RunError> {
        Ok(())
    }

    /// Creates the driver.
    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError>;
}

/// What a driver is created with, besides its plan.
pub(crate) struct Means<'a> {
    /// The nodes' settings, with references to secrets resolved.
    settings: BTreeMap<String, String>,
    /// The running `perjury`.
    this: &'a Path,
    context: RunContext,
}

/// The driver of a plan that names none of [`DRIVERS`].
struct Unknown;

#[async_trait]
impl DriverKind for Unknown {
    fn capabilities(&self, _: &ClusterPlan) -> Capabilities {
        Capabilities::USUAL
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        Err(format!(
            "there is no cluster driver {:?}; the drivers are: {}",
            plan.driver,
            DRIVERS.join(", ")
        ))
    }

    async fn create(&self, plan: &ClusterPlan, _: Means<'_>) -> Result<Arc<dyn Driver>, RunError> {
        Err(RunError::Plan(format!("there is no cluster driver {:?}", plan.driver)))
    }
}

impl ClusterPlan {
    pub(crate) fn driver_kind(&self) -> &'static dyn DriverKind {
        DRIVERS.iter().position(|name| *name == self.driver).map_or(&Unknown, |at| KINDS[at])
    }

    /// What its driver can do.
    #[must_use]
    pub fn capabilities(&self) -> Capabilities {
        self.driver_kind().capabilities(self)
    }
}

/// The driver for settings that name none: the one whose containers or addresses are given, or else the embedded cluster.
pub(crate) fn implied_by(settings: &Settings) -> &'static str {
    match settings {
        Settings { compose: Some(_), .. } | Settings { containers: Some(_), .. } => "containers",
        Settings { bootstrap_server: Some(_), .. } => OF_ADDRESSES,
        _ => "testbed",
    }
}

/// Fetches what the cluster of a plan needs and is not on this machine yet. Progress goes to `console`.
///
/// # Errors
/// [`RunError::Preflight`] when it cannot be fetched.
pub async fn fetch(plan: &ClusterPlan, console: &dyn Console) -> Result<(), RunError> {
    plan.driver_kind().fetch(plan, console).await
}

/// Checks the files that a plan names for its cluster, as [`driver`] and its preflight will. Nothing is started or contacted.
///
/// # Errors
/// [`RunError::Preflight`] when one is missing or cannot be used.
pub fn check_files(plan: &ClusterPlan) -> Result<(), RunError> {
    settings(plan)?;
    check_layout(plan)?;
    containers::check_compose(plan)?;
    match plan.binary.as_deref().and_then(check_program) {
        Some(found) => Err(RunError::Preflight(format!("{}; to fix: {}", found.what, found.fix))),
        None => Ok(()),
    }
}

fn check_layout(plan: &ClusterPlan) -> Result<(), RunError> {
    // A pipe can be read only once, and a device may never end.
    let is_stream = |path: &&Path| path.exists() && !path.is_file() && !path.is_dir();
    let Some(path) = plan.layout.as_deref().filter(|path| !is_stream(path)) else { return Ok(()) };
    plan.driver_kind().check_layout(plan, path).map_err(missing)
}

fn refuse_foreground(layout: &Path) -> Result<(), DriverError> {
    if CommandLayout::read(layout).is_ok_and(|layout| layout.is_foreground()) {
        return Err(DriverError::Settings(format!(
            "the layout {} has the command `run`, which starts brokers: give --cluster command",
            layout.display()
        )));
    }
    Ok(())
}

fn missing(error: impl std::fmt::Display) -> RunError {
    RunError::Preflight(error.to_string())
}

/// Creates the driver of a plan. Nothing is [`fetch`]ed, and nothing is started but the containers of a compose file, which
/// end with the driver.
///
/// `this` is the running `perjury`, which is also the testbed's node.
///
/// # Errors
/// [`RunError::Preflight`] when something is missing.
pub async fn driver(
    plan: &ClusterPlan,
    clients: &ClientSettings,
    this: &Path,
    mut context: RunContext,
) -> Result<Arc<dyn Driver>, RunError> {
    let security =
        properties::security(clients.properties.expose()).map_err(RunError::Preflight)?;
    // The first token may take longer than a probe waits.
    if let Some(Login::Token { source, .. }) = security.login.clone() {
        tokio::task::spawn_blocking(move || source()).await?.map_err(RunError::Preflight)?;
    }
    context.probe = probe(security, context.topics.clone(), context.answer_limit);
    let named = clients.properties.expose().iter().chain(plan.settings.expose());
    context.withheld = properties::secret_variables(named).collect();
    let settings = settings(plan)?;
    check_layout(plan)?;
    plan.driver_kind().create(plan, Means { settings, this, context }).await
}

/// The driver of nodes that run elsewhere, once they are found. A watch may wait for a cluster that does not answer.
fn external(
    found: Result<ExternalDriver, DriverError>,
    is_watched: bool,
) -> Result<Arc<dyn Driver>, RunError> {
    match found {
        Ok(driver) => Ok(Arc::new(driver)),
        Err(DriverError::Unreachable(why)) if is_watched => Err(RunError::Unreachable(why)),
        Err(error) => Err(missing(error)),
    }
}

/// Asks nodes for metadata, with the clients' security. Without a `limit` it is as quick as that allows.
pub(crate) fn probe(
    security: Security,
    topics: Option<Vec<String>>,
    limit: Option<Duration>,
) -> Arc<dyn MetadataProbe> {
    let limit =
        limit.unwrap_or(if security.is_plain() { PROBE_LIMIT } else { SECURED_PROBE_LIMIT });
    Arc::new(KafkaProbe::secured(limit, security).keeping_to(topics))
}

/// The nodes' settings, with references to secrets resolved.
fn settings(plan: &ClusterPlan) -> Result<BTreeMap<String, String>, RunError> {
    let read = |(name, value): (&String, &String)| {
        let value =
            if is_secret_name(name) { properties::resolve(name, value) } else { Ok(value.clone()) };
        value.map(|value| (name.clone(), value)).map_err(RunError::Preflight)
    };
    plan.settings.expose().iter().map(read).collect()
}

/// The program of a node.
fn program(plan: &ClusterPlan) -> Result<PathBuf, RunError> {
    plan.binary.clone().ok_or_else(|| {
        RunError::Plan(format!("the driver {} needs the path of the node's binary", plan.driver))
    })
}

/// How a cluster of this plan is watched.
///
/// # Errors
/// [`RunError::Preflight`] when the clients' security cannot be used.
pub fn options(plan: &ClusterPlan, clients: &ClientSettings) -> Result<ClusterOptions, RunError> {
    let security =
        properties::security(clients.properties.expose()).map_err(RunError::Preflight)?;
    let mut options =
        ClusterOptions { probe: probe(security, None, None), ..ClusterOptions::default() };
    if plan.capabilities().starts_slowly {
        options.ready_timeout = SLOW_START;
    }
    Ok(options)
}
