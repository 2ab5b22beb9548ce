//! The client library of a run: librdkafka, one that Perjury installs, or a driver that the command line or this machine's `clients.toml` names.
//!
//! ```toml
//! mine = "/opt/drivers/mine"
//! ```

use crate::access::Access;
use crate::clusters::Clusters;
use crate::console::Console;
use crate::plan::RunPlan;
use crate::settings::Settings;
use crate::values::Pair;
use perjury_cluster::Cluster;
use perjury_cluster::drivers::kafka;
use perjury_secrets::Private;
use perjury_worker::driver::{ClientDriver, Library, Package, Start, conformance};
use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) fn access(command: &Private) -> Access {
    Access { kind: "client's command", what: command.expose().clone() }
}

impl Clusters {
    /// All that `--client` takes on this machine.
    #[must_use]
    pub fn client_names(&self) -> Vec<String> {
        let built_in = Vec::from_iter(
            ["librdkafka", "java"].into_iter().chain(Package::names()).map(str::to_owned),
        );
        let own = Vec::from_iter(
            self.clients().unwrap_or_default().into_keys().filter(|name| !built_in.contains(name)),
        );
        [built_in, own].concat()
    }

    /// The commands of the drivers that this machine describes, by their names.
    pub(crate) fn clients(&self) -> Result<BTreeMap<String, Private>, String> {
        let path = self.path().with_file_name("clients.toml");
        if self.path().as_os_str().is_empty() || !path.exists() {
            return Ok(BTreeMap::new());
        }
        let failed = |why: String| format!("cannot read {}: {why}", path.display());
        let text =
            perjury_platform::text::read(&path).map_err(|error| failed(error.to_string()))?;
        toml::from_str(&text).map_err(|error| failed(error.message().to_owned()))
    }
}

impl Settings {
    fn start(&self, plan: &RunPlan, clusters: &Clusters) -> Result<Option<Start>, String> {
        let is_java = plan.worker.workload.needs_share_groups() || self.client_version.is_some();
        let name = self.client.as_deref().unwrap_or(if is_java { "java" } else { "librdkafka" });
        Ok(Some(match (name, &self.client_command, &self.client_version) {
            (_, Some(command), None) if self.client.is_none() => Start::Command(command.clone()),
            (_, Some(_), _) => {
                return Err("--client-command replaces --client and --client-version".into());
            }
            ("java", _, version) => {
                let of_cluster = plan
                    .cluster
                    .version
                    .as_ref()
                    .filter(|_| plan.cluster.capabilities().has_releases);
                let version =
                    version.as_ref().or(of_cluster).map_or(kafka::DEFAULT_VERSION, String::as_str);
                kafka::check_version(version)
                    .map_err(|error| format!("--client-version: {error}"))?;
                Start::Java(version.to_owned())
            }
            ("librdkafka", _, None) => return Ok(None),
            (_, _, version) => {
                let mut own = clusters.clients()?;
                match (own.remove(name), Package::named(name, version.as_deref())) {
                    // This machine's names were there before Perjury had these drivers.
                    (Some(command), _) if version.is_none() => Start::Command(command),
                    (_, Some(package)) => {
                        Start::Package(package.map_err(|why| format!("--client-version: {why}"))?)
                    }
                    (None, None) if name != "librdkafka" => {
                        return Err(format!(
                            "there is no client {name:?}; the clients are: {}",
                            clusters.client_names().join(", ")
                        ));
                    }
                    _ => {
                        return Err(format!(
                            "--client-version does not work with {name}, which Perjury does not install"
                        ));
                    }
                }
            }
        }))
    }

    /// Gives a plan the client library of these settings. The properties that an earlier one had stay.
    ///
    /// # Errors
    /// A message with the invalid setting and its allowed values.
    pub fn choose_client(&self, plan: &mut RunPlan, clusters: &Clusters) -> Result<(), String> {
        let (start, client) = (self.start(plan, clusters)?, &mut plan.worker.client);
        let (file, mut properties) = client
            .library
            .take()
            .map(|earlier| (earlier.file, earlier.properties))
            .unwrap_or_default();
        let Some(start) = start else { return Ok(()) };
        let is_left_out = |name: &str| {
            ["bootstrap.servers", "group.id", "group.instance.id", "transactional.id"]
                .contains(&name)
        };
        let of_java = self
            .properties
            .iter()
            .flatten()
            .filter(|pair| client.skipped.contains(&pair.key) && !is_left_out(&pair.key));
        properties
            .expose_mut()
            .extend(of_java.map(|pair| (pair.key.clone(), pair.value.expose().clone())));
        let file =
            self.command_config.as_deref().and_then(|file| std::path::absolute(file).ok()).or(file);
        client.skipped.retain(|name| {
            is_left_out(name) || file.is_none() && !properties.expose().contains_key(name)
        });
        client.library = Some(Library { start, file, properties });
        // A plan of an earlier release may lack the proxy, and only that shows whether a finding is the library's.
        plan.cluster.placement.proxy |=
            plan.cluster.is_known() && !plan.worker.workload.needs_share_groups();
        Ok(())
    }

    /// Adds the settings that a plan's library follows from.
    pub(crate) fn name_library(&mut self, library: Option<&Library>) {
        let Some(Library { start, file, properties }) = library else { return };
        match start {
            Start::Java(version) => {
                (self.client, self.client_version) = (Some("java".into()), Some(version.clone()))
            }
            Start::Package(package) => {
                (self.client, self.client_version) =
                    (Some(package.name().into()), Some(package.version()))
            }
            Start::Command(command) => self.client_command = Some(command.clone()),
        }
        self.command_config.clone_from(file);
        self.properties.get_or_insert_default().extend(Pair::all(properties.expose()));
    }
}

/// Tries the driver of a plan on a cluster that has formed and will not be used again. Says what it has shown, if there is one.
///
/// # Errors
/// How it broke the protocol.
pub async fn try_driver(
    plan: &RunPlan,
    cluster: &Cluster,
    console: &dyn Console,
) -> Result<Option<String>, String> {
    let driver = ClientDriver::of(&plan.worker, None, &|text| console.print(text))
        .await
        .map_err(|error| error.to_string())?;
    let Some(driver) = driver else { return Ok(None) };
    let (name, version) = driver.library();
    if plan.cluster.outlives_runs() {
        return Ok(Some(format!(
            "{name} {version} starts; its requests are tried only on a cluster that Perjury starts"
        )));
    }
    cluster
        .create_topic(&plan.worker.topic.request(), Duration::from_secs(30))
        .await
        .map_err(|error| error.to_string())?;
    let parts = conformance(&driver, &cluster.driver().bootstrap_servers(), &plan.worker).await?;
    Ok(Some(format!(
        "{name} {version} follows the protocol for {}",
        perjury_report::words::list(&parts)
    )))
}
