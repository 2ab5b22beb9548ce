//! Creates a topic without the optional settings that a cluster refuses.

use super::ContactError;
use super::TOPIC_SUFFIX;
use super::session::{Broken, Session};
use crate::cluster::{Cluster, TopicError};
use crate::probe::{NewTopic, ProbeError};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The errors with which brokers and services refuse a setting.
const REFUSED_SETTING: [ResponseError; 3] =
    [ResponseError::InvalidConfig, ResponseError::InvalidRequest, ResponseError::PolicyViolation];

/// A topic, and which of its settings it can do without.
#[derive(Debug, Clone)]
pub struct TopicRequest {
    /// The topic with all settings.
    pub topic: NewTopic,
    /// The names of the optional settings.
    pub optional: BTreeSet<String>,
}

fn refuses_setting(error: &ProbeError) -> bool {
    matches!(error, ProbeError::Refused { code, .. } if REFUSED_SETTING.iter().any(|one| one.code() == *code))
}

fn without<'n>(topic: &NewTopic, names: impl IntoIterator<Item = &'n String>) -> NewTopic {
    let mut plainer = topic.clone();
    names.into_iter().for_each(|name| drop(plainer.configs.remove(name)));
    plainer
}

impl Cluster {
    /// Creates a topic. Returns the optional settings that it had to leave out.
    ///
    /// # Errors
    /// As [`Cluster::create_topic`].
    pub async fn create_adapted(
        &self,
        request: &TopicRequest,
        limit: Duration,
    ) -> Result<Vec<String>, TopicError> {
        let TopicRequest { topic, optional } = request;
        let is_refused = |outcome: &Result<(), TopicError>| matches!(outcome, Err(TopicError::Create { source, .. }) if refuses_setting(source));
        let (mut outcome, mut left_out) = (self.create_topic(topic, limit).await, Vec::new());
        if is_refused(&outcome) {
            left_out = self.refused_settings(request, Instant::now() + limit).await;
            if !left_out.is_empty() {
                outcome = self.create_topic(&without(topic, &left_out), limit).await;
            }
        }
        // A broker may look at settings only when it really creates the topic.
        if is_refused(&outcome) && left_out.len() < optional.len() {
            left_out = Vec::from_iter(optional.iter().cloned());
            outcome = self.create_topic(&without(topic, &left_out), limit).await;
        }
        outcome.map(|()| left_out)
    }

    /// Asks about each optional setting by itself, since an error need not name the setting.
    async fn refused_settings(&self, request: &TopicRequest, deadline: Instant) -> Vec<String> {
        let (TopicRequest { topic, optional }, mut refused) = (request, Vec::new());
        let node = self.metadata().controller.or(self.driver().nodes().first().copied());
        let address = node.and_then(|node| self.driver().direct_address(node)).unwrap_or_default();
        let Ok(mut connection) = self.security().connect(&address, deadline).await else {
            return refused;
        };
        for (number, name) in optional.iter().enumerate() {
            let mut trial = without(topic, optional.iter().filter(|other| *other != name));
            // A broker that ignores `validate_only` must not create the topic itself.
            trial.name =
                format!("{}-{number}{TOPIC_SUFFIX}", topic.name.trim_end_matches(TOPIC_SUFFIX));
            match connection.validate_topic(&trial, deadline).await {
                Err(error) if refuses_setting(&error) => refused.push(name.clone()),
                Ok(()) | Err(ProbeError::Refused { .. }) => {}
                Err(_) => break,
            }
        }
        refused
    }
}

/// Words the failure to create the topic of a first contact.
pub(super) fn broken(error: &TopicError, session: &Session<'_>) -> Broken {
    let served = session.contact.apis.0.get(&(ApiKey::CreateTopics as i16));
    let version = served.map_or(0, |(_, highest)| crate::probe::CREATE_TOPICS_MAX.min(*highest));
    let request = format!("CreateTopics v{version}");
    let TopicError::Create { source, .. } = error else {
        let fix = "list each partition of a new topic with its leader in the Metadata responses of all brokers".into();
        return Broken::Failed(ContactError { problem: format!("after {request}, {error}"), fix });
    };
    let fix = match source {
        ProbeError::Refused { code, .. }
            if *code == ResponseError::InvalidReplicationFactor.code() =>
        {
            "give a --replication-factor that the cluster takes, such as 1"
        }
        _ if refuses_setting(source) => {
            "the topic had only the settings that you gave or that the workload needs: give others, or make the broker take them"
        }
        _ => return Broken::of(&request, source),
    };
    Broken::Failed(ContactError { problem: format!("{request}: {source}"), fix: fix.into() })
}
