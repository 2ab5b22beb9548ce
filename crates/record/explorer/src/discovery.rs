//! Asks a cluster what it offers, and waits until it serves that.

use crate::client::{Client, PAUSE, Settings, creation, known_versions};
use futures::StreamExt;
use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::Request;
use perjury_cluster::Cluster;
use perjury_cluster::probe::ProbeError;
use perjury_sequences::operations::{CreateTopic, Fetch, FetchOffset, InitProducer};
use perjury_sequences::{Answer, Model, Op, Place, Space, Step, Versions};
use perjury_wire::api_name;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a cluster may take to load its topics and coordinators.
const LOADING: Duration = Duration::from_secs(6);
/// One that has not even refused a request so much later hangs.
const HANGING: Duration = Duration::from_secs(2);
/// How many values of settings are offered at a time.
const OFFERS_AT_ONCE: usize = 8;
/// Kafka has the state of groups and transactions in several partitions, which load one by one.
const COORDINATORS_ASKED: usize = 6;
const TOPIC: &str = "defaults";

/// The client of the requests that are no part of any sequence.
pub(crate) struct Scout<'c> {
    cluster: &'c Cluster,
    prefix: String,
    pub(crate) settings: Settings,
    pub(crate) space: Space,
}

impl<'c> Scout<'c> {
    /// Finds out what a cluster offers, and adds that to `space`. Its topics begin with `prefix`.
    pub(crate) async fn discover(
        cluster: &'c Cluster,
        prefix: String,
        (settings, space): (Settings, Space),
        is_shared: bool,
    ) -> Result<Self, ProbeError> {
        let mut scout = Scout { cluster, prefix, settings, space };
        scout.read_versions().await?;
        scout.await_readiness().await;
        let mut client = scout.client();
        scout.perform(&mut client, Op::CreateTopic(creation(TOPIC.to_owned()))).await;
        if let Some(versions) = scout.space.versions.get("DescribeConfigs") {
            scout.space.defaults = client.listed_settings(TOPIC, versions.newest).await;
        }
        let automatic = Op::CreateTopic(CreateTopic {
            automatically: true,
            ..creation("automatic".to_owned())
        });
        let mut hasty = Client::new(cluster, scout.prefix.clone(), settings, TIMEOUT / 5);
        scout.space.creates_topics = scout
            .perform(&mut hasty, automatic)
            .await
            .is_some_and(|answer| answer.partitions.is_some());
        hasty.clean_up().await;
        scout.space.settings = scout.accepted_settings(is_shared).await;
        client.clean_up().await;
        Ok(scout)
    }

