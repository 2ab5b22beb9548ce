//! What applications and their tools ask of a broker. `cargo xtask applications` holds Java's clients against the same.

use kafka_protocol::error::ResponseError;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    DeleteGroupsRequest, DescribeGroupsRequest, GroupId, IncrementalAlterConfigsRequest,
    OffsetCommitRequest,
};

use crate::support::client::{produce_request, topic_name};
use crate::support::eventually;
use crate::support::nodes::Cluster;
use crate::support::txn::Coordinated;

#[tokio::test]
async fn the_settings_of_a_topic_take_effect() {
    let cluster = Cluster::start(&[]).await;
    let view = cluster
        .create_topic(
            "queue",
            &[("message.timestamp.type", "LogAppendTime"), ("segment.bytes", "52428800")],
        )
        .await;
    let mut leader = cluster.client(view.leader).await.unwrap();
    let send = produce_request("queue", -1, None, &[&"x".repeat(500)]);
    let sent =
        leader.call(&send, 9).await.unwrap().responses.remove(0).partition_responses.remove(0);
    assert_eq!(leader.list_offset("queue", sent.log_append_time_ms).await.unwrap(), (0, 0));
    assert_eq!(leader.list_offset("queue", sent.log_append_time_ms + 1).await.unwrap(), (0, -1));
    let smaller = AlterableConfig::default()
        .with_name("max.message.bytes".into())
        .with_value(Some("400".into()));
    let resource = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name("queue".into())
        .with_configs(vec![smaller]);
    let altered = leader
        .call(&IncrementalAlterConfigsRequest::default().with_resources(vec![resource]), 1)
        .await
        .unwrap();
    assert_eq!(altered.responses[0].error_code, 0);
    let refused =
        leader.call(&send, 9).await.unwrap().responses[0].partition_responses[0].error_code;
    assert_eq!(refused, ResponseError::MessageTooLarge.code());
}

#[tokio::test]
async fn a_deleted_group_stays_deleted_after_a_failover() {
    let mut cluster = Cluster::start(&[]).await;
    cluster.create_topic("queue", &[]).await;
    let id = || GroupId("billing".into());
    let state = async |cluster: &Cluster| {
        eventually("a description", || async {
            let mut coordinator = cluster.coordinator_client("billing", Coordinated::Group).await;
            let group = coordinator
                .call(&DescribeGroupsRequest::default().with_groups(vec![id()]), 5)
                .await
                .ok()?
                .groups
                .remove(0);
            (group.error_code == 0).then(|| group.group_state.to_string())
        })
        .await
    };
    assert_eq!(state(&cluster).await, "Dead");
    let topic = OffsetCommitRequestTopic::default()
        .with_name(topic_name("queue"))
        .with_partitions(vec![OffsetCommitRequestPartition::default()]);
    let commit = OffsetCommitRequest::default().with_group_id(id()).with_topics(vec![topic]);
    eventually("a commit", || async {
        let answer = cluster
            .coordinator_client("billing", Coordinated::Group)
            .await
            .call(&commit, 8)
            .await
            .ok()?;
        (answer.topics[0].partitions[0].error_code == 0).then_some(())
    })
    .await;
    assert_eq!(state(&cluster).await, "Empty");
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![id()]);
    eventually("a group that is gone", || async {
        let answer = cluster
            .coordinator_client("billing", Coordinated::Group)
            .await
            .call(&delete, 2)
            .await
            .ok()?;
        (answer.results[0].error_code == ResponseError::GroupIdNotFound.code()).then_some(())
    })
    .await;
    let coordinator = cluster.coordinator("billing", Coordinated::Group).await;
    cluster.kill(&[coordinator]);
    assert_eq!(state(&cluster).await, "Dead");
}
