//! The clients in a driver, behind the worker's seam.

use super::Offer;
use super::channel::Channel;
use super::messages::{
    self, Acknowledgements, Change, Failure, Incoming, Outgoing, Rebalance, Reply, Request, Sent,
};
use super::settings::Properties;
use crate::client::Setup;
use crate::outcome;
use crate::seam::{
    Answer, AskError, Batch, Class, CommitError, GroupEvent, Identity, Pair, Polled, Positions,
    STUCK, Subscriber, TxnCall, TxnError,
};
use async_trait::async_trait;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use perjury_history::{Kind, OpError};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// After how many polls with records a member pauses and seeks.
const PAUSE_EVERY: u32 = 5;
const SEEK_EVERY: u32 = 13;
const CLOSING: Duration = Duration::from_secs(3);

/// One client. It is opened with its first request: most pairs use only one half.
pub(super) struct Handle {
    channel: Arc<Channel>,
    kind: &'static str,
    properties: Properties,
    number: OnceLock<u64>,
    is_unusable: Arc<AtomicBool>,
}

impl From<Failure> for AskError {
    fn from(failure: Failure) -> Self {
        AskError::Driver(failure.into())
    }
}

/// Its words are fixed, since the meaning of an error also follows from its message.
fn fatal(code: &str, message: &str) -> Failure {
    Failure {
        code: code.into(),
        message: message.into(),
        retriable: false,
        fatal: true,
        unsent: false,
    }
}

impl Handle {
    pub(super) fn new(channel: &Arc<Channel>, kind: &'static str, properties: Properties) -> Self {
        Handle {
            channel: Arc::clone(channel),
            kind,
            properties,
            number: OnceLock::new(),
            is_unusable: Arc::default(),
        }
    }

    /// Sends a request at once. `pick` takes from a successful answer what the protocol demands of it, which `what` names.
    fn ask<T, P: FnOnce(Reply) -> Option<T>>(
        &self,
        request: Request<'_>,
        limit: Duration,
        what: &'static str,
        pick: P,
    ) -> impl Future<Output = Result<T, Failure>> + use<T, P> {
        let (state, is_unusable) = (Arc::clone(&self.channel.state), Arc::clone(&self.is_unusable));
        let number = self.number.get_or_init(|| {
            let number = state.number();
            drop(state.ask(
                number,
                Request::Open { kind: self.kind, properties: &self.properties },
                Duration::ZERO,
            ));
            number
        });
        let answer = state.ask(*number, request, limit);
        let failed = || fatal("driver-failed", "the client's driver gave no answer");
        async move {
            let answer = match tokio::time::timeout(limit + STUCK, answer).await {
                Ok(Ok(Reply { error: Some(failure), .. })) => Err(failure),
                Ok(Ok(reply)) => pick(reply).ok_or_else(|| {
                    state.fail(format!("broke the protocol: an answer lacks {what}"));
                    failed()
                }),
                Ok(Err(_)) => Err(failed()),
                Err(_) => {
                    state.timed_out();
                    Err(fatal("client-stuck", &AskError::Stuck.to_string()))
                }
            };
            is_unusable
                .fetch_or(answer.as_ref().is_err_and(|failure| failure.fatal), Ordering::Relaxed);
            answer
        }
    }

    async fn tell(&self, request: Request<'_>, limit: Duration) -> Result<(), Failure> {
        self.ask(request, limit, "nothing", |_| Some(())).await
    }

    async fn committed(
        &self,
        topic: &str,
        partitions: &[i32],
        limit: Duration,
    ) -> Result<Positions, AskError> {
        let pick = |reply: Reply| {
            // A processor would take any further partitions for its own.
            let all = reply.offsets?;
            partitions.iter().map(|one| Some((*one, *all.get(one)?))).collect()
        };
        Ok(self
            .ask(
                Request::Committed { topic, partitions },
                limit,
                "`offsets` for each partition",
                pick,
            )
            .await?)
    }

