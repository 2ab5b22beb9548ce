//! The settings in force, as the cluster itself reports them, and their effect on retention.
//!
//! The requested settings may differ from the actual ones: brokers have defaults, topics have their own settings, and somebody
//! may change them during the run, and change them back. The contract follows the settings in force, so they are recorded in the
//! history.

use crate::console::Console;
use crate::watch::{Changes, Scope, Values};
use futures::future::join_all;
use perjury_cluster::probe::{Broker, Connection, Origin, ProbeError, SettingsOf};
use perjury_history::Configuration;
use perjury_history::note::{Observation, Setting};
use perjury_report::transaction_version::FEATURE;
use perjury_worker::plan::TopicSettings;
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::Shared;
use perjury_worker::workloads;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::Instant;

/// How long an answer may take before and after the faults.
const LIMIT: Duration = Duration::from_secs(10);
/// How often topics are described in between, and how long that may take.
const PERIOD: Duration = Duration::from_secs(1);

/// The settings of brokers that promises depend on; the others are those of topics.
const OF_BROKERS: [&str; 4] = [
    "offsets.retention.minutes",
    "producer.id.expiration.ms",
    "replica.selector.class",
    "transactional.id.expiration.ms",
];

/// Records the settings of one run's cluster whenever they differ from those before.
pub(crate) struct InForce<'a> {
    shared: &'a Shared,
    topics: Vec<TopicSettings>,
    /// The brokers' addresses, the next one to ask first.
    addresses: Vec<&'a str>,
    /// A watch hears of every change. It asks by itself where logs begin.
    watched: Option<Changes<'a>>,
    /// To the broker that answered last.
    connection: Option<Connection>,
    /// By topic; those of the brokers have none.
    known: BTreeMap<Option<String>, BTreeMap<String, Setting>>,
}

impl<'a> InForce<'a> {
    /// Nothing is known yet.
    pub(crate) fn new(shared: &'a Shared, watched: Option<Changes<'a>>) -> Self {
        let topics = shared.plan.workload.topics(&shared.plan);
        let addresses = shared.bootstrap.split(',').collect();
        InForce { shared, topics, addresses, watched, connection: None, known: BTreeMap::new() }
    }

    /// Asks for the settings of the topics under test and of the brokers.
    pub(crate) async fn record(&mut self, console: &dyn Console) -> Result<(), RecorderError> {
        for TopicSettings { topic, .. } in self.topics.clone() {
            let mut answer = self.of_topic(&topic, LIMIT).await;
            // The broker that was asked last may have been restarted since, or be down.
            for _ in 0..self.addresses.len() {
                if answer.is_err() {
                    answer = self.of_topic(&topic, LIMIT).await;
                }
            }
            match answer {
                Ok(values) => self.note_topic(topic, values)?,
                Err(error) => console.print(&format!(
                    "the cluster does not report the settings of {topic}: {error}"
                )),
            }
        }
        self.record_brokers().await
    }

    /// Has a watch record the settings that differ from those at its start.
    pub(crate) fn report_changes(&self) -> Result<(), RecorderError> {
        self.watched.as_ref().map_or(Ok(()), Changes::report)
    }

