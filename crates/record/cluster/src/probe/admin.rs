//! The settings of a cluster, and what it permits this client.

use super::types::ProbeError;
use super::wire::{Connection, topic_name};
use crate::node::NodeId;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    ApiVersionsRequest, DescribeConfigsRequest, EndTxnRequest, GroupId, HeartbeatRequest,
    IncrementalAlterConfigsRequest, MetadataRequest, TransactionalId,
};
use kafka_protocol::protocol::StrBytes;
use std::collections::BTreeMap;
use tokio::time::Instant;

const TOPIC_AUTHORIZATION_FAILED: i16 = 29;
const GROUP_AUTHORIZATION_FAILED: i16 = 30;
const TRANSACTIONAL_ID_AUTHORIZATION_FAILED: i16 = 53;

/// Whose settings to describe.
#[derive(Debug, Clone, Copy)]
pub enum SettingsOf<'a> {
    /// A topic's.
    Topic(&'a str),
    /// A group's.
    Group(&'a str),
    /// A broker's. Only that broker can be asked.
    Broker(NodeId),
}

impl SettingsOf<'_> {
    /// Its type and its name in the protocol.
    fn resource(self) -> (i8, String) {
        match self {
            SettingsOf::Topic(topic) => (2, topic.to_owned()),
            SettingsOf::Group(group) => (32, group.to_owned()),
            SettingsOf::Broker(node) => (4, node.0.to_string()),
        }
    }
}

/// Where the value of a setting comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// It is set for the topic.
    Topic,
    /// It was set while the brokers ran.
    Dynamic,
    /// The broker's properties file.
    Static,
    /// Nobody set it.
    Default,
    /// The cluster does not say.
    Unknown,
}

/// An operation on a topic that an ACL may allow, with its code in the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AclOperation {
    /// Fetch; for a group, membership and commits.
    Read = 3,
    /// Produce; for a transactional id, transactions.
    Write = 4,
    /// CreateTopics.
    Create = 5,
    /// DeleteTopics and DeleteRecords.
    Delete = 6,
    /// CreatePartitions.
    Alter = 7,
    /// DescribeConfigs.
    DescribeConfigs = 10,
}

impl Connection {
    /// The settings in force by Kafka's names, except the sensitive ones.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] with the broker's reason, and as for every request.
    pub async fn settings(
        &mut self,
        of: SettingsOf<'_>,
        deadline: Instant,
    ) -> Result<BTreeMap<String, (String, Origin)>, ProbeError> {
        let version = self.version::<DescribeConfigsRequest>(1, 4)?;
        let (kind, name) = of.resource();
        let resource = DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(StrBytes::from_string(name))
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let answer = self.request(&request, version, deadline).await?;
        let Some(result) = answer.results.first() else {
            return Err(ProbeError::malformed(&self.address, "no result for the settings"));
        };
        self.check(result.error_code, result.error_message.as_ref())?;
        let open = result.configs.iter().filter(|one| !one.is_sensitive);
        let all = open.filter_map(|one| {
            let origin = match one.config_source {
                1 => Origin::Topic,
                2 | 3 => Origin::Dynamic,
                4 => Origin::Static,
                5 => Origin::Default,
                _ => Origin::Unknown,
            };
            Some((one.name.to_string(), (one.value.as_ref()?.to_string(), origin)))
        });
        Ok(all.collect())
    }

    /// The level of a feature such as `transaction.version` (KIP-584), if the cluster has finalized that feature.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn feature_level(
        &mut self,
        feature: &str,
        deadline: Instant,
    ) -> Result<Option<i16>, ProbeError> {
        let version = self.version::<ApiVersionsRequest>(3, 3)?;
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("perjury"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let features = self.request(&request, version, deadline).await?.finalized_features;
        let found = features.iter().find(|one| one.name.as_str() == feature);
        Ok(found.map(|one| one.max_version_level))
    }

    /// Changes one setting. A group need not exist for that.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn set(
        &mut self,
        of: SettingsOf<'_>,
        name: &str,
        value: &str,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let setting = AlterableConfig::default().with_value(Some(value.to_owned().into()));
        self.alter(of, setting.with_name(name.to_owned().into()), deadline).await
    }

    /// Deletes one dynamic setting, so that the static value or the default applies again.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn unset(
        &mut self,
        of: SettingsOf<'_>,
        name: &str,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        const DELETE: i8 = 1;
        let setting = AlterableConfig::default().with_config_operation(DELETE).with_value(None);
        self.alter(of, setting.with_name(name.to_owned().into()), deadline).await
    }

    async fn alter(
        &mut self,
        of: SettingsOf<'_>,
        setting: AlterableConfig,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<IncrementalAlterConfigsRequest>(0, 1)?;
        let (kind, resource) = of.resource();
        let resource = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(resource.into());
        let request = IncrementalAlterConfigsRequest::default()
            .with_resources(vec![resource.with_configs(vec![setting])]);
        let answer = self.request(&request, version, deadline).await?;
        answer
            .responses
            .iter()
            .try_for_each(|one| self.check(one.error_code, one.error_message.as_ref()))
    }

    /// Those of these operations that are denied on a topic, which need not exist (KIP-430). None if the broker does not say.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn denied_on_topic(
        &mut self,
        topic: &str,
        wanted: &[AclOperation],
        deadline: Instant,
    ) -> Result<Vec<AclOperation>, ProbeError> {
        let version = self.version::<MetadataRequest>(8, 12)?;
        let topic = MetadataRequestTopic::default().with_name(Some(topic_name(topic)));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(true);
        let answer = self.request(&request, version, deadline).await?;
        let allowed = match answer.topics.first() {
            Some(topic) if topic.error_code == TOPIC_AUTHORIZATION_FAILED => 0,
            Some(topic) if topic.topic_authorized_operations > 0 => {
                topic.topic_authorized_operations
            }
            _ => return Ok(Vec::new()),
        };
        Ok(wanted.iter().copied().filter(|one| allowed & (1 << *one as u8) == 0).collect())
    }

    /// Whether this group is denied. A broker checks that before it finds that the heartbeat is from no member.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn denies_group(
        &mut self,
        group: &str,
        deadline: Instant,
    ) -> Result<bool, ProbeError> {
        let version = self.version::<HeartbeatRequest>(0, 3)?;
        let request = HeartbeatRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(group.to_owned())))
            .with_member_id(StrBytes::from_static_str("nobody"));
        Ok(self.request(&request, version, deadline).await?.error_code
            == GROUP_AUTHORIZATION_FAILED)
    }

    /// Whether this transactional id is denied. A broker checks that before it finds that there is no transaction to abort.
    ///
    /// # Errors
    /// [`ProbeError`].
    pub async fn denies_transactions(
        &mut self,
        id: &str,
        deadline: Instant,
    ) -> Result<bool, ProbeError> {
        let version = self.version::<EndTxnRequest>(0, 2)?;
        let request = EndTxnRequest::default()
            .with_transactional_id(TransactionalId(StrBytes::from_string(id.to_owned())))
            .with_producer_id((-1).into());
        let answer = self.request(&request, version, deadline).await?;
        Ok(answer.error_code == TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    }
}
