//! Sends as operations: one record, or several that are enqueued before the first is acknowledged.
//!
//! A client that sends one by one never has two requests in flight, and each of its batches holds one record. Applications are not like
//! that, and whole kinds of bugs show only when a batch is retried while others are in progress. Records that are enqueued together are one
//! operation, which completes when the last of them is answered. It is ok when any was acknowledged; an unacknowledged one appears in it as
//! it was invoked, and its outcome is unknown.
//!
//! With the shape `pipelined` a client has one producer and continues while its operations are in flight. As a process has one operation at
//! a time, each of them has its own process, which records whose `producer` it used and is reused once the operation completes.

use crate::client::{self, Sending};
use crate::control::Destination;
use crate::outcome::Outcome;
use crate::payload;
use crate::plan::{Shape, Workload};
use crate::recorder::{Draft, RecorderError};
use crate::session::{Session, SessionError, Shared};
use perjury_history::{F, Kind, OpError, Payload, Process};
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::task::JoinSet;

/// Acknowledgements that came this long before the completion of their operation are recorded with their own times.
const APART_NS: i64 = 5_000_000;

/// How many operations a pipelining client has in flight before it waits: enough that a partition without a leader does not keep it
/// from the others for a while.
const IN_FLIGHT_MAX: usize = 32;

/// The outcome of one record, and when it was known, in nanoseconds of the history.
type Answer = (client::Answer, i64);

/// An operation whose records were enqueued.
pub(crate) struct Operation {
    shared: Arc<Shared>,
    process: u32,
    partition: i32,
    key: String,
    values: Vec<i64>,
    /// Its completion, without its records.
    done: Draft,
    pub(crate) sending: Sending,
}

/// How an operation ended.
pub(crate) struct Ended {
    pub(crate) process: u32,
    /// How many of its records were acknowledged.
    pub(crate) acknowledged: usize,
    kind: Kind,
    /// Whether the outcome of any record is unknown.
    pub(crate) is_open: bool,
    /// The last offset that was acknowledged.
    offset: Option<i64>,
    /// The code of its error.
    error: Option<String>,
}

/// The operations of a client that are in flight.
#[derive(Default)]
pub(crate) struct InFlight {
    operations: JoinSet<Result<Ended, RecorderError>>,
    /// Processes whose operations have ended.
    free: Vec<u32>,
}

impl InFlight {
    /// Waits until at most this many are left. Returns whether any record was not acknowledged.
    pub(crate) async fn settle(&mut self, most: usize) -> Result<bool, RecorderError> {
        let mut is_troubled = false;
        loop {
            let next = if self.operations.len() > most {
                self.operations.join_next().await
            } else {
                self.operations.try_join_next()
            };
            let Some(ended) = next else { return Ok(is_troubled) };
            let ended =
                ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))?;
            is_troubled |= ended.is_open || ended.kind != Kind::Ok;
            if !ended.is_open {
                self.free.push(ended.process);
            }
        }
    }
}

