//! What a plan needs once on a machine: a client library, the jars of Apache Kafka, and the class archive that halves the time of a
//! broker's start. Single runs get these by the way. An audit would lose a third of its time to them.

use crate::clusters::{Author, Clusters};
use crate::console::Console;
use crate::execute::{RunError, run};
use crate::judge::CheckConfig;
use crate::plan::{ClusterPlan, RunPlan};
use crate::settings::Settings;
use crate::stop::Stop;
use crate::values::{Clients, Span};
use perjury_cluster::Scratch;
use perjury_cluster::drivers::kafka;
use perjury_store::Store;
use perjury_worker::driver::{Package, Start};
use perjury_worker::plan::Workload;
use std::path::Path;

/// The names for [`install`] of what this plan may lack.
#[must_use]
pub fn to_install(plan: &RunPlan) -> Vec<String> {
    let package = match plan.worker.client.library.as_ref().map(|library| &library.start) {
        Some(Start::Package(package)) => Some(package.clone().into()),
        _ => None,
    };
    package.into_iter().chain(kafka_to_install(&plan.cluster).map(str::to_owned)).collect()
}

/// Installs a client library, or a release of Apache Kafka.
///
/// # Errors
/// Why that failed.
pub async fn install(
    name: &str,
    this: &Path,
    stop: &Stop,
    console: &dyn Console,
) -> Result<(), RunError> {
    let Ok(package) = Package::try_from(name.to_owned()) else {
        return install_kafka(name, this, stop, console).await;
    };
    let installed =
        stop.early.run_until_cancelled(package.install(&|text| console.print(text))).await;
    installed.transpose().map(drop).map_err(|error| RunError::Preflight(error.to_string()))
}

/// The release of this cluster, if [`install`] has something to do for it. An upgrade has no use for the archive.
#[must_use]
pub fn kafka_to_install(plan: &ClusterPlan) -> Option<&str> {
    let version = plan
        .version
        .as_deref()
        .filter(|_| plan.capabilities().has_releases && plan.upgrade_to.is_none())?;
    (kafka::check_version(version).is_ok() && kafka::lacks_archive(version)).then_some(version)
}

/// Fetches a release, lets one broker load its classes in a short run that is not kept, and archives them.
async fn install_kafka(
    version: &str,
    this: &Path,
    stop: &Stop,
    console: &dyn Console,
) -> Result<(), RunError> {
    let settings = Settings {
        cluster: Some("kafka".into()),
        cluster_version: Some(version.into()),
        nodes: Some(1),
        workload: Some(Workload::Txn),
        concurrency: Some(Clients::Number(3)),
        schedule: Some(Vec::new()),
        time_limit: Some(Span::of_millis(1_000)),
        ..Settings::default()
    };
    let plan = settings
        .resolve(None, 1, Clusters::default().for_author(Author::User))
        .map_err(RunError::Plan)?;
    let failed = |error: std::io::Error| RunError::Preflight(error.to_string());
    let scratch = Scratch::new("install").map_err(failed)?;
    run(&plan, &Store::open(scratch.path())?, None, this, &CheckConfig::default(), stop, console)
        .await?;
    stop.early
        .run_until_cancelled(kafka::make_archive(version))
        .await
        .unwrap_or(Ok(()))
        .map_err(failed)
}
