//! Hands records to a producer of librdkafka.
//!
//! An idempotent producer sends no further batch while five *records* of a partition are in flight, and its thread spins for as long as
//! one waits (`rd_kafka_toppar_producer_serve`). Behind a paused leader, a few clients would take every core from the cluster. So where the
//! order allows it, a batch waits here until librdkafka would send it.

use super::LogContext;
use crate::outcome::{self, Outcome};
use crate::payload;
use crate::seam::{Answer, Batch};
use crate::varied::Contents;
use futures::StreamExt;
use futures::stream::BoxStream;
use rdkafka::ClientConfig;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord};
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// `RD_KAFKA_IDEMP_MAX_INFLIGHT`.
const IN_FLIGHT_MAX: usize = 5;

/// A record's delivery, and when it is given up unless librdkafka does that.
type Enqueued = Result<(DeliveryFuture, Option<Instant>), Box<Outcome>>;

/// What is kept to on behalf of a producer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// See [`portion`].
    pub(super) portion: Option<usize>,
    /// How long a record's acknowledgement is waited for, if the producer has no timeout of its own.
    pub(super) timeout: Option<Duration>,
}

/// How many records a producer with this configuration should get at a time, if that matters.
pub(super) fn portion(config: &ClientConfig) -> Option<usize> {
    let is_idempotent = config.get("enable.idempotence") == Some("true");
    config.get("batch.num.messages").filter(|_| is_idempotent)?.parse().ok()
}

struct Destination {
    producer: FutureProducer<LogContext>,
    topic: String,
    partition: i32,
    tombstone: bool,
    is_varied: bool,
    timeout: Option<Duration>,
}

impl Destination {
    fn enqueue(&self, value: i64, body: &str, timestamp: Option<i64>) -> Enqueued {
        let (key, varied) =
            (payload::record_key(value), self.is_varied.then(|| Contents::of(value)));
        let record = FutureRecord {
            timestamp,
            ..FutureRecord::to(&self.topic).partition(self.partition).key(key.as_bytes())
        };
        let first =
            || OwnedHeaders::new().insert(Header { key: payload::HEADER, value: Some(body) });
        let record = match &varied {
            Some(Contents { key, value, headers }) => {
                let add = |all: OwnedHeaders, (key, value): &(String, Option<Vec<u8>>)| {
                    all.insert(Header { key, value: value.as_deref() })
                };
                let headers = Some(headers.iter().fold(first(), add));
                FutureRecord { key: key.as_deref(), payload: value.as_deref(), headers, ..record }
            }
            None if self.tombstone => record.headers(first()),
            None => record.payload(body.as_bytes()),
        };
        match self.producer.send_result(record) {
            Ok(delivery) => {
                Ok((delivery, self.timeout.and_then(|limit| Instant::now().checked_add(limit))))
            }
            Err((error, _)) => Err(outcome::of_send(&error).into()),
        }
    }
}

async fn answer(enqueued: Enqueued) -> Answer {
    let timed_out = KafkaError::MessageProduction(RDKafkaErrorCode::MessageTimedOut);
    let delivered = match enqueued? {
        (delivery, None) => delivery.await,
        (delivery, Some(deadline)) => timeout_at(deadline, delivery)
            .await
            .map_err(|_| Box::new(outcome::of_delivery(&timed_out)))?,
    };
    match delivered {
        Ok(Ok(delivery)) => Ok((delivery.offset >= 0).then_some(delivery.offset)),
        Ok(Err((error, _))) => Err(outcome::of_delivery(&error).into()),
        // A producer that is gone reports nothing.
        Err(_) => Err(outcome::stuck().into()),
    }
}

pub(super) fn send(
    producer: &FutureProducer<LogContext>,
    batch: Batch<'_>,
    Limits { portion, timeout }: Limits,
) -> BoxStream<'static, Answer> {
    let Batch { topic, partition, tombstone, .. } = batch;
    let (producer, is_varied) = (producer.clone(), batch.varied.is_some());
    let to =
        Destination { producer, topic: topic.into(), partition, tombstone, is_varied, timeout };
    let is_needed =
        |size: &usize| batch.is_awaited && batch.values.len() > IN_FLIGHT_MAX.max(*size);
    let Some(size) = portion.filter(is_needed) else {
        let all = batch.each(|value, body, timestamp| to.enqueue(value, body, timestamp));
        return futures::stream::iter(all).then(answer).boxed();
    };
    let records = batch.each(|value, body, timestamp| (value, body.to_owned(), timestamp));
    let waiting = records
        .into_iter()
        .map(move |(value, body, timestamp)| to.enqueue(value, &body, timestamp));
    let portions = Portions { waiting, size, in_flight: VecDeque::new(), failure: None };
    futures::stream::unfold(portions, Portions::next).take(batch.values.len()).boxed()
}

struct Portions<I> {
    /// Taking a record from here enqueues it.
    waiting: I,
    size: usize,
    in_flight: VecDeque<Enqueued>,
    /// Records that wait behind one that fails are never sent, and share its outcome.
    failure: Option<Box<Outcome>>,
}

impl<I: ExactSizeIterator<Item = Enqueued>> Portions<I> {
    async fn next(mut self) -> Option<(Answer, Self)> {
        while self.failure.is_none()
            && self.in_flight.len() < IN_FLIGHT_MAX
            && self.waiting.len() > 0
        {
            self.in_flight.extend(self.waiting.by_ref().take(self.size));
        }
        let next = match self.in_flight.pop_front() {
            Some(oldest) => answer(oldest).await,
            None => Err(self.failure.clone()?),
        };
        self.failure = self.failure.or_else(|| next.clone().err());
        Some((next, self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use rdkafka::mocking::MockCluster;
    use rdkafka::producer::Producer;

    #[tokio::test]
    async fn records_wait_until_they_can_be_sent_and_each_has_its_answer() {
        let cluster = MockCluster::new(1).unwrap();
        cluster.create_topic("t", 1, 1).unwrap();
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", cluster.bootstrap_servers());
        config.set("enable.idempotence", "true").set("batch.num.messages", "2");
        let producer = config.create_with_context(LogContext::default()).unwrap();
        let values = Vec::from_iter(0..100);
        let batch = Batch {
            topic: "t",
            partition: 0,
            values: &values,
            tombstone: false,
            process: 0,
            sequence: 0,
            record_size: 0,
            ahead_ms: None,
            varied: None,
            is_awaited: true,
        };
        cluster.broker_down(1).unwrap();
        let limits = Limits { portion: portion(&config), timeout: None };
        let mut answers = send(&producer, batch, limits);
        assert!(answers.next().now_or_never().is_none());
        // The count includes events that wait to be served.
        assert!((6..50).contains(&producer.in_flight_count()));
        cluster.broker_up(1).unwrap();
        let offsets: Vec<_> = answers.map(|answer| answer.unwrap().unwrap()).collect().await;
        assert_eq!(offsets, values);

        let nowhere = send(&producer, Batch { partition: 7, ..batch }, limits);
        assert_eq!(nowhere.map(|answer| answer.is_err()).collect::<Vec<_>>().await, [true; 100]);
    }
}
