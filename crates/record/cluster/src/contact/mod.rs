//! The first contact with a cluster: raw requests find out whether clients can work with it, before any client tries.
//!
//! It dials the advertised addresses, reads the API versions, creates a topic, writes, reads, joins a group and commits. It uses the
//! versions that librdkafka would choose, and fails only where no client could go on. Whether the answers are right is for a run to judge.

mod group;
mod records;
mod session;
mod topic;
mod versions;

pub use topic::TopicRequest;
pub use versions::Apis;

use crate::cluster::Cluster;
use crate::probe::{Broker, ProbeError};
use kafka_protocol::messages::ApiKey;
use session::{Broken, Session};
use std::time::Duration;
use tokio::time::Instant;

/// How the names of its topics end. No history mentions them.
pub const TOPIC_SUFFIX: &str = "-first-contact";
/// How long each step may take, so that a failure is known within ten seconds.
const PATIENCE: Duration = Duration::from_secs(8);

/// A request that failed, and what to change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{problem}; to fix: {fix}")]
pub struct ContactError {
    /// The request with its version, and what became of it.
    pub problem: String,
    /// What to change.
    pub fix: String,
}

/// What to try.
#[derive(Debug, Clone)]
pub struct ContactPlan {
    /// The topic to create. Its name ends with [`TOPIC_SUFFIX`], and is also that of the group.
    pub topic: TopicRequest,
    /// Whether to write a record and read it. A run that judges raw requests can go on with a broker that fails at that.
    pub writes: bool,
    /// Whether to join a group. A broker may take seconds to set up its first coordinator.
    pub joins_group: bool,
    /// Whether the cluster outlives the contact, so that the topic and the group are deleted.
    pub cleans_up: bool,
    /// How long the cluster took to form. A slow one gets as long for each step.
    pub formation: Duration,
    /// The `session.timeout.ms` that the user has given to the clients.
    pub session_timeout_ms: Option<i32>,
}

/// What a cluster offers.
#[derive(Debug, Clone, Default)]
pub struct Contact {
    /// The requests that it serves.
    pub apis: Apis,
    /// Why producers cannot be idempotent.
    pub no_idempotence: Option<ContactError>,
    /// Why consumers cannot join a group by the classic protocol, or commit.
    pub no_groups: Option<ContactError>,
    /// The optional settings of the topic that it refuses.
    pub refused_settings: Vec<String>,
    /// Harmless oddities, and steps that neither succeeded nor failed.
    pub notes: Vec<String>,
    /// The requests that succeeded, with their versions.
    pub requests: Vec<String>,
}

impl Cluster {
    /// Reads only the API versions, of a cluster that is known to work.
    ///
    /// # Errors
    /// When no node answers.
    pub async fn list_apis(&self) -> Result<Contact, ContactError> {
        let session = Session::open(self, PATIENCE).await.map_err(Broken::into_error)?;
        Ok(session.contact)
    }

    /// Makes the first contact with this cluster, which has formed.
    ///
    /// # Errors
    /// When a broker cannot be reached at the address that it advertises, or a topic cannot be created, written or read.
    pub async fn first_contact(&self, plan: &ContactPlan) -> Result<Contact, ContactError> {
        let patience = PATIENCE.max(plan.formation);
        let mut session = Session::open(self, patience).await.map_err(Broken::into_error)?;
        session
            .step(async |session| dial_advertised(session).await)
            .await
            .map_err(Broken::into_error)?;
        let needed = [ApiKey::CreateTopics, ApiKey::Produce, ApiKey::Fetch, ApiKey::ListOffsets];
        session.contact.apis.require(&needed)?;
        let outcome = try_topic(&mut session, plan).await;
        if plan.cleans_up {
            session.delete(&plan.topic.topic.name).await;
        }
        match outcome {
            // Only the run's own topics may be allowed.
            Err(Broken::Denied(error)) => session.note_open(&error),
            other => other.map_err(Broken::into_error)?,
        }
        Ok(session.contact)
    }
}

async fn try_topic(session: &mut Session<'_>, plan: &ContactPlan) -> Result<(), Broken> {
    let name = &plan.topic.topic.name;
    let created = session.cluster.create_adapted(&plan.topic, session.patience).await;
    session.contact.refused_settings = created.map_err(|error| topic::broken(&error, session))?;
    if plan.writes {
        records::write_and_read(session, name).await?;
    }
    if plan.joins_group {
        let joined = group::join_and_commit(session, plan).await;
        session.contact.no_groups = session.definite(joined);
    }
    Ok(())
}

/// Clients go on with the addresses in the metadata, whatever address they began with. Kafka lists a broker that has crashed
/// until its session ends, so that is waited for.
async fn dial_advertised(session: &mut Session<'_>) -> Result<(), Broken> {
    let brokers = session.metadata(&[]).await?.brokers;
    let deadline = Instant::now() + session.patience;
    let dial = async |Broker { id, host, port }: &Broker| {
        let advertised = format!("{host}:{port}");
        let dialled = session.cluster.security().connect(&advertised, deadline).await;
        dialled.map(drop).map_err(|error: ProbeError| {
            let actual = session.cluster.driver().direct_address(*id);
            let actual = actual.filter(|actual| *actual != advertised);
            let broken = if actual.is_some() { Broken::Failed } else { Broken::NotYet };
            broken(ContactError {
                problem: format!("the Metadata response advertises broker {id} at {advertised}, but {error}"),
                fix: match actual {
                    Some(actual) => format!(
                        "make it advertise {actual}, where it listens. If it has kept an old address in its store, give the layout a \
                         command `reset`"
                    ),
                    None => "start that broker, or make it advertise an address that this machine reaches".to_owned(),
                },
            })
        })
    };
    futures::future::try_join_all(brokers.iter().map(dial)).await.map(drop)
}
