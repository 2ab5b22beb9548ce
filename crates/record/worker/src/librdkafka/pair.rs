//! A producer and a consumer of librdkafka.
//!
//! `rd_kafka_send_offsets_to_transaction` checks its timeout only on a response, which never comes if a request is lost between two
//! coordinators of the group. So every call runs on its own thread, which is abandoned if the call does not return. That client is then
//! unusable, which is an error like any other.

use super::reader::{self, CLOSE_LIMIT, Reader, spawn_detached};
use super::{
    Epochs, LogContext, base_config, consumer_config, enable_debug, listed, sending, set_default,
};
use crate::client::Setup;
use crate::outcome;
use crate::seam::{
    Answer, AskError, Batch, Class, Pair, Polled, Positions, TxnCall, TxnError, code_of,
};
use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::BoxStream;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{FutureProducer, Producer};
use rdkafka::{Offset, TopicPartitionList};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How far a call of a transaction may exceed its timeout before it is abandoned.
const STUCK: Duration = Duration::from_secs(3);

/// Who gives up on the records of an idempotent producer when their send timeout has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expiry {
    /// librdkafka, as in an application. It then raises its epoch and sends its other unacknowledged batches again, which no broker can
    /// recognise as retries (librdkafka#4953).
    ByLibrary,
    /// Perjury. The producer keeps retrying in its epoch until it is closed, so only a broker can cause a duplicate.
    ByCaller,
}

pub(crate) struct LocalPair {
    topic: String,
    producer: Option<FutureProducer<LogContext>>,
    limits: sending::Limits,
    consumer: Reader<LogContext>,
    has_unanswered_end: Arc<AtomicBool>,
}

impl LocalPair {
    /// No connection is made yet.
    pub(crate) fn new(
        setup: Setup<'_>,
        epochs: Option<Epochs>,
        expiry: Expiry,
    ) -> KafkaResult<Self> {
        let Setup { bootstrap, topic, settings, transactional } = setup;
        let mut producer = base_config(bootstrap, settings);
        if let Some(transactional) = transactional {
            producer
                .set("transactional.id", &transactional.id)
                .set("transaction.timeout.ms", transactional.timeout_ms.to_string())
                .set("acks", "all")
                .set("enable.idempotence", "true");
            // When all brokers are down, librdkafka 2.16 would drop them and bootstrap anew, after which a transaction may hang. Other
            // clients need that: metadata in which all brokers are fenced makes them forget every address.
            set_default(&mut producer, "metadata.recovery.strategy", "none");
        }
        set_default(&mut producer, "acks", &settings.acks.to_string());
        set_default(&mut producer, "enable.idempotence", &settings.idempotence.to_string());
        // A transaction is aborted before its producer gets a new epoch.
        let is_untimed = expiry == Expiry::ByCaller
            && transactional.is_none()
            && producer.get("enable.idempotence") == Some("true");
        let own_timeout_ms = if is_untimed { 0 } else { setup.send_timeout_ms() };
        set_default(&mut producer, "message.timeout.ms", &own_timeout_ms.to_string());
        super::OF_PRODUCERS
            .iter()
            .for_each(|(name, value)| set_default(&mut producer, name, value));
        if epochs.is_some() {
            enable_debug(&mut producer, "eos");
        }

        let mut consumer = consumer_config(bootstrap, settings, &setup.group());
        set_default(&mut consumer, "enable.partition.eof", "true");
        set_default(&mut consumer, "auto.offset.reset", "error");
        let has_unanswered_end = Arc::<AtomicBool>::default();
        let tokens = super::Tokens::default();
        let created: FutureProducer<_> = producer.create_with_context(LogContext {
            epochs,
            has_unanswered_end: has_unanswered_end.clone(),
            tokens: tokens.clone(),
        })?;
        tokens.belong_to(created.client());
        Ok(LocalPair {
            topic: topic.topic.clone(),
            producer: Some(created),
            limits: sending::Limits {
                portion: sending::portion(&producer),
                timeout: is_untimed.then(|| Duration::from_millis(setup.send_timeout_ms())),
            },
            consumer: Reader::new(&consumer, LogContext::default())?,
            has_unanswered_end,
        })
    }

    fn producer(&self) -> KafkaResult<&FutureProducer<LogContext>> {
        self.producer
            .as_ref()
            .ok_or_else(|| KafkaError::ClientCreation("this client only reads".into()))
    }
}

