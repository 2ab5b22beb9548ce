//! Requests about the log directories of one broker (KIP-113).

use super::types::ProbeError;
use super::wire::{Connection, topic_name};
use kafka_protocol::messages::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic,
};
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest};
use kafka_protocol::protocol::StrBytes;
use std::collections::BTreeMap;
use tokio::time::Instant;

impl Connection {
    /// The log directories that work, each with whether it holds this partition's replica. A copy that is still growing does not count.
    pub(crate) async fn log_dirs(
        &mut self,
        (topic, partition): (&str, i32),
        deadline: Instant,
    ) -> Result<BTreeMap<String, bool>, ProbeError> {
        let version = self.version::<DescribeLogDirsRequest>(1, 2)?;
        let asked = DescribableLogDirTopic::default()
            .with_topic(topic_name(topic))
            .with_partitions(vec![partition]);
        let request = DescribeLogDirsRequest::default().with_topics(Some(vec![asked]));
        let answer = self.request(&request, version, deadline).await?;
        let all = answer.results.iter().filter(|dir| dir.error_code == 0).map(|dir| {
            let mut replicas = dir.topics.iter().flat_map(|topic| &topic.partitions);
            (dir.log_dir.to_string(), replicas.any(|one| !one.is_future_key))
        });
        Ok(all.collect())
    }

    /// Begins to move this partition's replica to a log directory.
    pub(crate) async fn move_replica(
        &mut self,
        (topic, partition): (&str, i32),
        dir: &str,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<AlterReplicaLogDirsRequest>(1, 2)?;
        let topic = AlterReplicaLogDirTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(vec![partition]);
        let dir = AlterReplicaLogDir::default()
            .with_path(StrBytes::from_string(dir.to_owned()))
            .with_topics(vec![topic]);
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        let answer = self.request(&request, version, deadline).await?;
        let mut all = answer.results.iter().flat_map(|topic| &topic.partitions);
        all.try_for_each(|one| self.check(one.error_code, None))
    }
}
