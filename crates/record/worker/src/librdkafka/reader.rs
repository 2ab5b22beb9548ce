//! A librdkafka consumer on a thread of its own.
//!
//! librdkafka can deadlock when a partition loses its leader during a query for the end of an epoch: two of its threads take
//! the same two locks in opposite orders, and every later call of that consumer blocks forever (confluentinc/librdkafka issue
//! 5476). Runs kill leaders all the time, so only the consumer's own thread makes its calls. Callers wait with a timeout; a
//! stuck consumer is abandoned with its thread, and its process ends.

use super::oauth::Tokens;
use crate::outcome::{self, PollError};
use crate::payload;
use crate::seam::{AskError, Polled, Received, STUCK};
use crate::varied::Whole;
use perjury_history::{OpError, RecordMeta};
use rdkafka::Timestamp;
use rdkafka::config::{ClientConfig, FromClientConfigAndContext};
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext, RebalanceProtocol};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Headers, Message};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList, TopicPartitionListElem};
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Sender};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Long enough for the events that wait in a new consumer.
const FIRST_POLL: Duration = Duration::from_millis(20);
/// How long a client may take to end before it is left to its thread.
pub(crate) const CLOSE_LIMIT: Duration = Duration::from_secs(10);

type Job<C> = Box<dyn FnOnce(&BaseConsumer<C>) + Send>;

/// The context of a [`Reader`].
pub(crate) trait Context: ConsumerContext + 'static {
    fn tokens(&self) -> &Tokens;
}

/// The consumer, and the way to its thread.
pub(crate) struct Reader<C: ConsumerContext + 'static> {
    jobs: Sender<Job<C>>,
    stuck: AtomicBool,
    ended: oneshot::Receiver<()>,
}

impl<C: ConsumerContext + 'static> Reader<C> {
    /// Creates the consumer and its thread. No connection is made yet.
    pub(crate) fn new(config: &ClientConfig, context: C) -> KafkaResult<Self>
    where
        C: Context,
    {
        let consumer = BaseConsumer::from_config_and_context(config, context)?;
        consumer.context().tokens().belong_to(consumer.client());
        let (jobs, asked) = mpsc::channel::<Job<C>>();
        let needs_token = config.get("sasl.oauthbearer.config").is_some();
        let work = move || {
            // A consumer asks for its token only in a poll, and its first job may be a query. It has no partition yet.
            if needs_token {
                drop(consumer.poll(FIRST_POLL));
            }
            for job in asked {
                job(&consumer);
            }
            give_up_lost_partitions(&consumer);
            drop(consumer);
        };
        let ended = spawn_detached("consumer", work)
            .map_err(|error| KafkaError::ClientCreation(format!("no thread: {error}")))?;
        Ok(Reader { jobs, stuck: AtomicBool::new(false), ended })
    }

    /// Has the consumer's thread do something that should be over within `limit`, and waits for it.
    pub(crate) async fn ask<T: Send + 'static>(
        &self,
        limit: Duration,
        job: impl FnOnce(&BaseConsumer<C>) -> T + Send + 'static,
    ) -> Result<T, AskError> {
        self.ask_within(limit + STUCK, job).await
    }

    async fn ask_within<T: Send + 'static>(
        &self,
        limit: Duration,
        job: impl FnOnce(&BaseConsumer<C>) -> T + Send + 'static,
    ) -> Result<T, AskError> {
        let (answer, answered) = oneshot::channel();
        let job: Job<C> = Box::new(move |consumer| {
            // The caller may have given up meanwhile.
            let _ = answer.send(job(consumer));
        });
        if !self.stuck.load(Ordering::Relaxed) && self.jobs.send(job).is_ok() {
            if let Ok(Ok(answer)) = tokio::time::timeout(limit, answered).await {
                return Ok(answer);
            }
            self.stuck.store(true, Ordering::Relaxed);
            tracing::warn!(
                "librdkafka deadlocked (confluentinc/librdkafka#5476): the consumer is abandoned, and its process ends"
            );
        }
        Err(AskError::Stuck)
    }

    /// The offsets that the consumer's group has committed for these partitions; none where it has not. Offsets of an open
    /// transaction are waited for if consumers read committed (KIP-447).
    pub(crate) async fn committed(
        &self,
        topic: &str,
        partitions: &[i32],
        limit: Duration,
    ) -> Result<BTreeMap<i32, Option<i64>>, AskError> {
        let mut list = TopicPartitionList::new();
        for partition in partitions {
            list.add_partition(topic, *partition);
        }
        let ask = move |consumer: &BaseConsumer<_>| consumer.committed_offsets(list, limit);
        let reply = match self.ask(limit, ask).await? {
            // Apache Kafka answers that a new group has no offsets, and some other brokers that there is no such group.
            Err(error) if error.rdkafka_error_code() == Some(RDKafkaErrorCode::GroupIdNotFound) => {
                return Ok(partitions.iter().map(|partition| (*partition, None)).collect());
            }
            reply => reply?,
        };
        let reply = reply.elements().into_iter();
        Ok(reply.map(|one| Ok((one.partition(), known(&one)?))).collect::<KafkaResult<_>>()?)
    }

    /// Whether it did not come back from a call.
    pub(crate) fn is_stuck(&self) -> bool {
        self.stuck.load(Ordering::Relaxed)
    }

    /// Does nothing for `silent`, and then ends. Nobody waits for it.
    pub(crate) fn abandon(self, silent: Duration) {
        // Without its thread there is nothing to keep silent.
        let _ = self.jobs.send(Box::new(move |consumer| {
            stop_handing_out(consumer);
            std::thread::sleep(silent);
        }));
    }

    /// Ends the consumer within bounded time.
    pub(crate) async fn close(self) {
        let _ = self.jobs.send(Box::new(stop_handing_out));
        drop(self.jobs);
        if !self.stuck.into_inner() {
            let _ = tokio::time::timeout(CLOSE_LIMIT, self.ended).await;
        }
    }
}

