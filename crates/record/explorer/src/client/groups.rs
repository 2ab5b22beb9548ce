//! The requests about groups and their offsets.

use super::{Client, Outcome, ended, invalid, result, succeeded};
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use perjury_sequences::operations::{
    CommitOffset, Committer, DeleteOffsets, FetchOffset, JoinGroup,
};
use perjury_sequences::{Answer, Committed, Failure};
use uuid::Uuid;

/// It also bounds the time for which Kafka waits for further members of a new group.
const REBALANCE_TIMEOUT_MS: i32 = 500;
/// From this version on, OffsetCommit and OffsetFetch name a topic by its id.
const TOPIC_ID_VERSION: i16 = 10;
/// From this version on, OffsetFetch has leader epochs.
const LEADER_EPOCH_VERSION: i16 = 5;
const PROTOCOL_TYPE: StrBytes = StrBytes::from_static_str("consumer");
const ASSIGNOR: StrBytes = StrBytes::from_static_str("range");

#[derive(Debug, Clone)]
struct Member {
    id: StrBytes,
    generation: i32,
    has_consumer_protocol: bool,
}

/// The member of a group, and the last one that has left.
#[derive(Debug, Default)]
pub(super) struct Members {
    present: Option<Member>,
    former: Option<Member>,
    is_share_group: bool,
}

/// A subscription to a topic, or the assignment of its partition 0, in version 0 of the consumers' own protocol.
fn embedded(topic: &StrBytes, is_assignment: bool) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    bytes.put_i32(1);
    bytes.put_i16(topic.len().try_into().unwrap_or(0));
    bytes.put_slice(topic.as_bytes());
    if is_assignment {
        bytes.put_i32(1);
        bytes.put_i32(0);
    }
    bytes.put_i32(-1);
    bytes.freeze()
}

