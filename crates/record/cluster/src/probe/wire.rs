//! One connection to a broker, with deadlines, the versions that it serves, and the requests about topics.

use super::security::reason;
use super::types::{Broker, ClusterMetadata, NewTopic, PartitionMetadata, ProbeError};
use crate::node::known;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    ApiVersionsRequest, CreateTopicsRequest, DeleteTopicsRequest, MetadataRequest,
    MetadataResponse, TopicName,
};
use kafka_protocol::protocol::{Request, StrBytes};
use perjury_history::responses::InvalidResponse;
use perjury_wire::{
    Api, Client, ClientError, Exchange, Response, ResponseChecker, Stream, TopicIds, api_name,
};
use std::collections::BTreeMap;
use tokio::time::{Instant, timeout_at};

/// The name under which this probe shows up in a broker's request log.
const CLIENT_ID: &str = "perjury-probe";
/// The highest version of CreateTopics without tagged fields: the most widely served one.
pub(crate) const CREATE_TOPICS_MAX: i16 = 4;
/// The error code for "no error" in every response.
const NO_ERROR: i16 = 0;

/// A connection to one broker. After an error it must be dropped: an answer may still be in progress.
#[derive(Debug)]
pub struct Connection {
    pub(super) address: String,
    pub(super) client: Client,
    versions: BTreeMap<i16, (i16, i16)>,
}

/// A response that was checked against its request.
#[derive(Debug)]
pub struct Checked<Body> {
    /// With all its fields.
    pub body: Body,
    /// In the form that all versions share.
    pub response: Response,
    /// What is wrong with it.
    pub defects: Vec<InvalidResponse>,
}

impl Connection {
    /// Asks for the API versions, which a broker tells before any login.
    pub(super) async fn over(
        stream: Box<dyn Stream>,
        address: &str,
        deadline: Instant,
    ) -> Result<Self, ProbeError> {
        let (client, versions) = (Client::new(stream, CLIENT_ID), BTreeMap::new());
        let mut connection = Self { address: address.to_owned(), client, versions };
        // Version 0 is understood by every broker and needs no negotiation (KIP-511).
        let answer = connection.request(&ApiVersionsRequest::default(), 0, deadline).await?;
        connection.check(answer.error_code, None)?;
        connection.versions = answer
            .api_keys
            .iter()
            .map(|api| (api.api_key, (api.min_version, api.max_version)))
            .collect();
        Ok(connection)
    }

    /// The API versions that the broker serves: API key → (lowest, highest).
    #[must_use]
    pub fn versions(&self) -> &BTreeMap<i16, (i16, i16)> {
        &self.versions
    }

