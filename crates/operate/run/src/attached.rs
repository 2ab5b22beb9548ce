//! The topic of a run on a running cluster, whose own settings are under test.

use crate::plan::RunPlan;
use perjury_cluster::probe::{
    ClusterMetadata, Connection, Origin, ProbeError, Security, SettingsOf,
};
use perjury_cluster::{Driver, NodeId, Target};
use perjury_history::Configuration;
use perjury_worker::plan::{Inherited, TopicSettings, WorkerPlan, Workload};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long a broker may take for all questions before a run.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);
const UNKNOWN_TOPIC: i16 = 3;

/// A connection to the first node that accepts one.
pub(crate) async fn connect(
    driver: &dyn Driver,
    security: &Security,
) -> Result<(NodeId, Connection), String> {
    let mut why = "the cluster has no node".to_owned();
    for node in driver.nodes() {
        let address = driver.address(node).unwrap_or_default();
        match security.connect(&address, Instant::now() + LIMIT).await {
            Ok(connection) => return Ok((node, connection)),
            Err(error) => why = error.to_string(),
        }
    }
    Err(why)
}

/// Completes a plan with what it leaves to an attached cluster.
///
/// # Errors
/// A sentence, if the topic to copy cannot be read or does not suit the workload.
pub async fn adapt(plan: &mut RunPlan, driver: &dyn Driver) -> Result<(), String> {
    let (workload, topic) = (plan.worker.workload, &mut plan.worker.topic);
    let usual = TopicSettings::default().partitions;
    // Audits and predefined runs may have chosen another number since.
    if topic.inherited.remove(&Inherited::Partitions) && topic.partitions == usual {
        topic.partitions = i32::try_from(driver.nodes().len()).unwrap_or(usual).max(usual);
    }
    if topic.inherited.is_empty() && topic.like.is_none() {
        return Ok(());
    }
    let security = perjury_worker::properties::security(plan.worker.client.properties.expose())?;
    // The driver's own preflight names a node that does not answer.
    let Ok((node, mut connection)) = connect(driver, &security).await else { return Ok(()) };
    let deadline = Instant::now() + LIMIT;
    let replicas = match topic.like.clone() {
        Some(like) => {
            let read = original(&mut connection, &like, deadline).await;
            let (replicas, settings) = read.map_err(|why| format!("--like-topic {like}: {why}"))?;
            copy(topic, workload, settings).map_err(|why| format!("--like-topic {like}: {why}"))?;
            replicas
        }
        None => {
            let of_broker = connection.settings(SettingsOf::Broker(node), deadline).await;
            // Kafka's own default of one replica is nobody's choice: people state the number when they create a topic.
            let chosen = of_broker.unwrap_or_default().remove("default.replication.factor");
            let chosen =
                chosen.filter(|(_, origin)| matches!(origin, Origin::Dynamic | Origin::Static));
            chosen.and_then(|(value, _)| value.parse().ok()).unwrap_or(driver.nodes().len().min(3))
        }
    };
    if topic.inherited.remove(&Inherited::ReplicationFactor) {
        topic.replication_factor = i32::try_from(replicas).unwrap_or(i32::MAX);
    }
    plan.validate()
}

/// The only topics that a run asks about in a cluster that outlives it. The workload `admin` names its topics as it goes.
pub(crate) fn own_topics(plan: &RunPlan) -> Option<Vec<String>> {
    let worker = &plan.worker;
    let has_coordinators =
        (worker.workload.has_coordinator() && !worker.workload.needs_share_groups())
            || plan.watch.is_some()
            || worker.has_transactions()
            || worker.schedule.iter().any(|fault| {
                matches!(fault.target, Target::Coordinator | Target::ShareCoordinator)
            });
    let internal = ["__consumer_offsets", "__transaction_state"]
        .map(String::from)
        .into_iter()
        .filter(|_| has_coordinators);
    let own = worker.workload.topics(worker).into_iter().map(|one| one.topic);
    let of_contact = plan.watch.is_none().then(|| crate::first_contact::topic_of(plan));
    (plan.cluster.outlives_runs() && !worker.workload.manages_topics())
        .then(|| own.chain(internal).chain(of_contact).collect())
}

/// Adds the client properties for a cluster that others use too: logins may take their time, and reconnects back off. Requests still time
/// out quickly if there are faults, which would otherwise be over before a retry.
pub(crate) fn add_patience(plan: &RunPlan, worker: &mut WorkerPlan) {
    let always = [
        ("socket.connection.setup.timeout.ms", "30000"),
        ("reconnect.backoff.ms", "100"),
        ("reconnect.backoff.max.ms", "1000"),
    ];
    let without_faults = [
        ("request.timeout.ms", "30000"),
        ("socket.timeout.ms", "30000"),
        ("retry.backoff.ms", "100"),
        ("fetch.wait.max.ms", "500"),
    ];
    let all = always.into_iter().chain(
        without_faults
            .into_iter()
            .filter(|_| plan.worker.nemesis.is_empty() && !plan.worker.has_transactions()),
    );
    for (name, value) in all.filter(|_| plan.cluster.outlives_runs()) {
        worker.client.properties.expose_mut().entry(name.into()).or_insert_with(|| value.into());
    }
}

