//! Requests about share groups (KIP-932).

use super::types::ProbeError;
use super::wire::Connection;
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    DescribeShareGroupOffsetsRequest, GroupId, IncrementalAlterConfigsRequest,
};
use perjury_history::wire::Offsets;
use tokio::time::Instant;

/// The type of a group among the resources that have settings.
pub(super) const GROUP: i8 = 32;

impl Connection {
    /// Changes a setting of a group, which need not exist.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn set_for_group(
        &mut self,
        group: &str,
        name: &str,
        value: &str,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<IncrementalAlterConfigsRequest>(0, 1)?;
        let setting = AlterableConfig::default()
            .with_name(name.to_owned().into())
            .with_value(Some(value.to_owned().into()));
        let resource = AlterConfigsResource::default()
            .with_resource_type(GROUP)
            .with_resource_name(group.to_owned().into());
        let request = IncrementalAlterConfigsRequest::default()
            .with_resources(vec![resource.with_configs(vec![setting])]);
        let answer = self.request(&request, version, deadline).await?;
        answer
            .responses
            .iter()
            .try_for_each(|one| self.check(one.error_code, one.error_message.as_ref()))
    }

    /// The stored start offsets of a share group that this broker coordinates. It is done with all records below them.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn share_starts(
        &mut self,
        group: &str,
        deadline: Instant,
    ) -> Result<Offsets, ProbeError> {
        let version = self.version::<DescribeShareGroupOffsetsRequest>(0, 0)?;
        let asked = DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(GroupId(group.to_owned().into()))
            .with_topics(None);
        let answer = self
            .request(
                &DescribeShareGroupOffsetsRequest::default().with_groups(vec![asked]),
                version,
                deadline,
            )
            .await?;
        answer
            .groups
            .iter()
            .try_for_each(|one| self.check(one.error_code, one.error_message.as_ref()))?;
        let all = answer.groups.iter().flat_map(|one| &one.topics).flat_map(|topic| {
            let known =
                topic.partitions.iter().filter(|one| one.error_code == 0 && one.start_offset >= 0);
            known.map(|one| {
                (format!("{}-{}", topic.topic_name.0, one.partition_index), one.start_offset)
            })
        });
        Ok(all.collect())
    }
}
