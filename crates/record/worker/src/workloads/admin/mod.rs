//! The workload `admin`: topics are created, extended and deleted, and records deleted, while others send and poll.
//!
//! One thread is the admin: it creates a small topic, sends to it, adds partitions, sends to these too, reads all of it
//! back, deletes its records and then the topic; in between it deletes old records of the topic under test. After each deletion it asks
//! where the log begins. All other threads do what they do in the workload `queue`.

mod destructive;
mod recreation;

use super::list_offsets::ask_for_bounds;
use super::{Clients, Description, InAudits, queue, threads};
use crate::client::StartAt;
use crate::generator::OpStream;
use crate::librdkafka::{LogContext, base_config};
use crate::pacing::Pacer;
use crate::plan::{ApiKey, TopicSettings, WorkerPlan};
use crate::recorder::Draft;
use crate::session::{Session, SessionError, Shared};
use perjury_history::{Kind, OpError, Operation, Payload};
use perjury_report::promise::Promise;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rdkafka::admin::{
    AdminClient, AdminOptions, NewPartitions, NewTopic, TopicReplication, TopicResult,
};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode as Code};
use rdkafka::{Offset, TopicPartitionList};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

pub(super) static DESCRIPTION: Description = Description {
    name: "admin",
    what: "clients create, extend and delete topics and delete records, while others send and poll",
    finds: &[
        "deleted-record-read",
        "lost-write",
        "lost-tail",
        "duplicate",
        "inconsistent-offsets",
        "nonmonotonic-poll",
        "poll-skip",
        "stale-read",
        "truncated-log",
        "corrupt-record",
    ],
    needs: "CreateTopics, CreatePartitions, DeleteTopics, DeleteRecords",
    coverage_min: &[
        ("ok create-topic", 1),
        ("ok create-partitions", 1),
        ("ok delete-topic", 1),
        ("ok delete-records", 2),
    ],
    promises: &[Promise::Deletion],
    apis: |_| &[ApiKey::DeleteTopics, ApiKey::DeleteRecords, ApiKey::CreatePartitions],
    options: &["destructive_admin"],
    audit: InAudits {
        first_turn: 3,
        weight: 1,
        requests: &[ApiKey::DeleteRecords],
        // The first topic has to be created, used and deleted by then: later, a former leader may excuse what a deletion left.
        warm_up_ms: 5_000,
        least_ms: 9_000,
        ..InAudits::PLAIN
    },
    clients: Clients {
        main_phase: |shared, stop| Box::pin(main_phase(shared, stop)),
        check,
        ..Clients::PLAIN
    },
    ..Description::PLAIN
};

fn check(plan: &WorkerPlan) -> Result<(), &'static str> {
    // rdkafka's admin client never asks for a token.
    if crate::properties::uses_tokens(plan.client.properties.expose()) {
        return Err(
            "the workload admin does not support OAUTHBEARER: choose another --workload, or another sasl.mechanism",
        );
    }
    Ok(())
}

/// How many of the newest records of a partition are left alone.
const KEPT: i64 = 25;
/// With `--destructive-admin`, one deletion in this many spares none of them.
const TO_THE_END_ONE_IN: u32 = 8;
/// The mean time between two operations of the administrator.
const PACE: Duration = Duration::from_millis(250);
/// How long a request may take.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);
/// How many partitions a small topic has at first, and how many later.
const PARTITIONS: (i32, i32) = (2, 3);
/// How many values each partition of a small topic gets.
const VALUES: usize = 3;
/// How often something on a small topic is tried: its leaders may be away.
const ATTEMPTS: usize = 8;

/// Runs all threads until their time is over or `stop` is cancelled. The first one administrates, if there are two.
pub(super) async fn main_phase(
    shared: Arc<Shared>,
    stop: CancellationToken,
) -> Result<(), SessionError> {
    threads(&shared, &stop, |turn| {
        let shared = shared.clone();
        async move {
            if turn.thread == 0 {
                Administrator::new(shared)?.run(turn).await
            } else {
                queue::run_thread(shared, turn).await
            }
        }
    })
    .await
}

struct Administrator {
    shared: Arc<Shared>,
    session: Session,
    admin: Arc<AdminClient<LogContext>>,
    stream: OpStream,
    rng: ChaCha8Rng,
    /// Up to where records of each partition were asked to be deleted.
    deleted: BTreeMap<i32, i64>,
    made: u32,
    destructive: destructive::State,
}

impl Administrator {
    fn new(shared: Arc<Shared>) -> Result<Self, SessionError> {
        let mut rng = ChaCha8Rng::seed_from_u64(shared.plan.seed ^ 0x0061_646d_696e);
        rng.set_stream(1);
        let config = base_config(&shared.bootstrap, &shared.plan.client);
        Ok(Administrator {
            session: Session::new(shared.clone(), 0)?,
            admin: Arc::new(config.create_with_context(LogContext::default())?),
            stream: OpStream::new(&shared.plan, 0),
            rng,
            deleted: BTreeMap::new(),
            made: 0,
            destructive: destructive::State::default(),
            shared,
        })
    }