    /// The settings of a topic. After an error the next broker is asked.
    async fn of_topic(&mut self, topic: &str, limit: Duration) -> Result<Values, ProbeError> {
        let deadline = Instant::now() + limit;
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                self.addresses.rotate_left(1);
                self.shared.security.connect(self.addresses[0], deadline).await?
            }
        };
        let all = connection.settings(SettingsOf::Topic(topic), deadline).await?;
        self.connection = Some(connection);
        Ok(all)
    }

    /// The history gets the settings that promises depend on, and those that are not defaults.
    fn note_topic(&mut self, topic: String, all: Values) -> Result<(), RecorderError> {
        let mut kept = all.clone();
        kept.retain(|name, (_, origin)| {
            Configuration::SETTINGS.contains(&&**name) || *origin != Origin::Default
        });
        self.note(Some(topic), kept)?;
        self.watched.as_mut().map_or(Ok(()), |changes| changes.see(Scope::Topic, all))
    }

    /// Records what the first broker has for all topics. A watch asks every broker, since a restart may change only one.
    async fn record_brokers(&mut self) -> Result<(), RecorderError> {
        let Some(mut connection) = self.connection.take() else { return Ok(()) };
        let known = connection.metadata(Some(&[]), Instant::now() + LIMIT).await;
        let has_transactions = known.is_ok() && self.shared.plan.has_transactions();
        let mut brokers = known.map(|known| known.brokers).unwrap_or_default();
        brokers.truncate(if self.watched.is_some() { usize::MAX } else { 1 });
        let described = join_all(brokers.iter().map(|broker| self.described_by(broker))).await;
        let first = described.iter().flatten().find(|(scope, _)| matches!(scope, Scope::Broker(_)));
        let mut kept = first.map(|(_, all)| all.clone()).unwrap_or_default();
        kept.retain(|name, _| OF_BROKERS.contains(&&**name));
        if has_transactions
            && let Ok(Some(level)) = connection.feature_level(FEATURE, Instant::now() + LIMIT).await
        {
            kept.insert(FEATURE.to_owned(), (level.to_string(), Origin::Unknown));
        }
        self.note(None, kept)?;
        let Some(changes) = &mut self.watched else { return Ok(()) };
        described.into_iter().flatten().try_for_each(|(scope, all)| changes.see(scope, all))
    }

    /// A broker's own settings, which few users may describe, and in a watch those that it applies to the topic.
    async fn described_by(&self, broker: &Broker) -> Vec<(Scope, Values)> {
        let (address, deadline) =
            (format!("{}:{}", broker.host, broker.port), Instant::now() + LIMIT);
        let Ok(mut connection) = self.shared.security.connect(&address, deadline).await else {
            return Vec::new();
        };
        let of_topic =
            (Scope::TopicOn(broker.id), SettingsOf::Topic(&self.shared.plan.topic.topic));
        let own = (Scope::Broker(broker.id), SettingsOf::Broker(broker.id));
        let mut described = Vec::new();
        for (scope, of) in [own].into_iter().chain(self.watched.is_some().then_some(of_topic)) {
            described.extend(connection.settings(of, deadline).await.map(|all| (scope, all)));
        }
        described
    }

    /// Asks for the settings of the topics until it is dropped, and where the logs begin that retention may shorten. Under faults
    /// many requests get no response.
    pub(crate) async fn follow(&mut self) -> Result<Infallible, RecorderError> {
        let began = Instant::now();
        let (mut due, mut beginnings) = (began, BTreeMap::new());
        loop {
            tokio::time::sleep(PERIOD).await;
            for TopicSettings { topic, .. } in self.topics.clone() {
                if self.known.contains_key(&Some(topic.clone()))
                    && let Ok(values) = self.of_topic(&topic, PERIOD).await
                {
                    self.note_topic(topic, values)?;
                }
            }
            if Instant::now() < due || self.watched.is_some() {
                continue;
            }
            for topic in self.topics.iter().filter(|topic| self.may_shorten(&topic.topic)) {
                let mut offsets = workloads::beginnings(self.shared, topic).await;
                offsets.retain(|key, at| beginnings.insert(key.clone(), *at).unwrap_or(0) != *at);
                if !offsets.is_empty() {
                    self.shared
                        .recorder
                        .record(Draft::note(Observation::Beginnings { offsets }))?;
                }
            }
            // A run of days asks some hundred times.
            due = Instant::now() + began.elapsed() / 30;
        }
    }

    /// Whether retention may delete records of this topic before the run ends. Elsewhere it is enough to ask at the end where its
    /// logs begin: whatever is gone then is lost.
    fn may_shorten(&self, topic: &str) -> bool {
        let known = self.known.get(&Some(topic.to_owned()));
        let limit = |name: &str| known?.get(name)?.value.parse::<u64>().ok();
        let plan = &self.shared.plan;
        let longest = plan.time_limit_ms + plan.recovery_limit_ms + plan.final_time_limit_ms;
        limit("retention.bytes").is_some() || limit("retention.ms").is_some_and(|ms| ms <= longest)
    }

    fn note(&mut self, topic: Option<String>, values: Values) -> Result<(), RecorderError> {
        let values = BTreeMap::from_iter(values.into_iter().map(setting));
        if !values.is_empty() && self.known.get(&topic) != Some(&values) {
            self.known.insert(topic.clone(), values.clone());
            self.shared.recorder.record(Draft::note(Observation::Settings { topic, values }))?;
        }
        Ok(())
    }
}

const SOURCE_OF_DEFAULTS: &str = "Kafka's default";

/// A recorded setting as the cluster had described it, as far as a comparison needs that.
pub(crate) fn described((name, setting): (&String, &Setting)) -> (String, (String, Origin)) {
    let is_default = setting.source == SOURCE_OF_DEFAULTS;
    (
        name.clone(),
        (setting.value.clone(), if is_default { Origin::Default } else { Origin::Unknown }),
    )
}

fn setting((name, (value, origin)): (String, (String, Origin))) -> (String, Setting) {
    let source = match origin {
        Origin::Topic => "set for the topic",
        Origin::Dynamic => "set dynamically for the brokers",
        Origin::Static => "set in the broker's properties",
        Origin::Default => SOURCE_OF_DEFAULTS,
        Origin::Unknown => "the cluster does not say",
    };
    (name, Setting { value, source: source.to_owned() })
}
