//! What the admin adds with `--destructive-admin`: it resets the offsets of a group and deletes it, and shortens the topic's retention.

use super::{Administrator, REQUEST_LIMIT};
use crate::plan::TopicSettings;
use crate::session::SessionError;
use crate::workloads::stable_offsets;
use perjury_cluster::probe::{Connection, GroupCommit, ProbeError, SettingsOf};
use perjury_history::{Kind, OpError, Operation, Payload};
use rand::RngExt;
use rand::seq::IteratorRandom;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// One change of the group in this many deletes it.
const DELETE_ONE_IN: u32 = 6;
/// One reset in this many also names a partition that does not exist, so that only a part of it is refused.
const PARTLY_REFUSED_ONE_IN: u32 = 4;
/// How long a broker may take to name the coordinator. One that is paused must not hold up the deletions of records.
pub(super) const LOOK_UP: Duration = Duration::from_secs(1);
/// What the topic gets, unless its plan has these. It keeps them: a broker that lags behind would rightly apply them after they were lifted.
const SHORT_RETENTION: [(&str, &str); 2] = [("segment.ms", "1000"), ("retention.ms", "10000")];
/// In each of its turns the admin changes the next of them with a chance of one in this many.
const SHORTEN_ONE_IN: u32 = 15;

#[derive(Debug, Default)]
pub(super) struct State {
    /// The number in the name of the present group.
    group: u32,
    has_offsets: bool,
    /// How many of [`SHORT_RETENTION`] are done.
    shortened: usize,
}

impl Administrator {
    pub(super) fn any_address(&mut self) -> String {
        self.shared.bootstrap.split(',').choose(&mut self.rng).unwrap_or_default().to_owned()
    }

    /// Resets one offset of the group or deletes the group, and then fetches all its offsets.
    ///
    /// Only a coordinator that has just stored a change is asked. One that was deposed, or that has not caught up, may return older offsets.
    pub(super) async fn change_group(&mut self) -> Result<(), SessionError> {
        let (shared, address) = (self.shared.clone(), self.any_address());
        let topic = &shared.plan.topic;
        let group = format!("{}-group-{}", topic.topic, self.destructive.group);
        let found =
            stable_offsets::coordinator(&shared, &address, &group, Instant::now() + LOOK_UP);
        let Ok(mut coordinator) = found.await else { return Ok(()) };
        let is_stored = if self.destructive.has_offsets && self.rng.random_ratio(1, DELETE_ONE_IN) {
            self.delete_group(&mut coordinator, &group).await?
        } else {
            self.reset_offset(&mut coordinator, &group).await?
        };
        if is_stored {
            let request =
                coordinator.stable_offsets(&group, &topic.topic, topic.partitions, soon());
            // The history has the answer, or why there was none.
            drop(stable_offsets::fetch(&self.session, &group, request).await?);
        }
        Ok(())
    }

    /// Half of the groups are made again under their names. After a deletion of unknown outcome, no offset of that name could be judged.
    async fn delete_group(
        &mut self,
        coordinator: &mut Connection,
        group: &str,
    ) -> Result<bool, SessionError> {
        let names = json!([group]);
        let asked = self.session.draft(
            Kind::Invoke,
            Operation::DeleteGroups.function(),
            Payload::Json(names.clone()),
        );
        let request = async {
            coordinator.delete_group(group, soon()).await.map(|()| names).map_err(unanswered)
        };
        let is_deleted = self.record(asked.with("group", group), request).await?;
        self.destructive.has_offsets = false;
        self.destructive.group += u32::from(!is_deleted || self.rng.random());
        Ok(is_deleted)
    }

    /// Moves the group to some offset of one partition, backwards as often as forwards.
    async fn reset_offset(
        &mut self,
        coordinator: &mut Connection,
        group: &str,
    ) -> Result<bool, SessionError> {
        let topic = self.shared.plan.topic.clone();
        let partition = self.rng.random_range(0..topic.partitions);
        let offset = self
            .rng
            .random_range(0..=self.shared.progress.last_acknowledged(partition).unwrap_or(0));
        let missing =
            self.rng.random_ratio(1, PARTLY_REFUSED_ONE_IN).then_some((topic.partitions, 0));
        let offsets = BTreeMap::from_iter([(partition, offset)].into_iter().chain(missing));
        let is_stored = self.alter_offset(coordinator, group, &topic, &offsets).await?;
        self.destructive.has_offsets |= is_stored;
        Ok(is_stored)
    }

    /// Commits these offsets, and returns whether the first is stored. Any other is of a partition that does not exist.
    pub(super) async fn alter_offset(
        &mut self,
        coordinator: &mut Connection,
        group: &str,
        topic: &TopicSettings,
        offsets: &BTreeMap<i32, i64>,
    ) -> Result<bool, SessionError> {
        let Some((&partition, offset)) = offsets.first_key_value() else { return Ok(false) };
        let value = json!({topic.key(partition): offset});
        let f = Operation::AlterConsumerGroupOffsets.function();
        let asked = self.session.draft(Kind::Invoke, f, Payload::Json(value.clone()));
        let request = async {
            let commit =
                GroupCommit { group, member: "", generation: -1, topic: &topic.topic, offsets };
            let codes = coordinator.commit_each(commit, soon()).await.map_err(unanswered)?;
            match codes.get(&partition) {
                Some(0) => Ok(value),
                _ => {
                    Err(unknown("refused", format!("Kafka's error codes by partition: {codes:?}")))
                }
            }
        };
        self.record(asked.with("group", group), request).await
    }

    /// Sometimes changes the next setting of [`SHORT_RETENTION`].
    pub(super) async fn shorten_retention(&mut self) -> Result<(), SessionError> {
        let (shared, address) = (self.shared.clone(), self.any_address());
        let topic = &shared.plan.topic;
        let mut open =
            SHORT_RETENTION.into_iter().filter(|(name, _)| !topic.configs.contains_key(*name));
        let next = open.nth(self.destructive.shortened);
        let Some((name, value)) = next.filter(|_| self.rng.random_ratio(1, SHORTEN_ONE_IN)) else {
            return Ok(());
        };
        let Ok(mut broker) = shared.security.connect(&address, Instant::now() + LOOK_UP).await
        else {
            return Ok(());
        };
        let change = json!({"topic": topic.topic, "configs": {name: value}});
        let asked = self.session.draft(
            Kind::Invoke,
            Operation::AlterConfigs.function(),
            Payload::Json(change.clone()),
        );
        let request = async {
            let done = broker.set(SettingsOf::Topic(&topic.topic), name, value, soon()).await;
            done.map(|()| change).map_err(unanswered)
        };
        self.destructive.shortened += usize::from(self.record(asked, request).await?);
        Ok(())
    }
}

pub(super) fn soon() -> Instant {
    Instant::now() + REQUEST_LIMIT
}

/// Even a refusal may follow a write to the coordinator's log. Only a request that was never sent has certainly failed.
pub(super) fn unanswered(error: ProbeError) -> (Kind, OpError) {
    match error {
        ProbeError::Version { .. } => {
            (Kind::Fail, OpError { code: "UNSUPPORTED_VERSION".into(), message: error.to_string() })
        }
        ProbeError::Refused { .. } => unknown("refused", error.to_string()),
        _ => unknown("no-answer", error.to_string()),
    }
}

pub(super) fn unknown(code: &str, message: String) -> (Kind, OpError) {
    (Kind::Info, OpError { code: code.into(), message })
}
