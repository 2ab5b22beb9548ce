//! The replicas of the cluster's other topics. They hold the real data, and catch up long after the watch's own small ones.

use super::incidents::Ongoing;
use perjury_cluster::probe::{ClusterMetadata, ProbeError};
use perjury_worker::session::Shared;
use perjury_worker::workloads::watch::any_broker;
use std::time::Duration;
use tokio::time::Instant;

/// How often they are asked for. The response of a large cluster has many megabytes.
pub(super) const EVERY: Duration = Duration::from_secs(2);
const ANSWER_LIMIT: Duration = Duration::from_secs(30);

/// All topics that this user may describe.
pub(super) async fn describe(shared: &Shared) -> Result<ClusterMetadata, ProbeError> {
    any_broker(shared).await?.metadata(None, Instant::now() + ANSWER_LIMIT).await
}

/// The under-replicated partitions of the topics that are not among the `watched`. Their topics are numbered, since a history does
/// not name other people's.
pub(super) fn behind(
    all: &ClusterMetadata,
    watched: &ClusterMetadata,
    ongoing: &Ongoing,
) -> Vec<String> {
    let topics = all.partitions.chunk_by(|one, next| one.topic == next.topic);
    let others = topics.filter(|topic| watched.partition(&topic[0].topic, 0).is_none());
    let numbered = (1..).zip(others).flat_map(|(n, topic)| topic.iter().map(move |one| (n, one)));
    numbered
        .filter(|(_, one)| !ongoing.is_in_sync(one))
        .map(|(n, one): (u32, _)| format!("other-topic-{n}-{}", one.partition))
        .collect()
}
