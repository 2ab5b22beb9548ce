//! Direct offset requests to brokers: log end offsets, and commits on behalf of any member.
//!
//! An application's client hides what is needed here: the leader epoch of a response, and how a broker treats a member
//! that it should no longer know.

use super::types::ProbeError;
use super::wire::{Connection, topic_name};
use crate::node::NodeId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{
    BrokerId, FindCoordinatorRequest, GroupId, ListOffsetsRequest, OffsetCommitRequest,
    OffsetFetchRequest,
};
use kafka_protocol::protocol::StrBytes;
use std::collections::BTreeMap;
use tokio::time::Instant;

/// The timestamp that asks ListOffsets for the end of a log.
const LATEST: i64 = -1;

/// Those that ask for the start of a log, and for the start of its local part (KIP-405).
const EARLIEST: [i64; 2] = [-2, -4];

/// The one that asks for the record with the largest timestamp (KIP-734).
pub const MAX_TIMESTAMP: i64 = -3;

/// The type of a group's key in FindCoordinator.
const GROUP: i8 = 0;

/// That of a transactional id.
const TRANSACTION: i8 = 1;

/// Where a log ends, as its leader says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndOffset {
    /// The offset after the last record that a consumer with the requested isolation level may see.
    pub offset: i64,
    /// The leader epoch of the answer, if the broker reports one.
    pub leader_epoch: Option<i32>,
}

/// What a coordinator says of a group's offsets in one topic.
#[derive(Clone, Debug, Default)]
pub struct StableOffsets {
    /// The committed offset of each partition, if it has one.
    pub committed: BTreeMap<i32, Option<i64>>,
    /// The partitions that are left out, since an open transaction commits them.
    pub unstable: Vec<i32>,
}

/// A commit of one offset on behalf of a member.
#[derive(Clone, Copy, Debug)]
pub struct GroupCommit<'a> {
    /// The group.
    pub group: &'a str,
    /// The member's id, as the coordinator gave it.
    pub member: &'a str,
    /// The generation, or the member's epoch.
    pub generation: i32,
    /// The topic.
    pub topic: &'a str,
    /// For each partition the offset of the next record to read.
    pub offsets: &'a BTreeMap<i32, i64>,
}

/// The quorum of controllers, as its leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quorum {
    /// The active controller.
    pub leader: NodeId,
    /// Up to which offset the metadata log is committed.
    pub high_watermark: i64,
    /// The log end offset of each voter.
    pub voter_ends: Vec<i64>,
}

/// A consumer's request for these partitions, each with the leader epoch that it knows.
fn list_offsets(
    topic: &str,
    partitions: &BTreeMap<i32, i32>,
    timestamp: i64,
) -> ListOffsetsRequest {
    let asked = partitions.iter().map(|(partition, epoch)| {
        ListOffsetsPartition::default()
            .with_partition_index(*partition)
            .with_current_leader_epoch(*epoch)
            .with_timestamp(timestamp)
    });
    let wanted =
        ListOffsetsTopic::default().with_name(topic_name(topic)).with_partitions(asked.collect());
    ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![wanted])
}

