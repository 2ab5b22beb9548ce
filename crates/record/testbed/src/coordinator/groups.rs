//! The group requests: join, sync, heartbeat, leave, commit and fetch offsets.
//!
//! A group that has members refuses those of the other protocol, as Kafka's does with `group.consumer.migration.policy=disabled`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kafka_protocol::error::ResponseError;
use tokio::sync::oneshot;

use super::consumer_group::{Heartbeat, Instruction};
use super::membership::{JoinRequest, Joined, SyncStep, Synced};
use super::offsets::{
    Commit, GroupShard, OffsetKey, Protocol, commit_record, consumer_group_record, group_record,
    group_tombstone,
};
use super::shard::Shard;
use super::{Coordinators, partition_of};
use crate::bugs::Switches;
use crate::clock::now_ms;
use crate::log::batch::Marker;

/// The sender of a request: the group, the member, and the generation that it assumes.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    pub(crate) group: String,
    pub(crate) member_id: String,
    /// The `group.instance.id` of a static member.
    pub(crate) instance: Option<String>,
    pub(crate) generation: i32,
}

/// What OffsetFetch found for one partition.
pub(crate) type FetchedOffset = (OffsetKey, Result<Option<Commit>, ResponseError>);

impl Coordinators {
    /// The state that holds a group, if this node coordinates it.
    pub(crate) async fn group_shard(
        &self,
        group: &str,
    ) -> Result<Arc<Shard<GroupShard>>, ResponseError> {
        if group.is_empty() {
            return Err(ResponseError::InvalidGroupId);
        }
        self.groups.get(&self.plane, &self.replicas, partition_of(group)).await
    }

    /// Hands out a member id for a group.
    ///
    /// # Errors
    /// This node does not coordinate the group.
    pub(crate) async fn promise_member(
        &self,
        group: &str,
        member_id: &str,
    ) -> Result<(), ResponseError> {
        let shard = self.group_shard(group).await?;
        let mut state = shard.lock();
        let group = state.groups.entry(group.to_owned()).or_default();
        group.promise(member_id.to_owned(), Instant::now());
        Ok(())
    }

    /// Joins a group; waits until the join phase ends.
    ///
    /// # Errors
    /// This node does not coordinate the group, or the group refuses.
    pub(crate) async fn join_group(
        &self,
        group: &str,
        request: JoinRequest,
    ) -> Result<Joined, ResponseError> {
        let shard = self.group_shard(group).await?;
        let (sender, receiver) = oneshot::channel();
        let alone = self.switches.rebalance_alone();
        // The end of a join phase takes as long as the others take; a deposed coordinator lets go.
        let longest = request.rebalance_timeout + request.session_timeout;
        {
            let mut state = shard.lock();
            if let Some(other) = state.consumer_groups.get(group).filter(|other| !other.is_empty())
            {
                let mut other = other.clone();
                other.expire(Instant::now());
                if other.is_empty() {
                    shard.append(&state, &[consumer_group_record(group, &other.record)], None)?;
                }
                let is_free = other.is_empty();
                state.consumer_groups.insert(group.to_owned(), other);
                is_free.then_some(()).ok_or(ResponseError::InconsistentGroupProtocol)?;
            }
            let group = state.groups.entry(group.to_owned()).or_default();
            group.join(request, Instant::now(), sender, alone);
        }
        wait(&shard, receiver, longest).await
    }

    /// Asks for a member's assignment; the leader brings all assignments.
    ///
    /// # Errors
    /// This node does not coordinate the group, or the group refuses.
    pub(crate) async fn sync_group(
        &self,
        caller: &Caller,
        assignments: &BTreeMap<String, Bytes>,
    ) -> Result<Synced, ResponseError> {
        let shard = self.group_shard(&caller.group).await?;
        let (sender, receiver) = oneshot::channel();
        {
            let mut state = shard.lock();
            let Some(group) = state.groups.get_mut(&caller.group) else {
                return Err(ResponseError::UnknownMemberId);
            };
            group.fence(&caller.member_id, caller.instance.as_deref())?;
            let now = Instant::now();
            let step = group.sync(&caller.member_id, caller.generation, assignments, now, sender);
            if let SyncStep::Assign(record) = step {
                let appended = shard.append(&state, &[group_record(&caller.group, &record)], None);
                match (appended, state.groups.get_mut(&caller.group)) {
                    (Ok(_), Some(group)) => {
                        for (sender, answer) in group.assigned(&record) {
                            let _ = sender.send(Ok(answer));
                        }
                    }
                    (Err(error), Some(group)) => group.not_assigned(error),
                    (_, None) => {}
                }
            }
        }
        let synced = wait(&shard, receiver, Duration::from_secs(60)).await?;
        // A successor may lack a generation that is not committed, also for a member that asks after its leader.
        shard.settled(&self.plane, shard.end()?).await?;
        Ok(synced)
    }

