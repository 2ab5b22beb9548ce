//! The workload `exactly-once`: consume, transform, produce.
//!
//! Feeders write to the input topic in transactions, some of which are aborted. Each partition of it belongs to one processor, which polls
//! a batch, writes one output for each record to the same partition of the output topic, and commits the consumed offsets in the same
//! transaction. A transaction that is aborted is tried again with the batch that is still in memory, or by a processor that starts again; a
//! processor that lost its client, or does not know the outcome of its commit, takes its id over again and continues at its group's
//! committed offsets.

use super::observers::{self, observers};
use super::stream::{Planned, Stream};
use super::{Clients, Description, InAudits, threads, transactional};
use crate::pacing::Pacer;
use crate::plan::{ApiKey, TopicSettings, Trigger, WorkerPlan};
use crate::recovery::GroupMember;
use crate::session::{Session, SessionError, Shared};
use crate::transaction_ops::{Consumed, End, Ended, Request, Step};
use async_trait::async_trait;
use perjury_history::{Kind, Operation, Payload, Scalar};
use perjury_report::promise::Promise;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

pub(super) static DESCRIPTION: Description = Description {
    name: "exactly-once",
    what: "processors consume from one topic and produce to another, and commit consumed offsets with their outputs, \
           while feeders write inputs in transactions",
    finds: &[
        "exactly-once-violation",
        "commit-regression",
        "G1a",
        "torn-transaction",
        "early-read",
        "lost-write",
        "lost-tail",
        "hanging-transaction",
        "duplicate",
        "inconsistent-offsets",
        "poll-skip",
        "nonmonotonic-poll",
        "corrupt-record",
    ],
    needs: "transactions (KIP-98) and offsets committed in them",
    coverage_min: &[
        ("ok txn", 50),
        ("fail txn", 5),
        ("ok committed", 2),
        ("ok peek", 1),
        ("ok list-offsets", 1),
    ],
    promises: &[
        Promise::AtomicTransactions,
        Promise::Isolation,
        Promise::CommittedOffsets,
        Promise::ExactlyOnce,
    ],
    apis: |_| {
        &[
            ApiKey::InitProducerId,
            ApiKey::AddPartitionsToTxn,
            ApiKey::AddOffsetsToTxn,
            ApiKey::EndTxn,
            ApiKey::TxnOffsetCommit,
        ]
    },
    options: &["producer_epoch"],
    events: &[Trigger::EndTxn, Trigger::LostEndTxn, Trigger::Commit],
    mixes_polls: false,
    sends_raw_requests: false,
    has_control_during_faults: false,
    audit: InAudits {
        first_turn: 6,
        requests: &[ApiKey::EndTxn, ApiKey::TxnOffsetCommit],
        requests_of_clients: &[ApiKey::Produce, ApiKey::Fetch, ApiKey::OffsetFetch],
        ..InAudits::PLAIN
    },
    clients: Clients {
        main_phase: |shared, stop| Box::pin(main_phase(shared, stop)),
        topics: |plan| vec![plan.topic.clone(), outputs(plan)],
        group: Some(group),
        transactional_id: Some(|plan, thread| Some(id(plan, thread))),
        ..transactional::CLIENTS
    },
};

/// The most records of a batch.
const BATCH_MAX: usize = 12;
/// The same after the healing.
const BACKLOG_BATCH_MAX: usize = 48;

/// The most records of an input transaction.
const FEED_MAX: usize = 4;

/// One operation of a processor in this many tears it down and starts it again.
const CRASH_ONE_IN: u32 = 60;

/// One aborted transaction in this many is followed by a restart.
const RESTART_ONE_IN: u32 = 2;

const COMMITTED_LIMIT: Duration = Duration::from_secs(5);

/// The topic that outputs are written to.
pub(super) fn outputs(plan: &WorkerPlan) -> TopicSettings {
    TopicSettings { topic: format!("{}-out", plan.topic.topic), ..plan.topic.clone() }
}

/// The group of the processors.
pub(super) fn group(plan: &WorkerPlan) -> String {
    format!("{}-processors", plan.topic.topic)
}

/// How many threads process.
fn processors(plan: &WorkerPlan, workers: u32) -> u32 {
    let partitions = u32::try_from(plan.topic.partitions).unwrap_or(1);
    // The one thread of a run with a single one feeds, since nothing is processed that was not fed.
    (workers / 2).min(partitions)
}

