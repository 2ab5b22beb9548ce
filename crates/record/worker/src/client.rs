//! One process's client: a producer and a consumer that no other process shares.

use crate::librdkafka::pair::{Expiry, LocalPair};
use crate::outcome;
use crate::plan::{ClientSettings, TopicSettings};
pub use crate::seam::{Answer, Polled};
use crate::seam::{AskError, Batch, Pair, Positions};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use rdkafka::error::KafkaResult;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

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

/// What a client is made from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup<'a> {
    pub(crate) bootstrap: &'a str,
    pub(crate) topic: &'a TopicSettings,
    pub(crate) settings: &'a ClientSettings,
    /// With this, everything must be sent in a transaction (see [`crate::transactions`]).
    pub(crate) transactional: Option<&'a Transactional>,
}

impl Setup<'_> {
    /// librdkafka refuses a message that may wait for longer than its transaction.
    pub(crate) fn send_timeout_ms(self) -> u64 {
        self.settings.send_timeout_ms.min(self.transactional.map_or(u64::MAX, |own| own.timeout_ms))
    }

    /// How far in the future a timestamp may be. A broker keeps a segment on its own disk until all its timestamps have passed.
    fn future_ms(self) -> u32 {
        if self.topic.is_tiered() { 3_000 } else { crate::varied::FUTURE_MS }
    }

    /// The group of a consumer whose partitions are assigned by hand.
    pub(crate) fn group(self) -> String {
        self.transactional
            .map_or_else(|| format!("{}-assign", self.topic.topic), |own| own.group.clone())
    }
}

/// Records that were enqueued in the producer.
pub struct Sending {
    answers: BoxStream<'static, Answer>,
    count: usize,
    /// How long an answer may take after the one before it, for which its record may have waited.
    limit: Duration,
    until: tokio::time::Instant,
    /// Ends the wait early.
    pub(crate) give_up: Option<CancellationToken>,
}

impl Sending {
    /// Waits for all responses. Each is paired with a reading of `clock` taken after it arrived. The clock is read before each wait
    /// and at the end, not for each record.
    pub async fn answers<T: Copy>(mut self, clock: impl Fn() -> T) -> Vec<(Answer, T)> {
        let (mut timed, mut fresh) = (Vec::with_capacity(self.count), Vec::new());
        let mut stamp = |fresh: &mut Vec<Answer>| {
            let now = clock();
            timed.extend(fresh.drain(..).map(|answer| (answer, now)));
        };
        for _ in 0..self.count {
            let mut answer = self.answers.next().now_or_never();
            if answer.is_none() {
                if !fresh.is_empty() {
                    self.until = tokio::time::Instant::now() + self.limit;
                }
                stamp(&mut fresh);
                let waiting =
                    tokio::time::timeout_at(self.until, self.answers.next()).map(Result::ok);
                answer = match &self.give_up {
                    Some(token) => token.run_until_cancelled(waiting).await.flatten(),
                    None => waiting.await,
                };
            }
            // A later answer would be taken for that of the next record.
            let Some(answer) = answer.flatten() else { break };
            fresh.push(answer);
        }
        stamp(&mut fresh);
        let unanswered = if tokio::time::Instant::now() < self.until {
            outcome::abandoned
        } else {
            outcome::stuck
        };
        timed.resize_with(self.count, || (Err(unanswered().into()), clock()));
        timed
    }
}

/// A producer and a consumer for one process.
pub struct Client {
    topic: String,
    pub(crate) pair: Box<dyn Pair>,
    send_limit: Duration,
    record_size: usize,
    varied: Option<u32>,
    /// By up to how many milliseconds the timestamps of its records are ahead, so that they are not in the order of their offsets.
    pub(crate) ahead_ms: Option<u32>,
    /// Whether it waits for records that were enqueued together before it enqueues more.
    pub(crate) awaits_bursts: bool,
    /// The next offset to read of each assigned partition, once known.
    positions: BTreeMap<i32, Option<i64>>,
    /// Where its last assignment began.
    pub(crate) starts: Positions,
    sequence: u64,
}