impl Session {
    /// Sends one value, as an operation. Returns the offset if the send is ok and has one; a send of unknown outcome retires the process.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub async fn send(&mut self, partition: i32, value: i64) -> Result<Option<i64>, SessionError> {
        self.send_as(partition, &[value], false).await
    }

    /// Sends these values together as one operation, as tombstones if requested. Returns the last acknowledged offset. On a compacted topic
    /// the operation includes the record's key.
    ///
    /// # Errors
    /// As for a send.
    pub async fn send_as(
        &mut self,
        partition: i32,
        values: &[i64],
        tombstone: bool,
    ) -> Result<Option<i64>, SessionError> {
        let to = Destination::Partition(partition);
        self.stuck_sends.begin(&self.shared, &self.role, self.process, to);
        let operation = self.enqueue(self.process, partition, values, tombstone).await?;
        let Ended { kind, is_open, offset, error, .. } = operation.end().await?;
        self.last_error = error;
        match kind {
            Kind::Info => self.retire().await?,
            // A send that is still in flight may arrive later than everything that this producer sends next.
            _ if is_open => self.crash().await?,
            _ => {}
        }
        self.stuck_sends.ended(&self.shared, to, self.last_error.as_deref());
        Ok(offset)
    }

    /// Sends these values as one operation. If all clients pipeline, it returns while the operation is in flight, and waits only when there
    /// are too many. The producer is kept unless it refuses to continue.
    ///
    /// Such a producer can write records twice on a correct cluster (librdkafka#4953), so it is only used on request.
    ///
    /// # Errors
    /// As for a send.
    pub async fn send_on(&mut self, partition: i32, values: &[i64]) -> Result<(), SessionError> {
        self.send_on_as(partition, values, false).await
    }

    /// The same, with tombstones if requested.
    pub(crate) async fn send_on_as(
        &mut self,
        partition: i32,
        values: &[i64],
        tombstone: bool,
    ) -> Result<(), SessionError> {
        if self.shared.plan.shape != Shape::Pipelined {
            self.send_as(partition, values, tombstone).await?;
            return Ok(());
        }
        let free = self.in_flight.free.pop();
        let process = free.unwrap_or_else(|| self.next_process());
        let (shared, stuck_sends) = (self.shared.clone(), self.stuck_sends.clone());
        let to = Destination::Partition(partition);
        stuck_sends.begin(&shared, &self.role, self.process, to);
        let operation = self.enqueue(process, partition, values, tombstone).await?;
        self.in_flight.operations.spawn(async move {
            let ended = operation.end().await?;
            stuck_sends.ended(&shared, to, ended.error.as_deref());
            Ok(ended)
        });
        if self.in_flight.settle(IN_FLIGHT_MAX).await? && self.client.is_fatal() {
            self.crash().await?;
        }
        Ok(())
    }

    /// Sends one value, and says whether it was acknowledged. The producer is kept as in [`Session::send_on`], unless its error is fatal.
    pub(crate) async fn send_and_wait(
        &mut self,
        partition: i32,
        value: i64,
    ) -> Result<bool, SessionError> {
        if self.shared.plan.shape == Shape::Pipelined {
            self.in_flight.settle(0).await?;
            let process = self.in_flight.free.pop().unwrap_or_else(|| self.next_process());
            let ended = self.enqueue(process, partition, &[value], false).await?.end().await?;
            self.in_flight.free.extend((!ended.is_open).then_some(process));
            self.last_error = ended.error;
        } else {
            self.send(partition, value).await?;
        }
        if self.last_error.is_some() && self.client.is_fatal() {
            self.crash().await?;
        }
        Ok(self.last_error.is_none())
    }

    pub(crate) async fn enqueue(
        &mut self,
        process: u32,
        partition: i32,
        values: &[i64],
        tombstone: bool,
    ) -> Result<Operation, RecorderError> {
        let key = self.role.topic.key(partition);
        let done = self.draft(Kind::Ok, F::Send, Payload::None);
        let done = Draft { process: Process::Client(process), ..done };
        let mut invocation = done.ended(Kind::Invoke);
        if process != self.process {
            invocation = invocation.with("producer", self.process);
        }
        if self.shared.plan.workload == Workload::Compacted
            && let [value] = values
        {
            invocation = invocation.with("record_key", payload::record_key(*value));
        }
        if tombstone {
            invocation = invocation.with("tombstone", true);
        }
        let asked = invocation.encode_sends(&key, values.iter().map(|value| (*value, None)))?;
        self.shared.recorder.append(asked).await?;
        let topic = self.client.topic().to_owned();
        let sending = self.client.enqueue(process, (&topic, partition), values, tombstone);
        let (shared, values) = (self.shared.clone(), values.to_vec());
        Ok(Operation { shared, process, partition, key, values, done, sending })
    }
}

