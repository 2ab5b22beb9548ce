//! Sends the requests of a first contact, checks their responses, and words their failures.

use super::versions::{Apis, newest_of_librdkafka};
use super::{Contact, ContactError};
use crate::cluster::Cluster;
use crate::probe::{Checked, ClusterMetadata, Connection, ProbeError, error_name};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use perjury_wire::{Api, Response, TopicIds, api_name};
use std::ops::RangeInclusive;
use std::time::Duration;
use tokio::time::Instant;

/// The pause before a request is repeated.
const PAUSE: Duration = Duration::from_millis(50);
const SEE_THE_LOG: &str = "see what the broker logs about this request";

/// Why a step did not succeed.
#[derive(Debug)]
pub(super) enum Broken {
    /// The broker cannot do it.
    Failed(ContactError),
    /// It may succeed later, as after an election.
    NotYet(ContactError),
    /// The user may not do it.
    Denied(ContactError),
}

impl Broken {
    pub(super) fn into_error(self) -> ContactError {
        let (Broken::Failed(error) | Broken::NotYet(error) | Broken::Denied(error)) = self;
        error
    }

    /// The failure of a request, such as `Produce v9`.
    pub(super) fn of(request: &str, error: &ProbeError) -> Broken {
        let worded = |fix: &str| ContactError {
            problem: format!("{request}: {error}"),
            fix: fix.to_owned(),
        };
        match error {
            ProbeError::Refused { code, .. } => Broken::by_code(*code, worded(SEE_THE_LOG)),
            ProbeError::Timeout { .. } => Broken::NotYet(worded(SEE_THE_LOG)),
            ProbeError::Malformed { .. } => Broken::Failed(worded(
                "encode the response as Kafka's protocol guide says for that version, or do not list the version in ApiVersions",
            )),
            ProbeError::Version { .. } => Broken::Failed(worded("serve one of those versions")),
            _ => Broken::Failed(worded(SEE_THE_LOG)),
        }
    }

    fn by_code(code: i16, error: ContactError) -> Broken {
        use ResponseError::*;
        match ResponseError::try_from_code(code) {
            Some(
                TopicAuthorizationFailed | GroupAuthorizationFailed | ClusterAuthorizationFailed,
            ) => Broken::Denied(ContactError {
                fix: "allow it in the cluster's ACLs".into(),
                ..error
            }),
            // A group may rebalance between two requests of a slow member.
            Some(IllegalGeneration | RebalanceInProgress | UnknownMemberId) => {
                Broken::NotYet(error)
            }
            Some(known) if known.is_retriable() => Broken::NotYet(error),
            _ => Broken::Failed(error),
        }
    }
}

/// A response with the name and the version of its request.
pub(super) struct Answer<Body> {
    pub(super) request: String,
    pub(super) body: Body,
    pub(super) response: Response,
}

impl<Body> Answer<Body> {
    /// Accepts a response that has no error, and a result for its partition.
    pub(super) fn accept_partition(&self) -> Result<(), Broken> {
        self.accept(Some(self.response.error_code))?;
        self.accept(self.response.partitions.first().map(|one| one.error_code))
    }

    /// Accepts the error code of the result that was asked for. `None` stands for a response without that result.
    pub(super) fn accept(&self, code: Option<i16>) -> Result<(), Broken> {
        let error = |what: String| ContactError {
            problem: format!("{}: {what}", self.request),
            fix: SEE_THE_LOG.into(),
        };
        match code {
            Some(0) => Ok(()),
            Some(code) => Err(Broken::by_code(
                code,
                error(format!("the broker answered {}", error_name(code))),
            )),
            None => Err(Broken::Failed(ContactError {
                fix: "answer each partition of a request".into(),
                ..error("the response has no result for the partition".into())
            })),
        }
    }
}

pub(super) struct Session<'c> {
    pub(super) cluster: &'c Cluster,
    pub(super) patience: Duration,
    pub(super) contact: Contact,
    /// The address of the node that answered first.
    pub(super) bootstrap: String,
    /// When the present step has to be over.
    deadline: Instant,
}

impl<'c> Session<'c> {
    /// Reads the API versions of the first node that answers. The proxy is bypassed, since it changes addresses and versions.
    pub(super) async fn open(cluster: &'c Cluster, patience: Duration) -> Result<Self, Broken> {
        let (driver, deadline) = (cluster.driver(), Instant::now() + patience);
        let mut last = ProbeError::timeout("the cluster", "its start");
        for bootstrap in driver.nodes().into_iter().filter_map(|node| driver.direct_address(node)) {
            match cluster.security().connect(&bootstrap, deadline).await {
                Ok(connection) => {
                    let apis = Apis(connection.versions().clone());
                    let contact = Contact { apis, ..Contact::default() };
                    return Ok(Session { cluster, patience, contact, bootstrap, deadline });
                }
                Err(error) => last = error,
            }
        }
        Err(Broken::of("ApiVersions v0", &last))
    }