    async fn close(self) {
        if self.number.get().is_some()
            && let Err(failure) = self.tell(Request::Close, CLOSING).await
        {
            tracing::debug!(failure.code, "a client did not close");
        }
    }
}

pub(crate) struct RemotePair {
    topic: String,
    group: String,
    send_limit: Duration,
    producer: Handle,
    consumer: Handle,
    /// Records beyond what the last poll was to return.
    surplus: Vec<Incoming>,
}

impl RemotePair {
    pub(super) fn new(setup: Setup<'_>, producer: Handle, consumer: Handle) -> Self {
        let send_limit = Duration::from_millis(setup.send_timeout_ms());
        RemotePair {
            topic: setup.topic.topic.clone(),
            group: setup.group(),
            send_limit,
            producer,
            consumer,
            surplus: Vec::new(),
        }
    }
}

#[async_trait]
impl Pair for RemotePair {
    fn send(&self, batch: Batch<'_>) -> BoxStream<'static, Answer> {
        let records = batch.each(|own, body, timestamp| {
            let (value, header) =
                if batch.tombstone { (None, Some(body.into())) } else { (Some(body.into()), None) };
            Outgoing { key: crate::payload::record_key(own).into(), value, header, timestamp }
        });
        let (count, is_unusable) = (records.len(), Arc::clone(&self.producer.is_unusable));
        let request = Request::Send { topic: batch.topic, partition: batch.partition, records };
        let pick = move |reply: Reply| reply.results.filter(|all| all.len() == count);
        let asked = self.producer.ask(request, self.send_limit, "`results` for each record", pick);
        let answer = move |sent| match sent {
            Sent::At(offset) => Ok((offset >= 0).then_some(offset)),
            Sent::Not(failure) => {
                is_unusable.fetch_or(failure.fatal, Ordering::Relaxed);
                Err(outcome::of_error(failure.into()).into())
            }
        };
        let all = asked.map(move |results| match results {
            Ok(results) => results.into_iter().map(answer).collect(),
            // It does not say which records had been enqueued.
            Err(failure) => vec![
                Err(Box::new(outcome::Outcome {
                    kind: Kind::Info,
                    ..outcome::of_error(failure.into())
                }));
                count
            ],
        });
        all.map(futures::stream::iter).flatten_stream().boxed()
    }

    async fn transact(&self, call: TxnCall<'_>, wait: Duration) -> Result<(), TxnError> {
        let request = match call {
            TxnCall::Init => Request::InitTransactions,
            TxnCall::Begin => Request::BeginTransaction,
            TxnCall::SendOffsets(offsets) => {
                Request::SendOffsets { group: &self.group, topic: &self.topic, offsets }
            }
            TxnCall::Commit => Request::CommitTransaction,
            TxnCall::Abort => Request::AbortTransaction,
        };
        self.producer.tell(request, wait).await.map_err(|failure| {
            let class = match failure {
                Failure { fatal: true, .. } => Class::Fatal,
                Failure { retriable: true, .. } => Class::Retriable,
                _ => Class::Abortable,
            };
            let OpError { code, message } = failure.into();
            TxnError { class, code, message }
        })
    }

    fn is_fatal(&self) -> bool {
        self.producer.is_unusable.load(Ordering::Relaxed)
    }

    /// An unused one was never opened.
    fn end_producer(&mut self) {}

    async fn assign(&mut self, starts: &Positions) -> Result<(), AskError> {
        self.surplus.clear();
        let assigned = self
            .consumer
            .tell(Request::Assign { topic: &self.topic, offsets: starts }, Duration::ZERO)
            .await;
        // Nobody knows what it is assigned after an error.
        self.consumer.is_unusable.fetch_or(assigned.is_err(), Ordering::Relaxed);
        Ok(assigned?)
    }

    async fn poll(&mut self, wait: Duration, most: usize) -> Polled {
        if self.is_stuck() {
            return Polled::lost_by(
                fatal("client-unusable", "an earlier call has left the consumer unusable").into(),
            );
        }
        if self.surplus.is_empty() {
            match self.consumer.ask(Request::Poll, wait, "`records`", |reply| reply.records).await {
                Ok(records) => self.surplus = records,
                Err(failure) => return Polled::lost_by(failure.into()),
            }
        }
        messages::polled(&self.topic, self.surplus.drain(..most.min(self.surplus.len())))
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.consumer.committed(&self.topic, partitions, limit).await
    }

    async fn watermarks(&self, partition: i32, limit: Duration) -> Result<(i64, i64), AskError> {
        Ok(self
            .consumer
            .ask(
                Request::Watermarks { topic: &self.topic, partition },
                limit,
                "`watermarks`",
                |reply| reply.watermarks,
            )
            .await?)
    }

    async fn offset_for_time(
        &self,
        partition: i32,
        ms: i64,
        limit: Duration,
    ) -> Result<Option<i64>, AskError> {
        let request = Request::OffsetForTime { topic: &self.topic, partition, timestamp: ms };
        Ok(self
            .consumer
            .ask(request, limit, "`offsets` for its partition", |reply| {
                reply.offsets?.remove(&partition)
            })
            .await?)
    }

    fn is_stuck(&self) -> bool {
        self.consumer.is_unusable.load(Ordering::Relaxed)
    }

    async fn close(self: Box<Self>) {
        tokio::join!(self.producer.close(), self.consumer.close());
    }
}

pub(crate) struct RemoteMember {
    topic: String,
    consumer: Handle,
    identity: Identity,
    /// The records that came after a rebalance within one poll.
    held: Vec<Incoming>,
    /// How many polls have returned records, and the position after the last of them until the next poll.
    polls: u32,
    position: Option<(i32, i64)>,
    can_pause: bool,
    can_seek: bool,
}

impl RemoteMember {
    pub(super) fn new(setup: Setup<'_>, offer: &Offer, consumer: Handle) -> Self {
        RemoteMember {
            topic: setup.topic.topic.clone(),
            consumer,
            identity: Identity::default(),
            held: Vec::new(),
            polls: 0,
            position: None,
            can_pause: offer.has("pause"),
            can_seek: offer.has("seek"),
        }
    }

