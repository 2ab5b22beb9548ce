//! Fits a run to what its first contact with the cluster has shown, and leaves the same for an audit.

use crate::phases::Run;
use crate::plan::RunPlan;
use perjury_cluster::Cluster;
use perjury_cluster::contact::{Contact, ContactError, ContactPlan, TOPIC_SUFFIX};
use perjury_cluster::privileges::possible_faults;
use perjury_history::Maintenance;
use perjury_store::{RunDir, StoreError, write_json};
use perjury_worker::plan::{Action, ApiKey, ClientSettings, Workload};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

const FILE: &str = "survey.json";

/// What a run found out about its cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// The version of the cluster's software, as far as it is known.
    pub version: String,
    /// How many nodes it has.
    pub nodes: usize,
    /// The workloads that need an API which the cluster does not serve, each with the reason.
    pub unsupported: BTreeMap<String, String>,
    /// What a nemesis can do.
    pub possible: Vec<Action>,
    /// Whether it serves the consumer protocol of KIP-848.
    #[serde(default)]
    pub has_consumer_protocol: bool,
    /// Whether it gives producers no ids, so that they cannot be idempotent.
    #[serde(default)]
    pub lacks_idempotence: bool,
    /// The library of the run, unless that was librdkafka.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<perjury_worker::driver::Offer>,
}

impl Survey {
    /// The survey that a run has left; none if its cluster did not answer.
    #[must_use]
    pub fn of(dir: &RunDir) -> Option<Survey> {
        serde_json::from_slice(&std::fs::read(dir.path().join(FILE)).ok()?).ok()
    }
}

/// The topic of a plan's first contact. It begins with the name of the plan's own topic, which ACLs may allow.
pub(crate) fn topic_of(plan: &RunPlan) -> String {
    format!("{}{TOPIC_SUFFIX}", plan.worker.topic.topic)
}

/// Makes the first contact with a cluster that took this long to form, with the topic settings of this plan.
///
/// # Errors
/// When clients could not write or read.
pub async fn first_contact(
    plan: &RunPlan,
    cluster: &Cluster,
    formation: Duration,
    joins_group: bool,
) -> Result<Contact, ContactError> {
    let mut topic = crate::topics::request(plan, &plan.worker.topic);
    topic.topic.name = topic_of(plan);
    let cleans_up = plan.cluster.outlives_runs() || plan.cluster.is_found();
    let writes = !plan.worker.workload.sends_raw_requests();
    let given = plan.worker.client.properties.expose().get("session.timeout.ms");
    let session_timeout_ms = given.and_then(|ms| ms.parse().ok());
    let plan = ContactPlan { topic, writes, joins_group, cleans_up, formation, session_timeout_ms };
    cluster.first_contact(&plan).await
}

/// Whether the clients of a workload join a group by the classic protocol.
pub(crate) fn joins_group(workload: Workload, client: &ClientSettings) -> bool {
    (workload.describe().apis)(client).contains(&ApiKey::JoinGroup)
}

/// Checks that a cluster can run a workload.
fn supports(
    contact: &Contact,
    workload: Workload,
    client: &ClientSettings,
) -> Result<(), ContactError> {
    let apis = (workload.describe().apis)(client);
    contact.apis.require(apis)?;
    if workload.has_coordinator() && !workload.needs_share_groups() {
        contact.apis.require(&[ApiKey::FindCoordinator])?;
    }
    let no_groups = contact.no_groups.as_ref().filter(|_| joins_group(workload, client));
    let no_ids = contact.no_idempotence.as_ref().filter(|_| apis.contains(&ApiKey::InitProducerId));
    no_groups.or(no_ids).cloned().map_or(Ok(()), Err)
}

/// Changes a plan to do without what its cluster lacks. Returns a sentence about what is therefore not tested.
///
/// # Errors
/// When the workload or the user demands it.
pub fn fit(plan: &mut RunPlan, contact: &Contact) -> Result<Option<String>, ContactError> {
    let worker = &mut plan.worker;
    let unless = |choice: &'static str| {
        move |error: ContactError| ContactError {
            fix: format!("{}; or {choice}", error.fix),
            ..error
        }
    };
    supports(contact, worker.workload, &worker.client)
        .map_err(unless("choose another --workload"))?;
    if worker.has_transactions() {
        supports(contact, Workload::Txn, &worker.client)
            .map_err(unless("leave out --transactions"))?;
    }
    let Some(error) = contact.no_idempotence.as_ref().filter(|_| worker.client.idempotence) else {
        return Ok(None);
    };
    if plan.sources.contains_key("idempotence") {
        return Err(unless("do not ask for idempotence")(error.clone()));
    }
    worker.client.idempotence = false;
    Ok(Some(format!(
        "producers are not idempotent, so duplicates and the order of retries are not tested: {}",
        error.problem
    )))
}

/// Leaves what an audit has to know of the cluster in the run's directory.
pub(crate) async fn leave_survey(
    Run { plan, dir, clients, .. }: &Run<'_>,
    cluster: &Cluster,
    contact: &Contact,
) -> Result<(), StoreError> {
    let driver = cluster.driver().as_ref();
    let serves = |apis: &[ApiKey]| contact.apis.require(apis).is_ok();
    let unsupported = Workload::ALL.into_iter().filter_map(|workload| {
        let error = supports(contact, workload, &plan.worker.client).err()?;
        Some((
            workload.as_str().to_owned(),
            format!("{}.", perjury_report::words::capital(&error.problem)),
        ))
    });
    let faults = possible_faults(driver).await.into_iter().filter(|(_, how)| how.is_ok());
    let mut possible: Vec<Action> = faults.map(|(kind, _)| kind.into()).collect();
    if crate::preflight::unknown_syncs(plan, dir.path()).is_some() {
        possible.retain(|action| *action != perjury_cluster::FaultType::LoseTail);
    }
    let may_change = plan.cluster.may_move_leaders();
    if may_change && serves(&[ApiKey::AlterPartitionReassignments, ApiKey::ElectLeaders]) {
        possible.extend([Maintenance::Reassign, Maintenance::TransferLeadership].map(Action::from));
    }
    let survey = Survey {
        version: driver.version(),
        nodes: driver.nodes().len(),
        unsupported: unsupported.collect(),
        possible,
        client: clients.as_ref().map(|driver| driver.offer().clone()),
        has_consumer_protocol: serves(&[
            ApiKey::OffsetCommit,
            ApiKey::OffsetFetch,
            ApiKey::ConsumerGroupHeartbeat,
        ]),
        lacks_idempotence: contact.no_idempotence.is_some() || !serves(&[ApiKey::InitProducerId]),
    };
    write_json(&dir.path().join(FILE), &survey)
}
