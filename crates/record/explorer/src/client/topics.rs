//! The requests about topics and their settings.

use super::routes::METADATA_VERSION;
use super::{Client, Outcome, PAUSE, TIMEOUT_MS, ended, invalid, result, succeeded};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use perjury_sequences::operations::{
    AddPartitions, AlterSetting, CreateTopic, DescribeSetting, ListOffsets, Target,
};
use perjury_sequences::{Answer, Failure, Place};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use uuid::Uuid;

const TOPIC_RESOURCE: i8 = 2;

fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

/// An answer with this error code, or else with the id of a topic if the response has one.
fn identified(code: i16, id: Uuid) -> Answer {
    Answer { topic_id: (code == 0 && !id.is_nil()).then(|| id.simple().to_string()), ..ended(code) }
}

/// The creation of a topic with one partition and no settings.
pub(crate) fn creation(topic: String) -> CreateTopic {
    CreateTopic {
        topic,
        partitions: 1,
        settings: BTreeMap::new(),
        validate_only: false,
        automatically: false,
    }
}

impl Client<'_> {
    pub(super) async fn create_topic(&mut self, op: &CreateTopic, version: i16) -> Outcome {
        if !self.topics.contains(&op.topic) {
            self.topics.push(op.topic.clone());
        }
        if op.automatically {
            self.describe_topic(&op.topic, version, true).await?;
            self.settle(&op.topic, 1).await?;
            return self.describe_topic(&op.topic, version, true).await;
        }
        let answer = self.ask_to_create(op, version).await?;
        if answer.error.is_none() && !op.validate_only {
            self.settle(&op.topic, op.partitions).await?;
        }
        Ok(answer)
    }

    async fn ask_to_create(&mut self, op: &CreateTopic, version: i16) -> Outcome {
        let config = |(name, value): (&String, &String)| {
            CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
        };
        let topic = CreatableTopic::default()
            .with_name(self.topic_name(&op.topic))
            .with_num_partitions(op.partitions.try_into().unwrap_or(1))
            .with_replication_factor(self.settings.replication_factor)
            .with_configs(op.settings.iter().map(config).collect());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS)
            .with_validate_only(op.validate_only);
        let response = self.administer(&request, version).await?;
        let found =
            result(response.topics.iter().find(|one| one.name == self.topic_name(&op.topic)))?;
        let partitions = (found.error_code == 0 && found.num_partitions != -1)
            .then_some(found.num_partitions.into());
        Ok(Answer { partitions, ..identified(found.error_code, found.topic_id) })
    }

    /// Sends a request to the controller.
    pub(super) async fn administer<Q: perjury_wire::Api>(
        &mut self,
        request: &Q,
        version: i16,
    ) -> Outcome<Q::Response> {
        let controller = self.controller().await?;
        Ok(self.ask(&controller, request, version).await?.body)
    }

    pub(super) async fn describe_topic(
        &mut self,
        topic: &str,
        version: i16,
        may_create: bool,
    ) -> Outcome {
        let response = self.metadata(&self.any_broker(), topic, version, may_create).await?;
        succeeded(response.error_code)?;
        let found =
            result(response.topics.iter().find(|one| one.name == Some(self.topic_name(topic))))?;
        succeeded(found.error_code)?;
        let mut numbers = Vec::from_iter(found.partitions.iter().map(|one| one.partition_index));
        numbers.sort_unstable();
        if found.is_internal || !numbers.iter().zip(0..).all(|(number, due)| *number == due) {
            return Err(invalid(
                "the response calls the topic internal, or does not number its partitions from 0 on",
            ));
        }
        for partition in &found.partitions {
            succeeded(partition.error_code)?;
            let mut named =
                partition.isr_nodes.iter().chain([&partition.leader_id]).filter(|node| node.0 >= 0);
            if !named.all(|node| partition.replica_nodes.contains(node)) {
                return Err(invalid(
                    "the response names a leader or an in-sync replica that is no replica",
                ));
            } else if response.brokers.iter().all(|one| one.node_id != partition.leader_id) {
                succeeded(ResponseError::LeaderNotAvailable.code())?;
            }
        }
        Ok(Answer { partitions: numbers.len().try_into().ok(), ..identified(0, found.topic_id) })
    }

    pub(super) async fn add_partitions(&mut self, op: &AddPartitions, version: i16) -> Outcome {
        let topic = CreatePartitionsTopic::default()
            .with_name(self.topic_name(&op.topic))
            .with_count(op.count.try_into().unwrap_or(1))
            .with_assignments(None);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS)
            .with_validate_only(op.validate_only);
        let response = self.administer(&request, version).await?;
        let code =
            result(response.results.iter().find(|one| one.name == self.topic_name(&op.topic)))?
                .error_code;
        if code == 0 && !op.validate_only {
            self.settle(&op.topic, op.count).await?;
        }
        Ok(ended(code))
    }

    pub(super) async fn delete_topic(&mut self, topic: &str, version: i16) -> Outcome {
        // A session would still have the topic.
        self.close_sessions().await?;
        let answer = self.ask_to_delete(topic, version).await?;
        if answer.error.is_none() {
            self.topics.retain(|other| other != topic);
            self.settle(topic, 0).await?;
        }
        Ok(answer)
    }

    pub(super) async fn remove_topic(&mut self, topic: &str) -> Outcome {
        let version = self.version_of::<DeleteTopicsRequest>(&self.any_broker(), 3).await?;
        self.ask_to_delete(topic, version).await
    }

    async fn ask_to_delete(&mut self, topic: &str, version: i16) -> Outcome {
        let (request, name) =
            (DeleteTopicsRequest::default().with_timeout_ms(TIMEOUT_MS), self.topic_name(topic));
        let request = match version {
            ..6 => request.with_topic_names(vec![name]),
            _ => request.with_topics(vec![DeleteTopicState::default().with_name(Some(name))]),
        };
        let response = self.administer(&request, version).await?;
        let found =
            result(response.responses.iter().find(|one| one.name == Some(self.topic_name(topic))))?;
        Ok(identified(found.error_code, found.topic_id))
    }

    /// Waits until every broker knows at least so many partitions of a topic and their leaders answer, or until all know that it is gone.
    /// If that never happens although the brokers keep up, later steps show it.
    async fn settle(&mut self, topic: &str, partitions: i64) -> Outcome<()> {
        if !self.settles_in_time(topic, partitions).await? {
            self.await_metadata().await?;
            self.has_settled(topic, partitions).await?;
        }
        Ok(())
    }

    /// Brokers apply changes of topics in order. So once they know a new topic, slowness no longer explains what they lack of earlier changes.
    ///
    /// # Errors
    /// If they do not learn of it in time. Nothing that they answer can be judged then.
    pub(super) async fn await_metadata(&mut self) -> Outcome<()> {
        let name = format!("probe-{}", self.probes);
        self.probes += 1;
        self.topics.push(name.clone());
        let version = self.version_of::<CreateTopicsRequest>(&self.any_broker(), i16::MAX).await?;
        // A broker that refuses the topic is not slow.
        let is_created =
            self.ask_to_create(&creation(name.clone()), version).await?.error.is_none();
        match is_created && !self.settles_in_time(&name, 1).await? {
            true => Err(Failure::Lagging.into()),
            false => Ok(()),
        }
    }

    async fn settles_in_time(&mut self, topic: &str, partitions: i64) -> Outcome<bool> {
        let deadline = Instant::now() + self.settling;
        let mut pause = Duration::from_millis(2);
        while !self.has_settled(topic, partitions).await? {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(5 * PAUSE);
        }
        Ok(true)
    }

    async fn has_settled(&mut self, topic: &str, partitions: i64) -> Outcome<bool> {
        let partitions = usize::try_from(partitions).unwrap_or(0);
        for address in self.brokers() {
            let has_learnt = match partitions {
                0 => !self.is_listed(&address, topic).await?,
                _ => self.locate(&address, topic).await? >= partitions,
            };
            if !has_learnt {
                return Ok(false);
            }
        }
        for partition in (0..).take(partitions) {
            let lookup = ListOffsets {
                place: Place { topic: topic.to_owned(), partition },
                target: Target::End,
            };
            let version = self.version_of::<ListOffsetsRequest>(&self.any_broker(), 7).await?;
            match self.list_offsets(&lookup, version).await {
                Err(super::Interrupted::Refused(_)) => return Ok(false),
                other => drop(other?),
            }
        }
        Ok(true)
    }

    /// Whether a broker has a topic among all its topics. Some brokers create any topic that a request names.
    async fn is_listed(&mut self, address: &str, topic: &str) -> Outcome<bool> {
        let (version, name) = (
            self.version_of::<MetadataRequest>(address, METADATA_VERSION).await?,
            self.topic_name(topic),
        );
        let response =
            self.ask(address, &MetadataRequest::default().with_topics(None), version).await?.body;
        Ok(response.topics.iter().any(|one| one.name.as_ref() == Some(&name)))
    }

    pub(super) async fn alter_setting(&mut self, op: &AlterSetting, version: i16) -> Outcome {
        let config = AlterableConfig::default()
            .with_name(text(&op.name))
            .with_config_operation(op.value.is_none().into())
            .with_value(op.value.as_deref().map(text));
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(self.name(&op.topic))
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = self.administer(&request, version).await?;
        let is_own =
            |kind: i8, name: &StrBytes| kind == TOPIC_RESOURCE && *name == self.name(&op.topic);
        succeeded(
            result(
                response.responses.iter().find(|one| is_own(one.resource_type, &one.resource_name)),
            )?
            .error_code,
        )?;
        // The broker applies it a little later, and the next step is to meet it.
        tokio::time::sleep(PAUSE).await;
        Ok(Answer::default())
    }

    pub(super) async fn describe_setting(&mut self, op: &DescribeSetting, version: i16) -> Outcome {
        let value = self.settings_of(&op.topic, version).await?.remove(&op.name);
        Ok(Answer { value, ..Answer::default() })
    }

    /// The settings of a topic that can be changed. It is empty if the broker does not tell.
    pub(crate) async fn listed_settings(
        &mut self,
        topic: &str,
        version: i16,
    ) -> BTreeMap<String, String> {
        self.settings_of(topic, version).await.unwrap_or_default()
    }

    async fn settings_of(
        &mut self,
        topic: &str,
        version: i16,
    ) -> Outcome<BTreeMap<String, String>> {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(self.name(topic))
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = self.ask(&self.any_broker(), &request, version).await?.body;
        let is_own =
            |kind: i8, name: &StrBytes| kind == TOPIC_RESOURCE && *name == self.name(topic);
        let found = result(
            response.results.iter().find(|one| is_own(one.resource_type, &one.resource_name)),
        )?;
        succeeded(found.error_code)?;
        let public = found.configs.iter().filter(|one| !one.is_sensitive);
        Ok(public
            .filter_map(|one| Some((one.name.to_string(), one.value.as_ref()?.to_string())))
            .collect())
    }
}