/// The transactional id of a thread that processes or feeds.
pub(super) fn id(plan: &WorkerPlan, thread: u32) -> String {
    let workers = plan.concurrency - observers(plan.concurrency);
    let role = if thread < processors(plan, workers) { "processor" } else { "feeder" };
    format!("{}-{role}-{thread}", plan.topic.topic)
}

/// Runs all threads until their time is over or `stop` is cancelled.
pub(super) async fn main_phase(
    shared: Arc<Shared>,
    stop: CancellationToken,
) -> Result<(), SessionError> {
    let workers = shared.plan.concurrency - observers(shared.plan.concurrency);
    let processors = processors(&shared.plan, workers);
    threads(&shared, &stop, |turn| {
        let shared = shared.clone();
        async move {
            if turn.thread < processors {
                process(shared, turn, processors).await
            } else if turn.thread < workers {
                feed(shared, turn).await
            } else {
                let role = transactional::reader(&shared.plan, &outputs(&shared.plan));
                observers::run_thread(shared, turn, role).await
            }
        }
    })
    .await
}

async fn feed(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    let topic = &shared.plan.topic;
    let id = id(&shared.plan, turn.thread);
    let role = transactional::writer(&shared.plan, topic, &id, &id);
    let mut stream = Stream::new(&shared.plan, turn.thread);
    let mut session = Session::with(shared.clone(), turn.thread, role)?;
    while turn.is_due(&shared, stream.ops.gap()).await {
        match stream.sends(&topic.topic, FEED_MAX) {
            Planned::Txn(request) => {
                if session.init_transactions().await? {
                    session.transaction(&request).await?;
                }
            }
            Planned::Assign(_) | Planned::Crash => session.crash().await?,
        }
    }
    shared.survivors.keep(session, stream.ops);
    Ok(())
}

/// One record of a batch: its partition, its offset and its value.
type Input = (i32, i64, Scalar);

struct Processor {
    session: Session,
    stream: Stream,
    partitions: Vec<i32>,
    output: TopicSettings,
    batch: Vec<Input>,
    /// Whether the present process reads where its group's commits say.
    placed: bool,
    /// Whether one of its consumers has failed, as it does at an offset that is out of range.
    has_poll_failed: bool,
}

async fn process(
    shared: Arc<Shared>,
    mut turn: Pacer,
    processors: u32,
) -> Result<(), SessionError> {
    let topic = &shared.plan.topic;
    let id = id(&shared.plan, turn.thread);
    let group = group(&shared.plan);
    let mut role = transactional::writer(&shared.plan, topic, &id, &group);
    role.resumes = false;
    let mine = |p: &i32| u32::try_from(*p).unwrap_or(0) % processors == turn.thread;
    let mut processor = Processor {
        session: Session::with(shared.clone(), turn.thread, role)?,
        stream: Stream::new(&shared.plan, turn.thread),
        partitions: (0..topic.partitions).filter(mine).collect(),
        output: outputs(&shared.plan),
        batch: Vec::new(),
        placed: false,
        has_poll_failed: false,
    };
    while turn.is_due(&shared, processor.stream.ops.gap()).await {
        processor.step().await?;
    }
    shared.survivors.keep_member(async { Ok(Box::new(processor) as Box<dyn GroupMember>) });
    Ok(())
}

#[async_trait]
impl GroupMember for Processor {
    async fn prepare(&mut self) -> Result<(), SessionError> {
        self.session.take_id_over().await.map(drop)
    }

    async fn advance(&mut self) -> Result<(), SessionError> {
        self.step().await
    }

    async fn replace(&mut self) -> Result<(), SessionError> {
        self.forget();
        self.session.crash().await
    }

    async fn close(self: Box<Self>) {
        self.session.close().await;
    }
}

