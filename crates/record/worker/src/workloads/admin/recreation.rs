//! With `--destructive-admin`, a small topic may take the name of one that was deleted a moment before.
//!
//! The first topic gets records and a committed offset as part of its creation, and no client uses it. Whatever of it shows in the second
//! one is thus a record that nobody sent there, or an offset that nobody committed.

use super::destructive::{LOOK_UP, soon, unanswered, unknown};
use super::{Administrator, PARTITIONS};
use crate::payload;
use crate::plan::TopicSettings;
use crate::session::{Session, SessionError, Shared};
use crate::workloads::stable_offsets;
use perjury_cluster::probe::{
    Connection, GroupCommit, NewRecord, NewTopic, ProbeError, until_accepted,
};
use perjury_history::{Kind, OpError, Operation, Payload};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// How long all brokers may take to know the second topic. One of them may have to restart first.
const SPREADING: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(100);
/// The partition and the offset that are committed in the first topic, and in the second.
const OLD_COMMIT: (i32, i64) = (0, 1);
const NEW_COMMIT: (i32, i64) = (1, 0);

/// The two topics of one name, and the broker through which they are administered.
struct Namesakes<'a> {
    small: &'a Shared,
    address: String,
    broker: Connection,
}

impl Administrator {
    /// Creates the topic of `small`, deletes it and creates it again. Returns whether the second one is ready for use.
    pub(super) async fn create_twice(&mut self, small: &Shared) -> Result<bool, SessionError> {
        let (topic, address) = (&small.plan.topic, self.any_address());
        let Ok(broker) = small.security.connect(&address, Instant::now() + LOOK_UP).await else {
            return Ok(false);
        };
        let mut both = Namesakes { small, address, broker };
        let values = Vec::from_iter((0..PARTITIONS.0).map(|_| self.stream.next_value()));
        let created = json!({"topic": topic.topic, "partitions": PARTITIONS.0});
        let mut filled = created.clone();
        filled["values"] = json!(values);
        filled["committed"] = json!({topic.key(OLD_COMMIT.0): OLD_COMMIT.1});
        let mut old_id = None;
        let request = async {
            old_id = both.create_first(&values).await.map_err(unanswered)?;
            Ok(filled.clone())
        };
        if !self.of_topic(Operation::CreateTopic, &filled, request).await? {
            return Ok(false);
        }
        let deleted = json!({"topic": topic.topic});
        let request = async {
            both.broker.delete_topic(&topic.topic, soon()).await.map_err(unanswered)?;
            Ok(deleted.clone())
        };
        let is_deleted = self.of_topic(Operation::DeleteTopic, &deleted, request).await?;
        // Without topic ids, nothing shows which of the two a broker means.
        let Some(old_id) = old_id.filter(|_| is_deleted) else { return Ok(false) };
        let request = async {
            let mut answer = created.clone();
            answer["id_on_all_brokers"] = both.create_second(&old_id).await?.into();
            Ok(answer)
        };
        self.of_topic(Operation::CreateTopic, &created, request).await
    }

    async fn of_topic(
        &mut self,
        operation: Operation,
        asked: &Value,
        answer: impl Future<Output = Result<Value, (Kind, OpError)>>,
    ) -> Result<bool, SessionError> {
        let asked =
            self.session.draft(Kind::Invoke, operation.function(), Payload::Json(asked.clone()));
        self.record(asked, answer).await
    }

    /// Fetches the offsets of the group that had one in the first topic. A commit in another partition shows that the coordinator is current.
    pub(super) async fn fetch_old_offset(
        &mut self,
        user: &mut Session,
    ) -> Result<(), SessionError> {
        let (small, address) = (user.shared.clone(), self.any_address());
        let (topic, group) = (&small.plan.topic, group(&small.plan.topic));
        let found = stable_offsets::coordinator(&small, &address, &group, Instant::now() + LOOK_UP);
        let Ok(mut coordinator) = found.await else { return Ok(()) };
        let offsets = BTreeMap::from([NEW_COMMIT]);
        let is_stored = self.alter_offset(&mut coordinator, &group, topic, &offsets).await?;
        user.go_on_as(&self.session);
        if is_stored {
            let request = coordinator.stable_offsets(&group, &topic.topic, PARTITIONS.0, soon());
            // The history has the answer, or why there was none.
            drop(stable_offsets::fetch(user, &group, request).await?);
        }
        Ok(())
    }
}

