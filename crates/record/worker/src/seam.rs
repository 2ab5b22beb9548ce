//! What the worker needs of a client library. Values, positions, the clock and the outcomes of operations stay above it.

use crate::outcome::Outcome;
use crate::{payload, varied};
use async_trait::async_trait;
use futures::stream::BoxStream;
use perjury_history::{Kind, OpError, Record, RecordMeta, Scalar};
use rdkafka::error::KafkaError;
use std::collections::BTreeMap;
use std::time::Duration;

/// How far a call may exceed its timeout before the client counts as stuck.
pub(crate) const STUCK: Duration = Duration::from_secs(10);

/// Offsets by partition, where there is one.
pub(crate) type Positions = BTreeMap<i32, Option<i64>>;

/// The offset that a record was acknowledged with, where it carries one, or the outcome that the table gives to the client's error.
pub type Answer = Result<Option<i64>, Box<Outcome>>;

/// A producer, and a consumer of one topic whose partitions are assigned by hand.
#[async_trait]
pub(crate) trait Pair: Send + Sync {
    /// Enqueues records. Their answers come in the same order.
    fn send(&self, batch: Batch<'_>) -> BoxStream<'static, Answer>;
    /// Makes one attempt, which should be over within `wait`.
    async fn transact(&self, call: TxnCall<'_>, wait: Duration) -> Result<(), TxnError>;
    /// Whether an EndTxn request has gone unanswered since this was last asked, as far as the library tells.
    fn take_unanswered_end(&self) -> bool {
        false
    }
    /// Whether the producer refuses everything from now on.
    fn is_fatal(&self) -> bool;
    /// Frees what an unused producer holds.
    fn end_producer(&mut self);
    /// Assigns exactly these partitions, each at its offset or else at the start of its log.
    async fn assign(&mut self, starts: &Positions) -> Result<(), AskError>;
    async fn poll(&mut self, wait: Duration, most: usize) -> Polled;
    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError>;
    async fn watermarks(&self, partition: i32, limit: Duration) -> Result<(i64, i64), AskError>;
    async fn offset_for_time(
        &self,
        partition: i32,
        ms: i64,
        limit: Duration,
    ) -> Result<Option<i64>, AskError>;
    /// Whether the consumer did not come back from a call.
    fn is_stuck(&self) -> bool;
    /// Ends both within bounded time, and leaves an open transaction open.
    async fn close(self: Box<Self>);
}

/// A consumer of one topic that gets its partitions from a group.
#[async_trait]
pub(crate) trait Subscriber: Send + Sync {
    async fn subscribe(&self) -> Result<(), AskError>;
    /// A rebalance ends the poll. Records that came after it are held for the next.
    async fn poll(&mut self, wait: Duration, most: usize) -> (Polled, Vec<GroupEvent>);
    fn holds_records(&self) -> bool;
    fn identity(&self) -> Identity;
    async fn commit(
        &self,
        offsets: &BTreeMap<i32, i64>,
        limit: Duration,
    ) -> Result<(), CommitError>;
    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError>;
    /// Does nothing for `silent`, and then ends. Nobody waits for it.
    fn abandon(self: Box<Self>, silent: Duration);
    async fn close(self: Box<Self>);
}

/// A call of a transactional producer.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TxnCall<'a> {
    Init,
    Begin,
    SendOffsets(&'a BTreeMap<i32, i64>),
    Commit,
    Abort,
}

/// Records for one partition.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Batch<'a> {
    pub(crate) topic: &'a str,
    pub(crate) partition: i32,
    pub(crate) values: &'a [i64],
    /// A tombstone has no payload; what it would carry is in a header.
    pub(crate) tombstone: bool,
    pub(crate) process: u32,
    /// How many records the client has sent before.
    pub(crate) sequence: u64,
    pub(crate) record_size: usize,
    pub(crate) ahead_ms: Option<u32>,
    /// If the records are [varied](crate::varied): by how many milliseconds their timestamps may be in the future.
    pub(crate) varied: Option<u32>,
    /// Whether nothing else is sent until all of them are answered, if they are several.
    pub(crate) is_awaited: bool,
}

impl Batch<'_> {
    /// Gives the value, the payload and the chosen timestamp of each record to `send`.
    pub(crate) fn each<T>(&self, mut send: impl FnMut(i64, &str, Option<i64>) -> T) -> Vec<T> {
        let (key, mut body) = (format!("{}-{}", self.topic, self.partition), String::new());
        let one = |(&value, sequence): (&i64, u64)| {
            let now = rdkafka::util::current_time_millis;
            let ahead = self.ahead_ms.map(|most| now() + i64::from(payload::drawn(value, most)));
            let timestamp = ahead.or_else(|| Some(varied::timestamp(value, now(), self.varied?)));
            payload::Payload { value, process: self.process, sequence, key: &key }.encode_at(
                self.varied.and(timestamp),
                self.record_size,
                &mut body,
            );
            send(value, &body, timestamp)
        };
        self.values.iter().zip(self.sequence..).map(one).collect()
    }
}

