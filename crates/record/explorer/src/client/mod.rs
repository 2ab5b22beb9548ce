//! Turns the steps of one sequence into raw requests, and their responses into answers.

mod fetch;
mod groups;
mod logs;
mod records;
mod routes;
mod share;
mod topics;
mod transactions;

pub(crate) use topics::creation;

use bytes::Bytes;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Message, Request, StrBytes};
use perjury_cluster::Cluster;
use perjury_cluster::probe::{Checked, Connection, ProbeError};
use perjury_history::responses::Defect;
use perjury_sequences::{Answer, Failure, Op, Place, Step, Versions};
use perjury_wire::records::Batches;
use perjury_wire::{Api, PartitionResult, Response, TopicIds, api_name, error_name};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// What brokers are asked to wait at most, where a request has such a field.
const TIMEOUT_MS: i32 = 10_000;
/// The part of the timeout of a request that brokers get at least to learn of a change of a topic.
const SETTLING_ONE_IN: u32 = 4;
/// The pause before a request is repeated.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);

/// The requests by which the client only finds its way, or waits for a change. A step says nothing of them unless they fail.
const OF_CLIENT: [i16; 5] = [
    MetadataRequest::KEY,
    ListOffsetsRequest::KEY,
    CreateTopicsRequest::KEY,
    FetchRequest::KEY,
    ApiVersionsRequest::KEY,
];

/// What the user has set for all sequences.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) replication_factor: i16,
    /// The least time that a response may take.
    pub(crate) request_timeout: Duration,
    pub(crate) session_timeout_ms: i32,
    pub(crate) transaction_timeout_ms: i32,
}

impl Settings {
    /// From the properties of the clients. A member sends no heartbeats and a sequence may wait for a restart, so the defaults are long.
    pub(crate) fn new(replication_factor: i16, properties: &BTreeMap<String, String>) -> Settings {
        let given = |name: &str| {
            properties.get(name).and_then(|ms| ms.parse::<i32>().ok()).filter(|ms| *ms > 0)
        };
        Settings {
            replication_factor,
            request_timeout: Duration::from_millis(
                given("request.timeout.ms").unwrap_or(0).unsigned_abs().into(),
            ),
            session_timeout_ms: given("session.timeout.ms").unwrap_or(60_000),
            transaction_timeout_ms: given("transaction.timeout.ms").unwrap_or(300_000),
        }
    }

    /// A sequence ends well before a broker may abort its transactions.
    pub(crate) fn longest_sequence(self) -> Duration {
        Duration::from_millis(self.transaction_timeout_ms.min(300_000).unsigned_abs().into()) * 3
            / 4
    }
}

type Outcome<T = Answer> = Result<T, Interrupted>;

/// Why a step ends before its last request.
enum Interrupted {
    Failed(Failure),
    /// A request before the step's own got this error.
    Refused(i16),
}

impl From<Failure> for Interrupted {
    fn from(failure: Failure) -> Self {
        Interrupted::Failed(failure)
    }
}

impl From<ProbeError> for Interrupted {
    fn from(error: ProbeError) -> Self {
        Interrupted::Failed(match error {
            ProbeError::Closed { .. } => Failure::Closed,
            ProbeError::Timeout { .. } => Failure::TimedOut,
            ProbeError::Malformed { detail, .. } => Failure::Invalid(detail),
            other => Failure::NotSent(other.to_string()),
        })
    }
}

fn ended(code: i16) -> Answer {
    Answer { error: (code != 0).then(|| error_name(code)), ..Answer::default() }
}

fn succeeded(code: i16) -> Outcome<()> {
    if code == 0 { Ok(()) } else { Err(Interrupted::Refused(code)) }
}

fn invalid(sentence: &str) -> Interrupted {
    Failure::Invalid(sentence.to_owned()).into()
}

/// The result that a response has to have.
fn result<T>(found: Option<T>) -> Outcome<T> {
    found.ok_or_else(|| invalid("the response lacks the result that was asked for"))
}

/// The record batches of a response.
fn decoded(records: Bytes) -> Outcome<Batches> {
    Batches::read(records).ok_or_else(|| invalid("the records of the response do not decode"))
}

/// The versions of each request that Perjury can send.
pub(crate) fn known_versions() -> BTreeMap<i16, Versions> {
    macro_rules! of {
        ($($request:ty),*) => {
            [$((<$request>::KEY, Versions { oldest: <$request>::VERSIONS.min, newest: <$request>::VERSIONS.max })),*].into()
        };
    }
    of!(
        MetadataRequest,
        CreateTopicsRequest,
        CreatePartitionsRequest,
        DeleteTopicsRequest,
        DescribeConfigsRequest,
        IncrementalAlterConfigsRequest,
        ProduceRequest,
        FetchRequest,
        ListOffsetsRequest,
        DeleteRecordsRequest,
        InitProducerIdRequest,
        AddPartitionsToTxnRequest,
        AddOffsetsToTxnRequest,
        EndTxnRequest,
        TxnOffsetCommitRequest,
        OffsetCommitRequest,
        OffsetFetchRequest,
        OffsetDeleteRequest,
        DeleteGroupsRequest,
        JoinGroupRequest,
        SyncGroupRequest,
        LeaveGroupRequest,
        ConsumerGroupHeartbeatRequest,
        ShareGroupHeartbeatRequest,
        ShareFetchRequest,
        ShareAcknowledgeRequest
    )
}

