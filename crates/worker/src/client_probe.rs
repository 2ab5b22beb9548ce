//! Queries the metadata of a secured cluster through librdkafka, which has the credentials.
//!
//! Clusters without TLS and SASL are queried by the observer's own requests, which share nothing with the clients under
//! test. A long-lived client would discover the other brokers, and any of them could then respond instead of the one that
//! was queried. So each query uses a new client.

use crate::client::base_config;
use crate::plan::ClientSettings;
use async_trait::async_trait;
use parking_lot::Mutex;
use perjury_cluster::probe::{Broker, NewTopic, PartitionMetadata, ProbeError};
use perjury_cluster::{ClusterMetadata, MetadataProbe, NodeId, PortState, connect_state};
use perjury_history::Configuration;
use perjury_history::note::Setting;
use rdkafka::admin::{
    AdminClient, AdminOptions, ConfigEntry, ConfigSource, NewTopic as RdTopic, ResourceSpecifier,
    TopicReplication, TopicResult,
};
use rdkafka::client::ClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::metadata::Metadata;
use rdkafka::producer::{BaseProducer, DeliveryResult, Producer, ProducerContext};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for a client's error messages.
const LAST_WORDS: Duration = Duration::from_millis(20);

/// A probe that uses the clients' properties.
#[derive(Clone)]
pub struct ClientProbe {
    settings: ClientSettings,
    limit: Duration,
}

/// Keeps what a client complained of last. That all brokers are down only follows from the complaints before, and
/// so does whatever comes after a refused login.
#[derive(Clone, Default)]
struct Complaints(Arc<Mutex<Option<Complaint>>>);

enum Complaint {
    Login(String),
    Other(String),
}

impl ClientContext for Complaints {
    fn log(&self, level: RDKafkaLogLevel, fac: &str, message: &str) {
        tracing::debug!(target: "librdkafka", ?level, fac, "{message}");
    }

    fn error(&self, error: KafkaError, reason: &str) {
        tracing::debug!(target: "librdkafka", %error, "{reason}");
        let mut last = self.0.lock();
        match (error.rdkafka_error_code(), &*last) {
            (Some(RDKafkaErrorCode::AllBrokersDown), _) | (_, Some(Complaint::Login(_))) => {}
            (Some(RDKafkaErrorCode::Authentication), _) => {
                *last = Some(Complaint::Login(reason.to_owned()));
            }
            _ => *last = Some(Complaint::Other(reason.to_owned())),
        }
    }
}

impl ProducerContext for Complaints {
    type DeliveryOpaque = ();

    fn delivery(&self, _result: &DeliveryResult<'_>, (): ()) {}
}

impl ClientProbe {
    /// A probe whose requests take at most `limit` each.
    #[must_use]
    pub fn new(settings: ClientSettings, limit: Duration) -> Self {
        Self { settings, limit }
    }

    fn admin(&self, address: &str) -> Result<AdminClient<Complaints>, ProbeError> {
        base_config(address, &self.settings)
            .create_with_context(Complaints::default())
            .map_err(|error| refused(address, &error))
    }

    /// Asks the node at `address`. Blocks.
    fn ask(&self, address: &str) -> Result<ClusterMetadata, ProbeError> {
        let complaints = Complaints::default();
        // A producer that sends nothing is the least of librdkafka's clients.
        let client: BaseProducer<Complaints> = base_config(address, &self.settings)
            .create_with_context(complaints.clone())
            .map_err(|error| refused(address, &error))?;
        client.client().fetch_metadata(None, self.limit).map(|m| converted(&m)).map_err(|error| {
            client.poll(LAST_WORDS);
            let complaint = complaints.0.lock().take();
            match (complaint, self.settings.properties.get("sasl.username")) {
                (Some(Complaint::Login(detail)), Some(user)) => {
                    let (address, user) = (address.to_owned(), user.clone());
                    ProbeError::Authentication { address, user, detail }
                }
                (Some(Complaint::Login(detail) | Complaint::Other(detail)), _) => {
                    refused(address, &detail)
                }
                (None, _) => refused(address, &error),
            }
        })
    }
}

/// The settings of brokers that promises depend on; the others are those of topics.
const OF_BROKERS: [&str; 4] = [
    "offsets.retention.minutes",
    "producer.id.expiration.ms",
    "replica.selector.class",
    "transactional.id.expiration.ms",
];

/// A client that repeatedly queries a cluster's settings.
pub struct SettingsProbe {
    admin: AdminClient<Complaints>,
    bootstrap: String,
}

impl ClientProbe {
    /// A client for the settings of the cluster at `bootstrap`, which is `host:port,…`.
    ///
    /// # Errors
    /// [`ProbeError::Client`] when librdkafka refuses a property.
    pub fn settings(&self, bootstrap: &str) -> Result<SettingsProbe, ProbeError> {
        Ok(SettingsProbe { admin: self.admin(bootstrap)?, bootstrap: bootstrap.to_owned() })
    }
}

/// Which settings to query.
#[derive(Debug, Clone, Copy)]
pub enum SettingsOf<'a> {
    /// A topic's: those that promises depend on, and those that are not defaults.
    Topic(&'a str),
    /// Those that a broker has for all topics, as far as promises depend on them.
    Broker(NodeId),
}

impl SettingsProbe {
    /// The settings that are in force, by Kafka's names.
    ///
    /// # Errors
    /// [`ProbeError::Client`] when the cluster does not describe them within `limit`.
    pub async fn describe(
        &self,
        of: SettingsOf<'_>,
        limit: Duration,
    ) -> Result<BTreeMap<String, Setting>, ProbeError> {
        let resource = match of {
            SettingsOf::Topic(topic) => ResourceSpecifier::Topic(topic),
            SettingsOf::Broker(node) => ResourceSpecifier::Broker(node.0),
        };
        let counts = |entry: &ConfigEntry| match of {
            SettingsOf::Topic(_) => {
                Configuration::SETTINGS.contains(&&*entry.name) || !entry.is_default
            }
            SettingsOf::Broker(_) => OF_BROKERS.contains(&&*entry.name),
        };
        let options = AdminOptions::new().request_timeout(Some(limit));
        let reply = self.admin.describe_configs([&resource], &options).await;
        let mut values = BTreeMap::new();
        for one in reply.map_err(|error| refused(&self.bootstrap, &error))? {
            let entries = one.map_err(|code| refused(&self.bootstrap, &code))?.entries;
            let open = entries.into_iter().filter(|entry| !entry.is_sensitive && counts(entry));
            values.extend(open.filter_map(|entry| {
                let source = source(&entry.source).to_owned();
                Some((entry.name, Setting { value: entry.value?, source }))
            }));
        }
        Ok(values)
    }
}

fn source(source: &ConfigSource) -> &'static str {
    match source {
        ConfigSource::DynamicTopic => "set for the topic",
        ConfigSource::DynamicBroker | ConfigSource::DynamicDefaultBroker => {
            "set dynamically for the brokers"
        }
        ConfigSource::StaticBroker => "set in the broker's properties",
        ConfigSource::Default => "Kafka's default",
        ConfigSource::Unknown => "the cluster does not say",
    }
}

