//! One process's client: a librdkafka producer and consumer that no other process shares.

use crate::outcome;
use crate::payload;
use crate::plan::{ClientSettings, TopicSettings};
use crate::progress::Progress;
use crate::properties;
use crate::reader::{self, AskError, CLOSE_LIMIT, Reader, spawn_detached};
use crate::recorder::{Draft, Recorder};
use futures::FutureExt;
use parking_lot::Mutex;
use perjury_history::note::Observation;
use perjury_history::{OpError, Record, RecordMeta};
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::{BorrowedMessage, Header, Headers, Message, OwnedHeaders};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord, Producer};
use rdkafka::util::current_time_millis;
use rdkafka::{Offset, TopicPartitionList};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Hands librdkafka's logs and errors to `tracing`, where they are silent unless asked for.
#[derive(Debug, Default)]
pub struct LogContext {
    epochs: Option<Epochs>,
}

/// Records each new epoch of an idempotent producer. Brokers recognise retries by their sequence numbers, which restart with each
/// epoch, so a retry in a new epoch is written again.
#[derive(Debug)]
pub struct Epochs {
    recorder: Arc<Recorder>,
    progress: Arc<Progress>,
    /// The process whose producer it is.
    producer: u32,
    /// Why the next epoch is to begin, as librdkafka says it.
    reason: Mutex<Option<String>>,
}

impl Epochs {
    /// Those of this process's producer.
    pub(crate) fn new(recorder: Arc<Recorder>, progress: Arc<Progress>, producer: u32) -> Self {
        Epochs { recorder, progress, producer, reason: Mutex::default() }
    }

    fn hear(&self, message: &str) {
        if message.contains("epoch bump") {
            self.reason.lock().get_or_insert_with(|| message.to_owned());
        } else if message.contains("bumped epoch") {
            self.progress.epochs_raised.fetch_add(1, Ordering::Relaxed);
            let reason = self.reason.lock().take();
            let line = message.to_owned();
            let seen = Observation::ProducerEpoch { producer: self.producer, reason, line };
            // A failed recorder also fails its next caller.
            let _ = self.recorder.record(Draft::note(seen));
        }
    }
}

impl ClientContext for LogContext {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(
        &self,
        config: Option<&str>,
    ) -> Result<OAuthToken, Box<dyn std::error::Error>> {
        properties::token::for_librdkafka(config)
    }

    fn log(&self, level: RDKafkaLogLevel, fac: &str, message: &str) {
        tracing::debug!(target: "librdkafka", ?level, fac, "{message}");
        if let Some(epochs) = self.epochs.as_ref().filter(|_| fac == "DRAIN") {
            epochs.hear(message);
        }
    }

    fn error(&self, error: KafkaError, reason: &str) {
        tracing::debug!(target: "librdkafka", %error, "{reason}");
    }
}

impl ConsumerContext for LogContext {}

/// Where a newly assigned partition is read from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartAt {
    /// The start of the log, which librdkafka has to ask for. Only for the first assignment of a client.
    Beginning,
    /// Some records before the last acknowledged one, as an offset that is known here.
    ///
    /// librdkafka's own offset relative to the end is not used: after two assignments in quick succession, a late response to the
    /// first one's offset query moves the consumer of the second one back.
    Recent,
}

/// The result of a poll.
#[derive(Debug, Default)]
pub struct Polled {
    /// Records by partition, in the order received.
    pub records: BTreeMap<i32, Vec<Record>>,
    /// Partitions whose end was reported.
    pub ends: Vec<i32>,
    /// Errors after which librdkafka recovers by itself.
    pub notes: Vec<String>,
    /// The error after which this consumer cannot continue.
    pub lost: Option<OpError>,
}