/// A record as a consumer has it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Received<'a> {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: Option<i64>,
    pub(crate) key: Option<&'a [u8]>,
    /// Its value, or the header of a tombstone.
    pub(crate) payload: Option<&'a [u8]>,
}

/// The result of a poll.
#[derive(Debug, Default)]
pub struct Polled {
    /// Records by partition, in the order received.
    pub records: BTreeMap<i32, Vec<Record>>,
    /// Partitions whose end was reported.
    pub ends: Vec<i32>,
    /// Errors after which the client recovers by itself.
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

    /// Puts a record with the others of its partition.
    pub(crate) fn take(
        &mut self,
        topic: &str,
        Received { partition, offset, timestamp, key, payload }: Received<'_>,
    ) {
        let key = key.map(|key| String::from_utf8_lossy(key).into_owned());
        let mut meta = RecordMeta { ts: timestamp, key, ..RecordMeta::default() };
        let value = payload::decode(
            payload.unwrap_or_default(),
            &format!("{topic}-{partition}"),
            offset,
            &mut meta,
        );
        self.push(partition, offset, value, meta);
    }

    pub(crate) fn push(&mut self, partition: i32, offset: i64, value: Scalar, meta: RecordMeta) {
        self.records.entry(partition).or_default().push(Record {
            offset: Some(offset),
            value,
            meta: Some(Box::new(meta)),
        });
    }

    /// A poll that brought nothing but the end of its consumer.
    pub(crate) fn lost_by(error: AskError) -> Self {
        Polled { lost: Some(error.into()), ..Polled::default() }
    }
}

/// A rebalance event that a member received during a poll.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupEvent {
    /// `assigned`, `revoked`, or `lost` where the group decided without the member.
    pub what: &'static str,
    /// The partitions.
    pub partitions: Vec<i32>,
    /// The generation, or the member's epoch.
    pub generation: Option<i32>,
}

/// The member's identity at the coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Identity {
    /// The member id.
    pub member: String,
    /// The generation, or the member's epoch.
    pub generation: Option<i32>,
}

/// Why a commit did not succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitError {
    /// [`Kind::Fail`] or [`Kind::Info`].
    pub kind: Kind,
    /// Why.
    pub error: OpError,
}

/// The effect of an error on the producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// The producer cannot be used any more.
    Fatal,
    /// The transaction must be aborted; then the producer continues.
    Abortable,
    /// The same call may succeed later.
    Retriable,
    /// The call was refused; nothing changed.
    Refused,
}

/// Why a call of a transaction did not succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TxnError {
    /// Its effect on the producer.
    pub class: Class,
    /// A short stable name, for instance `_FENCED`.
    pub code: String,
    /// The client's message.
    pub message: String,
}

impl TxnError {
    /// An error that Perjury detects itself.
    pub fn own(class: Class, code: &str, message: impl Into<String>) -> Self {
        TxnError { class, code: code.into(), message: message.into() }
    }
}

impl From<TxnError> for OpError {
    fn from(error: TxnError) -> Self {
        OpError { code: error.code, message: error.message }
    }
}

/// Why a consumer call failed.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// The client did not return. The consumer is unusable.
    #[error("the client did not return within its own time limit and {} s more", STUCK.as_secs())]
    Stuck,
    /// librdkafka returned an error.
    #[error(transparent)]
    Kafka(#[from] KafkaError),
    /// Another library returned an error, or its driver has failed.
    #[error("{}", .0.message)]
    Driver(OpError),
}

impl AskError {
    /// A short stable name.
    pub(crate) fn code(&self) -> String {
        match self {
            AskError::Stuck => "client-stuck".into(),
            AskError::Kafka(error) => code_of(error),
            AskError::Driver(error) => error.code.clone(),
        }
    }
}

impl From<AskError> for OpError {
    fn from(error: AskError) -> Self {
        OpError { code: error.code(), message: error.to_string() }
    }
}

/// A short stable name of librdkafka's error.
pub(crate) fn code_of(error: &KafkaError) -> String {
    error.rdkafka_error_code().map_or_else(|| "unmapped".into(), |code| format!("{code:?}"))
}
