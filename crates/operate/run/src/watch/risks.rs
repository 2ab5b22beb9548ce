//! What a restart would put at risk, as far as that shows before the first one.

use super::incidents::Ongoing;
use perjury_cluster::probe::{ClusterMetadata, PartitionMetadata, SettingsOf};
use perjury_history::note::Observation;
use perjury_history::watch::Risk;
use perjury_report::words::counted;
use perjury_worker::session::Shared;
use perjury_worker::workloads::watch::any_broker;
use tokio::time::Instant;

/// The internal topics, each with what it holds and the setting for its number of replicas.
const INTERNAL: [(&str, &str, &str); 2] = [
    ("__consumer_offsets", "committed offsets", "offsets.topic.replication.factor"),
    ("__transaction_state", "transactions", "transaction.state.log.replication.factor"),
];

/// The risks of the watch's own topic and of the internal ones.
pub(super) async fn find(
    shared: &Shared,
    known: &ClusterMetadata,
    ongoing: &Ongoing,
) -> Vec<Observation> {
    let own = &shared.plan.topic.topic;
    let (mut all, mut connection) = (Vec::new(), any_broker(shared).await.ok());
    for topic in INTERNAL.iter().map(|(topic, ..)| *topic).chain([own.as_str()]) {
        let partitions = Vec::from_iter(known.partitions.iter().filter(|one| one.topic == topic));
        let mut min_in_sync = None;
        if let Some(connection) = connection.as_mut().filter(|_| !partitions.is_empty()) {
            let settings = connection
                .settings(SettingsOf::Topic(topic), Instant::now() + crate::attached::LIMIT)
                .await;
            min_in_sync =
                settings.ok().and_then(|all| all.get("min.insync.replicas")?.0.parse().ok());
        }
        let risks = of_topic(topic, &partitions, min_in_sync, ongoing);
        all.extend(risks.map(|(kind, text)| Observation::Risk {
            topic: topic.to_owned(),
            kind,
            text,
        }));
    }
    all
}

fn of_topic(
    topic: &str,
    partitions: &[&PartitionMetadata],
    min_in_sync: Option<usize>,
    ongoing: &Ongoing,
) -> impl Iterator<Item = (Risk, String)> + use<> {
    // Some services list no replicas.
    let replicas = partitions.iter().map(|one| one.replicas.len()).min().unwrap_or(0);
    let behind = partitions.iter().filter(|one| !ongoing.is_in_sync(one)).count() as u64;
    let (holds, setting) = match INTERNAL.iter().find(|(name, ..)| *name == topic) {
        Some((_, holds, setting)) => (*holds, format!(" ({setting})")),
        None => ("its records", String::new()),
    };
    let alone = (replicas == 1).then(|| {
        format!("The topic {topic} has one replica{setting}: {holds} are unavailable while their broker is down, and lost with its disk.")
    });
    let out_of_sync = (behind > 0).then(|| {
        format!(
            "The topic {topic} had {} from the start.",
            counted(behind, "under-replicated partition", "under-replicated partitions")
        )
    });
    let no_spare = min_in_sync.filter(|least| replicas > 1 && *least >= replicas).map(|least| {
        format!("The topic {topic} has {replicas} replicas and min.insync.replicas={least}: it takes no writes with acks=all while one is down.")
    });
    let all = [
        (Risk::OneReplica, alone),
        (Risk::OutOfSync, out_of_sync),
        (Risk::NoSpareReplica, no_spare),
    ];
    all.into_iter().filter_map(|(kind, text)| Some((kind, text?)))
}
