//! Creates the driver for a plan's cluster.

use crate::console::Console;
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use perjury_cluster::doctor::check_program;
use perjury_cluster::drivers::LocalDriver;
use perjury_cluster::drivers::attach::ExternalDriver;
use perjury_cluster::drivers::chronik::{Chronik, ChronikOptions, Layout, Profile};
use perjury_cluster::drivers::command::CommandLayout;
use perjury_cluster::drivers::containers::Selection;
use perjury_cluster::drivers::foreground::Foreground;
use perjury_cluster::drivers::kafka::{self, Kafka, KafkaOptions};
use perjury_cluster::drivers::tansu::Tansu;
use perjury_cluster::drivers::testbed::{self, TestbedOptions};
use perjury_cluster::probe::{Login, Security};
use perjury_cluster::{
    Cluster, ClusterOptions, Driver, DriverError, KafkaProbe, MetadataProbe, RunContext,
};
use perjury_secrets::is_secret_name;
use perjury_testbed::BrokerProperties;
use perjury_worker::plan::ClientSettings;
use perjury_worker::properties;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// How long a request to a node takes at most.
const PROBE_LIMIT: Duration = Duration::from_millis(400);
/// The same where a handshake and a login come before it.
const SECURED_PROBE_LIMIT: Duration = Duration::from_secs(5);
/// How long a node of a JVM may take to answer after it was started, on a busy machine.
const SLOW_START: Duration = Duration::from_secs(60);

/// Fetches what the cluster of a plan needs and is not on this machine yet. Progress goes to `console`.
///
/// # Errors
/// [`RunError::Preflight`] when it cannot be fetched.
pub async fn fetch(plan: &ClusterPlan, console: &dyn Console) -> Result<(), RunError> {
    if plan.driver == "kafka" {
        let version = plan.version.as_deref().unwrap_or(kafka::DEFAULT_VERSION);
        for version in [version].into_iter().chain(plan.upgrade_to.as_deref()) {
            kafka::install(version, &kafka::cache_dir(), &|text| console.print(text))
                .await
                .map_err(|e| RunError::Preflight(e.to_string()))?;
        }
        if plan.is_tiered() {
            kafka::install_tiered_storage(version, &kafka::cache_dir(), &|text| {
                console.print(text)
            })
            .await
            .map_err(|e| RunError::Preflight(e.to_string()))?;
        }
    }
    if let Some(file) = &plan.compose {
        console.print(&format!(
            "compose {}: starting its containers, and waiting for their brokers",
            file.display()
        ));
    }
    Ok(())
}

/// Checks the files that a plan names for its cluster, as [`driver`] and its preflight will. Nothing is started or contacted.
///
/// # Errors
/// [`RunError::Preflight`] when one is missing or cannot be used.
pub fn check_files(plan: &ClusterPlan) -> Result<(), RunError> {
    settings(plan)?;
    check_layout(plan)?;
    check_compose(plan)?;
    match plan.binary.as_deref().and_then(check_program) {
        Some(found) => Err(RunError::Preflight(format!("{}; to fix: {}", found.what, found.fix))),
        None => Ok(()),
    }
}