impl Processor {
    /// One operation, or the few that a restart takes.
    async fn step(&mut self) -> Result<(), SessionError> {
        let shared = self.session.shared.clone();
        // After the healing nothing goes wrong on purpose.
        let is_calm = shared.survivors.are_due();
        // One record at a time, its backlog could take longer than the whole run.
        self.session.pipelines |= is_calm;
        if !is_calm && self.stream.ops.once_in(CRASH_ONE_IN) {
            self.session.crash().await?;
            self.forget();
        }
        if !self.session.init_transactions().await? {
            self.forget();
            return Ok(());
        }
        if !self.placed {
            self.placed = self.resume().await?;
            return Ok(());
        }
        if self.batch.is_empty() {
            return self.poll().await;
        }
        let end = if is_calm { End::Commit } else { self.stream.end() };
        let request = self.request(end);
        match self.session.transaction(&request).await? {
            Ended::Committed => {
                shared.survivors.committed(self.batch.drain(..).map(|(partition, ..)| partition))
            }
            // As applications do that know nothing but what was committed.
            Ended::Aborted if self.stream.ops.once_in(RESTART_ONE_IN) => {
                self.session.crash().await?;
                self.forget();
            }
            Ended::Aborted => {}
            Ended::Gone | Ended::Unknown => self.forget(),
        }
        Ok(())
    }

    /// A new process knows nothing.
    fn forget(&mut self) {
        self.batch.clear();
        self.placed = false;
    }

    /// Queries the group's committed offsets, and reads from there. Returns whether they are known.
    async fn resume(&mut self) -> Result<bool, SessionError> {
        let group = self.session.role.transactional.as_ref().map(|t| t.group.as_str());
        let asked =
            self.session.draft(Kind::Invoke, Operation::Committed.function(), Payload::None);
        let asked = asked.with("group", group.unwrap_or_default());
        let recorder = self.session.shared.recorder.clone();
        recorder.record(asked.clone())?;
        match self.session.client.committed_offsets(&self.partitions, COMMITTED_LIMIT).await {
            Ok(offsets) => {
                let topic = &self.session.role.topic;
                let answer = offsets.iter().map(|(p, o)| (topic.key(*p), json!(o))).collect();
                let value = Payload::Json(Value::Object(answer));
                recorder.record(asked.ended(Kind::Ok).with_value(value))?;
                let mut starts = BTreeMap::new();
                for (partition, committed) in offsets {
                    let start = committed.unwrap_or(0).max(self.log_start(partition).await);
                    starts.insert(partition, Some(start));
                }
                self.session.assign_at(&starts, false).await?;
                Ok(true)
            }
            Err(error) => {
                recorder.record(asked.ended(Kind::Fail).with_error(error))?;
                Ok(false)
            }
        }
    }

    /// Where the log of a partition begins. Retention may have deleted the input at the committed offset, and an application then goes
    /// on with the oldest that is left. The leader is asked only after a poll has failed.
    async fn log_start(&self, partition: i32) -> i64 {
        if !self.has_poll_failed {
            return 0;
        }
        let watermarks = self.session.client.watermarks(partition, COMMITTED_LIMIT).await;
        watermarks.map_or(0, |(start, _)| start)
    }

    /// Polls the next batch, as an operation.
    async fn poll(&mut self) -> Result<(), SessionError> {
        let wait = Duration::from_millis(self.session.shared.plan.client.poll_ms);
        let process = self.session.process;
        let most =
            if self.session.shared.survivors.are_due() { BACKLOG_BATCH_MAX } else { BATCH_MAX };
        let (polled, records) = self.session.poll_and_keep(wait, most).await?;
        self.has_poll_failed |= polled.lost.is_some();
        if polled.lost.is_some() || self.session.process != process {
            self.forget();
            return Ok(());
        }
        self.session.shared.survivors.received(&records);
        for (partition, records) in records {
            let inputs = records.into_iter().filter_map(|r| Some((partition, r.offset?, r.value)));
            self.batch.extend(inputs);
        }
        Ok(())
    }

    /// The transaction that turns the batch into outputs.
    fn request(&mut self, end: End) -> Request {
        let mut offsets: BTreeMap<i32, i64> = BTreeMap::new();
        let (mut steps, mut derived) = (Vec::new(), Vec::new());
        for (partition, offset, input) in &self.batch {
            let value = self.stream.ops.next_value();
            let (from, to) = (self.session.role.topic.key(*partition), self.output.key(*partition));
            steps.push(Step::Send { partition: *partition, value });
            derived.push((from, input.clone(), to, value));
            let next = offsets.entry(*partition).or_insert(0);
            *next = (offset + 1).max(*next);
        }
        let consumed = Consumed { offsets, derived };
        Request { topic: self.output.topic.clone(), steps, end, consumed }
    }
}