    /// Now and then pauses a partition for one poll, or seeks to where it is anyway. Neither may change what the member receives, but
    /// each makes a library drop or keep what it has fetched ahead. Returns the partition that it has paused.
    async fn disturb(&mut self) -> Option<i32> {
        let ((partition, offset), topic) = (self.position.take()?, &self.topic);
        self.polls += 1;
        if self.can_seek && self.polls.is_multiple_of(SEEK_EVERY) {
            self.try_to(Request::Seek { topic, offsets: &[(partition, offset)].into() }).await;
        }
        let is_due = self.can_pause && self.polls.is_multiple_of(PAUSE_EVERY);
        let is_paused =
            is_due && self.try_to(Request::Pause { topic, partitions: &[partition] }).await;
        is_paused.then_some(partition)
    }

    /// Whether a request about a partition succeeds. It fails if the partition has gone meanwhile.
    async fn try_to(&self, request: Request<'_>) -> bool {
        self.consumer.tell(request, Duration::ZERO).await.is_ok()
    }
}

fn event(Rebalance { change, partitions, generation }: Rebalance) -> GroupEvent {
    let what = match change {
        Change::Assigned => "assigned",
        Change::Revoked => "revoked",
        Change::Lost => "lost",
    };
    GroupEvent { what, partitions, generation }
}

#[async_trait]
impl Subscriber for RemoteMember {
    async fn subscribe(&self) -> Result<(), AskError> {
        match self.consumer.tell(Request::Subscribe { topic: &self.topic }, Duration::ZERO).await {
            // It could not connect. Its first poll fails too, and has it replaced.
            Err(Failure { retriable: true, .. }) => Ok(()),
            other => Ok(other?),
        }
    }