/// A real topic's number of replicas, and its settings.
async fn original(
    connection: &mut Connection,
    topic: &str,
    deadline: Instant,
) -> Result<(usize, BTreeMap<String, (String, Origin)>), String> {
    let said = |error: ProbeError| match error {
        ProbeError::Refused { code: UNKNOWN_TOPIC, .. } => "there is no such topic".to_owned(),
        error => error.to_string(),
    };
    let settings = connection.settings(SettingsOf::Topic(topic), deadline).await.map_err(said)?;
    let ClusterMetadata { partitions, .. } =
        connection.metadata(Some(&[topic.to_owned()]), deadline).await.map_err(said)?;
    // A partition that is being reassigned has more.
    let replicas = partitions.iter().map(|one| one.replicas.len()).min();
    Ok((replicas.ok_or("the cluster does not list its partitions")?, settings))
}

/// Copies what is set for a real topic, except what the run sets.
fn copy(
    topic: &mut TopicSettings,
    workload: Workload,
    settings: BTreeMap<String, (String, Origin)>,
) -> Result<(), String> {
    let policy = settings.get("cleanup.policy").map_or("delete", |(policy, _)| policy);
    match (policy.contains("compact"), workload == Workload::Compacted) {
        (true, false) => {
            return Err(
                "it is compacted, so its records need keys: give --workload compacted".into()
            );
        }
        (false, true) => return Err("it is not compacted: choose another --workload".into()),
        _ => {}
    }
    let own = topic.request().configs;
    for (name, (value, origin)) in settings {
        // Throttles name the replicas of that topic's reassignment.
        if origin == Origin::Topic
            && !own.contains_key(&name)
            && !name.ends_with(".throttled.replicas")
        {
            topic.configs.insert(name, value);
        }
    }
    Ok(())
}

/// What the settings in force risk, as far as they were left to the cluster. A watch has warned of too few replicas by itself.
pub(crate) fn risks(plan: &RunPlan, config: &Configuration) -> Vec<String> {
    let (topic, is_run) = (&plan.worker.topic, plan.watch.is_none());
    let (replicas, in_sync) = (config.replication_factor.unwrap_or(0), config.min_insync_replicas);
    let (has_in_sync, has_unclean) =
        (!topic.sets(Inherited::MinInsyncReplicas), !topic.sets(Inherited::UncleanLeaderElection));
    // Neither setting matters to a single replica.
    let is_unknown = replicas != 1
        && ((has_in_sync && in_sync.is_none())
            || (has_unclean && config.unclean_leader_election.is_none()));
    let all = [
        (
            is_unknown,
            "The cluster did not report the topic's min.insync.replicas and unclean.leader.election.enable. If it has these settings, allow DescribeConfigs on the topic.",
        ),
        (
            // A service that has no such setting keeps its copies in its own way.
            is_run && has_in_sync && replicas == 1 && in_sync.is_some(),
            "The topic has one replica: its records are unavailable while that broker is down, and lost with its disk.",
        ),
        (
            has_in_sync && replicas > 1 && in_sync == Some(1),
            "The cluster gives the topic min.insync.replicas=1: once its followers lag, acks=all waits for the leader alone.",
        ),
        (
            is_run && has_in_sync && replicas > 1 && in_sync >= Some(replicas),
            "The cluster's min.insync.replicas asks for all replicas of the topic: writes with acks=all stop while any of them is down.",
        ),
        (
            has_unclean && config.unclean_leader_election == Some(true),
            "The cluster gives the topic unclean.leader.election.enable=true: a replica that lacks acknowledged records may become leader, and they are lost.",
        ),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, risk)| risk.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::{Author, Clusters};
    use crate::settings::Settings;

    fn inheriting() -> TopicSettings {
        let inherited = [Inherited::MinInsyncReplicas, Inherited::UncleanLeaderElection].into();
        TopicSettings { inherited, ..TopicSettings::default() }
    }

    #[test]
    fn settings_that_the_cluster_does_not_report_are_a_risk_only_with_several_replicas() {
        let settings: Settings = toml::from_str("bootstrap_server = '127.0.0.1:1'").unwrap();
        let plan = settings.resolve(None, 7, Clusters::default().for_author(Author::User)).unwrap();
        let with = |replicas| {
            let replication_factor = Some(replicas);
            risks(&plan, &Configuration { replication_factor, ..Configuration::default() }).concat()
        };
        assert!(with(3).contains("allow DescribeConfigs"), "{}", with(3));
        assert_eq!(with(1), "");
    }

    #[test]
    fn only_what_is_set_for_the_original_and_not_for_the_run_is_copied() {
        let settings = [
            ("min.insync.replicas", "1", Origin::Topic),
            ("unclean.leader.election.enable", "true", Origin::Topic),
            ("leader.replication.throttled.replicas", "0:1", Origin::Topic),
            ("cleanup.policy", "delete", Origin::Default),
        ];
        let settings =
            BTreeMap::from(settings.map(|(name, value, by)| (name.into(), (value.into(), by))));
        let mut topic = inheriting();
        topic.inherited.remove(&Inherited::MinInsyncReplicas);
        copy(&mut topic, Workload::Queue, settings.clone()).unwrap();
        assert_eq!(Vec::from_iter(topic.request().configs.into_values()), ["2", "true"]);
        assert!(
            copy(&mut topic, Workload::Compacted, settings).unwrap_err().contains("not compacted")
        );
    }
}