fn check_compose(plan: &ClusterPlan) -> Result<(), RunError> {
    let Some(file) = &plan.compose else { return Ok(()) };
    let why = match file.metadata() {
        Ok(meta) if !meta.is_dir() => return Ok(()),
        Ok(_) => "it is a directory".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(RunError::Preflight(format!("the compose file {} cannot be used: {why}", file.display())))
}

/// Takes the size and the kind of a cluster from its layout. One that cannot be read is reported when the plan's files are checked.
pub(crate) fn adopt_layout(plan: &mut ClusterPlan, asked_nodes: Option<u32>) -> Result<(), String> {
    let path = plan.layout.as_deref().filter(|path| plan.driver == "command" && path.is_file());
    let Some(layout) = path.and_then(|path| CommandLayout::read(path).ok()) else { return Ok(()) };
    let size = u32::try_from(layout.size()).unwrap_or(u32::MAX);
    plan.foreground = layout.is_foreground();
    match asked_nodes {
        Some(asked) if plan.foreground && asked != size => {
            return Err(format!("nodes: the layout has {size}, not {asked}"));
        }
        // Remote nodes count only for the number of replicas, and may be more than one machine can run.
        None if size > 0 && (plan.foreground || size < plan.nodes) => plan.nodes = size,
        _ => {}
    }
    Ok(())
}

fn foreground(plan: &ClusterPlan) -> Result<Foreground, DriverError> {
    Foreground::of(
        &plan.layout.as_deref().map(CommandLayout::read).transpose()?.unwrap_or_default(),
    )
}

fn check_layout(plan: &ClusterPlan) -> Result<(), RunError> {
    // A pipe can be read only once, and a device may never end.
    let is_stream = |path: &&Path| path.exists() && !path.is_file() && !path.is_dir();
    let Some(path) = plan.layout.as_deref().filter(|path| !is_stream(path)) else { return Ok(()) };
    let read = match plan.driver.as_str() {
        "chronik" => Layout::read(path).map(drop),
        "command" if plan.foreground => foreground(plan).map(drop),
        _ if CommandLayout::read(path).is_ok_and(|layout| layout.is_foreground()) => {
            Err(DriverError::Settings(format!(
                "the layout {} has the command `run`, which starts brokers: give --cluster command",
                path.display()
            )))
        }
        "command" => CommandLayout::read(path).and_then(|layout| layout.addressed()).map(drop),
        "attach" => CommandLayout::read(path).map(drop),
        // These have no use for a layout, but naming one that does not exist is a mistake.
        _ => path.metadata().map(drop).map_err(|why| {
            DriverError::Settings(format!("the layout {} cannot be used: {why}", path.display()))
        }),
    };
    read.map_err(|error| RunError::Preflight(error.to_string()))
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
    let missing = |error: &dyn std::fmt::Display| RunError::Preflight(error.to_string());
    match plan.driver.as_str() {
        "kafka" => {
            let version = plan.version.as_deref().unwrap_or(kafka::DEFAULT_VERSION);
            kafka::check_version(version).map_err(|e| missing(&e))?;
            let java = kafka::java().map_err(|e| missing(&e))?;
            let libs = kafka::libs_dir(&kafka::cache_dir(), version);
            let mut options = KafkaOptions::new(version, libs, java);
            options.nodes = plan.nodes as usize;
            options.separate_controller = plan.separate_controller;
            options.log_dirs = plan.log_dirs.unwrap_or(1);
            options.settings = settings;
            let with_jars = |to: &String| (to.clone(), kafka::libs_dir(&kafka::cache_dir(), to));
            options.upgrade = plan.upgrade_to.as_ref().map(with_jars);
            Ok(Arc::new(LocalDriver::new(Arc::new(Kafka::new(options)), context)))
        }
        "chronik" => {
            let profile = match (&plan.layout, plan.profile.as_deref()) {
                (Some(layout), _) => Profile::Given(Layout::read(layout).map_err(|e| missing(&e))?),
                (None, Some("variables")) => Profile::Variables,
                (None, _) => Profile::Files,
            };
            let options = ChronikOptions {
                program: program(plan)?,
                nodes: plan.nodes as usize,
                profile,
                env: settings,
            };
            Ok(Arc::new(LocalDriver::new(Arc::new(Chronik::new(options).await), context)))
        }
        "tansu" => {
            let storage = settings.get("storage").cloned();
            let tansu = Tansu { program: program(plan)?, storage };
            Ok(Arc::new(LocalDriver::new(Arc::new(tansu), context)))
        }
        "command" if plan.foreground => {
            let nodes = foreground(plan).map_err(|e| missing(&e))?;
            Ok(Arc::new(LocalDriver::new(Arc::new(nodes), context)))
        }
        "attach" | "command" | "containers" => {
            check_compose(plan)?;
            let is_watched = context.answer_limit.is_some();
            Ok(Arc::new(external(plan, context).await.map_err(|error| match error {
                DriverError::Unreachable(why) if is_watched => RunError::Unreachable(why),
                error => missing(&error),
            })?))
        }
        "testbed" => {
            Ok(Arc::new(testbed::driver(options_of_testbed(plan, settings, this), context)))
        }
        other => Err(RunError::Plan(format!("there is no cluster driver {other:?}"))),
    }
}

async fn external(plan: &ClusterPlan, context: RunContext) -> Result<ExternalDriver, DriverError> {
    let layout = plan.layout.as_deref().map(CommandLayout::read).transpose()?;
    let bootstrap = plan.bootstrap.as_deref();
    match plan.driver.as_str() {
        "attach" => {
            ExternalDriver::attach(
                bootstrap.unwrap_or_default(),
                layout.as_ref(),
                plan.own,
                context,
            )
            .await
        }
        "command" => ExternalDriver::with_commands(&layout.unwrap_or_default(), context),
        _ => {
            let running = || Selection::Running(plan.containers.clone());
            let selection = plan.compose.clone().map_or_else(running, Selection::Compose);
            let limit = Duration::from_millis(plan.formation_limit_ms);
            ExternalDriver::in_containers(&selection, (bootstrap, limit), plan.own, context).await
        }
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

/// The embedded cluster of a plan, for clients other than a run's. With `port` its nodes listen there and on the following ports, and use as
/// many again among themselves.
///
/// # Errors
/// [`RunError::Plan`] when the ports end before that.
pub fn testbed_alone(
    plan: &ClusterPlan,
    port: Option<u16>,
    this: &Path,
    context: RunContext,
) -> Result<Cluster, RunError> {
    let mut options = options_of_testbed(plan, settings(plan)?, this);
    if let Some(first) = port {
        let nth = |n: u32| u16::try_from(u32::from(first) + n).ok();
        let ports: Option<Vec<(u16, u16)>> =
            (0..plan.nodes).map(|n| nth(n).zip(nth(plan.nodes + n))).collect();
        let few =
            || RunError::Plan(format!("there are not {} ports from {first} on", 2 * plan.nodes));
        options.ports = Some(ports.ok_or_else(few)?);
    }
    Ok(Cluster::new(Arc::new(testbed::driver(options, context)), ClusterOptions::default()))
}

fn options_of_testbed(
    plan: &ClusterPlan,
    settings: BTreeMap<String, String>,
    this: &Path,
) -> TestbedOptions {
    let program = plan.binary.clone().unwrap_or_else(|| this.into());
    let mut options = TestbedOptions::new(program, vec!["testbed".into(), "node".into()]);
    options.nodes = plan.nodes as usize;
    options.bugs.clone_from(&plan.bugs);
    let (BrokerProperties(properties), fields) = BrokerProperties::split_from(settings);
    if !properties.is_empty() {
        options.settings.insert("properties".into(), Value::from_iter(properties));
    }
    for (name, value) in fields {
        let value = serde_json::from_str(&value).unwrap_or_else(|_| Value::from(value));
        options.settings.insert(name, value);
    }
    options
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
    if matches!(plan.driver.as_str(), "kafka" | "command" | "containers") {
        options.ready_timeout = SLOW_START;
    }
    Ok(options)
}
