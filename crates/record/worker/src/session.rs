//! One thread of a run: a sequence of processes, each invoking and completing operations in the history.

use crate::client::{Client, Polled, Setup, StartAt, Transactional};
use crate::control::{Controls, StuckSends};
use crate::driver::{ClientDriver, DriverError};
use crate::pacing::PhaseClock;
use crate::plan::{ClientSettings, Shape, TopicSettings, WorkerPlan};
use crate::progress::Progress;
use crate::recorder::{Draft, Recorder, RecorderError};
use crate::recovery::Survivors;
use crate::seam::AskError;
use crate::sends::InFlight;
use crate::witness::Witness;
use perjury_cluster::probe::Security;
use perjury_cluster::proxy::ClientId;
use perjury_history::{F, Kind, Mop, Payload, Process, Record, Scalar};
use rdkafka::error::KafkaError;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Why a thread had to stop.
#[derive(Debug, thiserror::Error)]
pub enum SessionError {
    /// An event could not be recorded: the run cannot continue, since it could no longer be judged.
    #[error(transparent)]
    Recorder(#[from] RecorderError),
    /// librdkafka refuses the client's properties.
    #[error("librdkafka refuses the client settings: {0}")]
    Client(#[from] KafkaError),
    /// The driver of another client library cannot be used.
    #[error(transparent)]
    Driver(#[from] DriverError),
    /// The cluster does not let a share group be set up.
    #[error("the share group cannot be set up: {0}")]
    ShareGroup(String),
    /// The transactional ids did not get the epoch of the plan.
    #[error("the producer epochs cannot be raised: {0}")]
    ProducerEpoch(String),
    /// A consumer call failed.
    #[error("a consumer cannot be used: {0}")]
    Consumer(#[from] AskError),
}

/// What all threads share.
#[derive(Debug)]
pub struct Shared {
    /// The plan.
    pub plan: WorkerPlan,
    /// `host:port,…` of the brokers.
    pub bootstrap: String,
    /// How raw requests are secured: as those of the clients.
    pub security: Security,
    /// Where the clients run, unless they are librdkafka's.
    pub driver: Option<Arc<ClientDriver>>,
    /// What holds their word against their traffic, if that passes a proxy.
    pub witness: Option<Arc<Witness>>,
    /// The history.
    pub recorder: Arc<Recorder>,
    /// Progress counters.
    pub progress: Arc<Progress>,
    /// When the main phase began, and when it is over.
    pub time: PhaseClock,
    /// The clients that outlast it.
    pub survivors: Survivors,
    /// The clients that work beside stuck clients.
    pub controls: Controls,
    /// The id of its clients, if faults of requests are to spare those of other workloads.
    pub client_id: Option<ClientId>,
}

impl Shared {
    /// What the threads of a run share before its main phase.
    #[must_use]
    pub fn new(
        plan: WorkerPlan,
        bootstrap: String,
        recorder: Arc<Recorder>,
        progress: Arc<Progress>,
    ) -> Self {
        let time = PhaseClock::new(Duration::from_millis(plan.time_limit_ms));
        Shared {
            plan,
            bootstrap,
            security: Security::default(),
            driver: None,
            witness: None,
            recorder,
            progress,
            time,
            survivors: Survivors::default(),
            controls: Controls::default(),
            client_id: None,
        }
    }

    /// The same cluster and recorder for another plan.
    #[must_use]
    pub fn with_plan(&self, plan: WorkerPlan, progress: Arc<Progress>) -> Self {
        let other = Shared::new(plan, self.bootstrap.clone(), self.recorder.clone(), progress);
        Shared {
            security: self.security.clone(),
            driver: self.driver.clone(),
            witness: self.witness.clone(),
            ..other
        }
    }

    /// The same for Perjury's own clients, which are librdkafka's whatever library is tested.
    pub(crate) fn untested(&self) -> Arc<Self> {
        Arc::new(Shared {
            driver: None,
            witness: self.witness.as_ref().map(|one| Arc::new(one.only_capturing())),
            ..self.with_plan(self.plan.clone(), self.progress.clone())
        })
    }

    /// That of clients of the plan's topic without transactions.
    pub(crate) fn setup(&self) -> Setup<'_> {
        Setup {
            bootstrap: &self.bootstrap,
            topic: &self.plan.topic,
            settings: &self.plan.client,
            transactional: None,
        }
    }
}

/// The configuration of a thread's clients.
#[derive(Debug, Clone)]
pub struct Role {
    /// The topic that is read, and sent to.
    pub topic: TopicSettings,
    /// The settings of the clients.
    pub settings: ClientSettings,
    /// What makes them transactional.
    pub transactional: Option<Transactional>,
    /// Whether a new process continues reading the partitions of the previous one.
    pub resumes: bool,
}

impl Role {
    /// Clients of the plan's topic without transactions.
    pub fn of(plan: &WorkerPlan) -> Self {
        Role {
            topic: plan.topic.clone(),
            settings: plan.client.clone(),
            transactional: None,
            resumes: true,
        }
    }

    /// The client of this process.
    fn client(&self, shared: &Shared, process: u32) -> Result<Client, SessionError> {
        let transactional = self.transactional.as_ref();
        let setup =
            Setup { topic: &self.topic, settings: &self.settings, transactional, ..shared.setup() };
        let mut client = Client::with(setup, shared.pair(setup, process)?);
        client.ahead_ms = shared.plan.workload.timestamps_ahead_ms();
        client.awaits_bursts = shared.plan.shape == Shape::Mixed;
        Ok(client)
    }
}

/// A thread and its current process.
pub struct Session {
    pub(crate) shared: Arc<Shared>,
    pub(crate) role: Role,
    pub(crate) process: u32,
    /// The newest process of this thread.
    newest: u32,
    /// Whether several records are in progress at a time.
    pub(crate) pipelines: bool,
    pub(crate) client: Client,
    pub(crate) in_flight: InFlight,
    pub(crate) stuck_sends: StuckSends,
    pub(crate) assigned: Vec<i32>,
    /// The code of the error with which a send or a transaction last ended.
    pub(crate) last_error: Option<String>,
    marks_final: bool,
    /// Whether the present process has taken its transactional id over.
    pub(crate) initialised: bool,
}

impl Session {
    /// Thread `thread` with its first process.
    ///
    /// # Errors
    /// When librdkafka refuses the settings.
    pub fn new(shared: Arc<Shared>, thread: u32) -> Result<Self, SessionError> {
        let role = Role::of(&shared.plan);
        Session::with(shared, thread, role)
    }

    /// Thread `thread` with its first process and clients of this role.
    ///
    /// # Errors
    /// When librdkafka refuses the settings.
    pub fn with(shared: Arc<Shared>, thread: u32, mut role: Role) -> Result<Self, SessionError> {
        let pipelines = shared.plan.burst_of(thread) > 1;
        if pipelines {
            let properties = &mut role.settings.properties;
            let batch = || shared.plan.batch_of(thread).into();
            properties.expose_mut().entry("batch.num.messages".into()).or_insert_with(batch);
        }
        let client = role.client(&shared, thread)?;
        Ok(Session {
            shared,
            role,
            process: thread,
            newest: thread,
            pipelines,
            client,
            in_flight: InFlight::default(),
            stuck_sends: StuckSends::default(),
            assigned: Vec::new(),
            last_error: None,
            marks_final: false,
            initialised: false,
        })
    }

    /// Continues as the process that another session of the same thread has reached. No process that it retired is reused.
    pub(crate) fn go_on_as(&mut self, other: &Session) {
        (self.process, self.newest) = (other.process, other.newest);
    }

    /// From now on operations are marked as part of the final phase.
    pub fn mark_final(&mut self) {
        self.marks_final = true;
    }

    /// The client of the present process.
    pub fn client(&self) -> &Client {
        &self.client
    }

    pub(crate) fn draft(&self, kind: Kind, f: F, value: Payload) -> Draft {
        let draft = Draft::new(Process::Client(self.process), kind, f, value);
        if self.marks_final { draft.with("final", true) } else { draft }
    }

    fn keys(&self, partitions: &[i32]) -> Payload {
        Payload::Keys(partitions.iter().map(|p| Scalar::from(self.role.topic.key(*p))).collect())
    }

    /// Assigns partitions, as an operation.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn assign(&mut self, partitions: &[i32], start: StartAt) -> Result<(), SessionError> {
        let from_start = start == StartAt::Beginning;
        let offset = |p: &i32| if from_start { None } else { self.recent(*p) };
        let offsets = partitions.iter().map(|p| (*p, offset(p))).collect();
        self.assign_at(&offsets, from_start).await
    }

    /// Assigns partitions, each at an offset or at the start of its log. `from_start` marks the operation as one that moves the
    /// consumer there on purpose.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn assign_at(
        &mut self,
        offsets: &BTreeMap<i32, Option<i64>>,
        from_start: bool,
    ) -> Result<(), SessionError> {
        let partitions: Vec<i32> = offsets.keys().copied().collect();
        let mut asked = self.draft(Kind::Invoke, F::Assign, self.keys(&partitions));
        if from_start {
            asked = asked.with("seek_to_beginning", true);
        }
        self.shared.recorder.record(asked.clone())?;
        let done = match self.client.assign(&partitions, |partition| offsets[&partition]).await {
            Ok(()) => {
                self.assigned = partitions;
                asked.ended(Kind::Ok)
            }
            Err(error) => asked.ended(Kind::Fail).with_error(error),
        };
        self.shared.recorder.record(done)?;
        Ok(())
    }

    /// Assigns partitions from their first record, for logs that lose nothing at their start: their first offset is known, so no query
    /// is needed (see [`Client::assign`]).
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn assign_whole(&mut self, partitions: &[i32]) -> Result<(), SessionError> {
        let first = Some(self.first_offset());
        self.assign_at(&partitions.iter().map(|p| (*p, first)).collect(), true).await
    }

    /// Polls, as an operation. A consumer whose position is lost fails the poll and retires the process by a crash.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub async fn poll(&mut self, wait: Duration, most: usize) -> Result<Polled, SessionError> {
        let (polled, _) = self.poll_keeping(wait, most, false).await?;
        Ok(polled)
    }

