//! The requests of share groups.

use super::records::visible;
use super::{Client, Interrupted, Outcome, PAUSE, decoded, ended, result, succeeded};
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use kafka_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use perjury_cluster::probe::SettingsOf;
use perjury_sequences::operations::ShareFetch;
use perjury_sequences::{Answer, Failure};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use uuid::Uuid;

const RESET: &str = "share.auto.offset.reset";
const EARLIEST: &str = "earliest";
/// The type of a group among the resources that have settings.
const GROUP: i8 = 32;
/// The epoch with which a member leaves, or closes its session.
const LAST_EPOCH: i32 = -1;
/// Kafka locks an acquired record for 30 s by default.
const WAIT_MAX: Duration = Duration::from_secs(20);
const FETCH_BYTES: i32 = 4 << 20;
const FETCH_RECORDS: i32 = 500;
const FETCH_WAIT_MS: i32 = 100;

/// The member of one step.
struct Member {
    group: GroupId,
    id: StrBytes,
    leader: String,
    version: i16,
    /// It waits for its partition and its records until then, which is before their locks expire.
    deadline: Instant,
    /// The last offset of each range that it has acquired, by the first.
    acquired: BTreeMap<i64, i64>,
}

impl Member {
    fn heartbeat(&self, epoch: i32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest::default()
            .with_group_id(self.group.clone())
            .with_member_id(self.id.clone())
            .with_member_epoch(epoch)
            .with_subscribed_topic_names(None)
    }
}

