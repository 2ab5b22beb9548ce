//! Client libraries other than librdkafka. A *driver* is a child process that hosts all clients of a run, and speaks the protocol of
//! `web/manual/client-drivers.md`.

mod channel;
mod clients;
mod conformance;
mod java;
mod messages;
mod output;
#[cfg(test)]
mod pins;
mod settings;

use crate::client::Setup;
use crate::plan::{WorkerPlan, Workload};
use channel::Channel;
use clients::{Handle, RemoteMember, RemotePair};
use messages::Greeting;
use perjury_cluster::ProcessSpec;
use perjury_secrets::Private;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

pub(crate) use clients::ShareConsumer;
pub use conformance::conformance;
pub(crate) use messages::Acknowledgements;

/// A client library in a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Library {
    /// How its driver is started.
    #[serde(flatten)]
    pub start: Start,
    /// The user's file of client properties, which it gets as they are written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<PathBuf>,
    /// Properties that were given one by one, and that librdkafka does not have.
    #[serde(
        default,
        skip_serializing_if = "Private::is_empty",
        serialize_with = "Private::in_plan"
    )]
    pub properties: Private<BTreeMap<String, String>>,
}

/// How a driver is started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Start {
    /// Perjury's own, with this version of Apache Kafka's Java client.
    Java(String),
    /// By this shell command.
    Command(#[serde(serialize_with = "Private::in_plan")] Private),
}

/// Why a driver cannot be used, or not any more.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the client's driver {0}")]
pub struct DriverError(String);

/// A running driver. It ends with the last of its clients.
#[derive(Debug)]
pub struct ClientDriver {
    channel: Arc<Channel>,
    greeting: Greeting,
}

impl ClientDriver {
    /// Starts the driver of a plan, if that needs one. `say` hears of downloads.
    ///
    /// # Errors
    /// If it does not start, or lacks what the workload needs.
    pub async fn of(
        plan: &WorkerPlan,
        say: &(dyn Fn(&str) + Sync),
    ) -> Result<Option<Arc<Self>>, DriverError> {
        let spec = match plan.client.library.as_ref().map(|library| &library.start) {
            None => return Ok(None),
            Some(Start::Java(version)) => java::spec(version, say)
                .await
                .map_err(|why| DriverError(format!("cannot be built: {why}")))?,
            Some(Start::Command(command)) => {
                process("sh".into(), vec!["-c".into(), command.expose().clone()])
            }
        };
        let (channel, greeting) = Channel::open(spec, output::Masking::of(&plan.client)).await?;
        let driver = ClientDriver { channel: Arc::new(channel), greeting };
        let needs = [
            ("transactions", plan.has_transactions()),
            ("groups", plan.workload == Workload::Group),
            ("share", plan.workload == Workload::Share),
        ];
        if let Some((part, _)) =
            needs.iter().find(|(part, is_needed)| *is_needed && !driver.supports(part))
        {
            let ((name, version), workload) = (driver.library(), plan.workload.as_str());
            return Err(DriverError(format!(
                "for {name} {version} does not support {part:?}, which the workload {workload} needs"
            )));
        }
        Ok(Some(Arc::new(driver)))
    }

    /// The name and the version of its library.
    #[must_use]
    pub fn library(&self) -> (&str, &str) {
        (&self.greeting.name, &self.greeting.version)
    }

    fn supports(&self, part: &str) -> bool {
        self.greeting.supports.iter().any(|one| one == part)
    }

    /// Whether it still works.
    ///
    /// # Errors
    /// Why it does not.
    pub fn health(&self) -> Result<(), DriverError> {
        self.channel.health()
    }

    /// The same at the end of a run, when it is too late for a first answer.
    ///
    /// # Errors
    /// Why it did not work.
    pub fn health_at_the_end(&self) -> Result<(), DriverError> {
        self.health()?;
        match self.channel.state.answers_only_pings() {
            true => Err(DriverError("has answered its pings, and no other request".into())),
            false => Ok(()),
        }
    }

    fn handle(
        &self,
        kind: &'static str,
        properties: Result<settings::Properties, String>,
    ) -> Result<Handle, DriverError> {
        let properties =
            properties.map_err(|why| DriverError(format!("cannot be configured: {why}")))?;
        self.health().map(|()| Handle::new(&self.channel, kind, properties))
    }

    pub(crate) fn pair(&self, setup: Setup<'_>) -> Result<RemotePair, DriverError> {
        Ok(RemotePair::new(
            setup,
            self.handle("producer", settings::producer(setup))?,
            self.handle("consumer", settings::consumer(setup))?,
        ))
    }

    pub(crate) fn member(
        &self,
        setup: Setup<'_>,
        group: &str,
        instance: Option<&str>,
    ) -> Result<RemoteMember, DriverError> {
        Ok(RemoteMember::new(
            setup,
            self.handle("consumer", settings::member(setup, group, instance))?,
        ))
    }

    pub(crate) fn share_consumer(
        &self,
        setup: Setup<'_>,
        group: &str,
    ) -> Result<ShareConsumer, DriverError> {
        Ok(ShareConsumer::new(
            setup,
            self.handle("share-consumer", settings::share_consumer(setup, group))?,
        ))
    }
}

fn process(program: PathBuf, args: Vec<String>) -> ProcessSpec {
    ProcessSpec { program, args, env: BTreeMap::new(), current_dir: None }
}