    /// Polls, and also returns the records by partition, for callers that process them.
    ///
    /// # Errors
    /// As [`Session::poll`].
    pub async fn poll_and_keep(
        &mut self,
        wait: Duration,
        most: usize,
    ) -> Result<(Polled, BTreeMap<i32, Vec<Record>>), SessionError> {
        self.poll_keeping(wait, most, true).await
    }

    async fn poll_keeping(
        &mut self,
        wait: Duration,
        most: usize,
        keep: bool,
    ) -> Result<(Polled, BTreeMap<i32, Vec<Record>>), SessionError> {
        self.shared.recorder.record(self.draft(
            Kind::Invoke,
            F::Poll,
            Payload::Mops(vec![Mop::Poll(None)]),
        ))?;
        let mut polled = self.client.poll(wait, most).await;
        let records = std::mem::take(&mut polled.records);
        let kept = if keep { records.clone() } else { BTreeMap::new() };
        let groups = self.keyed(records);
        // Records that came before the error were delivered: such a poll is ok, and carries the error too.
        let kind = if polled.lost.is_some() && groups.is_empty() { Kind::Fail } else { Kind::Ok };
        let mut draft = self.draft(kind, F::Poll, Payload::Mops(vec![Mop::Poll(Some(groups))]));
        draft.error = polled.lost.clone();
        if !polled.notes.is_empty() {
            draft = draft.with("notes", polled.notes.clone());
        }
        // A poll outside a transaction otherwise counts as an observer's, which reads committed.
        if self.role.transactional.is_some()
            && self.role.settings.isolation_level
                == perjury_history::IsolationLevel::ReadUncommitted
        {
            draft = draft.with("isolation_level", "read_uncommitted");
        }
        self.shared.recorder.record(draft)?;
        if polled.lost.is_some() {
            self.crash().await?;
        }
        Ok((polled, kept))
    }