impl Polled {
    /// How many records.
    pub fn len(&self) -> usize {
        self.records.values().map(Vec::len).sum()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// The offset after the last record of each partition.
    pub(crate) fn next_offsets(&self) -> impl Iterator<Item = (i32, i64)> {
        let last = |records: &Vec<Record>| records.last().and_then(|record| record.offset);
        self.records.iter().filter_map(move |(p, records)| Some((*p, last(records)? + 1)))
    }

    /// A poll that brought nothing but the end of its consumer.
    pub(crate) fn lost_by(error: AskError) -> Self {
        Polled { lost: Some(error.into()), ..Polled::default() }
    }
}

/// Common librdkafka properties: quick reconnects, since brokers restart here by design.
pub fn base_config(bootstrap: &str, settings: &ClientSettings) -> ClientConfig {
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", bootstrap)
        .set("client.id", "perjury")
        .set("socket.timeout.ms", "5000")
        .set("socket.connection.setup.timeout.ms", "2000")
        .set("reconnect.backoff.ms", "20")
        .set("reconnect.backoff.max.ms", "250")
        .set("retry.backoff.ms", "20")
        .set("retry.backoff.max.ms", "200")
        .set("topic.metadata.refresh.interval.ms", "5000")
        .set("topic.metadata.refresh.fast.interval.ms", "50")
        .set("allow.auto.create.topics", "false")
        // Clients' own metrics (KIP-714) are histograms of some 100 KB for each broker of each client, and clients come
        // and go with every fault.
        .set("enable.metrics.push", "false");
    // What the properties refer to was readable when the plan was made; a client without them fails by itself.
    match properties::for_librdkafka(&settings.properties) {
        Ok(all) => config.extend(all),
        Err(error) => tracing::error!(%error, "ignoring the client properties"),
    }
    config
}

/// What makes a client's producer transactional.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transactional {
    /// The `transactional.id`.
    pub id: String,
    /// The `transaction.timeout.ms`.
    pub timeout_ms: u64,
    /// The group for which transactions commit consumed offsets.
    pub group: String,
}

/// The offset that a record was acknowledged with, where it carries one, or the outcome that the table gives to librdkafka's error.
pub type Answer = Result<Option<i64>, Box<outcome::Outcome>>;

/// Records that were enqueued in the producer.
pub struct Sending {
    sent: Vec<Result<DeliveryFuture, Box<outcome::Outcome>>>,
    until: tokio::time::Instant,
    /// Ends the wait early.
    pub(crate) give_up: Option<CancellationToken>,
}

impl Sending {
    /// Waits for all responses. Each is paired with a reading of `clock` taken after it arrived. The clock is read before each wait
    /// and at the end, not for each record.
    pub async fn answers<T: Copy>(self, clock: impl Fn() -> T) -> Vec<(Answer, T)> {
        let (mut timed, mut fresh) = (Vec::with_capacity(self.sent.len()), Vec::new());
        let mut stamp = |fresh: &mut Vec<Answer>| {
            let now = clock();
            timed.extend(fresh.drain(..).map(|answer| (answer, now)));
        };
        for sent in self.sent {
            let mut delivery = match sent {
                Ok(delivery) => delivery,
                Err(refusal) => {
                    fresh.push(Err(refusal));
                    continue;
                }
            };
            let mut delivered = (&mut delivery).now_or_never();
            if delivered.is_none() {
                stamp(&mut fresh);
                let waiting = tokio::time::timeout_at(self.until, delivery).map(Result::ok);
                delivered = match &self.give_up {
                    Some(token) => token.run_until_cancelled(waiting).await.flatten(),
                    None => waiting.await,
                };
            }
            fresh.push(match delivered {
                Some(Ok(Ok(delivery))) => Ok((delivery.offset >= 0).then_some(delivery.offset)),
                Some(Ok(Err((error, _)))) => Err(outcome::of_delivery(&error).into()),
                None if tokio::time::Instant::now() < self.until => {
                    Err(Box::new(outcome::Outcome {
                        kind: perjury_history::Kind::Info,
                        code: "no-answer".into(),
                        reason: "the run ended before the send did".into(),
                        mapped: true,
                    }))
                }
                // A producer that is gone reports nothing either.
                Some(Err(_)) | None => Err(Box::new(outcome::Outcome {
                    kind: perjury_history::Kind::Info,
                    code: "client-stuck".into(),
                    reason: "librdkafka reported no outcome within its own timeout and 5 s more"
                        .into(),
                    mapped: true,
                })),
            });
        }
        stamp(&mut fresh);
        timed
    }
}

