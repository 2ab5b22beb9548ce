//! Client libraries other than librdkafka. A *driver* is a child process that hosts all clients of a run, and speaks the protocol of
//! `web/manual/client-drivers.md`.

mod channel;
mod clients;
mod conformance;
mod java;
mod messages;
mod offer;
mod output;
mod packages;
#[cfg(test)]
mod pins;
pub(crate) mod settings;

use crate::client::Setup;
use crate::plan::WorkerPlan;
use crate::recorder::{Recorder, RecorderError};
use crate::witness::Witness;
use channel::Channel;
use clients::{Handle, RemoteMember, RemotePair};
use perjury_cluster::ProcessSpec;
use perjury_secrets::Private;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub(crate) use clients::ShareConsumer;
pub use conformance::conformance;
pub(crate) use messages::Acknowledgements;
pub use offer::Offer;
pub(crate) use offer::Roles;
pub use packages::Package;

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
    /// Perjury's own, with a release of another library.
    Package(Package),
    /// By this shell command.
    Command(#[serde(serialize_with = "Private::in_plan")] Private),
}

impl Library {
    /// The files of its driver by their names, if that is one of Perjury's own drivers.
    #[must_use]
    pub fn driver_sources(&self) -> BTreeMap<&'static str, &'static str> {
        match &self.start {
            Start::Java(_) => java::SOURCES.into(),
            Start::Package(package) => package.sources().map(|one| (one.path, one.text)).collect(),
            Start::Command(_) => BTreeMap::new(),
        }
    }
}

/// Why a driver cannot be used, or not any more.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the client's driver {0}")]
pub struct DriverError(String);

/// A running driver. It ends with the last of its clients.
#[derive(Debug)]
pub struct ClientDriver {
    channel: Arc<Channel>,
    offer: Offer,
}

impl ClientDriver {
    /// Starts the driver of a plan, if that needs one. Its log goes into `folder`, and `say` hears of downloads.
    ///
    /// # Errors
    /// If it does not start, or lacks what the workload needs.
    pub async fn of(
        plan: &WorkerPlan,
        folder: Option<&Path>,
        say: &(dyn Fn(&str) + Sync),
    ) -> Result<Option<Arc<Self>>, DriverError> {
        let spec = match plan.client.library.as_ref().map(|library| &library.start) {
            None => return Ok(None),
            Some(Start::Java(version)) => java::spec(version, say)
                .await
                .map_err(|why| DriverError(format!("cannot be built: {why}")))?,
            Some(Start::Package(package)) => package.install(say).await.map_err(|why| {
                DriverError(format!(
                    "for {} {} cannot be installed: {why}",
                    package.name(),
                    package.version()
                ))
            })?,
            Some(Start::Command(command)) => {
                process("sh".into(), vec!["-c".into(), command.expose().clone()])
            }
        };
        let output = output::Output::new(&plan.client, folder);
        let (channel, offer) = Channel::open(spec, output).await?;
        if plan.workload.needs_share_groups() && !offer.has("share") {
            return Err(DriverError(format!(
                "for {offer} does not support \"share\", which the workload share needs"
            )));
        }
        Ok(Some(Arc::new(ClientDriver { channel: Arc::new(channel), offer })))
    }

    /// The name and the version of its library.
    #[must_use]
    pub fn library(&self) -> (&str, &str) {
        (&self.offer.name, &self.offer.version)
    }

    /// What its library can do.
    #[must_use]
    pub fn offer(&self) -> &Offer {
        &self.offer
    }

    /// Those of a plan's properties that it has said to ignore.
    #[must_use]
    pub fn ignored(&self, plan: &WorkerPlan) -> Vec<String> {
        let given = crate::properties::for_java(&plan.client).unwrap_or_default();
        given.into_keys().filter(|name| self.channel.state.ignores(name)).collect()
    }

    /// Records its last output and the last response to its clients, if its process has ended or frozen.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub fn testify(
        &self,
        recorder: &Recorder,
        witness: Option<&Witness>,
    ) -> Result<(), RecorderError> {
        let Some(end) = self.channel.state.end() else { return Ok(()) };
        let last = witness.and_then(|witness| witness.last_response().testimony());
        let mut rows = last.into_iter().chain([end]);
        rows.try_for_each(|row| crate::witness::record(recorder, &row))
    }

    /// Where the library's threads are, if the driver can tell.
    pub(crate) async fn stack(&self) -> Vec<String> {
        if self.offer.has("stack") { self.channel.state.stack().await } else { Vec::new() }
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
            &self.offer,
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
