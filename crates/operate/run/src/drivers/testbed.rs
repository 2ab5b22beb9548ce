//! The embedded cluster.

use super::{Capabilities, DriverKind, Means, NodeSettings, Program, settings};
use crate::execute::RunError;
use crate::plan::ClusterPlan;
use crate::settings::Settings;
use async_trait::async_trait;
use perjury_cluster::drivers::testbed::{self, TestbedOptions};
use perjury_cluster::{Cluster, ClusterOptions, Driver, RunContext};
use perjury_testbed::{BrokerProperties, Bug, Quirks};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The setting with which it imitates the oddities of other brokers.
const QUIRKS: &str = "quirks";

pub(super) struct Testbed;

#[async_trait]
impl DriverKind for Testbed {
    fn capabilities(&self, plan: &ClusterPlan) -> Capabilities {
        Capabilities {
            is_embedded: true,
            is_known: !plan.settings.expose().contains_key(QUIRKS),
            has_peer_links: true,
            fsync_before_ack: Some(true),
            program: Program::Embedded,
            node_settings: NodeSettings::Properties,
            ..Capabilities::USUAL
        }
    }

    fn complete(&self, _: &Settings, plan: &mut ClusterPlan) -> Result<(), String> {
        let (properties, mut fields) = BrokerProperties::split_from(plan.settings.expose().clone());
        let quirks = Quirks::try_from(fields.remove(QUIRKS).unwrap_or_default());
        quirks.and(properties.check()).map_err(|why| format!("cluster_set: {why}"))
    }

    fn validate(&self, plan: &ClusterPlan) -> Result<(), String> {
        let known = plan.bugs.iter().try_for_each(|bug| bug.parse::<Bug>().map(drop));
        known.map_err(|error| format!("{error}; `perjury testbed bugs` lists them"))
    }

    async fn create(
        &self,
        plan: &ClusterPlan,
        means: Means<'_>,
    ) -> Result<Arc<dyn Driver>, RunError> {
        Ok(Arc::new(testbed::driver(
            options_of_testbed(plan, means.settings, means.this),
            means.context,
        )))
    }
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