    /// Polled records by key, counted.
    pub(crate) fn keyed(&self, records: BTreeMap<i32, Vec<Record>>) -> Vec<(Scalar, Vec<Record>)> {
        let count = records.values().map(|r| r.len() as u64).sum();
        self.shared.progress.polled.fetch_add(count, Ordering::Relaxed);
        let key = |p| Scalar::from(self.role.topic.key(p));
        records.into_iter().map(|(p, records)| (key(p), records)).collect()
    }

    /// The offset at which a newly assigned partition is read: near its end.
    pub(crate) fn recent(&self, partition: i32) -> Option<i64> {
        // The counters know the plan's topic only.
        let last = (self.role.topic.topic == self.shared.plan.topic.topic)
            .then(|| self.shared.progress.last_acknowledged(partition));
        let first = self.first_offset();
        Some(last.flatten().map_or(first, |o| (o - TAIL).max(first)))
    }

    fn first_offset(&self) -> i64 {
        self.shared.plan.options.first_offset.unwrap_or(0)
    }

    /// The client is torn down, as an operation that ends in info; the thread continues as a new process.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub async fn crash(&mut self) -> Result<(), SessionError> {
        let crash = self.draft(Kind::Invoke, F::Crash, Payload::None);
        self.shared.recorder.record(crash.clone())?;
        self.shared.recorder.record(crash.ended(Kind::Info))?;
        self.retire().await
    }

    /// The thread continues as a new process with a new client.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub(crate) async fn retire(&mut self) -> Result<(), SessionError> {
        self.in_flight.settle(0).await?;
        self.process = self.next_process();
        let fresh = self.role.client(&self.shared, self.process)?;
        std::mem::replace(&mut self.client, fresh).close().await;
        self.initialised = false;
        let before = std::mem::take(&mut self.assigned);
        if self.role.resumes && !before.is_empty() && !self.marks_final {
            self.assign(&before, StartAt::Recent).await?;
        }
        Ok(())
    }

    /// A process of this thread that did nothing yet.
    pub(crate) fn next_process(&mut self) -> u32 {
        self.newest += self.shared.plan.concurrency + 1;
        self.newest
    }

    /// The thread continues as a new process in another role, after a crash of the present one.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub async fn become_role(&mut self, role: Role) -> Result<(), SessionError> {
        self.assigned.clear();
        self.role = role;
        self.crash().await
    }

    /// Ends the thread once everything in flight is answered.
    pub async fn close(mut self) {
        if let Err(error) = self.in_flight.settle(0).await {
            // A failed recorder also fails its next caller.
            tracing::error!(%error, "a response is missing from the history");
        }
        self.stuck_sends.end(&self.shared);
        self.client.close().await;
    }
}

/// How many records before the last acknowledged one a newly assigned partition is read from: far enough that what was acknowledged
/// just before is looked at, near enough that nobody reads the whole log again and again.
const TAIL: i64 = 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn two_sessions_of_one_thread_never_go_back_to_a_retired_process() {
        let dir = tempfile::tempdir().unwrap();
        let (path, now) = (dir.path().join("history.jsonl"), std::time::Instant::now());
        let recorder = Arc::new(Recorder::create(&path, &Default::default(), now).unwrap());
        let plan = crate::plan::tests::plan(1);
        let shared = Arc::new(Shared::new(plan, "127.0.0.1:1".into(), recorder, Arc::default()));
        let [mut one, mut other] =
            [0, 0].map(|thread| Session::new(shared.clone(), thread).unwrap());
        other.retire().await.unwrap();
        one.go_on_as(&other);
        one.retire().await.unwrap();
        assert!(one.process > other.process);
        one.close().await;
        other.close().await;
    }
}
