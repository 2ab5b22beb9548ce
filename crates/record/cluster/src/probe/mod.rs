//! Queries brokers about their cluster over the Kafka protocol, independently of the clients under test.
//!
//! The requests have a deadline each and are made without librdkafka: an observer must not
//! share the retries, caches and back-off of the clients whose view it is compared with.

mod admin;
mod advice;
mod clients;
mod log_dirs;
mod offsets;
mod produce;
mod replicas;
mod sasl;
mod security;
mod share;
mod types;
mod wire;

pub use admin::{AclOperation, Origin, SettingsOf};
pub(crate) use advice::explain;
pub use offsets::{EndOffset, GroupCommit, MAX_TIMESTAMP, Quorum, StableOffsets};
pub(crate) use perjury_wire::Stream;
pub use produce::NewRecord;
pub(crate) use produce::{Producer, produce_request};
pub(crate) use security::open_stream;
pub use security::{Login, Password, Security, Tls, TokenSource};
pub use types::{Broker, ClusterMetadata, NewTopic, PartitionMetadata, ProbeError, error_name};
pub(crate) use wire::{CREATE_TOPICS_MAX, topic_name};
pub use wire::{Checked, Connection};

use crate::witness::PortState;
use async_trait::async_trait;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Asks the broker at `address` (`host:port`) for the metadata of `topics`, or of all topics.
///
/// # Errors
/// [`ProbeError`]; the whole exchange takes at most `timeout`.
pub async fn metadata(
    address: &str,
    topics: Option<&[String]>,
    timeout: Duration,
) -> Result<ClusterMetadata, ProbeError> {
    let deadline = Instant::now() + timeout;
    Security::default().connect(address, deadline).await?.metadata(topics, deadline).await
}

/// Asks the broker at `address` for the API versions that it serves: API key → (lowest, highest).
/// This is the cheapest request that proves that a broker answers.
///
/// # Errors
/// [`ProbeError`]; the whole exchange takes at most `timeout`.
pub async fn api_versions(
    address: &str,
    timeout: Duration,
) -> Result<BTreeMap<i16, (i16, i16)>, ProbeError> {
    let connection = Security::default().connect(address, Instant::now() + timeout).await?;
    Ok(connection.versions().clone())
}

