//! A container engine behind the Docker API, and the changes to its containers that must be undone.

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{EndpointSettings, NetworkConnectRequest};
use bollard::query_parameters::{
    ListContainersOptions, ListNetworksOptions, ListVolumesOptions, RemoveContainerOptions,
    RemoveVolumeOptions,
};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

/// Every implementation of Compose labels what it makes with the name of the project.
pub(crate) const PROJECT: &str = "com.docker.compose.project";
const NOT_FOUND: u16 = 404;
/// How long an engine may take to name its version.
const GREETING: Duration = Duration::from_secs(10);
const HOW_TO_START: &str = "start Docker, or Podman's service (`systemctl --user start podman.socket`), or name its socket in DOCKER_HOST";

/// A connection to an engine.
#[derive(Clone, Debug)]
pub(crate) struct Engine {
    /// Its address, as `DOCKER_HOST` takes it.
    pub(crate) host: String,
    pub(crate) api: Docker,
}

impl Engine {
    /// The engine that `DOCKER_HOST` names, or that of Docker's current context, or else the first of Docker and Podman that has a socket in its usual place.
    pub(crate) async fn of_this_machine() -> Result<Engine, String> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let below = |name: &str, rest: &str| Some(PathBuf::from(variable(name)?).join(rest));
        let usual = [
            Some("/var/run/docker.sock".into()),
            below("XDG_RUNTIME_DIR", "docker.sock"),
            below("HOME", ".docker/desktop/docker.sock"),
            below("XDG_RUNTIME_DIR", "podman/podman.sock"),
            Some("/run/podman/podman.sock".into()),
        ];
        let socket = || usual.into_iter().flatten().find(|path| path.exists());
        let host = match variable("DOCKER_HOST") {
            None => of_context().await,
            named => named,
        };
        let host = host.or_else(|| Some(format!("unix://{}", socket()?.display())));
        let host = host.ok_or_else(|| format!("no container engine was found: {HOW_TO_START}"))?;
        Engine::at(&host).await.map_err(|why| format!("{why}; {HOW_TO_START}"))
    }

    async fn at(host: &str) -> Result<Engine, String> {
        // Published ports are looked for on this machine.
        if !host.starts_with("unix://") {
            return Err(format!(
                "the container engine must be on this machine (unix://PATH), not at {host}"
            ));
        }
        let greeting = async { Docker::connect_with_host(host)?.negotiate_version().await };
        let why = match tokio::time::timeout(GREETING, greeting).await {
            Ok(Ok(api)) => return Ok(Engine { host: host.to_owned(), api }),
            Ok(Err(error)) => said(&error),
            Err(_) => "it does not answer".to_owned(),
        };
        Err(format!("the container engine at {host} cannot be used: {why}"))
    }

    /// The ids of the containers with this label, `KEY=VALUE`, whether they run or not.
    pub(crate) async fn labelled(&self, label: &str) -> Result<Vec<String>, Error> {
        let options =
            ListContainersOptions { all: true, filters: by_label(label), ..Default::default() };
        Ok(self
            .api
            .list_containers(Some(options))
            .await?
            .into_iter()
            .filter_map(|one| one.id)
            .collect())
    }

    /// Removes the containers, networks and volumes of a Compose project. Returns whether there were any.
    async fn remove_project(&self, project: &str) -> Result<bool, Error> {
        let label = format!("{PROJECT}={project}");
        let containers = self.labelled(&label).await?;
        for id in &containers {
            // Podman would wait ten seconds for a running one to stop. One that does not run refuses this.
            let _ = self.api.kill_container(id, None).await;
            let options = RemoveContainerOptions { force: true, v: true, link: false };
            self.api.remove_container(id, Some(options)).await?;
        }
        let networks =
            self.api.list_networks(Some(ListNetworksOptions { filters: by_label(&label) })).await?;
        for name in networks.iter().filter_map(|one| one.name.as_ref()) {
            self.api.remove_network(name).await?;
        }
        let volumes =
            self.api.list_volumes(Some(ListVolumesOptions { filters: by_label(&label) })).await?;
        let volumes = volumes.volumes.unwrap_or_default();
        for volume in &volumes {
            self.api.remove_volume(&volume.name, None::<RemoveVolumeOptions>).await?;
        }
        Ok(containers.len() + networks.len() + volumes.len() > 0)
    }

    /// Undoes a change. Returns whether anything was left of it.
    pub(crate) async fn undo(&self, change: &ContainerChange) -> Result<bool, Error> {
        let id = match change {
            ContainerChange::Project { name } => return self.remove_project(name).await,
            ContainerChange::Paused { id }
            | ContainerChange::Disconnected { id, .. }
            | ContainerChange::Stopped { id } => id,
        };
        let now = match self.api.inspect_container(id, None).await {
            Err(Error::DockerResponseServerError { status_code: NOT_FOUND, .. }) => {
                return Ok(false);
            }
            other => other?,
        };
        let state = now.state.unwrap_or_default();
        let networks = now.network_settings.and_then(|all| all.networks).unwrap_or_default();
        let is_paused = state.paused == Some(true);
        match change {
            ContainerChange::Paused { .. } if is_paused => self.api.unpause_container(id).await?,
            ContainerChange::Stopped { .. } if state.running != Some(true) && !is_paused => {
                self.api.start_container(id, None).await?;
            }
            ContainerChange::Disconnected { network, endpoint, .. }
                if !networks.contains_key(network) =>
            {
                let endpoint_config = serde_json::from_str::<EndpointSettings>(endpoint).ok();
                self.api
                    .connect_network(
                        network,
                        NetworkConnectRequest { container: id.clone(), endpoint_config },
                    )
                    .await?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// The address of the context that Docker's client uses, unless that is the default, which exists even without an engine.
async fn of_context() -> Option<String> {
    let mut docker = tokio::process::Command::new("docker");
    docker.args(["context", "inspect", "--format", "{{.Name}} {{.Endpoints.docker.Host}}"]);
    let output =
        tokio::time::timeout(GREETING, docker.kill_on_drop(true).output()).await.ok()?.ok()?;
    let said = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
    let (name, host) = said.trim().split_once(' ')?;
    (name != "default").then(|| host.to_owned())
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "every list of the API takes its filters in this form"
)]
fn by_label(label: &str) -> Option<HashMap<String, Vec<String>>> {
    Some([("label".to_owned(), vec![label.to_owned()])].into())
}

/// An error in the engine's words, or with its first cause.
pub(crate) fn said(error: &Error) -> String {
    if let Error::DockerResponseServerError { message, .. } = error {
        return message.trim().to_owned();
    }
    let error: &dyn std::error::Error = error;
    std::iter::successors(Some(error), |error| error.source()).last().unwrap_or(error).to_string()
}

/// A change to containers. Changes are undone in the order of the variants: a broker needs its network when it starts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContainerChange {
    /// A container was paused.
    Paused {
        /// Its id.
        id: String,
    },
    /// A container was taken off a network.
    Disconnected {
        /// Its id.
        id: String,
        /// The network's name.
        network: String,
        /// What it had asked for there, such as aliases and a fixed address, as the API's JSON.
        endpoint: String,
    },
    /// A container was stopped or killed.
    Stopped {
        /// Its id.
        id: String,
    },
    /// A Compose project was started; removing all that has its label undoes it.
    Project {
        /// Its name, which no other run shares.
        name: String,
    },
}

impl ContainerChange {
    /// Undoes it, from any thread. Returns whether anything was left of it.
    pub(crate) fn undo(&self, host: &str) -> io::Result<bool> {
        let work = || {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
                let engine = Engine::at(host).await.map_err(io::Error::other)?;
                engine.undo(self).await.map_err(|error| io::Error::other(said(&error)))
            })
        };
        // The caller's thread may belong to a runtime already.
        std::thread::scope(|scope| scope.spawn(work).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl fmt::Display for ContainerChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Paused { id } => write!(f, "the container {id:.12} was paused"),
            Self::Disconnected { id, network, .. } => {
                write!(f, "the container {id:.12} was taken off the network {network}")
            }
            Self::Stopped { id } => write!(f, "the container {id:.12} was stopped"),
            Self::Project { name } => write!(f, "the Compose project {name} was started"),
        }
    }
}
