//! The steps of a first contact that join a group and commit.

use super::session::{Broken, Session};
use crate::probe::{Connection, topic_name};
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ApiKey, DeleteGroupsRequest, FindCoordinatorRequest, GroupId, JoinGroupRequest,
    LeaveGroupRequest, OffsetCommitRequest, OffsetFetchRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::StrBytes;

const APIS: [ApiKey; 6] = [
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
];
/// Kafka takes no less than 6 s.
const SESSION_TIMEOUT_MS: i32 = 10_000;
/// It also bounds the 3 s for which Kafka waits for further members of a new group.
const REBALANCE_TIMEOUT_MS: i32 = 1_000;

struct Member {
    id: StrBytes,
    generation: i32,
}

/// Joins the group that has the name of the topic, commits, and reads the commit.
pub(super) async fn join_and_commit(
    session: &mut Session<'_>,
    plan: &super::ContactPlan,
) -> Result<(), Broken> {
    session.contact.apis.require(&APIS).map_err(Broken::Failed)?;
    let group = GroupId(topic_name(&plan.topic.topic.name).0);
    let session_timeout_ms = plan.session_timeout_ms.unwrap_or(SESSION_TIMEOUT_MS);
    let attempt = async |session: &mut Session<'_>| {
        let mut coordinator = coordinator(session, &group).await?;
        let member = join(session, &mut coordinator, &group, session_timeout_ms).await?;
        let committed = commit(session, &mut coordinator, &group, &member).await;
        // No workload depends on these two, and a member that stays is removed after its session.
        let leave =
            LeaveGroupRequest::default().with_group_id(group.clone()).with_member_id(member.id);
        if session.ask(&mut coordinator, 0..=1, &leave).await.is_ok() && plan.cleans_up {
            let delete = DeleteGroupsRequest::default().with_groups_names(vec![group.clone()]);
            let _ = session.ask(&mut coordinator, 0..=2, &delete).await;
        }
        committed
    };
    session.step(attempt).await
}

async fn coordinator(session: &mut Session<'_>, group: &GroupId) -> Result<Connection, Broken> {
    let mut any = session.connect(&session.bootstrap).await?;
    let request = FindCoordinatorRequest::default().with_key(group.0.clone());
    let answer = session.ask(&mut any, 0..=3, &request).await?;
    answer.accept(Some(answer.body.error_code))?;
    let address = format!("{}:{}", answer.body.host, answer.body.port);
    let named = |mut error: super::ContactError| {
        error.problem =
            format!("{} names the coordinator {address}. {}", answer.request, error.problem);
        Broken::Failed(error)
    };
    session.connect(&address).await.map_err(|broken| match broken {
        Broken::Failed(error) => named(error),
        other => other,
    })
}

/// Version 0 of a subscription to this topic, or with a `partition` of an assignment (Kafka's consumer protocol).
fn consumer_protocol(topic: &str, partition: Option<i32>) -> Bytes {
    const NO_USER_DATA: i32 = -1;
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    bytes.put_i32(1);
    bytes.put_i16(topic.len().try_into().unwrap_or(i16::MAX));
    bytes.put_slice(topic.as_bytes());
    if let Some(partition) = partition {
        bytes.put_i32(1);
        bytes.put_i32(partition);
    }
    bytes.put_i32(NO_USER_DATA);
    bytes.freeze()
}

async fn join(
    session: &mut Session<'_>,
    coordinator: &mut Connection,
    group: &GroupId,
    session_timeout_ms: i32,
) -> Result<Member, Broken> {
    let protocol = JoinGroupRequestProtocol::default()
        .with_name("range".into())
        .with_metadata(consumer_protocol(group, None));
    let request = JoinGroupRequest::default()
        .with_group_id(group.clone())
        .with_session_timeout_ms(session_timeout_ms)
        .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
        .with_protocol_type("consumer".into())
        .with_protocols(vec![protocol]);
    let mut joined = session.ask(coordinator, 0..=9, &request).await?;
    if joined.body.error_code == ResponseError::MemberIdRequired.code() {
        joined =
            session.ask(coordinator, 0..=9, &request.with_member_id(joined.body.member_id)).await?;
    }
    joined.accept(Some(joined.body.error_code))?;
    let member = Member { id: joined.body.member_id, generation: joined.body.generation_id };
    let assignment = SyncGroupRequestAssignment::default()
        .with_member_id(member.id.clone())
        .with_assignment(consumer_protocol(group, Some(0)));
    let request = SyncGroupRequest::default()
        .with_group_id(group.clone())
        .with_generation_id(member.generation)
        .with_member_id(member.id.clone())
        .with_assignments(vec![assignment]);
    let synced = session.ask(coordinator, 0..=4, &request).await?;
    synced.accept(Some(synced.body.error_code)).map(|()| member)
}

async fn commit(
    session: &mut Session<'_>,
    coordinator: &mut Connection,
    group: &GroupId,
    member: &Member,
) -> Result<(), Broken> {
    let offset = OffsetCommitRequestPartition::default().with_committed_offset(1);
    let offsets = OffsetCommitRequestTopic::default()
        .with_name(topic_name(group))
        .with_partitions(vec![offset]);
    let request = OffsetCommitRequest::default()
        .with_group_id(group.clone())
        .with_generation_id_or_member_epoch(member.generation)
        .with_member_id(member.id.clone())
        .with_topics(vec![offsets]);
    let answer = session.ask(coordinator, 2..=9, &request).await?;
    answer.accept_partition()?;
    let wanted = OffsetFetchRequestTopic::default()
        .with_name(topic_name(group))
        .with_partition_indexes(vec![0]);
    let request =
        OffsetFetchRequest::default().with_group_id(group.clone()).with_topics(Some(vec![wanted]));
    let answer = session.ask(coordinator, 1..=7, &request).await?;
    answer.accept(Some(answer.body.error_code))
}