fn refused(address: &str, detail: &dyn std::fmt::Display) -> ProbeError {
    ProbeError::Client { address: address.to_owned(), detail: detail.to_string() }
}

#[async_trait]
impl MetadataProbe for ClientProbe {
    async fn metadata(&self, address: &str) -> Result<ClusterMetadata, ProbeError> {
        let (probe, asked) = (self.clone(), address.to_owned());
        let answer = tokio::task::spawn_blocking(move || probe.ask(&asked)).await;
        answer.unwrap_or_else(|panic| Err(refused(address, &panic)))
    }

    async fn port(&self, address: &str, bound: Duration) -> (PortState, bool) {
        // A handshake and a login take their time, which this probe's own limit accounts for.
        match connect_state(address, bound).await {
            PortState::Accepted => (PortState::Accepted, self.metadata(address).await.is_ok()),
            state => (state, false),
        }
    }

    async fn create_topic(
        &self,
        address: &str,
        topic: &NewTopic,
        limit: Duration,
    ) -> Result<(), ProbeError> {
        let admin = self.admin(address)?;
        let replication = TopicReplication::Fixed(i32::from(topic.replication_factor));
        let mut wanted = RdTopic::new(&topic.name, topic.partitions, replication);
        for (name, value) in &topic.configs {
            wanted = wanted.set(name, value);
        }
        let done = admin.create_topics([&wanted], &within(limit)).await;
        one_result(address, done)
    }

    async fn delete_topic(
        &self,
        address: &str,
        name: &str,
        limit: Duration,
    ) -> Result<(), ProbeError> {
        let done = self.admin(address)?.delete_topics(&[name], &within(limit)).await;
        one_result(address, done)
    }
}

fn within(limit: Duration) -> AdminOptions {
    AdminOptions::new().operation_timeout(Some(limit)).request_timeout(Some(limit))
}

/// What became of the one topic of a request.
fn one_result(address: &str, done: KafkaResult<Vec<TopicResult>>) -> Result<(), ProbeError> {
    match done.map_err(|error| refused(address, &error))?.into_iter().next() {
        Some(Err((_, code))) => Err(ProbeError::Refused {
            address: address.to_owned(),
            code: number(code),
            message: Some(code.to_string()),
        }),
        _ => Ok(()),
    }
}

/// Kafka's number of a broker's error.
fn number(code: RDKafkaErrorCode) -> i16 {
    i16::try_from(code as i32).unwrap_or(-1)
}

fn converted(metadata: &Metadata) -> ClusterMetadata {
    let ids = |ids: &[i32]| {
        let mut ids: Vec<_> = ids.iter().copied().map(NodeId).collect();
        ids.sort_unstable();
        ids
    };
    let mut brokers: Vec<Broker> = metadata
        .brokers()
        .iter()
        .map(|b| Broker { id: NodeId(b.id()), host: b.host().to_owned(), port: b.port() })
        .collect();
    brokers.sort_by_key(|broker| broker.id);
    let mut partitions: Vec<PartitionMetadata> = metadata
        .topics()
        .iter()
        .flat_map(|topic| topic.partitions().iter().map(move |p| (topic, p)))
        .map(|(topic, p)| PartitionMetadata {
            topic: topic.name().to_owned(),
            partition: p.id(),
            leader: (p.leader() >= 0).then_some(NodeId(p.leader())),
            leader_epoch: None,
            isr: ids(p.isr()),
            replicas: p.replicas().iter().copied().map(NodeId).collect(),
            offline: Vec::new(),
            error: 0,
        })
        .collect();
    partitions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    // Any broker answers for its controller, which librdkafka does not pass on; the first broker stands in for it.
    let controller = brokers.first().map(|broker| broker.id);
    ClusterMetadata { controller, brokers, partitions, ..ClusterMetadata::default() }
}
