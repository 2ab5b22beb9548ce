//! A group without members on every coordinator. Each commits offsets and reads them back.
//!
//! A coordinator that was deposed, or that has not caught up, may return older offsets. So it first has to store the offset of partition
//! 0. Then it is asked for all of them, and only then are the others committed anew: no commit can hide a loss.

use super::coordinators::{Attempt, Status};
use super::{COMMITTER, REQUEST, any_broker};
use crate::recorder::Draft;
use crate::session::{SessionError, Shared};
use futures::future::try_join_all;
use perjury_cluster::probe::{Connection, GroupCommit, ProbeError};
use perjury_history::recovery::{Stall, Task};
use perjury_history::{Kind, OpError, Operation, Payload, Process};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// How often a group commits.
const EVERY: Duration = Duration::from_secs(2);
/// With many groups they do so less often, and pause this long for each of them.
const FOR_EACH: Duration = Duration::from_millis(500);

/// All groups of a watch.
pub struct Groups<'a> {
    shared: &'a Shared,
    status: &'a Status,
    /// How many processes they have used.
    processes: AtomicU32,
    all: Vec<Group>,
}

struct Group {
    name: String,
    /// Whether the history has a commit for each of its offsets.
    is_known: bool,
    /// The process that commits, and its connection to the coordinator.
    client: Option<(u32, Connection)>,
}

impl<'a> Groups<'a> {
    /// It begins with the groups whose offsets the history has from an earlier run.
    pub fn new(
        shared: &'a Shared,
        status: &'a Status,
        earlier: impl Iterator<Item = String>,
    ) -> Self {
        let all = earlier.map(|name| Group { name, is_known: true, client: None }).collect();
        Groups { shared, status, processes: AtomicU32::new(0), all }
    }

    /// Commits until `stop` is cancelled, in groups whose names have this prefix.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn commit(
        &mut self,
        prefix: &str,
        stop: &CancellationToken,
    ) -> Result<(), SessionError> {
        if self.shared.plan.topic.partitions < 2 {
            self.status.rule_out("that takes a topic with two partitions");
            return Ok(());
        }
        let mut all = std::mem::take(&mut self.all);
        for name in
            self.status.find(self.shared, Task::Group, &format!("{prefix}-group"), stop).await
        {
            if all.iter().all(|known| known.name != name) {
                all.push(Group { name, is_known: false, client: None });
            }
        }
        all.iter().for_each(|group| self.status.expect(&group.name));
        let (this, pause) = (&*self, EVERY.max(FOR_EACH * u32::try_from(all.len()).unwrap_or(1)));
        try_join_all(all.iter_mut().map(|group| async move {
            while !stop.is_cancelled() {
                let attempt = this.attempt(group).await?;
                this.status.note(&group.name, attempt);
                stop.run_until_cancelled(sleep(pause)).await;
            }
            Ok::<_, SessionError>(())
        }))
        .await?;
        self.all = all;
        Ok(())
    }

    /// Reads all offsets back once more. Returns the groups that cannot commit until `limit`.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn finish(
        mut self,
        limit: Instant,
        stop: &CancellationToken,
    ) -> Result<Vec<Stall>, SessionError> {
        let (all, this) = (std::mem::take(&mut self.all), &self);
        let each = all.into_iter().map(|mut group| async move {
            let name = group.name.clone();
            let attempt = async || this.attempt(&mut group).await;
            this.status
                .last_attempts(this.shared, (Task::Group, &name), (limit, stop), attempt)
                .await
        });
        Ok(try_join_all(each).await?.into_iter().flatten().collect())
    }

    async fn attempt(&self, group: &mut Group) -> Result<Attempt, SessionError> {
        let (process, connection) = match group.client.take() {
            Some(client) => client,
            None => match self.connect(&group.name).await {
                Ok(client) => client,
                Err(error) => return Ok(Err(failure(&error).code)),
            },
        };
        let mut client = Committer { shared: self.shared, group: &group.name, process, connection };
        if group.is_known {
            if let Err(code) = client.commit(0..1).await? {
                return Ok(Err(code));
            } else if let Err(code) = client.fetch().await? {
                return Ok(Err(code));
            }
        }
        let attempt =
            client.commit(i32::from(group.is_known)..self.shared.plan.topic.partitions).await?;
        group.client = attempt.is_ok().then_some((process, client.connection));
        group.is_known |= attempt.is_ok();
        Ok(attempt)
    }

    async fn connect(&self, group: &str) -> Result<(u32, Connection), ProbeError> {
        let mut any = any_broker(self.shared).await?;
        let (_, address) = any.group_coordinator(group, soon()).await?;
        let connection = self.shared.security.connect(&address, soon()).await?;
        let earlier = self.processes.fetch_add(1, Ordering::Relaxed);
        Ok((COMMITTER + earlier * (self.shared.plan.concurrency + 1), connection))
    }
}