fn group(topic: &TopicSettings) -> String {
    format!("{}-group", topic.topic)
}

impl Namesakes<'_> {
    async fn create(&mut self) -> Result<(), ProbeError> {
        let topic = &self.small.plan.topic;
        let new =
            NewTopic { partitions: PARTITIONS.0, configs: BTreeMap::new(), ..topic.request() };
        self.broker.create_topic(&new, soon()).await
    }

    /// Creates the first topic with one of these values in each partition, and with a committed offset. Returns its id.
    ///
    /// A request without an answer is not repeated: it could still arrive, and would then rightly reach the second topic.
    async fn create_first(&mut self, values: &[i64]) -> Result<Option<String>, ProbeError> {
        self.create().await?;
        let (small, address, deadline) = (self.small, self.address.as_str(), soon());
        let (topic, group) = (&small.plan.topic, group(&small.plan.topic));
        for (partition, &value) in (0..).zip(values) {
            let (key, mut text) = (payload::record_key(value), String::new());
            payload::Payload { value, process: 0, sequence: 0, key: &topic.key(partition) }
                .encode(0, &mut text);
            let (key, value) = (key.as_bytes(), text.as_bytes());
            let record = NewRecord { topic: &topic.topic, partition, key, value };
            until_accepted(deadline, || small.security.produce(address, record, deadline)).await?;
        }
        let offsets = &BTreeMap::from([OLD_COMMIT]);
        let commit =
            GroupCommit { group: &group, member: "", generation: -1, topic: &topic.topic, offsets };
        let request = || async {
            let found = stable_offsets::coordinator(small, address, &group, deadline);
            found.await?.commit_offsets(commit, deadline).await
        };
        until_accepted(deadline, request).await?;
        Ok(self.known_at(address).await?.0)
    }

    /// Creates the second topic, and returns its id once every broker reports that. Until then one of them may still serve the first.
    async fn create_second(&mut self, old_id: &str) -> Result<String, (Kind, OpError)> {
        self.create().await.map_err(unanswered)?;
        let mut open = Vec::from_iter(self.small.bootstrap.split(',').map(str::to_owned));
        let (mut listed, deadline) =
            (BTreeSet::from_iter(open.clone()), Instant::now() + SPREADING);
        while let Some(address) = open.pop() {
            if let Ok((Some(id), brokers)) = self.known_at(&address).await
                && id != old_id
            {
                open.extend(brokers.into_iter().filter(|one| listed.insert(one.clone())));
                if open.is_empty() {
                    return Ok(id);
                }
            } else if Instant::now() < deadline {
                open.push(address);
                tokio::time::sleep(POLL).await;
            } else {
                break;
            }
        }
        Err(unknown("no-answer", "not every broker reports the new topic".to_owned()))
    }

    /// The id that a broker has for the topic, and the addresses of the brokers that it knows.
    async fn known_at(&self, address: &str) -> Result<(Option<String>, Vec<String>), ProbeError> {
        let (name, deadline) = (&self.small.plan.topic.topic, Instant::now() + LOOK_UP);
        let mut broker = self.small.security.connect(address, deadline).await?;
        let mut metadata = broker.metadata(Some(std::slice::from_ref(name)), deadline).await?;
        let brokers = metadata.brokers.iter().map(|one| format!("{}:{}", one.host, one.port));
        Ok((metadata.topic_ids.remove(name), brokers.collect()))
    }
}