/// A producer and a consumer for one process.
pub struct Client {
    topic: String,
    producer: Option<FutureProducer<LogContext>>,
    pub(crate) consumer: Reader<LogContext>,
    send_limit: Duration,
    record_size: usize,
    /// By up to how many milliseconds the timestamps of its records are ahead, so that they are not in the order of their offsets.
    pub(crate) ahead_ms: Option<u32>,
    /// The next offset to read of each assigned partition, once known.
    positions: BTreeMap<i32, Option<i64>>,
    sequence: u64,
}

impl Client {
    /// Creates both clients. No connection is made yet.
    ///
    /// # Errors
    /// When librdkafka refuses a property.
    pub fn new(
        bootstrap: &str,
        topic: &TopicSettings,
        settings: &ClientSettings,
    ) -> KafkaResult<Self> {
        Client::with(bootstrap, topic, settings, None, None)
    }

    /// Creates both clients. With `transactional`, everything must be sent in a transaction (see [`crate::transactions`]). `epochs`
    /// records the producer's epochs.
    ///
    /// # Errors
    /// When librdkafka refuses a property.
    pub fn with(
        bootstrap: &str,
        topic: &TopicSettings,
        settings: &ClientSettings,
        transactional: Option<&Transactional>,
        epochs: Option<Epochs>,
    ) -> KafkaResult<Self> {
        let mut producer = base_config(bootstrap, settings);
        let mut send_limit = settings.send_timeout_ms;
        if let Some(transactional) = transactional {
            producer
                .set("transactional.id", &transactional.id)
                .set("transaction.timeout.ms", transactional.timeout_ms.to_string())
                .set("acks", "all")
                .set("enable.idempotence", "true");
            // librdkafka refuses a message that may wait for longer than its transaction.
            send_limit = send_limit.min(transactional.timeout_ms);
        }
        set_default(&mut producer, "acks", &settings.acks.to_string());
        set_default(&mut producer, "enable.idempotence", &settings.idempotence.to_string());
        set_default(&mut producer, "message.timeout.ms", &send_limit.to_string());
        set_default(&mut producer, "request.timeout.ms", "3000");
        set_default(&mut producer, "linger.ms", "0");
        // More than a client ever has in flight, so that none is refused.
        set_default(&mut producer, "queue.buffering.max.messages", "1000000");
        if epochs.is_some() {
            enable_debug(&mut producer, "eos");
        }
        let group =
            transactional.map_or_else(|| format!("{}-assign", topic.topic), |t| t.group.clone());
        let mut consumer = consumer_config(bootstrap, settings, &group);
        set_default(&mut consumer, "enable.partition.eof", "true");
        set_default(&mut consumer, "auto.offset.reset", "error");
        Ok(Client {
            topic: topic.topic.clone(),
            producer: Some(producer.create_with_context(LogContext { epochs })?),
            consumer: Reader::new(&consumer, LogContext::default())?,
            send_limit: Duration::from_millis(send_limit) + Duration::from_secs(5),
            record_size: settings.record_size,
            ahead_ms: None,
            positions: BTreeMap::new(),
            sequence: 0,
        })
    }

    /// Ends the producer of a client that only reads. An idle one keeps connections, and half a percent of a core.
    pub(crate) fn end_producer(&mut self) {
        if let Some(producer) = self.producer.take() {
            tokio::task::spawn_blocking(move || drop(producer));
        }
    }

    pub(crate) fn producer(&self) -> KafkaResult<&FutureProducer<LogContext>> {
        self.producer.as_ref().ok_or_else(|| {
            rdkafka::error::KafkaError::ClientCreation("this client only reads".into())
        })
    }

