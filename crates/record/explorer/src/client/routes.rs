//! Which broker gets a request: the leader of a partition, a coordinator, or the controller.

use super::{Client, Outcome, invalid, succeeded};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::*;
use perjury_sequences::Place;
use std::collections::BTreeMap;
use uuid::Uuid;

/// From this version on, Metadata can ask about a topic without creating it.
const NO_CREATION_VERSION: i16 = 4;
/// Later versions add nothing that is used here.
pub(super) const METADATA_VERSION: i16 = 12;

/// Where a topic is, as Metadata last said.
#[derive(Debug, Clone, Default)]
pub(super) struct Route {
    id: Uuid,
    leaders: BTreeMap<i32, String>,
    is_stale: bool,
}

fn address_of(response: &MetadataResponse, node: BrokerId) -> Option<String> {
    let broker = response.brokers.iter().find(|one| one.node_id == node)?;
    Some(format!("{}:{}", broker.host, broker.port))
}

impl Client<'_> {
    /// Has the next requests ask again where they belong.
    pub(crate) fn forget_routes(&mut self) {
        self.routes.values_mut().for_each(|route| route.is_stale = true);
        self.coordinators.clear();
        self.controller = None;
    }

    pub(super) fn topic_id(&self, topic: &str) -> Uuid {
        self.routes.get(topic).map(|route| route.id).unwrap_or_default()
    }

    /// The two fields that can name a topic, of which a version has only one.
    pub(super) fn name_or_id(&self, topic: &str, has_ids: bool) -> (TopicName, Uuid) {
        if has_ids {
            (TopicName::default(), self.topic_id(topic))
        } else {
            (self.topic_name(topic), Uuid::nil())
        }
    }

    /// The addresses of all brokers. The proxy is bypassed, since no fault of requests is wanted.
    pub(super) fn brokers(&self) -> Vec<String> {
        let driver = self.cluster.driver();
        driver.nodes().into_iter().filter_map(|node| driver.direct_address(node)).collect()
    }

    pub(super) fn any_broker(&self) -> String {
        self.brokers().into_iter().next().unwrap_or_default()
    }

    /// Kafka's brokers forward administration to their controller, but the protocol does not demand that.
    pub(super) async fn controller(&mut self) -> Outcome<String> {
        let any = self.any_broker();
        if self.controller.is_none() && self.brokers().len() > 1 {
            let version = self.version_of::<MetadataRequest>(&any, METADATA_VERSION).await?;
            let response = self
                .ask(&any, &MetadataRequest::default().with_topics(Some(Vec::new())), version)
                .await?
                .body;
            self.controller = address_of(&response, response.controller_id);
        }
        Ok(self.controller.clone().unwrap_or(any))
    }

    pub(super) async fn metadata(
        &mut self,
        address: &str,
        topic: &str,
        version: i16,
        may_create: bool,
    ) -> Outcome<MetadataResponse> {
        let wanted = MetadataRequestTopic::default().with_name(Some(self.topic_name(topic)));
        let request = MetadataRequest::default().with_topics(Some(vec![wanted]));
        let request =
            request.with_allow_auto_topic_creation(may_create || version < NO_CREATION_VERSION);
        Ok(self.ask(address, &request, version).await?.body)
    }

    /// Asks a broker where a topic is, and returns how many of its partitions have a leader. A topic that is gone keeps its last route.
    pub(super) async fn locate(&mut self, address: &str, topic: &str) -> Outcome<usize> {
        let version = self.version_of::<MetadataRequest>(address, METADATA_VERSION).await?;
        let response = self.metadata(address, topic, version, false).await?;
        let Some(found) = response.topics.first().filter(|one| one.error_code == 0) else {
            return Ok(0);
        };
        let leaders = found
            .partitions
            .iter()
            .filter_map(|one| Some((one.partition_index, address_of(&response, one.leader_id)?)));
        let leaders = BTreeMap::from_iter(leaders);
        let count = leaders.len();
        self.routes
            .insert(topic.to_owned(), Route { id: found.topic_id, leaders, is_stale: false });
        Ok(count)
    }

    pub(super) async fn leader(&mut self, place: &Place) -> Outcome<String> {
        let may_exist = self.topics.contains(&place.topic);
        if may_exist && self.routes.get(&place.topic).is_none_or(|route| route.is_stale) {
            self.locate(&self.any_broker(), &place.topic).await?;
        }
        let leader =
            self.routes.get(&place.topic).and_then(|route| route.leaders.get(&place.partition));
        Ok(leader.cloned().unwrap_or_else(|| self.any_broker()))
    }

    /// The coordinator of a group, or of a transactional id.
    pub(super) async fn coordinator(
        &mut self,
        own: &str,
        is_transactional: bool,
    ) -> Outcome<String> {
        if let Some(address) = self.coordinators.get(own) {
            return Ok(address.clone());
        }
        let (address, key) = (self.any_broker(), self.name(own));
        let version = self.version_of::<FindCoordinatorRequest>(&address, i16::MAX).await?;
        let request = FindCoordinatorRequest::default().with_key_type(is_transactional.into());
        let request = if version < 4 {
            request.with_key(key.clone())
        } else {
            request.with_coordinator_keys(vec![key.clone()])
        };
        let response = self.ask(&address, &request, version).await?.body;
        let (code, host, port) = match response.coordinators.iter().find(|one| one.key == key) {
            Some(one) => (one.error_code, &one.host, one.port),
            None if version < 4 => (response.error_code, &response.host, response.port),
            None => {
                return Err(invalid(
                    "the response names no coordinator for the key that was asked for",
                ));
            }
        };
        succeeded(code)?;
        self.coordinators.insert(own.to_owned(), format!("{host}:{port}"));
        Ok(format!("{host}:{port}"))
    }
}
