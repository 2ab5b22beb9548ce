//! Apache Kafka, which Perjury starts from its jars.

use super::{Capabilities, DriverKind, Means, NodeSettings, Program, missing};
use crate::console::Console;
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use crate::settings::Settings;
use async_trait::async_trait;
use perjury_cluster::Driver;
use perjury_cluster::drivers::LocalDriver;
use perjury_cluster::drivers::kafka::{self, Kafka, KafkaOptions, REMOTE_STORAGE};
use perjury_worker::plan::Workload;
use std::sync::Arc;

/// How brokers that Perjury starts are set for share groups: locks and sessions end within a run. The highest delivery limit leaves the
/// fewest records whose absence it could explain.
const SHARE_TIMERS: [(&str, &str); 7] = [
    ("group.share.delivery.count.limit", "10"),
    ("group.share.record.lock.duration.ms", "3000"),
    ("group.share.min.record.lock.duration.ms", "1000"),
    ("group.share.session.timeout.ms", "6000"),
    ("group.share.min.session.timeout.ms", "6000"),
    ("group.share.heartbeat.interval.ms", "500"),
    ("group.share.min.heartbeat.interval.ms", "500"),
];

pub(super) struct ApacheKafka;

#[async_trait]
impl DriverKind for ApacheKafka {
    fn capabilities(&self, plan: &ClusterPlan) -> Capabilities {
        // By default, Kafka leaves it to the kernel when a record reaches the disk.
        let flush_interval = plan.settings.expose().get("log.flush.interval.messages");
        Capabilities {
            is_known: true,
            has_releases: true,
            has_kafka_internals: true,
            fsync_before_ack: Some(flush_interval.is_some_and(|messages| messages == "1")),
            program: Program::Unused(
                "starts Apache Kafka from its jars; name another release with --cluster-version",
            ),
            node_settings: NodeSettings::Properties,
            ..Capabilities::SLOW
        }
    }

    fn complete(&self, settings: &Settings, plan: &mut ClusterPlan) -> Result<(), String> {
        plan.version.get_or_insert_with(|| kafka::DEFAULT_VERSION.to_owned());
        let mut needed = Vec::new();
        if settings.tiered_storage == Some(true) {
            needed.push((REMOTE_STORAGE, "true"));
        }
        if settings.options.destructive_admin == Some(true) {
            // By default a broker applies retention only every five minutes.
            needed.push(("log.retention.check.interval.ms", "500"));
        }
        if settings.workload.is_some_and(Workload::needs_share_groups) {
            needed.extend(SHARE_TIMERS);
        }
        for (name, value) in needed {
            plan.settings.expose_mut().entry(name.into()).or_insert_with(|| value.into());
        }
        Ok(())
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        let Some(version) = &plan.upgrade_to else { return Ok(()) };
        kafka::check_version(version).map_err(|why| format!("--upgrade-to: {why}"))?;
        if plan.version.as_ref() == Some(version) {
            return Err(format!(
                "the cluster already has version {version}: name the older one with --cluster-version"
            ));
        }
        Ok(())
    }

    async fn fetch(&self, plan: &ClusterPlan, console: &dyn Console) -> Result<(), RunError> {
        let version = plan.version.as_deref().unwrap_or(kafka::DEFAULT_VERSION);
        let (cache, print) = (kafka::cache_dir(), |text: &str| console.print(text));
        for version in [version].into_iter().chain(plan.upgrade_to.as_deref()) {
            kafka::install(version, &cache, &print).await.map_err(missing)?;
        }
        if plan.is_tiered() {
            kafka::install_tiered_storage(version, &cache, &print).await.map_err(missing)?;
        }
        Ok(())
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        let version = plan.version.as_deref().unwrap_or(kafka::DEFAULT_VERSION);
        kafka::check_version(version).map_err(missing)?;
        let java = kafka::java().map_err(missing)?;
        let libs = kafka::libs_dir(&kafka::cache_dir(), version);
        let mut options = KafkaOptions::new(version, libs, java);
        options.nodes = plan.nodes as usize;
        options.separate_controller = plan.separate_controller;
        options.log_dirs = plan.log_dirs.unwrap_or(1);
        options.settings = means.settings;
        let with_jars = |to: &String| (to.clone(), kafka::libs_dir(&kafka::cache_dir(), to));
        options.upgrade = plan.upgrade_to.as_ref().map(with_jars);
        Ok(Arc::new(LocalDriver::new(Arc::new(Kafka::new(options)), means.context)))
    }
}