    /// Enqueues records without waiting for their acknowledgements; the producer batches them. They are sent as tombstones (records
    /// without a payload) if requested.
    pub fn enqueue(
        &mut self,
        process: u32,
        (topic, partition): (&str, i32),
        values: &[i64],
        tombstone: bool,
    ) -> Sending {
        let (key, mut body) = (format!("{topic}-{partition}"), String::new());
        let send = |&value: &i64| {
            let payload = payload::Payload { value, process, sequence: self.sequence, key: &key };
            self.sequence += 1;
            payload.encode(self.record_size, &mut body);
            let record = FutureRecord::to(topic).partition(partition);
            let record_key = payload::record_key(value);
            let mut record = record.key(&*record_key);
            record.timestamp = self
                .ahead_ms
                .map(|most| current_time_millis() + i64::from(payload::drawn(value, most)));
            record = if tombstone {
                let header = Header { key: payload::HEADER, value: Some(&body) };
                record.headers(OwnedHeaders::new().insert(header))
            } else {
                record.payload(&body)
            };
            let sent =
                self.producer().and_then(|own| own.send_result(record).map_err(|(error, _)| error));
            sent.map_err(|error| outcome::of_send(&error).into())
        };
        let sent = values.iter().map(send).collect();
        Sending { sent, until: tokio::time::Instant::now() + self.send_limit, give_up: None }
    }

    /// Assigns exactly these partitions. Partitions that stay keep their position; new ones start at the offset that `start`
    /// returns, or at the beginning of the log if it returns none.
    ///
    /// If librdkafka has to query the log start, the response may come late, after a retry that no later assignment cancels, and
    /// then moves the consumer that reads that partition by then. So a client whose assignment changes gets explicit offsets.
    ///
    /// # Errors
    /// If librdkafka refuses or does not respond.
    pub async fn assign(
        &mut self,
        partitions: &[i32],
        start: impl Fn(i32) -> Option<i64>,
    ) -> Result<(), AskError> {
        let mut list = TopicPartitionList::new();
        let mut positions = BTreeMap::new();
        for &partition in partitions {
            let kept = self.positions.get(&partition).copied().flatten();
            let offset =
                kept.or_else(|| start(partition)).map_or(Offset::Beginning, Offset::Offset);
            list.add_partition_offset(&self.topic, partition, offset)?;
            positions.insert(partition, kept);
        }
        self.consumer.ask(Duration::ZERO, move |consumer| consumer.assign(&list)).await??;
        self.positions = positions;
        Ok(())
    }

    /// Reads these partitions again from these offsets; the others keep their position, or begin where `start` says if nothing was
    /// read of them.
    ///
    /// # Errors
    /// As [`Client::assign`].
    pub async fn rewind(
        &mut self,
        offsets: &BTreeMap<i32, i64>,
        start: impl Fn(i32) -> Option<i64>,
    ) -> Result<(), AskError> {
        for (partition, offset) in offsets {
            self.positions.insert(*partition, Some(*offset));
        }
        let all: Vec<i32> = self.positions.keys().copied().collect();
        self.assign(&all, start).await
    }

    /// The partitions that librdkafka was given, each with the offset at which it must start.
    #[cfg(test)]
    pub(crate) async fn assigned_offsets(&self) -> Vec<(i32, Option<i64>)> {
        let asked = self.consumer.ask(Duration::ZERO, |consumer| consumer.assignment()).await;
        let list = asked.unwrap().unwrap();
        let offset = |offset| if let Offset::Offset(at) = offset { Some(at) } else { None };
        list.elements().iter().map(|e| (e.partition(), offset(e.offset()))).collect()
    }

    /// The topic that is read.
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// Waits up to `wait` for a first record, then takes what is there, up to `most` records.
    pub async fn poll(&mut self, wait: Duration, most: usize) -> Polled {
        let topic = self.topic.clone();
        let asked = self.consumer.ask(wait, move |consumer| {
            let mut polled = Polled::default();
            reader::poll(consumer, &topic, &mut polled, (wait, most), || false);
            polled
        });
        let polled = asked.await.unwrap_or_else(Polled::lost_by);
        for (partition, offset) in polled.next_offsets() {
            self.positions.insert(partition, Some(offset));
        }
        polled
    }

