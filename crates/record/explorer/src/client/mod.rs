//! Turns the steps of one sequence into raw requests, and their responses into answers.

mod groups;
mod logs;
mod records;
mod share;
mod topics;
mod transactions;

pub(crate) use topics::creation;

use bytes::Bytes;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Message, Request, StrBytes};
use perjury_cluster::Cluster;
use perjury_cluster::probe::{Connection, ProbeError, error_name};
use perjury_history::responses::Defect;
use perjury_sequences::{Answer, Failure, Op, Place, Step, Versions};
use perjury_wire::ResponseChecker;
use perjury_wire::records::Batches;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;
use uuid::Uuid;

/// What brokers are asked to wait at most, where a request has such a field.
const TIMEOUT_MS: i32 = 10_000;
/// The part of the timeout of a request that brokers get at least to learn of a change of a topic.
const SETTLING_ONE_IN: u32 = 4;
/// The pause before a request is repeated.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);

type Outcome<T = Answer> = Result<T, Interrupted>;

/// Why a step ends before its last request.
enum Interrupted {
    Failed(Failure),
    /// A request before the step's own got this error.
    Refused(i16),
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

/// The result that a response has to have.
fn result<T>(found: Option<T>) -> Outcome<T> {
    found.ok_or_else(|| {
        Interrupted::Failed(Failure::Invalid(
            "the response lacks the result that was asked for".into(),
        ))
    })
}

/// The record batches of a response.
fn decoded(records: Option<Bytes>) -> Outcome<Batches> {
    Batches::read(records.unwrap_or_default()).ok_or_else(|| {
        Interrupted::Failed(Failure::Invalid("the records of the response do not decode".into()))
    })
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

/// Where a topic is, as Metadata last said.
#[derive(Debug, Clone, Default)]
struct Route {
    id: Uuid,
    leaders: BTreeMap<i32, String>,
    is_stale: bool,
}

/// The client of one sequence.
pub(crate) struct Client<'c> {
    cluster: &'c Cluster,
    /// How the names of its topics, groups and transactional ids begin.
    prefix: String,
    replication_factor: i16,
    /// T, in milliseconds since 1970.
    origin_ms: i64,
    timeout: Duration,
    /// Brokers learn of a change of a topic a little after it is acknowledged. They get so long for that.
    settling: Duration,
    connections: BTreeMap<String, Connection>,
    routes: BTreeMap<String, Route>,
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
        replication_factor: i16,
        timeout: Duration,
    ) -> Self {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let origin_ms = i64::try_from(now.as_millis()).unwrap_or(0);
        let (connections, routes, coordinators, producers, groups, topics) = Default::default();
        Client {
            cluster,
            prefix,
            replication_factor,
            origin_ms,
            timeout,
            settling: timeout / SETTLING_ONE_IN,
            connections,
            routes,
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
        let version = step.version.unwrap_or(0);
        let outcome = match &step.op {
            Op::CreateTopic(op) => self.create_topic(op, version).await,
            Op::DescribeTopic(op) => self.describe_topic(&op.topic, version, false).await,
            Op::AddPartitions(op) => self.add_partitions(op, version).await,
            Op::DeleteTopic(op) => self.delete_topic(&op.topic, version).await,
            Op::AlterSetting(op) => self.alter_setting(op, version).await,
            Op::DescribeSetting(op) => self.describe_setting(op, version).await,
            Op::Produce(op) => self.produce(op, version).await,
            Op::Fetch(op) => self.fetch(op, version).await,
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
                self.connections.clear();
                self.forget_routes();
                Ok(Answer::default())
            }
        };
        match outcome {
            Ok(answer) => answer,
            Err(Interrupted::Refused(code)) => ended(code),
            Err(Interrupted::Failed(failure)) => {
                // A response may still be on its way.
                self.connections.clear();
                Answer { failure: Some(failure), ..Answer::default() }
            }
        }
    }

    /// Whether the brokers are shown to lag behind the changes of topics.
    pub(crate) async fn is_lagging(&mut self) -> bool {
        let outcome = self.await_metadata().await;
        if outcome.is_err() {
            self.connections.clear();
        }
        matches!(outcome, Err(Interrupted::Failed(Failure::Lagging)))
    }

    /// Has the next requests ask again who leads and who coordinates.
    pub(crate) fn forget_routes(&mut self) {
        self.routes.values_mut().for_each(|route| route.is_stale = true);
        self.coordinators.clear();
    }