    async fn run(mut self, mut turn: Pacer) -> Result<(), SessionError> {
        let mut turns = 0u32;
        while self.is_due(&mut turn).await {
            // Topic operations are slow; they get every fifth turn.
            if turns.is_multiple_of(5) {
                self.topic_life(&mut turn).await?;
            } else {
                self.delete_records().await?;
            }
            if self.shared.plan.options.destructive_admin.is_some() {
                self.change_group().await?;
                self.shorten_retention().await?;
            }
            turns += 1;
        }
        self.session.close().await;
        Ok(())
    }

    async fn is_due(&mut self, turn: &mut Pacer) -> bool {
        let gap = PACE.mul_f64(self.rng.random_range(0.2..1.8));
        turn.is_due(&self.shared, gap).await
    }

    /// One administrative request, as an operation. One of unknown outcome retires the process.
    async fn operation<T>(
        &mut self,
        operation: Operation,
        asked: Value,
        request: impl Future<Output = KafkaResult<T>>,
        reply: impl FnOnce(T) -> Result<Value, Code>,
    ) -> Result<bool, SessionError> {
        let asked = self.session.draft(Kind::Invoke, operation.function(), Payload::Json(asked));
        let answer = async {
            let answer = match tokio::time::timeout(REQUEST_LIMIT * 2, request).await {
                Ok(Ok(answer)) => reply(answer),
                Ok(Err(error)) => Err(code_of(&error)),
                Err(_) => Err(Code::OperationTimedOut),
            };
            let error =
                |code: Code| OpError { code: format!("{code:?}"), message: code.to_string() };
            answer.map_err(|code| (kind_of(code), error(code)))
        };
        self.record(asked, answer).await
    }

    /// Records an invocation, sends its request, and records the answer. Returns whether that is ok.
    async fn record(
        &mut self,
        asked: Draft,
        answer: impl Future<Output = Result<Value, (Kind, OpError)>>,
    ) -> Result<bool, SessionError> {
        self.shared.recorder.record(asked.clone())?;
        let done = match answer.await {
            Ok(value) => asked.ended(Kind::Ok).with_value(Payload::Json(value)),
            Err((kind, error)) => asked.ended(kind).with_error(error),
        };
        let kind = done.kind;
        self.shared.recorder.record(done)?;
        if kind == Kind::Info {
            self.session.retire().await?;
        }
        Ok(kind == Kind::Ok)
    }

    /// Deletes records of one partition up to some way before its end, or up to the last acknowledged one.
    async fn delete_records(&mut self) -> Result<(), SessionError> {
        let topic = self.shared.plan.topic.clone();
        let partition = self.rng.random_range(0..topic.partitions);
        let share = self.rng.random_range(1..=4);
        let end = self.shared.progress.last_acknowledged(partition).unwrap_or(0);
        let before = self.deleted.get(&partition).copied().unwrap_or(0);
        let takes_all = self.shared.plan.options.destructive_admin.is_some()
            && self.rng.random_ratio(1, TO_THE_END_ONE_IN);
        // Otherwise a part of what consumers that come new do not read any more.
        let offset = if takes_all { end + 1 } else { before + (end - KEPT - before) * share / 4 };
        if offset <= before {
            return Ok(());
        }
        self.deleted.insert(partition, offset);
        self.delete_below(&topic, partition, Offset::Offset(offset)).await?;
        ask_for_bounds(&mut self.session, partition).await
    }

    async fn delete_below(
        &mut self,
        topic: &TopicSettings,
        partition: i32,
        offset: Offset,
    ) -> Result<(), SessionError> {
        let key = topic.key(partition);
        let mut list = TopicPartitionList::new();
        list.add_partition_offset(&topic.topic, partition, offset)?;
        let admin = self.admin.clone();
        let options = options();
        let reply = |list: TopicPartitionList| {
            let mut low = Map::new();
            for element in list.elements() {
                element.error().map_err(|error| code_of(&error))?;
                let key = topic.key(element.partition());
                low.insert(key, json!(element.offset().to_raw()));
            }
            Ok(Value::Object(low))
        };
        let asked = json!({ key: offset.to_raw() });
        let request = admin.delete_records(&list, &options);
        self.operation(Operation::DeleteRecords, asked, request, reply).await?;
        Ok(())
    }

