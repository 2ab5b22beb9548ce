//! One connection to a broker: length-prefixed frames, one request at a time.

use super::security::{Stream, reason};
use super::types::{Broker, ClusterMetadata, NewTopic, PartitionMetadata, ProbeError};
use crate::node::known;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{
    ApiVersionsRequest, CreateTopicsRequest, DeleteTopicsRequest, MetadataRequest,
    MetadataResponse, RequestHeader, ResponseHeader, TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use perjury_wire::{Exchange, api_name};
use std::collections::BTreeMap;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout_at};

/// A larger answer is taken for something that is not Kafka (such as an HTTP server's text).
const MAX_FRAME_BYTES: usize = 16 * 1024 * 1024;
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
    stream: Box<dyn Stream>,
    correlation: i32,
    pub(super) client_id: &'static str,
    versions: BTreeMap<i16, (i16, i16)>,
}

impl Connection {
    /// Asks for the API versions, which a broker tells before any login.
    pub(super) async fn over(
        stream: Box<dyn Stream>,
        address: &str,
        deadline: Instant,
    ) -> Result<Self, ProbeError> {
        let versions = BTreeMap::new();
        let mut connection = Self {
            address: address.to_owned(),
            stream,
            correlation: 0,
            client_id: CLIENT_ID,
            versions,
        };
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

    /// The broker's `host:port`.
    pub(crate) fn address(&self) -> &str {
        &self.address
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
        let exchange = self.exchange(request, version, deadline).await?;
        self.decode::<Q>(exchange.response, version)
    }

    /// Sends a request, and returns it with its response, which is not decoded yet.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn exchange<Q: Request>(
        &mut self,
        request: &Q,
        version: i16,
        deadline: Instant,
    ) -> Result<Exchange, ProbeError> {
        self.correlation = self.correlation.wrapping_add(1);
        let frame = self.encode(request, version)?;
        let exchange = async {
            self.stream.write_all(&frame).await?;
            let size = self.stream.read_u32().await? as usize;
            if size > MAX_FRAME_BYTES {
                return Ok(Err(size));
            }
            let mut answer = BytesMut::zeroed(size);
            self.stream.read_exact(&mut answer).await?;
            Ok(Ok(answer.freeze()))
        };
        let outcome = timeout_at(deadline, exchange)
            .await
            .map_err(|_| ProbeError::timeout(&self.address, "its answer"))?;
        let response: Bytes = match outcome {
            Ok(Ok(answer)) => answer,
            Ok(Err(size)) => {
                let detail = format!("a frame of {size} bytes; this is not a Kafka broker");
                return Err(ProbeError::malformed(&self.address, detail));
            }
            Err(error) => return Err(self.broken(error)),
        };
        Ok(Exchange { broker: -1, time: 0, request: frame.slice(4..), response })
    }

    /// Sends a request that gets no response.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn send<Q: Request>(
        &mut self,
        request: &Q,
        version: i16,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        self.correlation = self.correlation.wrapping_add(1);
        let frame = self.encode(request, version)?;
        let written = timeout_at(deadline, self.stream.write_all(&frame)).await;
        written
            .map_err(|_| ProbeError::timeout(&self.address, "room for a request"))?
            .map_err(|error| self.broken(error))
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

    fn encode<Q: Request>(&self, request: &Q, version: i16) -> Result<Bytes, ProbeError> {
        let malformed = |detail: String| ProbeError::malformed(&self.address, detail);
        let header = RequestHeader::default()
            .with_request_api_key(Q::KEY)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation)
            .with_client_id(Some(StrBytes::from_static_str(self.client_id)));
        let mut body = BytesMut::new();
        header
            .encode(&mut body, Q::header_version(version))
            .and_then(|()| request.encode(&mut body, version))
            .map_err(|error| malformed(error.to_string()))?;
        let size = u32::try_from(body.len()).map_err(|error| malformed(error.to_string()))?;
        let mut frame = BytesMut::with_capacity(body.len() + 4);
        frame.put_u32(size);
        frame.extend_from_slice(&body);
        Ok(frame.freeze())
    }

    /// Decodes the response of the last exchange. Bytes after the end of the message are ignored, as by other clients.
    ///
    /// # Errors
    /// When it does not decode, or answers another request.
    pub fn decode<Q: Request>(
        &self,
        mut answer: Bytes,
        version: i16,
    ) -> Result<Q::Response, ProbeError> {
        let malformed = |detail: String| {
            ProbeError::malformed(
                &self.address,
                format!("{} v{version}: {detail}", api_name(Q::KEY)),
            )
        };
        let header_version = <Q::Response as HeaderVersion>::header_version(version);
        let header = ResponseHeader::decode(&mut answer, header_version)
            .map_err(|error| malformed(error.to_string()))?;
        if header.correlation_id != self.correlation {
            let (got, sent) = (header.correlation_id, self.correlation);
            return Err(malformed(format!("correlation id {got} for request {sent}")));
        }
        Q::Response::decode(&mut answer, version).map_err(|error| malformed(error.to_string()))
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
