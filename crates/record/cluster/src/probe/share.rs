//! Requests about share groups (KIP-932).

use super::types::ProbeError;
use super::wire::Connection;
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{DescribeShareGroupOffsetsRequest, GroupId};
use perjury_history::wire::Offsets;
use tokio::time::Instant;

impl Connection {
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