    fn client(&self) -> Client<'c> {
        Client::new(self.cluster, self.prefix.clone(), self.settings, TIMEOUT)
    }

    /// Performs an operation in the newest version, if the cluster has it.
    async fn perform(&self, client: &mut Client<'_>, op: Op) -> Option<Answer> {
        let step = Step { op, version: None };
        let version = Some(self.space.versions.get(step.api()?)?.newest);
        Some(client.perform(&Step { version, ..step }).await)
    }

    async fn read_versions(&mut self) -> Result<(), ProbeError> {
        let (driver, deadline) = (self.cluster.driver(), Instant::now() + TIMEOUT);
        let address = driver
            .nodes()
            .into_iter()
            .find_map(|node| driver.direct_address(node))
            .unwrap_or_default();
        let mut connection = self.cluster.security().connect(&address, deadline).await?;
        let listed = connection.versions().iter();
        self.space.listed = listed
            .map(|(key, &(oldest, newest))| (api_name(*key), Versions { oldest, newest }))
            .collect();
        for (key, known) in known_versions() {
            let Some(&(oldest, newest)) = connection.versions().get(&key) else { continue };
            let common =
                Versions { oldest: oldest.max(known.oldest), newest: newest.min(known.newest) };
            self.space
                .versions
                .extend((common.oldest <= common.newest).then(|| (api_name(key), common)));
        }
        if !connection.versions().contains_key(&FindCoordinatorRequest::KEY) {
            self.space.versions.retain(|api, _| {
                !api.contains("Txn") && !api.contains("Group") && !api.starts_with("Offset")
            });
        }
        self.space.has_new_transactions =
            match connection.feature_level("transaction.version", deadline).await {
                Ok(level) => level >= Some(2),
                Err(ProbeError::Version { .. } | ProbeError::Malformed { .. }) => false,
                Err(error) => return Err(error),
            };
        Ok(())
    }

    /// The values of each setting that pass the broker's validation.
    async fn accepted_settings(&self, is_shared: bool) -> BTreeMap<String, Vec<String>> {
        let defaults = self.space.defaults.iter();
        let offers = defaults.flat_map(|(name, present)| {
            Space::candidates(name, present, is_shared)
                .into_iter()
                .map(|value| (name.clone(), value.to_owned()))
        });
        let offer = |(number, setting): (usize, (String, String))| async move {
            // A broker that ignores validateOnly creates the topic, so each gets a name of its own.
            let op = CreateTopic {
                settings: [setting.clone()].into(),
                validate_only: true,
                ..creation(format!("setting-{number}"))
            };
            let mut client = self.client();
            let answer = self.perform(&mut client, Op::CreateTopic(op)).await;
            client.clean_up().await;
            answer
                .is_some_and(|answer| answer.failure.is_none() && answer.error.is_none())
                .then_some(setting)
        };
        let answers: Vec<_> = futures::stream::iter(Vec::from_iter(offers.enumerate().map(offer)))
            .buffered(OFFERS_AT_ONCE)
            .collect()
            .await;
        let mut all = BTreeMap::<String, Vec<String>>::new();
        answers
            .into_iter()
            .flatten()
            .for_each(|(name, value)| all.entry(name).or_default().push(value));
        all
    }

    /// Waits until a new topic can be read and the coordinators answer, as after a start. Returns false if the cluster hangs.
    pub(crate) async fn await_readiness(&self) -> bool {
        tokio::time::timeout(LOADING + HANGING, self.try_everything()).await.is_ok()
    }

    /// Whether it answers a request about a topic at all.
    pub(crate) async fn is_alive(&self) -> bool {
        let mut client = Client::new(self.cluster, self.prefix.clone(), self.settings, HANGING);
        let validation = CreateTopic { validate_only: true, ..creation("alive".to_owned()) };
        let answer = self.perform(&mut client, Op::CreateTopic(validation)).await;
        let is_alive = answer.is_none_or(|answer| answer.failure.is_none());
        if is_alive {
            client.clean_up().await;
        }
        is_alive
    }

    async fn try_everything(&self) {
        let (mut client, model, deadline) =
            (self.client(), Model::new(&self.space), Instant::now() + LOADING);
        let place = Place { topic: "ready".to_owned(), partition: 0 };
        let mut all = vec![
            Op::CreateTopic(creation(place.topic.clone())),
            Op::Fetch(Fetch::whole(place.clone(), false)),
        ];
        for number in 0..COORDINATORS_ASKED {
            let (producer, transactional) =
                (format!("ready-{number}"), self.space.serves(&["EndTxn"]));
            all.push(Op::FetchOffset(FetchOffset {
                group: format!("ready-group-{number}"),
                place: place.clone(),
            }));
            all.push(Op::InitProducer(InitProducer {
                producer,
                transactional,
                new_protocol: false,
            }));
        }
        for op in all {
            let step = Step { op: op.clone(), version: None };
            let is_early =
                |answer: Answer| step.came_too_early(&model, &answer) && Instant::now() < deadline;
            while self.perform(&mut client, op.clone()).await.is_some_and(is_early) {
                client.forget_routes();
                tokio::time::sleep(PAUSE).await;
            }
        }
        client.clean_up().await;
    }
}