impl Operation {
    /// Waits for all answers, and records how it ended.
    pub(crate) async fn end(self) -> Result<Ended, RecorderError> {
        let Operation { shared, process, partition, key, values, mut done, sending } = self;
        let answers = sending.answers(|| shared.recorder.now()).await;
        let (kind, trouble) = verdict(&answers);
        done.kind = kind;
        if kind == Kind::Ok
            && let Some(times) = times(&answers, shared.recorder.now())
        {
            done = done.with("answered_at", times);
        }
        if let Some(Outcome { code, reason, mapped, .. }) = trouble {
            done.error = Some(OpError { code: code.clone(), message: reason.clone() });
            if !mapped {
                done = done.with("unmapped", true);
            }
        }
        let offsets = || answers.iter().map(|(answer, _)| answer.as_ref().ok().copied());
        let line = done.encode_sends(&key, values.into_iter().zip(offsets()))?;
        shared.recorder.append(line).await?;
        shared.progress.acknowledged(partition, offsets().flatten());
        for outcome in answers.iter().filter_map(|(answer, _)| answer.as_ref().err()) {
            shared.progress.not_acknowledged(outcome.kind);
        }
        let is_open = trouble.is_some_and(|outcome| outcome.kind == Kind::Info);
        let offset = offsets().flatten().next_back().flatten();
        Ok(Ended {
            process,
            acknowledged: offsets().flatten().count(),
            kind,
            is_open,
            offset,
            error: trouble.map(|outcome| outcome.code.clone()),
        })
    }
}

/// How the whole operation ended, and the error to name: one that leaves an outcome open before one that does not.
fn verdict(answers: &[Answer]) -> (Kind, Option<&Outcome>) {
    let errors = || answers.iter().filter_map(|(answer, _)| answer.as_ref().err()).map(Box::as_ref);
    let trouble = errors().find(|outcome| outcome.kind == Kind::Info).or_else(|| errors().next());
    let any_ok = answers.iter().any(|(answer, _)| answer.is_ok());
    (trouble.filter(|_| !any_ok).map_or(Kind::Ok, |outcome| outcome.kind), trouble)
}

