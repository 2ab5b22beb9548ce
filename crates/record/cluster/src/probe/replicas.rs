//! Requests that move replicas and leadership.

use super::types::ProbeError;
use super::wire::{Connection, topic_name};
use crate::node::NodeId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, CreatePartitionsRequest, ElectLeadersRequest,
};
use tokio::time::Instant;

impl Connection {
    /// Begins to move a partition to these replicas (KIP-455). The first is its preferred leader.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn reassign(
        &mut self,
        (topic, partition): (&str, i32),
        replicas: &[NodeId],
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<AlterPartitionReassignmentsRequest>(0, 0)?;
        let replicas = replicas.iter().map(|node| node.0.into()).collect();
        let one = ReassignablePartition::default()
            .with_partition_index(partition)
            .with_replicas(Some(replicas));
        let topic =
            ReassignableTopic::default().with_name(topic_name(topic)).with_partitions(vec![one]);
        let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]);
        let answer = self.request(&request, version, deadline).await?;
        self.check(answer.error_code, answer.error_message.as_ref())?;
        let mut all = answer.responses.iter().flat_map(|topic| &topic.partitions);
        all.try_for_each(|one| self.check(one.error_code, one.error_message.as_ref()))
    }

    /// Adds the next partition of a topic, on these replicas.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn add_partition(
        &mut self,
        (topic, partition): (&str, i32),
        replicas: &[NodeId],
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<CreatePartitionsRequest>(0, 1)?;
        let placed = CreatePartitionsAssignment::default()
            .with_broker_ids(replicas.iter().map(|node| node.0.into()).collect());
        let topic = CreatePartitionsTopic::default()
            .with_name(topic_name(topic))
            .with_count(partition + 1)
            .with_assignments(Some(vec![placed]));
        let request =
            CreatePartitionsRequest::default().with_topics(vec![topic]).with_timeout_ms(10_000);
        let answer = self.request(&request, version, deadline).await?;
        answer
            .results
            .iter()
            .try_for_each(|one| self.check(one.error_code, one.error_message.as_ref()))
    }

    /// Elects the preferred leader of a partition (KIP-183).
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn elect_preferred(
        &mut self,
        (topic, partition): (&str, i32),
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<ElectLeadersRequest>(1, 2)?;
        let topic = TopicPartitions::default()
            .with_topic(topic_name(topic))
            .with_partitions(vec![partition]);
        let request = ElectLeadersRequest::default().with_topic_partitions(Some(vec![topic]));
        let answer = self.request(&request, version, deadline).await?;
        self.check(answer.error_code, None)?;
        let all = answer.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
        all.filter(|one| one.error_code != ResponseError::ElectionNotNeeded.code())
            .try_for_each(|one| self.check(one.error_code, one.error_message.as_ref()))
    }
}