/// The client of one sequence.
pub(crate) struct Client<'c> {
    cluster: &'c Cluster,
    /// How the names of its topics, groups and transactional ids begin.
    prefix: String,
    settings: Settings,
    /// T, in milliseconds since 1970.
    origin_ms: i64,
    timeout: Duration,
    /// Brokers learn of a change of a topic a little after it is acknowledged. They get so long for that.
    settling: Duration,
    connections: BTreeMap<String, Connection>,
    /// Until when a broker does not want to hear from this client (KIP-219).
    muted: BTreeMap<String, Instant>,
    /// Whether any has ever said so.
    pub(crate) was_throttled: bool,
    /// The API and the version of each request of the present step.
    sent: Vec<(i16, i16)>,
    topic_ids: TopicIds,
    routes: BTreeMap<String, routes::Route>,
    controller: Option<String>,
    sessions: BTreeMap<fetch::Consumer, fetch::Session>,
    coordinators: BTreeMap<String, String>,
    producers: BTreeMap<String, transactions::Instances>,
    groups: BTreeMap<String, groups::Members>,
    /// The topics that may exist.
    topics: Vec<String>,
    /// How many topics it has created only to see whether the brokers keep up.
    probes: u32,
}

impl<'c> Client<'c> {
    /// A client that waits for each response for `timeout`.
    pub(crate) fn new(
        cluster: &'c Cluster,
        prefix: String,
        settings: Settings,
        timeout: Duration,
    ) -> Self {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let origin_ms = i64::try_from(now.as_millis()).unwrap_or(0);
        let (connections, muted, sent, topic_ids, routes, sessions) = Default::default();
        let (coordinators, producers, groups, topics) = Default::default();
        Client {
            cluster,
            prefix,
            settings,
            origin_ms,
            timeout: timeout.max(settings.request_timeout),
            settling: timeout / SETTLING_ONE_IN,
            connections,
            muted,
            was_throttled: false,
            sent,
            topic_ids,
            routes,
            controller: None,
            sessions,
            coordinators,
            producers,
            groups,
            topics,
            probes: 0,
        }
    }

    /// Gives brokers at least this much time to learn of a change of a topic.
    pub(crate) fn settling_for(self, least: Duration) -> Self {
        Client { settling: self.settling.max(least), ..self }
    }

    /// Sends the requests of a step.
    pub(crate) async fn perform(&mut self, step: &Step) -> Answer {
        self.sent.clear();
        let outcome = self.send_all(step).await;
        let is_other = |(key, _): &&(i16, i16)| Some(&*api_name(*key)) != step.api();
        let last = self.sent.last().filter(is_other).filter(|_| outcome.is_err());
        let others = self
            .sent
            .iter()
            .filter(|(key, _)| !OF_CLIENT.contains(key))
            .filter(is_other)
            .chain(last);
        let (also_sent, ended_by) = (
            others.map(|(key, version)| (api_name(*key), *version)).collect(),
            last.map(|(key, _)| api_name(*key)),
        );
        let answer = match outcome {
            Ok(answer) => answer,
            Err(Interrupted::Refused(code)) => ended(code),
            Err(Interrupted::Failed(failure)) => {
                self.disconnect();
                Answer::failed(failure)
            }
        };
        Answer { also_sent, ended_by: ended_by.or(answer.ended_by), ..answer }
    }

    /// Performs a step. With `needs_proof`, the brokers must first show that they keep up with the changes of topics.
    pub(crate) async fn perform_after(&mut self, step: &Step, needs_proof: bool) -> Answer {
        if needs_proof && let Err(interrupted) = self.await_metadata().await {
            self.disconnect();
            if let Interrupted::Failed(failure @ (Failure::Lagging | Failure::Throttled)) =
                interrupted
            {
                return Answer::failed(failure);
            }
        }
        self.perform(step).await
    }

    async fn send_all(&mut self, step: &Step) -> Outcome {
        let version = step.version.unwrap_or(0);
        match &step.op {
            Op::CreateTopic(op) => self.create_topic(op, version).await,
            Op::DescribeTopic(op) => self.describe_topic(&op.topic, version, false).await,
            Op::AddPartitions(op) => self.add_partitions(op, version).await,
            Op::DeleteTopic(op) => self.delete_topic(&op.topic, version).await,
            Op::AlterSetting(op) => self.alter_setting(op, version).await,
            Op::DescribeSetting(op) => self.describe_setting(op, version).await,
            Op::Produce(op) => self.produce(op, version).await,
            Op::Fetch(op) => self.fetch(op, version).await,
            Op::LongPoll(op) => self.long_poll(op, version).await,
            Op::ListOffsets(op) => self.list_offsets(op, version).await,
            Op::DeleteRecords(op) => self.delete_records(op, version).await,
            Op::InitProducer(op) => self.init_producer(op, version).await,
            Op::EndTransaction(op) => self.end_transaction(op, version).await,
            Op::CommitOffset(op) => self.commit_offset(op, version).await,
            Op::FetchOffset(op) => self.fetch_offset(op, version).await,
            Op::DeleteOffsets(op) => self.delete_offsets(op, version).await,
            Op::JoinGroup(op) => self.join_group(op, version).await,
            Op::LeaveGroup(op) => self.leave_group(&op.group, version).await,
            Op::ShareFetch(op) => self.share_fetch(op, version).await,
            Op::Wait(op) => {
                tokio::time::sleep(Duration::from_millis(op.ms)).await;
                Ok(Answer::default())
            }
            Op::Restart(_) => {
                self.disconnect();
                self.forget_routes();
                Ok(Answer::default())
            }
        }
    }