    /// The next offset to read of a partition, if a record of it was read.
    pub fn position(&self, partition: i32) -> Option<i64> {
        self.positions.get(&partition).copied().flatten()
    }

    /// Whether its producer refuses everything from now on.
    pub(crate) fn is_fatal(&self) -> bool {
        self.producer.as_ref().is_some_and(|own| own.client().fatal_error().is_some())
    }

    /// Whether its consumer is stuck in a call.
    pub fn is_stuck(&self) -> bool {
        self.consumer.is_stuck()
    }

    /// The low and the high watermark of a partition, from its leader.
    ///
    /// # Errors
    /// librdkafka's error, including a timeout.
    pub async fn watermarks(
        &self,
        partition: i32,
        limit: Duration,
    ) -> Result<(i64, i64), AskError> {
        let topic = self.topic.clone();
        let ask =
            move |consumer: &BaseConsumer<_>| consumer.fetch_watermarks(&topic, partition, limit);
        Ok(self.consumer.ask(limit, ask).await??)
    }

    /// The offset of the first record of a partition at or after a time, in milliseconds since the Unix epoch; nothing if there
    /// is none.
    ///
    /// # Errors
    /// librdkafka's error, including a timeout.
    pub async fn offset_for_time(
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

    /// Tears both clients down, off the async threads since librdkafka waits for its own.
    pub async fn close(self) {
        let Client { producer, consumer, .. } = self;
        let closing = spawn_detached("producer", move || drop(producer));
        consumer.close().await;
        // A client that does not end in time is left to its thread; the run continues.
        if let Ok(closing) = closing {
            let _ = tokio::time::timeout(CLOSE_LIMIT, closing).await;
        }
    }
}

/// The configuration that all consumers share.
pub(crate) fn consumer_config(
    bootstrap: &str,
    settings: &ClientSettings,
    group: &str,
) -> ClientConfig {
    let mut config = base_config(bootstrap, settings);
    set_default(&mut config, "group.id", group);
    set_default(&mut config, "enable.auto.commit", "false");
    set_default(&mut config, "isolation.level", settings.isolation_level.as_str());
    set_default(&mut config, "fetch.wait.max.ms", "50");
    set_default(&mut config, "fetch.error.backoff.ms", "50");
    set_default(&mut config, "check.crcs", "true");
    config
}

/// Has librdkafka log what it does about this, one of its `debug` contexts.
pub(crate) fn enable_debug(config: &mut ClientConfig, context: &str) {
    let debug = match config.get("debug") {
        Some(more) => format!("{more},{context}"),
        None => context.into(),
    };
    config.set("debug", debug).set_log_level(RDKafkaLogLevel::Debug);
}

pub(crate) fn set_default(config: &mut ClientConfig, name: &str, value: &str) {
    if config.get(name).is_none() {
        config.set(name, value);
    }
}

/// Puts a message's record with the others of its partition.
pub(crate) fn take(polled: &mut Polled, topic: &str, message: &BorrowedMessage<'_>) {
    let partition = message.partition();
    let mut meta = RecordMeta {
        ts: message.timestamp().to_millis(),
        key: message.key().map(|k| String::from_utf8_lossy(k).into_owned()),
        ..RecordMeta::default()
    };
    let key = format!("{topic}-{partition}");
    // A tombstone has no payload; what it would carry is in a header.
    let header = || {
        let headers = message.headers()?;
        headers.iter().find(|h| h.key == payload::HEADER).and_then(|h| h.value)
    };
    let bytes = message.payload().or_else(header).unwrap_or_default();
    let value = payload::decode(bytes, &key, &mut meta);
    let record = Record { offset: Some(message.offset()), value, meta: Some(Box::new(meta)) };
    polled.records.entry(partition).or_default().push(record);
}
