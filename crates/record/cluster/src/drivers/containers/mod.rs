//! Brokers in containers, which are broken through the Docker API.
//!
//! The containers are those of a compose file, which are started and removed here, or running ones that the user names. No other container
//! is looked at.

mod brokers;
mod compose;
mod logs;

use super::command::{Action, Commands, ExternalNode};
use crate::engine::{ContainerChange, Engine, PROJECT, said};
use crate::local::RunContext;
use crate::logs::LogCapture;
use crate::node::NodeId;
use crate::undo::{UndoAction, UndoJournal, UndoLog};
use bollard::models::{ContainerInspectResponse, EndpointSettings, NetworkDisconnectRequest};
use bollard::query_parameters::StopContainerOptions;
use brokers::Container;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How many seconds a broker gets to hand over its partitions before SIGKILL follows SIGTERM, unless its container asks for more.
const STOP_SECONDS: i32 = 15;

/// Which containers are meant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selection {
    /// Those of this compose file.
    Compose(PathBuf),
    /// Running ones: each word is a name, an id, or a label as `KEY=VALUE`.
    Running(Vec<String>),
}

/// The containers of a cluster's brokers. Dropping it undoes what was done to them.
#[derive(Debug)]
pub(super) struct Containers {
    engine: Engine,
    of_nodes: BTreeMap<NodeId, Container>,
    is_started_here: bool,
    undo: UndoLog,
    /// The faults that have not been healed.
    changes: Mutex<BTreeSet<(NodeId, ContainerChange)>>,
}

/// The names of the running containers that these words select.
///
/// # Errors
/// A sentence, if there is no engine or a word selects nothing.
pub async fn names(words: &[String]) -> Result<Vec<String>, String> {
    let all = brokers::selected(&Engine::of_this_machine().await?, words).await?;
    Ok(all.into_iter().filter(|one| one.runs).map(|one| one.name).collect())
}

/// The address of this machine's container engine, once it has answered.
///
/// # Errors
/// A sentence that says how to get one.
pub async fn engine() -> Result<String, String> {
    Ok(Engine::of_this_machine().await?.host)
}

impl Containers {
    /// Starts the containers of a compose file, and waits up to `limit` for the brokers among them or among the running ones. `bootstrap`
    /// chooses a listener.
    pub(super) async fn find(
        selection: &Selection,
        (bootstrap, limit): (Option<&str>, Duration),
        context: &RunContext,
        journal: &Arc<UndoJournal>,
    ) -> Result<(Containers, Vec<ExternalNode>), String> {
        let mut all = Containers {
            engine: Engine::of_this_machine().await?,
            of_nodes: BTreeMap::new(),
            is_started_here: matches!(selection, Selection::Compose(_)),
            undo: UndoLog::new(Arc::clone(journal)),
            changes: Mutex::default(),
        };
        let words = match selection {
            Selection::Running(words) => words.clone(),
            Selection::Compose(file) => {
                let name = format!(
                    "perjury-{}-{:x}",
                    std::process::id(),
                    chrono::Utc::now().timestamp_millis()
                );
                let made = all.action(ContainerChange::Project { name: name.clone() });
                all.undo.note(made, None).map_err(|error| error.to_string())?;
                compose::up(&all.engine, (file, &name), context, journal).await?;
                vec![format!("{PROJECT}={name}")]
            }
        };
        let search = brokers::Search {
            engine: &all.engine,
            words: &words,
            bootstrap,
            probe: context.probe.as_ref(),
            is_starting: all.is_started_here,
        };
        let found = search.run(limit).await?;
        let mut nodes = Vec::new();
        for (id, (address, container)) in found {
            nodes.push(ExternalNode { id, address, commands: Commands::default() });
            all.of_nodes.insert(id, container);
        }
        Ok((all, nodes))
    }

    /// A folder or a volume of the user's that a broker can write to.
    pub(super) fn users_data(&self) -> Option<&str> {
        self.of_nodes.values().find_map(|it| it.users_data.as_deref())
    }

    /// Whether the brokers and all their data end with the run.
    pub(super) fn are_disposable(&self) -> bool {
        self.is_started_here && self.users_data().is_none()
    }

    fn action(&self, change: ContainerChange) -> UndoAction {
        UndoAction::Containers { engine: self.engine.host.clone(), change }
    }

    /// The name and the image of each node's container.
    pub(super) fn described(&self) -> serde_json::Value {
        let one = |(node, it): (&NodeId, &Container)| serde_json::json!({"node": node, "name": it.name, "image": it.image, "digest": it.digest});
        self.of_nodes.iter().map(one).collect()
    }

    /// The tag that the brokers' images share.
    pub(super) fn version(&self) -> Option<&str> {
        let tags = self
            .of_nodes
            .values()
            .map(|it| it.image.rsplit('/').next()?.split('@').next()?.split(':').nth(1));
        let tags: BTreeSet<Option<&str>> = tags.collect();
        tags.first().copied().flatten().filter(|_| tags.len() == 1)
    }