    /// The metadata of `topics`, or of all topics. Never creates a topic.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn metadata(
        &mut self,
        topics: Option<&[String]>,
        deadline: Instant,
    ) -> Result<ClusterMetadata, ProbeError> {
        // Version 4 brought the switch against creating topics by asking; 13 adds nothing used here.
        let version = self.version::<MetadataRequest>(4, 12)?;
        let wanted = topics.map(|names| {
            names
                .iter()
                .map(|name| MetadataRequestTopic::default().with_name(Some(topic_name(name))))
                .collect()
        });
        let request =
            MetadataRequest::default().with_topics(wanted).with_allow_auto_topic_creation(false);
        let answer = self.request(&request, version, deadline).await?;
        Ok(cluster_metadata(&answer))
    }

    /// Creates a topic.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] with Kafka's error code, and as for every request.
    pub async fn create_topic(
        &mut self,
        topic: &NewTopic,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        self.ask_for(topic, false, deadline).await
    }

    /// Asks whether a topic would be created.
    ///
    /// # Errors
    /// As [`create_topic`](Self::create_topic).
    pub async fn validate_topic(
        &mut self,
        topic: &NewTopic,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        self.ask_for(topic, true, deadline).await
    }

    async fn ask_for(
        &mut self,
        topic: &NewTopic,
        only_validate: bool,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<CreateTopicsRequest>(2, CREATE_TOPICS_MAX)?;
        let configs = topic
            .configs
            .iter()
            .map(|(name, value)| {
                CreatableTopicConfig::default()
                    .with_name(StrBytes::from_string(name.clone()))
                    .with_value(Some(StrBytes::from_string(value.clone())))
            })
            .collect();
        let wanted = CreatableTopic::default()
            .with_name(topic_name(&topic.name))
            .with_num_partitions(topic.partitions)
            .with_replication_factor(topic.replication_factor)
            .with_configs(configs);
        let remaining = deadline.saturating_duration_since(Instant::now());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![wanted])
            .with_validate_only(only_validate)
            .with_timeout_ms(i32::try_from(remaining.as_millis()).unwrap_or(i32::MAX));
        let answer = self.request(&request, version, deadline).await?;
        let Some(result) = answer.topics.first() else {
            return Err(ProbeError::malformed(&self.address, "no result for the topic"));
        };
        self.check(result.error_code, result.error_message.as_ref())
    }

    /// Deletes a topic.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] with Kafka's error code, and as for every request.
    pub async fn delete_topic(&mut self, name: &str, deadline: Instant) -> Result<(), ProbeError> {
        // The highest version without tagged fields.
        let version = self.version::<DeleteTopicsRequest>(1, 3)?;
        let remaining = deadline.saturating_duration_since(Instant::now());
        let request = DeleteTopicsRequest::default()
            .with_topic_names(vec![topic_name(name)])
            .with_timeout_ms(i32::try_from(remaining.as_millis()).unwrap_or(i32::MAX));
        let answer = self.request(&request, version, deadline).await?;
        let Some(result) = answer.responses.first() else {
            return Err(ProbeError::malformed(&self.address, "no result for the topic"));
        };
        self.check(result.error_code, result.error_message.as_ref())
    }

    /// The highest version within `lowest..=highest` that the broker serves too.
    ///
    /// # Errors
    /// When it serves none of them.
    pub fn version<Q: Request>(&self, lowest: i16, highest: i16) -> Result<i16, ProbeError> {
        let served = self.versions.get(&Q::KEY).copied();
        let common = served.map(|(min, max)| (min.max(lowest), max.min(highest)));
        match common {
            Some((min, max)) if min <= max => Ok(max),
            _ => Err(ProbeError::Version {
                address: self.address.clone(),
                api: Q::KEY,
                served: served.map_or("none".to_owned(), |(min, max)| format!("{min} to {max}")),
                spoken: format!("{lowest} to {highest}"),
            }),
        }
    }

    pub(crate) fn check(&self, code: i16, message: Option<&StrBytes>) -> Result<(), ProbeError> {
        if code == NO_ERROR {
            return Ok(());
        }
        let message = message.map(ToString::to_string);
        Err(ProbeError::Refused { address: self.address.clone(), code, message })
    }

    pub(super) async fn request<Q: Request>(
        &mut self,
        request: &Q,
        version: i16,
        deadline: Instant,
    ) -> Result<Q::Response, ProbeError> {
        self.send(request, version, deadline).await?;
        Ok(self.receive::<Q>(version, deadline).await?.0)
    }

    /// Sends a request.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn send<Q: Request>(
        &mut self,
        request: &Q,
        version: i16,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let sent = timeout_at(deadline, self.client.send(request, version)).await;
        let sent = sent.map_err(|_| ProbeError::timeout(&self.address, "room for a request"))?;
        sent.map_err(|error| self.failed(Q::KEY, version, error))
    }

    async fn receive<Q: Request>(
        &mut self,
        version: i16,
        deadline: Instant,
    ) -> Result<(Q::Response, usize), ProbeError> {
        let received = timeout_at(deadline, self.client.receive::<Q>(version)).await;
        let received = received.map_err(|_| ProbeError::timeout(&self.address, "its answer"))?;
        received.map_err(|error| self.failed(Q::KEY, version, error))
    }

    /// Reads the response to the request that was sent last, and checks it against that.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn checked_response<Q: Api>(
        &mut self,
        (request, version): (&Q, i16),
        ids: &TopicIds,
        deadline: Instant,
    ) -> Result<Checked<Q::Response>, ProbeError> {
        let (body, trailing_bytes) = self.receive::<Q>(version, deadline).await?;
        let response = Response { trailing_bytes, ..Q::response(&body, ids) };
        let request = &request.request(version, ids);
        let exchange = Exchange { broker: -1, time: 0, request, response: Ok(&response) };
        Ok(Checked { body, defects: ResponseChecker::default().check(exchange), response })
    }

    fn failed(&self, api: i16, version: i16, error: ClientError) -> ProbeError {
        match error {
            ClientError::Io(source) => self.broken(source),
            ClientError::TooLarge(_) => ProbeError::malformed(&self.address, error.to_string()),
            _ => ProbeError::malformed(
                &self.address,
                format!("{} v{version}: {error}", api_name(api)),
            ),
        }
    }

    fn broken(&self, source: std::io::Error) -> ProbeError {
        use std::io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        let address = self.address.clone();
        // With TLS 1.3 a broker refuses a client's certificate only after the client has finished its handshake.
        if let Some(error) = source.get_ref().and_then(|inner| inner.downcast_ref()) {
            return ProbeError::Tls { address, detail: reason(error) };
        }
        match source.kind() {
            UnexpectedEof | ConnectionReset | BrokenPipe => ProbeError::Closed { address },
            _ => ProbeError::Io { address, source },
        }
    }
}

pub(crate) fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

fn cluster_metadata(answer: &MetadataResponse) -> ClusterMetadata {
    let mut metadata = ClusterMetadata {
        cluster_id: answer.cluster_id.as_ref().map(ToString::to_string),
        controller: known(answer.controller_id.0),
        ..ClusterMetadata::default()
    };
    for broker in &answer.brokers {
        if let Some(id) = known(broker.node_id.0) {
            let host = broker.host.to_string();
            metadata.brokers.push(Broker { id, host, port: broker.port });
        }
    }
    for topic in &answer.topics {
        let name = topic.name.as_ref().map(|name| name.0.to_string()).unwrap_or_default();
        if topic.error_code != NO_ERROR {
            metadata.topic_errors.insert(name.clone(), topic.error_code);
        }
        if !topic.topic_id.is_nil() {
            metadata.topic_ids.insert(name.clone(), topic.topic_id.to_string());
        }
        add_partitions(&mut metadata, &name, topic);
    }
    metadata.sort();
    metadata
}

fn add_partitions(metadata: &mut ClusterMetadata, name: &str, topic: &MetadataResponseTopic) {
    for p in &topic.partitions {
        metadata.partitions.push(PartitionMetadata {
            topic: name.to_owned(),
            partition: p.partition_index,
            leader: known(p.leader_id.0),
            leader_epoch: (p.leader_epoch >= 0).then_some(p.leader_epoch),
            isr: p.isr_nodes.iter().filter_map(|id| known(id.0)).collect(),
            replicas: p.replica_nodes.iter().filter_map(|id| known(id.0)).collect(),
            offline: p.offline_replicas.iter().filter_map(|id| known(id.0)).collect(),
            error: p.error_code,
        });
    }
}