    /// Drops its connections, on which a response may still be on its way.
    pub(crate) fn disconnect(&mut self) {
        self.connections.clear();
        self.sessions.clear();
    }

    /// Removes what the sequence has left. A failure here says nothing that a step could not show.
    pub(crate) async fn clean_up(mut self) {
        // What it leaves would cost the cluster more than these few requests.
        if self.muted.values().any(|until| *until > Instant::now() + self.timeout) {
            self.muted.clear();
            self.connections.clear();
        }
        let _ = self.close_sessions().await;
        let _ = self.abort_transactions().await;
        let _ = self.remove_groups().await;
        for topic in std::mem::take(&mut self.topics) {
            let _ = self.remove_topic(&topic).await;
        }
    }

    fn name(&self, own: &str) -> StrBytes {
        StrBytes::from_string(format!("{}{own}", self.prefix))
    }

    fn topic_name(&self, topic: &str) -> TopicName {
        TopicName(self.name(topic))
    }

    async fn connection(&mut self, address: &str) -> Outcome<&mut Connection> {
        Ok(match self.connections.entry(address.to_owned()) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(place) => {
                let connected =
                    self.cluster.security().connect(address, Instant::now() + self.timeout).await;
                place.insert(
                    connected.map_err(|error| {
                        Interrupted::Failed(Failure::NotSent(error.to_string()))
                    })?,
                )
            }
        })
    }

    /// The newest version up to `newest` of a request that a step needs besides its own.
    async fn version_of<Q: Request>(&mut self, address: &str, newest: i16) -> Outcome<i16> {
        Ok(self
            .connection(address)
            .await?
            .version::<Q>(Q::VERSIONS.min, newest.min(Q::VERSIONS.max))?)
    }

    /// Sends a request, and checks its response against the protocol.
    async fn ask<Q: Api>(
        &mut self,
        address: &str,
        request: &Q,
        version: i16,
    ) -> Outcome<Checked<Q::Response>> {
        self.send(address, request, version).await?;
        self.receive(address, request, version).await
    }

    /// Sends a request in the newest version that the broker has, and checks its response.
    async fn ask_in_newest<Q: Api>(
        &mut self,
        address: &str,
        request: &Q,
    ) -> Outcome<Checked<Q::Response>> {
        let version = self.version_of::<Q>(address, i16::MAX).await?;
        self.ask(address, request, version).await
    }

    async fn send<Q: Api>(&mut self, address: &str, request: &Q, version: i16) -> Outcome<()> {
        if let Some(&until) = self.muted.get(address) {
            tokio::time::sleep_until(until.min(Instant::now() + self.timeout)).await;
            if Instant::now() < until {
                return Err(Failure::Throttled.into());
            }
            self.muted.remove(address);
        }
        self.sent.push((Q::KEY, version));
        let deadline = Instant::now() + self.timeout;
        Ok(self.connection(address).await?.send(request, version, deadline).await?)
    }

    async fn receive<Q: Api>(
        &mut self,
        address: &str,
        request: &Q,
        version: i16,
    ) -> Outcome<Checked<Q::Response>> {
        let connection = self.connections.get_mut(address).ok_or(Failure::Closed)?;
        let checked = connection
            .checked_response((request, version), &self.topic_ids, Instant::now() + self.timeout)
            .await?;
        if let Ok(ms @ 1..) = u64::try_from(checked.response.throttle_time_ms) {
            self.muted.insert(address.to_owned(), Instant::now() + Duration::from_millis(ms));
            self.was_throttled = true;
        }
        // The model judges a missing offset, and says more about it.
        match checked
            .defects
            .iter()
            .find(|one| !one.defect.is_harmless() && one.defect != Defect::MissingOffset)
        {
            Some(one) => Err(invalid(&format!("the response {}", one.detail))),
            None => Ok(checked),
        }
    }

    /// The result that a response has to have for a partition.
    fn result_for<'r>(
        &self,
        response: &'r Response,
        place: &Place,
    ) -> Outcome<&'r PartitionResult> {
        succeeded(response.error_code)?;
        // A broker that gives topics no id gets the nil id, which has no name.
        result(
            response
                .result(&self.name(&place.topic), place.partition)
                .or_else(|| response.result("", place.partition)),
        )
    }
}