/// Otherwise a member of KIP-848 that has exceeded `max.poll.interval.ms` never closes, and keeps a core busy: every poll adds a debug line to
/// its queue, ahead of the revocation that it waits for.
fn give_up_lost_partitions<C: ConsumerContext>(consumer: &BaseConsumer<C>) {
    if consumer.assignment_lost()
        && matches!(consumer.rebalance_protocol(), RebalanceProtocol::Cooperative)
        && let Err(error) =
            consumer.assignment().and_then(|lost| consumer.incremental_unassign(&lost))
    {
        tracing::debug!(%error, "cannot unassign the partitions of a consumer that is closing");
    }
}

/// From now on no poll returns a record. The library itself polls a consumer that it closes: one that commits by itself would
/// commit records that were never delivered.
fn stop_handing_out<C: ConsumerContext>(consumer: &BaseConsumer<C>) {
    let paused = consumer.assignment().and_then(|assigned| consumer.pause(&assigned));
    if let Err(error) = paused {
        tracing::debug!(%error, "cannot pause a consumer that is closing");
    }
}

/// Waits up to `wait` for a first record, then takes what is there, up to `most` records. Ends early when `interrupted` says
/// so; a record that came together with the interruption is returned separately from the others.
pub(crate) fn poll<C: ConsumerContext>(
    consumer: &BaseConsumer<C>,
    topic: &str,
    polled: &mut Polled,
    (wait, most): (Duration, usize),
    interrupted: impl Fn() -> bool,
) -> Option<Polled> {
    let deadline = Instant::now() + wait;
    while polled.lost.is_none() && polled.len() < most {
        let waits = polled.is_empty() && !interrupted();
        let left = deadline.saturating_duration_since(Instant::now());
        let Some(next) = consumer.poll(if waits { left } else { Duration::ZERO }) else { break };
        match next {
            Ok(message) if interrupted() => {
                let mut held = Polled::default();
                take(&mut held, topic, &message);
                return Some(held);
            }
            Ok(message) => take(polled, topic, &message),
            Err(KafkaError::PartitionEOF(partition)) => polled.ends.push(partition),
            Err(error) => match outcome::of_poll(&error) {
                (PollError::Passing, code) => polled.notes.push(code),
                (PollError::Lost, code) => {
                    polled.lost = Some(OpError { code, message: error.to_string() });
                }
            },
        }
        if interrupted() || (Instant::now() >= deadline && !polled.is_empty()) {
            break;
        }
    }
    polled.notes.dedup();
    None
}