/// One process. It ends with its first error.
struct Committer<'a> {
    shared: &'a Shared,
    group: &'a str,
    process: u32,
    connection: Connection,
}

impl Committer<'_> {
    fn invoke(&self, operation: Operation, value: Payload) -> Result<Draft, SessionError> {
        let asked =
            Draft::new(Process::Client(self.process), Kind::Invoke, operation.function(), value)
                .with("group", self.group);
        self.shared.recorder.record(asked.clone())?;
        Ok(asked)
    }

    /// Records the answer, or an error with this outcome.
    fn complete(
        &self,
        asked: &Draft,
        answer: Result<Value, OpError>,
        otherwise: Kind,
    ) -> Result<Attempt, SessionError> {
        let attempt = answer.as_ref().map(drop).map_err(|error| error.code.clone());
        self.shared.recorder.record(match answer {
            Ok(value) => asked.ended(Kind::Ok).with_value(Payload::Json(value)),
            Err(error) => asked.ended(otherwise).with_error(error),
        })?;
        Ok(attempt)
    }

    /// Commits the last acknowledged offsets of these partitions. Even a refusal may follow a write to the coordinator's log.
    async fn commit(&mut self, partitions: Range<i32>) -> Result<Attempt, SessionError> {
        let (topic, progress) = (&self.shared.plan.topic, &self.shared.progress);
        let offsets = &BTreeMap::from_iter(
            partitions.map(|one| (one, progress.last_acknowledged(one).unwrap_or(0))),
        );
        let value = Value::from_iter(
            offsets.iter().map(|(partition, offset)| (topic.key(*partition), *offset)),
        );
        let asked =
            self.invoke(Operation::AlterConsumerGroupOffsets, Payload::Json(value.clone()))?;
        let commit = GroupCommit {
            group: self.group,
            member: "",
            generation: -1,
            topic: &topic.topic,
            offsets,
        };
        let answer = self.connection.commit_offsets(commit, soon()).await;
        self.complete(&asked, answer.map(|()| value).map_err(|error| failure(&error)), Kind::Info)
    }

    async fn fetch(&mut self) -> Result<Attempt, SessionError> {
        let (topic, asked) =
            (&self.shared.plan.topic, self.invoke(Operation::Committed, Payload::None)?);
        let answer = self
            .connection
            .stable_offsets(self.group, &topic.topic, topic.partitions, soon())
            .await;
        let offsets = answer.map(|all| {
            all.committed.iter().map(|(one, at)| (topic.key(*one), json!(at))).collect()
        });
        self.complete(&asked, offsets.map_err(|error| failure(&error)), Kind::Fail)
    }
}

fn soon() -> Instant {
    Instant::now() + REQUEST
}

fn failure(error: &ProbeError) -> OpError {
    OpError { code: error.refusal().unwrap_or("no-answer".into()), message: error.to_string() }
}