    /// Removes what the sequence has left. A failure here says nothing that a step could not show.
    pub(crate) async fn clean_up(mut self) {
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

    fn topic_id(&self, topic: &str) -> Uuid {
        self.routes.get(topic).map(|route| route.id).unwrap_or_default()
    }

    /// The addresses of all brokers. The proxy is bypassed, since it withholds versions.
    fn brokers(&self) -> Vec<String> {
        let driver = self.cluster.driver();
        driver.nodes().into_iter().filter_map(|node| driver.direct_address(node)).collect()
    }

    fn any_broker(&self) -> String {
        self.brokers().into_iter().next().unwrap_or_default()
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
    async fn ask<Q: Request>(
        &mut self,
        address: &str,
        request: &Q,
        version: i16,
    ) -> Outcome<Q::Response> {
        let deadline = Instant::now() + self.timeout;
        let connection = self.connection(address).await?;
        let exchange = connection.exchange(request, version, deadline).await?;
        // The model judges a missing offset, and says more about it.
        let mut found = ResponseChecker::default().check(&exchange).into_iter();
        match found.find(|one| !one.defect.is_harmless() && one.defect != Defect::MissingOffset) {
            Some(one) => {
                Err(Interrupted::Failed(Failure::Invalid(format!("the response {}", one.detail))))
            }
            None => Ok(connection.decode::<Q>(exchange.response, version)?),
        }
    }

    async fn metadata(
        &mut self,
        address: &str,
        topic: &str,
        version: i16,
        may_create: bool,
    ) -> Outcome<MetadataResponse> {
        let wanted = MetadataRequestTopic::default().with_name(Some(self.topic_name(topic)));
        let request = MetadataRequest::default().with_topics(Some(vec![wanted]));
        self.ask(
            address,
            &request.with_allow_auto_topic_creation(may_create || version < 4),
            version,
        )
        .await
    }

    /// Asks a broker where a topic is, and returns how many of its partitions have a leader. A topic that is gone keeps its last route.
    async fn locate(&mut self, address: &str, topic: &str) -> Outcome<usize> {
        let version = self.version_of::<MetadataRequest>(address, 12).await?;
        let response = self.metadata(address, topic, version, false).await?;
        let Some(found) = response.topics.first().filter(|one| one.error_code == 0) else {
            return Ok(0);
        };
        let leader = |partition: &metadata_response::MetadataResponsePartition| {
            let broker = response.brokers.iter().find(|one| one.node_id == partition.leader_id)?;
            Some((partition.partition_index, format!("{}:{}", broker.host, broker.port)))
        };
        let leaders = BTreeMap::from_iter(found.partitions.iter().filter_map(leader));
        let count = leaders.len();
        self.routes
            .insert(topic.to_owned(), Route { id: found.topic_id, leaders, is_stale: false });
        Ok(count)
    }

    async fn leader(&mut self, place: &Place) -> Outcome<String> {
        let may_exist = self.topics.contains(&place.topic);
        if may_exist && self.routes.get(&place.topic).is_none_or(|route| route.is_stale) {
            self.locate(&self.any_broker(), &place.topic).await?;
        }
        let leader =
            self.routes.get(&place.topic).and_then(|route| route.leaders.get(&place.partition));
        Ok(leader.cloned().unwrap_or_else(|| self.any_broker()))
    }

    /// The coordinator of a group, or of a transactional id.
    async fn coordinator(&mut self, own: &str, is_transactional: bool) -> Outcome<String> {
        if let Some(address) = self.coordinators.get(own) {
            return Ok(address.clone());
        }
        let (address, key) = (self.any_broker(), self.name(own));
        let version = self.version_of::<FindCoordinatorRequest>(&address, i16::MAX).await?;
        let request = FindCoordinatorRequest::default().with_key_type(is_transactional.into());
        let request = if version < 4 {
            request.with_key(key)
        } else {
            request.with_coordinator_keys(vec![key])
        };
        let response = self.ask(&address, &request, version).await?;
        let (code, host, port) = match response.coordinators.first() {
            Some(one) => (one.error_code, &one.host, one.port),
            None => (response.error_code, &response.host, response.port),
        };
        succeeded(code)?;
        self.coordinators.insert(own.to_owned(), format!("{host}:{port}"));
        Ok(format!("{host}:{port}"))
    }
}