    /// Notes that a member lives.
    ///
    /// # Errors
    /// This node does not coordinate the group, or the group does not know the member so.
    pub(crate) async fn heartbeat(&self, caller: &Caller) -> Result<(), ResponseError> {
        let shard = self.group_shard(&caller.group).await?;
        let mut state = shard.lock();
        let group = state.groups.get_mut(&caller.group).ok_or(ResponseError::UnknownMemberId)?;
        group.fence(&caller.member_id, caller.instance.as_deref())?;
        group.heartbeat(&caller.member_id, caller.generation, Instant::now())
    }

    /// Takes the heartbeat of a member of KIP-848, and answers when what it changed is committed.
    ///
    /// # Errors
    /// This node does not coordinate the group, or the group does not know the member so.
    pub(crate) async fn consumer_heartbeat(
        &self,
        group: &str,
        heartbeat: Heartbeat,
    ) -> Result<Instruction, ResponseError> {
        let shard = self.group_shard(group).await?;
        let image = self.plane.image();
        let partitions_of = |topic: &str| {
            let topic = image.topics.get(topic).into_iter();
            topic.flat_map(|t| (0..).take(t.partitions.len()).map(|p| (t.id, p))).collect()
        };
        let (reply, offset) = {
            let mut state = shard.lock();
            if state.groups.get(group).is_some_and(|classic| classic.state() != "Empty") {
                return Err(ResponseError::GroupIdNotFound);
            }
            let before = state.consumer_groups.entry(group.to_owned()).or_default();
            // What cannot be written has not happened.
            let mut after = before.clone();
            let heartbeat = Heartbeat {
                existing: image
                    .topics
                    .keys()
                    .filter(|name| !super::is_internal(name))
                    .cloned()
                    .collect(),
                ..heartbeat
            };
            let reply = after.heartbeat(heartbeat, Instant::now(), partitions_of);
            if after.record != before.record {
                shard.append(&state, &[consumer_group_record(group, &after.record)], None)?;
            }
            state.consumer_groups.insert(group.to_owned(), after);
            (reply, shard.end()?)
        };
        shard.settled(&self.plane, offset).await?;
        reply
    }

    /// Removes a member.
    ///
    /// # Errors
    /// This node does not coordinate the group, or the member is unknown.
    pub(crate) async fn leave_group(&self, group: &str, member: &str) -> Result<(), ResponseError> {
        let shard = self.group_shard(group).await?;
        let mut state = shard.lock();
        let left = state.groups.get_mut(group).ok_or(ResponseError::UnknownMemberId)?;
        left.leave(member, Instant::now())?;
        // Otherwise the next coordinator would restore the member, and wait for it in the next rebalance.
        if let Some(record) = left.record_if_empty() {
            shard.append(&state, &[group_record(group, &record)], None)?;
        }
        Ok(())
    }

    /// Deletes a group without members, and its offsets.
    ///
    /// # Errors
    /// This node does not coordinate the group, there is none, or it has members.
    pub(crate) async fn delete_group(&self, group: &str) -> Result<(), ResponseError> {
        let shard = self.group_shard(group).await?;
        let offset = {
            let mut state = shard.lock();
            let is_used = match state.protocol(group).ok_or(ResponseError::GroupIdNotFound)? {
                Protocol::Classic(classic) => classic.is_some_and(|group| group.state() != "Empty"),
                Protocol::Consumer(group) => group.state() != "Empty",
            };
            if is_used {
                return Err(ResponseError::NonEmptyGroup);
            }
            let offset = shard.append(&state, &[group_tombstone(group)], None)?;
            state.delete(group);
            offset
        };
        shard.settled(&self.plane, offset).await
    }