/// Repeats a request that brokers refuse, as they do until they have learnt of a new topic or loaded a coordinator's state.
///
/// # Errors
/// The last refusal before the `deadline`, or the first error of another kind.
pub async fn until_accepted<T, R: Future<Output = Result<T, ProbeError>>>(
    deadline: Instant,
    request: impl Fn() -> R,
) -> Result<T, ProbeError> {
    const PAUSE: Duration = Duration::from_millis(50);
    loop {
        match request().await {
            Err(ProbeError::Refused { .. }) if Instant::now() + 2 * PAUSE < deadline => {}
            answer => return answer,
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Asks for the API versions at `address`, for at most `bound`.
pub(crate) async fn answer_state(address: &str, bound: Duration) -> (PortState, bool) {
    state_of(Security::default().connect(address, Instant::now() + bound).await)
}

fn state_of(connected: Result<Connection, ProbeError>) -> (PortState, bool) {
    match connected {
        Ok(_) => (PortState::Accepted, true),
        Err(error) if error.is_connection_refused() => (PortState::Refused, false),
        Err(ProbeError::Connect { .. }) => (PortState::Failed, false),
        Err(_) => (PortState::Accepted, false),
    }
}

/// The source of a node's view of the cluster, for the drivers and the observer.
#[async_trait]
pub trait MetadataProbe: Send + Sync {
    /// The metadata that the node at `address` (`host:port`) has of its cluster.
    ///
    /// # Errors
    /// [`ProbeError`] when there is no usable answer within the probe's own bound.
    async fn metadata(&self, address: &str) -> Result<ClusterMetadata, ProbeError>;

    /// How it secures its connections.
    fn security(&self) -> Security {
        Security::default()
    }

    /// What the port of the node at `address` does: whether it takes connections within `bound`,
    /// and whether the node answers.
    async fn port(&self, address: &str, bound: Duration) -> (PortState, bool) {
        answer_state(address, bound).await
    }

    /// Creates a topic through the node at `address`. The cluster may still be electing its leaders when this returns.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] with Kafka's error code, such as 36 when the topic exists or 41 when another broker is the
    /// controller. The whole takes at most `limit`.
    async fn create_topic(
        &self,
        address: &str,
        topic: &NewTopic,
        limit: Duration,
    ) -> Result<(), ProbeError> {
        let deadline = Instant::now() + limit;
        self.security().connect(address, deadline).await?.create_topic(topic, deadline).await
    }

    /// Deletes a topic through the node at `address`.
    ///
    /// # Errors
    /// As for creating one; 3 when there is no such topic, 29 when it may not be deleted.
    async fn delete_topic(
        &self,
        address: &str,
        name: &str,
        limit: Duration,
    ) -> Result<(), ProbeError> {
        let deadline = Instant::now() + limit;
        self.security().connect(address, deadline).await?.delete_topic(name, deadline).await
    }
}

/// What is kept for one address.
#[derive(Debug, Default)]
struct Link {
    connection: Option<Connection>,
    /// How often a login has timed out. Each time doubles the limit, since giving up early only adds to the broker's load.
    slow_logins: u32,
}

type Slot = Arc<tokio::sync::Mutex<Link>>;

const DOUBLINGS_MAX: u32 = 3;

/// A [`MetadataProbe`] over the Kafka protocol that keeps one connection per address open.
#[derive(Debug)]
pub struct KafkaProbe {
    timeout: Duration,
    security: Security,
    slots: Mutex<BTreeMap<String, Slot>>,
    topics: Mutex<Option<Vec<String>>>,
}

impl KafkaProbe {
    /// A probe whose requests take at most `timeout` each.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self::secured(timeout, Security::default())
    }

    /// The same for a listener that may demand TLS or a login.
    #[must_use]
    pub fn secured(timeout: Duration, security: Security) -> Self {
        Self { timeout, security, slots: Mutex::default(), topics: Mutex::default() }
    }

    /// Asks only about these topics, if any are given.
    #[must_use]
    pub fn keeping_to(self, topics: Option<Vec<String>>) -> Self {
        Self { topics: Mutex::new(topics), ..self }
    }

    async fn ask(&self, address: &str, deadline: Instant) -> Result<ClusterMetadata, ProbeError> {
        let slot = Arc::clone(self.slots.lock().entry(address.into()).or_default());
        let mut slot = tokio::time::timeout_at(deadline, slot.lock())
            .await
            .map_err(|_| ProbeError::timeout(address, "the connection's turn"))?;
        // The connection is put back only after a whole exchange: one that was abandoned halfway would hand its late
        // answer to the next request.
        let topics = self.topics.lock().clone();
        if let Some(mut kept) = slot.connection.take() {
            match kept.metadata(topics.as_deref(), deadline).await {
                // A node that was restarted since has closed the connection.
                Err(ProbeError::Closed { .. } | ProbeError::Io { .. }) => {}
                answer => return answer.inspect(|_| slot.connection = Some(kept)),
            }
        }
        let deadline = deadline + self.timeout * ((1 << slot.slow_logins) - 1);
        let mut connection =
            self.security.connect(address, deadline).await.inspect_err(|error| {
                if matches!(error, ProbeError::Timeout { .. }) && !self.security.is_plain() {
                    slot.slow_logins = DOUBLINGS_MAX.min(slot.slow_logins + 1);
                }
            })?;
        let answer = connection.metadata(topics.as_deref(), deadline).await?;
        slot.connection = Some(connection);
        // Brokers log every denial, and a run can do without their internal topics.
        let is_denied = |topic: &String| {
            answer.topic_errors.get(topic) == Some(&ResponseError::TopicAuthorizationFailed.code())
        };
        if let Some(topics) = self.topics.lock().as_mut() {
            topics.retain(|topic| !(topic.starts_with("__") && is_denied(topic)));
        }
        Ok(answer)
    }
}

#[async_trait]
impl MetadataProbe for KafkaProbe {
    async fn metadata(&self, address: &str) -> Result<ClusterMetadata, ProbeError> {
        self.ask(address, Instant::now() + self.timeout).await
    }

    fn security(&self) -> Security {
        self.security.clone()
    }

    async fn port(&self, address: &str, bound: Duration) -> (PortState, bool) {
        // A handshake and a login take their time, which this probe's own limit accounts for.
        let bound = if self.security.is_plain() { bound } else { bound.max(self.timeout) };
        state_of(self.security.connect(address, Instant::now() + bound).await)
    }
}