    /// Whether this can be done to every broker, or why not.
    pub(super) fn supports(&self, action: Option<Action>) -> Result<(), String> {
        let removed = self.of_nodes.values().find(|it| it.removes_itself);
        match (action, removed) {
            (None, _) => {
                Err("containers can be killed, stopped, restarted, paused and isolated".into())
            }
            (Some(Action::Kill | Action::Stop), Some(it)) => {
                Err(format!("the container {} was started with --rm, and would be gone", it.name))
            }
            _ => Ok(()),
        }
    }

    async fn inspect(&self, it: &Container) -> Result<ContainerInspectResponse, String> {
        self.engine.api.inspect_container(&it.id, None).await.map_err(|error| said(&error))
    }

    /// Whether SIGKILL has ended a node's container. The engine reports such a stop as a success.
    pub(super) async fn was_killed(&self, node: NodeId) -> bool {
        const BY_SIGKILL: i64 = 128 + 9;
        let Some(it) = self.of_nodes.get(&node) else { return false };
        let state = self.inspect(it).await.ok().and_then(|all| all.state);
        state.is_some_and(|state| state.exit_code == Some(BY_SIGKILL))
    }

    /// Does this to a node's container.
    pub(super) async fn act(&self, node: NodeId, action: Action) -> Result<(), String> {
        let it = self.of_nodes.get(&node).ok_or_else(|| format!("node {node} has no container"))?;
        let (api, id) = (&self.engine.api, it.id.clone());
        let done = match action {
            Action::Kill => {
                self.note(node, ContainerChange::Stopped { id })?;
                api.kill_container(&it.id, None).await
            }
            Action::Stop => {
                self.note(node, ContainerChange::Stopped { id })?;
                let seconds = it.stop_seconds.max(STOP_SECONDS);
                let limit = Duration::from_secs(seconds.unsigned_abs().into()) + api.timeout();
                let options = StopContainerOptions { signal: None, t: Some(seconds) };
                api.clone()
                    .with_timeout(limit)
                    .stop_container(&it.id, Some(options))
                    .await
                    .map(drop)
            }
            Action::Pause => {
                self.note(node, ContainerChange::Paused { id })?;
                api.pause_container(&it.id).await
            }
            Action::Partition => return self.disconnect(node, it).await,
            Action::Start => {
                return self.heal(node, |it| matches!(it, ContainerChange::Stopped { .. })).await;
            }
            Action::Resume => {
                return self.heal(node, |it| matches!(it, ContainerChange::Paused { .. })).await;
            }
            Action::Heal => {
                return self
                    .heal(node, |it| matches!(it, ContainerChange::Disconnected { .. }))
                    .await;
            }
            Action::Reset | Action::Run | Action::Logs => Ok(()),
        };
        done.map_err(|error| format!("container {}: {}", it.name, said(&error)))
    }

    /// Takes a container off all its networks.
    async fn disconnect(&self, node: NodeId, it: &Container) -> Result<(), String> {
        let networks = self.inspect(it).await?.network_settings.and_then(|all| all.networks);
        for (network, had) in BTreeMap::from_iter(networks.unwrap_or_default()) {
            let EndpointSettings { ipam_config, links, aliases, .. } = had;
            let asked =
                EndpointSettings { ipam_config, links, aliases, ..EndpointSettings::default() };
            let endpoint = serde_json::json!(asked).to_string();
            self.note(
                node,
                ContainerChange::Disconnected {
                    id: it.id.clone(),
                    network: network.clone(),
                    endpoint,
                },
            )?;
            let request = NetworkDisconnectRequest { container: it.id.clone(), force: None };
            let done = self.engine.api.disconnect_network(&network, request).await;
            done.map_err(|error| format!("container {}: {}", it.name, said(&error)))?;
        }
        Ok(())
    }

    /// Records a fault before it is injected. The containers of a project are removed anyway, so their faults need no entry in the journal.
    fn note(&self, node: NodeId, change: ContainerChange) -> Result<(), String> {
        if self.changes.lock().insert((node, change.clone())) && !self.is_started_here {
            self.undo.note(self.action(change), Some(node)).map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    async fn heal(
        &self,
        node: NodeId,
        is_meant: fn(&ContainerChange) -> bool,
    ) -> Result<(), String> {
        let open = self.changes.lock().clone();
        for entry in open.into_iter().filter(|(of, change)| *of == node && is_meant(change)) {
            self.engine
                .undo(&entry.1)
                .await
                .map_err(|error| format!("{}, and stays so: {}", entry.1, said(&error)))?;
            self.changes.lock().remove(&entry);
            self.undo.forget(&self.action(entry.1));
        }
        Ok(())
    }

    /// Captures the output of a node's container, for ever: from its beginning if it was started here, otherwise from now on.
    pub(super) fn follow(
        &self,
        node: NodeId,
        capture: LogCapture,
    ) -> Option<impl Future<Output = std::io::Result<()>> + use<>> {
        let since = (!self.is_started_here).then(chrono::Utc::now).unwrap_or_default();
        Some(logs::follow(
            self.engine.clone(),
            self.of_nodes.get(&node)?.id.clone(),
            since,
            capture,
        ))
    }

    /// Heals the containers that were there before, and removes those that were not. Blocks.
    pub(super) fn release(&self) {
        self.undo.undo_all();
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        self.release();
    }
}