#[async_trait]
impl Pair for LocalPair {
    fn send(&self, batch: Batch<'_>) -> BoxStream<'static, Answer> {
        match self.producer() {
            Ok(producer) => sending::send(producer, batch, self.limits),
            Err(error) => {
                let refused = Err(outcome::of_send(&error).into());
                futures::stream::repeat(refused).take(batch.values.len()).boxed()
            }
        }
    }

    async fn transact(&self, call: TxnCall<'_>, wait: Duration) -> Result<(), TxnError> {
        let producer = self.producer()?.clone();
        let ask: Box<dyn FnOnce() -> KafkaResult<()> + Send> = match call {
            TxnCall::Begin => return Ok(producer.begin_transaction()?),
            TxnCall::Init => Box::new(move || producer.init_transactions(wait)),
            TxnCall::Commit => Box::new(move || producer.commit_transaction(wait)),
            TxnCall::Abort => Box::new(move || producer.abort_transaction(wait)),
            TxnCall::SendOffsets(offsets) => {
                let asked =
                    self.consumer.ask(Duration::ZERO, |consumer| consumer.group_metadata()).await;
                let group = asked.map_err(|error| {
                    TxnError::own(Class::Fatal, &error.code(), error.to_string())
                })?;
                let (list, group) =
                    (listed(&self.topic, offsets)?, group.ok_or(KafkaError::Canceled)?);
                Box::new(move || producer.send_offsets_to_transaction(&list, &group, wait))
            }
        };
        let answered = spawn_detached("transaction", ask)
            .map_err(|error| TxnError::own(Class::Fatal, "no-thread", error.to_string()))?;
        match tokio::time::timeout(wait + STUCK, answered).await {
            Ok(Ok(ended)) => Ok(ended?),
            Ok(Err(_)) => {
                Err(TxnError::own(Class::Fatal, "client-panicked", "the call has no answer"))
            }
            Err(_) => Err(TxnError::own(
                Class::Fatal,
                "client-stuck",
                "librdkafka did not return within its own time limit and 3 s more",
            )),
        }
    }

    fn take_unanswered_end(&self) -> bool {
        self.has_unanswered_end.swap(false, Ordering::Relaxed)
    }

    fn is_fatal(&self) -> bool {
        self.producer.as_ref().is_some_and(|own| own.client().fatal_error().is_some())
    }

    fn end_producer(&mut self) {
        if let Some(producer) = self.producer.take() {
            tokio::task::spawn_blocking(move || drop(producer));
        }
    }

    async fn assign(&mut self, starts: &Positions) -> Result<(), AskError> {
        let mut list = TopicPartitionList::new();
        for (partition, start) in starts {
            list.add_partition_offset(
                &self.topic,
                *partition,
                start.map_or(Offset::Beginning, Offset::Offset),
            )?;
        }
        Ok(self.consumer.ask(Duration::ZERO, move |consumer| consumer.assign(&list)).await??)
    }

    async fn poll(&mut self, wait: Duration, most: usize) -> Polled {
        let topic = self.topic.clone();
        let asked = self.consumer.ask(wait, move |consumer| {
            let mut polled = Polled::default();
            reader::poll(consumer, &topic, &mut polled, (wait, most), || false);
            polled
        });
        asked.await.unwrap_or_else(Polled::lost_by)
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.consumer.committed(&self.topic, partitions, limit).await
    }

    async fn watermarks(&self, partition: i32, limit: Duration) -> Result<(i64, i64), AskError> {
        let topic = self.topic.clone();
        let ask = move |consumer: &BaseConsumer<_>| {
            super::watermarks::fetch(consumer, &topic, partition, limit)
        };
        Ok(self.consumer.ask(limit, ask).await??)
    }

    async fn offset_for_time(
        &self,
        partition: i32,
        ms: i64,
        limit: Duration,
    ) -> Result<Option<i64>, AskError> {
        let mut asked = TopicPartitionList::new();
        asked.add_partition_offset(&self.topic, partition, Offset::Offset(ms))?;
        let ask = move |consumer: &BaseConsumer<_>| consumer.offsets_for_times(asked, limit);
        let answer = self.consumer.ask(limit, ask).await??;
        let one = answer.elements().into_iter().next();
        Ok(one.map_or(Ok(None), |one| reader::known(&one))?)
    }

    fn is_stuck(&self) -> bool {
        self.consumer.is_stuck()
    }

    /// Off the async threads, since librdkafka waits for its own.
    async fn close(self: Box<Self>) {
        let LocalPair { producer, consumer, .. } = *self;
        let closing = spawn_detached("producer", move || drop(producer));
        consumer.close().await;
        // A client that does not end in time is left to its thread; the run continues.
        if let Ok(closing) = closing {
            let _ = tokio::time::timeout(CLOSE_LIMIT, closing).await;
        }
    }
}

impl From<KafkaError> for TxnError {
    fn from(error: KafkaError) -> Self {
        let message = error.to_string();
        let KafkaError::Transaction(inner) = &error else {
            return TxnError { class: Class::Abortable, code: code_of(&error), message };
        };
        let class = if inner.is_fatal() {
            Class::Fatal
        } else if inner.txn_requires_abort() {
            Class::Abortable
        } else if inner.is_retriable() {
            Class::Retriable
        } else {
            Class::Refused
        };
        TxnError { class, code: inner.name(), message: inner.string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rdkafka::error::RDKafkaErrorCode as Code;

    #[test]
    fn an_error_outside_of_the_transaction_calls_means_abort() {
        let trouble = TxnError::from(KafkaError::Flush(Code::OperationTimedOut));
        assert_eq!(trouble.class, Class::Abortable);
        assert_eq!(trouble.code, "OperationTimedOut");
        assert_eq!(TxnError::from(KafkaError::Canceled).code, "unmapped");
    }
}
