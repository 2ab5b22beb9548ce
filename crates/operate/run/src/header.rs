//! The header of a run's history.

use crate::clusters::Clusters;
use crate::command_line::command_line;
use crate::plan::RunPlan;
use chrono::{SecondsFormat, Utc};
use perjury_cluster::Driver;
use perjury_history::claims::CLAIMS;
use perjury_history::{Claim, Header};
use perjury_worker::driver::{ClientDriver, Library};
use serde_json::json;
use std::collections::BTreeMap;

/// What Perjury sets by itself, and the plan therefore lacks. None of it is private.
fn presets(plan: &RunPlan) -> serde_json::Value {
    json!({"brokers": plan.cluster.presets(), "topic": plan.worker.topic_presets(), "clients": plan.worker.client_presets()})
}

pub(crate) fn header(
    plan: &RunPlan,
    started: chrono::DateTime<Utc>,
    driver: &dyn Driver,
    clients: Option<&ClientDriver>,
) -> Header {
    let mut cluster = driver.describe();
    // The nodes' addresses are not chosen yet; they follow in the history once the cluster is up.
    if let Some(cluster) = cluster.as_object_mut() {
        cluster.remove("nodes");
        cluster.insert("size".into(), json!(driver.nodes().len()));
    }
    let mut written = json!(plan);
    if plan.watch.is_none()
        && let Ok(clusters) = Clusters::of_this_machine()
    {
        written["command"] = json!(command_line(plan, &clusters));
    }
    let config = plan.configuration();
    let least = plan.worker.workload.describe().coverage_min.iter().copied();
    // Clients that commit automatically invoke no commits.
    let asked = |(what, _): &(&str, u64)| *what != "ok commit" || config.auto_commit != Some(true);
    let least: BTreeMap<&str, u64> = least.filter(asked).collect();
    if !least.is_empty() {
        written["coverage_min"] = json!(least);
    }
    let (_, librdkafka) = perjury_worker::librdkafka_version();
    let versions = [
        ("perjury", json!(env!("CARGO_PKG_VERSION"))),
        ("librdkafka", json!(librdkafka)),
        (driver.name(), json!(driver.version())),
    ];
    let library = clients.map(ClientDriver::library).map(|(name, version)| (name, json!(version)));
    if let Some((name, version)) = clients.map(ClientDriver::library) {
        written["client_library"] = json!(format!("{name} {version}"));
    }
    let left = clients.map(|driver| driver.offer().left_to_librdkafka(&plan.worker));
    if let Some(promises) = left.filter(|promises| !promises.is_empty()) {
        written["left_to_librdkafka"] = json!(promises);
    }
    let mut header = Header {
        name: Some(plan.name.clone()),
        started: Some(started.to_rfc3339_opts(SecondsFormat::Millis, true)),
        seed: Some(plan.worker.seed),
        workload: Some(plan.worker.workload.as_str().into()),
        nemesis: plan.worker.nemesis.iter().map(|n| n.as_str().into()).collect(),
        config,
        check_options: plan.check_options.clone(),
        plan: written,
        cluster,
        versions: library
            .into_iter()
            .chain(versions)
            .map(|(name, version)| (name.to_owned(), version))
            .collect(),
        ..Header::default()
    }
    .claiming(plan.claims());
    header.other.insert("presets".into(), presets(plan));
    let sources = plan.worker.client.library.as_ref().map(Library::driver_sources);
    if let Some(sources) = sources.filter(|all| !all.is_empty()) {
        header.other.insert("driver_sources".into(), json!(sources));
    }
    if plan.lasting_topic().is_some() {
        // Two watches may share it by mistake.
        header.other[CLAIMS][Claim::AllProducers.as_str()] = false.into();
    }
    header
}
