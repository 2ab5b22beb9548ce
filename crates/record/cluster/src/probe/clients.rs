//! What an operator can ask and do about other people's clients: their committed offsets, and the end of what a dead one has left.

use super::security::Security;
use super::types::ProbeError;
use super::until_accepted;
use super::wire::Connection;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, GroupId, InitProducerIdRequest,
    LeaveGroupRequest, OffsetFetchRequest, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;
use perjury_history::wire::{Member, Offsets};
use std::time::Duration;
use tokio::time::Instant;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

impl Security {
    /// Waits until the only broker of a new cluster answers for every group. The first question makes it create the offsets topic.
    ///
    /// # Errors
    /// The last refusal before the `deadline`, or the first error of another kind.
    pub async fn wait_for_coordinator(
        &self,
        address: &str,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        // Each partition of that topic is loaded by itself, so several groups are asked for.
        let request = || async {
            let mut broker = self.connect(address, deadline).await?;
            for group in ('a'..='z').map(|letter| format!("perjury-{letter}")) {
                broker.group_coordinator(&group, deadline).await?;
                broker.committed(&group, deadline).await?;
            }
            Ok(())
        };
        until_accepted(deadline, request).await
    }
}

impl Connection {
    /// The committed offsets of a group that this broker coordinates.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn committed(
        &mut self,
        group: &str,
        deadline: Instant,
    ) -> Result<Offsets, ProbeError> {
        let version = self.version::<OffsetFetchRequest>(2, 7)?;
        let request = OffsetFetchRequest::default().with_group_id(GroupId(text(group)));
        let answer = self.request(&request.with_topics(None), version, deadline).await?;
        self.check(answer.error_code, None)?;
        let all = answer.topics.iter().flat_map(|topic| {
            let known = topic.partitions.iter().filter(|one| one.committed_offset >= 0);
            known.map(|one| {
                (format!("{}-{}", topic.name.0, one.partition_index), one.committed_offset)
            })
        });
        Ok(all.collect())
    }

    /// Deletes a group without members that this broker coordinates, with its offsets.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn delete_group(&mut self, group: &str, deadline: Instant) -> Result<(), ProbeError> {
        let version = self.version::<DeleteGroupsRequest>(0, 2)?;
        let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]);
        let answer = self.request(&request, version, deadline).await?;
        let Some(result) = answer.results.first() else {
            return Err(ProbeError::malformed(&self.address, "no result for the group"));
        };
        self.check(result.error_code, None)
    }

    /// Removes a member from a group that this broker coordinates, as the end of its session would. Returns whether it was a member.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn remove_member(
        &mut self,
        member: &Member,
        deadline: Instant,
    ) -> Result<bool, ProbeError> {
        let (group, id) = (GroupId(text(&member.group)), text(&member.id));
        let instance = member.instance.as_deref().map(text);
        if member.classic {
            let version = self.version::<LeaveGroupRequest>(3, 5)?;
            let who = MemberIdentity::default().with_member_id(id).with_group_instance_id(instance);
            let request = LeaveGroupRequest::default().with_group_id(group).with_members(vec![who]);
            let answer = self.request(&request, version, deadline).await?;
            return Ok(answer.error_code == 0 && answer.members.iter().all(|m| m.error_code == 0));
        }
        let version = self.version::<ConsumerGroupHeartbeatRequest>(0, 1)?;
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group)
            .with_member_id(id)
            .with_instance_id(instance)
            .with_member_epoch(-1);
        Ok(self.request(&request, version, deadline).await?.error_code == 0)
    }

    /// Aborts the open transaction of a transactional id that this broker coordinates, as its timeout would. Returns its producer id
    /// and its new epoch.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn fence_producer(
        &mut self,
        id: &str,
        deadline: Instant,
    ) -> Result<(i64, i16), ProbeError> {
        let version = self.version::<InitProducerIdRequest>(0, 2)?;
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(TransactionalId(text(id))))
            .with_transaction_timeout_ms(10_000);
        loop {
            let answer = self.request(&request, version, deadline).await?;
            // The answer while the abort is under way.
            if answer.error_code != ResponseError::ConcurrentTransactions.code() {
                self.check(answer.error_code, None)?;
                return Ok((answer.producer_id.0, answer.producer_epoch));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