    /// Commits offsets. With a transaction, of producer id and epoch, they count when it commits.
    ///
    /// # Errors
    /// This node does not coordinate the group, the member may not commit, the producer is fenced,
    /// or the log could not be written in time; then they may count nevertheless.
    pub(crate) async fn commit_offsets(
        &self,
        caller: &Caller,
        mut commits: Vec<(OffsetKey, Commit)>,
        transaction: Option<(i64, i16)>,
    ) -> Result<(), ResponseError> {
        let shard = self.group_shard(&caller.group).await?;
        // The one switch of Bug::CommitAhead.
        if self.switches.commit_the_end() {
            for ((_, topic, index), commit) in &mut commits {
                let end = self.replicas.get(topic, *index).map(|partition| partition.watermark());
                commit.offset = commit.offset.max(end.unwrap_or_default());
            }
        }
        let offset = {
            let mut state = shard.lock();
            // Clients that send transactional commits without a member are fenced by their epoch.
            let anonymous = transaction.is_some() && caller.generation < 0;
            // The one switch of Bug::ZombieCommit.
            if !anonymous && !self.switches.accept_any_committer() {
                let (member, generation) = (&caller.member_id, caller.generation);
                match state.consumer_groups.get(&caller.group).filter(|group| !group.is_empty()) {
                    Some(group) => group.check_committer(member, generation)?,
                    None => {
                        let group = state.groups.entry(caller.group.clone()).or_default();
                        group.fence(member, caller.instance.as_deref())?;
                        group.check_committer(member, generation, Instant::now())?;
                    }
                }
            }
            if commits.is_empty() {
                return Ok(());
            }
            let records: Vec<_> =
                commits.iter().map(|(key, commit)| commit_record(key, commit)).collect();
            // The one switch of Bug::CommitLost.
            let offset = if self.switches.commit_in_memory() && transaction.is_none() {
                -1
            } else {
                shard.append(&state, &records, transaction)?
            };
            match transaction {
                // The one switch of Bug::OffsetsOutsideTxn.
                Some((producer_id, _)) if !self.switches.commit_before_marker() => {
                    state.commit_later(producer_id, commits);
                }
                Some(_) => state.commit(commits, &Switches::default()),
                None => state.commit(commits, &self.switches),
            }
            offset
        };
        shard.settled(&self.plane, offset).await
    }

    /// Committed offsets of a group, of all its partitions if `keys` is `None`. With `stable`,
    /// partitions for which an open transaction has committed are refused with
    /// `UNSTABLE_OFFSET_COMMIT` (KIP-447).
    ///
    /// # Errors
    /// This node does not coordinate the group.
    pub(crate) async fn fetch_offsets(
        &self,
        group: &str,
        keys: Option<Vec<OffsetKey>>,
        stable: bool,
    ) -> Result<Vec<FetchedOffset>, ResponseError> {
        let shard = self.group_shard(group).await?;
        let (found, offset) = {
            let (image, state) = (self.plane.image(), shard.lock());
            let keys = keys.unwrap_or_else(|| state.keys_of(group));
            let look = |key: OffsetKey| {
                if stable && state.is_unstable(&key) {
                    (key, Err(ResponseError::UnstableOffsetCommit))
                } else {
                    // A node that has just restarted may not know the topic yet.
                    let now = image.topic_id(&key.1);
                    let commit = state
                        .committed(&key, &self.switches)
                        .filter(|one| one.topic_id.zip(now).is_none_or(|(then, now)| then == now));
                    (key, Ok(commit))
                }
            };
            let found: Vec<FetchedOffset> = keys.into_iter().map(look).collect();
            (found, shard.end()?)
        };
        shard.settled(&self.plane, offset).await?;
        Ok(found)
    }

    /// Writes a transaction's marker into a partition of `__consumer_offsets`.
    ///
    /// # Errors
    /// This node does not lead the partition, or the coordinator or producer is fenced.
    pub(crate) async fn end_offsets_transaction(
        &self,
        index: i32,
        producer: (i64, i16),
        marker: Marker,
    ) -> Result<(), ResponseError> {
        let shard = self.groups.get(&self.plane, &self.replicas, index).await?;
        let offset = {
            let mut state = shard.lock();
            let ended =
                shard.partition.end_transaction(producer, marker, now_ms(), Some(shard.epoch));
            let (appended, fresh) =
                ended.map_err(|error| super::shard::coordinator_error(&error))?;
            if fresh {
                state.end_transaction(producer.0, marker.commit);
            }
            appended.last_offset
        };
        shard.settled(&self.plane, offset).await
    }
}

/// Waits for a group's answer while this node coordinates it.
async fn wait<T>(
    shard: &Shard<GroupShard>,
    receiver: oneshot::Receiver<Result<T, ResponseError>>,
    longest: Duration,
) -> Result<T, ResponseError> {
    let mut progress = shard.partition.progress();
    let deposed = progress.wait_for(|now| now.leading != Some(shard.epoch));
    tokio::select! {
        answer = receiver => answer.unwrap_or(Err(ResponseError::RebalanceInProgress)),
        _ = deposed => Err(ResponseError::NotCoordinator),
        () = tokio::time::sleep(longest) => Err(ResponseError::RebalanceInProgress),
    }
}
