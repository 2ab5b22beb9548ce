//! The settings in force, as the cluster itself reports them, and their effect on retention.
//!
//! The requested settings may differ from the actual ones: brokers have defaults, topics have their own settings, and somebody
//! may change them during the run, and change them back. The contract follows the settings in force, so they are recorded in the
//! history.

use crate::console::Console;
use perjury_cluster::MetadataProbe;
use perjury_history::note::{Observation, Setting};
use perjury_worker::client_probe::{ClientProbe, SettingsOf, SettingsProbe};
use perjury_worker::plan::TopicSettings;
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::Shared;
use perjury_worker::workloads;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};

/// How long an answer may take before and after the faults.
const LIMIT: Duration = Duration::from_secs(10);
/// How often topics are described in between, and how long that may take.
const PERIOD: Duration = Duration::from_secs(1);

/// Records the settings of one run's cluster whenever they differ from those before.
pub(crate) struct InForce<'a> {
    shared: &'a Shared,
    topics: Vec<TopicSettings>,
    /// Absent where the cluster does not describe its settings.
    probe: Option<SettingsProbe>,
    /// By topic; those of the brokers have none.
    known: BTreeMap<Option<String>, BTreeMap<String, Setting>>,
}

impl<'a> InForce<'a> {
    /// Nothing is known yet.
    pub(crate) fn new(shared: &'a Shared) -> Self {
        let topics = shared.plan.workload.topics(&shared.plan);
        InForce { shared, topics, probe: None, known: BTreeMap::new() }
    }

    /// Asks for the settings of the topics under test and of the brokers.
    pub(crate) async fn record(&mut self, console: &dyn Console) -> Result<(), RecorderError> {
        let client = ClientProbe::new(self.shared.plan.client.clone(), LIMIT);
        let asked = async {
            let brokers = client.metadata(&self.shared.bootstrap).await?.brokers;
            let probe = client.settings(&self.shared.bootstrap)?;
            let mut all = Vec::new();
            for TopicSettings { topic, .. } in &self.topics {
                all.push((
                    Some(topic.clone()),
                    probe.describe(SettingsOf::Topic(topic), LIMIT).await?,
                ));
            }
            if let Some(broker) = brokers.first() {
                all.push((None, probe.describe(SettingsOf::Broker(broker.id), LIMIT).await?));
            }
            Ok::<_, perjury_cluster::probe::ProbeError>((probe, all))
        };
        match asked.await {
            Ok((probe, all)) => {
                self.probe = Some(probe);
                all.into_iter().try_for_each(|(topic, values)| self.note(topic, values))
            }
            Err(error) => {
                console.print(&format!(
                    "the cluster does not report its settings; assuming the requested ones: {error}"
                ));
                Ok(())
            }
        }
    }

    /// Asks for the settings of the topics until it is dropped, and where the logs begin that retention may shorten. Under faults
    /// many requests get no response.
    pub(crate) async fn follow(&mut self) -> Result<Infallible, RecorderError> {
        let began = Instant::now();
        let (mut due, mut beginnings) = (began, BTreeMap::new());
        loop {
            tokio::time::sleep(PERIOD).await;
            for TopicSettings { topic, .. } in self.topics.clone() {
                let Some(probe) = &self.probe else { break };
                if let Ok(values) = probe.describe(SettingsOf::Topic(&topic), PERIOD).await {
                    self.note(Some(topic), values)?;
                }
            }
            if Instant::now() < due {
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

    fn note(
        &mut self,
        topic: Option<String>,
        values: BTreeMap<String, Setting>,
    ) -> Result<(), RecorderError> {
        if !values.is_empty() && self.known.get(&topic) != Some(&values) {
            self.known.insert(topic.clone(), values.clone());
            self.shared.recorder.record(Draft::note(Observation::Settings { topic, values }))?;
        }
        Ok(())
    }
}
