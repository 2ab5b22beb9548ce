//! Listing, describing and deleting consumer groups.

use std::sync::Arc;

use kafka_protocol::error::ResponseError;
use kafka_protocol::messages::delete_groups_response::DeletableGroupResult;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DeleteGroupsRequest,
    DeleteGroupsResponse, DescribeGroupsRequest, DescribeGroupsResponse, GroupId,
    ListGroupsRequest, ListGroupsResponse, consumer_group_describe_response,
    describe_groups_response,
};
use kafka_protocol::protocol::StrBytes;

use super::dispatch::Answer;
use super::groups::{code, text};
use super::{Context, Reply};
use crate::coordinator::offsets::{GroupShard, Protocol};

/// Whether a filter of names lets this one pass. An empty one lets all.
pub(super) fn passes(filter: &[StrBytes], name: &str) -> bool {
    filter.is_empty() || filter.iter().any(|one| one.eq_ignore_ascii_case(name))
}

/// Answers ListGroups with the groups that this node coordinates.
pub(super) async fn list(
    context: Arc<Context>,
    request: ListGroupsRequest,
    answer: Answer,
) -> Reply {
    let coordinators = &context.coordinators;
    let shards = match coordinators.groups.led(&context.plane, &context.replicas).await {
        Ok(shards) => shards,
        Err(error) => {
            return answer.with(&ListGroupsResponse::default().with_error_code(error.code()));
        }
    };
    let mut groups = Vec::new();
    for shard in shards {
        let state = shard.lock();
        for name in state.names() {
            let (kind, protocol_type, phase) = match state.protocol(name) {
                Some(Protocol::Consumer(group)) => {
                    ("consumer", StrBytes::from_static_str("consumer"), group.state())
                }
                Some(Protocol::Classic(Some(group))) => {
                    ("classic", group.described().protocol_type, group.state())
                }
                _ => ("classic", StrBytes::default(), "Empty"),
            };
            if passes(&request.states_filter, phase) && passes(&request.types_filter, kind) {
                let listed = ListedGroup::default()
                    .with_group_id(GroupId(text(name.clone())))
                    .with_protocol_type(protocol_type);
                groups.push(listed.with_group_state(phase.into()).with_group_type(kind.into()));
            }
        }
    }
    answer.with(&ListGroupsResponse::default().with_groups(groups))
}

/// Answers DescribeGroups. Anything but a classic group is dead to it.
pub(super) async fn describe(
    context: Arc<Context>,
    request: DescribeGroupsRequest,
    answer: Answer,
) -> Reply {
    let empty = describe_groups_response::DescribedGroup::default;
    let mut groups = Vec::new();
    for id in request.groups {
        let look = |state: &GroupShard| match state.protocol(&id) {
            Some(Protocol::Classic(Some(group))) => group.described(),
            Some(Protocol::Classic(None)) => empty().with_group_state("Empty".into()),
            _ => empty().with_group_state("Dead".into()),
        };
        let found = context.coordinators.group_shard(&id).await.map(|shard| look(&shard.lock()));
        groups.push(
            found.unwrap_or_else(|error| empty().with_error_code(error.code())).with_group_id(id),
        );
    }
    answer.with(&DescribeGroupsResponse::default().with_groups(groups))
}

/// Answers ConsumerGroupDescribe. For a classic group, clients go on to DescribeGroups.
pub(super) async fn describe_consumers(
    context: Arc<Context>,
    request: ConsumerGroupDescribeRequest,
    answer: Answer,
) -> Reply {
    let mut groups = Vec::new();
    for id in request.group_ids {
        let look = |state: &GroupShard| match state.protocol(&id) {
            Some(Protocol::Consumer(group)) => Ok(group.described(&context.plane.image())),
            _ => Err(ResponseError::GroupIdNotFound),
        };
        let found =
            context.coordinators.group_shard(&id).await.and_then(|shard| look(&shard.lock()));
        let refused = |error: ResponseError| {
            consumer_group_describe_response::DescribedGroup::default()
                .with_error_code(error.code())
        };
        groups.push(found.unwrap_or_else(refused).with_group_id(id));
    }
    answer.with(&ConsumerGroupDescribeResponse::default().with_groups(groups))
}

/// Answers DeleteGroups.
pub(super) async fn delete(
    context: Arc<Context>,
    request: DeleteGroupsRequest,
    answer: Answer,
) -> Reply {
    let mut results = Vec::new();
    for id in request.groups_names {
        let done = context.coordinators.delete_group(&id).await;
        results.push(DeletableGroupResult::default().with_group_id(id).with_error_code(code(done)));
    }
    answer.with(&DeleteGroupsResponse::default().with_results(results))
}