fn varied(topic: &str, message: &BorrowedMessage<'_>) -> Option<(i64, Option<String>)> {
    let headers = message.headers()?.iter().map(|header| (header.key, header.value));
    let timestamp = message.timestamp();
    let create_time =
        timestamp.to_millis().filter(|_| matches!(timestamp, Timestamp::CreateTime(_)));
    Whole { key: message.key(), value: message.payload(), headers, create_time }
        .read(&format!("{topic}-{}", message.partition()))
}

fn take(polled: &mut Polled, topic: &str, message: &BorrowedMessage<'_>) {
    if let Some((value, corrupt)) = varied(topic, message) {
        let meta =
            RecordMeta { ts: message.timestamp().to_millis(), corrupt, ..RecordMeta::default() };
        return polled.push(message.partition(), message.offset(), value.into(), meta);
    }
    let header = || message.headers()?.iter().find(|header| header.key == payload::HEADER)?.value;
    let received = Received {
        partition: message.partition(),
        offset: message.offset(),
        timestamp: message.timestamp().to_millis(),
        key: message.key(),
        payload: message.payload().or_else(header),
    };
    polled.take(topic, received);
}

/// Runs blocking code on its own thread. Unlike the runtime's threads it is not awaited at exit: a client whose cluster is
/// gone may never finish shutting down.
///
/// # Errors
/// If no thread can be spawned. The closure is then dropped on the caller's thread.
pub(crate) fn spawn_detached<T: Send + 'static>(
    name: &str,
    run: impl FnOnce() -> T + Send + 'static,
) -> io::Result<oneshot::Receiver<T>> {
    let (sender, receiver) = oneshot::channel();
    std::thread::Builder::new().name(name.into()).spawn(move || {
        // The caller may have given up meanwhile.
        let _ = sender.send(run());
    })?;
    Ok(receiver)
}

/// The offset that librdkafka reports for a partition, if it has one.
pub(crate) fn known(reply: &TopicPartitionListElem<'_>) -> KafkaResult<Option<i64>> {
    reply.error()?;
    Ok(match reply.offset() {
        Offset::Offset(offset) => Some(offset),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::librdkafka::LogContext;

    #[tokio::test]
    async fn a_consumer_that_does_not_come_back_is_left_to_its_thread() {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", "127.0.0.1:1").set("group.id", "nobody");
        let reader = Reader::new(&config, LogContext::default()).unwrap();
        assert_eq!(reader.ask(Duration::ZERO, |_| 7).await.unwrap(), 7);
        let (let_go, held) = mpsc::channel::<()>();
        let limit = Duration::from_millis(50);
        let answer = reader.ask_within(limit, move |_| held.recv().is_ok()).await;
        assert!(matches!(answer, Err(AskError::Stuck)), "{answer:?}");
        // Nobody waits for it a second time, neither for an answer nor at its end.
        let asked = Instant::now();
        assert!(matches!(reader.ask(Duration::ZERO, |_| 7).await, Err(AskError::Stuck)));
        reader.close().await;
        assert!(asked.elapsed() < STUCK);
        drop(let_go);
    }
}