    /// A small topic is made, used, extended, used, read back and deleted.
    async fn topic_life(&mut self, turn: &mut Pacer) -> Result<(), SessionError> {
        let mut plan = self.shared.plan.clone();
        let name = format!("{}-{}", plan.topic.topic, self.made);
        self.made += 1;
        (plan.topic.topic, plan.topic.partitions) = (name.clone(), PARTITIONS.1);
        let replicas = plan.topic.replication_factor;
        let small = Arc::new(self.shared.with_plan(plan, Arc::default()));
        let (admin, options) = (self.admin.clone(), options());
        let asked = |partitions: i32| json!({"topic": name, "partitions": partitions});
        let has_predecessor =
            self.shared.plan.options.destructive_admin.is_some() && self.made.is_multiple_of(2);
        let is_created = if has_predecessor {
            self.create_twice(&small).await?
        } else {
            let new = NewTopic::new(&name, PARTITIONS.0, TopicReplication::Fixed(replicas));
            let request = admin.create_topics([&new], &options);
            let value = asked(PARTITIONS.0);
            self.operation(Operation::CreateTopic, value.clone(), request, first(value)).await?
        };
        if !is_created {
            return Ok(());
        }
        let mut user = Session::new(small.clone(), 0)?;
        if has_predecessor {
            self.fetch_old_offset(&mut user).await?;
        }
        user.go_on_as(&self.session);
        self.use_topic(&mut user, 0..PARTITIONS.0).await?;
        self.session.go_on_as(&user);
        if !self.is_due(turn).await {
            user.close().await;
            return Ok(());
        }
        let more = NewPartitions::new(&name, usize::try_from(PARTITIONS.1).unwrap_or(3));
        let request = admin.create_partitions([&more], &options);
        let value = asked(PARTITIONS.1);
        let extended = self
            .operation(Operation::CreatePartitions, value.clone(), request, first(value))
            .await?;
        user.go_on_as(&self.session);
        if extended {
            self.use_topic(&mut user, PARTITIONS.0..PARTITIONS.1).await?;
        }
        let partitions = if extended { PARTITIONS.1 } else { PARTITIONS.0 };
        read_back(&mut user, &small, partitions).await?;
        // Beyond the end, which must be refused; up to the end; and below the start, which must not move back.
        for offset in [Offset::Offset(1_000), Offset::End, Offset::Offset(0)] {
            self.session.go_on_as(&user);
            self.delete_below(&small.plan.topic, 0, offset).await?;
            user.go_on_as(&self.session);
            ask_for_bounds(&mut user, 0).await?;
        }
        self.session.go_on_as(&user);
        user.close().await;
        let request = admin.delete_topics(&[&name], &options);
        let value = json!({"topic": name});
        self.operation(Operation::DeleteTopic, value.clone(), request, first(value)).await?;
        Ok(())
    }

    /// Sends some values to each of the partitions.
    async fn use_topic(
        &mut self,
        user: &mut Session,
        partitions: std::ops::Range<i32>,
    ) -> Result<(), SessionError> {
        for partition in partitions {
            let mut accepted = 0;
            for _ in 0..ATTEMPTS {
                let value = self.stream.next_value();
                accepted += usize::from(user.send(partition, value).await?.is_some());
                if accepted == VALUES {
                    break;
                }
            }
        }
        Ok(())
    }
}

/// Reads a small topic from the beginning to what was acknowledged last, if that can be had.
async fn read_back(
    user: &mut Session,
    small: &Shared,
    partitions: i32,
) -> Result<(), SessionError> {
    let all: Vec<i32> = (0..partitions).collect();
    user.assign(&all, StartAt::Beginning).await?;
    for _ in 0..ATTEMPTS {
        user.poll(Duration::from_millis(500), small.plan.client.poll_records_max).await?;
        let read = |p: &i32| user.client().position(*p).unwrap_or(0);
        let acknowledged = |p: &i32| small.progress.highest_acknowledged(*p).unwrap_or(-1);
        if all.iter().all(|p| read(p) > acknowledged(p)) {
            break;
        }
    }
    Ok(())
}

fn options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(REQUEST_LIMIT)).operation_timeout(Some(REQUEST_LIMIT))
}

/// Reads the answer for the one topic that was asked for.
fn first(value: Value) -> impl FnOnce(Vec<TopicResult>) -> Result<Value, Code> {
    move |results| match results.into_iter().next() {
        Some(Ok(_)) => Ok(value),
        Some(Err((_, code))) => Err(code),
        None => Err(Code::Unknown),
    }
}

fn code_of(error: &KafkaError) -> Code {
    match error {
        KafkaError::AdminOp(code) => *code,
        other => other.rdkafka_error_code().unwrap_or(Code::Unknown),
    }
}

/// Whether a request that ended so definitely did nothing. librdkafka repeats requests, so that a topic which exists
/// already, or does not exist any more, may be the work of the attempt before.
fn kind_of(code: Code) -> Kind {
    match code {
        Code::InvalidPartitions
        | Code::InvalidReplicationFactor
        | Code::InvalidConfig
        | Code::PolicyViolation
        | Code::ClusterAuthorizationFailed
        | Code::TopicAuthorizationFailed
        | Code::OffsetOutOfRange
        | Code::InvalidArgument => Kind::Fail,
        _ => Kind::Info,
    }
}
