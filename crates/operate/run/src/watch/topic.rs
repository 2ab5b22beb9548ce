//! The topic of a watch, if it outlives its runs.

use crate::attached::{LIMIT, connect};
use crate::drivers::probe;
use crate::{RunError, RunPlan};
use perjury_cluster::probe::{ClusterMetadata, ProbeError, SettingsOf};
use perjury_cluster::{Driver, NodeId};
use perjury_worker::plan::Inherited;
use std::time::Duration;
use tokio::time::Instant;

const LOOK: Duration = Duration::from_millis(200);
/// No partition is added beyond this many for each broker: a rebalancer may keep moving them.
const PARTITIONS_A_BROKER: usize = 3;

/// Takes that topic into the plan as it is. Perjury's own is created if need be, and gets a partition for each broker that has joined.
pub(crate) async fn adopt_topic(plan: &mut RunPlan, driver: &dyn Driver) -> Result<(), RunError> {
    let Some((name, watch)) =
        plan.watch.as_mut().and_then(|watch| Some((watch.topic.clone()?, watch)))
    else {
        return Ok(());
    };
    let security = perjury_worker::properties::security(plan.worker.client.properties.expose())
        .map_err(RunError::Preflight)?;
    let ((_, mut connection), deadline) =
        (connect(driver, &security).await.map_err(RunError::Unreachable)?, Instant::now() + LIMIT);
    let mut is_asked_for = false;
    let (metadata, replicas) = loop {
        let metadata = connection
            .metadata(Some(std::slice::from_ref(&name)), deadline)
            .await
            .map_err(|error| RunError::Unreachable(error.to_string()))?;
        // A partition that is being reassigned has more.
        match metadata.partitions.iter().map(|one| one.replicas.len()).min() {
            Some(replicas) => break (metadata, replicas),
            // The run will show whether it has vanished with its records.
            None if watch.is_users && watch.has_earlier_records => return Ok(()),
            None if watch.is_users => {
                return Err(RunError::Preflight(format!(
                    "--topic {name}: there is no such topic, or you may not describe it"
                )));
            }
            None if std::mem::replace(&mut is_asked_for, true) => tokio::time::sleep(LOOK).await,
            None => {
                let controller = metadata.controller.and_then(|node| driver.address(node));
                let controller = controller.ok_or_else(|| {
                    RunError::Unreachable("the cluster names no controller".into())
                })?;
                let created = probe(security.clone(), None, None)
                    .create_topic(&controller, &plan.worker.topic.request(), LIMIT)
                    .await;
                created.map_err(|error| not_created(&name, &error))?;
                watch.is_new_topic = true;
            }
        }
    };
    let settings =
        connection.settings(SettingsOf::Topic(&name), deadline).await.unwrap_or_default();
    if settings.get("cleanup.policy").is_some_and(|(policy, _)| policy.contains("compact")) {
        return Err(RunError::Preflight(format!(
            "the topic {name} is compacted: a watch needs cleanup.policy=delete"
        )));
    }
    watch.topic_id = Some(metadata.topic_ids.get(&name).cloned().unwrap_or_default());
    let topic = &mut plan.worker.topic;
    [topic.partitions, topic.replication_factor] =
        [metadata.partitions.len(), replicas].map(|n| i32::try_from(n).unwrap_or(i32::MAX));
    topic.inherited = [Inherited::MinInsyncReplicas, Inherited::UncleanLeaderElection].into();
    for placed in missing(&metadata, replicas).iter().filter(|_| !watch.is_users) {
        match connection.add_partition((&name, topic.partitions), placed, deadline).await {
            Ok(()) => topic.partitions += 1,
            Err(error) => tracing::warn!(%error, "cannot add a partition for broker {}", placed[0]),
        }
    }
    Ok(())
}

fn not_created(name: &str, error: &ProbeError) -> RunError {
    let why = format!("cannot create topic {name}: {error}");
    match error {
        ProbeError::Refused { .. } => {
            RunError::Preflight(why + "; --topic names one that is set aside for Perjury")
        }
        _ => RunError::Unreachable(why),
    }
}

/// The replicas of a new partition for each broker that is the preferred leader of none.
fn missing(metadata: &ClusterMetadata, replicas: usize) -> Vec<Vec<NodeId>> {
    let brokers = metadata.broker_ids();
    let is_idle = |at: &usize| {
        metadata.partitions.iter().all(|one| one.replicas.first() != Some(&brokers[*at]))
    };
    let room = (PARTITIONS_A_BROKER * brokers.len()).saturating_sub(metadata.partitions.len());
    let idle = (0..brokers.len())
        .filter(|_| (1..=brokers.len()).contains(&replicas))
        .filter(is_idle)
        .take(room);
    idle.map(|at| brokers.iter().copied().cycle().skip(at).take(replicas).collect()).collect()
}