    async fn poll(&mut self, wait: Duration, _most: usize) -> (Polled, Vec<GroupEvent>) {
        if self.held.is_empty() {
            let pick = |reply: Reply| {
                Some((
                    reply.records?,
                    reply.events?,
                    Identity { member: reply.member?, generation: reply.generation },
                ))
            };
            let paused = self.disturb().await;
            let answer = self
                .consumer
                .ask(Request::Poll, wait, "`records`, `events` or `member`", pick)
                .await;
            if let Some(partition) = paused {
                self.try_to(Request::Resume { topic: &self.topic, partitions: &[partition] }).await;
            }
            let events;
            (self.held, events, self.identity) = match answer {
                Ok(all) => all,
                Err(failure) => return (Polled::lost_by(failure.into()), Vec::new()),
            };
            if !events.is_empty() {
                return (Polled::default(), events.into_iter().map(event).collect());
            }
        }
        self.position =
            self.held.last().map(|last| (last.partition, last.offset.saturating_add(1)));
        (messages::polled(&self.topic, self.held.drain(..)), Vec::new())
    }

    fn holds_records(&self) -> bool {
        !self.held.is_empty()
    }

    fn identity(&self) -> Identity {
        self.identity.clone()
    }

    async fn commit(
        &self,
        offsets: &BTreeMap<i32, i64>,
        limit: Duration,
    ) -> Result<(), CommitError> {
        let ended =
            self.consumer.tell(Request::Commit { topic: &self.topic, offsets }, limit).await;
        ended.map_err(|failure| CommitError {
            kind: if failure.unsent { Kind::Fail } else { Kind::Info },
            error: failure.into(),
        })
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.consumer.committed(&self.topic, partitions, limit).await
    }

    fn abandon(self: Box<Self>, silent: Duration) {
        tokio::spawn(tokio::time::sleep(silent).then(move |()| self.consumer.close()));
    }

    async fn close(self: Box<Self>) {
        self.consumer.close().await;
    }
}

/// A member of a share group, which acknowledges each record by itself.
pub(crate) struct ShareConsumer {
    topic: String,
    consumer: Handle,
}

impl ShareConsumer {
    pub(super) fn new(setup: Setup<'_>, consumer: Handle) -> Self {
        ShareConsumer { topic: setup.topic.topic.clone(), consumer }
    }

    /// For how many milliseconds it waits for a response.
    pub(crate) fn request_timeout_ms(&self) -> Option<u64> {
        self.consumer.properties.get("request.timeout.ms")?.parse().ok()
    }

    pub(crate) async fn subscribe(&self) -> Result<(), AskError> {
        // The run ends if this fails, and it includes opening the consumer, for which a cold JVM loads its classes.
        const LIMIT: Duration = Duration::from_secs(30);
        Ok(self.consumer.tell(Request::Subscribe { topic: &self.topic }, LIMIT).await?)
    }

    /// Records, and by partition their delivery counts.
    pub(crate) async fn poll(
        &self,
        wait: Duration,
    ) -> Result<(Polled, BTreeMap<i32, Vec<u32>>), AskError> {
        let pick = |reply: Reply| {
            let mut counts = BTreeMap::<_, Vec<_>>::new();
            for record in reply.records.iter().flatten() {
                counts.entry(record.partition).or_default().push(record.deliveries?);
            }
            Some((messages::polled(&self.topic, reply.records?), counts))
        };
        Ok(self.consumer.ask(Request::Poll, wait, "`records` with `deliveries`", pick).await?)
    }

    /// The error for each partition that the client reports on, or none if the broker has confirmed its acknowledgements.
    pub(crate) async fn acknowledge(
        &self,
        offsets: &Acknowledgements,
        limit: Duration,
    ) -> Result<BTreeMap<i32, Option<OpError>>, AskError> {
        let all = self
            .consumer
            .ask(Request::Acknowledge { offsets }, limit, "`partitions`", |reply| reply.partitions)
            .await?;
        Ok(all
            .into_iter()
            .map(|(partition, failure)| (partition, failure.map(Into::into)))
            .collect())
    }

    pub(crate) async fn close(self) {
        self.consumer.close().await;
    }
}