/// When the records were acknowledged, as `[count, ns]` for runs of adjacent ones; `None` if all were acknowledged just now.
fn times(answers: &[Answer], now: i64) -> Option<Value> {
    let mut runs: Vec<(usize, i64)> = Vec::new();
    for (_, at) in answers.iter().filter(|(answer, _)| answer.is_ok()) {
        match runs.last_mut() {
            Some((count, last)) if at - *last < APART_NS => *count += 1,
            _ => runs.push((1, *at)),
        }
    }
    runs.first().is_some_and(|(_, first)| now - first >= APART_NS).then(|| json!(runs))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::{of_delivery, of_send};
    use crate::recorder::Recorder;
    use perjury_history::{Event, Header};
    use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};
    use rdkafka::mocking::MockCluster;
    use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};
    use std::sync::atomic::Ordering;
    use std::time::{Duration, Instant};

    fn error(code: Code) -> client::Answer {
        Err(of_delivery(&KafkaError::MessageProduction(code)).into())
    }

    #[tokio::test]
    async fn a_pipelining_client_goes_on_while_one_leader_is_away() {
        let cluster = MockCluster::new(2).unwrap();
        let mut plan = crate::plan::tests::plan(1);
        (plan.shape, plan.topic.partitions) = (Shape::Pipelined, 2);
        let topic = plan.topic.topic.clone();
        cluster.create_topic(&topic, 2, 1).unwrap();
        cluster.partition_leader(&topic, 0, Some(1)).unwrap();
        cluster.partition_leader(&topic, 1, Some(2)).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = Recorder::create(&path, &Header::default(), Instant::now()).unwrap();
        let bootstrap = cluster.bootstrap_servers();
        let shared = Arc::new(Shared::new(plan, bootstrap, Arc::new(recorder), Arc::default()));
        let mut session = Session::new(shared.clone(), 0).unwrap();
        for partition in [0, 1] {
            session.send(partition, partition.into()).await.unwrap();
        }
        cluster.broker_down(2).unwrap();
        session.send_on(1, &[2]).await.unwrap();
        session.send_on(0, &[3]).await.unwrap();
        while shared.progress.sends_ok.load(Ordering::Relaxed) < 3 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        cluster.broker_up(2).unwrap();
        session.close().await;
        let text = std::fs::read_to_string(&path).unwrap();
        let events: Vec<Event> =
            text.lines().skip(1).map(|line| serde_json::from_str(line).unwrap()).collect();
        let ends: Vec<_> = events[4..].iter().map(|e| (e.kind, e.process.unwrap())).collect();
        let (first, second) = (Process::Client(5), Process::Client(10));
        let invoked = [(Kind::Invoke, first), (Kind::Invoke, second)];
        assert_eq!(ends, [invoked, [(Kind::Ok, second), (Kind::Ok, first)]].concat());
        assert!(events[4..6].iter().all(|e| e.ext["producer"] == 0));
    }

    /// How often a producer of this shape raises its epoch around a send that times out.
    async fn epochs_raised_by_a_timeout(shape: Shape) -> u64 {
        let cluster = MockCluster::new(1).unwrap();
        let mut plan = crate::plan::tests::plan(1);
        (plan.shape, plan.client.send_timeout_ms) = (shape, 1_000);
        cluster.create_topic(&plan.topic.topic, 1, 1).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = Recorder::create(&path, &Header::default(), Instant::now()).unwrap();
        let bootstrap = cluster.bootstrap_servers();
        let shared = Arc::new(Shared::new(plan, bootstrap, Arc::new(recorder), Arc::default()));
        let (mut session, mut values) = (Session::new(shared.clone(), 1).unwrap(), 0..100);
        let mut error = async || {
            let (process, value) = (session.next_process(), values.next().unwrap());
            session.enqueue(process, 0, &[value], false).await.unwrap().end().await.unwrap().error
        };
        while error().await.is_some() {}
        let refusal = RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS;
        cluster.request_errors(RDKafkaApiKey::Produce, &[refusal; 1_000]);
        assert_eq!(error().await.as_deref(), Some("_MSG_TIMED_OUT"));
        cluster.clear_request_errors(RDKafkaApiKey::Produce);
        while error().await.is_some() {}
        session.close().await;
        shared.progress.epochs_raised.load(Ordering::Relaxed)
    }

    #[tokio::test]
    async fn a_timeout_makes_a_producer_retry_in_a_new_epoch_only_on_request() {
        assert_eq!(epochs_raised_by_a_timeout(Shape::Mixed).await, 0);
        assert_ne!(epochs_raised_by_a_timeout(Shape::Pipelined).await, 0);
    }

    #[test]
    fn an_operation_is_ok_when_any_record_was_acknowledged_and_names_what_is_open() {
        let full = Err(of_send(&KafkaError::MessageProduction(Code::QueueFull)).into());
        let (full, late): (client::Answer, _) = (full, error(Code::MessageTimedOut));
        let kind = |answers: &[Answer]| {
            let (kind, trouble) = verdict(answers);
            (kind, trouble.map(|outcome| outcome.code.clone()))
        };
        assert_eq!(kind(&[(Ok(Some(1)), 0), (Ok(None), 0)]), (Kind::Ok, None));
        let mixed = [(Ok(Some(1)), 0), (full.clone(), 0), (late.clone(), 0)];
        assert_eq!(kind(&mixed), (Kind::Ok, Some("_MSG_TIMED_OUT".into())));
        assert_eq!(kind(&mixed[1..]), (Kind::Info, Some("_MSG_TIMED_OUT".into())));
        assert_eq!(kind(&[(full, 0)]), (Kind::Fail, Some("_QUEUE_FULL".into())));
    }

    #[test]
    fn answers_that_came_long_before_the_last_keep_their_times() {
        let second = 1_000_000_000;
        let answers: Vec<Answer> = vec![
            (Ok(Some(1)), second),
            (Ok(Some(2)), second + 1),
            (error(Code::MessageTimedOut), 3 * second),
            (Ok(Some(3)), 4 * second),
        ];
        assert_eq!(times(&answers, 4 * second), Some(json!([[2, second], [1, 4 * second]])));
        assert_eq!(times(&answers[3..], 4 * second), None);
    }
}