impl Client {
    /// Creates both with librdkafka, whatever library the run tests. No connection is made yet.
    ///
    /// # Errors
    /// When librdkafka refuses a property.
    pub fn new(
        bootstrap: &str,
        topic: &TopicSettings,
        settings: &ClientSettings,
    ) -> KafkaResult<Self> {
        let setup = Setup { bootstrap, topic, settings, transactional: None };
        Ok(Client::with(setup, Box::new(LocalPair::new(setup, None, Expiry::ByLibrary)?)))
    }

    pub(crate) fn with(setup: Setup<'_>, pair: Box<dyn Pair>) -> Self {
        Client {
            topic: setup.topic.topic.clone(),
            pair,
            send_limit: Duration::from_millis(setup.send_timeout_ms()) + Duration::from_secs(5),
            record_size: setup.settings.record_size,
            varied: setup.settings.varied_records.then(|| setup.future_ms()),
            ahead_ms: None,
            awaits_bursts: false,
            positions: BTreeMap::new(),
            starts: Positions::new(),
            sequence: 0,
        }
    }

    /// Ends the producer of a client that only reads. An idle one keeps connections.
    pub(crate) fn end_producer(&mut self) {
        self.pair.end_producer();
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
        let Client { sequence, record_size, ahead_ms, varied, .. } = *self;
        let answers = self.pair.send(Batch {
            topic,
            partition,
            values,
            tombstone,
            process,
            sequence,
            record_size,
            ahead_ms,
            varied,
            is_awaited: self.awaits_bursts,
        });
        self.sequence += values.len() as u64;
        Sending {
            answers,
            count: values.len(),
            limit: self.send_limit,
            until: tokio::time::Instant::now() + self.send_limit,
            give_up: None,
        }
    }

    /// Assigns exactly these partitions. Partitions that stay keep their position; new ones start at the offset that `start`
    /// returns, or at the beginning of the log if it returns none.
    ///
    /// If librdkafka has to query the log start, the response may come late, after a retry that no later assignment cancels, and
    /// then moves the consumer that reads that partition by then. So a client whose assignment changes gets explicit offsets.
    ///
    /// # Errors
    /// If the client refuses or does not respond.
    pub async fn assign(
        &mut self,
        partitions: &[i32],
        start: impl Fn(i32) -> Option<i64>,
    ) -> Result<(), AskError> {
        let positions: Positions =
            partitions.iter().map(|partition| (*partition, self.position(*partition))).collect();
        self.starts = positions
            .iter()
            .map(|(partition, kept)| (*partition, kept.or_else(|| start(*partition))))
            .collect();
        self.pair.assign(&self.starts).await?;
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

    /// The topic that is read.
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// Waits up to `wait` for a first record, then takes what is there, up to `most` records.
    pub async fn poll(&mut self, wait: Duration, most: usize) -> Polled {
        let polled = self.pair.poll(wait, most).await;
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
        self.pair.is_fatal()
    }

    /// Whether its consumer is stuck in a call.
    pub fn is_stuck(&self) -> bool {
        self.pair.is_stuck()
    }

    /// The low and the high watermark of a partition, from its leader.
    ///
    /// # Errors
    /// The client's error, including a timeout.
    pub async fn watermarks(
        &self,
        partition: i32,
        limit: Duration,
    ) -> Result<(i64, i64), AskError> {
        self.pair.watermarks(partition, limit).await
    }

    /// The offset of the first record of a partition at or after a time, in milliseconds since the Unix epoch; nothing if there
    /// is none.
    ///
    /// # Errors
    /// The client's error, including a timeout.
    pub async fn offset_for_time(
        &self,
        partition: i32,
        ms: i64,
        limit: Duration,
    ) -> Result<Option<i64>, AskError> {
        self.pair.offset_for_time(partition, ms, limit).await
    }

    /// Tears both clients down.
    pub async fn close(self) {
        self.pair.close().await;
    }
}