impl Client<'_> {
    fn members(&mut self, group: &str) -> &mut Members {
        self.groups.entry(group.to_owned()).or_default()
    }

    /// Has this share group and its setting removed in the end.
    pub(super) fn note_share_group(&mut self, group: &str) {
        self.members(group).is_share_group = true;
    }

    async fn join_by_heartbeat(&mut self, op: &JoinGroup, version: i16) -> Outcome {
        let (address, group) =
            (self.coordinator(&op.group, false).await?, GroupId(self.name(&op.group)));
        let own = StrBytes::from_string(Uuid::new_v4().simple().to_string());
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group)
            .with_member_id(own.clone())
            .with_rebalance_timeout_ms(self.settings.session_timeout_ms)
            .with_subscribed_topic_names(Some(vec![self.topic_name(&op.topic)]))
            .with_topic_partitions(Some(Vec::new()));
        let response = self.ask(&address, &request, version).await?.body;
        succeeded(response.error_code)?;
        let id = response.member_id.unwrap_or_else(|| own.clone());
        // From version 1 on, a member chooses its id itself (KIP-1082).
        let is_valid = response.member_epoch > 0 && (version == 0 || id == own);
        self.members(&op.group).present =
            Some(Member { id, generation: response.member_epoch, has_consumer_protocol: true });
        if is_valid {
            Ok(Answer::default())
        } else {
            Err(invalid("the response gives a new member no epoch, or another id"))
        }
    }

    /// Whether the member of a group is still one. Its session may have ended, and a restart may have forgotten it.
    async fn has_member(&mut self, name: &str) -> Option<bool> {
        let Member { id, generation, has_consumer_protocol } =
            self.members(name).present.clone()?;
        let (address, group) =
            (self.coordinator(name, false).await.ok()?, GroupId(self.name(name)));
        let code = if has_consumer_protocol {
            let request = ConsumerGroupHeartbeatRequest::default()
                .with_group_id(group)
                .with_member_id(id)
                .with_member_epoch(generation);
            self.ask_in_newest(&address, &request).await.map(|checked| {
                let ConsumerGroupHeartbeatResponse { error_code, member_epoch, .. } = checked.body;
                let member = self.members(name).present.as_mut().filter(|_| error_code == 0);
                member.into_iter().for_each(|member| member.generation = member_epoch);
                error_code
            })
        } else {
            let request = HeartbeatRequest::default()
                .with_group_id(group)
                .with_member_id(id)
                .with_generation_id(generation);
            self.ask_in_newest(&address, &request).await.map(|checked| checked.body.error_code)
        };
        code.inspect_err(|_| self.disconnect()).ok().map(|code| code == 0)
    }

    /// The answer with this error code, to a request whose rules depend on the member of its group.
    async fn ended_beside_member(&mut self, group: &str, code: i16) -> Answer {
        Answer { has_member: self.has_member(group).await, ..ended(code) }
    }

    pub(super) async fn join_group(&mut self, op: &JoinGroup, version: i16) -> Outcome {
        if op.consumer_protocol {
            return self.join_by_heartbeat(op, version).await;
        }
        let (address, group) =
            (self.coordinator(&op.group, false).await?, GroupId(self.name(&op.group)));
        let subscription = embedded(&self.name(&op.topic), false);
        let protocol = JoinGroupRequestProtocol::default()
            .with_name(ASSIGNOR)
            .with_metadata(subscription.clone());
        let request = JoinGroupRequest::default()
            .with_group_id(group.clone())
            .with_session_timeout_ms(self.settings.session_timeout_ms)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_protocol_type(PROTOCOL_TYPE)
            .with_protocols(vec![protocol]);
        let mut joined = self.ask(&address, &request, version).await?.body;
        if joined.error_code == ResponseError::MemberIdRequired.code() {
            joined =
                self.ask(&address, &request.with_member_id(joined.member_id), version).await?.body;
        }
        succeeded(joined.error_code)?;
        let leads_itself = joined.leader == joined.member_id
            && matches!(&joined.members[..], [only] if only.member_id == joined.member_id && only.metadata == subscription)
            && joined.protocol_name == Some(ASSIGNOR)
            && joined.protocol_type.is_none_or(|kind| kind == PROTOCOL_TYPE);
        let (id, generation, assignment) =
            (joined.member_id, joined.generation_id, embedded(&self.name(&op.topic), true));
        self.members(&op.group).present =
            Some(Member { id: id.clone(), generation, has_consumer_protocol: false });
        if !leads_itself || generation < 0 {
            return Err(invalid(
                "the response does not let the only member lead its group, with its own protocol and subscription",
            ));
        }
        let request = SyncGroupRequest::default()
            .with_group_id(group)
            .with_generation_id(generation)
            .with_member_id(id.clone())
            .with_protocol_type(Some(PROTOCOL_TYPE))
            .with_protocol_name(Some(ASSIGNOR))
            .with_assignments(vec![
                SyncGroupRequestAssignment::default()
                    .with_member_id(id)
                    .with_assignment(assignment.clone()),
            ]);
        let synced = self.ask_in_newest(&address, &request).await?.body;
        succeeded(synced.error_code)?;
        if synced.protocol_type.is_some_and(|kind| kind != PROTOCOL_TYPE)
            || synced.protocol_name.is_some_and(|name| name != ASSIGNOR)
        {
            return Err(invalid("the response names another protocol than that of the group"));
        }
        let value = match synced.assignment {
            got if got == assignment => JoinGroup::OWN_ASSIGNMENT.to_owned(),
            got => format!("another assignment, of {} bytes", got.len()),
        };
        Ok(Answer { value: Some(value), ..Answer::default() })
    }

    pub(super) async fn leave_group(&mut self, name: &str, version: i16) -> Outcome {
        let (address, group) = (self.coordinator(name, false).await?, GroupId(self.name(name)));
        let member = self.members(name).present.clone();
        let Member { id, has_consumer_protocol, .. } =
            member.ok_or_else(|| Failure::NotSent("the group has no member".into()))?;
        let code = if has_consumer_protocol {
            let request = ConsumerGroupHeartbeatRequest::default()
                .with_group_id(group)
                .with_member_id(id)
                .with_member_epoch(-1);
            self.ask(&address, &request, version).await?.body.error_code
        } else {
            let request = LeaveGroupRequest::default().with_group_id(group);
            let request = if version < 3 {
                request.with_member_id(id)
            } else {
                request.with_members(vec![MemberIdentity::default().with_member_id(id)])
            };
            let response = self.ask(&address, &request, version).await?.body;
            response
                .members
                .first()
                .filter(|_| response.error_code == 0)
                .map_or(response.error_code, |one| one.error_code)
        };
        if code == 0 || code == ResponseError::UnknownMemberId.code() {
            let members = self.members(name);
            members.former = members.present.take();
        }
        Ok(ended(code))
    }

    pub(super) async fn commit_offset(&mut self, op: &CommitOffset, version: i16) -> Outcome {
        let members = self.members(&op.group);
        let member = match (&op.producer, op.by) {
            (Some(producer), _) => return self.commit_in_transaction(op, producer, version).await,
            (None, Committer::Outsider) => None,
            (None, Committer::Member) => members.present.clone(),
            (None, Committer::FormerMember) => members.former.clone(),
        };
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(op.place.partition)
            .with_committed_offset(op.offset)
            .with_committed_leader_epoch(op.leader_epoch.unwrap_or(-1))
            .with_committed_metadata(Some(StrBytes::from_string(op.metadata.clone())));
        let (name, id) = self.name_or_id(&op.place.topic, version >= TOPIC_ID_VERSION);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(name)
            .with_topic_id(id)
            .with_partitions(vec![partition]);
        let mut request = OffsetCommitRequest::default()
            .with_group_id(GroupId(self.name(&op.group)))
            .with_topics(vec![topic]);
        if let Some(Member { id, generation, .. }) = member {
            request = request.with_member_id(id).with_generation_id_or_member_epoch(generation);
        }
        let address = self.coordinator(&op.group, false).await?;
        let response = self.ask(&address, &request, version).await?.response;
        let code = self.result_for(&response, &op.place)?.error_code;
        Ok(self.ended_beside_member(&op.group, code).await)
    }

    pub(super) async fn fetch_offset(&mut self, op: &FetchOffset, version: i16) -> Outcome {
        let (address, group) =
            (self.coordinator(&op.group, false).await?, GroupId(self.name(&op.group)));
        let ((name, id), partitions) = (
            self.name_or_id(&op.place.topic, version >= TOPIC_ID_VERSION),
            vec![op.place.partition],
        );
        let request = if version < 8 {
            let topic = OffsetFetchRequestTopic::default()
                .with_name(name)
                .with_partition_indexes(partitions);
            OffsetFetchRequest::default().with_group_id(group).with_topics(Some(vec![topic]))
        } else {
            let topic = OffsetFetchRequestTopics::default()
                .with_name(name)
                .with_topic_id(id)
                .with_partition_indexes(partitions);
            let group = OffsetFetchRequestGroup::default()
                .with_group_id(group)
                .with_topics(Some(vec![topic]));
            OffsetFetchRequest::default().with_groups(vec![group])
        };
        let response = self.ask(&address, &request, version).await?.response;
        let found = self.result_for(&response, &op.place)?;
        succeeded(found.error_code)?;
        let leader_epoch = (version >= LEADER_EPOCH_VERSION).then_some(found.leader_epoch);
        let committed =
            Committed { offset: found.offset, metadata: found.metadata.to_string(), leader_epoch };
        Ok(Answer { committed: Some(committed), ..Answer::default() })
    }

    pub(super) async fn delete_offsets(&mut self, op: &DeleteOffsets, version: i16) -> Outcome {
        let (address, group) =
            (self.coordinator(&op.group, false).await?, GroupId(self.name(&op.group)));
        let code = if let Some(place) = &op.place {
            let partition =
                OffsetDeleteRequestPartition::default().with_partition_index(place.partition);
            let topic = OffsetDeleteRequestTopic::default()
                .with_name(self.topic_name(&place.topic))
                .with_partitions(vec![partition]);
            let request =
                OffsetDeleteRequest::default().with_group_id(group).with_topics(vec![topic]);
            let response = self.ask(&address, &request, version).await?.response;
            if response.error_code == 0 {
                self.result_for(&response, place)?.error_code
            } else {
                response.error_code
            }
        } else {
            let request = DeleteGroupsRequest::default().with_groups_names(vec![group.clone()]);
            let response = self.ask(&address, &request, version).await?.body;
            result(response.results.iter().find(|one| one.group_id == group))?.error_code
        };
        Ok(self.ended_beside_member(&op.group, code).await)
    }

    pub(super) async fn remove_groups(&mut self) -> Outcome<()> {
        let address = self.any_broker();
        for group in Vec::from_iter(self.groups.keys().cloned()) {
            if let Some(member) = &self.members(&group).present {
                let version = match member.has_consumer_protocol {
                    true => {
                        self.version_of::<ConsumerGroupHeartbeatRequest>(&address, i16::MAX).await?
                    }
                    false => self.version_of::<LeaveGroupRequest>(&address, 1).await?,
                };
                self.leave_group(&group, version).await?;
            }
            if self.members(&group).is_share_group {
                self.alter_reset(&group, false).await?;
            }
            let version = self.version_of::<DeleteGroupsRequest>(&address, 2).await?;
            self.delete_offsets(&DeleteOffsets { group, place: None }, version).await?;
        }
        Ok(())
    }
}