    /// Repeats a step while it may succeed later.
    pub(super) async fn step<T>(
        &mut self,
        mut attempt: impl AsyncFnMut(&mut Self) -> Result<T, Broken>,
    ) -> Result<T, Broken> {
        self.deadline = Instant::now() + self.patience;
        let mut earlier = None;
        loop {
            match attempt(self).await {
                Err(Broken::NotYet(error)) if Instant::now() + PAUSE < self.deadline => {
                    earlier = Some(error)
                }
                // The last attempt may only have run out of time.
                Err(Broken::NotYet(error)) => return Err(Broken::NotYet(earlier.unwrap_or(error))),
                outcome => return outcome,
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    pub(super) async fn connect(&self, address: &str) -> Result<Connection, Broken> {
        let connected = self.cluster.security().connect(address, self.deadline).await;
        connected.map_err(|error| match (Broken::of("ApiVersions v0", &error), error) {
            // A broker that is starting or stopping closes its connections.
            (broken, ProbeError::Closed { .. }) => Broken::NotYet(broken.into_error()),
            (broken, _) => broken,
        })
    }

    pub(super) async fn metadata(&self, topics: &[String]) -> Result<ClusterMetadata, Broken> {
        let answer =
            self.connect(&self.bootstrap).await?.metadata(Some(topics), self.deadline).await;
        answer.map_err(|error| Broken::of("Metadata", &error))
    }

    /// Sends a request in the newest of these versions that both the broker and librdkafka have.
    pub(super) async fn ask<Q: Api>(
        &mut self,
        connection: &mut Connection,
        versions: RangeInclusive<i16>,
        request: &Q,
    ) -> Result<Answer<Q::Response>, Broken> {
        let newest = ApiKey::try_from(Q::KEY).map_or(i16::MAX, newest_of_librdkafka);
        let version = connection.version::<Q>(*versions.start(), newest.min(*versions.end()));
        let version = version.map_err(|error| Broken::of(&api_name(Q::KEY), &error))?;
        let name = format!("{} v{version}", api_name(Q::KEY));
        let failed = |error: ProbeError| Broken::of(&name, &error);
        connection.send(request, version, self.deadline).await.map_err(failed)?;
        let ids = TopicIds::default();
        let checked = connection.checked_response((request, version), &ids, self.deadline).await;
        let Checked { body, response, defects } = checked.map_err(failed)?;
        defects.iter().for_each(|one| self.note(format!("the {name} response {}", one.detail)));
        if !self.contact.requests.contains(&name) {
            self.contact.requests.push(name.clone());
        }
        Ok(Answer { request: name, body, response })
    }

    fn note(&mut self, note: String) {
        if !self.contact.notes.contains(&note) {
            self.contact.notes.push(note);
        }
    }

    /// Notes a step that says nothing about what the cluster can do.
    pub(super) fn note_open(&mut self, error: &ContactError) {
        self.note(format!("the first contact could not try everything: {}", error.problem));
    }

    /// The failure of an optional step, if it shows that the cluster lacks the feature.
    pub(super) fn definite(&mut self, outcome: Result<(), Broken>) -> Option<ContactError> {
        match outcome.err()? {
            Broken::Failed(error) => return Some(error),
            Broken::NotYet(error) | Broken::Denied(error) => self.note_open(&error),
        }
        None
    }

    /// Deletes a topic through the first node that agrees to.
    pub(super) async fn delete(&mut self, topic: &str) {
        let (driver, mut last) = (self.cluster.driver(), None);
        self.deadline = Instant::now() + self.patience;
        for address in driver.nodes().into_iter().filter_map(|node| driver.direct_address(node)) {
            let Ok(mut connection) = self.connect(&address).await else { continue };
            match connection.delete_topic(topic, self.deadline).await {
                Err(ProbeError::Refused { code, .. })
                    if code == ResponseError::UnknownTopicOrPartition.code() =>
                {
                    return;
                }
                Err(error) => last = Some(error),
                Ok(()) => return,
            }
        }
        last.inspect(|error| self.note(format!("the topic {topic} cannot be deleted: {error}")));
    }
}