impl Client<'_> {
    pub(super) async fn share_fetch(&mut self, op: &ShareFetch, version: i16) -> Outcome {
        let mut member = Member {
            group: GroupId(self.name(&op.group)),
            id: StrBytes::from_string(Uuid::new_v4().simple().to_string()),
            leader: self.leader(&op.place).await?,
            version,
            deadline: Instant::now() + self.timeout.min(WAIT_MAX),
            acquired: BTreeMap::new(),
        };
        self.begin_at_earliest(op, &member).await?;
        let coordinator = self.coordinator(&op.group, false).await?;
        let heartbeats =
            self.version_of::<ShareGroupHeartbeatRequest>(&coordinator, i16::MAX).await?;
        self.await_assignment(op, &member, &coordinator, heartbeats).await?;
        let mut answer = self.acquire(op, &mut member).await?;
        // Its locks may have expired meanwhile, and a quota may be why it lacks records.
        if self.was_throttled {
            return Err(Failure::Throttled.into());
        }
        let acknowledged = ended(self.acknowledge_and_close(op, &member).await?);
        answer.error = answer.error.or(acknowledged.error);
        self.ask(&coordinator, &member.heartbeat(LAST_EPOCH), heartbeats).await?;
        Ok(answer)
    }

    /// Sets where a share group begins, or removes that setting.
    pub(super) async fn alter_reset(&mut self, group: &str, is_set: bool) -> Outcome<()> {
        let setting = AlterableConfig::default()
            .with_name(RESET.into())
            .with_config_operation((!is_set).into())
            .with_value(is_set.then(|| EARLIEST.into()));
        let resource = AlterConfigsResource::default()
            .with_resource_type(GROUP)
            .with_resource_name(self.name(group))
            .with_configs(vec![setting]);
        let (address, request) = (
            self.controller().await?,
            IncrementalAlterConfigsRequest::default().with_resources(vec![resource]),
        );
        succeeded(
            result(self.ask_in_newest(&address, &request).await?.body.responses.first())?
                .error_code,
        )
    }

    /// The leader learns of the setting a moment later, and would begin at the end of the log without it.
    async fn begin_at_earliest(&mut self, op: &ShareFetch, member: &Member) -> Outcome<()> {
        self.alter_reset(&op.group, true).await?;
        self.note_share_group(&op.group);
        while Instant::now() < member.deadline {
            let deadline = Instant::now() + self.timeout;
            let connection = self.connection(&member.leader).await?;
            let settings = connection.settings(SettingsOf::Group(&member.group), deadline).await?;
            if settings.get(RESET).is_some_and(|(value, _)| value == EARLIEST) {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(Interrupted::Refused(kafka_protocol::ResponseError::InvalidConfig.code()))
    }

    async fn await_assignment(
        &mut self,
        op: &ShareFetch,
        member: &Member,
        coordinator: &str,
        version: i16,
    ) -> Outcome<()> {
        let topics = Some(vec![self.topic_name(&op.place.topic)]);
        let (id, mut request) = (
            self.topic_id(&op.place.topic),
            member.heartbeat(0).with_subscribed_topic_names(topics),
        );
        loop {
            let response = self.ask(coordinator, &request, version).await?.body;
            succeeded(response.error_code)?;
            let mut assigned = response.assignment.iter().flat_map(|all| &all.topic_partitions);
            if assigned
                .any(|one| one.topic_id == id && one.partitions.contains(&op.place.partition))
                || Instant::now() >= member.deadline
            {
                return Ok(());
            }
            request = member.heartbeat(response.member_epoch);
            tokio::time::sleep(5 * PAUSE).await;
        }
    }

    /// Fetches until it has all that is due, and once more. An error counts only if it lasts.
    async fn acquire(&mut self, op: &ShareFetch, member: &mut Member) -> Outcome<Answer> {
        let partition = FetchPartition::default().with_partition_index(op.place.partition);
        let topic = FetchTopic::default()
            .with_topic_id(self.topic_id(&op.place.topic))
            .with_partitions(vec![partition]);
        let mut request = ShareFetchRequest::default()
            .with_group_id(Some(member.group.clone()))
            .with_member_id(Some(member.id.clone()))
            .with_max_wait_ms(FETCH_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(FETCH_BYTES)
            .with_max_records(FETCH_RECORDS)
            .with_batch_size(FETCH_RECORDS)
            .with_topics(vec![topic]);
        let mut answer = Answer::default();
        loop {
            let has_all =
                op.due.iter().all(|offset| answer.records.iter().any(|one| one.offset == *offset));
            let response = self.ask(&member.leader, &request, member.version).await?.body;
            let found = response
                .responses
                .into_iter()
                .filter(|topic| topic.topic_id == self.topic_id(&op.place.topic))
                .flat_map(|topic| topic.partitions)
                .find(|one| one.partition_index == op.place.partition)
                .unwrap_or_default();
            answer.error = ended(response.error_code).error.or(ended(found.error_code).error);
            let batches = decoded(found.records.unwrap_or_default())?;
            let ranges = Vec::from_iter(
                found.acquired_records.iter().map(|one| one.first_offset..=one.last_offset),
            );
            let records = visible(&batches, 0, Vec::new(), self.origin_ms).into_iter();
            answer.records.extend(
                records.filter(|one| ranges.iter().any(|range| range.contains(&one.offset))),
            );
            member.acquired.extend(ranges.into_iter().map(std::ops::RangeInclusive::into_inner));
            let is_done = has_all && answer.error.is_none() && request.share_session_epoch > 0;
            if is_done
                || response.error_code != 0
                || Instant::now() >= member.deadline + WAIT_MAX / 10
            {
                return Ok(answer);
            }
            request.share_session_epoch += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Returns the error code.
    async fn acknowledge_and_close(&mut self, op: &ShareFetch, member: &Member) -> Outcome<i16> {
        let batch = |(first, last): (&i64, &i64)| {
            AcknowledgementBatch::default()
                .with_first_offset(*first)
                .with_last_offset(*last)
                .with_acknowledge_types(vec![op.acknowledge as i8])
        };
        let partition = AcknowledgePartition::default()
            .with_partition_index(op.place.partition)
            .with_acknowledgement_batches(member.acquired.iter().map(batch).collect());
        let topic = AcknowledgeTopic::default()
            .with_topic_id(self.topic_id(&op.place.topic))
            .with_partitions(vec![partition]);
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(member.group.clone()))
            .with_member_id(Some(member.id.clone()))
            .with_share_session_epoch(LAST_EPOCH)
            .with_topics(Vec::from_iter((!member.acquired.is_empty()).then_some(topic)));
        let version =
            self.version_of::<ShareAcknowledgeRequest>(&member.leader, member.version).await?;
        Ok(self.ask(&member.leader, &request, version).await?.response.first_error())
    }
}