impl Connection {
    /// Queries the end offsets of partitions that this broker leads, each with the leader epoch that the caller knows
    /// (KIP-320), or -1. `committed` asks for the last stable offset instead of the high watermark. Returns the end or
    /// Kafka's error code for each partition in the response.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn list_ends(
        &mut self,
        topic: &str,
        partitions: &BTreeMap<i32, i32>,
        committed: bool,
        deadline: Instant,
    ) -> Result<BTreeMap<i32, Result<EndOffset, i16>>, ProbeError> {
        let version = self.version::<ListOffsetsRequest>(4, 7)?;
        let request =
            list_offsets(topic, partitions, LATEST).with_isolation_level(i8::from(committed));
        let answer = self.request(&request, version, deadline).await?;
        let reply = answer.topics.iter().flat_map(|topic| &topic.partitions).map(|p| {
            let epoch = Some(p.leader_epoch).filter(|epoch| *epoch >= 0);
            let end = EndOffset { offset: p.offset, leader_epoch: epoch };
            (p.partition_index, if p.error_code == 0 { Ok(end) } else { Err(p.error_code) })
        });
        Ok(reply.collect())
    }

    /// The offsets that are only in remote storage, in a partition that this broker leads.
    pub(crate) async fn remote_offsets(
        &mut self,
        (topic, partition): (&str, i32),
        deadline: Instant,
    ) -> Result<std::ops::Range<i64>, ProbeError> {
        let version = self.version::<ListOffsetsRequest>(8, 8)?;
        let mut starts = [0; 2];
        // A log that is cut between the two requests must not seem to have more remote records, so its own start is asked for last.
        for (start, timestamp) in starts.iter_mut().zip(EARLIEST).rev() {
            let request = list_offsets(topic, &[(partition, -1)].into(), timestamp);
            let answer = self.request(&request, version, deadline).await?;
            for one in answer.topics.iter().flat_map(|topic| &topic.partitions) {
                self.check(one.error_code, None)?;
                *start = one.offset;
            }
        }
        Ok(starts[0]..starts[1])
    }

    /// The offset and the timestamp of the record with the largest timestamp, in a partition that this broker leads in `epoch`.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn largest_timestamp(
        &mut self,
        (topic, partition): (&str, i32),
        epoch: i32,
        deadline: Instant,
    ) -> Result<Option<(i64, i64)>, ProbeError> {
        let version = self.version::<ListOffsetsRequest>(7, 7)?;
        let request = list_offsets(topic, &[(partition, epoch)].into(), MAX_TIMESTAMP);
        let answer = self.request(&request, version, deadline).await?;
        let Some(one) = answer.topics.iter().flat_map(|topic| &topic.partitions).next() else {
            return Ok(None);
        };
        self.check(one.error_code, None)?;
        Ok((one.offset >= 0).then_some((one.offset, one.timestamp)))
    }

    /// The group's coordinator: its node, and its `host:port`.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] while there is none, and as for every request.
    pub async fn group_coordinator(
        &mut self,
        group: &str,
        deadline: Instant,
    ) -> Result<(NodeId, String), ProbeError> {
        self.coordinator(GROUP, group, deadline).await
    }

    /// The same for a transactional id.
    ///
    /// # Errors
    /// As for a group.
    pub async fn transaction_coordinator(
        &mut self,
        id: &str,
        deadline: Instant,
    ) -> Result<(NodeId, String), ProbeError> {
        self.coordinator(TRANSACTION, id, deadline).await
    }

    /// The same for a key of any type.
    async fn coordinator(
        &mut self,
        key_type: i8,
        key: &str,
        deadline: Instant,
    ) -> Result<(NodeId, String), ProbeError> {
        let version = self.version::<FindCoordinatorRequest>(1, 3)?;
        let request = FindCoordinatorRequest::default()
            .with_key_type(key_type)
            .with_key(StrBytes::from_string(key.to_owned()));
        let answer = self.request(&request, version, deadline).await?;
        self.check(answer.error_code, answer.error_message.as_ref())?;
        Ok((NodeId(answer.node_id.0), format!("{}:{}", answer.host, answer.port)))
    }

    /// The controllers of a KRaft cluster. Its Metadata responses name a random broker in place of the active one (KIP-590).
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn quorum(&mut self, deadline: Instant) -> Result<Quorum, ProbeError> {
        use kafka_protocol::messages::describe_quorum_request::{
            DescribeQuorumRequest, PartitionData, TopicData,
        };
        let version = self.version::<DescribeQuorumRequest>(0, 0)?;
        let log = TopicData::default()
            .with_topic_name(topic_name("__cluster_metadata"))
            .with_partitions(vec![PartitionData::default()]);
        let request = DescribeQuorumRequest::default().with_topics(vec![log]);
        let answer = self.request(&request, version, deadline).await?;
        self.check(answer.error_code, None)?;
        let quorum = answer.topics.iter().flat_map(|topic| &topic.partitions).next();
        self.check(
            quorum.map_or(ResponseError::UnknownTopicOrPartition.code(), |one| one.error_code),
            None,
        )?;
        let voters = quorum.iter().flat_map(|one| &one.current_voters);
        Ok(Quorum {
            leader: NodeId(quorum.map_or(-1, |one| one.leader_id.0)),
            high_watermark: quorum.map_or(-1, |one| one.high_watermark),
            voter_ends: voters.map(|voter| voter.log_end_offset).collect(),
        })
    }

    /// Fetches a group's offsets as a `read_committed` consumer does (KIP-447). Clients retry while a transaction is open, and do not
    /// say why.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn stable_offsets(
        &mut self,
        group: &str,
        topic: &str,
        partitions: i32,
        deadline: Instant,
    ) -> Result<StableOffsets, ProbeError> {
        let version = self.version::<OffsetFetchRequest>(7, 7)?;
        let topic = OffsetFetchRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partition_indexes((0..partitions).collect());
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(group.to_owned())))
            .with_require_stable(true)
            .with_topics(Some(vec![topic]));
        let answer = self.request(&request, version, deadline).await?;
        self.check(answer.error_code, None)?;
        let mut all = StableOffsets::default();
        for one in answer.topics.iter().flat_map(|topic| &topic.partitions) {
            if one.error_code == ResponseError::UnstableOffsetCommit.code() {
                all.unstable.push(one.partition_index);
            } else {
                self.check(one.error_code, None)?;
                all.committed
                    .insert(one.partition_index, Some(one.committed_offset).filter(|at| *at >= 0));
            }
        }
        Ok(all)
    }

    /// Commits offsets at this broker, which should be the group's coordinator.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] with the first error code of any partition, after which none was committed; and as for
    /// every request, after which they may have been.
    pub async fn commit_offsets(
        &mut self,
        commit: GroupCommit<'_>,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let codes = self.commit_each(commit, deadline).await?;
        codes.into_values().try_for_each(|code| self.check(code, None))
    }

    /// The same, with Kafka's error code for each partition: a broker may refuse some of them and store the others.
    ///
    /// # Errors
    /// [`ProbeError`], after which the offsets may have been committed.
    pub async fn commit_each(
        &mut self,
        commit: GroupCommit<'_>,
        deadline: Instant,
    ) -> Result<BTreeMap<i32, i16>, ProbeError> {
        // Above 7 the request has tagged fields, which nothing here needs.
        let version = self.version::<OffsetCommitRequest>(5, 7)?;
        let partitions = commit.offsets.iter().map(|(partition, offset)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*partition)
                .with_committed_offset(*offset)
                .with_committed_leader_epoch(-1)
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name(commit.topic))
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(commit.group.to_owned())))
            .with_generation_id_or_member_epoch(commit.generation)
            .with_member_id(StrBytes::from_string(commit.member.to_owned()))
            .with_topics(vec![topic]);
        let answer = self.request(&request, version, deadline).await?;
        let reply = answer.topics.iter().flat_map(|topic| &topic.partitions);
        Ok(reply.map(|one| (one.partition_index, one.error_code)).collect())
    }
}
